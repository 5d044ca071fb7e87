// Lookups by timestamp (LogSegment.findOffsetByTimestamp): the first record at or after a timestamp, and the newest
// record. The indexes narrow the search to one segment and a few batches, whose records are then read.
import { lastOffset, maxTimestamp, partitionLeaderEpoch, sizeInBytes } from '../../../protocol/records/batch.ts'
import { decodeRecords } from '../../../protocol/records/records.ts'
import type { LeaderEpoch, Offset, TimestampMs } from '../../../protocol/types.ts'
import { BatchCheck } from '../segments/batch-check.ts'
import { positionsIn, type Slice } from '../segments/scan.ts'
import type { Segment } from '../segments/segment.ts'
import { isNewestTrusted, trustedStart } from '../segments/trusted-time-entry.ts'
import type { DamagedRange } from '../state/damage.ts'
import type { LogState } from '../state/state.ts'
import { checkedSlices, slicesAndRanges, trustedStartFor } from './checked-scan.ts'
import { type OpenSegment, rulesOf } from './checked-slices.ts'

export interface TimestampOffset {
  readonly timestamp: TimestampMs
  readonly offset: Offset
  readonly leaderEpoch: LeaderEpoch
}

const SEARCH_SLICE_BYTES = 128 * 1024

/** Finds the first record with offset >= `from` and timestamp >= `timestamp` in the whole log. */
export async function findByTimestamp(
  log: LogState,
  timestamp: TimestampMs,
  from: Offset
): Promise<TimestampOffset | null> {
  let start = from
  let segment = log.segments.first
  for (;;) {
    const next = log.segments.at(log.segments.indexOf(segment) + 1)?.baseOffset
    if (segment.sizeInBytes > 0 && (segment.maxTimestamp >= timestamp || segment.unverifiedNewest !== null)) {
      const found = await findInSegment(log, segment, timestamp, start)
      if (found) return found
    }
    if (next === undefined) return null
    // Continue by offset, because retention or compaction may have changed the list of segments during the read.
    start = Math.max(start, next)
    segment = log.segments.at(Math.max(0, log.segments.floorIndex(next))) as Segment
  }
}

/** Finds the first record with offset >= `from` that has the largest timestamp. Normally the indexes point to that
 *  record. If DeleteRecords or compaction has removed the indexed record, all records of the segment are read. */
export async function findNewest(log: LogState, from: Offset): Promise<TimestampOffset | null> {
  const bounds = new Map<Segment, TimestampMs>()
  for (const segment of [...log.segments]) {
    const isTrusted = segment.sizeInBytes === 0 || segment.unverifiedNewest === null
    bounds.set(segment, isTrusted ? segment.maxTimestamp : await newestBound(log, segment))
  }
  const segments = [...bounds].filter(([, bound]) => bound >= 0)
  segments.sort(([a, boundA], [b, boundB]) => (boundA === boundB ? a.baseOffset - b.baseOffset : boundB - boundA))
  const [, largest = Number.POSITIVE_INFINITY] = segments[0] ?? []
  let newest = largest === Number.POSITIVE_INFINITY ? null : await findByTimestamp(log, largest, from)
  if (newest !== null) return newest
  for (const [segment, bound] of segments) {
    if (newest !== null && newest.timestamp >= bound) return newest
    newest = await newestIn(log, segment, from, newest)
  }
  return newest
}

/** The largest timestamp of the segment, verified against the log file. Infinity if the time index is damaged. */
export async function newestBound(log: LogState, segment: Segment): Promise<TimestampMs> {
  // Retention may already have deleted the segment.
  if (log.segments.indexOf(segment) < 0) return -1
  const { files, openFiles } = log.options
  const fd = openFiles.pin(segment.file)
  try {
    segment.loadIndexes()
    return (await isNewestTrusted(files, fd, segment)) ? segment.maxTimestamp : Number.POSITIVE_INFINITY
  } finally {
    openFiles.unpin(segment.file)
  }
}

async function newestIn(
  log: LogState,
  segment: Segment,
  from: Offset,
  known: TimestampOffset | null
): Promise<TimestampOffset | null> {
  let newest = known
  const { openFiles } = log.options
  const fd = openFiles.pin(segment.file)
  try {
    for await (const { buffer } of slicesFrom({ log, segment, fd }, from)) {
      for (const at of positionsIn(buffer)) {
        if (lastOffset(buffer, at) < from || maxTimestamp(buffer, at) <= (newest?.timestamp ?? -1)) continue
        const leaderEpoch = partitionLeaderEpoch(buffer, at)
        for (const { timestamp, offset } of decodeRecords(buffer, at)) {
          if (offset >= from && timestamp > (newest?.timestamp ?? -1)) newest = { timestamp, offset, leaderEpoch }
        }
      }
    }
  } finally {
    openFiles.unpin(segment.file)
  }
  return newest
}

async function findInSegment(
  log: LogState,
  segment: Segment,
  timestamp: TimestampMs,
  from: Offset
): Promise<TimestampOffset | null> {
  const { files, openFiles } = log.options
  const fd = openFiles.pin(segment.file)
  try {
    segment.loadIndexes()
    if (segment.maxTimestamp < timestamp && (await isNewestTrusted(files, fd, segment))) return null
    const start = Math.max(await trustedStart(files, fd, segment, timestamp), from)
    for await (const { buffer } of slicesFrom({ log, segment, fd }, start)) {
      for (const at of positionsIn(buffer)) {
        if (lastOffset(buffer, at) < start || maxTimestamp(buffer, at) < timestamp) continue
        const found = findInBatch(buffer.subarray(at, at + sizeInBytes(buffer, at)), timestamp, from)
        if (found) return found
      }
    }
    return null
  } finally {
    openFiles.unpin(segment.file)
  }
}

/** The slices may begin with batches before `from`. */
async function* slicesFrom(source: OpenSegment, from: Offset): AsyncGenerator<Slice, void, undefined> {
  const { log, segment } = source
  const check = new BatchCheck(await trustedStartFor(source, from), rulesOf(log, segment, log.checksReads))
  yield* checkedSlices(source, check, { sliceBytes: SEARCH_SLICE_BYTES })
}

function findInBatch(batch: Buffer, timestamp: TimestampMs, from: Offset): TimestampOffset | null {
  for (const record of decodeRecords(batch, 0, {})) {
    if (record.timestamp < timestamp || record.offset < from) continue
    return { timestamp: record.timestamp, offset: record.offset, leaderEpoch: partitionLeaderEpoch(batch, 0) }
  }
  return null
}

interface Location {
  readonly position: number
  readonly newest: { readonly timestamp: TimestampMs; readonly last: Offset }
  readonly endOffset: Offset
  /** Set if the place is the beginning of this range, and not that of a batch. */
  readonly damage?: DamagedRange
}

/** Finds the place at which to truncate a segment: the position of the first batch that ends at or after `offset`, and
 *  the end offset of the batch before it. Also returns the largest timestamp since the last index entry. The segment's
 *  indexes must be loaded. */
export async function locate(log: LogState, segment: Segment, offset: Offset): Promise<Location> {
  const newest = { timestamp: -1, last: segment.baseOffset }
  let endOffset = segment.baseOffset
  const { openFiles } = log.options
  const fd = openFiles.pin(segment.file)
  let position = 0
  try {
    for await (const slice of slicesAndRanges({ log, segment, fd }, offset)) {
      if ('endOffset' in slice) {
        if (slice.endOffset > offset) return { position, newest, endOffset, damage: slice }
        position = slice.endPosition
        endOffset = slice.endOffset
        continue
      }
      for (const at of positionsIn(slice.buffer)) {
        const last = lastOffset(slice.buffer, at)
        if (last >= offset) return { position, newest, endOffset }
        const timestamp = maxTimestamp(slice.buffer, at)
        if (timestamp > newest.timestamp) {
          newest.timestamp = timestamp
          newest.last = last
        }
        position = slice.position + at + sizeInBytes(slice.buffer, at)
        endOffset = last + 1
      }
    }
  } finally {
    openFiles.unpin(segment.file)
  }
  return { position, newest, endOffset }
}
