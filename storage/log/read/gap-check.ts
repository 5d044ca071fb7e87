// Compares the end of a segment's batches with the base offset of the next segment (../state/gaps.ts).
import { lastOffset, NO_LEADER_EPOCH } from '../../../protocol/records/batch.ts'
import { positionsIn } from '../segments/scan.ts'
import type { Segment } from '../segments/segment.ts'
import type { DamagedRange } from '../state/damage.ts'
import type { LogState } from '../state/state.ts'
import { slicesAndRanges } from './checked-scan.ts'
import type { OpenSegment } from './checked-slices.ts'

/** Whether a gap after the segment could mean that records are lost. */
export function isGapSuspect(log: LogState, segment: Segment): boolean {
  const { config, gaps, options } = log
  const next = log.segments.after(segment)
  if (next === undefined || config.compacts || options.onGap === undefined) return false
  if (next.baseOffset <= Math.max(gaps.expectedUpto, log.localStartOffset)) return false
  return !gaps.isAccepted(segment, options.clock.monotonicMs())
}

/** Called when a reader has reached the end of a segment too early. Returns the gap if it has to stop readers. */
export async function suspectGapAfter(source: OpenSegment): Promise<DamagedRange | null> {
  const { log, segment } = source
  if (!isGapSuspect(log, segment)) return null
  const range = log.gaps.after(segment) ?? (await findGap(source))
  if (range === null || range.whyUnrepaired !== null || log.options.onGap?.()) return range
  log.gaps.accept(range, -Infinity)
  return null
}

async function findGap(source: OpenSegment): Promise<DamagedRange | null> {
  const { log, segment } = source
  const { generation } = log.places
  const endOffset = log.segments.after(segment)!.baseOffset
  const position = segment.writtenBytes
  if (position < segment.sizeInBytes) return null
  let offset = segment.baseOffset
  for await (const slice of slicesAndRanges(source, endOffset)) {
    if ('endOffset' in slice) offset = slice.endOffset
    else for (const at of positionsIn(slice.buffer)) offset = lastOffset(slice.buffer, at) + 1
  }
  const isSame = generation === log.places.generation && !log.truncation.isRunning && isGapSuspect(log, segment)
  if (offset >= endOffset || !isSame) return null
  const start = { position, offset, epoch: NO_LEADER_EPOCH }
  // Several readers may have found the same gap.
  if (!log.gaps.after(segment)) log.gaps.add({ segment, start, endPosition: position, endOffset, whyUnrepaired: null })
  return log.gaps.after(segment) ?? null
}
