// The records that begin and end the soft deletion of a topic (../../metadata/soft-deleted-topics.ts).
import { isStagedName } from '../../../protocol/calls/replacement.ts'
import { INTERNAL_TOPICS, ResourceType } from '../../../protocol/constants.ts'
import type { BrokerId, LeaderEpoch, Uuid } from '../../../protocol/types.ts'
import { splitValue, UNDELETE_STATE } from '../../metadata/feature-state.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import type { Topic } from '../../metadata/partition.ts'
import { kafkaNodeRefusal } from '../../metadata/programs.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import { nameReusedEntry, PAUSED_READS, stagingResource, takeoverEntry } from '../../metadata/replacements.ts'
import {
  aclsOfTopic,
  detailsResource,
  endingsResource,
  isSoftDeleted,
  OF_TOPICS,
  pieceName,
  SOFT_DELETED_PARTITIONS_MAX,
  type SoftDeletedDetails,
  type SoftDeletedLayout,
  type SoftDeletedTopic,
  softDeletedTopics,
  uncleanEntry
} from '../../metadata/soft-deleted-topics.ts'

const PROTECTION = 'moldau.deletion.protection'
/** The entries of one request must fit into one batch. */
const REQUEST_LENGTH_MAX = 4_000_000

export interface SoftDeletion
  extends Pick<SoftDeletedTopic, 'deletedMs' | 'isTimeAgreed' | 'deletedBy' | 'isReplaced'> {
  readonly topicsMax: number
}

export function protectionRefusal(image: MetadataImage, name: string): string | null {
  if (image.configs(ResourceType.TOPIC, name).get(PROTECTION)?.trim().toLowerCase() !== 'true') return null
  return `${PROTECTION} forbids the deletion; to allow it: moldau topic alter ${name} --unset ${PROTECTION}`
}

/** A setting that the next active controller ignores would protect nothing. */
export function protectionSettingRefusal(
  image: MetadataImage,
  changes: ReadonlyMap<string, string | null>,
  voters: readonly BrokerId[]
): string | null {
  const refusal = changes.get(PROTECTION) ? kafkaNodeRefusal(image, voters) : null
  return refusal && `${PROTECTION}: ${refusal}`
}

/** For the batch that removes these topics. With a `softDeletion` of null, none of them is kept. */
export function softDeletionRecords(
  image: MetadataImage,
  topics: readonly Topic[],
  softDeletion: SoftDeletion | null,
  voters: readonly BrokerId[]
): MetadataRecord[] {
  if (softDeletion === null || kafkaNodeRefusal(image, voters) !== null)
    return topics.flatMap(each => droppingRecords(image, each.topicId))
  const { topicsMax, ...deletion } = softDeletion
  let count = 0
  let length = 0
  return topics.flatMap(topic => {
    const { name, topicId, partitions } = topic
    if (count >= topicsMax || INTERNAL_TOPICS.has(name) || partitions.length > SOFT_DELETED_PARTITIONS_MAX)
      return droppingRecords(image, topicId)
    const softDeleted: SoftDeletedTopic = {
      topicId,
      name,
      partitionCount: partitions.length,
      leaderEpoch: partitions[0]?.leaderEpoch ?? 0,
      ...deletion
    }
    const summary = asciiJson(softDeleted)
    const details = asciiJson(detailsOf(image, topic))
    if (length + summary.length + details.length > REQUEST_LENGTH_MAX) return droppingRecords(image, topicId)
    count++
    length += summary.length + details.length
    return [
      ...pieceRecords(image, detailsResource(topicId), details),
      UNDELETE_STATE.record(image, OF_TOPICS, topicId, summary)
    ]
  })
}

/** The text must be ASCII. */
export function pieceRecords(image: MetadataImage, resource: string, text: string): MetadataRecord[] {
  return splitValue(text).map((piece, at) => UNDELETE_STATE.record(image, resource, pieceName(at), piece))
}

/** For the batch that removes these topics: marks the soft-deleted topics whose names they have had. */
export function reusedNameRecords(image: MetadataImage, topics: readonly Topic[]): MetadataRecord[] {
  const names = new Set(topics.map(each => each.name))
  return softDeletedTopics(image)
    .filter(each => names.has(each.name))
    .map(each => nameReusedEntry(each.topicId))
    .filter(entry => entry.read(image) === null)
    .map(entry => entry.record(image, true))
}

/** For the batch that gives a topic with records a name under which clients may have used another topic. All its
 *  partitions must begin `leaderEpoch`. */
export function takeoverRecords(
  image: MetadataImage,
  { topicId, name }: Pick<Topic, 'topicId' | 'name'>,
  leaderEpoch: LeaderEpoch
): MetadataRecord[] {
  if (isStagedName(name)) return []
  return [
    takeoverEntry(topicId).record(image, leaderEpoch),
    UNDELETE_STATE.record(image, PAUSED_READS, topicId, String(leaderEpoch))
  ]
}

/** Each character takes one byte, and the text can be cut anywhere. */
function asciiJson(value: unknown): string {
  return JSON.stringify(value).replace(/[^ -~]/g, each => `\\u${each.charCodeAt(0).toString(16).padStart(4, '0')}`)
}

function detailsOf(image: MetadataImage, topic: Topic): SoftDeletedDetails {
  const layouts: SoftDeletedLayout[] = []
  const positions = new Map<string, number>()
  const partitions = topic.partitions.map(each => {
    const { replicas, directories, addingReplicas, removingReplicas, isr, elr } = each
    const complete = replicas.filter(id => isr.includes(id) || elr.includes(id))
    const layout = { replicas, directories, addingReplicas, removingReplicas, complete }
    const key = JSON.stringify(layout)
    if (!positions.has(key)) positions.set(key, layouts.push(layout) - 1)
    return [positions.get(key)!, each.leaderEpoch, each.partitionEpoch, each.uncleanEpoch] as const
  })
  const settings = [...image.configs(ResourceType.TOPIC, topic.name)]
  return { settings, acls: aclsOfTopic(image, topic.name), layouts, partitions }
}

/** Removes all entries of a topic. Unless the same batch creates it, the brokers then delete its files. */
export function droppingRecords(image: MetadataImage, topicId: Uuid): MetadataRecord[] {
  const resources = [detailsResource(topicId), endingsResource(topicId), stagingResource(topicId)]
  const removals = resources.flatMap(each => UNDELETE_STATE.removals(image, each))
  return isSoftDeleted(image, topicId)
    ? [UNDELETE_STATE.record(image, OF_TOPICS, topicId, null), ...removals]
    : removals
}

/** For the registration of a node of Kafka, whose snapshots would lack the entries. */
export function droppedSoftDeletedEntries(image: MetadataImage): MetadataRecord[] {
  return UNDELETE_STATE.allRemovals(image)
}

/** For the registration of a broker that may have lost acknowledged records. */
export function uncleanReturnRecords(image: MetadataImage, brokerId: BrokerId): MetadataRecord[] {
  return Array.from(UNDELETE_STATE.texts(image, OF_TOPICS).keys(), topicId => uncleanEntry(topicId, brokerId))
    .filter(entry => entry.read(image) === null)
    .map(entry => entry.record(image, true))
}
