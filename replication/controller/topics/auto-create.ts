// Topics that are created automatically: the topics that a client requests in Metadata, and the broker's internal
// topics. An internal topic has at most one replica on each machine, so that a small cluster can use consumer groups,
// and gets the others when machines join. Kafka does not create the internal topics in a cluster that is too small, and
// consumers then wait forever (core/.../AutoTopicCreationManager.scala).
import { CONSUMER_OFFSETS, SHARE_GROUP_STATE, TRANSACTION_STATE } from '../../../protocol/constants.ts'
import type { createTopics } from '../../../protocol/messages/create-topics.ts'
import type { RequestDraft } from '../../../protocol/schema.ts'
import { MIN_ISR } from '../../metadata/min-isr.ts'

/** The fields of CreateTopics. */
export interface Replication {
  readonly replicationFactor: number
  readonly replicationGoal: number
}

export interface InternalTopic extends Replication {
  readonly numPartitions: number
  readonly segmentBytes: number
}

/** The settings of `__consumer_offsets`, `__transaction_state` and `__share_group_state`. */
export interface AutoCreation {
  readonly offsets: InternalTopic
  readonly transactions: StateTopic
  readonly shares: StateTopic
}

interface StateTopic extends InternalTopic {
  /** Null if it is not set. */
  readonly minIsr: number | null
}

type Creatable = RequestDraft<typeof createTopics>['topics']

/** `factor` is the topic's setting, and `machines` includes those that are expected to register. A factor that someone
 *  has set gets no goal if the cluster can reach it, so the creation waits for those machines. */
export function internalReplication(factor: number, isGiven: boolean, machines: number): Replication {
  return { replicationFactor: Math.min(factor, machines), replicationGoal: isGiven && factor <= machines ? 0 : factor }
}

/** Builds the topic entries of a CreateTopics request to the controller. If the controller responds that a topic
 *  already exists, another client has created it concurrently. */
export function autoTopics(names: readonly string[], { offsets, transactions, shares }: AutoCreation): Creatable {
  return names.map(name => {
    if (name === CONSUMER_OFFSETS)
      return internalTopic(name, offsets, { 'compression.type': 'producer', 'cleanup.policy': 'compact' })
    if (name === TRANSACTION_STATE) return internalTopic(name, transactions, transactionSettings(transactions))
    if (name === SHARE_GROUP_STATE) return internalTopic(name, shares, shareStateSettings(shares))
    return { name, numPartitions: -1, replicationFactor: -1, assignments: [], configs: [] }
  })
}

function internalTopic(name: string, topic: InternalTopic, settings: Readonly<Record<string, string>>) {
  const { numPartitions, replicationFactor, replicationGoal, segmentBytes } = topic
  const configs = Object.entries({ ...settings, 'segment.bytes': String(segmentBytes) })
  return {
    name,
    numPartitions,
    replicationFactor,
    replicationGoal,
    assignments: [],
    configs: configs.map(([name, value]) => ({ name, value }))
  }
}

function transactionSettings(topic: StateTopic): Record<string, string> {
  return {
    'compression.type': 'uncompressed',
    'cleanup.policy': 'compact',
    ...minIsrSetting(topic),
    'unclean.leader.election.enable': 'false'
  }
}

/** The share coordinator deletes old records itself, so the topic has neither compaction nor retention. */
function shareStateSettings(topic: StateTopic): Record<string, string> {
  return {
    'compression.type': 'producer',
    'cleanup.policy': 'delete',
    ...minIsrSetting(topic),
    'retention.ms': '-1',
    'retention.bytes': '-1'
  }
}

/** In a small cluster the topic has no value of its own, so that the default rises with its replicas. */
function minIsrSetting({ minIsr, replicationFactor, replicationGoal }: StateTopic): Record<string, string> {
  if (minIsr === null) return replicationFactor >= 3 ? { [MIN_ISR]: '2' } : {}
  return { [MIN_ISR]: String(Math.min(minIsr, Math.max(replicationFactor, replicationGoal))) }
}
