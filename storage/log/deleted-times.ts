// How new the deleted records of a log were. The file moldau-deleted-time in the partition's directory has an offset, and
// a timestamp that no record below that offset exceeded. It is written when segments leave the disk. It needs no fsync:
// if it is lost or outdated, as after a run of Kafka or an older release, a later timestamp is inferred.
import { crc32 } from 'node:zlib'
import { ignoreFailure, isFailure } from '../../protocol/failure.ts'
import type { Offset, TimestampMs } from '../../protocol/types.ts'
import { findByTimestamp } from './read/times.ts'
import type { LogConfig } from './segments/config.ts'
import { pathIn } from './segments/file-names.ts'
import type { LogState } from './state/state.ts'
import { overwriteSideFile } from './write-checksums.ts'

export const DELETED_TIME_FILE = 'moldau-deleted-time'
/** The file has a CRC-32 and two float64, all big-endian. */
const OFFSET_AT = 4
const TIMESTAMP_AT = 12
const FILE_BYTES = 20

/** No record below `endOffset` had a timestamp above `maxTimestamp`. */
export interface DeletedTime {
  readonly endOffset: Offset
  readonly maxTimestamp: TimestampMs
}

/** The largest timestamp that the topic can have accepted until `timeMs`. */
export function newestAcceptedAt(timeMs: TimestampMs, config: LogConfig): TimestampMs {
  if (timeMs <= 0) return Number.MAX_SAFE_INTEGER
  return Math.min(Math.ceil(timeMs) + config.messageTimestampAfterMaxMs, Number.MAX_SAFE_INTEGER)
}

/** A timestamp that no record below `offset` has exceeded. Segments count as a whole. */
export function newestBelow(log: LogState, offset: Offset): TimestampMs {
  let newest = newestRemoved(log)
  for (const segment of log.segments) {
    if (segment.baseOffset >= offset) break
    if (segment.sizeInBytes === 0) continue
    const isLost = segment.unverifiedNewest !== null && segment.timeIndex.isBroken
    newest = Math.max(newest, isLost ? newestAcceptedAt(segment.writtenMs, log.config) : segment.largestTimestamp)
  }
  return newest
}

function newestRemoved(
  log: LogState,
  inferred = newestAcceptedAt(log.segments.first.createdMs, log.config)
): TimestampMs {
  const { segments, options, directory } = log
  const { first } = segments
  // A mirror begins with a batch without a timestamp, in place of the records that its source had deleted.
  if (first.baseOffset === 0) return first.firstTimestamp < 0 ? inferred : Number.MIN_SAFE_INTEGER
  const bytes = options.files.readFileSync(pathIn(directory, DELETED_TIME_FILE))
  if (bytes?.length !== FILE_BYTES || bytes.readUInt32BE(0) !== crc32(bytes.subarray(OFFSET_AT))) return inferred
  const recorded = bytes.readDoubleBE(TIMESTAMP_AT)
  return bytes.readDoubleBE(OFFSET_AT) >= first.baseOffset ? recorded : Math.max(recorded, inferred)
}

/** Called before the segments below `offset` leave the log. A failure must not keep retention from freeing space. */
export function recordDeletedTime(log: LogState, offset: Offset): void {
  try {
    write(log, { endOffset: offset, maxTimestamp: newestBelow(log, offset) })
  } catch (error) {
    ignoreFailure(error)
  }
}

function write(log: LogState, { endOffset, maxTimestamp }: DeletedTime): void {
  const bytes = Buffer.alloc(FILE_BYTES)
  bytes.writeDoubleBE(endOffset, OFFSET_AT)
  bytes.writeDoubleBE(maxTimestamp, TIMESTAMP_AT)
  bytes.writeUInt32BE(crc32(bytes.subarray(OFFSET_AT)))
  overwriteSideFile(log, DELETED_TIME_FILE, bytes)
}

/** For a replica that begins at this log's start. Null if the timestamp could be that of a remaining record. */
export function deletedTimeOf(log: LogState): DeletedTime | null {
  const endOffset = log.logStartOffset
  const isBetweenSegments = endOffset === log.logEndOffset || endOffset === log.segments.first.baseOffset
  if (!isBetweenSegments) return null
  try {
    return { endOffset, maxTimestamp: newestBelow(log, endOffset) }
  } catch (error) {
    ignoreFailure(error)
    return null
  }
}

/** Called when the log has begun anew at its leader's start. Otherwise it would assume that it has just deleted records. */
export function adoptDeletedTime(log: LogState, ofLeader: DeletedTime): void {
  if (ofLeader.endOffset !== log.logStartOffset) return
  try {
    write(log, ofLeader)
  } catch (error) {
    ignoreFailure(error)
  }
}

/** Called when the log begins anew, because its earlier offsets may then stand for other records. */
export async function forgetDeletedTime({ options: { files }, directory }: LogState): Promise<void> {
  const file = pathIn(directory, DELETED_TIME_FILE)
  if (files.sizeOf(file) !== null) await files.unlink(file)
}

/** False only if no record below the log start offset had a timestamp of at least `since`. */
export async function mayHaveDeleted(log: LogState, since: TimestampMs): Promise<boolean> {
  if (log.logStartOffset === 0 || newestBelow(log, log.logStartOffset) < since) return false
  if (newestRemoved(log) >= since) return true
  try {
    // Records that DeleteRecords has removed are in their segment until all of it is deleted.
    const first = await findByTimestamp(log, since, 0)
    // Retention may have removed segments during the search.
    return (first !== null && first.offset < log.logStartOffset) || newestRemoved(log) >= since
  } catch (error) {
    if (isFailure(error, 'ERR_LOG_CORRUPT')) return true
    throw error
  }
}

/** Timestamps of deleted records: the recorded one, and the first one at or after `since` that is still in a segment. */
export async function deletedTimestamps(log: LogState, since: TimestampMs): Promise<TimestampMs[]> {
  const first = await findByTimestamp(log, since, 0).catch(ignoreFailure)
  const recorded = newestRemoved(log, Number.MIN_SAFE_INTEGER)
  return first && first.offset < log.logStartOffset ? [recorded, first.timestamp] : [recorded]
}
