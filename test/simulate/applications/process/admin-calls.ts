// The arguments with which a plan calls each method of the admin client.
import type * as Client from '../../../../clients/kafkajs/types.ts'
import { SCRATCH, TOPICS } from '../plan/plan.ts'

export interface AdminCall {
  /** `group` is that of a service, and `n` the number from the step. */
  args(group: string, n: number): unknown[]
  /** True if the call can be refused in a healthy cluster. */
  readonly mayFail?: boolean
  readonly changesOffsets?: boolean
}

type Method = Exclude<keyof Client.ExtendedAdmin, 'disconnect' | 'on' | 'events' | 'logger'>

const TOPIC = TOPICS[0]
const TOPIC_RESOURCE = 2
const RULE = {
  resourceType: 2,
  resourceName: SCRATCH,
  resourcePatternType: 3,
  principal: 'User:a',
  host: '*',
  operation: 3,
  permissionType: 3
}
const settings = () => [
  { type: TOPIC_RESOURCE, name: SCRATCH, configEntries: [{ name: 'retention.ms', value: '86400000' }] }
]
const temporary = (n: number): string => `temporary-${n % 2}`

export const ADMIN_CALLS: Readonly<Record<Method, AdminCall>> = {
  connect: { args: () => [] },
  listTopics: { args: () => [] },
  describeCluster: { args: () => [] },
  listGroups: { args: () => [] },
  describeGroups: { args: group => [[group, 'unknown']] },
  fetchTopicMetadata: { args: () => [{ topics: [TOPIC] }] },
  fetchTopicOffsets: { args: () => [TOPIC] },
  fetchTopicOffsetsByTimestamp: { args: (_, n) => [TOPIC, n] },
  fetchOffsets: { args: group => [{ groupId: group, topics: [TOPIC] }] },
  describeConfigs: { args: () => [{ resources: [{ type: TOPIC_RESOURCE, name: TOPIC }], includeSynonyms: true }] },
  alterConfigs: { args: () => [{ validateOnly: false, resources: settings() }] },
  incrementalAlterConfigs: { args: () => [{ resources: settings() }] },
  createTopics: { args: (_, n) => [{ topics: [{ topic: temporary(n), numPartitions: 1 }] }] },
  createPartitions: { args: (_, n) => [{ topicPartitions: [{ topic: temporary(n), count: 2 }] }], mayFail: true },
  deleteTopics: { args: (_, n) => [{ topics: [temporary(n)] }], mayFail: true },
  deleteTopicRecords: { args: () => [{ topic: SCRATCH, partitions: [{ partition: 0, offset: '-1' }] }] },
  alterPartitionReassignments: {
    args: () => [{ topics: [{ topic: SCRATCH, partitionAssignment: [{ partition: 0, replicas: [1] }] }] }]
  },
  listPartitionReassignments: { args: () => [{ topics: [{ topic: SCRATCH, partitions: [0] }] }] },
  // The brokers have no authorizer.
  createAcls: { args: () => [{ acl: [RULE] }], mayFail: true },
  describeAcls: { args: () => [RULE], mayFail: true },
  deleteAcls: { args: () => [{ filters: [RULE] }], mayFail: true },
  // These need a group without members.
  setOffsets: {
    args: group => [{ groupId: group, topic: TOPIC, partitions: [{ partition: 0, offset: '0' }] }],
    mayFail: true,
    changesOffsets: true
  },
  resetOffsets: {
    args: (group, n) => [{ groupId: group, topic: TOPIC, earliest: n % 2 === 0 }],
    mayFail: true,
    changesOffsets: true
  },
  deleteOffsets: { args: group => [{ groupId: group, topic: TOPIC }], mayFail: true, changesOffsets: true },
  deleteGroups: { args: group => [[group]], mayFail: true, changesOffsets: true }
}
