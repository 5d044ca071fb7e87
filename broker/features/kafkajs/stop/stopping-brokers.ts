// The other brokers that are sending their clients away (notices.ts). A notice is valid for a short time, so a broker
// that dies during its stop holds nobody up. The producers of a stopping broker of the previous release may write to
// several brokers. It makes them pause by asking the others to hold back their responses.
import type { stopNotice } from '../../../../protocol/cluster/kafkajs-messages.ts'
import type { RequestOf } from '../../../../protocol/schema.ts'
import type { BrokerId } from '../../../../protocol/types.ts'
import type { Clock, Timer } from '../../../runtime/clock.ts'
import { Conditions } from '../../../runtime/waiting.ts'
import { NOTICE_VALID_MS } from './timeline.ts'

export class StoppingBrokers {
  readonly #clock: Clock
  readonly #conditions: Conditions
  readonly #notices = new Map<BrokerId, RequestOf<typeof stopNotice> & { readonly expiry: Timer }>()

  constructor(clock: Clock) {
    this.#clock = clock
    this.#conditions = new Conditions(clock)
  }

  get isEmpty(): boolean {
    return this.#notices.size === 0
  }

  /** Those that still accept connections. */
  get ids(): BrokerId[] {
    return [...this.#notices.values()].filter(each => !each.isPortClosed).map(each => each.brokerId)
  }

  get holdsResponses(): boolean {
    return [...this.#notices.values()].some(each => each.holdsResponses)
  }

  noticed(notice: RequestOf<typeof stopNotice>): void {
    const { brokerId } = notice
    this.#notices.get(brokerId)?.expiry.cancel()
    const expiry = this.#clock.after(NOTICE_VALID_MS, () => {
      this.#notices.delete(brokerId)
      this.#conditions.changed()
    })
    this.#notices.set(brokerId, { ...notice, expiry })
    this.#conditions.changed()
  }

  /** Resolves when producers may get their responses. */
  async released(): Promise<void> {
    await this.#conditions.until(() => !this.holdsResponses, NOTICE_VALID_MS)
  }
}
