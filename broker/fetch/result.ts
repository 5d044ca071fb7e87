// The result of a fetch for one partition: records, nothing, or an error.

import { ErrorCode } from '../../protocol/errors.ts'
import { isFailure } from '../../protocol/failure.ts'
import type { Offset } from '../../protocol/types.ts'
import type { LogVersion } from '../../replication/gap-rule.ts'
import type { AbortedTransaction, DamagedRange, DeletedTime, ReadResult } from '../../storage/log/log.ts'
import type { FileSpan } from '../../storage/log/read/file-span.ts'
import { errorCodeOf } from '../net/error-code.ts'
import type { Partition } from '../partitions/partition/partition.ts'
import { NO_REPLICA } from './nearest-replica.ts'
import type { FetchedPartition } from './sessions.ts'
import type { SharedRead } from './woken.ts'

const NO_RECORDS: Buffer[] = []
const NONE_ABORTED: readonly AbortedTransaction[] = []

/** The result for one partition. */
export interface Result extends FetchedPartition {
  /** Null after an error. */
  readonly partition: Partition | null
  /** `readableEnd` is the offset up to which the client may read, and `readEnd` the offset up to which this fetch has
   *  read. */
  readonly readableEnd: Offset
  readonly readEnd: Offset
  readonly records: readonly Buffer[]
  /** If set, the records are sent from this part of a file, and `records` is empty. */
  readonly span: FileSpan | undefined
  /** For read_committed: the transactions whose records the consumer has to drop. */
  readonly aborted: readonly AbortedTransaction[]
  readonly preferredReadReplica: number
  readonly leaderId: number
  readonly leaderEpoch: number
  readonly divergingEpoch: { epoch: number; endOffset: number } | null
  /** Set if records were read for a follower. */
  readonly logVersion: LogVersion | undefined
  /** Set if the error is that the records at the fetch offset are damaged. */
  readonly damage?: DamagedRange
  /** For a follower that may have to begin at this log's start. */
  readonly deletedTime?: DeletedTime
  /** Set if records were held back until the follower has synced earlier ones. */
  readonly isWindowFull?: boolean
}

export function resultOf(
  partition: Partition,
  leaderId: number,
  readableEnd: Offset,
  { records, span, sizeInBytes, endOffset }: (ReadResult | SharedRead) & { readonly span?: FileSpan },
  divergingEpoch: Result['divergingEpoch'],
  logVersion?: LogVersion
): Result {
  return {
    partition,
    errorCode: ErrorCode.NONE,
    highWatermark: partition.highWatermark,
    lastStableOffset: partition.lastStableOffset,
    logStartOffset: partition.logStartOffset,
    readableEnd,
    readEnd: endOffset,
    sizeInBytes,
    records,
    span,
    aborted: NONE_ABORTED,
    preferredReadReplica: NO_REPLICA,
    leaderId,
    leaderEpoch: partition.leaderEpoch,
    divergingEpoch,
    logVersion
  }
}

export function nothingFrom(fetchOffset: Offset): ReadResult {
  return { records: NO_RECORDS, sizeInBytes: 0, endOffset: fetchOffset }
}

export function failed(errorCode: number, leaderId: number, leaderEpoch: number): Result {
  return {
    partition: null,
    errorCode,
    highWatermark: -1,
    lastStableOffset: -1,
    logStartOffset: -1,
    readableEnd: -1,
    readEnd: -1,
    sizeInBytes: 0,
    records: NO_RECORDS,
    span: undefined,
    aborted: NONE_ABORTED,
    preferredReadReplica: NO_REPLICA,
    leaderId,
    leaderEpoch,
    divergingEpoch: null,
    logVersion: undefined
  }
}

/** Tells a follower to begin its log where the store ends, instead of copying what the store has. */
export function movedToStore({
  leaderId,
  leaderEpoch,
  highWatermark,
  lastStableOffset,
  logStartOffset
}: Partition): Result {
  const result = failed(ErrorCode.OFFSET_MOVED_TO_TIERED_STORAGE, leaderId, leaderEpoch)
  return { ...result, highWatermark, lastStableOffset, logStartOffset }
}

export function unreadable(error: unknown, leaderId: number, leaderEpoch: number): Result {
  if (!isFailure(error)) throw error
  return failed(errorCodeOf(error), leaderId, leaderEpoch)
}
