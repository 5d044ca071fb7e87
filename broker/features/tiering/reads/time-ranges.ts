// What the reader of a time range needs to know about both tiers: which offsets it can skip, and whether records of the
// range may be deleted. Of the store, only lists and indexes are read, and only those that the range covers in part.
import {
  newestExpired,
  type RemoteList,
  type RemoteSegment,
  rangesOf
} from '../../../../protocol/cluster/remote-log.ts'
import { ignoreFailure } from '../../../../protocol/failure.ts'
import { overlaps, type TimeBounds, type TimeRange } from '../../../../protocol/records/time-bounds.ts'
import type { TimestampMs } from '../../../../protocol/types.ts'
import { severalAtOnce } from '../../../../storage/files/limiter.ts'
import { newestAcceptedAt, type SkippedRange } from '../../../../storage/log/log.ts'
import { type Lookup, type Part, partsOf } from './times.ts'

/** The default of message.timestamp.after.max.ms. */
const FAST_CLOCK_MS = 3_600_000
const SKIPPED_MAX = 256
const DOCUMENTS_AT_ONCE = 4

/** Ascending, disjoint ranges below `upto` without a data record in `range`. When `isOver` returns true or a read fails,
 *  the result has what was found until then. */
export async function skippedRanges(lookup: Lookup, range: TimeRange, isOver: () => boolean): Promise<SkippedRange[]> {
  const { log } = lookup.partition
  const tiers = await Promise.all([skippedInStore(lookup, range, isOver), log.offsetsOutside(range, isOver)])
  const merged: { from: number; to: number }[] = []
  for (const each of tiers.flat().sort(byOffset)) {
    const to = Math.min(each.to, lookup.upto)
    if (to <= Math.max(each.from, log.logStartOffset)) continue
    const last = merged.at(-1)
    if (last && each.from <= last.to) last.to = Math.max(last.to, to)
    else merged.push({ from: each.from, to })
  }
  const longestFirst = merged.sort((a, b) => b.to - b.from - (a.to - a.from))
  return longestFirst.slice(0, SKIPPED_MAX).sort(byOffset)
}

function byOffset(a: SkippedRange, b: SkippedRange): number {
  return a.from - b.from
}

async function skippedInStore(lookup: Lookup, range: TimeRange, isOver: () => boolean): Promise<SkippedRange[]> {
  const { reads, partition, deadlineMs } = lookup
  const { logStartOffset, localStartOffset } = partition.log
  if (logStartOffset >= localStartOffset) return []
  const found: SkippedRange[] = []
  const visit = async (part: Part): Promise<void> => {
    if (part.endOffset <= logStartOffset || part.baseOffset >= localStartOffset) return
    const bounds = boundsOf(part)
    if (!overlaps(bounds, range)) {
      found.push({ from: part.baseOffset, to: Math.min(part.endOffset, localStartOffset) })
      return
    }
    // Without a lower bound, a part that ends within the range probably begins in it too.
    const isCovered = bounds[1] < range.before && (part.timeBounds === undefined || bounds[0] >= range.since)
    if ('crc32c' in part || isCovered || isOver()) return
    const parts = await reads.search(partition, deadlineMs, () => partsOf(lookup, part), isOver).catch(ignoreFailure)
    await severalAtOnce(DOCUMENTS_AT_ONCE, parts ?? [], visit)
  }
  await severalAtOnce(DOCUMENTS_AT_ONCE, rangesOf(partition.remote), visit)
  return found
}

/** False only if no record below the log start offset had a timestamp in `range`. Either tier can rule that out. */
export async function mayBeDeleted(lookup: Lookup, range: TimeRange): Promise<boolean> {
  const { reads, partition, deadlineMs, isAbandoned } = lookup
  if (!(await partition.log.mayHaveDeleted(range.since))) return false
  const { remote, log } = partition
  const parts = rangesOf(remote)
  const [first] = parts
  if (first === undefined || remote.endOffset < log.logStartOffset || !log.continues(remote)) return true
  const find = async (): Promise<boolean> => {
    const newest = newestExpired(remote) ?? (await inferredBefore(lookup, first))
    return newest >= range.since || (await hasDeletedPart(lookup, parts, range))
  }
  return await reads.search(partition, deadlineMs, find, isAbandoned)
}

/** A deleted timestamp far in the future does not count, because it would fail every replay until then. */
export async function isDeletionKnown(
  { partition: { log, remote } }: Lookup,
  since: TimestampMs,
  nowMs: TimestampMs
): Promise<boolean> {
  const isLocal = log.localStartOffset <= log.logStartOffset
  const timestamps = isLocal ? await log.deletedTimestamps(since) : [newestExpired(remote) ?? Number.NaN]
  return timestamps.some(each => since <= each && each <= nowMs + FAST_CLOCK_MS)
}

/** The expired records were appended before the first remaining segment was uploaded. */
async function inferredBefore({ reads, partition }: Lookup, first: RemoteList | RemoteSegment): Promise<TimestampMs> {
  const segment = await reads.documents.segmentAt(partition, first, first.baseOffset)
  const { uploadedMs } = await reads.documents.chunksOf(partition, segment)
  return newestAcceptedAt(uploadedMs, partition.log.config)
}

/** The chunk that contains the log start offset counts as deleted. */
async function hasDeletedPart(lookup: Lookup, parts: readonly Part[], range: TimeRange): Promise<boolean> {
  const { logStartOffset } = lookup.partition.log
  for (const part of parts) {
    if (part.baseOffset >= logStartOffset || !overlaps(boundsOf(part), range)) continue
    if ('crc32c' in part || part.endOffset <= logStartOffset) return true
    if (await hasDeletedPart(lookup, await partsOf(lookup, part), range)) return true
  }
  return false
}

function boundsOf(part: Part): TimeBounds {
  return part.timeBounds ?? [Number.MIN_SAFE_INTEGER, part.maxTimestamp]
}
