// Finds out which batches are damaged after a read has met one, and adds them to the log's list. The bytes are read again
// for that, so an error on the way from the disk that does not recur is no damage.
import {
  BATCH_HEADER_BYTES,
  baseOffset,
  lastOffsetDelta,
  MAGIC,
  magic,
  NO_LEADER_EPOCH,
  sizeInBytes
} from '../../../protocol/records/batch.ts'
import { firstIndexNotBefore } from '../../../protocol/search.ts'
import type { Offset } from '../../../protocol/types.ts'
import type { Boundary, CheckRules } from '../segments/batch-check.ts'
import type { Segment } from '../segments/segment.ts'
import type { DamagedRange } from '../state/damage.ts'
import { possibleBatches } from '../state/set-aside.ts'
import { boundaryAt, endOfSound, type OpenSegment, rulesOf, SLICE_BYTES } from './checked-slices.ts'

interface End {
  readonly endPosition: number
  readonly endOffset: Offset
}

export function boundaryAfter({ endPosition, endOffset }: End): Boundary {
  return { position: endPosition, offset: endOffset, epoch: NO_LEADER_EPOCH }
}

/** Examines the batches around `position`. Returns the first damaged range among them, or null if there is none or the
 *  log has changed. */
export async function examine(source: OpenSegment, position: number): Promise<DamagedRange | null> {
  const { log, segment } = source
  const covering = (at: number) =>
    log.damage.of(segment).find(each => each.start.position <= at && at < each.endPosition)
  const known = covering(position)
  if (known) return known
  const { generation } = log.places
  log.writer.write()
  const rules = rulesOf(log, segment, true)
  const start = await firstDamaged(source, rules, position)
  if (start === null) return null
  const end = covering(start.position) ?? (await endOfDamage(source, rules, start))
  if (generation !== log.places.generation || log.truncation.isRunning || log.segments.indexOf(segment) < 0) return null
  // Several readers may have examined the same batch.
  const found = covering(start.position)
  if (found) return found
  const range = { segment, start, endPosition: end.endPosition, endOffset: end.endOffset, whyUnrepaired: null }
  log.damage.add(range)
  log.options.onDamage?.(range)
  return range
}

/** Begins at a sound batch before `position`, which tells the first offset of the damage. Ends one batch after `position`,
 *  because a batch is also suspected for an overlap with the next one. */
async function firstDamaged(source: OpenSegment, rules: CheckRules, position: number): Promise<Boundary | null> {
  const { log, segment } = source
  const earlier = log.damage.of(segment).findLast(each => each.endPosition <= position)
  for (let before = position; ; ) {
    const indexed = segment.offsetIndex.entryBefore(Infinity, before - 1)?.position ?? 0
    const isAfterDamage = earlier !== undefined && earlier.endPosition >= indexed
    const start = isAfterDamage ? boundaryAfter(earlier) : boundaryAt(segment, indexed)
    const end = await endOfSound(source, start, rules, position + 1)
    if (end.position > position) {
      const next = await endOfSound(source, end, rules, end.position + 1)
      return next.position === end.position && end.position < rules.endPosition ? end : null
    }
    if (end.position >= rules.endPosition) return null
    if (end.position > indexed || isAfterDamage || indexed === 0) return end
    before = indexed
  }
}

/** The next sound batch, or the end of the segment. */
async function endOfDamage(source: OpenSegment, rules: CheckRules, start: Boundary): Promise<End> {
  const byLength = await endByLength(source, rules, start)
  if (byLength !== null) return byLength
  const { log, segment, fd } = source
  const buffer = Buffer.allocUnsafeSlow(Math.min(SLICE_BYTES + BATCH_HEADER_BYTES, rules.endPosition - start.position))
  for (let from = start.position + BATCH_HEADER_BYTES; from < rules.endPosition; from += SLICE_BYTES) {
    const slice = buffer.subarray(0, await log.options.files.read(fd, buffer, from))
    for (const at of possibleBatches(slice, segment.baseOffset)) {
      const end = { endPosition: from + at, endOffset: baseOffset(slice, at) }
      if (end.endOffset <= start.offset || end.endOffset >= rules.endOffset) continue
      // A record may contain whole batches, but these do not lead to the next batch that the index knows.
      const upto = Math.min(rules.endPosition, indexedAfter(segment, end.endPosition))
      if (end.endPosition < upto && (await endOfSound(source, boundaryAfter(end), rules, upto)).position === upto)
        return end
    }
  }
  return rules
}

/** Trusts the length of the damaged batch, if it leads to a sound batch that follows from it. */
async function endByLength(source: OpenSegment, rules: CheckRules, start: Boundary): Promise<End | null> {
  const header = await headerAt(source, start.position)
  const position = start.position + sizeInBytes(header, 0)
  if (position < start.position + BATCH_HEADER_BYTES || position > rules.endPosition) return null
  if (position === rules.endPosition) return rules
  const next = await headerAt(source, position)
  const endOffset = baseOffset(next, 0)
  if (magic(next, 0) !== MAGIC || endOffset <= start.offset) return null
  const isAdjacent = endOffset === start.offset + lastOffsetDelta(header, 0) + 1
  const isOverlap = endOffset <= baseOffset(header, 0) + lastOffsetDelta(header, 0)
  const end = { endPosition: position, endOffset }
  // After a gap, either of two batches that overlap may have the wrong offset.
  if (isOverlap && !isAdjacent && baseOffset(header, 0) > start.offset)
    return await endByLength(source, rules, boundaryAfter(end))
  return (await endOfSound(source, boundaryAfter(end), rules, position + 1)).position > position ? end : null
}

async function headerAt({ log, fd }: OpenSegment, position: number): Promise<Buffer> {
  const header = Buffer.alloc(BATCH_HEADER_BYTES)
  await log.options.files.read(fd, header, position)
  return header
}

function indexedAfter({ offsetIndex }: Segment, position: number): number {
  const index = firstIndexNotBefore(offsetIndex.count, each => offsetIndex.entry(each).position <= position)
  return index < offsetIndex.count ? offsetIndex.entry(index).position : Infinity
}
