// The interfaces through which a coordinator uses the broker. Tests can implement them with a simulated clock and
// a log in memory.

import type { LogRecord } from '../../protocol/records/records.ts'
import type { LeaderEpoch, Offset, Uuid } from '../../protocol/types.ts'
import type { WallClock } from '../../storage/files/storage-clock.ts'
import type { LogEvent } from '../runtime/log-events.ts'

/**
 * This broker's replica, leader or follower, of one partition of a coordinator's topic. Each log has exactly one
 * CoordinatorLog object.
 */
export interface CoordinatorLog {
  /** Distinguishes this topic from an earlier topic with the same name. */
  readonly topicId: Uuid
  /** Appends one batch and returns the log end offset after it. Throws a MoldauError if nothing was appended. */
  append(batch: Buffer): Offset
  readonly logStartOffset: Offset
  readonly logEndOffset: Offset
  readonly highWatermark: Offset
  /** True if this broker leads with fewer in-sync replicas than min.insync.replicas. Nothing is committed until more
   *  replicas are in sync. */
  readonly hasTooFewReplicas: boolean
  /** True if transactional producers write to this partition, and the partition has another replica that could become
   *  the leader. */
  readonly hasReplicatedTransactions?: boolean
  readonly leaderEpoch: LeaderEpoch
  /** The minimum time that a tombstone is kept: delete.retention.ms. */
  readonly deleteRetentionMs: number
  /** Calls `fn` when the high watermark or the in-sync set may have changed. Returns a function to unsubscribe. */
  onHighWatermark(fn: () => void): () => void
  /** Returns complete batches, from the batch that contains `from` to the last batch that begins below `upto`. */
  batches(from: Offset, upto: Offset): AsyncIterable<Buffer>
  /** True if this log contains `offset` and if the record before `offset` has this epoch. If not, a snapshot that ends
   *  at `offset` was made from different records and is discarded. */
  holds(offset: Offset, leaderEpoch: LeaderEpoch): boolean
  /** The epoch of the record before `offset`, or -1 if it is unknown. */
  epochBefore(offset: Offset): LeaderEpoch
}

export interface CoordinatorClock extends WallClock {
  monotonicMs(): number
  after(ms: number, fn: () => void): { cancel(): void }
  endOfTurn(fn: () => void): void
}

export interface CoordinatorLogger {
  info(data: object, event: LogEvent): void
  warn(data: object, event: LogEvent): void
  error(data: object, event: LogEvent): void
}

/** A cache that survives a restart. If entries are lost, the next start only takes longer. */
export interface Snapshots {
  get(key: string): unknown
  put(key: string, value: unknown): unknown
}

/** How a coordinator restores the state of one partition from its log and from a snapshot. */
export interface StoredState {
  readonly topic: string
  /** The prefix of the keys under which snapshots of this state are stored. */
  readonly snapshotName: string
  clear(): void
  /** The number of entries that a snapshot would have. */
  size(): number
  /**
   * Applies the committed records of the batch that begins at position `at` of `buffer`. Returns the number of records
   * of an unknown kind.
   */
  replay(records: readonly LogRecord[], buffer: Buffer, at: number): number
  /** False while the state contains data that a snapshot cannot store, such as the offsets of open transactions. */
  allowsSnapshot(): boolean
  /** Yields the state in chunks of limited size. The state may change between two chunks. */
  pack(): Iterable<readonly unknown[]>
  unpack(chunk: readonly unknown[]): void
}
