// Counts the existing records that a change of settings would delete, before the change is made. The counts are of
// offsets, and a broker deletes only whole segments, so fewer records may go.
import { TOPIC_SYNONYMS } from '../../broker/config/settings/topics.ts'
import { ignoreFailure } from '../../protocol/failure.ts'
import { listed } from '../../protocol/listing.ts'
import { ConfigSource } from '../../protocol/messages/describe-configs.ts'
import { internalLoss, schemasTopicOf } from './internal.ts'
import { directoriesOf } from './partitions/directories.ts'
import { bytesText, durationText, sum } from './quantities.ts'
import type { Bounds } from './ranges.ts'
import { type Resource, settingsOf } from './requests/configs.ts'
import { boundsOf } from './requests/places.ts'
import type { Remote } from './requests/remote.ts'
import { keyOf, offsetsAt, type TopicInfo, topicsOf } from './requests/topics.ts'
import { runningBroker, type splitChanges } from './settings.ts'
import { type LayeredSetting, layeredSettings } from './topic-settings.ts'

type Changes = Readonly<{ [Key in 'set' | 'unset']: Readonly<ReturnType<typeof splitChanges>[Key]> }>
type Layers = LayeredSetting['synonyms']
type Key = (typeof KEYS)[number]

/** Infinity means no limit. */
interface Limits {
  readonly ms: number
  readonly bytes: number
  readonly isCompacted: boolean
}

export interface Loss {
  /** Null if a partition cannot be counted. */
  readonly records: number | null
  readonly text: string
}

interface TopicLoss {
  readonly topic: string
  readonly limits: Limits
  readonly records: number | null
  readonly total: number
}

const KEYS = ['cleanup.policy', 'retention.ms', 'retention.bytes'] as const
const TIERED = 'remote.storage.enable'
const NONE = Number.POSITIVE_INFINITY

/** Null if no record would go. A change of a broker's defaults concerns the topics that the user may see. */
export async function retentionLoss(remote: Remote, of: Resource, changes: Changes): Promise<Loss | null> {
  const names = [...changes.set.map(each => each.name), ...changes.unset]
  if (of.type === 'group' || !KEYS.some(key => layersOf(key).some(([name]) => names.includes(name)))) return null
  const topics = await topicsOf(remote, of.type === 'topic' ? [of.name] : null)
  const broker = of.type === 'broker' && of.name !== '' ? Number(of.name) : null
  const ofBrokers = broker === null ? ConfigSource.DYNAMIC_DEFAULT_BROKER : ConfigSource.DYNAMIC_BROKER
  const source = of.type === 'topic' ? ConfigSource.TOPIC : ofBrokers
  const topicNames = topics.map(each => each.name)
  const settings = await layeredSettings(remote, topicNames, [...KEYS, TIERED], broker)
  const coarse = changes.unset.length === 0 ? [] : await coarseRetention(remote)
  let sizes: Promise<ReadonlyMap<string, number>> | undefined
  const losses: TopicLoss[] = []
  for (const topic of topics) {
    const own = settings.get(topic.name) ?? []
    const limits = tightenedLimits(own, source, changes, coarse)
    if (limits === null) continue
    // The state in an internal topic is needed however young its records are today.
    const lost = of.type === 'topic' ? internalLoss(topic.name, await schemasTopicOf(remote)) : null
    if (lost !== null)
      return { records: null, text: `topic ${topic.name} is internal: once its records expire, ${lost}` }
    // The disks have only a part of a tiered topic.
    const isTiered = own.some(each => each.name === TIERED && each.value === 'true')
    if (limits.bytes < NONE) sizes ??= partitionSizes(remote)
    losses.push(await lossOf(remote, topic, limits, isTiered ? undefined : await sizes))
  }
  return summed(losses.filter(each => each.records !== 0))
}

/** The names that give a value to a topic's setting, the strongest first, with the factor of their unit. */
function layersOf(key: Key): readonly (readonly [string, number])[] {
  return [[key, 1], ...TOPIC_SYNONYMS[key]]
}

/** The brokers' retention in minutes and hours, which a topic's synonyms omit. Without the permission to read them, Kafka's
 *  default is presumed. */
async function coarseRetention(remote: Remote): Promise<Layers> {
  const names = ['log.retention.minutes', 'log.retention.hours']
  const found = await settingsOf(remote, [await runningBroker(remote)], names).catch(ignoreFailure)
  const settings = found?.[0] ?? [{ name: 'log.retention.hours', value: '168' }]
  return settings.map(({ name, value }) => ({ name, value, source: ConfigSource.DEFAULT }))
}

/** The limits that become stricter if `changes` are made in the layer `source`; null if none does. */
function tightenedLimits(
  settings: readonly LayeredSetting[],
  source: number,
  changes: Changes,
  coarse: Layers
): Limits | null {
  const before = limitsOf(key => settings.find(each => each.name === key)?.value ?? null)
  const after = limitsOf(key => {
    const setting = settings.find(each => each.name === key)
    return setting === undefined
      ? null
      : valueAfter(key, { ...setting, synonyms: [...setting.synonyms, ...coarse] }, source, changes)
  })
  const ms = after.ms < before.ms ? after.ms : NONE
  const bytes = after.bytes < before.bytes ? after.bytes : NONE
  const isCompacted = after.isCompacted && !before.isCompacted
  return ms < NONE || bytes < NONE || isCompacted ? { ms, bytes, isCompacted } : null
}

function valueAfter(key: Key, setting: LayeredSetting, source: number, { set, unset }: Changes): string | null {
  const replaced = [...set.map(each => each.name), ...unset]
  if (!layersOf(key).some(([name]) => replaced.includes(name))) return setting.value
  const values = [
    ...setting.synonyms.filter(each => each.source !== source || !replaced.includes(each.name)),
    ...set.map(each => ({ ...each, source }))
  ].sort((a, b) => a.source - b.source)
  for (const [name, factor] of layersOf(key)) {
    const value = values.find(each => each.name === name && each.value !== null)?.value ?? null
    if (value !== null) return factor === 1 ? value : String(Number(value) * factor)
  }
  return null
}

function limitsOf(textOf: (key: Key) => string | null): Limits {
  const policy = textOf('cleanup.policy') ?? 'delete'
  const limitOf = (key: Key): number => {
    const text = textOf(key) ?? ''
    return policy.includes('delete') && /^\d+$/.test(text) ? Number(text) : NONE
  }
  return { ms: limitOf('retention.ms'), bytes: limitOf('retention.bytes'), isCompacted: policy.includes('compact') }
}

/** By `keyOf`, of the largest replica. Empty if the user may not describe the cluster. */
async function partitionSizes(remote: Remote): Promise<ReadonlyMap<string, number>> {
  const { brokers } = await remote.metadata([])
  const found = await Promise.all(brokers.map(each => directoriesOf(remote, each.nodeId).catch(ignoreFailure)))
  const replicas = found.flatMap(each => each ?? []).flatMap(each => each.replicas)
  return new Map(replicas.sort((a, b) => a.bytes - b.bytes).map(each => [keyOf(each), each.bytes]))
}

async function lossOf(
  remote: Remote,
  { name: topic, partitions }: TopicInfo,
  limits: Limits,
  sizes: ReadonlyMap<string, number> | undefined
): Promise<TopicLoss> {
  const unknown = { topic, limits, records: null, total: 0 }
  if (partitions.some(each => each.leader < 0)) return unknown
  const all = partitions.map(({ partition }) => ({ topic, partition }))
  const timestamp = Date.now() - limits.ms
  const byAge = timestamp > 0 ? all.map(each => ({ ...each, timestamp })) : []
  // A retention must remain changeable while a disk is full or the object store is down.
  const found = await Promise.all([boundsOf(remote, all), offsetsAt(remote, byAge)]).catch(ignoreFailure)
  if (found === null) return unknown
  const [bounds, young] = found
  const firstYoung = new Map(young.map(each => [each.partition, each.offset]))
  const counts = bounds.map(each => lostIn(each, limits, firstYoung.get(each.partition), sizes?.get(keyOf(each))))
  return { topic, limits, records: sum(counts), total: sum(bounds.map(each => each.end - each.start)) }
}

/** `firstYoung` is the first offset that is young enough, or -1. The size limit presumes records of equal size. */
function lostIn({ start, end }: Bounds, limits: Limits, firstYoung = start, size = NONE): number {
  if (limits.isCompacted || firstYoung < 0) return end - start
  const bySize = size > limits.bytes ? Math.ceil((end - start) * (1 - limits.bytes / size)) : 0
  return Math.max(Math.min(firstYoung, end) - start, bySize)
}

function summed(losses: readonly TopicLoss[]): Loss | null {
  const [first] = losses
  if (first === undefined) return null
  const records = losses.some(each => each.records === null) ? null : sum(losses.map(each => each.records ?? 0))
  const total = sum(losses.map(each => each.total)).toLocaleString('en-US')
  const amount =
    records === null ? 'an unknown number of records' : `up to ${records.toLocaleString('en-US')} of ${total} records`
  const topics = `${losses.length === 1 ? 'topic' : 'topics'} ${listed(losses.map(each => each.topic))}`
  const reasons = [...new Set(losses.flatMap(each => reasonsOf(each.limits)))]
  return { records, text: `this permanently deletes ${amount} in ${topics}: ${reasons.join(', and ')}` }
}

function reasonsOf({ ms, bytes, isCompacted }: Limits): string[] {
  return [
    ...(ms < NONE ? [`those older than ${durationText(ms)}`] : []),
    ...(bytes < NONE ? [`the oldest beyond ${bytesText(bytes)} in a partition`] : []),
    ...(isCompacted ? ['all but the last of each key'] : [])
  ]
}

/** A warning if a topic has just got a limit that its cleanup policy ignores. */
export async function ignoredRetention(remote: Remote, topic: string, set: Changes['set']): Promise<string[]> {
  const limit = set.find(each => /^retention\.(ms|bytes)$/.test(each.name) && Number(each.value) >= 0)
  if (limit === undefined) return []
  const policy =
    set.find(each => each.name === 'cleanup.policy') ??
    (await layeredSettings(remote, [topic], ['cleanup.policy'])).get(topic)?.[0]
  if (policy?.value?.includes('delete') !== false) return []
  return [`${limit.name} has no effect on topic ${topic} unless cleanup.policy is compact,delete`]
}
