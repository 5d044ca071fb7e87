// Places in a topic as people type them: an offset, the last N records, a time, an age, the start or the end. A place
// becomes one offset for each partition.
import { parseAge } from '../../../broker/config/units.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import type { Offset, TimestampMs, TopicPartition } from '../../../protocol/types.ts'
import { parseIsoTime } from '../iso-time.ts'
import { type Bounds, type Lookups, type Place, resolvePlaces } from '../ranges.ts'
import type { Remote, Requests } from './remote.ts'
import { END, type Isolation, keyOf, listedOffsets, offsetsAt, queriesAt, START } from './topics.ts'

const PLACES = 'an offset (4), the last records (-10), a time (2026-12-18T09:00), an age (2h), start or end'

/** Parses a place. Throws ERR_USAGE with an example if the text is invalid. Times without a zone are local. */
export function parsePlace(text: string, nowMs: TimestampMs = Date.now()): Place {
  const word = text.trim().toLowerCase()
  if (word === 'start' || word === 'earliest' || word === 'beginning') return { kind: 'start' }
  if (word === 'end' || word === 'latest' || word === 'now') return { kind: 'end' }
  if (/^\d{1,15}$/.test(word)) return { kind: 'offset', offset: Number(word) }
  if (/^-\d{1,15}$/.test(word)) return { kind: 'last', count: -Number(word) }
  const ageMs = parseAge(word)
  if (ageMs !== null) return { kind: 'time', timestamp: Math.max(0, Math.round(nowMs - ageMs)) }
  const time = parseIsoTime(word)
  if (time === null) throw new MoldauError('ERR_USAGE', `'${text}' is not a valid offset or time; write ${PLACES}`)
  return { kind: 'time', timestamp: Math.floor(time.ms) }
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
