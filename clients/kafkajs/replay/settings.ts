// Validates the options of a replay, and applies their defaults.
import { types } from 'node:util'
import { type Place as Limit, type RangeRequest, type Times, timesOf } from '../../ranges.ts'
import { keyOf, type Place } from '../by-topic.ts'
import { kafkajs } from '../hooks/stock.ts'
import { checkPositive, invalidOption } from '../option-checks.ts'
import type { ReplayOptions, ReplayPosition } from '../replay-types.ts'
import { startFor } from './coverage.ts'
import { type Position, parseOffset, parsePosition } from './position.ts'

const STALL_TIMEOUT_MS = 60_000
const BUFFERED_BYTES = 32 * 1024 * 1024
/** Every option, with its values if it has only a few. */
const CHOICES: Record<keyof ReplayOptions, readonly unknown[] | null> = {
  topic: null,
  topics: null,
  partitions: null,
  from: null,
  to: null,
  maxLateness: null,
  order: ['partition', 'timestamp'],
  follow: [true, false],
  batches: [true, false],
  allowMissing: [true, false, 'uncertain'],
  signal: null,
  stallTimeout: null,
  maxBufferedBytes: null
}

export interface Settings
  extends RangeRequest,
    Pick<ReplayOptions, 'order' | 'follow' | 'batches' | 'allowMissing' | 'signal'> {
  readonly topics: string[]
  /** By topic. A topic without an entry is read whole. */
  readonly chosen: ReadonlyMap<string, readonly number[]>
  /** The partitions for which `from` or `to` has an offset. Without `topic`, any of the topics may have the partition. */
  readonly named: readonly NamedOffset[]
  readonly times: Times
  readonly resumed: Position | undefined
  readonly stallTimeout: number
  readonly maxBufferedBytes: number
}

interface NamedOffset {
  readonly topic: string | undefined
  readonly partition: number
  readonly offset: number
}

interface Limits {
  readonly common: Limit
  readonly named: readonly NamedOffset[]
}

const isObject = (value: unknown): value is object => typeof value === 'object' && value !== null
const isPartition = (value: unknown): value is number => Number.isInteger(value) && (value as number) >= 0

export function settingsOf(given: ReplayOptions): Settings {
  checkOptions(given)
  const topics = topicsOf(given)
  const resumed = resumedOf(given.from, topics)
  const since = resumed && Number.isFinite(resumed.since) ? new Date(resumed.since) : undefined
  const from = limitsOf('from', resumed ? since : given.from, { kind: 'start' })
  const to = limitsOf('to', given.to, { kind: 'end' })
  const times = timesOf(from.common, to.common)
  const isReversed =
    from.common.kind === 'offset' && to.common.kind === 'offset' && to.common.offset < from.common.offset
  if (isReversed || times.before < times.since) throw invalidOption('to', 'at or after from', given.to)
  const covered = Array.from(resumed?.partitions.values() ?? [], each => {
    return { ...each, offset: startFor(each, times.before) }
  })
  return {
    ...given,
    topics,
    chosen: chosenOf(given.partitions, topics),
    named: [...from.named, ...to.named],
    from: byPartition(resumed ? { ...from, named: covered } : from),
    to: byPartition(to),
    times,
    resumed,
    maxLatenessMs: given.maxLateness ?? Number.POSITIVE_INFINITY,
    stallTimeout: given.stallTimeout ?? (given.follow ? Number.POSITIVE_INFINITY : STALL_TIMEOUT_MS),
    maxBufferedBytes: given.maxBufferedBytes ?? BUFFERED_BYTES
  }
}

/** A misspelt limit would silently replay the whole topic. */
function checkOptions(given: ReplayOptions): void {
  if (!isObject(given)) throw new kafkajs.KafkaJSNonRetriableError("replay() takes options such as { topic: 'sales' }")
  for (const [name, value] of Object.entries(given)) {
    if (!Object.hasOwn(CHOICES, name)) {
      const known = Object.keys(CHOICES).join(', ')
      throw new kafkajs.KafkaJSNonRetriableError(`replay() has no option ${name}. Its options are ${known}`)
    }
    const choices = CHOICES[name as keyof ReplayOptions]
    if (value !== undefined && choices?.includes(value) === false)
      throw invalidOption(name, choices.join(' or '), value)
  }
  checkPositive(given, 'stallTimeout', 'maxBufferedBytes')
  const { maxLateness = 0, signal, follow, to = null } = given
  if (!(typeof maxLateness === 'number' && maxLateness >= 0))
    throw invalidOption('maxLateness', 'a number of milliseconds', maxLateness)
  if (signal !== undefined && typeof signal?.addEventListener !== 'function')
    throw invalidOption('signal', 'an AbortSignal', signal)
  if (follow && to !== null) throw invalidOption('to', 'omitted with follow', to)
}

function topicsOf({ topic, topics }: ReplayOptions): string[] {
  const isName = (name: unknown): name is string => typeof name === 'string' && name !== ''
  if (topics === undefined) {
    if (isName(topic)) return [topic]
    throw invalidOption('topic', 'the name of a topic (use topics for several)', topic)
  }
  if (topic !== undefined) throw invalidOption('topic', 'omitted with topics', topic)
  if (Array.isArray(topics) && topics.length > 0 && topics.every(isName)) return [...new Set(topics)]
  throw invalidOption('topics', 'a list of topic names', topics)
}

function chosenOf(partitions: ReplayOptions['partitions'], topics: string[]): Settings['chosen'] {
  if (partitions === undefined) return new Map()
  const isByTopic = isObject(partitions) && !(Symbol.iterator in partitions)
  const entries = isByTopic ? Object.entries(partitions) : topics.map(topic => [topic, partitions] as const)
  return new Map(
    entries.map(([topic, numbers]) => {
      if (topics.includes(topic) && Array.isArray(numbers) && numbers.every(isPartition))
        return [topic, [...new Set(numbers)]]
      throw invalidOption('partitions', 'a list of partition numbers, or such lists for the given topics', partitions)
    })
  )
}

function resumedOf(from: unknown, topics: string[]): Position | undefined {
  if (!isObject(from) || !('partitions' in from)) return undefined
  const position = parsePosition(from as ReplayPosition)
  const stored = [...new Set(Array.from(position.partitions.values(), each => each.topic))]
  if (stored.length === 0 || stored.some(each => topics.includes(each))) return position
  throw new kafkajs.KafkaJSNonRetriableError(`The position belongs to a replay of other topics: ${stored.join(', ')}`)
}

function limitsOf(option: string, value: unknown, otherwise: Limit): Limits {
  if (value === undefined || value === null) return { common: otherwise, named: [] }
  if (!isObject(value)) return { common: { kind: 'offset', offset: parseOffset(option, value) }, named: [] }
  if (types.isDate(value)) {
    if (Number.isNaN(value.getTime())) throw invalidOption(option, 'a valid Date', value)
    return { common: { kind: 'time', timestamp: value.getTime() }, named: [] }
  }
  const invalid = () => invalidOption(option, 'a Date, an offset, or offsets by partition', value)
  // A promise or a Map has no entries of its own, and would mean no limit.
  if (Symbol.toStringTag in value) throw invalid()
  const entries: Partial<NamedOffset>[] = Array.isArray(value)
    ? value
    : Object.entries(value).map(([partition, offset]) => ({ partition: Number(partition), offset }))
  const named = entries.map(each => {
    if (!isPartition(each?.partition)) throw invalid()
    return { topic: each.topic, partition: each.partition, offset: parseOffset(option, each.offset) }
  })
  return { common: otherwise, named }
}

function byPartition({ common, named }: Limits): (place: Place) => Limit {
  const offsets = new Map(named.map(({ topic = '', partition, offset }) => [keyOf({ topic, partition }), offset]))
  return place => {
    const offset = offsets.get(keyOf(place)) ?? offsets.get(keyOf({ topic: '', partition: place.partition }))
    return offset === undefined ? common : { kind: 'offset', offset }
  }
}
