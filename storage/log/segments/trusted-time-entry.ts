// Verifies time index entries against the batches that they refer to. Index files have no checksum, and a flipped bit
// could make a lookup by timestamp skip records. Only entries that were loaded from a file need this verification.
import { lastOffset, maxTimestamp } from '../../../protocol/records/batch.ts'
import type { Offset, TimestampMs } from '../../../protocol/types.ts'
import type { Files } from '../../files/files.ts'
import { positionsIn, slicesOf } from './scan.ts'
import type { Segment } from './segment.ts'
import type { TimeEntry } from './time-index.ts'
import { trustedPosition } from './trusted-position.ts'

/** Number of bytes read at once. An entry refers to one batch, which is rarely larger than this. */
const SLICE_BYTES = 64 * 1024

/** The offset at which a search for `timestamp` can start: the offset of the nearest time index entry if that entry
 *  matches the log file, otherwise the segment's base offset. The indexes must be loaded. */
export async function trustedStart(
  files: Files,
  fd: number,
  segment: Segment,
  timestamp: TimestampMs
): Promise<Offset> {
  const { timeIndex, baseOffset } = segment
  const index = timeIndex.indexBefore(timestamp)
  if (index < 0 || timeIndex.isBroken) return baseOffset
  const entry = timeIndex.entry(index)
  if (timeIndex.isVerified(index)) return entry.offset
  if (!(await matchesBatch(files, fd, segment, entry))) return baseOffset
  timeIndex.verified(index)
  return entry.offset
}

/** Verifies the segment's largest timestamp against the log file. Only if the result is true may a search rely on that
 *  timestamp to skip the segment. */
export async function isNewestTrusted(files: Files, fd: number, segment: Segment): Promise<boolean> {
  const entry = segment.unverifiedNewest
  if (entry === null) return true
  if (!(await matchesBatch(files, fd, segment, entry))) return false
  segment.newestVerified(entry)
  return true
}

/** Whether there is a batch with exactly the offset and the timestamp of the entry, and all batches before it are
 *  older. */
export async function matchesBatch(
  files: Files,
  fd: number,
  segment: Segment,
  { timestamp, offset }: TimeEntry
): Promise<boolean> {
  const position = await trustedPosition(files, fd, segment, offset - 1)
  for await (const { buffer } of slicesOf(files, fd, position, segment.writtenBytes, SLICE_BYTES)) {
    for (const at of positionsIn(buffer)) {
      const last = lastOffset(buffer, at)
      if (last >= offset) return last === offset && maxTimestamp(buffer, at) === timestamp
      if (maxTimestamp(buffer, at) >= timestamp) return false
    }
  }
  return false
}
