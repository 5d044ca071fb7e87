// The worker's state for one record lock at a partition leader. The state exists from the fetch until the
// acknowledgement is confirmed or the lock is lost.
import { inspect, types } from 'node:util'
import { MoldauError } from '../../protocol/failure.ts'
import { WORKER_ERROR_CHARACTERS } from '../../protocol/messages/share-acknowledge.ts'
import type { LogRecord } from '../../protocol/records/records.ts'
import type { Offset, TopicPartition, Uuid } from '../../protocol/types.ts'
import { topicRecord } from '../records/topic-record.ts'
import type { Job } from './job.ts'
import { usageError } from './options.ts'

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
}

/** A lock is renewed after this fraction of its duration, which leaves time to retry a failed renewal. */
const RENEW_AFTER = 1 / 3

export function errorText(error: unknown): string {
  if (typeof error === 'string') return error
  // A test runner such as jest has an Error class of its own.
  return error instanceof Error || types.isNativeError(error) ? `${error.message}` : inspect(error)
}

export class Lock {
  readonly source: SharePartition
  readonly range: OffsetRange
  /** Resolves with null when the leader has confirmed the outcome, and with an error when the lock is lost. */
  readonly ended: Promise<MoldauError | null>
  /** The time at which the next request for this lock is due: the acknowledgement if the job is settled, and otherwise
   *  a renewal. */
  dueMs = 0
  expiresMs = 0
  /** True if this lock must be the only lock of its partition in a request. */
  isSentAlone = false
  /** Why the job was released or rejected; empty if the application has not said it. */
  workerError = ''
  readonly #lost = new AbortController()
  readonly #onSettled: () => void
  #outcome: Outcome | null = null
  #end!: (error: MoldauError | null) => void

  constructor(source: SharePartition, range: OffsetRange, onSettled: () => void) {
    this.source = source
    this.range = range
    this.#onSettled = onSettled
    this.ended = new Promise(resolve => {
      this.#end = resolve
    })
  }

  get outcome(): Outcome | null {
    return this.#outcome
  }

  /** True while the worker holds the lock and has not settled the job. */
  get isOpen(): boolean {
    return this.#outcome === null && !this.#lost.signal.aborted
  }

  get title(): string {
    return `topic ${this.source.topic}, partition ${this.source.partition}, offset ${this.range.firstOffset}`
  }

  /** Called when the leader has granted or renewed the lock. */
  extend(nowMs: number, durationMs: number): void {
    this.expiresMs = nowMs + durationMs
    if (this.#outcome === null) this.dueMs = nowMs + durationMs * RENEW_AFTER
  }

  /** Sets the outcome. Does nothing if the lock already has an outcome or is lost. */
  settle(outcome: Outcome, error?: unknown): void {
    if (!this.isOpen) return
    if (error !== undefined) this.workerError = errorText(error).slice(0, WORKER_ERROR_CHARACTERS)
    this.#outcome = outcome
    this.dueMs = 0
    this.#onSettled()
  }

  confirm(): void {
    this.#end(null)
  }

  lose(reason: string): void {
    const message = `${this.title}: the lock is lost, and the record may be delivered again: ${reason}`
    const error = new MoldauError('ERR_LOCK_LOST', message)
    this.#end(error)
    this.#lost.abort(error)
  }

  jobFor(record: LogRecord, deliveryCount: number): Job {
    return {
      topic: this.source.topic,
      ...topicRecord(this.source.partition, record),
      deliveryCount,
      signal: this.#lost.signal,
      accept: () => this.#acknowledge('accept'),
      release: error => this.#acknowledge('release', error),
      reject: error => this.#acknowledge('reject', error)
    }
  }

  async #acknowledge(outcome: Outcome, cause?: unknown): Promise<void> {
    this.#lost.signal.throwIfAborted()
    this.settle(outcome, cause)
    if (this.#outcome !== outcome) throw usageError(`${this.title}: ${outcome}() was called after ${this.#outcome}()`)
    const error = await this.ended
    if (error !== null) throw error
  }
}
