// The rules that turn offsets and times into ranges, for `kafka.replay()`, the commands and the HTTP API. These differ in
// their retries and errors, so the caller provides the lookups.

import { MoldauError } from '../../protocol/failure.ts'
import { listed } from '../../protocol/listing.ts'
import type { Offset, TimestampMs, TopicPartition } from '../../protocol/types.ts'
import { afterGap, type Gap } from '../cluster/fetch/gaps.ts'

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

export { afterGap, type Gap }

/** What a leader knows of the records with given timestamps (protocol/messages/list-offsets.ts). */
export interface TimeFacts {
  readonly mayBeDeleted: boolean
  readonly isDeletionKnown: boolean
  readonly isPartial: boolean
  readonly skipped: readonly Gap[]
}

/** The results are in the order of the partitions. */
export interface Lookups {
  /** The offset of the first record with this timestamp or a later one, or -1. Open transactions count. */
  offsetsAt(partitions: readonly TopicPartition[], timestamp: TimestampMs): Promise<readonly Offset[]>
  stableEnds(partitions: readonly TopicPartition[]): Promise<readonly Offset[]>
  /** Undefined for a leader that is Apache Kafka. The times are finite. */
  timeFacts(partitions: readonly TopicPartition[], times: Times): Promise<readonly (TimeFacts | undefined)[]>
}

/** Whether a range includes the records from the first one of an open transaction on, or ends before it. */
export type OpenTransactions = 'wait' | 'stop'

/** The timestamps to select. Either limit can be infinite. */
export interface Times {
  readonly since: TimestampMs
  readonly before: TimestampMs
}

export interface RangeRequest {
  from(partition: TopicPartition): Place
  to(partition: TopicPartition): Place
  readonly times: Times
  /** Whether the reader selects records by `times`. If undefined, it does where every leader has TimeFacts. */
  readonly exact?: boolean | undefined
  /** Ends an exact range at the first record that is this many milliseconds later than `to`. */
  readonly maxLateness?: number | undefined
  readonly openTransactions?: OpenTransactions | undefined
  /** Takes what the leaders find in one request. */
  readonly isUrgent?: boolean | undefined
}

export interface OffsetRange extends TopicPartition, Gap {}

export interface ResolvedRange extends OffsetRange {
  /** The part that no open transaction hides ends here. */
  readonly stableTo: Offset
  /** No record before this offset is too late for the requested times. */
  readonly laterFrom: Offset
  /** Ascending. These parts have no record of the requested times. */
  readonly skipped: readonly Gap[]
}

export interface Resolved {
  readonly ranges: ResolvedRange[]
  /** The requested offsets that precede the bounds. */
  readonly deleted: DeletedRange[]
  /** Names the ranges that end before an open transaction. */
  readonly shortening: string | null
  readonly isExact: boolean
}

export interface DeletedRange extends OffsetRange {
  /** False if a time was requested: no broker keeps the timestamp of each deleted record. */
  readonly certain: boolean
}

/** About a minute. */
const SEARCH_ROUNDS = 12
/** Round numbers that stand for "no limit", such as 1e9 and 2 ** 31 - 1, lie outside these times. */
const UNIX_TIMES = { sinceMs: Date.UTC(2002, 0), aheadMs: 5 * 365 * 86_400_000 }

/** The time that a number may mean in seconds, milliseconds or microseconds since 1970. */
function asUnixTime(number: number): Date | null {
  const isPlausible = (ms: number): boolean => ms >= UNIX_TIMES.sinceMs && ms < Date.now() + UNIX_TIMES.aheadMs
  const ms = [number * 1000, number, number / 1000].find(isPlausible)
  return ms === undefined ? null : new Date(ms)
}

/** Throws ERR_USAGE. An offset that one of the partitions has reached is what it says. */
export function refuseUnixTimes(places: readonly Place[], bounds: readonly Bounds[]): void {
  const end = highestEnd(bounds)
  for (const place of places) {
    if (place.kind !== 'offset' || place.offset <= end) continue
    const time = asUnixTime(place.offset)?.toISOString()
    if (time === undefined) continue
    const message = `${place.offset} is beyond the last offset, and looks like a Unix time; for that time, write ${time}`
    throw new MoldauError('ERR_USAGE', message)
  }
}

/** Whether `to` precedes `from` in every log. */
export function isReversed(from: Place, to: Place): boolean {
  if (from.kind === 'offset' && to.kind === 'offset') return to.offset < from.offset
  if (from.kind === 'time' && to.kind === 'time') return to.timestamp < from.timestamp
  if (from.kind === 'last' && to.kind === 'last') return to.count > from.count
  if (from.kind !== 'end') return false
  return to.kind === 'start' || to.kind === 'last' || (to.kind === 'time' && to.timestamp < Date.now())
}

export const highestEnd = (bounds: readonly Bounds[]): Offset =>
  bounds.reduce((max, each) => Math.max(max, each.end), 0)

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
  placeOf: (partition: TopicPartition, index: number) => Place,
  lookups: Lookups
): Promise<Offset[]> {
  const places = bounds.map(placeOf)
  refuseUnixTimes(places, bounds)
  const times = places.map(each => (each.kind === 'time' ? each.timestamp : undefined))
  const found = new Map<Bounds, Offset>()
  for (const timestamp of new Set(times)) {
    if (timestamp === undefined || timestamp > Number.MAX_SAFE_INTEGER) continue
    const asked = bounds.filter((_, index) => times[index] === timestamp)
    // Negative timestamps have special meanings in ListOffsets.
    const offsets = await lookups.offsetsAt(asked, Math.max(0, Math.ceil(timestamp)))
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

/** Undefined for all partitions if no time is given. */
export async function timeFactsOf(partitions: readonly TopicPartition[], { since, before }: Times, lookups: Lookups) {
  if (!Number.isFinite(since) && !Number.isFinite(before)) return partitions.map(() => undefined)
  const finite = (ms: number): number =>
    Math.min(Number.MAX_SAFE_INTEGER, Math.max(Number.MIN_SAFE_INTEGER, Math.ceil(ms)))
  return await lookups.timeFacts(partitions, { since: finite(since), before: finite(before) })
}

/** A leader that has to read its log for this is faster than a client that fetches it. */
async function searchedFacts(bounds: readonly Bounds[], request: RangeRequest, lookups: Lookups) {
  const endsEarly = request.exact === false || Number.isFinite(request.maxLateness)
  const times = endsEarly ? { ...request.times, before: Number.POSITIVE_INFINITY } : request.times
  for (let round = 1; ; round++) {
    const facts = await timeFactsOf(bounds, times, lookups)
    if (request.isUrgent || round === SEARCH_ROUNDS || !facts.some(each => each?.isPartial)) return facts
  }
}

/** Returns a range within each of the bounds, in their order. The bounds end at the high watermarks. */
export async function resolveRanges(
  bounds: readonly Bounds[],
  request: RangeRequest,
  lookups: Lookups,
  knownStableEnds?: readonly Offset[]
): Promise<Resolved> {
  const stops = request.openTransactions === 'stop'
  const stableEnds = knownStableEnds ?? (await lookups.stableEnds(bounds))
  const firstPlaceOf = (partition: TopicPartition, index: number): Place => {
    const place = request.from(partition)
    return stops && place.kind === 'end' ? { kind: 'last', count: bounds[index]!.end - stableEnds[index]! } : place
  }
  const starts = await resolvePlaces(bounds, firstPlaceOf, lookups)
  const facts = await searchedFacts(bounds, request, lookups)
  const isExact = request.exact ?? facts.every(each => each !== undefined)
  const latenessMs = isExact ? (request.maxLateness ?? Number.POSITIVE_INFINITY) : 0
  const lastPlaceOf = (partition: TopicPartition): Place => {
    const place = request.to(partition)
    return place.kind === 'time' ? { kind: 'time', timestamp: place.timestamp + latenessMs } : place
  }
  const ends = await resolvePlaces(bounds, lastPlaceOf, lookups)
  const laterStarts = await resolvePlaces(bounds, () => ({ kind: 'time', timestamp: request.times.before }), lookups)
  const whole = bounds.map(({ topic, partition }, index): ResolvedRange => {
    const from = starts[index]!
    const end = ends[index]!
    const laterFrom = laterStarts[index]!
    const gaps = (isExact && facts[index]?.skipped) || []
    // A gap without later records stays in the range, so that a position moves past it.
    const lastGap = gaps.find(each => each.from < end && end <= each.to)
    const to = Math.max(from, Math.min(end, Math.max(laterFrom, lastGap?.from ?? end)))
    const stableTo = Math.max(from, Math.min(to, stableEnds[index]!))
    return {
      topic,
      partition,
      from,
      to,
      stableTo,
      laterFrom,
      skipped: gaps.filter(each => each.to > from && each.from <= to)
    }
  })
  const shortened = stops ? whole.filter(each => each.stableTo < each.to) : []
  const list = listed(shortened, undefined, each => `offset ${each.stableTo} of ${each.topic}:${each.partition}`)
  return {
    ranges: stops ? whole.map(each => ({ ...each, to: each.stableTo })) : whole,
    deleted: bounds.flatMap((each, index) => deletedBefore(each, request, starts[index]!, facts[index])),
    shortening: shortened.length === 0 ? null : `the range ends before an open transaction, at ${list}`,
    isExact
  }
}

function deletedBefore(
  bounds: Bounds,
  request: RangeRequest,
  firstOffset: Offset,
  facts: TimeFacts | undefined
): DeletedRange[] {
  const { topic, partition, start } = bounds
  const first = request.from(bounds)
  const last = request.to(bounds)
  const certain = first.kind === 'offset'
  // Without the leader's knowledge, a remaining record from before the time suggests that the deleted ones were older.
  const mayHaveTime = facts?.mayBeDeleted !== false && (facts?.isDeletionKnown === true || firstOffset === start)
  if (last.kind === 'start' || !(certain || (first.kind === 'time' && mayHaveTime))) return []
  const from = certain ? first.offset : 0
  const to = last.kind === 'offset' ? Math.min(start, last.offset) : start
  return from < to ? [{ topic, partition, from, to, certain }] : []
}
