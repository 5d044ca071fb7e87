// The heartbeats of one generation. They run on a timer, so that membership does not depend on the handlers.
import type { Coordinator } from '../../cluster/coordinator.ts'
import type { Failure, MemberIdentity } from '../../internals.ts'
import { ignore, Shared } from '../../waiting.ts'
import type { Settings } from '../settings.ts'

export class Heartbeats {
  readonly #settings: Settings
  readonly #coordinator: Coordinator
  readonly #member: MemberIdentity
  readonly #onFailure: (error: Failure) => void
  readonly #open = new Shared<null, void>()
  #timer: NodeJS.Timeout | undefined
  #dueMs = 0
  /** When the last heartbeat was sent that has extended the session. */
  #confirmedMs = performance.now()
  #isStopped = false

  constructor(
    settings: Settings,
    coordinator: Coordinator,
    member: MemberIdentity,
    onFailure: (error: Failure) => void
  ) {
    this.#settings = settings
    this.#coordinator = coordinator
    this.#member = member
    this.#onFailure = onFailure
    this.#schedule()
  }

  /** If true, the coordinator may have given the partitions to another member. */
  get mayHaveExpired(): boolean {
    return performance.now() > this.#confirmedMs + this.#settings.sessionTimeout
  }

  /** For code that may have kept the timer from running. */
  async sendIfDue(): Promise<void> {
    const isDue = performance.now() >= this.#dueMs || this.mayHaveExpired
    if (isDue && !this.#isStopped) await this.#send()
  }

  stop(): void {
    this.#isStopped = true
    clearTimeout(this.#timer)
  }

  /** As in kafkajs, the interval starts at the response. Timers can fire up to a millisecond early. */
  #schedule(): void {
    const { heartbeatInterval } = this.#settings
    clearTimeout(this.#timer)
    this.#dueMs = performance.now() + heartbeatInterval
    if (!this.#isStopped) this.#timer = setTimeout(() => this.#send().catch(ignore), heartbeatInterval + 1)
  }

  #send(): Promise<void> {
    return this.#open.run(null, async () => {
      let sentMs = 0
      try {
        await this.#coordinator.ask(broker => {
          sentMs = performance.now()
          return broker.heartbeat(this.#member)
        })
        this.#confirmedMs = sentMs
        this.#settings.emitter.emit('consumer.heartbeat', { ...this.#member })
      } catch (error) {
        if ((error as Failure).type === 'REBALANCE_IN_PROGRESS') this.#confirmedMs = sentMs
        if (!this.#isStopped) this.#onFailure(error as Failure)
        throw error
      } finally {
        this.#schedule()
      }
    })
  }
}
