// Loads the window of one share partition from the share coordinator, and stores the window's changes at the
// coordinator. One call is in progress at a time, and all changes that are made meanwhile go into the next write.
import { ErrorCode } from '../../../protocol/errors.ts'
import { isFailure } from '../../../protocol/failure.ts'
import type { LeaderEpoch, Offset, TimestampMs } from '../../../protocol/types.ts'
import { DONE, type Outcome, refused } from '../../../replication/controller/decision.ts'
import type { Persister, ReadResult, SharePartitionKey } from '../../coordination/share-persister.ts'
import { errorCodeOf } from '../../net/error-code.ts'
import type { Clock, Timer } from '../../runtime/clock.ts'
import type { ShareLogger } from './parts.ts'
import { restore } from './window/restore.ts'
import type { Rules } from './window/status.ts'
import { beginWrite, type Exhausted, endWrite } from './window/stored.ts'
import type { Window } from './window/window.ts'

export const NOT_LEADER = refused(ErrorCode.NOT_LEADER_OR_FOLLOWER)
/** The outcome if the stored state was reset or deleted. The share partition then has to be loaded again. */
export const OUTDATED = refused(ErrorCode.NOT_LEADER_OR_FOLLOWER, 'the offsets of the group were reset or deleted')
export const UNAVAILABLE = refused(ErrorCode.COORDINATOR_NOT_AVAILABLE, 'the share coordinator is not available')
const NO_STATE = refused(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, 'the group has no state for this partition')
const PAGES_LOST = refused(ErrorCode.NOT_LEADER_OR_FOLLOWER, 'the share coordinator has not stored the state')
/** After a failure, a write that no member waits for starts this much later. */
const RETRY_MS = 1000

export interface StoredWindowOptions {
  readonly key: SharePartitionKey
  readonly leaderEpoch: LeaderEpoch
  readonly persister: Pick<Persister, 'read' | 'write'>
  readonly clock: Pick<Clock, 'endOfTurn' | 'after'>
  readonly nowMs: () => TimestampMs
  /** Shared by the broker's windows, so that a late write of a closed window is older than all writes of its successor. */
  readonly versions: { latest: number }
  readonly logger: ShareLogger
  readonly rules: () => Rules
  readonly initialOffset: () => Promise<Offset>
  readonly logEndOffset: () => Offset
  readonly onChange: () => void
  readonly onExhausted: (records: readonly Exhausted[]) => void
  readonly onClose: () => void
}

type Callback = (outcome: Outcome) => void

export class StoredWindow {
  /** Null before the state is loaded, and after `close`. */
  window: Window | null = null
  /** True if the latest write has failed. */
  isFailing = false
  readonly #o: StoredWindowOptions
  #closedWith: Outcome | null = null
  #stateEpoch = -1
  /** The start offset and the end offset of the stored batches, as confirmed by the coordinator. */
  #storedStart: Offset = -1
  #storedEnd: Offset = -1
  /** The highest start offset that was sent to the coordinator. This offset may be stored even if the write failed. */
  #sentStart: Offset = -1
  #awaitingRead: Callback[] = []
  #awaitingWrite: Callback[] = []
  #isBusy = false
  #hasWritten = false
  #pagesVersion = 0
  #pause: Timer | null = null

  constructor(options: StoredWindowOptions) {
    this.#o = options
  }

  /**
   * Whether the window's start offset is stored. If not, the next leader could redeliver records below the start
   * offset.
   */
  get isStartStored(): boolean {
    return this.window?.startOffset === this.#storedStart
  }

  /** Loads the window, or checks that the stored state has not been reset or deleted since it was loaded. */
  verify(): Promise<Outcome> {
    return this.#enqueue(this.#awaitingRead)
  }

  /** Resolves when the current changes are stored or undone. */
  write(): Promise<Outcome> {
    return this.#enqueue(this.#awaitingWrite)
  }

  /** Starts a write if the window has changed. */
  schedule(): void {
    if (this.#isBusy || (this.#awaitingRead.length === 0 && !this.#needsWrite())) return
    this.#isBusy = true
    this.#o.clock.endOfTurn(() => void this.#work())
  }

  close(outcome: Outcome): void {
    if (this.#closedWith !== null) return
    this.#closedWith = outcome
    this.window = null
    this.#pause?.cancel()
    for (const done of [...this.#awaitingRead.splice(0), ...this.#awaitingWrite.splice(0)]) done(outcome)
    this.#o.onClose()
  }

  #enqueue(callbacks: Callback[]): Promise<Outcome> {
    if (this.#closedWith !== null) return Promise.resolve(this.#closedWith)
    return new Promise(resolve => {
      callbacks.push(resolve)
      this.schedule()
    })
  }

  #needsWrite(): boolean {
    const { window } = this
    if (window === null) return false
    if (this.#awaitingWrite.length > 0) return true
    return (
      this.#pause === null && (this.isFailing || window.summary.changing > 0 || window.startOffset > this.#sentStart)
    )
  }

  async #work(): Promise<void> {
    if (this.#awaitingRead.length > 0) {
      const callbacks = this.#awaitingRead.splice(0)
      const outcome = await this.#read()
      this.#finish(callbacks, this.#closedWith ?? outcome)
    }
    if (this.window !== null && this.#needsWrite()) {
      const callbacks = this.#awaitingWrite.splice(0)
      this.#finish(callbacks, await this.#write(this.window))
    }
    this.#isBusy = false
    this.schedule()
  }

  #finish(callbacks: readonly Callback[], outcome: Outcome): void {
    if (this.window !== null && (outcome === DONE || outcome === UNAVAILABLE)) this.#o.onChange()
    else this.close(outcome)
    for (const done of callbacks) done(outcome)
  }

  async #read(): Promise<Outcome> {
    const state = await this.#o.persister.read(this.#o.key, this.#o.leaderEpoch)
    if (state.errorCode !== ErrorCode.NONE || this.#closedWith !== null) return this.#outcomeOf(state)
    if (this.window === null) return await this.#load(state)
    // The state epoch alone does not show every reset, because a group that was deleted and recreated can have the same
    // state epoch as before. So the start offset and the batches are compared too.
    const { stateEpoch, startOffset, stateBatches } = state
    const hasSameStart = startOffset >= this.#storedStart && startOffset <= this.#sentStart
    const hasLostBatches = stateBatches.length === 0 && this.#storedEnd > startOffset
    if (stateEpoch !== this.#stateEpoch || !hasSameStart || hasLostBatches) return OUTDATED
    if ((state.pagesVersion ?? 0) < this.#pagesVersion) return OUTDATED
    // A reset stores its finished ranges in a second step, and the window may have been loaded before that.
    if (!this.#hasWritten && (stateBatches.at(-1)?.lastOffset ?? -1) >= this.#storedEnd) return OUTDATED
    return DONE
  }

  async #load(state: ReadResult): Promise<Outcome> {
    const { stateEpoch, startOffset, stateBatches, pagesVersion = 0 } = state
    this.#pagesVersion = pagesVersion
    this.#o.versions.latest = Math.max(this.#o.versions.latest, pagesVersion)
    this.#stateEpoch = stateEpoch
    this.#storedStart = this.#sentStart = startOffset
    this.#storedEnd = (stateBatches.at(-1)?.lastOffset ?? -1) + 1
    try {
      const isNew = startOffset < 0
      const window = restore(isNew ? await this.#o.initialOffset() : startOffset, state, this.#o.rules())
      const logEndOffset = this.#o.logEndOffset()
      if (window.startOffset > logEndOffset)
        this.#o.logger.warn({ startOffset, logEndOffset }, 'share-offset-beyond-log')
      // The initial offset is stored before any delivery. Otherwise the next leader could choose a later offset.
      const outcome = this.#closedWith ?? (isNew ? await this.#write(window) : DONE)
      if (outcome === DONE && this.#closedWith === null) this.window = window
      return outcome
    } catch (error) {
      if (!isFailure(error)) throw error
      return refused(errorCodeOf(error))
    }
  }

  async #write(window: Window): Promise<Outcome> {
    const { key, leaderEpoch, persister, rules, versions, nowMs } = this.#o
    const changes = beginWrite(window, rules(), ++versions.latest, nowMs())
    this.#hasWritten = true
    this.#sentStart = Math.max(this.#sentStart, changes.startOffset)
    const result = await persister.write(key, { stateEpoch: this.#stateEpoch, leaderEpoch, ...changes })
    const outcome = this.#outcomeOf(result)
    if (outcome === DONE && changes.pagesVersion && result.pagesVersion !== changes.pagesVersion) return PAGES_LOST
    const exhausted = endWrite(window, outcome === DONE, nowMs())
    this.#setFailing(outcome !== DONE)
    if (exhausted.length > 0) this.#o.onExhausted(exhausted)
    if (outcome === DONE) {
      this.#pagesVersion = changes.pagesVersion ?? this.#pagesVersion
      this.#storedStart = changes.startOffset
      this.#storedEnd = Math.max(this.#storedEnd, (changes.stateBatches.at(-1)?.lastOffset ?? -1) + 1)
    }
    return outcome
  }

  #setFailing(isFailing: boolean): void {
    this.isFailing = isFailing
    this.#pause?.cancel()
    this.#pause = null
    if (!isFailing || this.#closedWith !== null) return
    this.#pause = this.#o.clock.after(RETRY_MS, () => {
      this.#pause = null
      this.schedule()
    })
  }

  #outcomeOf({ errorCode, errorMessage }: Outcome): Outcome {
    switch (errorCode) {
      case ErrorCode.NONE:
        return DONE
      case ErrorCode.FENCED_LEADER_EPOCH:
        return NOT_LEADER
      case ErrorCode.FENCED_STATE_EPOCH:
        return OUTDATED
      case ErrorCode.INVALID_REQUEST:
        return this.window === null ? NO_STATE : OUTDATED
      default:
        if (this.#closedWith === null)
          this.#o.logger.warn({ errorCode, reason: errorMessage }, 'share-state-unavailable')
        return UNAVAILABLE
    }
  }
}
