// Validates the options of a replay, and applies their defaults.

import type { TopicPartition } from '../../../protocol/types.ts'
import { isReversed, type Place as Limit, type RangeRequest, timesOf } from '../../operations/ranges.ts'
import { kafkajs } from '../hooks/stock.ts'
import { checkPositive, invalidOption } from '../option-checks.ts'
import type { ReplayOptions, ReplayPosition } from '../replay-types.ts'
import { startFor } from './coverage.ts'
import { byPartition, isObject, isPartition, limitsOf, type NamedLimit } from './limits.ts'
import { type Position, parsePosition } from './position.ts'

/** Outlasts a transaction whose producer has died: 60 s by default, and up to 10 s until the coordinator notices. */
const STALL_TIMEOUT_MS = 75_000
const BUFFERED_BYTES = 32 * 1024 * 1024
/** Every option, with its values if it has only a few. */
const CHOICES: Record<keyof ReplayOptions, readonly unknown[] | null> = {
  topic: null,
  topics: null,
  partitions: null,
  from: null,
  to: null,
  maxLateness: null,
  openTransactions: ['wait', 'stop'],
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
  readonly named: readonly NamedLimit[]
  /** `from` for the other partitions. */
  readonly commonFrom: Limit
  readonly resumed: Position | undefined
  readonly stallTimeout: number
  readonly maxBufferedBytes: number
}

export function settingsOf(options: ReplayOptions): Settings {
  const given = copyOf(options)
  checkOptions(given)
  const topics = topicsOf(given)
  const resumed = resumedOf(given.from, topics)
  const since = resumed && Number.isFinite(resumed.since) ? new Date(resumed.since) : undefined
  const from = limitsOf('from', resumed ? since : given.from, topics)
  const to = limitsOf('to', given.to, topics)
  const times = timesOf(from.common, to.common)
  if (isReversed(from.common, to.common)) throw invalidOption('to', 'at or after from', given.to)
  const covered = Array.from(resumed?.partitions.values() ?? [], (each): NamedLimit => {
    return { ...each, limit: { kind: 'offset', offset: startFor(each, times.before) } }
  })
  const namedFrom = byPartition(resumed ? covered : from.named)
  const namedTo = byPartition(to.named)
  // All records of a partition that was added after the position belong to the replay.
  const isAdded = ({ topic, partition }: TopicPartition): boolean =>
    since === undefined && partition >= (resumed?.partitionCounts.get(topic) ?? Number.POSITIVE_INFINITY)
  return {
    ...given,
    topics,
    chosen: chosenOf(given.partitions, topics),
    named: [...from.named, ...to.named],
    commonFrom: from.common,
    from: place => namedFrom(place) ?? (isAdded(place) ? { kind: 'offset', offset: 0 } : from.common),
    to: place => namedTo(place) ?? to.common,
    times,
    resumed,
    exact: true,
    // The records behind an open transaction count as new ones.
    openTransactions: given.follow ? 'stop' : given.openTransactions,
    stallTimeout: given.stallTimeout ?? (given.follow ? Number.POSITIVE_INFINITY : STALL_TIMEOUT_MS),
    maxBufferedBytes: given.maxBufferedBytes ?? BUFFERED_BYTES
  }
}

/** A spread would omit getters and inherited properties. */
function copyOf(given: ReplayOptions): ReplayOptions {
  if (!isObject(given)) throw new kafkajs.KafkaJSNonRetriableError("replay() takes options such as { topic: 'sales' }")
  const names = new Set([...Object.keys(given), ...Object.keys(CHOICES).filter(each => each in given)])
  return Object.fromEntries(Array.from(names, name => [name, Reflect.get(given, name)]))
}

/** A misspelt limit would silently replay the whole topic. */
function checkOptions(given: ReplayOptions): void {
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
  // One topic of the result of `admin.fetchOffsets()`.
  if ('topic' in from && (from as ReplayPosition).partitions?.[0]?.topic === undefined) return undefined
  const position = parsePosition(from as ReplayPosition)
  const stored = [...new Set(Array.from(position.partitions.values(), each => each.topic))]
  if (stored.length === 0 || stored.some(each => topics.includes(each))) return position
  throw new kafkajs.KafkaJSNonRetriableError(`The position belongs to a replay of other topics: ${stored.join(', ')}`)
}
