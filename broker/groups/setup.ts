// Creates the group coordinator of this broker, and gives it the logs of the `__consumer_offsets` partitions that the
// broker leads or follows.
import { isStagedName } from '../../protocol/calls/replacement.ts'
import { CONSUMER_OFFSETS } from '../../protocol/constants.ts'
import type { TopicPartition, Uuid } from '../../protocol/types.ts'
import type { MetadataDelta } from '../../replication/metadata/delta.ts'
import type { MetadataImage } from '../../replication/metadata/image.ts'
import type { MetadataCache } from '../../replication/metadata/metadata-cache.ts'
import { takeoverEpochOf } from '../../replication/metadata/replacements.ts'
import {
  haveSoftDeletedTopicsChanged,
  isSoftDeleted,
  noLongerSoftDeleted,
  softDeletedTopics
} from '../../replication/metadata/soft-deleted-topics.ts'
import type { SnapshotCache } from '../../storage/catalog/directory/snapshot-cache.ts'
import type { BrokerConfig } from '../config/config.ts'
import { groupConfigs } from '../config/group-config.ts'
import { roleListenerOf } from '../coordination/partition-logs.ts'
import type { Persister } from '../coordination/share-persister.ts'
import type { Limits } from '../limits/limits.ts'
import type { Partitions } from '../partitions/partitions.ts'
import type { Clock, Random } from '../runtime/clock.ts'
import type { Logger } from '../runtime/logger.ts'
import type { Topics } from './assigned/context.ts'
import { GroupCoordinator } from './coordinator.ts'
import { groupSettings } from './state/settings.ts'
import type { Bounds } from './troubles/facts.ts'

export interface GroupParts {
  readonly config: BrokerConfig
  readonly clock: Clock
  readonly awakeMs: () => number
  readonly random: Random
  readonly logger: Logger
  readonly limits: Limits
  readonly metadata: MetadataCache
  readonly partitions: Partitions
  readonly snapshots: SnapshotCache
  readonly persister: Persister
}

export function coordinateGroups(parts: GroupParts): GroupCoordinator {
  const { config, clock, awakeMs, random, logger, metadata, partitions, snapshots, persister } = parts
  const coordinator = new GroupCoordinator({
    settings: groupSettings(
      key => config.get(key),
      key => config.isGiven(key)
    ),
    surroundings: { broker: config, configOf: groupConfigs(config, metadata), topics: topicsOf(metadata), persister },
    clock,
    awakeMs,
    random,
    logger,
    snapshots,
    limit: parts.limits.groups,
    numPartitions: () => metadata.image.topicsByName.get(CONSUMER_OFFSETS)?.partitions.length ?? 0,
    localBounds: partition => localBounds(partition, parts),
    endFetches: (topic, index) => {
      const found = metadata.image.topicsByName.get(topic)
      if (found !== undefined) partitions.get(found.topicId, index)?.consumers.endWaits()
    }
  })
  partitions.onRolesIn(CONSUMER_OFFSETS, {
    ...roleListenerOf(coordinator),
    forgetTopics: topics => coordinator.forgetTopics(topics)
  })
  // Not queued behind the partitions, because the next request may commit an offset for a new topic of the same name.
  metadata.onChange((image, delta) => {
    if (delta.deletedTopics.size > 0 || haveSoftDeletedTopicsChanged(delta))
      coordinator.moveOffsets(new Map(Array.from(delta.deletedTopics.values(), each => [each.name, each.topicId])))
    if (delta.createdTopics.size > 0) followReusedNames(coordinator, image, delta)
  })
  return coordinator
}

function followReusedNames(coordinator: GroupCoordinator, image: MetadataImage, delta: MetadataDelta): void {
  const undeleted = new Set([...noLongerSoftDeleted(image, delta), ...delta.deletedTopics.keys()])
  const lastDeleted = new Map(softDeletedTopics(image).map(each => [each.name, each.topicId]))
  for (const topicId of delta.createdTopics) {
    const { name } = image.topicsById.get(topicId)!
    const deletedId = lastDeleted.get(name)
    if (isStagedName(name)) continue
    if (takeoverEpochOf(image, topicId) >= 0) coordinator.nameTakenOver(name)
    else if (deletedId !== undefined && !undeleted.has(topicId)) coordinator.topicRecreated(name, deletedId)
  }
}

/** The bounds of this broker's replica of a partition. Null unless it has one that is in sync with a leader. */
export function localBounds(
  { topic, partition }: TopicPartition,
  { metadata, partitions, config }: Pick<GroupParts, 'metadata' | 'partitions' | 'config'>
): Bounds | null {
  const found = metadata.image.topicsByName.get(topic)
  const registered = found?.partitions[partition]
  if (!found || !registered || registered.leader < 0 || !registered.isr.includes(config.nodeId)) return null
  const replica = partitions.get(found.topicId, partition)
  if (replica) return { start: replica.logStartOffset, end: replica.lastStableOffset }
  // A leader opens the log at its first use.
  return registered.leader === config.nodeId ? { start: 0, end: 0 } : null
}

function topicsOf(metadata: MetadataCache): Topics {
  const topics = {
    get byName() {
      return metadata.image.topicsByName
    },
    get byId() {
      return metadata.image.topicsById
    },
    isSoftDeleted: (topicId: Uuid) => isSoftDeleted(metadata.image, topicId),
    hasTakenOverName: (topicId: Uuid) => takeoverEpochOf(metadata.image, topicId) >= 0,
    version: 0,
    namesVersion: 0
  }
  metadata.onChange((_, { createdTopics, deletedTopics, partitions, acls }) => {
    const names = createdTopics.size + deletedTopics.size
    if (names + partitions.size > 0) topics.version++
    if (names + acls.size > 0) topics.namesVersion++
  })
  return topics
}
