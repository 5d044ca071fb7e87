// The document with the metadata of a cluster. It has nothing that belongs to single brokers or to
// the store, and no secret except the salted keys of SCRAM users.

import type { Acl } from '../../../../protocol/acls.ts'
import { INTERNAL_TOPICS, ResourceType } from '../../../../protocol/constants.ts'
import type { Offset, Uuid } from '../../../../protocol/types.ts'
import { CLUSTER_ID, clusterIdOf } from '../../../../replication/controller/activation.ts'
import type { RestoredQuota, RestoredUser } from '../../../../replication/controller/restore.ts'
import type { MetadataImage } from '../../../../replication/metadata/image.ts'
import type { Topic } from '../../../../replication/metadata/partition.ts'
import { goalOf, type ReplicationGoal } from '../../../../replication/metadata/replication-goals.ts'
import { storeDeletions } from '../../../../replication/metadata/store-deletions.ts'
import { partitionsAmong } from '../../../../replication/metadata/store-state.ts'
import { type BrokerTexts, inheritedText } from '../../../config/log-settings.ts'
import { settingOf } from '../../../config/settings/table.ts'
import { inSlices } from '../../../runtime/slices.ts'
import { type Protections, protectionsOf } from '../../../security/protections.ts'
import { ownerOf } from '../../tiering/access/claims.ts'
import { coverageOf } from '../coverage.ts'
import type { BackupParts } from '../parts.ts'
import { entryOf, type Kind } from './folders.ts'

export const CLUSTER = 'cluster'

export type Settings = Readonly<Record<string, string>>
/** Of the entry that describes a partition's segments. */
export type Bounds = readonly [sequence: number, startOffset: Offset, endOffset: Offset]

export interface SavedTopic {
  readonly name: string
  readonly topicId: Uuid
  readonly partitionCount: number
  readonly replicationFactor: number
  /** Only if the topic gets more replicas when machines join. */
  readonly replicationGoal?: ReplicationGoal
  /** The highest of its partitions. */
  readonly leaderEpoch: number
  readonly settings: Settings
  /** Where its records are. Releases up to 0.3.0 leave that to the settings. */
  readonly kind?: Kind | null
  /** For each partition; empty if none has an entry. */
  readonly bounds: Readonly<Record<Kind, readonly Bounds[]>>
}

export interface SavedResource {
  readonly resourceType: number
  readonly resourceName: string
  readonly settings: Settings
}

export interface SavedCluster {
  readonly clusterId: string
  /** Of the cluster's claim. Absent in releases up to 0.3.0. */
  readonly writer?: string
  readonly nextProducerId: number
  /** What the topics inherited for DECIDING_SETTINGS. */
  readonly defaults: Settings
  readonly topics: readonly SavedTopic[]
  /** Deleted topics whose objects may still exist. */
  readonly deletedTopicIds: readonly Uuid[]
  /** Their names, by which a restored cluster can purge them. */
  readonly deletedNames?: Readonly<Record<Uuid, string>>
  /** The settings of all brokers together, of groups, and of client metrics. */
  readonly resources: readonly SavedResource[]
  readonly users: readonly RestoredUser[]
  readonly acls: readonly Acl[]
  readonly quotas: readonly RestoredQuota[]
  /** Absent in releases up to 0.7.0. */
  readonly protections?: Protections
}

/** They decide which records a topic keeps, so a cluster with other defaults must not change them. */
export const DECIDING_SETTINGS = ['cleanup.policy', 'retention.ms', 'retention.bytes', 'delete.retention.ms'] as const

const OF_THESE_NODES =
  /^(listener|advertised\.|ssl\.|sasl\.|principal\.|cordoned\.|moldau\.remote\.store|moldau\.schema\.registry\.failover)|\.throttled\.|^max\.connections\.per\.ip\.overrides$/

/** Has at least the changes from before the call. The topics are read over several turns of the event loop. A
 *  snapshot needs no bounds, because it has the entries themselves. */
export async function savedCluster(
  o: Pick<BackupParts, 'metadata' | 'config' | 'clock'>,
  { withBounds = true } = {}
): Promise<SavedCluster> {
  const { metadata, clock } = o
  const broker: BrokerTexts = key => o.config.textOf(key)
  const topics: SavedTopic[] = []
  await inSlices(clock, [...metadata.image.topicsById.keys()], topicId => {
    const topic = metadata.image.topicsById.get(topicId)
    if (topic && !INTERNAL_TOPICS.has(topic.name))
      topics.push({ ...savedTopic(metadata.image, topic, withBounds), kind: coverageOf(o, topic.name).kind })
  })
  const { image } = metadata
  const withEntries = new Set(Array.from(partitionsAmong(image.configResources()), each => each.topicId))
  for (const [topicId] of storeDeletions(image)) withEntries.add(topicId)
  return {
    clusterId: clusterIdOf(image) ?? '',
    writer: ownerOf(image).writer,
    nextProducerId: image.nextProducerId,
    defaults: Object.fromEntries(DECIDING_SETTINGS.map(key => [key, inheritedText(key, broker) ?? ''])),
    topics,
    deletedTopicIds: [...withEntries].filter(topicId => !image.topicsById.has(topicId)),
    deletedNames: Object.fromEntries(Array.from(storeDeletions(image), ([topicId, { name }]) => [topicId, name])),
    resources: savedResources(image),
    users: Array.from(image.scramCredentials.values(), ({ name, mechanism, iterations, ...keys }) => ({
      name,
      mechanism,
      iterations,
      salt: keys.salt.toString('base64'),
      storedKey: keys.storedKey.toString('base64'),
      serverKey: keys.serverKey.toString('base64')
    })),
    acls: Array.from(image.acls.values(), ({ id: _, ...acl }) => acl),
    quotas: [...image.clientQuotas.values()].flatMap(({ entity, values }) =>
      Array.from(values, ([key, value]) => ({ entity, key, value }))
    ),
    protections: protectionsOf(o.config)
  }
}

/** Whether the cluster with this metadata has written the document. */
export function isWrittenBy({ writer, clusterId }: SavedCluster, image: MetadataImage): boolean {
  const owner = ownerOf(image)
  return writer === undefined ? owner.claim !== null && clusterId === clusterIdOf(image) : writer === owner.writer
}

function savedTopic(image: MetadataImage, { name, topicId, partitions }: Topic, withBounds: boolean): SavedTopic {
  const boundsOf = (kind: Kind): Bounds[] => {
    if (!withBounds) return []
    const entries = partitions.map((_, partition) => entryOf(image, kind, { topicId, partition }))
    if (entries.every(each => each.sequence === 0)) return []
    return entries.map(each => [each.sequence, each.startOffset, each.endOffset])
  }
  const settings = [...image.configs(ResourceType.TOPIC, name)].filter(([key]) => !OF_THESE_NODES.test(key))
  const replicationGoal = goalOf(image, topicId)
  return {
    name,
    topicId,
    partitionCount: partitions.length,
    ...(replicationGoal !== null && { replicationGoal }),
    replicationFactor: partitions.reduce(
      (max, each) => Math.max(max, each.replicas.length - each.removingReplicas.length),
      1
    ),
    leaderEpoch: partitions.reduce((max, each) => Math.max(max, each.leaderEpoch), 0),
    settings: Object.fromEntries(settings),
    bounds: { tiered: boundsOf('tiered'), compacted: boundsOf('compacted') }
  }
}

function savedResources(image: MetadataImage): SavedResource[] {
  return [...image.configResources()].flatMap(({ resourceType, resourceName }) => {
    const isOfCluster = resourceType === ResourceType.BROKER && resourceName === ''
    if (!isOfCluster && resourceType !== ResourceType.GROUP && resourceType !== ResourceType.CLIENT_METRICS) return []
    const settings = [...image.configs(resourceType, resourceName)].filter(([key]) => !isOfCluster || isPortable(key))
    return settings.length === 0 ? [] : { resourceType, resourceName, settings: Object.fromEntries(settings) }
  })
}

/** An unknown setting may be a secret. */
function isPortable(key: string): boolean {
  const setting = settingOf('broker', key)
  return setting !== undefined && setting.type !== 'password' && key !== CLUSTER_ID && !OF_THESE_NODES.test(key)
}
