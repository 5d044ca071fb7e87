// A job is one delivery of a record to one worker. The broker locks the record for that worker until the worker settles
// the job by accepting, releasing or rejecting it.
import type { TopicRecord } from '../operations/records/topic-record.ts'

export interface Job extends TopicRecord {
  readonly topic: string
  /** 1 for the first delivery of the record to this group. */
  readonly deliveryCount: number
  /** Aborted with ERR_LOCK_LOST when the worker loses the lock, and with ERR_TIMEOUT after `jobTimeoutMs`. Another
   *  worker may then receive the record. */
  readonly signal: AbortSignal
  /** Marks the record as done. Like `release` and `reject`, it resolves when the broker has stored the change, and
   *  fails with ERR_LOCK_LOST if the lock was lost before the broker confirmed the change. */
  accept(): Promise<void>
  /** Returns the record to the queue for another delivery after the backoff, unless it has reached the group's delivery
   *  limit. In that case its dead letter has `error`, as for `reject`. Without an error, the options can come first:
   *  `release({ delayMs: 5000 })`. With further properties, such as `reason`, that object is also the error. */
  release(error?: unknown, options?: ReleaseOptions): Promise<void>
  /** Prevents further deliveries of the record. The record becomes a dead letter, unless they are turned
   *  off. On moldau, the dead letter has the beginning of `error`, a string or an Error with its causes. */
  reject(error?: unknown): Promise<void>
}

export interface ReleaseOptions {
  /** The job is not delivered again for this long, whatever the group's backoff is. */
  readonly delayMs?: number | undefined
  /** With false, the job is postponed by `delayMs` and this delivery does not count, as is right for a rate limit.
   *  A `delayMs` of 0 then means 100. */
  readonly usesAttempt?: boolean | undefined
}

export interface Queue extends AsyncIterable<Job> {
  /** Calls `handler` for each job, for up to `concurrency` jobs at a time. If the handler has not settled its job, the
   *  job is accepted when the handler returns and released with a backoff when the handler throws. Resolves when the
   *  queue has stopped. */
  run(handler: (job: Job) => unknown): Promise<void>
  /** Adds a job, and resolves when all in-sync replicas have it. Creates a missing topic. Starts no worker. */
  add(value: string | Uint8Array, options?: AddOptions): Promise<JobPosition>
  /** Adds several jobs, in this order, and resolves with their positions. If it fails, some of them may have been added. */
  addAll(jobs: readonly NewJob[]): Promise<JobPosition[]>
  /** Stops the queue, like aborting the `signal` option. Resolves when the worker has left the group and closed its
   *  connections. Stopping waits for running jobs and `add` calls. A handler that directly awaits this call is not waited for. */
  close(): Promise<void>
}

export interface AddOptions {
  /** Jobs with the same key go to the same partition. An ordered queue runs them one after another. */
  readonly key?: string | Uint8Array | null | undefined
  /** The job is not delivered for this long. */
  readonly delayMs?: number | undefined
  /** The job is not delivered before this time. A number means milliseconds since 1970. */
  readonly at?: Date | number | undefined
  /** The headers of the record. */
  readonly headers?: Readonly<Record<string, string | Uint8Array>> | undefined
  /** One of the queue's topics. Required if it has several. */
  readonly topic?: string | undefined
}

export interface JobPosition {
  /** These three are the same in the job that a worker gets. */
  readonly topic: string
  readonly partition: number
  readonly offset: number
}

export interface NewJob extends AddOptions {
  /** The worker gets it as `job.value` and `job.text`. */
  readonly value: string | Uint8Array
}
