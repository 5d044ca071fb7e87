// One program for each call of the admin client.
import type { AclEntry, Admin } from 'kafkajs'
import type { Program, Stage } from '../stage.ts'
import { GROUP as groupId, TOPIC as topic } from '../witness.ts'

type Call = (admin: Admin) => Promise<unknown>

interface Operation {
  readonly prepare?: Call
  readonly call: Call
  /** Reads what the call has changed. By default, the call is repeated. */
  readonly effect?: Call
}

const SETTINGS = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS'
}
/** Allows a user to read the topic. */
const ACL: AclEntry = {
  resourceType: 2,
  resourceName: topic,
  resourcePatternType: 3,
  principal: 'User:shop',
  host: '*',
  operation: 3,
  permissionType: 3
}
const RESOURCE = { type: 2, name: topic }
const partitions = [{ partition: 0, offset: '2' }]

const connect: Call = admin => admin.connect()
const topics: Call = async admin => (await admin.listTopics()).sort()
const metadata: Call = admin => admin.fetchTopicMetadata({ topics: [topic] })
const ends: Call = admin => admin.fetchTopicOffsets(topic)
const offsets: Call = admin => admin.fetchOffsets({ groupId, topics: [topic] })
const groups: Call = admin => admin.listGroups()
const acls: Call = admin => admin.describeAcls(ACL)
const createAcls: Call = admin => admin.createAcls({ acl: [ACL] })
const configs: Call = admin =>
  admin.describeConfigs({ resources: [{ ...RESOURCE, configNames: ['retention.ms'] }], includeSynonyms: false })

const OPERATIONS: Readonly<Record<string, Operation>> = {
  connect: { call: connect },
  describeCluster: { call: admin => admin.describeCluster() },
  listTopics: { call: topics },
  fetchTopicMetadata: { call: metadata },
  createTopics: { call: admin => admin.createTopics({ topics: [{ topic: 'new' }] }), effect: topics },
  deleteTopics: { call: admin => admin.deleteTopics({ topics: [topic] }), effect: topics },
  createPartitions: {
    call: admin => admin.createPartitions({ topicPartitions: [{ topic, count: 3 }] }),
    effect: metadata
  },
  fetchTopicOffsets: { call: ends },
  fetchTopicOffsetsByTimestamp: { call: admin => admin.fetchTopicOffsetsByTimestamp(topic, 1) },
  deleteTopicRecords: { prepare: ends, call: admin => admin.deleteTopicRecords({ topic, partitions }), effect: ends },
  fetchOffsets: { call: offsets },
  setOffsets: { call: admin => admin.setOffsets({ groupId, topic, partitions }), effect: offsets },
  resetOffsets: { call: admin => admin.resetOffsets({ groupId, topic, earliest: true }), effect: offsets },
  listGroups: { call: groups },
  describeGroups: { call: admin => admin.describeGroups([groupId]) },
  deleteGroups: { call: admin => admin.deleteGroups([groupId]), effect: groups },
  describeConfigs: { call: configs },
  alterConfigs: {
    call: admin =>
      admin.alterConfigs({
        validateOnly: false,
        resources: [{ ...RESOURCE, configEntries: [{ name: 'retention.ms', value: '-1' }] }]
      }),
    effect: configs
  },
  createAcls: { call: createAcls, effect: acls },
  describeAcls: { prepare: createAcls, call: acls },
  deleteAcls: { prepare: createAcls, call: admin => admin.deleteAcls({ filters: [ACL] }), effect: acls },
  alterPartitionReassignments: {
    call: admin =>
      admin.alterPartitionReassignments({ topics: [{ topic, partitionAssignment: [{ partition: 0, replicas: [1] }] }] })
  },
  listPartitionReassignments: { call: admin => admin.listPartitionReassignments({}) }
}

async function administer(stage: Stage, { prepare, call, effect = call }: Operation): Promise<void> {
  await stage.witness.startCoordinator('group')
  for (const name of ['1', '2']) await stage.witness.write(name)
  await stage.witness.commit(1)
  const admin = stage.kafka().admin()
  if (call !== connect) await admin.connect()
  await prepare?.(admin)
  await stage.pause(100)
  let result: unknown
  const hasResolved = await stage.underFault(async () => {
    result = await call(admin)
  })
  await stage.pause(100)
  await stage.afterwards(async () => {
    const state = await effect(admin)
    if (hasResolved) stage.outcome.result = JSON.stringify([result, state])
  })
  await stage.disconnect(admin)
}

export const ADMIN: readonly Program[] = Object.entries(OPERATIONS).map(([name, operation]) => ({
  name: `admin.${name}`,
  // All calls open their connections in the same way.
  targets: name === 'connect' ? /./ : /^(?!ApiVersions)[A-Z]/,
  settings: SETTINGS,
  run: stage => administer(stage, operation)
}))
