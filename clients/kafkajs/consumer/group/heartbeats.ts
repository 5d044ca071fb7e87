// The heartbeats of one generation. They run on a timer, so that membership does not depend on the handlers.
// An idle member sends few. moldau holds each of them until it has news, so the member still hears of a rebalance at once.
import { heartbeat } from '../../../../protocol/messages/heartbeat.ts'
import type { Coordinator } from '../../../cluster/coordinator.ts'
import { afterRunning, ignore, Shared } from '../../../cluster/waiting.ts'
import type { Failure } from '../../errors.ts'
import type { MemberIdentity } from '../../siblings.ts'
import type { Settings } from '../settings.ts'

interface Owner {
  readonly settings: Settings
  readonly coordinator: Coordinator
  readonly isIdle: boolean
}

export class Heartbeats {
  readonly #settings: Settings
  readonly #owner: Owner
  readonly #member: MemberIdentity
  readonly #onFailure: (error: Failure) => void
  /** By whether the heartbeat may be held. A handler must not wait for such a one. */
  readonly #open = new Shared<boolean, void>()
  #timer: NodeJS.Timeout | undefined
  #dueMs = 0
  /** When the last heartbeat was sent that has extended the session. */
  #confirmedMs = performance.now()
  /** From the last heartbeat that could be held. -1 if the coordinator holds none. */
  #metadataVersion: number | undefined
  #isStopped = false

  constructor(owner: Owner, member: MemberIdentity, onFailure: (error: Failure) => void) {
    this.#settings = owner.settings
    this.#owner = owner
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
    if (isDue && !this.#isStopped) await this.#send(0)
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
    if (!this.#isStopped) this.#timer = setTimeout(() => this.#onTimer(), heartbeatInterval + 1)
  }

  #onTimer(): void {
    const { cluster, heartbeatInterval, idleHeartbeatInterval } = this.#settings
    const spareMs = this.#owner.isIdle ? idleHeartbeatInterval - heartbeatInterval : 0
    // The next request ends the wait, so it must be allowed in flight. The first heartbeat only finds out whether the
    // coordinator can wait.
    const mayWait = cluster.transport.maxInFlight !== 1
    const waitMs = mayWait && this.#metadataVersion !== undefined ? spareMs : Math.min(spareMs, 1)
    const isHeld = mayWait && this.#metadataVersion !== -1
    if (!isHeld && spareMs > 0 && performance.now() < this.#dueMs + spareMs)
      this.#timer = setTimeout(() => this.#onTimer(), heartbeatInterval)
    else this.#send(waitMs).catch(ignore)
  }

  #noteMetadata(version: number): void {
    if (version !== (this.#metadataVersion ?? -1)) this.#settings.cluster.expireMetadata()
    this.#metadataVersion = version
  }

  #send(maxWaitMs: number): Promise<void> {
    return this.#open.run(maxWaitMs > 0, async () => {
      const { coordinator } = this.#owner
      const { groupId, memberId, groupGenerationId: generationId } = this.#member
      let sentMs = 0
      try {
        await coordinator.ask(async connection => {
          const timeoutMs = maxWaitMs + this.#settings.cluster.transport.requestTimeoutMs
          // A connection that has gone silent is replaced while the session lasts. The retry waits for a slow broker.
          const limitMs = sentMs === 0 ? maxWaitMs + this.#settings.sessionTimeout / 3 : Number.POSITIVE_INFINITY
          const cancel = afterRunning(limitMs, () => this.#isStopped || connection.abandon())
          sentMs = performance.now()
          const response = await connection
            .send(heartbeat, { groupId, memberId, generationId, maxWaitMs }, { timeoutMs })
            .finally(cancel)
          coordinator.check(response.errorCode)
          if (maxWaitMs > 0) this.#noteMetadata(response.metadataVersion)
        }, maxWaitMs)
        this.#confirmedMs = sentMs
        if (!this.#isStopped) this.#settings.emitter.emit('consumer.heartbeat', { ...this.#member })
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
