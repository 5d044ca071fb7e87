// Large reads for consumers that return a part of a segment file instead of bytes. Only the batch headers near both
// ends are read. In every unusual case the result is null, and the caller makes an ordinary read, which also reports
// damage and repairs the index.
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
import { CLOSED, type OpenFile } from '../files/open-files.ts'
import { abortedBetween } from './committed-read.ts'
import { FileSpan } from './file-span.ts'
import type { IndexedPosition } from './offset-index.ts'
import type { ReadResult } from './read-result.ts'
import type { Segment } from './segment.ts'
import type { LogState } from './state.ts'
import { bearsOut, entryBefore } from './trusted-position.ts'

/** A span needs three or more tasks in the thread pool. Below these sizes, copying the records costs less. */
const SPAN_BYTES_MIN = 512 * 1024
const CACHED_SPAN_BYTES_MIN = 2048 * 1024
/** Headers are read in pieces that cover the default distance between two index entries. */
const PIECE_BYTES = 4096 + BATCH_HEADER_BYTES
const PIECES_MAX = 8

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
  readonly file: OpenFile
}

/** The beginning of a batch, or the end of the file, where `header` is null. */
interface Boundary {
  readonly position: number
  readonly offset: Offset
  readonly header: Buffer | null
}

/** A quick estimate of whether `readSpan` is worth trying. */
export function isLargeRead(log: LogState, from: Offset, upto: Offset, maxBytes: number): boolean {
  if (maxBytes < SPAN_BYTES_MIN) return false
  const cachedBytes = log.tail.sizeBetween(from, upto, maxBytes < CACHED_SPAN_BYTES_MIN ? 0 : CACHED_SPAN_BYTES_MIN)
  if (cachedBytes !== null && cachedBytes < CACHED_SPAN_BYTES_MIN) return false
  if (log.places.hasUnreadableSpan || log.writer.failure || log.isUnmade || log.truncation.isRunning) return false
  return Boolean(log.options.files.sendfile)
}

export async function readSpan(log: LogState, from: Offset, o: SpanOptions): Promise<SpanRead | null> {
  const { openFiles } = log.options
  const segment = log.segments.at(Math.max(0, log.segments.floorIndex(from)))
  if (!segment || segment.writtenBytes < SPAN_BYTES_MIN || !openFiles.hasPinsToSpare) return null
  // A client may read slowly. So the span has a descriptor of its own, which is closed when its last pin is released.
  const file: OpenFile = { path: segment.file.path, fd: CLOSED, pins: 0, onIdle: () => {} }
  try {
    openFiles.pin(file)
    openFiles.close(file)
    try {
      // Loaded indexes are released when the segment's own descriptor is closed.
      openFiles.use(segment.file)
      segment.loadIndexes()
      return await spanIn({ log, segment, file }, from, o)
    } finally {
      openFiles.unpin(file)
    }
  } catch (error) {
    if (isFailure(error)) return null
    throw error
  }
}

async function spanIn(source: Source, from: Offset, o: SpanOptions): Promise<SpanRead | null> {
  const { log, segment, file } = source
  const { generation } = log.places
  const known = log.places.get(from)
  const near = known?.segment === segment ? known : (entryBefore(segment, from) ?? { position: 0 })
  const lastEntry = segment.offsetIndex.entryBefore(
    o.upto - 1,
    Math.min(near.position + o.maxBytes, segment.writtenBytes - 1)
  )
  if (lastEntry === null || segment.writtenBytes - near.position < SPAN_BYTES_MIN) return null
  const start = await findBatch(source, near, header => lastOffset(header, 0) >= from)
  // A compacted batch may have no record for the consumer (consumer-read.ts).
  if (!start?.header || recordCount(start.header, 0) <= lastOffsetDelta(start.header, 0)) return null
  const isBeyond = (header: Buffer, position: number): boolean =>
    lastOffset(header, 0) >= o.upto || position + sizeInBytes(header, 0) > start.position + o.maxBytes
  const end = await findBatch(source, lastEntry, isBeyond)
  if (end === null || end.position - start.position < SPAN_BYTES_MIN || generation !== log.places.generation)
    return null
  // Several aborted transactions are sorted by their records (committed-read.ts).
  if (o.isReadCommitted && abortedBetween(log, from, end.offset).length > 1) return null
  const span = new FileSpan(log, file, start.position, end.position - start.position)
  const result = { records: [], span, sizeInBytes: span.length, endOffset: Math.min(end.offset, o.upto) }
  o.holds.add(span)
  log.places.note(from, { result, next: { segment, position: end.position } })
  return result
}

/** Finds the first batch from `near` on that `isWanted` accepts. Returns null if a header or the index entry is wrong,
 *  or if the batch is far away. */
async function findBatch(
  { log, segment, file }: Source,
  near: IndexedPosition | { readonly position: number },
  isWanted: (header: Buffer, position: number) => boolean
): Promise<Boundary | null> {
  const { writtenBytes } = segment
  const buffer = Buffer.allocUnsafe(PIECE_BYTES)
  let { position } = near
  for (let pieces = 0; pieces < PIECES_MAX; pieces++) {
    let header = buffer.subarray(0, await log.options.files.read(file.fd, buffer, position))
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
