// Converts a requested range into the offsets to read in each partition. `kafka.replay()` and the commands use different
// Kafka clients, so the caller provides the lookups.
import type { Offset, TimestampMs, TopicPartition } from '../protocol/types.ts'

export type Place =
  | { readonly kind: 'start' | 'end' }
  | { readonly kind: 'offset'; readonly offset: Offset }
  /** The place is this number of offsets before the end of each partition. */
  | { readonly kind: 'last'; readonly count: number }
  | { readonly kind: 'time'; readonly timestamp: TimestampMs }

export interface Bounds extends TopicPartition {
  readonly start: Offset
  readonly end: Offset
}

/** For each partition, in order: the offset of the first record with this timestamp or a later one, or -1. */
export type TimeLookup = (partitions: readonly TopicPartition[], timestamp: TimestampMs) => Promise<readonly Offset[]>

/** The timestamps to select. Either limit can be infinite. */
export interface Times {
  readonly since: TimestampMs
  readonly before: TimestampMs
}

export interface RangeRequest {
  from(partition: TopicPartition): Place
  to(partition: TopicPartition): Place
  /** Timestamps need not increase with offsets. If `to` is a time, the range ends at the first record that is this much
   *  later. If this is infinite, the range includes every earlier record, and so reaches to the end. */
  readonly maxLatenessMs: number
}

export interface OffsetRange extends TopicPartition {
  readonly from: Offset
  /** Exclusive. */
  readonly to: Offset
}

export interface DeletedRange extends OffsetRange {
  /** False if a time was requested: no broker reports the timestamps of deleted records. */
  readonly certain: boolean
}

export function timesOf(from: Place | undefined, to: Place | undefined): Times {
  return {
    since: from?.kind === 'time' ? from.timestamp : Number.NEGATIVE_INFINITY,
    before: to?.kind === 'time' ? to.timestamp : Number.POSITIVE_INFINITY
  }
}

export const isWithin = ({ since, before }: Times, timestamp: TimestampMs): boolean =>
  timestamp >= since && timestamp < before

/** Returns an offset within each of the bounds, in their order. */
export async function resolvePlaces(
  bounds: readonly Bounds[],
  placeOf: (partition: TopicPartition) => Place,
  lookUp: TimeLookup
): Promise<Offset[]> {
  const places = bounds.map(each => placeOf(each))
  const times = places.map(each => (each.kind === 'time' ? each.timestamp : undefined))
  const found = new Map<Bounds, Offset>()
  for (const timestamp of new Set(times)) {
    if (timestamp === undefined || timestamp > Number.MAX_SAFE_INTEGER) continue
    const asked = bounds.filter((_, index) => times[index] === timestamp)
    // Negative timestamps have special meanings in ListOffsets.
    const offsets = await lookUp(asked, Math.max(0, Math.ceil(timestamp)))
    for (const [index, offset] of offsets.entries()) if (offset >= 0) found.set(asked[index]!, offset)
  }
  return bounds.map((each, index) => {
    const offset = offsetOf(places[index]!, each, found.get(each))
    return Math.min(each.end, Math.max(each.start, offset))
  })
}

function offsetOf(place: Place, { start, end }: Bounds, atTime: Offset | undefined): Offset {
  switch (place.kind) {
    case 'start':
      return start
    case 'end':
      return end
    case 'offset':
      return place.offset
    case 'last':
      return end - place.count
    case 'time':
      return atTime ?? end
  }
}

/** Returns a range within each of the bounds, in their order, and the requested offsets that precede the bounds. */
export async function resolveRanges(
  bounds: readonly Bounds[],
  request: RangeRequest,
  lookUp: TimeLookup
): Promise<{ ranges: OffsetRange[]; deleted: DeletedRange[] }> {
  const lastPlaceOf = (partition: TopicPartition): Place => {
    const place = request.to(partition)
    return place.kind === 'time' ? { kind: 'time', timestamp: place.timestamp + request.maxLatenessMs } : place
  }
  const starts = await resolvePlaces(bounds, request.from, lookUp)
  const ends = await resolvePlaces(bounds, lastPlaceOf, lookUp)
  return {
    ranges: bounds.map(({ topic, partition }, index) => {
      const from = starts[index]!
      return { topic, partition, from, to: Math.max(from, ends[index]!) }
    }),
    deleted: bounds.flatMap((each, index) => (starts[index]! > each.start ? [] : deletedBefore(each, request)))
  }
}

function deletedBefore(bounds: Bounds, request: RangeRequest): DeletedRange[] {
  const { topic, partition, start } = bounds
  const first = request.from(bounds)
  const last = request.to(bounds)
  if (first.kind !== 'offset' && first.kind !== 'time') return []
  const certain = first.kind === 'offset'
  const from = certain ? first.offset : 0
  const to = last.kind === 'offset' ? Math.min(start, last.offset) : start
  return from < to ? [{ topic, partition, from, to, certain }] : []
}
