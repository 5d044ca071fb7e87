// The steps of a mirror (mirrors.ts) that make topics its copies, change them, and promote them.
import type { Mirror, PromotedTopic, Stop, TopicEnds } from '../../../protocol/calls/mirror-description.ts'
import { ResourceType } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { Offset, TimestampMs, Uuid } from '../../../protocol/types.ts'
import { MIRROR_STATE } from '../../metadata/feature-state.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import {
  isPromoted,
  isPromotedName,
  type MirroredTopic,
  mirroredTopicEntry,
  mirroredTopicOf,
  promotedTable,
  stopEntry,
  topicResource,
  writingMirrorOf
} from '../../metadata/mirror-state.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import type { Outcome, Rules } from '../decision.ts'
import { decideCreatePartitions, decideCreateTopics } from '../topics/topics.ts'
import { accept, followSettings, refuse, type Taken } from './mirror-entries.ts'

export interface CopiedTopic extends Omit<MirroredTopic, 'mirror'> {
  readonly name: string
  readonly partitionCount: number
}

/** A value of the metadata log has at most 32,767 bytes. */
const ENDS_CHARACTERS_MAX = 30_000

export function createTopics(
  image: MetadataImage,
  mirror: Mirror,
  wanted: readonly CopiedTopic[],
  { replicationFactor, replicationGoal = 0 }: { readonly replicationFactor: number; readonly replicationGoal?: number },
  rules: Rules
): Taken {
  const isCopied = ({ name }: CopiedTopic): boolean => {
    const topic = image.topicsByName.get(name)
    return topic !== undefined && mirroredTopicOf(image, topic.topicId)?.mirror === mirror.name
  }
  const missing = new Map(
    wanted
      .filter(each => !isCopied(each) && !isPromotedName(image, mirror.name, each.name))
      .map(each => [each.name, each])
  )
  const topics = Array.from(missing.values(), ({ name, partitionCount, settings }) => ({
    name,
    numPartitions: partitionCount,
    replicationFactor,
    replicationGoal,
    assignments: [],
    configs: Object.entries(settings).map(([name, value]) => ({ name, value }))
  }))
  const { records, response } = decideCreateTopics(image, { topics, validateOnly: false }, rules)
  const created = response.filter(each => each.errorCode === ErrorCode.NONE)
  return {
    records: [...created.map(each => topicRecord(image, mirror, each.topicId, missing.get(each.name)!)), ...records],
    response: response.flatMap(each => reasonsOf(each.name, each))
  }
}

export function followTopic(
  image: MetadataImage,
  mirror: Mirror,
  topicId: Uuid,
  wanted: CopiedTopic,
  rules: Rules
): Taken {
  const topic = image.topicsById.get(topicId)
  const entry = mirroredTopicOf(image, topicId)
  if (topic === undefined || entry?.mirror !== mirror.name) return accept([])
  const { name, partitionCount: count, settings } = wanted
  const here = image.configs(ResourceType.TOPIC, name)
  // The source's retention would delete what the copy keeps as an archive.
  const stays = (key: string): boolean =>
    key.startsWith('retention.') && here.has(key) && here.get(key) !== entry.settings[key]
  const resource = { resourceType: ResourceType.TOPIC, resourceName: name }
  const altered = followSettings(image, resource, { before: entry.settings, after: settings, stays }, rules)
  const topics = count > topic.partitions.length ? [{ name, count, assignments: null }] : []
  // New settings may lower min.insync.replicas, so the value in the image must not make replicas eligible to lead.
  const growthRules = altered.records.length > 0 ? { ...rules, minInsyncReplicas: () => 1 } : rules
  const grown = decideCreatePartitions(image, { topics, validateOnly: false, isOfMirror: true }, growthRules)
  const isAltered = altered.response.errorCode === ErrorCode.NONE
  const noted = isAltered ? [topicRecord(image, mirror, topicId, { ...entry, ...wanted })] : []
  return {
    records: [...grown.records, ...altered.records, ...noted],
    response: [...grown.response, altered.response].flatMap(each => reasonsOf(name, each))
  }
}

/** Makes an ordinary topic a copy. Producers may write until its leaders hear of that, so these check the ends. */
export function reverseTopic(
  image: MetadataImage,
  mirror: Mirror,
  topicId: Uuid,
  wanted: CopiedTopic,
  ends: readonly Offset[]
): Taken {
  const topic = image.topicsById.get(topicId)
  if (topic === undefined || writingMirrorOf(image, topicId) !== null || isPromotedName(image, mirror.name, topic.name))
    return accept([])
  const stops = topic.partitions.map((_, partition) => {
    const stop: Stop = {
      reason: 'reversing',
      message: 'its leader cannot reverse a mirror; upgrade it',
      offset: ends[partition] ?? 0,
      isAccepted: false
    }
    return stopEntry(topicId, partition).record(image, stop)
  })
  return accept([...stops, topicRecord(image, mirror, topicId, wanted)])
}

/** After the promotion of the whole mirror, this only records the ends. */
export function promoteTopics(image: MetadataImage, mirror: Mirror, topics: TopicEnds, promotedMs: TimestampMs): Taken {
  const records: MetadataRecord[] = []
  for (const [name, given] of topics) {
    if (isPromotedName(image, mirror.name, name)) continue
    const topicId = image.topicsByName.get(name)?.topicId ?? ''
    const entry = mirroredTopicOf(image, topicId)
    if (entry?.mirror !== mirror.name) return refuse(`mirror ${mirror.name} has no topic ${name}`)
    const ends = JSON.stringify(given).length > ENDS_CHARACTERS_MAX ? null : given
    const promoted: PromotedTopic = { name, topicId, sourceTopicId: entry.sourceTopicId, promotedMs, ends }
    records.push(promotedTable(mirror.name).entry(name).record(image, promoted))
    if (!isPromoted(mirror)) for (const each of MIRROR_STATE.removals(image, topicResource(topicId))) records.push(each)
  }
  return accept(records)
}

function reasonsOf(topic: string, { errorCode, errorMessage }: Outcome): string[] {
  return errorCode === ErrorCode.NONE ? [] : [`topic ${topic}: ${errorMessage}`]
}

function topicRecord(image: MetadataImage, mirror: Mirror, topicId: Uuid, topic: CopiedTopic): MetadataRecord {
  const { sourceTopicId, settings, createdMs = mirror.createdMs, isReversed } = topic
  const entry: MirroredTopic = {
    mirror: mirror.name,
    sourceTopicId,
    settings,
    createdMs,
    ...(isReversed && { isReversed })
  }
  return mirroredTopicEntry(topicId).record(image, entry)
}
