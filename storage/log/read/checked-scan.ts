// Iterates over the batches of a segment for everything but fetches: compaction, searches, copies and the scrub. A
// damaged batch ends the scan with the failure that names its range.
import { MoldauError } from '../../../protocol/failure.ts'
import { BATCH_HEADER_BYTES } from '../../../protocol/records/batch.ts'
import type { Offset } from '../../../protocol/types.ts'
import { BatchCheck, type Boundary, type CheckRules } from '../segments/batch-check.ts'
import type { IndexedPosition } from '../segments/offset-index.ts'
import type { Slice } from '../segments/scan.ts'
import type { Segment } from '../segments/segment.ts'
import { bearsOut, entryBefore } from '../segments/trusted-position.ts'
import { type DamagedRange, damageFailure } from '../state/damage.ts'
import type { LogState } from '../state/state.ts'
import { boundaryAt, endOfSound, type OpenSegment, rulesOf, type SliceOptions, soundSlices } from './checked-slices.ts'
import { boundaryAfter, examine, rangeAt } from './examination.ts'

/** How often bytes are read again that fail the check although the examination finds them sound. */
export const REREADS_MAX = 3

/** Yields the batches from where `check` stands. */
export async function* checkedSlices(
  source: OpenSegment,
  check: BatchCheck,
  o: SliceOptions = {}
): AsyncGenerator<Slice, void, undefined> {
  const upto = o.upto ?? check.rules.endPosition
  for (let rereads = 0; ; rereads++) {
    yield* soundSlices(source, check, o)
    if (check.position >= upto) return
    const range = await examine(source, check.position)
    if (range !== null) throw damageFailure(range)
    if (rereads === REREADS_MAX) throw unreadable(source, check.position)
  }
}

/** Yields the sound batches and the damaged ranges from the batch before the offset `from`, or an earlier one, to the end
 *  of the segment. */
export async function* slicesAndRanges(
  source: OpenSegment,
  from: Offset
): AsyncGenerator<Slice | DamagedRange, void, undefined> {
  const { log, segment } = source
  const rules = rulesOf(log, segment, true)
  let start = await soundStart(source, rules, from)
  while (start.position < rules.endPosition) {
    const check = new BatchCheck(start, rules)
    yield* soundSlices(source, check)
    if (check.leftBytes === 0) return
    const range = await rangeAt(source, rules, check.boundary)
    yield range
    start = boundaryAfter(range)
  }
}

async function soundStart(source: OpenSegment, rules: CheckRules, from: Offset): Promise<Boundary> {
  const { segment } = source
  for (let entry = entryBefore(segment, from - 1); entry !== null; entry = entryBefore(segment, entry.offset - 1)) {
    const start = boundaryAt(segment, entry.position)
    const end = await endOfSound(source, start, rules, start.position + 1)
    if (end.position > start.position && end.offset <= from) return start
  }
  return boundaryAt(segment, 0)
}

export interface Start {
  readonly boundary: Boundary
  /** Set if the boundary comes from the index. The caller has to compare the entry with the file. */
  readonly entry: IndexedPosition | null
}

/** Where to begin in order to reach the batch with the offset `from`. If possible that is an earlier batch, which tells
 *  the offset that the next one must have. Throws if `from` is known to be damaged. */
export function startFor(log: LogState, segment: Segment, from: Offset): Start {
  const earlier = log.damage.of(segment).findLast(range => range.start.offset <= from)
  if (earlier && from < earlier.endOffset) throw damageFailure(earlier)
  const entry = entryBefore(segment, from - 1)
  if (earlier && earlier.endPosition >= (entry?.position ?? 0)) return { boundary: boundaryAfter(earlier), entry: null }
  return { boundary: boundaryAt(segment, entry?.position ?? 0), entry }
}

/** Called if the file does not have the batch that the index names. One of the two is damaged. */
export async function doubtEntry(source: OpenSegment, entry: IndexedPosition): Promise<void> {
  const range = await examine(source, entry.position)
  const isExplained = range !== null && range.start.offset <= entry.offset && range.start.position <= entry.position
  if (!isExplained) source.segment.offsetIndex.distrust(entry)
}

/** Like `startFor`, with the entry compared. */
export async function trustedStartFor(source: OpenSegment, from: Offset): Promise<Boundary> {
  const header = Buffer.alloc(BATCH_HEADER_BYTES)
  const { log, segment, fd } = source
  for (;;) {
    const { boundary, entry } = startFor(log, segment, from)
    if (entry === null || entry.position >= segment.writtenBytes) return boundary
    const bytes = header.subarray(0, await log.options.files.read(fd, header, entry.position))
    if (bearsOut(bytes, segment, entry)) return boundary
    await doubtEntry(source, entry)
  }
}

/** The failure for bytes that differ from one read to the next, or of a segment that has left the log. */
export function unreadable({ log, segment }: OpenSegment, position: number): MoldauError {
  if (log.segments.indexOf(segment) < 0 || log.truncation.isRunning)
    return new MoldauError('ERR_CLOSED', `${segment.file.path} was removed during a read`)
  return new MoldauError('ERR_LOG_CORRUPT', `no complete batch at position ${position} of ${segment.file.path}`)
}
