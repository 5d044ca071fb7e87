// Follows the source's topics: creates the copies of new ones, and passes on added partitions and changed settings.
// Nothing is ever deleted.
import type { MirrorSettings } from '../../../protocol/cluster/mirror.ts'
import { ResourceType } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { isFailure } from '../../../protocol/failure.ts'
import { describeConfigs } from '../../../protocol/messages/describe-configs.ts'
import { type Uuid, ZERO_UUID } from '../../../protocol/types.ts'
import type { CopiedTopic } from '../../../replication/controller/mirrors.ts'
import type { MirrorContext, OwnTopic } from '../context.ts'
import type { MirrorParts } from '../parts.ts'
import { matcherOfList } from '../patterns.ts'
import { someOf } from '../reports.ts'
import { checkAnswer, type Source, type SourceMetadata, type SourceTopic } from '../source/source.ts'
import { change } from '../steps.ts'
import type { Findings } from './rounds.ts'
import { copiedSettings, KEEPS_ALL, type SourceSetting } from './topic-settings.ts'

export interface TopicPlan extends Findings {
  readonly created: readonly CopiedTopic[]
  readonly changed: readonly { readonly topicId: Uuid; readonly topic: CopiedTopic }[]
}

type Named = SourceTopic & { readonly name: string }

const DESCRIBED_AT_ONCE = 200
const DESCRIBE_CONFIGS_UP_TO = 4
/** ConfigEntry.ConfigSource */
const DYNAMIC_TOPIC_CONFIG = 1
/** Keep a step far below the size limit of a batch of the metadata log. */
const TOPICS_PER_STEP = 100
const PARTITIONS_PER_STEP = 2000

export async function followTopics(context: MirrorContext): Promise<Findings> {
  const { parts, mirror } = context
  const source = await context.source()
  const plan = await planTopics(parts, mirror.settings, source, await source.metadata(null), () => context.topics())
  const obstacles = [...plan.obstacles]
  const replicationFactor = replicationFactorOf(parts, mirror.settings)
  for (const topics of stepsOf(plan.created)) {
    const refusals = await change(parts, mirror, { kind: 'create-topics', topics, replicationFactor })
    obstacles.push(...refusals)
    const made = context.topics()
    for (const { name, partitionCount } of topics.filter(each => made.has(each.name)))
      parts.logger.info({ mirror: mirror.name, topic: name, partitions: partitionCount }, 'mirror-topic-created')
  }
  for (const each of plan.changed) obstacles.push(...(await change(parts, mirror, { kind: 'follow-topic', ...each })))
  return { obstacles, notes: plan.notes }
}

export async function planTopics(
  parts: MirrorParts,
  settings: MirrorSettings,
  source: Source,
  metadata: SourceMetadata,
  ownTopics: () => ReadonlyMap<string, OwnTopic>
): Promise<TopicPlan> {
  const found = chosenTopics(parts, settings, metadata, ownTopics())
  const described = await describe(
    source,
    found.map(each => each.name)
  )
  const own = ownTopics()
  const broker = (key: string) => parts.config.textOf(key)
  const target = {
    broker,
    replicationFactor: replicationFactorOf(parts, settings),
    copiesSchemas: settings.copiesSchemas
  }
  const plan = {
    created: [] as CopiedTopic[],
    changed: [] as TopicPlan['changed'][number][],
    obstacles: [] as string[]
  }
  const noted = new Map<string, string[]>()
  const note = (text: string, name: string) => noted.get(text)?.push(name) ?? noted.set(text, [name])
  for (const { name, topicId, partitions } of found) {
    const copy = own.get(name)
    const shown = described.get(name)
    if (shown === undefined || (copy && !isSameTopic(copy, topicId))) continue
    if (!copy && parts.metadata.image.topicsByName.has(name)) {
      plan.obstacles.push(`topic ${name} exists here already; delete it here, or exclude it from the mirror`)
      continue
    }
    const copied = shown && copiedSettings(shown, target)
    if (copied === null)
      note(
        'the source does not show the settings (its user needs DescribeConfigs), so nothing expires or is compacted here',
        name
      )
    for (const key of copied?.refused ?? []) note(`${key} is not copied`, name)
    const unknown = name === registryTopic(parts) ? { 'cleanup.policy': 'compact' } : KEEPS_ALL
    const wanted = copied?.settings ?? copy?.settings ?? unknown
    const sourceTopicId = topicId === ZERO_UUID ? (copy?.sourceTopicId ?? topicId) : topicId
    const topic = { name, sourceTopicId, partitionCount: partitions.length, settings: wanted }
    if (!copy) plan.created.push(topic)
    else if (hasChanged(copy, topic)) plan.changed.push({ topicId: copy.topic.topicId, topic })
  }
  const notes = Array.from(noted, ([text, names]) => `${someOf(names)}: ${text}`)
  if (found.length === 0) notes.push("no topic matches, among those that the source's user may read")
  if (settings.copiesSchemas && !found.some(each => each.name === registryTopic(parts)))
    notes.push(`the source shows no topic ${registryTopic(parts)}; copy the schemas with 'moldau schema import'`)
  return { ...plan, notes }
}

export function isSameTopic({ sourceTopicId }: OwnTopic, topicId: Uuid): boolean {
  return sourceTopicId === topicId || sourceTopicId === ZERO_UUID || topicId === ZERO_UUID
}

/** A topic that is mirrored stays so, also if the patterns change. */
function chosenTopics(
  parts: MirrorParts,
  settings: MirrorSettings,
  { topics }: SourceMetadata,
  own: ReadonlyMap<string, OwnTopic>
): Named[] {
  const isIncluded = matcherOfList(settings.topics)
  const isExcluded = matcherOfList(settings.excludedTopics)
  const isChosen = ({ name, isInternal }: Named): boolean => {
    if (name === registryTopic(parts)) return settings.copiesSchemas
    return !isInternal && !name.startsWith('__') && isIncluded(name) && !isExcluded(name)
  }
  return (topics as Named[])
    .filter(each => each.partitions.length > 0 && (own.has(each.name) || isChosen(each)))
    .sort((a, b) => (a.name < b.name ? -1 : 1))
}

/** Null for a topic whose settings the source does not show. A topic that it has just deleted is left out. */
async function describe(source: Source, names: readonly string[]): Promise<Map<string, SourceSetting[] | null>> {
  const found = new Map<string, SourceSetting[] | null>()
  for (let at = 0; at < names.length; at += DESCRIBED_AT_ONCE) {
    const resources = names
      .slice(at, at + DESCRIBED_AT_ONCE)
      .map(resourceName => ({ resourceType: ResourceType.TOPIC, resourceName, configurationKeys: null }))
    const response = await source.any(describeConfigs, DESCRIBE_CONFIGS_UP_TO, { resources }).catch(error => {
      if (!isFailure(error, 'ERR_UNSUPPORTED_VERSION')) throw error
      return null
    })
    if (response === null) return new Map(names.map(name => [name, null]))
    for (const { resourceName, errorCode, configs } of response.results) {
      if (errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) continue
      const isDenied = errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED
      if (!isDenied) checkAnswer(errorCode, `the settings of topic ${resourceName}`)
      const settings = configs.map(({ name, value, configSource }) => ({
        name,
        value,
        isOwn: configSource === DYNAMIC_TOPIC_CONFIG
      }))
      found.set(resourceName, isDenied ? null : settings)
    }
  }
  return found
}

function hasChanged(copy: OwnTopic, { partitionCount, sourceTopicId, settings }: CopiedTopic): boolean {
  if (partitionCount > copy.topic.partitions.length || sourceTopicId !== copy.sourceTopicId) return true
  return JSON.stringify(settings) !== JSON.stringify(copy.settings)
}

function* stepsOf(topics: readonly CopiedTopic[]): Generator<CopiedTopic[]> {
  let step: CopiedTopic[] = []
  let partitions = 0
  for (const topic of topics) {
    if (
      step.length > 0 &&
      (step.length === TOPICS_PER_STEP || partitions + topic.partitionCount > PARTITIONS_PER_STEP)
    ) {
      yield step
      step = []
      partitions = 0
    }
    step.push(topic)
    partitions += topic.partitionCount
  }
  if (step.length > 0) yield step
}

function replicationFactorOf(parts: MirrorParts, { replicationFactor }: MirrorSettings): number {
  return replicationFactor > 0 ? replicationFactor : parts.defaultReplicationFactor()
}

function registryTopic({ config }: MirrorParts): string {
  return config.get('moldau.schema.registry.topic') as string
}
