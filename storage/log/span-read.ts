// Large reads for consumers that return a part of a segment file instead of bytes. Only the batch headers near both
// ends are read. If the page cache lacks the batches, and in every unusual case, the result is null. The caller then
// makes an ordinary read, which waits for the disk in another thread, reports damage and repairs the index.
import { isFailure } from '../../protocol/failure.ts'
import type { Holds } from '../../protocol/memory-pool.ts'
import {
  BATCH_HEADER_BYTES,
  baseOffset,
  lastOffset,
  lastOffsetDelta,
  MAGIC,
  magic,
  recordCount,
  sizeInBytes
} from '../../protocol/records/batch.ts'
import type { Offset } from '../../protocol/types.ts'
import { isInPageCache } from './cached-ranges.ts'
import { abortedBetween } from './committed-read.ts'
import { FileSpan } from './file-span.ts'
import type { IndexedPosition } from './offset-index.ts'
import type { ReadResult } from './read-result.ts'
import type { Segment } from './segment.ts'
import type { LogState } from './state.ts'
import { bearsOut, entryBefore } from './trusted-position.ts'

/** Below this size, copying from the page cache or from the tail cache costs less than the system calls of a span. */
const SPAN_BYTES_MIN = 512 * 1024
/** Headers are read in pieces that cover the default distance between two index entries. */
const PIECE_BYTES = 4096 + BATCH_HEADER_BYTES
const PIECES_MAX = 8
const piece = Buffer.allocUnsafeSlow(PIECE_BYTES)

export interface SpanOptions {
  readonly maxBytes: number
  readonly upto: Offset
  readonly holds: Holds
  readonly isReadCommitted: boolean
}

/** `records` is empty. */
export interface SpanRead extends ReadResult {
  readonly span: FileSpan
}

interface Source {
  readonly log: LogState
  readonly segment: Segment
  readonly fd: number
}

/** The beginning of a batch, or the end of the file, where `header` is null. */
interface Boundary {
  readonly position: number
  readonly offset: Offset
  /** Valid until the next search. */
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
  const segment = log.segments.at(Math.max(0, log.segments.floorIndex(from)))
  if (!segment || segment.writtenBytes < SPAN_BYTES_MIN || !openFiles.hasPinsToSpare) return null
  try {
    openFiles.use(segment.file)
    segment.loadIndexes()
    const found = findEnds({ log, segment, fd: openFiles.use(segment.file) }, from, o)
    if (found === null) return null
    const { start, end } = found
    // Several aborted transactions are sorted by their records (committed-read.ts).
    if (o.isReadCommitted && abortedBetween(log, from, end.offset).length > 1) return null
    const span = new FileSpan(log, segment.file, start.position, end.position - start.position)
    const result = { records: [], span, sizeInBytes: span.length, endOffset: Math.min(end.offset, o.upto) }
    o.holds.add(span)
    log.places.note(from, { result, next: { segment, position: end.position } })
    return result
  } catch (error) {
    if (isFailure(error)) return null
    throw error
  }
}

function findEnds(source: Source, from: Offset, o: SpanOptions): { start: Boundary; end: Boundary } | null {
  const { log, segment } = source
  const known = log.places.get(from)
  const near = known?.segment === segment ? known : (entryBefore(segment, from) ?? { position: 0 })
  const bytes = Math.min(o.maxBytes, segment.writtenBytes - near.position)
  const lastEntry = segment.offsetIndex.entryBefore(o.upto - 1, near.position + bytes - 1)
  if (lastEntry === null || bytes < SPAN_BYTES_MIN) return null
  // The span can begin one batch later than `near`, and end that much later. That rest is assumed to be cached too.
  if (!isInPageCache(log, segment, near.position, bytes)) return null
  const start = findBatch(source, near, header => lastOffset(header, 0) >= from)
  // A compacted batch may have no record for the consumer (consumer-read.ts).
  if (!start?.header || recordCount(start.header, 0) <= lastOffsetDelta(start.header, 0)) return null
  const isBeyond = (header: Buffer, position: number): boolean =>
    lastOffset(header, 0) >= o.upto || position + sizeInBytes(header, 0) > start.position + o.maxBytes
  const end = findBatch(source, lastEntry, isBeyond)
  return end !== null && end.position - start.position >= SPAN_BYTES_MIN ? { start, end } : null
}

/** Finds the first batch from `near` on that `isWanted` accepts. Returns null if a header or the index entry is wrong,
 *  or if the batch is far away. */
function findBatch(
  { log, segment, fd }: Source,
  near: IndexedPosition | { readonly position: number },
  isWanted: (header: Buffer, position: number) => boolean
): Boundary | null {
  const { writtenBytes } = segment
  let { position } = near
  for (let pieces = 0; pieces < PIECES_MAX; pieces++) {
    let header = piece.subarray(0, log.options.files.readSync(fd, piece, position))
    if (pieces === 0 && 'offset' in near && !bearsOut(header, segment, near)) return null
    while (header.length >= BATCH_HEADER_BYTES) {
      const size = sizeInBytes(header, 0)
      if (magic(header, 0) !== MAGIC || size < BATCH_HEADER_BYTES || position + size > writtenBytes) return null
      if (isWanted(header, position)) return { position, offset: baseOffset(header, 0), header }
      position += size
      if (position === writtenBytes) return { position, offset: lastOffset(header, 0) + 1, header: null }
      header = header.subarray(size)
    }
  }
  return null
}
