// Topics that are created automatically: the topics that a client requests in Metadata, and the broker's internal
// topics. The replication factor of internal topics is at most the number of machines in the cluster, so that a small
// cluster can use consumer groups. Kafka does not create the internal topics in a cluster that is too small, and
// consumers then wait forever (core/.../AutoTopicCreationManager.scala).
import { CONSUMER_OFFSETS, SHARE_GROUP_STATE, TRANSACTION_STATE } from '../../../protocol/constants.ts'
import type { createTopics } from '../../../protocol/messages/create-topics.ts'
import type { RequestDraft } from '../../../protocol/schema.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { machineCount } from '../partitions/placement.ts'

/** The settings of `__consumer_offsets`, `__transaction_state` and `__share_group_state`. */
export interface AutoCreation {
  readonly offsetsPartitions: number
  readonly offsetsReplicationFactor: number
  readonly offsetsSegmentBytes: number
  readonly transactionPartitions: number
  readonly transactionReplicationFactor: number
  readonly transactionMinIsr: number
  readonly transactionSegmentBytes: number
  readonly sharePartitions: number
  readonly shareReplicationFactor: number
  readonly shareMinIsr: number
  readonly shareSegmentBytes: number
  /** The expected number of machines with brokers, once all brokers have started. */
  readonly expectedMachines: number
}

type Creatable = RequestDraft<typeof createTopics>['topics']

/** Builds the topic entries of a CreateTopics request to the controller. If the controller responds that a topic
 *  already exists, another client has created it concurrently. */
export function autoTopics(image: MetadataImage, names: readonly string[], settings: AutoCreation): Creatable {
  // Also count brokers that are not running. Otherwise, if a group is used while the cluster is still starting,
  // `__consumer_offsets` would be created with one replica and stay that way.
  const machines = Math.max(1, machineCount(image.brokers, image.brokers.keys()), settings.expectedMachines)
  return names.map(name => {
    if (name === CONSUMER_OFFSETS) return offsetsTopic(machines, settings)
    if (name === SHARE_GROUP_STATE) return shareStateTopic(machines, settings)
    return name === TRANSACTION_STATE ? transactionsTopic(machines, settings) : plainTopic(name)
  })
}

function plainTopic(name: string) {
  return { name, numPartitions: -1, replicationFactor: -1, assignments: [], configs: [] }
}

function offsetsTopic(machines: number, settings: AutoCreation) {
  return {
    ...plainTopic(CONSUMER_OFFSETS),
    numPartitions: settings.offsetsPartitions,
    replicationFactor: Math.min(settings.offsetsReplicationFactor, machines),
    configs: [
      { name: 'compression.type', value: 'producer' },
      { name: 'cleanup.policy', value: 'compact' },
      { name: 'segment.bytes', value: String(settings.offsetsSegmentBytes) }
    ]
  }
}

function transactionsTopic(machines: number, settings: AutoCreation) {
  const replicationFactor = Math.min(settings.transactionReplicationFactor, machines)
  return {
    ...plainTopic(TRANSACTION_STATE),
    numPartitions: settings.transactionPartitions,
    replicationFactor,
    configs: [
      { name: 'compression.type', value: 'uncompressed' },
      { name: 'cleanup.policy', value: 'compact' },
      { name: 'min.insync.replicas', value: String(Math.min(settings.transactionMinIsr, replicationFactor)) },
      { name: 'segment.bytes', value: String(settings.transactionSegmentBytes) },
      { name: 'unclean.leader.election.enable', value: 'false' }
    ]
  }
}

/** The share coordinator deletes old records itself, so the topic has neither compaction nor retention. */
function shareStateTopic(machines: number, settings: AutoCreation) {
  const replicationFactor = Math.min(settings.shareReplicationFactor, machines)
  return {
    ...plainTopic(SHARE_GROUP_STATE),
    numPartitions: settings.sharePartitions,
    replicationFactor,
    configs: [
      { name: 'compression.type', value: 'producer' },
      { name: 'cleanup.policy', value: 'delete' },
      { name: 'min.insync.replicas', value: String(Math.min(settings.shareMinIsr, replicationFactor)) },
      { name: 'segment.bytes', value: String(settings.shareSegmentBytes) },
      { name: 'retention.ms', value: '-1' },
      { name: 'retention.bytes', value: '-1' }
    ]
  }
}
