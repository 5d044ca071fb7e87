// Places in a topic as people type them: an offset, the last N records, a time, an age, the start or the end. A place
// becomes one offset for each partition.
import { parseAge } from '../../../broker/config/units.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import type { Offset, TimestampMs, TopicPartition } from '../../../protocol/types.ts'
import { type Bounds, type Lookups, type Place, parseIsoTime, resolvePlaces } from '../ranges.ts'
import type { Remote, Requests } from './remote.ts'
import { END, type Isolation, keyOf, listedOffsets, offsetsAt, queriesAt, START } from './topics.ts'

export const PLACES = 'an offset (4), the last records (-10), a time (2026-12-18T09:00), an age (2h), start or end'

/** Parses a place. Throws ERR_USAGE with an example if the text is invalid. Times without a zone are local. */
export function parsePlace(text: string, nowMs: TimestampMs = Date.now()): Place {
  const word = text.trim().toLowerCase()
  if (word === 'start' || word === 'earliest' || word === 'beginning') return { kind: 'start' }
  if (word === 'end' || word === 'latest' || word === 'now') return { kind: 'end' }
  if (/^\d{1,15}$/.test(word)) return { kind: 'offset', offset: Number(word) }
  if (/^-\d{1,15}$/.test(word)) return { kind: 'last', count: -Number(word) }
  const ageMs = parseAge(word)
  if (ageMs !== null) return { kind: 'time', timestamp: Math.max(0, Math.round(nowMs - ageMs)) }
  return { kind: 'time', timestamp: parseTime(text.trim(), nowMs) }
}

function parseTime(text: string, nowMs: TimestampMs): TimestampMs {
  const refuse = (why: string): never => {
    throw new MoldauError('ERR_USAGE', `'${text}' ${why}`)
  }
  const timestamp = parseIsoTime(text)
  if (timestamp === null) {
    const other = /^(\d{1,2})[./](\d{1,2})[./](\d{4})(?:[T ]+(\d\d:\d\d))?/.exec(text)
    if (other === null) return refuse(suggestionFor(text.toLowerCase(), nowMs))
    const [, first = '', second = '', year, time] = other
    // 3/4/2026 is in March for some people and in April for others, so the message cannot suggest the right date.
    const isAmbiguous = text.includes('/') && Number(first) <= 12 && Number(second) <= 12 && first !== second
    if (isAmbiguous) return refuse('is not a date; write the year first, for example 2026-12-18')
    const isDayFirst = Number(first) > 12 || text.includes('.')
    const [day, month] = isDayFirst ? [first, second] : [second, first]
    const written = `${year}-${month.padStart(2, '0')}-${day.padStart(2, '0')}${time === undefined ? '' : `T${time}`}`
    return refuse(`is not a date; write the year first: ${written}`)
  }
  return Number.isNaN(timestamp) ? refuse('is a time that does not exist') : timestamp
}

/** Returns the end of the error message for an invalid place, which suggests what the user probably meant. */
function suggestionFor(word: string, nowMs: TimestampMs): string {
  const clock = /^(\d{1,2}:\d\d)(?::\d\d)?$/.exec(word)?.[1]
  if (clock !== undefined) return `has no date; write ${dayText(nowMs)}T${clock.padStart(5, '0')}`
  if (word === 'today') return `is not a place in a topic; write ${dayText(nowMs)}`
  if (word === 'yesterday') return `is not a place in a topic; write ${dayText(nowMs, -1)}`
  const [, amount, unit] = /^(\d+) ?(second|minute|hour|day|week|sec|min|hr)s?( ago)?$/.exec(word) ?? []
  if (unit !== undefined) return `is not a place in a topic; write ${amount}${unit.charAt(0)}`
  return `is not a place in a topic; write ${PLACES}`
}

/** The local date, such as 2026-12-18. */
function dayText(nowMs: TimestampMs, days = 0): string {
  const date = new Date(nowMs)
  date.setDate(date.getDate() + days)
  const [month, day] = [date.getMonth() + 1, date.getDate()].map(each => String(each).padStart(2, '0'))
  return `${date.getFullYear()}-${month}-${day}`
}

/** Parses a list of partitions, such as `1` or `1,2,5`. */
export function parsePartitions(text: string): readonly number[] {
  if (/^\d{1,9}(,\d{1,9})*$/.test(text)) return text.split(',').map(Number)
  throw new MoldauError('ERR_USAGE', `'${text}' is not a partition; write a number, or several as 0,2`)
}

/** Returns, for each partition, its first offset and the offset that its next record will get. */
export async function boundsOf(
  remote: Requests,
  partitions: readonly TopicPartition[],
  isolation?: Isolation
): Promise<readonly Bounds[]> {
  const offsetsFor = async (timestamp: number): Promise<ReadonlyMap<string, Offset>> => {
    const found = await offsetsAt(remote, queriesAt(partitions, timestamp), isolation)
    return new Map(found.map(each => [keyOf(each), each.offset]))
  }
  const [startOf, endOf] = await Promise.all([offsetsFor(START), offsetsFor(END)])
  return partitions.map(each => {
    const { topic, partition } = each
    return { topic, partition, start: startOf.get(keyOf(each)) ?? 0, end: endOf.get(keyOf(each)) ?? 0 }
  })
}

/** Returns the offset of a place in each partition, in the order of `bounds`. A place before the start or after the end
 *  of a partition becomes its start or end offset. */
export async function offsetsOf(remote: Remote, place: Place, bounds: readonly Bounds[]): Promise<readonly Offset[]> {
  return await resolvePlaces(bounds, () => place, lookupsOf(remote))
}

/** `isolation` is that of the reader. A leader searches its log for half of `timeoutMs` at most. */
export function lookupsOf(remote: Requests, isolation: Isolation = 'read_committed', timeoutMs?: number): Lookups {
  const ask = async (partitions: readonly TopicPartition[], timestamp: number, fields = {}) => {
    const queries = queriesAt(partitions, timestamp)
    const found = new Map((await listedOffsets(remote, queries, fields)).map(each => [keyOf(each), each]))
    return partitions.map(each => found.get(keyOf(each)))
  }
  const isolationLevel = isolation === 'read_committed' ? 1 : 0
  return {
    offsetsAt: async (partitions, timestamp) => (await ask(partitions, timestamp)).map(each => each?.offset ?? -1),
    stableEnds: async partitions => (await ask(partitions, END, { isolationLevel })).map(each => each?.offset ?? 0),
    timeFacts: async (partitions, times) =>
      (await ask(partitions, END, { timeRange: [times], ...(timeoutMs && { timeoutMs }) })).map(
        each => each?.timeRanges[0]
      )
  }
}
