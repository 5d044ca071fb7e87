// Finds the offsets of a local log that have no record in a time range. Kafka's files have only largest timestamps, so a
// segment with later records is read once, on demand, and the bounds of its blocks are kept in memory. Appends therefore
// cost nothing more, and it does not matter which program has written the segment.
import { ignoreFailure } from '../../../protocol/failure.ts'
import { baseOffset, lastOffset, sizeInBytes } from '../../../protocol/records/batch.ts'
import {
  BoundsReader,
  EMPTY_BOUNDS,
  joinBounds,
  overlaps,
  type TimeBounds,
  type TimeRange
} from '../../../protocol/records/time-bounds.ts'
import type { Offset } from '../../../protocol/types.ts'
import { BatchCheck, type Boundary } from '../segments/batch-check.ts'
import { positionsIn } from '../segments/scan.ts'
import type { Segment } from '../segments/segment.ts'
import type { LogState } from '../state/state.ts'
import { boundaryAt, rulesOf, SLICE_BYTES, soundSlices } from './checked-slices.ts'
import { isGapSuspect } from './gap-check.ts'
import { newestBound } from './times.ts'

const BLOCK_BYTES_MIN = 128 * 1024
const BLOCKS_PER_SEGMENT = 128

export interface SkippedRange {
  readonly from: Offset
  /** Exclusive. */
  readonly to: Offset
}

/** Consecutive batches. */
interface Block {
  readonly from: Offset
  to: Offset
  bytes: number
  bounds: TimeBounds
}

interface SegmentBlocks {
  readonly version: number
  readonly blocks: Block[]
  /** Where the next scan continues. */
  end: Boundary
  /** The scans of a segment run one after another. */
  lastScan: Promise<unknown>
}

/** Compaction replaces the segment object, and so drops its entry. */
const scanned = new WeakMap<Segment, SegmentBlocks>()

/** Changes when bytes of a segment were replaced in its file. */
function versionOf({ truncation, damage }: LogState): number {
  return truncation.count + damage.rewrites
}

/** Ascending ranges without a data record in `range`. Once `isOver` returns true, only what is in memory is used. Offsets
 *  that cannot be read are left out, so that the reader gets the error. */
export async function offsetsOutside(log: LogState, range: TimeRange, isOver: () => boolean): Promise<SkippedRange[]> {
  const version = versionOf(log)
  const isUnchanged = (): boolean => versionOf(log) === version && !log.truncation.isRunning && !log.isOffline
  const mustStop = (): boolean => isOver() || !isUnchanged() || log.isUnmade
  const found: SkippedRange[] = []
  for (const segment of [...log.segments]) {
    try {
      found.push(...(await outsideIn(log, segment, range, mustStop)))
    } catch (error) {
      ignoreFailure(error)
    }
  }
  return isUnchanged() ? found : []
}

async function outsideIn(
  log: LogState,
  segment: Segment,
  range: TimeRange,
  mustStop: () => boolean
): Promise<SkippedRange[]> {
  const { segments } = log
  const endOffset = segments.after(segment)?.baseOffset ?? log.logEndOffset
  if (segments.indexOf(segment) < 0 || segment.sizeInBytes === 0 || endOffset <= log.logStartOffset) return []
  const known = blocksOf(log, segment)
  if (known.end.position < segment.writtenBytes && !mustStop()) {
    const newest = segment.unverifiedNewest === null ? segment.maxTimestamp : await newestBound(log, segment)
    if (newest >= 0 && newest < range.since) return [{ from: segment.baseOffset, to: endOffset }]
    // A segment that ends within the range is not worth a scan: a lookup by timestamp finds where to begin in it.
    if (newest < 0 || newest >= range.before) {
      known.lastScan = known.lastScan.then(() => scan(log, segment, known, mustStop)).catch(ignoreFailure)
      await known.lastScan
    }
  }
  const found = known.blocks.filter(each => !overlaps(each.bounds, range)).map(({ from, to }) => ({ from, to }))
  const endsWithGap = known.end.position === segment.sizeInBytes && known.end.offset < endOffset
  if (endsWithGap && segments.after(segment) && !isGapSuspect(log, segment))
    found.push({ from: known.end.offset, to: endOffset })
  return found
}

function blocksOf(log: LogState, segment: Segment): SegmentBlocks {
  const version = versionOf(log)
  let known = scanned.get(segment)
  if (known?.version !== version) {
    known = { version, blocks: [], end: boundaryAt(segment, 0), lastScan: Promise.resolve() }
    scanned.set(segment, known)
  }
  return known
}

async function scan(log: LogState, segment: Segment, known: SegmentBlocks, mustStop: () => boolean): Promise<void> {
  if (mustStop() || log.segments.indexOf(segment) < 0) return
  const { openFiles, clock } = log.options
  const check = new BatchCheck(known.end, rulesOf(log, segment, true))
  const memory = Buffer.allocUnsafeSlow(Math.min(SLICE_BYTES, check.leftBytes))
  const reader = new BoundsReader()
  const fd = openFiles.pin(segment.file)
  try {
    for await (const { buffer } of soundSlices({ log, segment, fd }, check, { memory })) {
      for (const at of positionsIn(buffer)) {
        // A reader need not wait for an open transaction if it can skip everything from there on.
        const block = blockWithRoom(
          known.blocks,
          segment,
          baseOffset(buffer, at) === log.producers.firstUndecidedOffset
        )
        block.bounds = joinBounds(block.bounds, reader.boundsOf(buffer, at))
        block.to = lastOffset(buffer, at) + 1
        block.bytes += sizeInBytes(buffer, at)
        if (reader.isTurnOver) await reader.nextTurn(clock)
      }
      known.end = check.boundary
      if (mustStop()) return
    }
  } finally {
    openFiles.unpin(segment.file)
  }
}

function blockWithRoom(blocks: Block[], segment: Segment, beginsAnew: boolean): Block {
  const last = blocks.at(-1)
  if (last && !beginsAnew && last.bytes < Math.max(BLOCK_BYTES_MIN, segment.sizeInBytes / BLOCKS_PER_SEGMENT))
    return last
  const from = last?.to ?? segment.baseOffset
  const block = { from, to: from, bytes: 0, bounds: EMPTY_BOUNDS }
  blocks.push(block)
  return block
}
