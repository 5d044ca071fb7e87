// Reads whole batches from the segment files if the tail cache does not have them. The memory is reused after the
// response is sent. If a read continues where an earlier one ended, it needs no index lookup. If the log was truncated
// during a read, the caller repeats the read (reader.ts).
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import { memoryPool } from '../../../protocol/memory-pool.ts'
import { BATCH_HEADER_BYTES, lastOffset, sizeInBytes } from '../../../protocol/records/batch.ts'
import type { Offset } from '../../../protocol/types.ts'
import type { Segment } from '../segments/segment.ts'
import { bearsOut, entryBefore } from '../segments/trusted-position.ts'
import type { DiskRead, Place } from '../state/read-places.ts'
import { allowsOversize, type ReadOptions, type ReadResult } from '../state/read-result.ts'
import type { LogState } from '../state/state.ts'
import { isInPageCache } from './cached-ranges.ts'

/** Limit on a single disk read, whatever the client requests. */
const READ_BYTES_MAX = 8 * 1024 * 1024
/** Limit on a synchronous read, which blocks the event loop while the bytes are copied. */
const SYNC_READ_BYTES_MAX = 1024 * 1024
/** Reads of at least this size use pooled memory. Smaller reads would waste most of a slab. */
const POOLED_BYTES_MIN = 32 * 1024

/** Continues an earlier read synchronously if the next bytes are in the page cache, which saves the round trip to the
 *  thread pool. Returns null in all other cases and after any error. The caller then uses `readFromDisk`, which also
 *  reports damage. */
export function readFromPageCache(log: LogState, from: Offset, o: ReadOptions): ReadResult | null {
  const known = o.mayReadSync ? log.places.get(from) : undefined
  if (known === undefined || log.isUnmade || log.truncation.isRunning) return null
  const { segment, position } = known
  const size = Math.min(o.maxBytes, segment.writtenBytes - position)
  if (size < BATCH_HEADER_BYTES || size > SYNC_READ_BYTES_MAX) return null
  // Compaction may have replaced the segment since the earlier read.
  if (segment !== log.segments.at(log.segments.floorIndex(from))) return null
  const { files, openFiles } = log.options
  let buffer: Buffer | null = null
  try {
    if (!isInPageCache(log, segment, position, size)) return null
    buffer = memoryFor(size, o)
    const found = pick(buffer.subarray(0, files.readSync(openFiles.use(segment.file), buffer, position)), from, o)
    if (found.kind !== 'batches') return null
    const read = given(found, segment, position, o)
    log.places.note(from, read)
    return read.result
  } catch (error) {
    if (isFailure(error)) return null
    throw error
  } finally {
    if (buffer !== null) memoryPool.letGo(buffer)
  }
}

/** Reads batches of one segment, starting with the batch that contains `from`. `known`: the position of that batch, if
 *  an earlier read has ended at that batch. */
export async function readFromDisk(
  log: LogState,
  from: Offset,
  o: ReadOptions,
  known: Place | null = null
): Promise<DiskRead> {
  let index = Math.max(0, log.segments.floorIndex(from))
  for (;;) {
    const segment = log.segments.at(index)
    if (!segment) return nothing(from)
    const next = log.segments.at(index + 1)?.baseOffset
    const start = known?.segment === segment ? known.position : null
    const read = await readSegment(log, segment, from, { limit: () => next ?? log.logEndOffset, start }, o)
    if (read) return read
    if (next === undefined) return nothing(from)
    // The next segment may no longer exist, because compaction may have merged it into this one during the read.
    index = Math.max(0, log.segments.floorIndex(next))
  }
}

function nothing(from: Offset): DiskRead {
  return { result: { records: [], sizeInBytes: 0, endOffset: from }, next: null }
}

/** Reads from one segment. Returns null if the segment ends before `from`, which is possible after compaction. `limit`
 *  returns the base offset of the next segment, or the log end offset. A batch that goes beyond this offset is
 *  damaged. */
async function readSegment(
  log: LogState,
  segment: Segment,
  from: Offset,
  { limit, start }: { limit: () => Offset; start: number | null },
  o: ReadOptions
): Promise<DiskRead | null> {
  if (segment.sizeInBytes === 0) return null
  const { files, openFiles } = log.options
  const fd = openFiles.pin(segment.file)
  try {
    segment.loadIndexes()
    let entry = start === null ? entryBefore(segment, from) : null
    let position = start ?? entry?.position ?? 0
    // The read begins at an index entry, so the buffer also needs space for the bytes between that entry and the
    // requested batch.
    const wanted = Math.min(o.maxBytes, READ_BYTES_MAX) + (start === null ? log.config.indexIntervalBytes : 0)
    let size = Math.max(wanted, BATCH_HEADER_BYTES)
    while (position < segment.writtenBytes) {
      const buffer = memoryFor(Math.min(size, segment.writtenBytes - position), o)
      try {
        const bytes = buffer.subarray(0, await files.read(fd, buffer, position))
        if (entry !== null && !bearsOut(bytes, segment, entry)) {
          segment.offsetIndex.distrust(entry)
          entry = entryBefore(segment, from)
          position = entry?.position ?? 0
          continue
        }
        entry = null
        const found = pick(bytes, from, o)
        if (found.kind === 'batches') return given(found, segment, position, o)
        if (found.kind === 'end') {
          if (found.last >= limit()) throw unreadable(segment, position)
          return nothing(from)
        }
        position += found.skipped
        if (found.needed > segment.writtenBytes - position) throw unreadable(segment, position)
        size = Math.max(wanted, found.needed)
        if (bytes.length < buffer.length && found.skipped === 0) throw unreadable(segment, position)
      } finally {
        if (o.holds) memoryPool.letGo(buffer)
      }
    }
    return null
  } finally {
    openFiles.unpin(segment.file)
  }
}

/** Allocates the buffer for a read. Uses the pool only if the caller passes `holds`, and thus releases the memory
 *  later. Each read gets a slab of its own, so that a slow client does not keep a shared slab in use. */
function memoryFor(size: number, o: ReadOptions): Buffer {
  return o.holds && size >= POOLED_BYTES_MIN ? memoryPool.takeUnshared(size) : Buffer.allocUnsafeSlow(size)
}

function given(found: Found & { kind: 'batches' }, segment: Segment, position: number, o: ReadOptions): DiskRead {
  if (o.holds) memoryPool.hold(found.result.records[0]!, o.holds)
  return { result: found.result, next: { segment, position: position + found.end } }
}

type Found =
  /** `end`: position after the last returned batch, relative to the bytes that were read. */
  | { kind: 'batches'; result: ReadResult; end: number }
  /** No batch may be returned, because the batch at `from` is beyond `upto` or too large. */
  | { kind: 'end'; last: Offset }
  /** The bytes that were read contain no complete batch that reaches `from`. Continue `skipped` bytes later and read at
   *  least `needed` bytes. */
  | { kind: 'more'; skipped: number; needed: number }

function pick(bytes: Buffer, from: Offset, o: ReadOptions): Found {
  let at = 0
  while (bytes.length - at >= BATCH_HEADER_BYTES && lastOffset(bytes, at) < from) {
    const size = sizeInBytes(bytes, at)
    if (size < BATCH_HEADER_BYTES) return { kind: 'more', skipped: at, needed: Number.POSITIVE_INFINITY }
    if (size > bytes.length - at) return { kind: 'more', skipped: at + size, needed: 0 }
    at += size
  }
  if (bytes.length - at < BATCH_HEADER_BYTES) return { kind: 'more', skipped: at, needed: BATCH_HEADER_BYTES }
  const first = sizeInBytes(bytes, at)
  if (first < BATCH_HEADER_BYTES) return { kind: 'more', skipped: at, needed: Number.POSITIVE_INFINITY }
  const reaches = lastOffset(bytes, at)
  if (reaches >= o.upto || (first > o.maxBytes && !allowsOversize(o, first))) return { kind: 'end', last: reaches }
  if (first > bytes.length - at) return { kind: 'more', skipped: at, needed: first }
  let end = at
  let endOffset = from
  while (bytes.length - end >= BATCH_HEADER_BYTES) {
    const size = sizeInBytes(bytes, end)
    if (size < BATCH_HEADER_BYTES || size > bytes.length - end) break
    const last = lastOffset(bytes, end)
    if (last >= o.upto || (end + size - at > o.maxBytes && end > at)) break
    end += size
    endOffset = last + 1
  }
  return { kind: 'batches', result: { records: [bytes.subarray(at, end)], sizeInBytes: end - at, endOffset }, end }
}

function unreadable(segment: Segment, position: number): MoldauError {
  return new MoldauError('ERR_LOG_CORRUPT', `no whole batch at position ${position} of ${segment.file.path}`)
}
