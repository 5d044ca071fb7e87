// A job is one delivery of a record to one worker. The broker locks the record for that worker until the worker settles
// the job by accepting, releasing or rejecting it.
import type { TopicRecord } from '../records/topic-record.ts'

export interface Job extends TopicRecord {
  readonly topic: string
  /** 1 for the first delivery of the record to this group. */
  readonly deliveryCount: number
  /** Aborted with ERR_LOCK_LOST when the worker loses the lock. Another worker may then receive the record. */
  readonly signal: AbortSignal
  /** Marks the record as done. Like `release` and `reject`, it resolves when the broker has stored the change, and
   *  fails with ERR_LOCK_LOST if the lock was lost before the broker confirmed the change. */
  accept(): Promise<void>
  /** Returns the record to the queue for another delivery, unless the record has reached the group's delivery limit.
   *  In that case its dead letter has `error`, as for `reject`. */
  release(error?: unknown): Promise<void>
  /** Prevents further deliveries of the record. The record becomes a dead letter if the group has a dead-letter
   *  topic. On moldau, the dead letter has the beginning of `error`, a string or an Error. */
  reject(error?: unknown): Promise<void>
}

export interface Queue extends AsyncIterable<Job> {
  /** Calls `handler` for each job, for up to `concurrency` jobs at a time. If the handler has not settled its job, the
   *  job is accepted when the handler returns and released when the handler throws. Resolves when the queue has
   *  stopped. */
  run(handler: (job: Job) => unknown): Promise<void>
  /** Stops the queue, like aborting the `signal` option. Resolves when the worker has left the group and closed its
   *  connections. Stopping waits for running jobs, so a handler should not await this promise. */
  close(): Promise<void>
}
