// The steps in which a broker restores a back-up into an empty cluster. Each can be repeated, also by two brokers at once,
// and none but the first is taken unless a restore of the cluster or of one topic is in progress.
// Users, ACLs and quotas that the cluster has stay.

import type { Acl } from '../../protocol/acls.ts'
import { INTERNAL_TOPICS, ResourceType, TRANSACTION_STATE } from '../../protocol/constants.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { topicNameRefusal } from '../../protocol/topic-names.ts'
import type { TimestampMs, Uuid } from '../../protocol/types.ts'
import { STORE_STATE } from '../metadata/feature-state.ts'
import { type MetadataImage, quotaKeyOf } from '../metadata/image.ts'
import { kafkaNodeRefusal } from '../metadata/programs.ts'
import type { MetadataRecord } from '../metadata/records.ts'
import { type ReplicationGoal, replicationGoals } from '../metadata/replication-goals.ts'
import { isSoftDeleted } from '../metadata/soft-deleted-topics.ts'
import { storeDeletionOf } from '../metadata/store-deletions.ts'
import {
  type Restore,
  resourceOf,
  restoredEntry,
  restoredOf,
  restoreEntry,
  restoreOf
} from '../metadata/store-state.ts'
import { type ConfigAlteration, decideIncrementalAlterConfigs } from './configs/configs.ts'
import { type Decision, type Outcome, type Rules, recordFor } from './decision.ts'
import { takeoverRecords } from './deletions/soft-deleted-entries.ts'
import { cancelledStoreDeletion } from './deletions/store-deletions.ts'
import { decideCreateAcls } from './security/acls.ts'
import { decideCreateTopics } from './topics/topics.ts'

/** The keys are in base64. */
export interface RestoredUser {
  readonly name: string
  readonly mechanism: number
  readonly iterations: number
  readonly salt: string
  readonly storedKey: string
  readonly serverKey: string
}

export interface RestoredQuota {
  readonly entity: { entityType: string; entityName: string | null }[]
  readonly key: string
  readonly value: number
}

export interface RestoredEntry {
  readonly partition: number
  readonly name: string
  readonly value: string
}

export interface RestoredTopic {
  readonly name: string
  readonly topicId: Uuid
  readonly partitionCount: number
  readonly replicationFactor: number
  readonly replicationGoal?: ReplicationGoal
  readonly leaderEpoch: number
  readonly settings: Readonly<Record<string, string>>
  /** If it becomes the registry's topic: ids may have been given between its backup snapshot and this time. */
  readonly schemaFailoverMs?: TimestampMs
}

export type RestoreStep =
  | { readonly kind: 'begin'; readonly restore: Omit<Restore, 'sequence'> }
  | { readonly kind: 'settings'; readonly resources: readonly ConfigAlteration[] }
  /** The entries come before their topic, so that no leader ever sees a partition without its entry. */
  | { readonly kind: 'entries'; readonly topicId: Uuid; readonly entries: readonly RestoredEntry[] }
  | { readonly kind: 'topic'; readonly topic: RestoredTopic }
  | { readonly kind: 'quotas'; readonly quotas: readonly RestoredQuota[] }
  | { readonly kind: 'acls'; readonly acls: readonly Acl[] }
  | { readonly kind: 'users'; readonly users: readonly RestoredUser[] }
  | { readonly kind: 'finish'; readonly finishedMs: TimestampMs }

/** The response has a line for each refusal. */
type Taken = Decision<string[]>

const NOTHING: Taken = { records: [], response: [] }
const refuse = (reason: string): Taken => ({ records: [], response: [reason] })
const NAMES_SHOWN = 5

export function decideRestoreStep(image: MetadataImage, step: RestoreStep, rules: Rules): Taken {
  if (step.kind === 'begin') return begin(image, step.restore, rules)
  const restore = restoreOf(image)
  if (restore === null && !isOfCopiedTopic(image, step))
    return restoredOf(image) === null ? refuse('no restore is in progress') : NOTHING
  switch (step.kind) {
    case 'settings': {
      const { records, response } = decideIncrementalAlterConfigs(image, step.resources, false, rules)
      return {
        records,
        response: response.flatMap(each => reasonsOf(each).map(why => `${each.resourceName || 'the cluster'}: ${why}`))
      }
    }
    case 'entries': {
      const { topicId, entries } = step
      const recordOf = ({ partition, name, value }: RestoredEntry) =>
        STORE_STATE.record(image, resourceOf({ topicId, partition }), name, value)
      return image.topicsById.has(topicId) ? NOTHING : { records: entries.map(recordOf), response: [] }
    }
    case 'topic':
      return createTopic(image, step.topic, rules)
    case 'quotas':
      return { records: quotaRecords(image, step.quotas), response: [] }
    case 'acls': {
      const { records, response } = decideCreateAcls(image, step.acls, rules)
      return { records, response: response.flatMap(reasonsOf) }
    }
    case 'users':
      return { records: userRecords(image, step.users), response: [] }
    case 'finish': {
      const restored = { ...restore!, finishedMs: step.finishedMs }
      const records = [restoreEntry.record(image, null), restoredEntry.record(image, restored)]
      return { records, response: [] }
    }
    default:
      return refuse('the active controller does not know this step of a restore; upgrade it')
  }
}

/** A broker that copies one topic from the history first records a deletion, in case that it does not finish. */
function isOfCopiedTopic(image: MetadataImage, step: RestoreStep): boolean {
  const topicId = step.kind === 'entries' ? step.topicId : step.kind === 'topic' ? step.topic.topicId : null
  return (
    topicId !== null && (image.topicsById.has(topicId) || storeDeletionOf(image, topicId)?.notBeforeMs !== undefined)
  )
}

/** Why one topic cannot be restored under this name. */
export function newTopicRefusals(image: MetadataImage, name: string): string[] {
  if (restoreOf(image) !== null) return ['the restore of this cluster is unfinished; repeat it first']
  if (image.topicsByName.has(name) || INTERNAL_TOPICS.has(name))
    return [`topic ${name} exists; choose another name with --as, or add --replace to take its place`]
  const refusal = topicNameRefusal(name)
  return refusal === null ? [] : [refusal]
}

export function hasTopicsOfUsers(image: MetadataImage): boolean {
  return [...image.topicsByName.keys()].some(name => !INTERNAL_TOPICS.has(name))
}

function reasonsOf({ errorCode, errorMessage }: Outcome): string[] {
  return errorCode === ErrorCode.NONE ? [] : [errorMessage ?? `error ${errorCode}`]
}

/** Why this cluster cannot take the back-up at `from`, or null. */
export function restoreRefusal(image: MetadataImage, from: string): string | null {
  const running = restoreOf(image)
  const finished = restoredOf(image)
  if (finished !== null) return `this cluster has already been restored from ${finished.from}`
  if (running !== null)
    return running.from === from
      ? null
      : `a restore from ${running.from} is unfinished; repeat that one, or begin with empty directories`
  const names = [...image.topicsByName.keys()].filter(name => !INTERNAL_TOPICS.has(name)).sort()
  if (names.length > 0) {
    const shown = names.slice(0, NAMES_SHOWN).join(', ') + (names.length > NAMES_SHOWN ? ' and more' : '')
    return `a restore needs a cluster without topics, and this one has ${shown}; stop the clients that create them, and delete them`
  }
  // Its transactional ids would keep producer ids that the restored logs know from other producers.
  if (image.topicsByName.has(TRANSACTION_STATE) && image.nextProducerId > 0)
    return 'transactional producers have used this cluster; stop them, and begin with empty directories'
  return null
}

function begin(image: MetadataImage, wanted: Omit<Restore, 'sequence'>, rules: Rules): Taken {
  const refusal = kafkaNodeRefusal(image, rules.voters) ?? restoreRefusal(image, wanted.from)
  if (refusal !== null) return refuse(refusal)
  const running = restoreOf(image)
  const restore: Restore = {
    ...(running ?? wanted),
    acceptsLosses: wanted.acceptsLosses,
    ...(wanted.cut !== undefined && !hasTopicsOfUsers(image) && { cut: wanted.cut }),
    sequence: (running?.sequence ?? 0) + 1
  }
  const records = [restoreEntry.record(image, restore)]
  const nextProducerId = restore.firstProducerId
  if (nextProducerId > image.nextProducerId)
    records.push(recordFor(image)('ProducerIdsRecord', { brokerId: -1, brokerEpoch: -1, nextProducerId }))
  return { records, response: [] }
}

function createTopic(image: MetadataImage, topic: RestoredTopic, rules: Rules): Taken {
  const { name, topicId, partitionCount, replicationFactor, leaderEpoch } = topic
  if (image.topicsById.has(topicId)) return NOTHING
  if (isSoftDeleted(image, topicId))
    return refuse(`topic ${name} was deleted, and is still retained; undelete or purge it`)
  const advice = restoreOf(image) === null ? 'add --replace' : 'stop the clients that create it, and delete it'
  if (image.topicsByName.has(name)) return refuse(`topic ${name} was created during the restore; ${advice}`)
  const cancelled = cancelledStoreDeletion(image, topicId)
  if (cancelled === null) return refuse(`the objects of topic ${name} are being deleted`)
  const configs = Object.entries(topic.settings).map(([name, value]) => ({ name, value }))
  const topics = [{ name, numPartitions: partitionCount, replicationFactor, assignments: [], configs }]
  const random = { below: (limit: number) => rules.random.below(limit), uuid: () => topicId }
  const { records, response } = decideCreateTopics(image, { topics, validateOnly: false }, { ...rules, random })
  const withEpoch = (each: MetadataRecord): MetadataRecord =>
    each.type === 'PartitionRecord' ? { ...each, record: { ...each.record, leaderEpoch } } : each
  const [reason] = response.flatMap(reasonsOf)
  const goal = topic.replicationGoal ? [replicationGoals.entry(topicId).record(image, topic.replicationGoal)] : []
  const takeover = restoreOf(image) === null ? takeoverRecords(image, topic, leaderEpoch) : []
  return reason === undefined
    ? {
        records: [...takeover, ...records.map(withEpoch), ...goal, ...cancelled, ...failoverRecords(image, topic)],
        response: []
      }
    : refuse(`topic ${name}: ${reason}`)
}

function failoverRecords(image: MetadataImage, { schemaFailoverMs }: RestoredTopic): MetadataRecord[] {
  if (schemaFailoverMs === undefined) return []
  const setting = { name: 'moldau.schema.registry.failover.ms', value: String(schemaFailoverMs) }
  return [recordFor(image)('ConfigRecord', { resourceType: ResourceType.BROKER, resourceName: '', ...setting })]
}

function quotaRecords(image: MetadataImage, quotas: readonly RestoredQuota[]): MetadataRecord[] {
  const missing = quotas.filter(({ entity, key }) => !image.clientQuotas.get(quotaKeyOf(entity))?.values.has(key))
  return missing.map(each => recordFor(image)('ClientQuotaRecord', { ...each, remove: false }))
}

/** A user of this cluster gets no further mechanism either, because that would bring an old password back. */
function userRecords(image: MetadataImage, users: readonly RestoredUser[]): MetadataRecord[] {
  const present = new Set(Array.from(image.scramCredentials.values(), each => each.name))
  const bytes = (text: string): Buffer => Buffer.from(text, 'base64')
  return users
    .filter(each => !present.has(each.name))
    .map(({ salt, storedKey, serverKey, ...user }) => {
      const keys = { salt: bytes(salt), storedKey: bytes(storedKey), serverKey: bytes(serverKey) }
      return recordFor(image)('UserScramCredentialRecord', { ...user, ...keys })
    })
}
