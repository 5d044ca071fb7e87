// One or more requests for each API that needs permissions. The permissions are written here independently of the broker's table.

import { envelopeOf } from '../../../broker/net/envelopes.ts'
import { AclOperation, AclPermission, AclResource } from '../../../protocol/acls.ts'
import { encodeRequest } from '../../../protocol/frame.ts'
import { addOffsetsToTxn } from '../../../protocol/messages/add-offsets-to-txn.ts'
import { addPartitionsToTxn } from '../../../protocol/messages/add-partitions-to-txn.ts'
import { addRaftVoter } from '../../../protocol/messages/add-raft-voter.ts'
import { allocateProducerIds } from '../../../protocol/messages/allocate-producer-ids.ts'
import { alterClientQuotas } from '../../../protocol/messages/alter-client-quotas.ts'
import { alterConfigs } from '../../../protocol/messages/alter-configs.ts'
import { alterPartition } from '../../../protocol/messages/alter-partition.ts'
import { alterPartitionReassignments } from '../../../protocol/messages/alter-partition-reassignments.ts'
import { alterReplicaLogDirs } from '../../../protocol/messages/alter-replica-log-dirs.ts'
import { alterUserScramCredentials } from '../../../protocol/messages/alter-user-scram-credentials.ts'
import { assignReplicasToDirs } from '../../../protocol/messages/assign-replicas-to-dirs.ts'
import { beginQuorumEpoch } from '../../../protocol/messages/begin-quorum-epoch.ts'
import { brokerHeartbeat } from '../../../protocol/messages/broker-heartbeat.ts'
import { brokerRegistration } from '../../../protocol/messages/broker-registration.ts'
import { controllerRegistration } from '../../../protocol/messages/controller-registration.ts'
import { createAcls } from '../../../protocol/messages/create-acls.ts'
import { createPartitions } from '../../../protocol/messages/create-partitions.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { deleteAcls } from '../../../protocol/messages/delete-acls.ts'
import { deleteGroups } from '../../../protocol/messages/delete-groups.ts'
import { deleteRecords } from '../../../protocol/messages/delete-records.ts'
import { deleteTopics } from '../../../protocol/messages/delete-topics.ts'
import { describeAcls } from '../../../protocol/messages/describe-acls.ts'
import { describeClientQuotas } from '../../../protocol/messages/describe-client-quotas.ts'
import { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import { describeConfigs } from '../../../protocol/messages/describe-configs.ts'
import { describeGroups } from '../../../protocol/messages/describe-groups.ts'
import { describeLogDirs } from '../../../protocol/messages/describe-log-dirs.ts'
import { describeProducers } from '../../../protocol/messages/describe-producers.ts'
import { describeQuorum } from '../../../protocol/messages/describe-quorum.ts'
import { describeTopicPartitions } from '../../../protocol/messages/describe-topic-partitions.ts'
import { describeTransactions } from '../../../protocol/messages/describe-transactions.ts'
import { describeUserScramCredentials } from '../../../protocol/messages/describe-user-scram-credentials.ts'
import { electLeaders } from '../../../protocol/messages/elect-leaders.ts'
import { endQuorumEpoch } from '../../../protocol/messages/end-quorum-epoch.ts'
import { endTxn } from '../../../protocol/messages/end-txn.ts'
import { envelope } from '../../../protocol/messages/envelope.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { fetchSnapshot } from '../../../protocol/messages/fetch-snapshot.ts'
import { findCoordinator } from '../../../protocol/messages/find-coordinator.ts'
import { heartbeat } from '../../../protocol/messages/heartbeat.ts'
import { incrementalAlterConfigs } from '../../../protocol/messages/incremental-alter-configs.ts'
import { initProducerId } from '../../../protocol/messages/init-producer-id.ts'
import { joinGroup } from '../../../protocol/messages/join-group.ts'
import { leaveGroup } from '../../../protocol/messages/leave-group.ts'
import { listConfigResources } from '../../../protocol/messages/list-config-resources.ts'
import { listGroups } from '../../../protocol/messages/list-groups.ts'
import { listOffsets } from '../../../protocol/messages/list-offsets.ts'
import { listPartitionReassignments } from '../../../protocol/messages/list-partition-reassignments.ts'
import { listTransactions } from '../../../protocol/messages/list-transactions.ts'
import { metadata } from '../../../protocol/messages/metadata.ts'
import { offsetCommit } from '../../../protocol/messages/offset-commit.ts'
import { offsetDelete } from '../../../protocol/messages/offset-delete.ts'
import { offsetFetch } from '../../../protocol/messages/offset-fetch.ts'
import { offsetForLeaderEpoch } from '../../../protocol/messages/offset-for-leader-epoch.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { removeRaftVoter } from '../../../protocol/messages/remove-raft-voter.ts'
import { syncGroup } from '../../../protocol/messages/sync-group.ts'
import { txnOffsetCommit } from '../../../protocol/messages/txn-offset-commit.ts'
import { unregisterBroker } from '../../../protocol/messages/unregister-broker.ts'
import { unregisterController } from '../../../protocol/messages/unregister-controller.ts'
import { updateFeatures } from '../../../protocol/messages/update-features.ts'
import { updateRaftVoter } from '../../../protocol/messages/update-raft-voter.ts'
import { vote } from '../../../protocol/messages/vote.ts'
import { writeTxnMarkers } from '../../../protocol/messages/write-txn-markers.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import type { Api } from '../../../protocol/schema.ts'
import type { Uuid } from '../../../protocol/types.ts'
import { ofAssignedGroups } from './group-samples.ts'
import { type Need, NODE, type Sample, sample } from './sample.ts'

const ADMIN: readonly Need[] = ['ALTER CLUSTER']
const PARTITIONS = [{ partitionIndex: 0 }]
const RECORDS = [{ timestamp: Date.now(), key: null, value: Buffer.from('value') }]
const LIST = { isList: true }
const timeoutMs = 10_000

/** The topic, the group and the transactional id are all called `name`. The request that deletes the topic is the last. */
export function samplesOf(name: string, topicId: Uuid): Sample[] {
  return [ofRecords, ofAssignedGroups, ofGroups, ofTransactions, ofSettings, ofCluster, ofNodes, ofTopics].flatMap(
    each => each(name, topicId)
  )
}

function ofRecords(name: string, topicId: Uuid): Sample[] {
  const writing = (records: Buffer) => ({
    acks: -1,
    timeoutMs,
    topicData: [{ name, topicId, partitionData: [{ index: 0, records }] }]
  })
  const transactional = buildBatch({
    records: RECORDS,
    producerId: 999,
    producerEpoch: 0,
    baseSequence: 0,
    transactional: true
  })
  const topics = [{ topic: name, topicId, partitions: [{ partition: 0, partitionMaxBytes: 1000 }] }]
  return [
    sample(produce, ['WRITE TOPIC'], writing(buildBatch({ records: RECORDS }))),
    sample(produce, ['WRITE TRANSACTIONAL_ID', 'WRITE TOPIC'], { ...writing(transactional), transactionalId: name }),
    sample(fetch, ['READ TOPIC'], { topics }, { listeners: ['broker'] }),
    sample(
      fetch,
      ['READ TOPIC'],
      { topics, replicaId: -2, replicaState: { replicaId: -2 } },
      { listeners: ['broker'] }
    ),
    sample(fetch, NODE, { topics, replicaId: 99, replicaState: { replicaId: 99 } }),
    sample(fetch, NODE, { topics }, { listeners: ['controller'] }),
    ...[-1, -2, 99].map(replicaId =>
      sample(listOffsets, ['DESCRIBE TOPIC'], { replicaId, topics: [{ name, partitions: [{ timestamp: -2 }] }] })
    ),
    sample(offsetForLeaderEpoch, ['DESCRIBE TOPIC'], { topics }),
    sample(offsetForLeaderEpoch, NODE, { topics, replicaId: 99 }),
    sample(describeProducers, ['READ TOPIC'], { topics: [{ name, partitionIndexes: [0] }] }),
    sample(deleteRecords, ['DELETE TOPIC'], { topics: [{ name, partitions: [{ offset: 1 }] }], timeoutMs })
  ]
}

function ofGroups(name: string, topicId: Uuid): Sample[] {
  const member = { groupId: name, memberId: 'stranger', protocolType: 'consumer', protocolName: 'range' }
  const topics = [{ name, topicId, partitions: PARTITIONS, partitionIndexes: [0] }]
  const named = { groupId: name, topics }
  const all = { groupId: name, topics: null }
  return [
    sample(findCoordinator, ['DESCRIBE GROUP'], { key: name, coordinatorKeys: [name] }),
    sample(joinGroup, ['READ GROUP'], { ...member, sessionTimeoutMs: 10_000, protocols: [{ name: 'range' }] }),
    sample(syncGroup, ['READ GROUP'], member),
    sample(heartbeat, ['READ GROUP'], member),
    sample(leaveGroup, ['READ GROUP'], { ...member, members: [member] }),
    sample(offsetCommit, ['READ GROUP', 'READ TOPIC'], named),
    sample(offsetCommit, ['READ GROUP', 'READ TOPIC'], { ...named, removeMembers: true }, { versions: [8, 9, 10] }),
    sample(offsetFetch, ['DESCRIBE GROUP', 'DESCRIBE TOPIC'], { ...named, groups: [named] }),
    sample(offsetFetch, ['DESCRIBE GROUP'], { ...all, groups: [all] }, { versions: [2, 7, 8, 10] }),
    sample(describeGroups, ['DESCRIBE GROUP'], {
      groups: [name],
      includeAuthorizedOperations: true,
      includeHistory: true
    }),
    sample(listGroups, ['DESCRIBE GROUP'], {}, LIST),
    sample(listGroups, ['DESCRIBE CLUSTER'], {}, LIST),
    sample(offsetDelete, ['DELETE GROUP', 'READ TOPIC'], named),
    sample(deleteGroups, ['DELETE GROUP'], { groupsNames: [name] })
  ]
}

function ofTransactions(name: string, topicId: Uuid): Sample[] {
  const producer = { transactionalId: name, producerId: 999, groupId: name }
  const added = [{ name, partitions: [0] }]
  const markers = [{ producerId: 998, topics: [{ name, partitionIndexes: [0] }] }]
  const write = 'WRITE TRANSACTIONAL_ID'
  const describe = 'DESCRIBE TRANSACTIONAL_ID'
  const ofProducer = { v3AndBelowTransactionalId: name, v3AndBelowProducerId: 999, v3AndBelowTopics: added }
  return [
    sample(findCoordinator, [describe], { keyType: 1, key: name, coordinatorKeys: [name] }, { versions: [1, 3, 4, 6] }),
    sample(initProducerId, [write], { transactionalId: name, transactionTimeoutMs: timeoutMs }),
    sample(initProducerId, ['WRITE TOPIC'], { transactionalId: null }),
    sample(initProducerId, ['IDEMPOTENT_WRITE CLUSTER'], { transactionalId: null }),
    sample(addPartitionsToTxn, [write, 'WRITE TOPIC'], ofProducer, { versions: [0, 1, 2, 3] }),
    sample(addPartitionsToTxn, NODE, { transactions: [{ ...producer, topics: added }] }, { versions: [4, 5] }),
    sample(addOffsetsToTxn, [write, 'READ GROUP'], producer),
    sample(txnOffsetCommit, [write, 'READ GROUP', 'READ TOPIC'], {
      ...producer,
      topics: [{ name, topicId, partitions: PARTITIONS }]
    }),
    sample(endTxn, [write], producer),
    sample(writeTxnMarkers, NODE, { markers }, { alternative: 'ALTER CLUSTER' }),
    sample(writeTxnMarkers, ADMIN, { markers }, { alternative: 'CLUSTER_ACTION CLUSTER' }),
    sample(describeTransactions, [describe], { transactionalIds: [name] }),
    sample(listTransactions, [describe], {}, LIST)
  ]
}

function ofSettings(name: string): Sample[] {
  const setting = (resourceType: number, resourceName: string, key: string, value: string) => ({
    resources: [{ resourceType, resourceName, configurationKeys: [key], configs: [{ name: key, value }] }]
  })
  const stored = [
    ['TOPIC', setting(2, name, 'retention.ms', '86400000')],
    ['GROUP', setting(32, name, 'consumer.session.timeout.ms', '50000')],
    ['CLUSTER', setting(4, '1', 'log.retention.ms', '86400000')],
    ['CLUSTER', setting(16, name, 'interval.ms', '60000')]
  ] as const
  const level = setting(8, '1', 'root', 'INFO')
  const quota = {
    entity: [{ entityType: 'user', entityName: name }],
    ops: [{ key: 'producer_byte_rate', value: 1000 }]
  }
  return [
    ...stored.flatMap(([kind, request]) => [
      sample(describeConfigs, [`DESCRIBE_CONFIGS ${kind}`], request),
      sample(alterConfigs, [`ALTER_CONFIGS ${kind}`], request),
      sample(incrementalAlterConfigs, [`ALTER_CONFIGS ${kind}`], request)
    ]),
    sample(describeConfigs, ['DESCRIBE_CONFIGS CLUSTER'], level),
    sample(incrementalAlterConfigs, ['ALTER_CONFIGS CLUSTER'], level, { listeners: ['broker'] }),
    sample(incrementalAlterConfigs, NODE, level, { listeners: ['controller'] }),
    sample(listConfigResources, ['DESCRIBE_CONFIGS CLUSTER'], {}),
    sample(describeClientQuotas, ['DESCRIBE_CONFIGS CLUSTER'], {}),
    sample(alterClientQuotas, ['ALTER_CONFIGS CLUSTER'], { entries: [quota] })
  ]
}

function ofCluster(name: string): Sample[] {
  const describe: Need[] = ['DESCRIBE CLUSTER']
  const topics = [{ name, topic: name, partitions: [0], partitionIndexes: [0] }]
  const rule = { operation: AclOperation.READ, permissionType: AclPermission.ALLOW }
  const acl = { ...rule, resourceType: AclResource.TOPIC, resourceName: name, principal: 'User:bob', host: '*' }
  const filter = {
    ...rule,
    resourceTypeFilter: AclResource.TOPIC,
    resourceNameFilter: name,
    principalFilter: 'User:bob',
    hostFilter: null
  }
  const user = { name, mechanism: 1, iterations: 4096, salt: Buffer.alloc(16), saltedPassword: Buffer.alloc(32) }
  return [
    sample(describeCluster, ADMIN, { endpointType: 2 }, { listeners: ['controller'] }),
    sample(describeAcls, describe, filter),
    sample(describeLogDirs, describe, { topics }, { versions: [1, 2], ...LIST }),
    sample(describeLogDirs, describe, { topics }, { versions: [3, 4, 5] }),
    sample(describeQuorum, describe, { topics: [{ topicName: '__cluster_metadata', partitions: PARTITIONS }] }),
    sample(describeUserScramCredentials, describe, { users: [{ name }] }),
    sample(listPartitionReassignments, describe, { topics }),
    sample(createAcls, ADMIN, { creations: [acl] }),
    sample(deleteAcls, ADMIN, { filters: [filter] }),
    sample(alterUserScramCredentials, ADMIN, { upsertions: [user] }),
    sample(alterPartitionReassignments, ADMIN, { topics: [{ name, partitions: PARTITIONS }] }),
    sample(alterReplicaLogDirs, ADMIN, { dirs: [{ path: '/other', topics }] }),
    sample(electLeaders, ADMIN, { topicPartitions: topics }),
    sample(updateFeatures, ADMIN, { featureUpdates: [{ feature: 'transaction.version', maxVersionLevel: 2 }] }),
    sample(addRaftVoter, ADMIN, { voterId: 99 }),
    sample(removeRaftVoter, ADMIN, { voterId: 99 }),
    sample(unregisterBroker, ADMIN, { brokerId: 99 }),
    sample(unregisterController, ADMIN, { controllerId: 99 })
  ]
}

function ofNodes(): Sample[] {
  const inner = Buffer.concat(encodeRequest(unregisterBroker, 0, 1, 'test', { brokerId: 99 })).subarray(4)
  const apis: Api[] = [
    vote,
    beginQuorumEpoch,
    endQuorumEpoch,
    fetchSnapshot,
    updateRaftVoter,
    brokerRegistration,
    brokerHeartbeat,
    controllerRegistration,
    alterPartition,
    assignReplicasToDirs,
    allocateProducerIds
  ]
  return [
    sample(envelope, NODE, envelopeOf(inner, { principal: 'User:admin', clientHost: '127.0.0.1' })),
    ...apis.map(api => sample(api, NODE, { brokerId: 99, controllerId: 99 }))
  ]
}

function ofTopics(name: string, topicId: Uuid): Sample[] {
  const operations = { includeTopicAuthorizedOperations: true, includeClusterAuthorizedOperations: true }
  const creation = { topics: [{ name, numPartitions: 1, replicationFactor: 1 }] }
  const describe: Need[] = ['DESCRIBE TOPIC']
  return [
    sample(metadata, describe, { topics: [{ name }], ...operations }),
    sample(
      metadata,
      describe,
      { topics: [{ name }], ...operations, allowAutoTopicCreation: false },
      { versions: [13] }
    ),
    sample(metadata, describe, { topics: [{ name: null, topicId }] }, { versions: [12, 13] }),
    sample(metadata, describe, version => ({ topics: version === 0 ? [] : null }), LIST),
    sample(describeTopicPartitions, describe, { topics: [{ name }] }),
    sample(describeTopicPartitions, describe, {}, LIST),
    sample(createTopics, ['CREATE TOPIC'], creation),
    sample(createTopics, ['CREATE CLUSTER'], creation, { alternative: 'CLUSTER_ACTION CLUSTER' }),
    sample(createPartitions, ['ALTER TOPIC'], { topics: [{ name, count: 2, assignments: null }], timeoutMs }),
    sample(deleteTopics, ['DELETE TOPIC'], { topics: [{ name }, { topicId }], topicNames: [name], timeoutMs })
  ]
}
