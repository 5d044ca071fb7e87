// The heartbeats of one generation. They run on a timer, so that membership does not depend on the handlers.
// An idle member sends few. moldau holds each of them until it has news, so the member still hears of a rebalance at once.
import type { Connection } from '../../../cluster/connection.ts'
import type { Coordinator } from '../../../cluster/coordinator.ts'
import { ignore } from '../../../cluster/waiting.ts'
import type { Failure } from '../../errors.ts'
import { realTimers } from '../real-timers.ts'
import type { Settings } from '../settings.ts'
import type { Report, Session } from './membership.ts'

/** moldau replaces a member whose connection has been closed for this long, if another with its client id joins. */
const RECONNECT_MS = 6000
/** The shortest wait that makes moldau report its version of the metadata. */
const PROBE_MS = 1

interface Owner {
  readonly settings: Settings
  readonly coordinator: Coordinator
  readonly isIdle: boolean
}

interface Sender extends Omit<Report, 'maxWaitMs'> {
  readonly session: Session
  onHeartbeat(): void
  fail(error: Failure): void
}

export class Heartbeats {
  readonly #owner: Owner
  readonly #sender: Sender
  /** One at a time, because with KIP-848 each needs the epoch of the previous response. */
  #open: { done: Promise<void>; heldUntilMs: number | undefined } | undefined
  #timer: NodeJS.Timeout | undefined
  #dueMs = 0
  /** When the last heartbeat was sent that has extended the session. */
  #confirmedMs = performance.now()
  /** From the last heartbeat that could be held. -1 if the coordinator holds none. */
  #metadataVersion: number | undefined
  /** That of the last heartbeat that has extended the session. */
  #connection: Connection | undefined
  #isStopped = false

  constructor(owner: Owner, sender: Sender) {
    this.#owner = owner
    this.#sender = sender
    this.#schedule()
  }

  get isStopped(): boolean {
    return this.#isStopped
  }

  /** If true, the coordinator may have given the partitions to another member. */
  get mayHaveExpired(): boolean {
    const { sessionTimeout } = this.#sender.session.timing
    const isReplaceable = this.#connection?.hasEnded === true && (this.#metadataVersion ?? -1) >= 0
    return performance.now() > this.#confirmedMs + Math.min(sessionTimeout, isReplaceable ? RECONNECT_MS : Infinity)
  }

  /** For code that may have kept the timer from running, or a response from being read. */
  async sendIfDue(): Promise<void> {
    if (this.#isStopped) return
    const heldUntilMs = this.#open?.heldUntilMs
    if (this.mayHaveExpired) await this.sendNow()
    else if (heldUntilMs === undefined && performance.now() >= this.#dueMs) await this.#send(0)
    else if (heldUntilMs !== undefined && performance.now() >= heldUntilMs) await this.sendNow()
  }

  /** Resolves after a heartbeat that was sent after this call. */
  async sendNow(): Promise<void> {
    await this.#open?.done
    if (!this.#isStopped) await this.#send(0)
  }

  stop(): void {
    this.#isStopped = true
    realTimers.clearTimeout(this.#timer)
  }

  /** As in kafkajs, the interval starts at the response. Timers can fire up to a millisecond early. */
  #schedule(): void {
    const { heartbeatInterval } = this.#sender.session.timing
    realTimers.clearTimeout(this.#timer)
    this.#dueMs = performance.now() + heartbeatInterval
    if (!this.#isStopped) this.#timer = realTimers.setTimeout(() => this.#onTimer(), heartbeatInterval + 1)
  }

  #onTimer(): void {
    const { heartbeatInterval, idleHeartbeatInterval } = this.#sender.session.timing
    const spareMs = this.#owner.isIdle ? idleHeartbeatInterval - heartbeatInterval : 0
    // The next request ends the wait, so it must be allowed in flight. The first heartbeat only finds out whether the
    // coordinator can wait.
    const mayWait = this.#owner.settings.cluster.transport.maxInFlight !== 1
    const waitMs = this.#metadataVersion === undefined ? PROBE_MS : Math.min(spareMs, mayWait ? Infinity : PROBE_MS)
    const isHeld = mayWait && this.#metadataVersion !== -1
    if (!isHeld && spareMs > 0 && performance.now() < this.#dueMs + spareMs)
      this.#timer = realTimers.setTimeout(() => this.#onTimer(), heartbeatInterval)
    else this.#send(waitMs).catch(ignore)
  }

  #noteMetadata(version: number): void {
    if (version !== (this.#metadataVersion ?? -1)) this.#owner.settings.cluster.expireMetadata()
    this.#metadataVersion = version
  }

  #send(maxWaitMs: number): Promise<void> {
    this.#open ??= {
      done: this.#exchange(maxWaitMs),
      heldUntilMs: maxWaitMs > PROBE_MS ? performance.now() + maxWaitMs : undefined
    }
    return this.#open.done
  }

  async #exchange(maxWaitMs: number): Promise<void> {
    const { coordinator, settings } = this.#owner
    const sender = this.#sender
    // A connection that has gone silent is replaced while the session lasts.
    const reconnectMs = sender.session.timing.sessionTimeout / 3
    let sentMs = 0
    let used: Connection | undefined
    const confirm = (): void => {
      this.#confirmedMs = sentMs
      this.#connection = used
    }
    try {
      await coordinator.ask(
        async connection => {
          // A retry must not follow the member's next join.
          if (this.#isStopped) return
          const { session, partitions, isLeaving } = sender
          sentMs = performance.now()
          used = connection
          const version = await session.heartbeat(connection, { partitions, isLeaving, maxWaitMs })
          if (maxWaitMs > 0) this.#noteMetadata(version)
        },
        maxWaitMs,
        reconnectMs
      )
      if (this.#isStopped) return
      confirm()
      settings.emitter.emit('consumer.heartbeat', { ...sender.session.member })
      sender.onHeartbeat()
    } catch (error) {
      if ((error as Failure).type === 'REBALANCE_IN_PROGRESS') confirm()
      if (!this.#isStopped) sender.fail(error as Failure)
      throw error
    } finally {
      this.#open = undefined
      this.#schedule()
    }
  }
}
