// Deleted topics that can still be undeleted, as entries in the metadata log (feature-state.ts). A topic gets its entries
// in the batch that removes it, and loses them in the batch that creates it again. So no image has a topic that both
// exists and is soft-deleted.
import { type Acl, AclPattern, AclResource, WILDCARD } from '../../protocol/acls.ts'
import type { Deleter, OpenTransaction } from '../../protocol/calls/undelete.ts'
import type { BrokerId, LeaderEpoch, TimestampMs, Uuid } from '../../protocol/types.ts'
import type { MetadataDelta } from './delta.ts'
import { joinValue, UNDELETE_STATE } from './feature-state.ts'
import type { MetadataImage } from './image.ts'
import type { Partition } from './partition.ts'

/** This resource has a SoftDeletedTopic under each topic id, in the order of the deletions. */
export const OF_TOPICS = 'topics'
/** Has an entry under the id of each of the last purged topics, for the brokers that were away. */
export const OF_PURGED = 'purged'
/** Bounds the memory of the entries, which the limit on the metadata does not count. */
export const SOFT_DELETED_PARTITIONS_MAX = 50_000

export const softDeletedTable = UNDELETE_STATE.table<SoftDeletedTopic>(OF_TOPICS)

const DETAILS_PREFIX = 'kept/'
export const detailsResource = (topicId: Uuid): string => DETAILS_PREFIX + topicId
export const pieceName = (piece: number): string => `piece/${piece}`
/** The broker has registered since the deletion, and may have lost records before it closed its logs. */
export const uncleanEntry = (topicId: Uuid, brokerId: BrokerId) =>
  UNDELETE_STATE.entry<true>(detailsResource(topicId), `unclean/${brokerId}`)
/** Whether the producer's first transaction that has ended after the deletion was committed. */
export const outcomeEntry = (topicId: Uuid, producerId: number) =>
  UNDELETE_STATE.entry<boolean>(detailsResource(topicId), `outcome/${producerId}`)
/** The markers that the leaders of an undeleted topic have to write. They stay as long as the topic's records. */
export const endingsResource = (topicId: Uuid): string => `endings/${topicId}`
export const endingEntry = (topicId: Uuid, partition: number, { producerId, firstOffset }: OpenTransaction) =>
  UNDELETE_STATE.entry<boolean>(endingsResource(topicId), `${partition}/${producerId}/${firstOffset}`)

export interface SoftDeletedTopic {
  readonly topicId: Uuid
  readonly name: string
  readonly partitionCount: number
  /** Of partition 0. It tells the deletions of one topic apart, because each undelete raises it. */
  readonly leaderEpoch: LeaderEpoch
  readonly deletedMs: TimestampMs
  /** False while `deletedMs` is from a node that is only a controller, which does not compare its clock with others. */
  readonly isTimeAgreed: boolean
  readonly deletedBy: Deleter
  /** Present if a recovered topic has taken its place. */
  readonly isReplaced?: boolean
}

export type SoftDeletedLayout = Pick<Partition, 'replicas' | 'directories' | 'addingReplicas' | 'removingReplicas'> & {
  /** The replicas that had all committed records. */
  readonly complete: readonly BrokerId[]
}

export interface SoftDeletedDetails {
  readonly settings: readonly (readonly [name: string, value: string])[]
  readonly acls: readonly Acl[]
  /** Many partitions have the same one. */
  readonly layouts: readonly SoftDeletedLayout[]
  readonly partitions: readonly (readonly [
    layout: number,
    leaderEpoch: LeaderEpoch,
    partitionEpoch: number,
    uncleanEpoch: LeaderEpoch
  ])[]
}

export function isSoftDeleted(image: MetadataImage, topicId: Uuid): boolean {
  return softDeletedTable.has(image, topicId)
}

export function existsOrIsSoftDeleted(image: MetadataImage, topicId: Uuid): boolean {
  return image.topicsById.has(topicId) || isSoftDeleted(image, topicId)
}

export function softDeletedTopicOf(image: MetadataImage, topicId: Uuid): SoftDeletedTopic | null {
  return softDeletedTable.entry(topicId).read(image)
}

/** The first deletion comes first. */
export function softDeletedTopics(image: MetadataImage): SoftDeletedTopic[] {
  return [...softDeletedTable.read(image).values()]
}

/** The topic must be soft-deleted. */
export function softDeletedDetailsOf(image: MetadataImage, topicId: Uuid): SoftDeletedDetails {
  return JSON.parse(joinedPieces(image, detailsResource(topicId)))
}

export function joinedPieces(image: MetadataImage, resource: string): string {
  return joinValue(piece => UNDELETE_STATE.texts(image, resource).get(pieceName(piece)) ?? null)
}

/** True for a commit, false for an abort, and null if neither is recorded. */
export function outcomeOf(image: MetadataImage, topicId: Uuid, producerId: number): boolean | null {
  return outcomeEntry(topicId, producerId).read(image)
}

/** Like `outcomeOf`, for a transaction that was open in the log at an undelete. */
export function endingOf(
  image: MetadataImage,
  topicId: Uuid,
  partition: number,
  open: OpenTransaction
): boolean | null {
  return endingEntry(topicId, partition, open).read(image)
}

export function haveSoftDeletedTopicsChanged({ configs }: MetadataDelta): boolean {
  return UNDELETE_STATE.isAmong(configs, OF_TOPICS)
}

export function havePurgesChanged({ configs }: MetadataDelta): boolean {
  return UNDELETE_STATE.isAmong(configs, OF_PURGED)
}

/** The topics that were soft-deleted, and are now undeleted or gone for good. */
export function noLongerSoftDeleted(image: MetadataImage, { configs }: MetadataDelta): Uuid[] {
  return [...UNDELETE_STATE.among(configs, DETAILS_PREFIX)].filter(topicId => !isSoftDeleted(image, topicId))
}

export function aclsOfTopic(image: MetadataImage, name: string): Acl[] {
  return [...image.acls.values()].filter(({ resourceType, patternType, resourceName }) => {
    if (resourceType !== AclResource.TOPIC) return false
    if (patternType === AclPattern.PREFIXED) return name.startsWith(resourceName)
    return resourceName === name || resourceName === WILDCARD
  })
}
