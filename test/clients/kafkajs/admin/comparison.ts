// Calls every method of an admin client, with valid and invalid arguments, and records the results and errors.
import kafkajs, { type Admin } from 'kafkajs'

type Call = {
  [Name in keyof Admin]: Admin[Name] extends (...args: infer Args) => unknown ? [Name, ...Args] : never
}[keyof Admin]

const { TOPIC, BROKER } = kafkajs.ConfigResourceTypes
const ERROR_FIELDS = [
  'name',
  'message',
  'type',
  'code',
  'retriable',
  'topic',
  'partition',
  'cause',
  'errors',
  'groups',
  'partitions'
]

function topicCalls(topic: string, nodeId: number): Call[] {
  const added = `${topic}-added`
  const replicaAssignment = [{ partition: 0, replicas: [nodeId] }]
  return [
    ['describeCluster'],
    ['createTopics', { topics: [{ topic: added }], validateOnly: true, waitForLeaders: false }],
    ['fetchTopicMetadata', { topics: [added] }],
    [
      'createTopics',
      { topics: [{ topic: added, replicaAssignment, configEntries: [{ name: 'retention.ms', value: '5000' }] }] }
    ],
    ['createTopics', { topics: [{ topic }] }],
    ['createTopics', { topics: [{ topic }, { topic: 'a b' }] }],
    ['createTopics', { topics: [{ topic }, { topic }] }],
    ['createTopics', { topics: [] }],
    ['fetchTopicMetadata', { topics: [added] }],
    [
      'describeConfigs',
      { resources: [{ type: TOPIC, name: added, configNames: ['retention.ms'] }], includeSynonyms: true }
    ],
    ['createPartitions', { topicPartitions: [{ topic: added, count: 2, assignments: [[nodeId]] }] }],
    ['createPartitions', { topicPartitions: [{ topic: added, count: 2 }] }],
    ['createPartitions', { topicPartitions: [{ topic: 'absent', count: 2 }] }],
    ['deleteTopics', { topics: [added] }],
    ['deleteTopics', { topics: ['absent'] }],
    ['alterPartitionReassignments', { topics: [{ topic, partitionAssignment: replicaAssignment }] }],
    ['alterPartitionReassignments', { topics: [{ topic, partitionAssignment: [{ partition: 0, replicas: [99] }] }] }],
    ['listPartitionReassignments', {}]
  ]
}

function offsetCalls(topic: string): Call[] {
  const groupId = topic
  return [
    ['fetchTopicOffsets', 'absent'],
    ['fetchTopicOffsetsByTimestamp', topic, 0],
    ['fetchTopicOffsetsByTimestamp', topic, 2 ** 50],
    ['fetchTopicOffsetsByTimestamp', topic],
    ['deleteTopicRecords', { topic, partitions: [{ partition: 0, offset: '1' }] }],
    ['deleteTopicRecords', { topic, partitions: [{ partition: 0, offset: '99' }] }],
    ['deleteTopicRecords', { topic, partitions: [{ partition: 9, offset: '1' }] }],
    ['fetchTopicOffsets', topic],
    ['fetchOffsets', { groupId }],
    ['fetchOffsets', { groupId: 'absent', topics: [topic] }],
    ['fetchOffsets', { groupId, topics: ['absent'] }],
    ['setOffsets', { groupId, topic, partitions: [] }],
    ['resetOffsets', { groupId, topic: 'absent', earliest: true }],
    ['describeGroups', [groupId, 'absent']],
    ['listGroups'],
    ['deleteGroups', []],
    ['deleteGroups', ['absent']],
    ['deleteGroups', [groupId]]
  ]
}

function settingCalls(name: string, nodeId: number): Call[] {
  const acl = {
    resourceType: kafkajs.AclResourceTypes.TRANSACTIONAL_ID,
    resourceName: name,
    resourcePatternType: kafkajs.ResourcePatternTypes.PREFIXED,
    principal: 'User:alice',
    host: '*',
    operation: kafkajs.AclOperationTypes.WRITE,
    permissionType: kafkajs.AclPermissionTypes.ALLOW
  }
  const retention = (value: string) => [{ type: TOPIC, name, configEntries: [{ name: 'retention.ms', value }] }]
  return [
    ['createAcls', { acl: [acl] }],
    ['createAcls', { acl: [{ ...acl, principal: 'alice' }] }],
    ['alterConfigs', { resources: retention('99999999'), validateOnly: false }],
    ['alterConfigs', { resources: retention('88888888'), validateOnly: true }],
    ['alterConfigs', { resources: retention('long'), validateOnly: false }],
    ['describeConfigs', { resources: [{ type: TOPIC, name: 'absent' }], includeSynonyms: false }],
    [
      'describeConfigs',
      {
        resources: [
          { type: TOPIC, name, configNames: [] },
          { type: BROKER, name: `${nodeId}` }
        ],
        includeSynonyms: false
      }
    ],
    ['describeAcls', acl],
    ['deleteAcls', { filters: [acl] }]
  ]
}

/** Needs one broker, a topic with one partition and three records, and a group of the same name with an offset. */
export async function outcomesOf(admin: Admin, topic: string): Promise<unknown[]> {
  const { nodeId } = (await admin.describeCluster()).brokers[0]!
  const outcomes: unknown[] = []
  for (const [name, ...args] of [...topicCalls(topic, nodeId), ...offsetCalls(topic), ...settingCalls(topic, nodeId)]) {
    const outcome = await Reflect.apply(admin[name], undefined, args).catch((error: unknown) => ({ error }))
    outcomes.push(JSON.parse(JSON.stringify({ name, args, outcome }, withErrorFields).replaceAll(topic, 'NAME')))
  }
  return outcomes
}

function withErrorFields(_key: string, value: unknown): unknown {
  return value instanceof Error ? Object.fromEntries(ERROR_FIELDS.map(name => [name, Reflect.get(value, name)])) : value
}
