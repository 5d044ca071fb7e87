// One partition of a coordinator's topic. A follower applies the committed records. A leader loads the state, appends
// the records of its decisions, and responds when they are committed (runtime/machine.ts). Subclasses add the requests.
import { ErrorCode } from '../../protocol/errors.ts'
import type { Offset } from '../../protocol/types.ts'
import { type Decision, Machine, type MachineState } from '../runtime/machine.ts'
import { KeptState, type Reading } from './kept-state.ts'
import { type Outcome, PendingWrites, refuse } from './pending-writes.ts'
import type { CoordinatorClock, CoordinatorLog, CoordinatorLogger, Snapshots, StoredState } from './ports.ts'

/** Limits how many partitions are loaded at the same time. Partitions that this broker leads are loaded first. */
export type InTurn = <T>(work: () => Promise<T>, isUrgent: () => boolean) => Promise<T>

export interface ShardPlace {
  readonly index: number
  readonly log: CoordinatorLog
  readonly inTurn: InTurn
}

export interface ShardParts extends ShardPlace {
  readonly clock: CoordinatorClock
  /** A monotonic clock that does not advance while this process is stalled. */
  readonly awakeMs: () => number
  readonly logger: CoordinatorLogger
  readonly snapshots: Snapshots
  readonly settings: { readonly commitTimeoutMs: number }
}

/** 'failed' means that the log could not be read, and 'closed' that this shard is not used again. */
export type ShardStatus = 'following' | 'loading' | 'active' | 'failed' | 'closed'

export interface Load extends Reading {
  readonly tookMs: number
}

export abstract class Shard<R> {
  status: ShardStatus = 'following'
  protected log: CoordinatorLog
  /** This number increases when this broker becomes the leader and when it loses the leadership. */
  protected leadership = 0
  readonly #parts: ShardParts
  readonly #kept: KeptState
  readonly #state: MachineState<R>
  readonly #writes = new PendingWrites()
  #machine: Machine<R> | null = null
  #stopListening: () => void = () => {}
  #timer: { atMs: number; cancel(): void } | null = null
  #nowMs = 0

  constructor(parts: ShardParts, state: MachineState<R>, stored: StoredState) {
    this.#parts = parts
    this.log = parts.log
    const inTurn = <T>(work: () => Promise<T>): Promise<T> => parts.inTurn(work, () => this.status !== 'following')
    this.#kept = new KeptState(stored, { ...parts, inTurn })
    this.#state = state
    this.#attach(parts.log)
  }

  /** Removes the entries that have expired. */
  abstract expire(): Promise<void>
  /** Builds the batch for the records of one decision. */
  protected abstract encode(records: readonly R[]): Buffer
  /** Called when the state is loaded and before requests are accepted. The leadership may end during the call. */
  protected async prepare(): Promise<void> {}
  /** Called when requests are accepted. `load` is null if the log is empty. */
  protected abstract activated(load: Load | null): void
  /** Called when the leadership has ended. Must answer all requests that wait in the subclass. */
  protected abstract resigned(errorCode: number): void
  /**
   * The next deadline, on the `awakeMs` clock: `judge` is called at that time. When the deadline changes, the subclass
   * must call `schedule`.
   */
  protected abstract get earliestMs(): number
  protected abstract judge(nowMs: number): void

  /** Called when another broker leads the partition. This broker applies the committed records as they arrive. So this
   *  broker can later become the leader without reading the log first. */
  follow(log: CoordinatorLog): void {
    this.resign(ErrorCode.NOT_COORDINATOR)
    if (this.status === 'closed') return
    this.#attach(log)
    this.#kept.keepUp()
  }

  /** Called when this broker leads the partition. Requests are accepted when the whole log is applied. If this broker
   *  already was the leader and only the leader epoch has increased, nothing changes. */
  async lead(log: CoordinatorLog): Promise<void> {
    if (this.status === 'closed' || (this.status === 'active' && log === this.log)) return
    this.resign(ErrorCode.NOT_COORDINATOR)
    this.#attach(log)
    this.status = 'loading'
    const leadership = ++this.leadership
    const { clock, logger } = this.#parts
    const beganMs = clock.monotonicMs()
    const endOffset = log.logEndOffset
    try {
      await this.#kept.reach(endOffset)
      if (leadership !== this.leadership) return
      this.#kept.lead()
      await this.prepare()
      if (leadership !== this.leadership) return
      this.#activate(endOffset)
      const tookMs = Math.round(clock.monotonicMs() - beganMs)
      this.activated(endOffset > 0 ? { ...this.#kept.reading, tookMs } : null)
    } catch (error) {
      if (leadership !== this.leadership) return
      this.status = 'failed'
      logger.error({ ...this.#kept.where, err: error }, 'coordinator-log-not-loaded')
    }
  }

  /** Called when this broker has lost the leadership. Answers waiting requests, and reverts uncommitted changes. */
  resign(errorCode: number): void {
    if (this.status === 'closed' || this.status === 'following') return
    this.status = 'following'
    this.leadership++
    this.#timer?.cancel()
    this.#timer = null
    this.resigned(errorCode)
    this.#machine?.close()
    this.#machine = null
    this.#kept.resign()
  }

  /** Called when the broker stops or has no replica of the partition any more. This shard is not used again. */
  close(errorCode: number): void {
    this.resign(errorCode)
    this.status = 'closed'
    this.#stopListening()
    this.#kept.close()
  }

  /** Called before `close` when the broker stops cleanly. The next start then reads a smaller part of the log. */
  async saveSnapshot(): Promise<void> {
    if (this.status === 'active' || this.status === 'following') await this.#kept.saveSnapshot()
  }

  /**
   * Like `#parts.awakeMs`, but never goes backwards. `#parts.awakeMs` can go backwards, because it subtracts stalls of
   * the process, and a stall may be detected late.
   */
  protected awakeMs(): number {
    this.#nowMs = Math.max(this.#nowMs, this.#parts.awakeMs())
    return this.#nowMs
  }

  /**
   * Like `submit`, but refuses the write while too few replicas are in sync. Used for client requests, because clients
   * retry a refused request. Kafka does the same: its PartitionWriter fails with NOT_ENOUGH_REPLICAS, which
   * CoordinatorOperationExceptionHelper converts to COORDINATOR_NOT_AVAILABLE.
   */
  protected write<T>(decide: () => Decision<R, T>): Promise<Outcome<T>> {
    return this.log.hasTooFewReplicas ? refuse(ErrorCode.COORDINATOR_NOT_AVAILABLE) : this.submit(decide)
  }

  /** Makes a decision and appends its records. Resolves with the response when the records are committed, or with an
   *  error code if the commit fails or times out. */
  protected submit<T>(
    decide: () => Decision<R, T>,
    lateCode: number = ErrorCode.COORDINATOR_NOT_AVAILABLE
  ): Promise<Outcome<T>> {
    if (!this.#machine || this.status !== 'active') return refuse(ErrorCode.NOT_COORDINATOR)
    const atMs = this.awakeMs() + this.#parts.settings.commitTimeoutMs
    const outcome = this.#writes.add(this.#machine.submit(decide), atMs, lateCode)
    this.schedule()
    return outcome
  }

  /** Resolves with true when all records applied so far are committed, however long that takes, or with false when the
   *  leadership ends. */
  protected whenCommitted(): Promise<boolean> {
    const held = this.#machine?.submit(() => ({ records: [], response: true }))
    return new Promise(resolve => (held ? held.then(resolve, () => resolve(false)) : resolve(false)))
  }

  protected schedule(): void {
    if (this.status !== 'active') return
    const atMs = Math.min(this.earliestMs, this.#writes.earliestMs)
    if (atMs === Infinity || (this.#timer && this.#timer.atMs <= atMs)) return
    this.#timer?.cancel()
    const timer = this.#parts.clock.after(Math.max(0, atMs - this.awakeMs()), () => this.#onTimer())
    this.#timer = { atMs, cancel: () => timer.cancel() }
  }

  /**
   * When the timer fires, unread requests that would extend a deadline may be waiting in the sockets. Deadlines are
   * therefore checked only after all sockets have been read once.
   */
  #onTimer(): void {
    this.#timer = null
    this.#parts.clock.endOfTurn(() => {
      if (this.status !== 'active') return
      const nowMs = this.awakeMs()
      this.#writes.giveUpDue(nowMs)
      this.judge(nowMs)
      this.schedule()
    })
  }

  #attach(log: CoordinatorLog): void {
    this.#stopListening()
    this.log = log
    this.#kept.attach(log)
    this.#stopListening = log.onHighWatermark(() => {
      if (this.#machine) this.#machine.advance()
      else this.#kept.keepUp()
    })
  }

  /** `appliedOffset` is above the high watermark if the log was loaded while too few replicas were in sync. */
  #activate(appliedOffset: Offset): void {
    const { log } = this
    const machineLog = {
      append: (records: readonly R[]): Offset => {
        const endOffset = log.append(this.encode(records))
        this.#kept.appended(endOffset, log.leaderEpoch, records.length)
        return endOffset
      },
      get logEndOffset() {
        return log.logEndOffset
      },
      get highWatermark() {
        return log.highWatermark
      }
    }
    this.#machine = new Machine<R>(machineLog, this.#state, appliedOffset)
    this.status = 'active'
  }
}
