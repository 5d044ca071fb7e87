// Serves a large consumer fetch with a range of a segment file (a span, file-span.ts) instead of a buffer. The batch
// headers near both ends of the range are read to find it, and span-check.ts checks its batches. The result is null if
// the batches are not in the page cache, or if anything is unusual. The caller then falls back to an ordinary read,
// which waits for the disk in the thread pool, reports damage and repairs the index.
import { isFailure } from '../../../protocol/failure.ts'
import type { Holds } from '../../../protocol/memory-pool.ts'
import {
  BATCH_HEADER_BYTES,
  baseOffset,
  lastOffset,
  lastOffsetDelta,
  MAGIC,
  magic,
  NO_LEADER_EPOCH,
  recordCount,
  sizeInBytes
} from '../../../protocol/records/batch.ts'
import type { Offset } from '../../../protocol/types.ts'
import type { Boundary } from '../segments/batch-check.ts'
import type { IndexedPosition } from '../segments/offset-index.ts'
import type { Segment } from '../segments/segment.ts'
import { bearsOut } from '../segments/trusted-position.ts'
import type { Place } from '../state/read-places.ts'
import type { ReadResult } from '../state/read-result.ts'
import type { LogState } from '../state/state.ts'
import { isInPageCache } from './cached-ranges.ts'
import { type Start, startFor } from './checked-scan.ts'
import type { OpenSegment } from './checked-slices.ts'
import { abortedBetween } from './committed-read.ts'
import { FileSpan } from './file-span.ts'
import { checkCachedSpan, checkSpan, forgetChecks, forgetChecksBetween } from './span-check.ts'

/** Below this size, copying from the page cache or from the tail cache costs less than the system calls of a span. */
const SPAN_BYTES_MIN = 512 * 1024
/** The check of a span blocks the event loop, for about 4 ms at this size. */
const CHECKED_BYTES_MAX = 16 * 1024 * 1024
/** Size of one read while searching for a batch header: the default index.interval.bytes plus one header. */
const PIECE_BYTES = 4096 + BATCH_HEADER_BYTES
const PIECES_MAX = 8
const piece = Buffer.allocUnsafeSlow(PIECE_BYTES)

export interface SpanOptions {
  readonly maxBytes: number
  readonly upto: Offset
  readonly holds: Holds
  readonly isReadCommitted: boolean
}

/** The result of `readSpan`. The batches are in `span`, and `records` is empty. */
export interface SpanRead extends ReadResult {
  readonly span: FileSpan
}

/** A batch boundary in a segment file: the beginning of a batch, or the end of the file (then `header` is null). */
interface Found extends Boundary {
  /** A view of the shared buffer `piece`, so the next call of `findBatch` overwrites it. */
  readonly header: Buffer | null
}

/** A quick estimate of whether `readSpan` is worth trying. */
export function isLargeRead(log: LogState, from: Offset, upto: Offset, maxBytes: number): boolean {
  if (maxBytes < SPAN_BYTES_MIN) return false
  const cachedBytes = log.tail.sizeBetween(from, upto, SPAN_BYTES_MIN)
  if (cachedBytes !== null && cachedBytes < SPAN_BYTES_MIN) return false
  if (log.writer.failure || log.isUnmade || log.truncation.isRunning) return false
  return Boolean(log.options.files.sendfile)
}

export function readSpan(log: LogState, from: Offset, o: SpanOptions): SpanRead | null {
  const { openFiles } = log.options
  const segment = log.segments.at(log.segments.floorIndex(from))
  if (!segment || segment.writtenBytes < SPAN_BYTES_MIN || !openFiles.hasPinsToSpare) return null
  if (log.damage.of(segment).length > 0) return null
  try {
    openFiles.use(segment.file)
    segment.loadIndexes()
    const source = { log, segment, fd: openFiles.use(segment.file) }
    const near = startNear(source, from)
    const isTail = log.tail.sizeBetween(from, o.upto, 1) !== null
    const maxBytes = log.checksReads && !isTail ? Math.min(o.maxBytes, CHECKED_BYTES_MAX) : o.maxBytes
    const found = findEnds(source, near, from, { ...o, maxBytes, isTail })
    if (found === null) return null
    const { start } = found
    const end = log.checksReads ? checkCachedSpan(source, { ...found, from, near: near.boundary, isTail }) : found.end
    if (end === null) return null
    // Fall back to an ordinary read if the range has two or more aborted transactions. They must be sorted by their
    // first record in the response (committed-read.ts), and sorting needs the batches in memory.
    if (o.isReadCommitted && abortedBetween(log, from, end.offset).length > 1) return null
    const span = new FileSpan(log, segment.file, start.position, end.position - start.position)
    const result = { records: [], span, sizeInBytes: span.length, endOffset: Math.min(end.offset, o.upto) }
    o.holds.add(span)
    log.places.note(from, { result, places: { first: placeOf(segment, start), next: placeOf(segment, end) } })
    return result
  } catch (error) {
    if (isFailure(error)) return null
    throw error
  }
}

/** The batch that contains `from` as a span, for a response that has no memory for it. Unlike `readSpan`, this needs
 *  neither sendfile(2) nor the page cache. `header` is a copy of the batch's header. */
export function readBatchSpan(
  log: LogState,
  from: Offset,
  o: { readonly holds: Holds; readonly isDirect: boolean }
): (SpanRead & { readonly header: Buffer }) | null {
  const { openFiles } = log.options
  const segment = log.segments.at(log.segments.floorIndex(from))
  if (!segment || log.writer.failure || log.isUnmade || log.truncation.isRunning || !openFiles.hasPinsToSpare)
    return null
  try {
    openFiles.use(segment.file)
    segment.loadIndexes()
    const source = { log, segment, fd: openFiles.use(segment.file) }
    const near = startNear(source, from)
    const start = findBatch(source, near.entry ?? near.boundary.position, header => lastOffset(header, 0) >= from)
    // A compacted batch may have to be skipped, which is left to the ordinary read (storage/log/state/consumer-read.ts).
    if (!start?.header || recordCount(start.header, 0) <= lastOffsetDelta(start.header, 0)) return null
    const header = Buffer.from(start.header.subarray(0, BATCH_HEADER_BYTES))
    if (log.checksReads && !checkSpan(source, near.boundary, start.position + sizeInBytes(header, 0))) return null
    const span = new FileSpan(log, segment.file, start.position, sizeInBytes(header, 0), o.isDirect)
    o.holds.add(span)
    return { records: [], span, header, sizeInBytes: span.length, endOffset: lastOffset(header, 0) + 1 }
  } catch (error) {
    if (isFailure(error)) return null
    throw error
  }
}

function startNear({ log, segment }: OpenSegment, from: Offset): Start {
  const known = log.places.get(from)
  return known?.segment === segment ? { boundary: known, entry: null } : startFor(log, segment, from)
}

function placeOf(segment: Segment, { position, offset, epoch }: Boundary): Place {
  return { segment, position, offset, epoch }
}

function findEnds(
  source: OpenSegment,
  { boundary: near, entry }: Start,
  from: Offset,
  o: SpanOptions & { readonly isTail: boolean }
): { start: Found; end: Found } | null {
  const { log, segment } = source
  const bytes = Math.min(o.maxBytes, segment.writtenBytes - near.position)
  const lastEntry = segment.offsetIndex.entryBefore(o.upto - 1, near.position + bytes - 1)
  if (lastEntry === null || bytes < SPAN_BYTES_MIN) return null
  // The span may begin one batch after `near`, and so end slightly beyond the range that is checked here. Those extra
  // bytes are assumed to be in the page cache too.
  if (!isInPageCache(log, segment, near.position, bytes)) {
    // The tail cache serves its records without loading the missing pages, so each of their reads comes here.
    if (o.isTail) forgetChecksBetween(segment, near.position, near.position + bytes)
    else forgetChecks(segment)
    return null
  }
  const start = findBatch(source, entry ?? near.position, header => lastOffset(header, 0) >= from)
  // If compaction has removed records from the first batch, that batch may have to be skipped. Leave this case to the
  // ordinary read (storage/log/state/consumer-read.ts).
  if (!start?.header || recordCount(start.header, 0) <= lastOffsetDelta(start.header, 0)) return null
  const isBeyond = (header: Buffer, position: number): boolean =>
    lastOffset(header, 0) >= o.upto || position + sizeInBytes(header, 0) > start.position + o.maxBytes
  const end = findBatch(source, lastEntry, isBeyond)
  return end !== null && end.position - start.position >= SPAN_BYTES_MIN ? { start, end } : null
}

/** Finds the first batch at or after `near` that `isWanted` accepts. Returns null if a batch header or the index entry
 *  is invalid, or if the batch is not found within PIECES_MAX reads. */
function findBatch(
  { log, segment, fd }: OpenSegment,
  near: IndexedPosition | number,
  isWanted: (header: Buffer, position: number) => boolean
): Found | null {
  const { writtenBytes } = segment
  let position = typeof near === 'number' ? near : near.position
  const epoch = NO_LEADER_EPOCH
  for (let pieces = 0; pieces < PIECES_MAX; pieces++) {
    let header = piece.subarray(0, log.options.files.readSync(fd, piece, position))
    if (pieces === 0 && typeof near !== 'number' && !bearsOut(header, segment, near)) return null
    while (header.length >= BATCH_HEADER_BYTES) {
      const size = sizeInBytes(header, 0)
      if (magic(header, 0) !== MAGIC || size < BATCH_HEADER_BYTES || position + size > writtenBytes) return null
      if (isWanted(header, position)) return { position, offset: baseOffset(header, 0), epoch, header }
      position += size
      if (position === writtenBytes) return { position, offset: lastOffset(header, 0) + 1, epoch, header: null }
      header = header.subarray(size)
    }
  }
  return null
}
