// The rights that each API needs (KafkaApis.scala, ControllerApis.scala). A row names the rights, and the guard that
// applies them to the parts of a request. With an authorizer, an API without a row is refused.

import { CLUSTER_NAME, type Operation, type ResourceKind } from '../../protocol/acls.ts'
import type { deleteShareGroupState } from '../../protocol/messages/delete-share-group-state.ts'
import type { heartbeat } from '../../protocol/messages/heartbeat.ts'
import type { Api } from '../../protocol/schema.ts'
import { type Guard, type Right, wholeRequest } from './base/check.ts'
import type { Refuse } from './base/handler.ts'
import {
  guardAlterConfigs,
  guardDescribeCluster,
  guardDescribeConfigs,
  guardEnvelope,
  guardIncrementalConfigs,
  refuseLogDirMoves,
  refuseQuotaList,
  refuseReassignmentList,
  refuseReassignments,
  refuseUserList
} from './cluster/rights.ts'
import { guardConsumerGroupDescribe, guardConsumerGroupHeartbeat } from './groups/consumer-groups-rights.ts'
import {
  guardDeleteGroups,
  guardDescribeGroups,
  guardFindCoordinator,
  guardJoinGroup,
  guardListGroups,
  guardOffsetCommit,
  guardOffsetDelete,
  guardOffsetFetch
} from './groups/rights.ts'
import { guardStreamsGroupDescribe, guardStreamsGroupHeartbeat } from './groups/streams-groups-rights.ts'
import {
  guardDeleteRecords,
  guardDescribeProducers,
  guardEpochOffsets,
  guardFetch,
  guardListOffsets,
  guardProduce
} from './records/rights.ts'
import {
  guardAlterShareOffsets,
  guardDeleteShareOffsets,
  guardDescribeShareOffsets,
  guardShareGroupDescribe,
  guardShareGroupHeartbeat
} from './shares/rights.ts'
import { refuseShareState } from './shares/share-group-state.ts'
import { guardShareAcknowledge, guardShareFetch } from './shares/share-records-rights.ts'
import {
  guardCreatePartitions,
  guardCreateTopics,
  guardDeleteTopics,
  guardMetadata,
  guardTopicPartitions
} from './topics/rights.ts'
import {
  guardAddOffsets,
  guardAddPartitions,
  guardDescribeTransactions,
  guardEndTxn,
  guardInitProducerId,
  guardListTransactions,
  guardMarkers,
  guardTxnOffsetCommit
} from './transactions/rights.ts'

export interface Row {
  /** Null if the API needs no guard: every request goes straight to the handler. */
  readonly guard: Guard<Api, string> | null
  readonly rights: Readonly<Record<string, Right>>
}

function row<A extends Api, Key extends string>(guard: Guard<A, Key>, rights: Record<NoInfer<Key>, Right>): Row {
  return { guard: guard as unknown as Guard<Api, string>, rights }
}

function on(kind: ResourceKind, operation: Operation, note = ''): Right {
  return { kind, operation, note }
}

function onCluster<A extends Api>(operation: Operation, respond?: Refuse<A>): Row {
  const guard = wholeRequest('cluster', () => CLUSTER_NAME, respond)
  return row(guard, { cluster: on('CLUSTER', operation) })
}

function onConfigs(operation: Operation) {
  return {
    topic: on('TOPIC', operation, 'for a topic'),
    group: on('GROUP', operation, 'for a group'),
    cluster: on('CLUSTER', operation, 'for brokers, log levels and client metrics')
  }
}

const OPEN: Row = { guard: null, rights: {} }
const OF_NODES = onCluster('CLUSTER_ACTION')
const OF_SHARE_STATE = onCluster<typeof deleteShareGroupState>('CLUSTER_ACTION', refuseShareState)
const OF_MEMBERS = row(
  wholeRequest<typeof heartbeat, 'group'>('group', each => each.groupId),
  { group: on('GROUP', 'READ') }
)
const LISTED = 'to see it in the response'

/** The key is the name of the API. */
export const RIGHTS: Readonly<Record<string, Row>> = {
  Produce: row(guardProduce, {
    topic: on('TOPIC', 'WRITE'),
    transaction: on('TRANSACTIONAL_ID', 'WRITE', 'in a transaction')
  }),
  Fetch: row(guardFetch, {
    topic: on('TOPIC', 'READ', 'for consumers'),
    node: on('CLUSTER', 'CLUSTER_ACTION', 'for followers, and on a controller listener')
  }),
  ListOffsets: row(guardListOffsets, {
    topic: on('TOPIC', 'DESCRIBE'),
    group: on('GROUP', 'DESCRIBE', 'to see the state of a share group')
  }),
  OffsetForLeaderEpoch: row(guardEpochOffsets, {
    topic: on('TOPIC', 'DESCRIBE'),
    node: on('CLUSTER', 'CLUSTER_ACTION', 'as an alternative')
  }),
  DeleteRecords: row(guardDeleteRecords, { topic: on('TOPIC', 'DELETE') }),
  DescribeProducers: row(guardDescribeProducers, { topic: on('TOPIC', 'READ') }),

  Metadata: row(guardMetadata, {
    topic: on('TOPIC', 'DESCRIBE'),
    create: on('TOPIC', 'CREATE', 'to create it on first use'),
    createAny: on('CLUSTER', 'CREATE', 'to create any topic on first use')
  }),
  DescribeTopicPartitions: row(guardTopicPartitions, { topic: on('TOPIC', 'DESCRIBE') }),
  CreateTopics: row(guardCreateTopics, {
    topic: on('TOPIC', 'CREATE'),
    any: on('CLUSTER', 'CREATE', 'as an alternative'),
    node: on('CLUSTER', 'CLUSTER_ACTION', 'as an alternative on a controller listener'),
    configs: on('TOPIC', 'DESCRIBE_CONFIGS', 'to see its settings in the response')
  }),
  CreatePartitions: row(guardCreatePartitions, { topic: on('TOPIC', 'ALTER') }),
  DeleteTopics: row(guardDeleteTopics, {
    topic: on('TOPIC', 'DELETE'),
    describe: on('TOPIC', 'DESCRIBE', 'to delete it by name'),
    any: on('CLUSTER', 'DELETE', 'as an alternative to both')
  }),

  FindCoordinator: row(guardFindCoordinator, {
    group: on('GROUP', 'DESCRIBE', 'for a group'),
    transaction: on('TRANSACTIONAL_ID', 'DESCRIBE', 'for a transaction'),
    node: on('CLUSTER', 'CLUSTER_ACTION', 'for a share partition')
  }),
  JoinGroup: row(guardJoinGroup, { group: on('GROUP', 'READ') }),
  SyncGroup: OF_MEMBERS,
  Heartbeat: OF_MEMBERS,
  LeaveGroup: OF_MEMBERS,
  OffsetCommit: row(guardOffsetCommit, { group: on('GROUP', 'READ'), topic: on('TOPIC', 'READ') }),
  OffsetFetch: row(guardOffsetFetch, { group: on('GROUP', 'DESCRIBE'), topic: on('TOPIC', 'DESCRIBE') }),
  OffsetDelete: row(guardOffsetDelete, { group: on('GROUP', 'DELETE'), topic: on('TOPIC', 'READ') }),
  DescribeGroups: row(guardDescribeGroups, { group: on('GROUP', 'DESCRIBE') }),
  ListGroups: row(guardListGroups, {
    group: on('GROUP', 'DESCRIBE', LISTED),
    all: on('CLUSTER', 'DESCRIBE', 'to see all groups')
  }),
  DeleteGroups: row(guardDeleteGroups, { group: on('GROUP', 'DELETE') }),

  ShareGroupHeartbeat: row(guardShareGroupHeartbeat, { group: on('GROUP', 'READ'), topic: on('TOPIC', 'DESCRIBE') }),
  ShareGroupDescribe: row(guardShareGroupDescribe, { group: on('GROUP', 'DESCRIBE'), topic: on('TOPIC', 'DESCRIBE') }),
  DescribeShareGroupOffsets: row(guardDescribeShareOffsets, {
    group: on('GROUP', 'DESCRIBE'),
    topic: on('TOPIC', 'DESCRIBE')
  }),
  AlterShareGroupOffsets: row(guardAlterShareOffsets, { group: on('GROUP', 'READ'), topic: on('TOPIC', 'READ') }),
  DeleteShareGroupOffsets: row(guardDeleteShareOffsets, { group: on('GROUP', 'DELETE'), topic: on('TOPIC', 'READ') }),
  ShareFetch: row(guardShareFetch, { group: on('GROUP', 'READ'), topic: on('TOPIC', 'READ') }),
  ShareAcknowledge: row(guardShareAcknowledge, { group: on('GROUP', 'READ'), topic: on('TOPIC', 'READ') }),
  ConsumerGroupHeartbeat: row(guardConsumerGroupHeartbeat, {
    group: on('GROUP', 'READ'),
    topic: on('TOPIC', 'DESCRIBE')
  }),
  ConsumerGroupDescribe: row(guardConsumerGroupDescribe, {
    group: on('GROUP', 'DESCRIBE'),
    topic: on('TOPIC', 'DESCRIBE')
  }),
  StreamsGroupHeartbeat: row(guardStreamsGroupHeartbeat, {
    group: on('GROUP', 'READ'),
    topic: on('TOPIC', 'DESCRIBE')
  }),
  StreamsGroupDescribe: row(guardStreamsGroupDescribe, {
    group: on('GROUP', 'DESCRIBE'),
    topic: on('TOPIC', 'DESCRIBE')
  }),
  StreamsGroupTopologyDescriptionUpdate: OF_MEMBERS,

  InitProducerId: row(guardInitProducerId, {
    transaction: on('TRANSACTIONAL_ID', 'WRITE', 'for a transactional producer'),
    topic: on('TOPIC', 'WRITE', 'any topic, for an idempotent producer'),
    cluster: on('CLUSTER', 'IDEMPOTENT_WRITE', 'as an alternative for an idempotent producer')
  }),
  AddPartitionsToTxn: row(guardAddPartitions, {
    transaction: on('TRANSACTIONAL_ID', 'WRITE'),
    topic: on('TOPIC', 'WRITE'),
    node: on('CLUSTER', 'CLUSTER_ACTION', 'instead of both from version 4 on, which brokers send')
  }),
  AddOffsetsToTxn: row(guardAddOffsets, { transaction: on('TRANSACTIONAL_ID', 'WRITE'), group: on('GROUP', 'READ') }),
  TxnOffsetCommit: row(guardTxnOffsetCommit, {
    transaction: on('TRANSACTIONAL_ID', 'WRITE'),
    group: on('GROUP', 'READ'),
    topic: on('TOPIC', 'READ')
  }),
  EndTxn: row(guardEndTxn, { transaction: on('TRANSACTIONAL_ID', 'WRITE') }),
  WriteTxnMarkers: row(guardMarkers, {
    node: on('CLUSTER', 'CLUSTER_ACTION'),
    admin: on('CLUSTER', 'ALTER', 'as an alternative')
  }),
  DescribeTransactions: row(guardDescribeTransactions, {
    transaction: on('TRANSACTIONAL_ID', 'DESCRIBE'),
    topic: on('TOPIC', 'DESCRIBE', LISTED)
  }),
  ListTransactions: row(guardListTransactions, { transaction: on('TRANSACTIONAL_ID', 'DESCRIBE', LISTED) }),

  DescribeConfigs: row(guardDescribeConfigs, onConfigs('DESCRIBE_CONFIGS')),
  AlterConfigs: row(guardAlterConfigs, onConfigs('ALTER_CONFIGS')),
  IncrementalAlterConfigs: row(guardIncrementalConfigs, {
    ...onConfigs('ALTER_CONFIGS'),
    node: on('CLUSTER', 'CLUSTER_ACTION', 'for log levels on a controller listener')
  }),
  ListConfigResources: onCluster('DESCRIBE_CONFIGS'),
  DescribeClientQuotas: onCluster('DESCRIBE_CONFIGS', refuseQuotaList),
  AlterClientQuotas: onCluster('ALTER_CONFIGS'),

  DescribeCluster: row(guardDescribeCluster, {
    controllers: on('CLUSTER', 'ALTER', 'only on a controller listener'),
    measures: on('CLUSTER', 'DESCRIBE', "to see moldau's request and traffic counters"),
    topic: on('TOPIC', 'DESCRIBE', 'to see its counters')
  }),
  DescribeAcls: onCluster('DESCRIBE'),
  DescribeLogDirs: onCluster('DESCRIBE'),
  DescribeQuorum: onCluster('DESCRIBE'),
  DescribeUserScramCredentials: onCluster('DESCRIBE', refuseUserList),
  ListPartitionReassignments: onCluster('DESCRIBE', refuseReassignmentList),
  CreateAcls: onCluster('ALTER'),
  DeleteAcls: onCluster('ALTER'),
  AlterUserScramCredentials: onCluster('ALTER'),
  AlterPartitionReassignments: onCluster('ALTER', refuseReassignments),
  AlterReplicaLogDirs: onCluster('ALTER', refuseLogDirMoves),
  ElectLeaders: onCluster('ALTER'),
  UpdateFeatures: onCluster('ALTER'),
  AddRaftVoter: onCluster('ALTER'),
  RemoveRaftVoter: onCluster('ALTER'),
  UnregisterBroker: onCluster('ALTER'),
  UnregisterController: onCluster('ALTER'),

  Envelope: row(guardEnvelope, { node: on('CLUSTER', 'CLUSTER_ACTION') }),
  Vote: OF_NODES,
  BeginQuorumEpoch: OF_NODES,
  EndQuorumEpoch: OF_NODES,
  UpdateRaftVoter: OF_NODES,
  FetchSnapshot: OF_NODES,
  BrokerRegistration: OF_NODES,
  BrokerHeartbeat: OF_NODES,
  ControllerRegistration: OF_NODES,
  AlterPartition: OF_NODES,
  AllocateProducerIds: OF_NODES,
  AssignReplicasToDirs: OF_NODES,
  InitializeShareGroupState: OF_SHARE_STATE,
  ReadShareGroupState: OF_SHARE_STATE,
  WriteShareGroupState: OF_SHARE_STATE,
  DeleteShareGroupState: OF_SHARE_STATE,
  ReadShareGroupStateSummary: OF_SHARE_STATE,

  // The delegation token handlers check these rights themselves, because the owner and the renewers of a token need no
  // rights.
  CreateDelegationToken: {
    guard: null,
    rights: { owner: on('USER', 'CREATE_TOKENS', 'if the owner is another user') }
  },
  DescribeDelegationToken: {
    guard: null,
    rights: {
      token: on('DELEGATION_TOKEN', 'DESCRIBE', 'to see a token of another user'),
      owner: on('USER', 'DESCRIBE_TOKENS', 'to see all tokens of that user')
    }
  },
  RenewDelegationToken: OPEN,
  ExpireDelegationToken: OPEN,

  ApiVersions: OPEN,
  SaslHandshake: OPEN,
  SaslAuthenticate: OPEN,
  GetTelemetrySubscriptions: OPEN,
  PushTelemetry: OPEN
}
