// The arguments and results of `kafka.replay()`. Times are in milliseconds.
import type * as kafkajs from 'kafkajs'

export type ReplayOffset = number | string | bigint

/** A time as a `Date` or in ISO 8601, one offset for all partitions, or offsets by partition. An entry without `topic` applies to every topic. */
export type ReplayLimit =
  | Date
  | ReplayOffset
  | Readonly<Record<number, ReplayOffset>>
  | readonly { readonly topic?: string; readonly partition: number; readonly offset: ReplayOffset }[]
  | GroupOffsets
  | readonly GroupOffsets[]

/** One topic in the result of `admin.fetchOffsets()`. */
interface GroupOffsets {
  readonly topic: string
  readonly partitions: readonly { readonly partition: number; readonly offset: ReplayOffset }[]
}

export interface ReplayOptions {
  /** Either this or `topics` is required. */
  topic?: string | undefined
  topics?: readonly string[] | undefined
  /** The partitions of every topic, or those of each topic by name. Default: all. */
  partitions?: readonly number[] | Readonly<Record<string, readonly number[]>> | undefined
  /** Inclusive. Default: the oldest record. */
  from?: ReplayLimit | ReplayPosition | null | undefined
  /** Exclusive. Default: the end at the time of the call. */
  to?: ReplayLimit | null | undefined
  /** With a `Date` in `to`, a partition ends at its first record that is this much later. Later records of the range are
   *  then left out. For Apache Kafka, on which a partition is otherwise read to its end. */
  maxLateness?: number | undefined
  /** With 'stop', a partition ends before its first open transaction. Default: 'wait', within `stallTimeout`. */
  openTransactions?: 'wait' | 'stop' | undefined
  /** With 'timestamp', the partitions are merged by timestamp. Each keeps its own order. Default: 'partition'. */
  order?: 'partition' | 'timestamp' | undefined
  /** Waits for new records and partitions instead of ending. */
  follow?: boolean | undefined
  /** Yields consecutive messages of a partition together. */
  batches?: boolean | undefined
  /** Skips deleted offsets instead of failing. 'uncertain' skips only those that may be older than a `Date` in `from`. */
  allowMissing?: boolean | 'uncertain' | undefined
  /** Closes the replay, which then throws the signal's reason. */
  signal?: AbortSignal | undefined
  /** The replay fails after waiting this long for records of its range. Default: 75 s, and no limit with `follow`. */
  stallTimeout?: number | undefined
  /** The limit for prefetched records. Default: 32 MiB. */
  maxBufferedBytes?: number | undefined
}

export interface ReplayMessage {
  topic: string
  partition: number
  message: kafkajs.KafkaMessage
}

export interface ReplayBatch {
  topic: string
  partition: number
  messages: kafkajs.KafkaMessage[]
}

export interface ReplayPartitionPosition {
  topic: string
  partition: number
  /** No record before this offset remains to be delivered. */
  offset: string
  /** Reveals a log that was truncated since. */
  leaderEpoch?: number
  /** Before each of these offsets, only records with the timestamp `before` or a later one remain. */
  scanned?: { offset: string; before: number }[]
}

export interface ReplayPosition {
  partitions: ReplayPartitionPosition[]
  /** The time that was given as `from`. */
  since?: number
  /** By name. They reveal a topic that was deleted and created again. */
  topicIds?: Record<string, string>
  /** By name, at the first call. Partitions that were added later are replayed from offset 0. */
  partitionCounts?: Record<string, number>
}

export interface ReplayProgress {
  /** The number of messages that were yielded. */
  messages: number
  /** Numbers of offsets. Transaction markers, compaction gaps and records outside the requested times count too. */
  done: number
  total: number
  /** From 0 to 1. */
  fraction: number
}

export interface MissingRange {
  topic: string
  partition: number
  from: string
  /** Exclusive. */
  to: string
  /** False if the deleted records may all have been older than the requested time. */
  certain: boolean
}

export interface Replay<T = ReplayMessage> extends AsyncIterableIterator<T> {
  /** The position after the last yielded message. It can be stored as JSON and passed as `from`. Undefined until the
   *  range of a new replay has been looked up. */
  readonly position: ReplayPosition | undefined
  readonly progress: ReplayProgress
  /** What `allowMissing` has skipped. */
  readonly missing: readonly MissingRange[]
  /** Closes the replay, as `break` does. */
  return(): Promise<IteratorResult<T, undefined>>
}
