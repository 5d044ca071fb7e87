// Checks the batches of one segment during recovery. The indexes and the other state of the segment are rebuilt in the
// same way as by appends. The check starts at the last index entry below the recovery point, if that entry is valid.

import { isFailure } from '../../../protocol/failure.ts'
import {
  BATCH_HEADER_BYTES,
  baseOffset,
  checkBatch,
  lastOffset,
  MAGIC,
  magic,
  maxTimestamp,
  sizeInBytes
} from '../../../protocol/records/batch.ts'
import type { Offset } from '../../../protocol/types.ts'
import type { Files } from '../../files/files.ts'
import type { OpenFiles } from '../../files/open-files.ts'
import type { LogConfig } from '../segments/config.ts'
import { positionsIn, type Slice, slicesOf } from '../segments/scan.ts'
import type { Segment } from '../segments/segment.ts'
import type { HeaderOrder } from './header-order.ts'

/** Reads of at most this size are synchronous. A task in the thread pool would take longer than a read this small, and
 *  startup checks thousands of logs. */
const SMALL_BYTES = 4096

interface WalkOptions {
  readonly files: Files
  readonly openFiles: OpenFiles
  readonly config: LogConfig
}

interface WalkStart {
  readonly from: Offset
  /** At least `from`. A sound time index keeps its entries below this offset, even if their batches are read again.
   *  Rebuilt entries could differ from those that its checksum covers. */
  readonly indexedEnd: Offset
}

/** Checks the segment's batches, starting at `start.from`, and passes each valid one to `visit`. Sets the segment's
 *  size to the end of the last valid batch. Returns the offset after that batch, or the base offset if there is
 *  none. */
export async function walkSegment(
  o: WalkOptions,
  segment: Segment,
  start: WalkStart,
  order: HeaderOrder | null,
  visit: (buffer: Buffer, at: number, last: Offset) => void
): Promise<Offset> {
  const fileSize = segment.sizeInBytes
  const fd = o.openFiles.pin(segment.file)
  try {
    const position = resume(o.files, fd, segment, start)
    let expected = segment.baseOffset
    let newest = -1
    for await (const slice of slicesOf(o.files, fd, position, fileSize, undefined, SMALL_BYTES)) {
      const { buffer } = slice
      for (const at of positionsIn(buffer)) {
        if (!isValidBatch(buffer, at) || order?.isTorn(buffer, at, slice.position + at, expected))
          return finish(segment, expected)
        const isResumed = position > 0 && slice.position + at === position
        order?.correct(buffer, at, isResumed ? null : expected, () => headerAfter(o.files, fd, slice, at))
        if (!isInOrder(buffer, at, expected, segment)) return finish(segment, expected)
        const last = lastOffset(buffer, at)
        newest = Math.max(newest, maxTimestamp(buffer, at))
        // Truncation and recovery take the largest timestamp before an offset entry from the time index. So there must
        // be no offset entry where a time index that was kept lacks it.
        const intervalBytes = segment.timeIndex.reachesOnlyAfter(newest, last) ? Infinity : o.config.indexIntervalBytes
        segment.note(last, maxTimestamp(buffer, at), sizeInBytes(buffer, at), intervalBytes)
        visit(buffer, at, last)
        expected = last + 1
      }
    }
    return finish(segment, expected)
  } finally {
    o.openFiles.unpin(segment.file)
  }
}

/** The header of the batch that follows the one at `at`, or null if none does. */
function headerAfter(files: Files, fd: number, { buffer, position }: Slice, at: number): Buffer | null {
  const next = at + sizeInBytes(buffer, at)
  const isInSlice = next < buffer.length
  const header = isInSlice ? buffer.subarray(next) : Buffer.alloc(BATCH_HEADER_BYTES)
  if (!isInSlice) files.readSync(fd, header, position + next)
  return magic(header, 0) === MAGIC ? header : null
}

function finish(segment: Segment, end: Offset): Offset {
  segment.writtenBytes = segment.sizeInBytes
  return end
}

/** Prepares the segment for the check. The segment keeps everything up to its last valid index entry below `from`; if
 *  there is no valid entry below `from`, the segment is emptied. Returns the position at which the check starts. */
function resume(files: Files, fd: number, segment: Segment, { from, indexedEnd }: WalkStart): number {
  if (indexedEnd > segment.baseOffset) segment.loadIndexes()
  if (indexedEnd <= segment.baseOffset || segment.timeIndex.isBroken) {
    segment.restart()
    return 0
  }
  const position = lastIndexedPosition(files, fd, segment, from)
  if (position === 0) segment.offsetIndex.reset()
  segment.truncate(indexedEnd, position)
  return position
}

/** 0 if the offset index has no valid entry below `from`. */
function lastIndexedPosition(files: Files, fd: number, { offsetIndex }: Segment, from: Offset): number {
  offsetIndex.truncateTo(from)
  if (offsetIndex.count === 0 || offsetIndex.isBroken) return 0
  const { offset, position } = offsetIndex.entry(offsetIndex.count - 1)
  const header = Buffer.alloc(BATCH_HEADER_BYTES)
  const isWhole = files.readSync(fd, header, position) === BATCH_HEADER_BYTES
  return isWhole && lastOffset(header, 0) === offset ? position : 0
}

/** Whether a whole batch with a valid checksum begins at `at`. */
export function isValidBatch(buffer: Buffer, at: number): boolean {
  try {
    checkBatch(buffer, at)
    return true
  } catch (error) {
    if (isFailure(error, 'ERR_CORRUPT_BATCH')) return false
    throw error
  }
}

function isInOrder(buffer: Buffer, at: number, expected: Offset, segment: Segment): boolean {
  const last = lastOffset(buffer, at)
  return baseOffset(buffer, at) >= expected && last >= baseOffset(buffer, at) && segment.offsetIndex.canHold(last)
}
