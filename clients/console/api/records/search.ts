// Searches all partitions of a topic and returns the matches in time order, newest or oldest first. A search stops at
// its record limit or time limit, and can be continued from the positions that it returns. So each request stays short
// even with millions of records, and the caller can show the progress.
import type { Offset, TimestampMs } from '../../../../protocol/types.ts'
import type { Times } from '../../../operations/ranges.ts'

export type Order = 'newest' | 'oldest'

export interface Range {
  readonly partition: number
  readonly from: Offset
  /** The end of the range, exclusive. */
  readonly to: Offset
  /** Only the records with these timestamps belong to it. */
  readonly times?: Times | undefined
}

export interface Found {
  readonly partition: number
  readonly offset: Offset
  readonly timestamp: TimestampMs
}

/** The result of reading one range. */
export interface Read<T extends Found> {
  readonly partition: number
  /** The records that match, in ascending order. */
  readonly found: readonly T[]
  /** The offset at which reading ended. It is below the end of the range if the reader stopped early. */
  readonly next: Offset
  /** The timestamps of the first and the last record that were read, matching or not; null without records. */
  readonly first: TimestampMs | null
  readonly last: TimestampMs | null
}

export interface SearchOptions<T extends Found> {
  readonly order: Order
  readonly limit: number
  /** Reads all ranges. For `newest`, each range must be read to its end. */
  readonly read: (ranges: readonly Range[]) => Promise<readonly Read<T>[]>
  readonly isTimeUp: () => boolean
  /** The number of offsets that the first read of a partition covers; the default is BLOCK_MIN. Each later read is
   *  larger. To continue a search, pass the `block` that the previous call returned. */
  readonly block?: number
}

export interface Searched<T extends Found> {
  readonly found: readonly T[]
  /** The ranges that remain to be searched. Empty ranges are omitted. */
  readonly rest: readonly Range[]
  /** The number of offsets that this call has finished searching. */
  readonly searched: number
  readonly block: number
}

const BLOCK_MIN = 16
const BLOCK_MAX = 16_384
const GROWTH = 4

/** The state of a search in one partition. */
interface Lane<T extends Found> {
  readonly partition: number
  /** The range of offsets that has not been read yet. */
  from: Offset
  to: Offset
  block: number
  /** The matching records that have not been returned yet, in search order. */
  readonly found: T[]
  /** A bound for the timestamps of the unread records: in search order, no unread record comes before this time. */
  frontierMs: TimestampMs
}

export async function search<T extends Found>(
  ranges: readonly Range[],
  options: SearchOptions<T>
): Promise<Searched<T>> {
  const { order, limit, read, isTimeUp, block = BLOCK_MIN } = options
  const isNewest = order === 'newest'
  /** Whether time `a` comes before time `b` in the order of the search. */
  const isEarlier = (a: TimestampMs, b: TimestampMs): boolean => (isNewest ? a > b : a < b)
  const lanes = ranges.map(
    (range): Lane<T> => ({
      ...range,
      block,
      found: [],
      frontierMs: isNewest ? Number.POSITIVE_INFINITY : Number.NEGATIVE_INFINITY
    })
  )
  const result: T[] = []
  let hasRead = false
  while (result.length < limit) {
    const next = earliest(lanes, isEarlier)
    // Before `next` can be returned, every partition that may still have an earlier record must be read further.
    const unread = lanes.filter(each => {
      return each.found.length === 0 && each.from < each.to && (next === null || !isEarlier(next.at, each.frontierMs))
    })
    if (unread.length === 0) {
      if (next === null) break
      result.push(next.lane.found.shift() as T)
      continue
    }
    if (hasRead && isTimeUp()) break
    const asked = unread.map(each => blockOf(each, isNewest))
    hasRead = true
    for (const part of await read(asked)) {
      const lane = unread.find(each => each.partition === part.partition)
      const range = asked.find(each => each.partition === part.partition)
      if (lane === undefined || range === undefined) continue
      take(lane, range, part, isNewest)
    }
  }
  const rest = lanes.map(each => restOf(each, isNewest)).filter(each => each.from < each.to)
  const largest = Math.max(block, ...lanes.map(each => each.block))
  return { found: result, rest, searched: sizeOf(ranges) - sizeOf(rest), block: largest }
}

export function sizeOf(ranges: readonly Range[]): number {
  return ranges.reduce((sum, { from, to }) => sum + to - from, 0)
}

function earliest<T extends Found>(
  lanes: readonly Lane<T>[],
  isEarlier: (a: TimestampMs, b: TimestampMs) => boolean
): { lane: Lane<T>; at: TimestampMs } | null {
  let best: { lane: Lane<T>; at: TimestampMs } | null = null
  for (const lane of lanes) {
    const [head] = lane.found
    if (head !== undefined && (best === null || isEarlier(head.timestamp, best.at))) best = { lane, at: head.timestamp }
  }
  return best
}

function blockOf<T extends Found>({ partition, from, to, block }: Lane<T>, isNewest: boolean): Range {
  return isNewest
    ? { partition, from: Math.max(from, to - block), to }
    : { partition, from, to: Math.min(to, from + block) }
}

function take<T extends Found>(lane: Lane<T>, range: Range, part: Read<T>, isNewest: boolean): void {
  lane.block = Math.min(BLOCK_MAX, lane.block * GROWTH)
  if (isNewest) {
    lane.to = range.from
    lane.found.push(...[...part.found].reverse())
    lane.frontierMs = part.first ?? lane.frontierMs
  } else {
    lane.from = part.next
    lane.found.push(...part.found)
    lane.frontierMs = part.last ?? lane.frontierMs
  }
}

/** Returns the range of a partition that remains to be searched. The range includes the matching records that were
 *  found but not returned, so the next request finds them again. */
function restOf<T extends Found>({ partition, from, to, found }: Lane<T>, isNewest: boolean): Range {
  const [first] = found
  if (first === undefined) return { partition, from, to }
  return isNewest ? { partition, from, to: first.offset + 1 } : { partition, from: first.offset, to }
}
