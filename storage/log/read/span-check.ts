// Checks the batches of a span before it is sent. They are copied into one reused buffer for that, synchronously. A check
// costs more than sending does, so its result is remembered for a short time, while the pages stay in the page cache and
// nobody writes to the file.
import { BATCH_HEADER_BYTES, CHECKED_FROM, crc, sizeInBytes } from '../../../protocol/records/batch.ts'
import { crc32c } from '../../../protocol/records/crc32c.ts'
import { type FoldingBuffer, foldingBuffer } from '../../../protocol/records/folded-crc32c.ts'
import type { Offset } from '../../../protocol/types.ts'
import { BatchCheck, type Boundary } from '../segments/batch-check.ts'
import type { Segment } from '../segments/segment.ts'
import { type OpenSegment, rulesOf } from './checked-slices.ts'

/** Holds a usual fetch of 1 MiB with the batch before it. */
const PIECE_BYTES = 1280 * 1024
/** Another program could make the kernel read a page again from the disk, which nothing here would notice. */
const REMEMBERED_MS = 10_000
/** The file's version is asked for at most this often, because the call costs a twentieth of a fetch. */
const VERSION_MS = 10
const RANGES_MAX = 64

let piece: FoldingBuffer | undefined

interface Checked {
  readonly untilMs: number
  readonly generation: number
  readonly version: string
  versionUntilMs: number
  /** `end` is the boundary at which the check ended. It is beyond `upto` if a part was forgotten. */
  ranges: { readonly position: number; readonly upto: number; readonly end: Boundary }[]
}
const checkedOf = new WeakMap<Segment, Checked>()

/** Called when pages of the segment have left the page cache, and will be read from the disk again. */
export function forgetChecks(segment: Segment): void {
  checkedOf.delete(segment)
}

/** Called when pages between two positions have left the page cache, and nothing is read from the disk. */
export function forgetChecksBetween(segment: Segment, from: number, upto: number): void {
  const checked = checkedOf.get(segment)
  if (checked === undefined) return
  checked.ranges = checked.ranges
    .flatMap(range => [
      { ...range, upto: Math.min(range.upto, from) },
      { ...range, position: Math.max(range.position, upto) }
    ])
    .filter(range => range.position < range.upto)
}

/** Checks the batches from `start` to the position `upto`. Returns the boundary there, or null if one is not sound. */
export function checkSpan(source: OpenSegment, start: Boundary, upto: number): Boundary | null {
  const { log, segment, fd } = source
  piece ??= foldingBuffer(PIECE_BYTES)
  const check = new BatchCheck(start, { checksum: piece.checksum, ...rulesOf(log, segment, true) })
  while (check.position < upto) {
    const { position } = check
    const buffer = piece.buffer.subarray(0, Math.min(upto - position + BATCH_HEADER_BYTES, check.leftBytes))
    const bytes = buffer.subarray(0, log.options.files.readSync(fd, buffer, position))
    if (check.passAll(bytes, upto) === 'damaged') return null
    if (check.position === position && !passLargeBatch(source, check, bytes)) return null
  }
  return check.position === upto ? check.boundary : null
}

interface CachedSpan {
  readonly from: Offset
  /** Where the search for `from` began. */
  readonly near: Boundary
  /** What the headers say about the ends of the span. */
  readonly start: Boundary
  readonly end: Boundary
  /** True if the tail cache has the batches too. */
  readonly isTail: boolean
}

/** Like `checkSpan`, for batches that are in the page cache. */
export function checkCachedSpan(source: OpenSegment, { from, near, start, end, isTail }: CachedSpan): Boundary | null {
  const { recentAppends, options } = source.log
  // Batches that were just appended count as sound in their file too.
  if (isTail && start.offset <= from && recentAppends.has(start.offset, options.clock.nowMs())) return end
  const checked = checkedNow(source)
  if (checked === null) return checkSpan(source, near, end.position)
  const known = checked.ranges.find(each => each.position <= start.position && end.position <= each.upto)
  // A batch that was skipped may have the requested offset, and be damaged.
  if (known && start.offset <= from) return known.end.position === end.position ? known.end : end
  const found = checkSpan(source, near, end.position)
  if (found !== null) remember(checked, start.position, found)
  return found
}

/** Null if the system does not tell whether the file has changed. */
function checkedNow({ log, segment, fd }: OpenSegment): Checked | null {
  const { clock, files } = log.options
  const nowMs = clock.monotonicMs()
  const { generation } = log.places
  let checked = checkedOf.get(segment)
  if (checked && (nowMs >= checked.untilMs || checked.generation !== generation)) checked = undefined
  if (checked && nowMs < checked.versionUntilMs) return checked
  const version = files.sendfile?.versionOf?.(fd) ?? null
  if (version === null) return null
  if (checked?.version !== version)
    checked = { untilMs: nowMs + REMEMBERED_MS, generation, version, versionUntilMs: 0, ranges: [] }
  checked.versionUntilMs = nowMs + VERSION_MS
  checkedOf.set(segment, checked)
  return checked
}

function remember(checked: Checked, position: number, end: Boundary): void {
  const merged = { position, upto: end.position, end }
  const others = checked.ranges.filter(each => {
    if (each.upto < position || each.position > end.position) return true
    merged.position = Math.min(merged.position, each.position)
    if (each.upto > merged.upto) {
      merged.upto = each.upto
      merged.end = each.end
    }
    return false
  })
  checked.ranges = [merged, ...others.slice(0, RANGES_MAX - 1)]
}

/** `first` has the beginning of the batch, and is reused for the rest. */
function passLargeBatch({ log, fd }: OpenSegment, check: BatchCheck, first: Buffer): boolean {
  if (first.length < PIECE_BYTES) return false
  const { files } = log.options
  const header = Buffer.from(first.subarray(0, BATCH_HEADER_BYTES))
  const size = sizeInBytes(header, 0)
  const next = check.leftBytes - size >= BATCH_HEADER_BYTES ? Buffer.alloc(BATCH_HEADER_BYTES) : null
  if (next !== null) files.readSync(fd, next, check.position + size)
  if (!check.fitsNeighbours(header, 0, next)) return false
  let checksum = crc32c(first.subarray(CHECKED_FROM, size))
  for (let done = PIECE_BYTES; done < size; done += PIECE_BYTES) {
    const buffer = first.subarray(0, size - done)
    checksum = crc32c(buffer.subarray(0, files.readSync(fd, buffer, check.position + done)), checksum)
  }
  if (checksum !== crc(header, 0)) return false
  check.pass(header, 0)
  return true
}
