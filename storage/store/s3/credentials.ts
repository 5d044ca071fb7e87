// Keeps the credentials for S3, and renews them before they expire. Requests wait for a renewal only if the old
// credentials have expired. If it fails, the server decides: during an outage of its metadata service, Amazon goes on
// accepting the expired credentials of an instance.
import type { StorageClock } from '../../files/storage-clock.ts'
import type { Credentials } from './credential-sources.ts'

const RENEWAL_MS = 300_000
const AFTER_FAILURE_MS = 10_000

export class RenewedCredentials {
  readonly #clock: Pick<StorageClock, 'nowMs'>
  readonly #find: () => Promise<Credentials>
  #current: Credentials | null = null
  #renewAtMs = 0
  #renewal: Promise<Credentials> | null = null

  constructor(clock: Pick<StorageClock, 'nowMs'>, find: () => Promise<Credentials>) {
    this.#clock = clock
    this.#find = find
  }

  async get(): Promise<Credentials> {
    const nowMs = this.#clock.nowMs()
    const current = this.#current
    if (current === null) return await this.#renew()
    if (nowMs < this.#renewAtMs) return current
    const renewed = this.#renew().catch(() => {
      this.#renewAtMs = this.#clock.nowMs() + AFTER_FAILURE_MS
      return current
    })
    return nowMs < current.expiresMs ? current : await renewed
  }

  /** The server has refused these. */
  forget(refused: Credentials): void {
    if (this.#current === refused) this.#current = null
  }

  #renew(): Promise<Credentials> {
    this.#renewal ??= this.#find()
      .then(found => {
        const nowMs = this.#clock.nowMs()
        const leftMs = found.expiresMs - nowMs
        // Keys without an end may come from a file that is replaced.
        const usedMs = leftMs === Infinity ? RENEWAL_MS : Math.max(leftMs - RENEWAL_MS, leftMs / 2)
        this.#renewAtMs = nowMs + (leftMs > 0 ? usedMs : AFTER_FAILURE_MS)
        this.#current = found
        return found
      })
      .finally(() => (this.#renewal = null))
    return this.#renewal
  }
}
