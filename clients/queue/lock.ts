// The worker's state for one record lock at a partition leader. The state exists from the fetch until the
// acknowledgement is confirmed or the lock is lost.
import { MoldauError } from '../../protocol/failure.ts'
import { WORKER_ERROR_CHARACTERS } from '../../protocol/messages/share-acknowledge.ts'
import type { LogRecord } from '../../protocol/records/records.ts'
import type { Offset, TopicPartition, Uuid } from '../../protocol/types.ts'
import { errorText } from '../cluster/error-text.ts'
import { type Backoff, type Delay, retryDelay } from '../cluster/retry-delay.ts'
import { topicRecord } from '../operations/records/topic-record.ts'
import type { Job, ReleaseOptions } from './job.ts'
import { checkOptions, DURATION, isObject, usageError } from './options.ts'
import type { Rules } from './rules.ts'

export interface SharePartition extends TopicPartition {
  readonly topicId: Uuid
}

/** A gap is a range of offsets without records for the application. */
export type Outcome = 'accept' | 'release' | 'reject' | 'gap'

export interface OffsetRange {
  readonly firstOffset: Offset
  readonly lastOffset: Offset
}

export interface Delivery {
  readonly job: Job
  readonly lock: Lock
  /** True if the record may have crashed earlier workers. */
  readonly isIsolated: boolean
}

export interface LockContext {
  readonly rules: Rules
  readonly backoff: Backoff | undefined
  readonly nowMs: () => number
  readonly onSettled: () => void
}

/** A lock is renewed after this fraction of its duration, which leaves time to retry a failed renewal. */
const RENEW_AFTER = 1 / 3

/** A postponement without any pause would be a busy loop. */
const SHORTEST_POSTPONEMENT_MS = 100

/** Any value can be an error. Likely misspellings count as options, so that they fail instead of losing their delay. */
function isReleaseOptions(value: unknown): value is ReleaseOptions {
  const names = isObject(value) ? Object.keys(value).filter(each => each !== 'error') : []
  return names.includes('usesAttempt') || (names.length === 1 && (names[0] === 'delayMs' || names[0] === 'delay'))
}

/** The delay in an object such as `{ delayMs, reason }`, which is the error as well. */
function delayIn(error: unknown): ReleaseOptions | undefined {
  const { delayMs } = isObject(error) ? (error as ReleaseOptions) : {}
  return DURATION.allows(delayMs) ? { delayMs } : undefined
}

export class Lock {
  readonly source: SharePartition
  readonly range: OffsetRange
  /** Resolves with null when the leader has confirmed the outcome or the release is postponed, and with an error when
   *  the lock is lost. */
  readonly ended: Promise<MoldauError | null>
  /** The time at which the next request for this lock is due: the acknowledgement if the job is settled, and otherwise
   *  a renewal. Once the acknowledgement is sent, its result is due. */
  dueMs = 0
  expiresMs = 0
  /** True if the application has settled the job itself, and so may be waiting for the result. */
  isAwaited = false
  /** True if this lock must be the only lock of its partition in a request. */
  isSentAlone = false
  /** Why the job was released or rejected; empty if the application has not said it. */
  workerError = ''
  delay: Delay | null = null
  /** True if the release is not to count as a delivery. */
  keepsAttempt = false
  /** If the leader cannot delay a released record, the worker renews the lock until this time, and releases it then. */
  postponedUntilMs: number | null = null
  #abortReason: MoldauError | null = null
  /** Created on demand, because an AbortSignal costs more than the rest of a job. */
  #controller: AbortController | null = null
  #onClosed: (() => void) | null = null
  readonly #context: LockContext
  #deliveryCount = 0
  #outcome: Outcome | null = null
  #end!: (error: MoldauError | null) => void

  constructor(source: SharePartition, range: OffsetRange, context: LockContext) {
    this.source = source
    this.range = range
    this.#context = context
    this.ended = new Promise(resolve => {
      this.#end = resolve
    })
  }

  get outcome(): Outcome | null {
    return this.#outcome
  }

  get rules(): Rules {
    return this.#context.rules
  }

  /** What the next request says about this lock. */
  get acknowledgement(): Outcome | 'renew' {
    return this.#outcome === null || this.postponedUntilMs !== null ? 'renew' : this.#outcome
  }

  /** True while the worker holds the lock and has not settled the job. */
  get isOpen(): boolean {
    return this.#outcome === null && this.#abortReason === null
  }

  /** Whether the job may start. An expired lock is open until its session next looks at the time. */
  get isValid(): boolean {
    return this.isOpen && this.#context.nowMs() < this.expiresMs
  }

  get signal(): AbortSignal {
    this.#controller ??= new AbortController()
    if (this.#abortReason !== null) this.#controller.abort(this.#abortReason)
    return this.#controller.signal
  }

  /** Resolves when the lock is no longer open. Only for one caller. */
  closed(): Promise<void> {
    return new Promise(resolve => {
      this.#onClosed = resolve
      if (!this.isOpen) resolve()
    })
  }

  get title(): string {
    return `topic ${this.source.topic}, partition ${this.source.partition}, offset ${this.range.firstOffset}`
  }

  /** Called when the leader has granted or renewed the lock. The duration counts from when the request was sent, because
   *  a response can be read much later than it arrived: a process asks at 0 s, is frozen until 40 s, and then reads of a
   *  lock of 30 s that another worker has had since 30 s. */
  extend(sentMs: number, durationMs: number): void {
    this.expiresMs = sentMs + durationMs
    if (this.acknowledgement === 'renew') this.dueMs = sentMs + durationMs * RENEW_AFTER
  }

  /** Sets the outcome. Does nothing if the lock already has an outcome or is lost. */
  settle(outcome: Outcome, error?: unknown, delay: Delay | null = null): void {
    if (!this.isOpen) return
    if (error !== undefined) this.workerError = errorText(error).slice(0, WORKER_ERROR_CHARACTERS)
    this.#outcome = outcome
    this.delay = delay
    if (delay !== null && this.#mustPostpone(delay)) {
      this.postponedUntilMs = this.#context.nowMs() + delay.ms
      this.#end(null)
    } else {
      this.dueMs = 0
    }
    this.#onClosed?.()
    this.#context.onSettled()
  }

  /** Releases a job that the application has not seen. */
  giveBack(): void {
    if (this.isOpen) this.keepsAttempt = this.rules.keepsAttempts === true
    this.settle('release')
  }

  /** Releases a job that has failed, with the backoff for its attempt. */
  retry(error?: unknown): void {
    this.settle('release', error, this.#backoff())
  }

  #backoff(): Delay {
    return retryDelay(this.#context.backoff, this.#deliveryCount, Math.random())
  }

  #mustPostpone({ ms, isDefault }: Delay): boolean {
    const { derived, deliveryLimit } = this.rules
    if (derived === undefined || ms === 0 || (isDefault && derived.hasOwnBackoff)) return false
    // No delivery follows the last one. A later delivery proves that the limit has been raised.
    return this.#deliveryCount !== deliveryLimit
  }

  endPostponement(): void {
    if (this.postponedUntilMs === null) return
    this.postponedUntilMs = null
    this.dueMs = 0
  }

  /** Tells the application to stop its work. The lock remains until the leader has confirmed its outcome. */
  abort(reason: MoldauError): void {
    this.#abortReason ??= reason
    this.#controller?.abort(reason)
    this.#onClosed?.()
  }

  confirm(): void {
    this.#end(null)
  }

  lose(reason: string): void {
    const message = `${this.title}: the lock is lost, and the record may be delivered again: ${reason}`
    const error = new MoldauError('ERR_LOCK_LOST', message)
    this.#end(error)
    this.abort(error)
  }

  jobFor(record: LogRecord, deliveryCount: number): Job {
    this.#deliveryCount = deliveryCount
    const lock = this
    const { partition, offset, timestamp, key, value, headers, text } = topicRecord(this.source.partition, record)
    return {
      topic: this.source.topic,
      partition,
      offset,
      timestamp,
      key,
      value,
      headers,
      text,
      deliveryCount,
      get signal() {
        return lock.signal
      },
      accept: () => this.#acknowledge('accept'),
      release: (error, options) =>
        isReleaseOptions(error) ? this.#release(undefined, error) : this.#release(error, options ?? delayIn(error)),
      reject: error => this.#acknowledge('reject', error)
    }
  }

  async #release(cause: unknown, options: ReleaseOptions = {}): Promise<void> {
    checkOptions(options, {
      delayMs: DURATION,
      usesAttempt: { expected: 'true or false', allows: value => typeof value === 'boolean' }
    })
    const { usesAttempt = true } = options
    const delayMs = options.delayMs === 0 && !usesAttempt ? SHORTEST_POSTPONEMENT_MS : options.delayMs
    if (!usesAttempt && delayMs === undefined)
      throw usageError('usesAttempt: false needs a delayMs, or the job would repeat without a pause')
    if (this.isOpen) this.keepsAttempt = !usesAttempt
    await this.#acknowledge(
      'release',
      cause,
      delayMs === undefined ? this.#backoff() : { ms: Math.ceil(delayMs), isDefault: false }
    )
  }

  async #acknowledge(outcome: Outcome, cause?: unknown, delay: Delay | null = null): Promise<void> {
    if (this.#abortReason !== null) throw this.#abortReason
    this.isAwaited = true
    this.settle(outcome, cause, delay)
    if (this.#outcome !== outcome) throw usageError(`${this.title}: ${outcome}() was called after ${this.#outcome}()`)
    const error = await this.ended
    if (error !== null) throw error
  }
}
