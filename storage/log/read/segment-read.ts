// Reads whole batches from the segment files if the tail cache does not have them. The memory is reused after the
// response is sent. If a read continues where an earlier one ended, it needs no index lookup. If the log was truncated
// during a read, the caller repeats the read (reader.ts). A result ends before a damaged batch, and a read that begins
// at one fails.
import { isFailure } from '../../../protocol/failure.ts'
import { memoryPool } from '../../../protocol/memory-pool.ts'
import { BATCH_HEADER_BYTES, lastOffset, sizeInBytes } from '../../../protocol/records/batch.ts'
import type { Offset } from '../../../protocol/types.ts'
import { BatchCheck, type Boundary } from '../segments/batch-check.ts'
import type { Segment } from '../segments/segment.ts'
import { bearsOut } from '../segments/trusted-position.ts'
import { damageFailure } from '../state/damage.ts'
import type { DiskRead, Place } from '../state/read-places.ts'
import { allowsOversize, type ReadOptions, type ReadResult } from '../state/read-result.ts'
import type { LogState } from '../state/state.ts'
import { isInPageCache } from './cached-ranges.ts'
import { doubtEntry, REREADS_MAX, type Start, startFor, unreadable } from './checked-scan.ts'
import { isLengthPossible, type OpenSegment, rulesOf } from './checked-slices.ts'
import { examine } from './examination.ts'
import { suspectGapAfter } from './gap-check.ts'
import { forgetChecks } from './span-check.ts'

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
  const wanted = Math.min(o.maxBytes, segment.writtenBytes - position)
  if (wanted < BATCH_HEADER_BYTES || wanted > SYNC_READ_BYTES_MAX || log.damage.of(segment).length > 0) return null
  const size = Math.min(wanted + nextHeaderBytes(log), segment.writtenBytes - position)
  // Compaction may have replaced the segment since the earlier read.
  if (segment !== log.segments.at(log.segments.floorIndex(from))) return null
  const { files, openFiles } = log.options
  let buffer: Buffer | null = null
  try {
    if (!isInPageCache(log, segment, position, size)) {
      forgetChecks(segment)
      return null
    }
    buffer = memoryFor(size, o)
    const bytes = buffer.subarray(0, files.readSync(openFiles.use(segment.file), buffer, position))
    const found = pick(bytes, new BatchCheck(known, rulesOf(log, segment, log.checksReads)), from, o)
    if (found.kind !== 'batches') return null
    const read = given(found, segment, o)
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
    const read = await readSegment(log, segment, from, known?.segment === segment ? known : null, o)
    if (read) return read
    if (next === undefined) return nothing(from)
    // The next segment may no longer exist, because compaction may have merged it into this one during the read.
    index = Math.max(0, log.segments.floorIndex(next))
  }
}

function nothing(from: Offset): DiskRead {
  return { result: { records: [], sizeInBytes: 0, endOffset: from }, places: null }
}

/** A batch after a gap is judged by the header of the next one too. Compacted logs have many gaps. */
function nextHeaderBytes(log: LogState): number {
  return log.config.compacts && log.checksReads ? BATCH_HEADER_BYTES : 0
}

/** Reads from one segment. Returns null if the segment ends before `from`, which is possible after compaction. */
async function readSegment(
  log: LogState,
  segment: Segment,
  from: Offset,
  place: Place | null,
  o: ReadOptions
): Promise<DiskRead | null> {
  if (segment.sizeInBytes === 0) return null
  const { openFiles } = log.options
  const source = { log, segment, fd: openFiles.pin(segment.file) }
  try {
    segment.loadIndexes()
    let known = log.damage.of(segment).length === 0 ? place : null
    for (let rereads = 0; ; known = null) {
      const start = known ? { boundary: known, entry: null } : startFor(log, segment, from)
      const found = await readFrom(source, start, from, o)
      const gap = found === null && log.checksReads ? await suspectGapAfter(source) : null
      if (gap !== null && from < gap.endOffset) throw damageFailure(gap)
      if (found === 'wrong-entry') await doubtEntry(source, start.entry!)
      else if (typeof found !== 'number') return found
      else {
        const before = log.damage.of(segment)
        const range = await examine(source, found)
        const isNews = range !== null && !before.includes(range)
        if (!isNews && rereads++ === REREADS_MAX) throw unreadable(source, found)
      }
    }
  } finally {
    openFiles.unpin(segment.file)
  }
}

/** Returns the position of a damaged batch if it comes before any that could be returned. */
async function readFrom(
  source: OpenSegment,
  { boundary, entry }: Start,
  from: Offset,
  o: ReadOptions
): Promise<DiskRead | null | number | 'wrong-entry'> {
  const { log, segment, fd } = source
  const check = new BatchCheck(boundary, rulesOf(log, segment, log.checksReads))
  // Unless the read begins at the requested batch, the buffer also needs space for the bytes before that batch.
  const before = 'segment' in boundary ? 0 : log.config.indexIntervalBytes
  const wanted = Math.min(o.maxBytes, READ_BYTES_MAX) + before + nextHeaderBytes(log)
  let size = Math.max(wanted, BATCH_HEADER_BYTES)
  while (check.leftBytes > 0) {
    const { position } = check
    const buffer = memoryFor(Math.min(size, check.leftBytes), o)
    try {
      const bytes = buffer.subarray(0, await log.options.files.read(fd, buffer, position))
      if (position === entry?.position && !bearsOut(bytes, segment, entry)) return 'wrong-entry'
      const found = pick(bytes, check, from, o)
      if (found.kind === 'batches') return given(found, segment, o)
      if (found.kind === 'end') return nothing(from)
      if (found.kind === 'damaged' || (bytes.length < buffer.length && check.position === position))
        return check.position
      if (!(await isLengthPossible(source, check, found.size))) return check.position
      if (found.isWanted && isTooLarge(found.size, o)) return nothing(from)
      size = Math.max(wanted, check.neededBytes)
    } finally {
      if (o.holds) memoryPool.letGo(buffer)
    }
  }
  return null
}

/** Allocates the buffer for a read. Uses the pool only if the caller passes `holds`, and thus releases the memory
 *  later. Each read gets a slab of its own, so that a slow client does not keep a shared slab in use. */
function memoryFor(size: number, o: ReadOptions): Buffer {
  return o.holds && size >= POOLED_BYTES_MIN ? memoryPool.takeUnshared(size) : Buffer.allocUnsafeSlow(size)
}

function given({ result, first, next }: Found & { kind: 'batches' }, segment: Segment, o: ReadOptions): DiskRead {
  if (o.holds) memoryPool.hold(result.records[0]!, o.holds)
  return { result, places: { first: { segment, ...first }, next: { segment, ...next } } }
}

type Found =
  | { kind: 'batches'; result: ReadResult; first: Boundary; next: Boundary }
  /** No batch may be returned, because the batch at `from` is beyond `upto` or too large. */
  | { kind: 'end' }
  /** The batch at which the check stands is damaged. */
  | { kind: 'damaged' }
  /** The bytes end within the batch at which the check stands. `size` is 0 if they end within its header. `isWanted` is
   *  true if it is the first batch to return. */
  | { kind: 'more'; size: number; isWanted: boolean }

function isTooLarge(size: number, o: ReadOptions): boolean {
  return size > o.maxBytes && !allowsOversize(o, size)
}

/** The skipped batches are checked too, because a damaged offset could make the requested batch look like one of them. */
function pick(bytes: Buffer, check: BatchCheck, from: Offset, o: ReadOptions): Found {
  let at = 0
  for (; ; at += check.pass(bytes, at)) {
    if (check.leftBytes === 0) return { kind: 'more', size: 0, isWanted: false }
    const verdict = check.judge(bytes, at)
    if (verdict === 'damaged') return { kind: 'damaged' }
    if (bytes.length - at < BATCH_HEADER_BYTES) return { kind: 'more', size: 0, isWanted: false }
    const isWanted = lastOffset(bytes, at) >= from
    if (verdict === 'short') return { kind: 'more', size: sizeInBytes(bytes, at), isWanted }
    if (isWanted) break
  }
  // Without the checks, only this shows a batch whose offset is far too high.
  if (lastOffset(bytes, at) >= check.rules.endOffset) return { kind: 'damaged' }
  if (lastOffset(bytes, at) >= o.upto || isTooLarge(sizeInBytes(bytes, at), o)) return { kind: 'end' }
  const first = check.boundary
  let end = at + check.pass(bytes, at)
  while (bytes.length - end >= BATCH_HEADER_BYTES) {
    if (lastOffset(bytes, end) >= o.upto || end + sizeInBytes(bytes, end) - at > o.maxBytes) break
    if (check.judge(bytes, end) !== 'sound') break
    end += check.pass(bytes, end)
  }
  const result = { records: [bytes.subarray(at, end)], sizeInBytes: end - at, endOffset: check.offset }
  return { kind: 'batches', result, first, next: check.boundary }
}
