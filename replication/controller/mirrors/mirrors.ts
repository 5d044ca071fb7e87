// The steps by which brokers change mirrors and their topics (../../metadata/mirror-state.ts). Each can be repeated, also by
// two brokers at once. Nothing that comes from the source is taken after the promotion.

import type { Acl } from '../../../protocol/acls.ts'
import type { Mirror, MirrorSettings, Stop, TopicEnds } from '../../../protocol/calls/mirror-description.ts'
import { ResourceType } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { LeaderEpoch, Offset, TimestampMs, Uuid } from '../../../protocol/types.ts'
import { MIRROR_STATE, splitValue } from '../../metadata/feature-state.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import {
  copiedGroupSettings,
  groupsResource,
  groupTable,
  isPromoted,
  type MirroredTopic,
  mirroredTopicOf,
  mirrorOf,
  mirrorsOf,
  mirrorTable,
  OWN_PRODUCER_IDS,
  promotedResource,
  secretsEntry,
  secretsOf,
  stopEntry,
  stopOf,
  topicResource,
  topicsAmong
} from '../../metadata/mirror-state.ts'
import { kafkaNodeRefusal } from '../../metadata/programs.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import { RECORDS_MAX, type Rules, recordFor } from '../decision.ts'
import { protectionRefusal, type SoftDeletion, softDeletionRecords } from '../deletions/soft-deleted-entries.ts'
import { storeDeletionRecords } from '../deletions/store-deletions.ts'
import { decideCreateAcls } from '../security/acls.ts'
import { accept, followSettings, refuse, type Taken } from './mirror-entries.ts'
import { type CopiedTopic, createTopics, followTopic, promoteTopics, reverseTopic } from './mirror-topics.ts'

export interface Login extends Pick<Mirror, 'security'> {
  readonly secrets: string
}

export type MirrorChange =
  | { readonly kind: 'update'; readonly settings: Partial<MirrorSettings>; readonly login: Login | null }
  | {
      readonly kind: 'create-topics'
      readonly topics: readonly CopiedTopic[]
      readonly replicationFactor: number
      readonly replicationGoal?: number
    }
  | { readonly kind: 'follow-topic'; readonly topicId: Uuid; readonly topic: CopiedTopic }
  | { readonly kind: 'acls'; readonly added: readonly (Acl & { id: Uuid })[]; readonly removed: readonly Uuid[] }
  | {
      readonly kind: 'stop'
      readonly topicId: Uuid
      readonly partition: number
      readonly leaderEpoch: LeaderEpoch
      readonly stop: Stop | null
    }
  | { readonly kind: 'accept-losses' }
  | { readonly kind: 'schema-failover'; readonly nowMs: TimestampMs }
  | { readonly kind: 'new-source'; readonly sourceClusterId: string }
  | { readonly kind: 'group-settings'; readonly groupId: string; readonly settings: MirroredTopic['settings'] }
  | {
      readonly kind: 'reverse-topic'
      readonly topicId: Uuid
      readonly topic: CopiedTopic
      readonly ends: readonly Offset[]
    }
  | { readonly kind: 'promote-topics'; readonly topics: TopicEnds; readonly nowMs: TimestampMs }
  | { readonly kind: 'promote'; readonly nowMs: TimestampMs }
  /** With many topics, it has to be repeated until the mirror is gone. */
  | { readonly kind: 'delete'; readonly deletesTopics: boolean; readonly keeping?: SoftDeletion | null }

export type MirrorStep =
  | { readonly kind: 'create'; readonly mirror: Mirror; readonly secrets: string }
  | (MirrorChange & Pick<Mirror, 'name' | 'id'>)

export const MIRRORS_MAX = 64

export function decideMirrorStep(image: MetadataImage, step: MirrorStep, rules: Rules): Taken {
  if (step.kind === 'create') return create(image, step.mirror, step.secrets, rules)
  const mirror = mirrorOf(image, step.name)
  if (mirror?.id !== step.id) return step.kind === 'delete' ? accept([]) : refuse(`there is no mirror ${step.name}`)
  if (step.kind === 'delete') return remove(image, mirror, step, rules)
  if (step.kind === 'promote-topics') return promoteTopics(image, mirror, step.topics, step.nowMs)
  if (isPromoted(mirror)) return step.kind === 'promote' ? accept([]) : refuse(`mirror ${mirror.name} is promoted`)
  const secrets = (sealed: string) => secretsRecords(image, mirror.name, sealed)
  switch (step.kind) {
    case 'update': {
      const settings = { ...mirror.settings, ...step.settings }
      const changed = mirrorRecord(image, { ...mirror, settings, security: (step.login ?? mirror).security })
      return accept(step.login ? [changed, ...secrets(step.login.secrets)] : [changed])
    }
    case 'create-topics':
      return createTopics(image, mirror, step.topics, step, rules)
    case 'follow-topic':
      return followTopic(image, mirror, step.topicId, step.topic, rules)
    case 'reverse-topic':
      return reverseTopic(image, mirror, step.topicId, step.topic, step.ends)
    case 'schema-failover': {
      const setting = { name: 'moldau.schema.registry.failover.ms', value: String(step.nowMs) }
      return accept([
        recordFor(image)('ConfigRecord', { resourceType: ResourceType.BROKER, resourceName: '', ...setting })
      ])
    }
    case 'new-source':
      return accept([mirrorRecord(image, { ...mirror, sourceClusterId: step.sourceClusterId })])
    case 'group-settings':
      return followGroup(image, mirror, step.groupId, step.settings, rules)
    case 'acls':
      return changeAcls(image, step.added, step.removed)
    case 'stop': {
      const { topicId, partition, leaderEpoch, stop } = step
      if (image.partition(topicId, partition)?.leaderEpoch !== leaderEpoch) return refuse('the leader has changed')
      if (mirroredTopicOf(image, topicId)?.mirror !== mirror.name) return refuse('the topic is promoted')
      return accept([stopEntry(topicId, partition).record(image, stop)])
    }
    case 'accept-losses':
      return accept(topicsOf(image, mirror).flatMap(topicId => acceptedStops(image, topicId)))
    case 'promote':
      return accept([mirrorRecord(image, { ...mirror, promotedMs: step.nowMs }), ...secrets('')])
    default:
      return refuse('the active controller does not know this step of a mirror; upgrade it')
  }
}

/** Why the cluster cannot have a further mirror, or null. A node of Apache Kafka would accept writes to their topics. */
export function newMirrorRefusal(image: MetadataImage, voters: Rules['voters']): string | null {
  return (
    kafkaNodeRefusal(image, voters) ??
    (mirrorsOf(image).length < MIRRORS_MAX ? null : `a cluster can have ${MIRRORS_MAX} mirrors`)
  )
}

function create(image: MetadataImage, mirror: Mirror, secrets: string, rules: Rules): Taken {
  const present = mirrorOf(image, mirror.name)
  if (present) return present.id === mirror.id ? accept([]) : refuse(`mirror ${mirror.name} exists already`)
  const refusal = newMirrorRefusal(image, rules.voters)
  if (refusal !== null) return refuse(refusal)
  const records = [mirrorRecord(image, mirror), ...secretsRecords(image, mirror.name, secrets)]
  // The random part keeps the ids apart from those of a source that has had a mirror itself.
  const nextProducerId = OWN_PRODUCER_IDS + rules.random.below(2 ** 16) * 2 ** 30
  if (image.nextProducerId < OWN_PRODUCER_IDS)
    records.push(recordFor(image)('ProducerIdsRecord', { brokerId: -1, brokerEpoch: -1, nextProducerId }))
  return accept(records)
}

/** A value that was set here stays, because the group may be another one of the same name. */
function followGroup(
  image: MetadataImage,
  mirror: Mirror,
  groupId: string,
  after: MirroredTopic['settings'],
  rules: Rules
): Taken {
  const before = copiedGroupSettings(image, mirror.name).get(groupId) ?? {}
  const here = image.configs(ResourceType.GROUP, groupId)
  const stays = (key: string): boolean => here.has(key) && here.get(key) !== before[key]
  const resource = { resourceType: ResourceType.GROUP, resourceName: groupId }
  const { records, response } = followSettings(image, resource, { before, after, stays }, rules)
  if (response.errorCode !== ErrorCode.NONE) return refuse(response.errorMessage ?? '')
  const entry = Object.keys(after).length === 0 ? null : after
  return accept([...records, groupTable(mirror.name).entry(groupId).record(image, entry)])
}

function changeAcls(image: MetadataImage, added: readonly (Acl & { id: Uuid })[], removed: readonly Uuid[]): Taken {
  const missing = added.filter(each => !image.acls.has(each.id))
  // Each record keeps the id that its ACL brings.
  const { records, response } = decideCreateAcls(image, missing, { random: { below: () => 0, uuid: () => '' } })
  const removals = removed
    .filter(id => image.acls.has(id))
    .map(id => recordFor(image)('RemoveAccessControlEntryRecord', { id }))
  const refusals = response.flatMap((each, at) =>
    each.errorCode === ErrorCode.NONE ? [] : `the ACL of ${missing[at]!.principal}: ${each.errorMessage}`
  )
  return { records: [...records, ...removals], response: refusals }
}

function acceptedStops(image: MetadataImage, topicId: Uuid): MetadataRecord[] {
  return (image.topicsById.get(topicId)?.partitions ?? []).flatMap((_, partition) => {
    const stop = stopOf(image, topicId, partition)
    if (stop?.reason !== 'dropped' && stop?.reason !== 'compacted') return []
    return stopEntry(topicId, partition).record(image, { ...stop, isAccepted: true })
  })
}

function remove(
  image: MetadataImage,
  mirror: Mirror,
  { deletesTopics, keeping = null }: MirrorChange & { kind: 'delete' },
  rules: Rules
): Taken {
  const { name } = mirror
  const topicIds = topicsOf(image, mirror)
  if (deletesTopics && isPromoted(mirror))
    return refuse(
      `mirror ${name} is promoted, and its topics are ordinary ones; delete them with 'moldau topic delete'`
    )
  if (deletesTopics && !rules.deleteTopicEnable) return refuse('topics cannot be deleted: delete.topic.enable=false')
  for (const topicId of deletesTopics ? topicIds : []) {
    const protection = protectionRefusal(image, image.topicsById.get(topicId)?.name ?? '')
    if (protection !== null) return refuse(protection)
  }
  if (!deletesTopics && !isPromoted(mirror) && topicIds.length > 0)
    return refuse(`mirror ${name} has topics; promote it first to keep them, or add --with-topics to delete them`)
  const records: MetadataRecord[] = []
  const upTo = (count: number): Taken => {
    const deleted = deletesTopics ? topicIds.slice(0, count).flatMap(each => image.topicsById.get(each) ?? []) : []
    return accept(softDeletionRecords(image, deleted, keeping, rules.voters).concat(records))
  }
  for (const [count, topicId] of topicIds.entries()) {
    if (records.length > RECORDS_MAX) return upTo(count)
    if (deletesTopics)
      records.push(
        recordFor(image)('RemoveTopicRecord', { topicId }),
        ...storeDeletionRecords(image, { topicId, name: image.topicsById.get(topicId)?.name ?? '' })
      )
    for (const each of MIRROR_STATE.removals(image, topicResource(topicId))) records.push(each)
  }
  for (const resource of [promotedResource(name), groupsResource(name)]) {
    for (const key of MIRROR_STATE.texts(image, resource).keys()) {
      if (records.length > RECORDS_MAX) return accept(records)
      records.push(MIRROR_STATE.record(image, resource, key, null))
    }
  }
  records.push(...secretsRecords(image, name, ''), mirrorTable.entry(name).record(image, null))
  return upTo(topicIds.length)
}

function topicsOf(image: MetadataImage, { name }: Mirror): Uuid[] {
  return [...topicsAmong(image.configResources())].filter(topicId => mirroredTopicOf(image, topicId)?.mirror === name)
}

function mirrorRecord(image: MetadataImage, mirror: Mirror): MetadataRecord {
  return mirrorTable.entry(mirror.name).record(image, mirror)
}

/** Replaces all pieces. */
function secretsRecords(image: MetadataImage, mirror: string, sealed: string): MetadataRecord[] {
  const pieces = splitValue(sealed)
  const length = Math.max(pieces.length, splitValue(secretsOf(image, mirror) ?? '').length)
  return Array.from({ length }, (_, at) => secretsEntry(mirror, at).record(image, pieces[at] ?? null))
}
