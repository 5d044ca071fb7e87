// Parses the options `from` and `to` of a replay.
import { types } from 'node:util'
import type { TopicPartition } from '../../../protocol/types.ts'
import { keyOf } from '../../cluster/by-topic.ts'
import { parseIsoTime } from '../../operations/iso-time.ts'
import type { Place as Limit } from '../../operations/ranges.ts'
import { invalidOption } from '../option-checks.ts'
import { parseOffset } from './position.ts'

export interface NamedLimit {
  /** Undefined for every topic. */
  readonly topic: string | undefined
  readonly partition: number
  readonly limit: Limit
}

export interface Limits {
  readonly common: Limit
  readonly named: readonly NamedLimit[]
}

interface Entry {
  readonly topic?: string | undefined
  readonly partition?: unknown
  readonly offset?: unknown
  readonly partitions?: readonly Entry[]
}

const START: Limit = { kind: 'start' }
const END: Limit = { kind: 'end' }
/** As in kafkajs's `seek()`. */
const SPECIAL_OFFSETS = new Map([
  ['-1', END],
  ['-2', START]
])

export const isObject = (value: unknown): value is object => typeof value === 'object' && value !== null
export const isPartition = (value: unknown): value is number => Number.isInteger(value) && (value as number) >= 0

export function limitsOf(option: 'from' | 'to', value: unknown, topics: readonly string[]): Limits {
  const otherwise = option === 'from' ? START : END
  if (value === undefined || value === null) return { common: otherwise, named: [] }
  const timestamp = timestampOf(value)
  if (Number.isNaN(timestamp)) throw invalidOption(option, 'a valid Date', value)
  if (timestamp !== undefined) return { common: { kind: 'time', timestamp: Math.floor(timestamp) }, named: [] }
  if (!isObject(value)) return { common: { kind: 'offset', offset: parseOffset(option, value) }, named: [] }
  const invalid = () => invalidOption(option, 'a Date, an offset, or offsets by partition', value)
  // A promise or a Map has no entries of its own, and would mean no limit.
  if (Symbol.toStringTag in value) throw invalid()
  const entries = entriesOf(value)
  const isOfGroup =
    entries.length > 0 && entries.every(each => typeof each?.topic === 'string' && Array.isArray(each.partitions))
  const named = (isOfGroup ? committedIn(entries, topics) : entries).map((each): NamedLimit => {
    if (!isPartition(each?.partition)) throw invalid()
    // A group without a commit has read nothing. Unlike other results of kafkajs, its offsets have `metadata`.
    const isUncommitted = String(each.offset) === '-1' && (isOfGroup || 'metadata' in each)
    const special = isUncommitted ? START : SPECIAL_OFFSETS.get(String(each.offset))
    const limit = special ?? { kind: 'offset', offset: parseOffset(option, each.offset) }
    return { topic: each.topic, partition: each.partition, limit }
  })
  const ofAllTopics = named.filter(each => each.topic === undefined).map(each => each.partition)
  if (topics.length > 1 && new Set(ofAllTopics).size < ofAllTopics.length)
    throw invalidOption(option, 'a list whose entries name their topics, because a partition occurs twice', value)
  return { common: isOfGroup ? START : otherwise, named }
}

function timestampOf(value: unknown): number | undefined {
  if (types.isDate(value)) return value.getTime()
  return typeof value === 'string' ? parseIsoTime(value)?.ms : undefined
}

function entriesOf(value: object): Entry[] {
  if (Array.isArray(value)) return value
  if ('partitions' in value) return [value as Entry]
  return Object.entries(value).map(([partition, offset]) => ({ partition: Number(partition), offset }))
}

/** `all` is the result of `admin.fetchOffsets()`, which may have further topics. */
function committedIn(all: readonly Entry[], topics: readonly string[]): Entry[] {
  return all
    .filter(({ topic }) => topics.includes(topic!))
    .flatMap(({ topic, partitions = [] }) => partitions.map(each => ({ ...each, topic })))
}

export function byPartition(named: readonly NamedLimit[]): (place: TopicPartition) => Limit | undefined {
  const limits = new Map(named.map(({ topic = '', partition, limit }) => [keyOf({ topic, partition }), limit]))
  return place => limits.get(keyOf(place)) ?? limits.get(keyOf({ topic: '', partition: place.partition }))
}
