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
import { possibleBatches } from '../state/quarantine.ts'
import { boundaryAt, endOfSound, type OpenSegment, rulesOf, SLICE_BYTES } from './checked-slices.ts'

/** After this many damaged batches in a row, the next sound one is searched for byte by byte. */
const BY_LENGTH_MAX = 8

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

/** For a truncation, which must not wait for a repair. The range is not added to the list. */
export async function rangeAt(source: OpenSegment, rules: CheckRules, start: Boundary): Promise<DamagedRange> {
  const { endPosition, endOffset } = await endOfDamage(source, rules, start)
  return { segment: source.segment, start, endPosition, endOffset, whyUnrepaired: null }
}

/** Begins at a sound batch before `position`, which tells the first offset of the damage. Ends one batch after `position`,
 *  because a batch is also suspected for an overlap with the next one. */
async function firstDamaged(source: OpenSegment, rules: CheckRules, position: number): Promise<Boundary | null> {
  const { log, segment } = source
  const earlier = log.damage.of(segment).findLast(each => each.endPosition <= position)
  for (let before = position; ;) {
    const indexed = segment.offsetIndex.entryBefore(Infinity, before - 1)?.position ?? 0
    const isAfterDamage = earlier !== undefined && earlier.endPosition >= indexed
    const start = isAfterDamage ? boundaryAfter(earlier) : boundaryAt(segment, indexed)
    const end = await endOfSound(source, start, rules, position + 1)
    if (end.position > position) {
      const next = await endOfSound(source, end, rules, end.position + 1)
      return next.position === end.position && end.position < rules.endPosition ? end : null
    }
    if (end.position >= rules.endPosition) return null
    if (isAfterDamage || indexed === 0) return end
    // Nothing has confirmed the offset of the first batch.
    if (end.position > (await endOfSound(source, start, rules, indexed + 1)).position) return end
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
      if (end.endPosition >= upto || !(await isSoundUpTo(source, rules, end, start, upto))) continue
      if (log.config.compacts || (await isContinued(source, rules, end.endPosition))) return end
    }
  }
  return rules
}

/** Trusts the lengths of the damaged batches, if they lead to a sound batch whose offset fits one of its neighbours. */
async function endByLength(source: OpenSegment, rules: CheckRules, start: Boundary): Promise<End | null> {
  let header = await headerAt(source, start.position)
  let position = start.position
  let expected = start.offset
  for (let count = 0; count < BY_LENGTH_MAX && sizeInBytes(header, 0) >= BATCH_HEADER_BYTES; count++) {
    position += sizeInBytes(header, 0)
    if (position >= rules.endPosition) return position === rules.endPosition ? rules : null
    const next = await headerAt(source, position)
    const end = { endPosition: position, endOffset: baseOffset(next, 0) }
    expected += lastOffsetDelta(header, 0) + 1
    const isAfter = end.endOffset > baseOffset(header, 0) + lastOffsetDelta(header, 0)
    const fits =
      end.endOffset === expected ||
      (isAfter && source.log.config.compacts) ||
      (await isContinued(source, rules, position))
    if (fits && end.endOffset > start.offset && (await isSoundUpTo(source, rules, end, start))) return end
    if (magic(next, 0) !== MAGIC) return null
    header = next
  }
  return null
}

/** Whether the batches from `end` on are sound, up to exactly the position `upto`. By default that is just one batch. */
async function isSoundUpTo(
  source: OpenSegment,
  rules: CheckRules,
  end: End,
  start: Boundary,
  upto?: number
): Promise<boolean> {
  // With the first offset of the damage, the first batch is compared with the one after it.
  const first = { ...boundaryAfter(end), offset: start.offset }
  const { position } = await endOfSound(source, first, rules, upto ?? end.endPosition + 1)
  return upto === undefined ? position > end.endPosition : position === upto
}

/** Whether no gap follows the batch at `position`. Otherwise its own offset may be too low. */
async function isContinued(source: OpenSegment, rules: CheckRules, position: number): Promise<boolean> {
  const header = await headerAt(source, position)
  const next = position + sizeInBytes(header, 0)
  if (next <= position || next > rules.endPosition) return false
  const offset = next === rules.endPosition ? rules.endOffset : baseOffset(await headerAt(source, next), 0)
  return offset === baseOffset(header, 0) + lastOffsetDelta(header, 0) + 1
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
