// Verifies the age of segments before retention deletes them, because a wrong timestamp would delete records too early
// on all replicas. The known timestamps can be wrong for two reasons. First, the time index has no checksum. Second,
// moldau up to 0.1 stored the timestamps that clients sent in batch headers, even if they were wrong. This replica may
// have copied batches with wrong timestamps from its leader.
import { isFailure } from '../../protocol/failure.ts'
import {
  BATCH_HEADER_BYTES,
  baseTimestamp,
  lastOffset,
  maxTimestamp,
  NO_TIMESTAMP,
  sizeInBytes,
  timestampTypeOf
} from '../../protocol/records/batch.ts'
import { isBadBatch, RecordCursor } from '../../protocol/records/records.ts'
import type { Offset, TimestampMs } from '../../protocol/types.ts'
import type { Log } from '../log/log.ts'
import { hasExpired, localRetentionMs } from '../log/retention.ts'
import { positionsIn, slicesOf } from '../log/segments/scan.ts'
import type { Segment } from '../log/segments/segment.ts'
import { matchesBatch } from '../log/segments/trusted-time-entry.ts'
import type { LogState } from '../log/state/state.ts'

/** The number of bytes to decompress and check before yielding to the event loop. */
const SLICE_BYTES = 64 * 1024
/** A batch that decompresses to more bytes than this is not checked, because checking it would block the event loop.
 *  The time of the segment's last write is used as the batch's timestamp instead. */
const DECOMPRESSED_BYTES = 4 * 1024 * 1024

/** Verifies the segments that look older than retention.ms, or than local.retention.ms in a tiered log, beginning with
 *  the oldest, and corrects their timestamps. Call this function before deleteOldSegments, which does not delete
 *  unverified segments by age. */
export async function checkAges({ state: log }: Log, highWatermark: Offset, nowMs: TimestampMs): Promise<void> {
  for (const segment of [...log.segments]) {
    const next = log.segments.at(log.segments.indexOf(segment) + 1)
    const end = next?.baseOffset ?? log.logEndOffset
    if (segment.sizeInBytes === 0 || end > highWatermark || !hasExpired(segment, log.config, nowMs)) return
    if (segment.isAgeDoubtful && !(await isSettled(log, segment, nowMs))) return
  }
}

/** Verifies the age of one segment. Returns false if the file cannot be read or has changed. The next retention check
 *  then tries again. */
async function isSettled(log: LogState, segment: Segment, nowMs: TimestampMs): Promise<boolean> {
  const { files, onReadFailure } = log.options
  const truncations = log.truncation.count
  const size = segment.sizeInBytes
  try {
    log.writer.write()
    const isOld = await isOldByItsFile(log, segment, nowMs)
    const largest = isOld ? null : await largestOf(log, segment)
    const isSame =
      log.segments.indexOf(segment) >= 0 && log.truncation.count === truncations && !log.truncation.isRunning
    if (log.isOffline || !isSame || segment.sizeInBytes !== size) return false
    if (largest !== null) segment.correctTimestamp(largest)
    segment.isAgeDoubtful = false
    return true
  } catch (error) {
    if (!isFailure(error)) throw error
    if ((await files.stat(segment.file.path)) !== null) onReadFailure?.(error)
    return false
  }
}

/** A shortcut that avoids reading the whole segment: returns true if the file's modification time is older than
 *  retention.ms and the segment's largest timestamp is confirmed. Records are normally older than the last write to
 *  their file, unless they have timestamps in the future. To detect future timestamps, the largest timestamp in the
 *  time index is compared with the batch to which its index entry points. */
async function isOldByItsFile(log: LogState, segment: Segment, nowMs: TimestampMs): Promise<boolean> {
  const { files } = log.options
  const stat = await files.stat(segment.file.path)
  if (!stat || stat.modifiedMs <= 0 || nowMs - stat.modifiedMs <= localRetentionMs(log.config)) return false
  const fd = files.open(segment.file.path, 'read')
  try {
    segment.loadIndexes()
    if (segment.timeIndex.isBroken) return false
    const { maxTimestamp: timestamp, maxTimestampOffset: offset } = segment
    return await matchesBatch(files, fd, segment, { timestamp, offset })
  } finally {
    files.close(fd)
  }
}

/** Finds the largest timestamp by reading all records of the segment. */
async function largestOf(log: LogState, segment: Segment): Promise<{ timestamp: TimestampMs; offset: Offset }> {
  const { files } = log.options
  const largest = { timestamp: NO_TIMESTAMP, offset: segment.baseOffset }
  const fd = files.open(segment.file.path, 'read')
  let end = 0
  try {
    for await (const { buffer, position } of slicesOf(files, fd, 0, segment.writtenBytes, SLICE_BYTES)) {
      end = position + buffer.length
      for (const at of positionsIn(buffer)) {
        const timestamp = largestTimestampIn(buffer.subarray(at, at + sizeInBytes(buffer, at)), segment)
        if (timestamp > largest.timestamp) Object.assign(largest, { timestamp, offset: lastOffset(buffer, at) })
      }
    }
  } finally {
    files.close(fd)
  }
  // Records after a damaged batch cannot be read, so assume that they are as new as the last write to the file.
  return end === segment.writtenBytes
    ? largest
    : { ...largest, timestamp: Math.max(largest.timestamp, segment.writtenMs) }
}

/** The largest timestamp of the records in a batch. Falls back to the batch header if the records are corrupt, and to
 *  the segment's last write time if the batch is too large to decompress. */
function largestTimestampIn(batch: Buffer, { writtenMs }: Segment): TimestampMs {
  if (timestampTypeOf(batch, 0) === 'LogAppendTime' || batch.length === BATCH_HEADER_BYTES)
    return maxTimestamp(batch, 0)
  try {
    const cursor = new RecordCursor(batch, 0, { maxBytes: DECOMPRESSED_BYTES })
    let largest = NO_TIMESTAMP
    while (cursor.next()) largest = Math.max(largest, baseTimestamp(batch, 0) + cursor.timestampDelta)
    return largest
  } catch (error) {
    if (isFailure(error, 'ERR_TOO_LARGE')) return writtenMs
    if (isBadBatch(error)) return maxTimestamp(batch, 0)
    throw error
  }
}
