// The handlers of all supported APIs. ApiVersions returns only these APIs. A request for any other API closes its
// connection.

import { apiVersionsOf } from './api-versions.ts'
import { type Handler, withGuard } from './base/handler.ts'
import { onAlterConfigs, onIncrementalAlterConfigs } from './cluster/alter-configs.ts'
import { onDescribeCluster } from './cluster/describe-cluster.ts'
import { onDescribeConfigs } from './cluster/describe-configs.ts'
import { onListConfigResources } from './cluster/list-config-resources.ts'
import { onAlterReplicaLogDirs, onDescribeLogDirs } from './cluster/log-dirs.ts'
import {
  onAllocateProducerIds,
  onAlterPartition,
  onAssignReplicasToDirs,
  onBrokerHeartbeat,
  onBrokerRegistration,
  onControllerRegistration,
  onUnregisterBroker,
  onUnregisterController
} from './cluster/nodes.ts'
import {
  onAddRaftVoter,
  onBeginQuorumEpoch,
  onDescribeQuorum,
  onEndQuorumEpoch,
  onFetchSnapshot,
  onRemoveRaftVoter,
  onUpdateRaftVoter,
  onVote
} from './cluster/quorum.ts'
import { onGetTelemetrySubscriptions, onPushTelemetry } from './cluster/telemetry.ts'
import { onUpdateFeatures } from './cluster/update-features.ts'
import { envelopeHandler } from './envelope.ts'
import { onDeleteGroups, onDescribeGroups, onListGroups } from './groups/administration.ts'
import { onHeartbeat, onJoinGroup, onLeaveGroup, onSyncGroup } from './groups/classic.ts'
import { onConsumerGroupDescribe, onConsumerGroupHeartbeat } from './groups/consumer.ts'
import { onFindCoordinator } from './groups/find-coordinator.ts'
import { onOffsetCommit, onOffsetDelete, onOffsetFetch } from './groups/offsets.ts'
import { onStreamsGroupDescribe, onStreamsGroupHeartbeat, onTopologyDescriptionUpdate } from './groups/streams.ts'
import { FOR_COORDINATORS } from './kafkajs/coordinators.ts'
import { FOR_RECORDS } from './kafkajs/records.ts'
import { withWorkaround } from './kafkajs/workaround.ts'
import { onDeleteRecords } from './records/delete-records.ts'
import { onDescribeProducers } from './records/describe-producers.ts'
import { onFetch } from './records/fetch.ts'
import { onListOffsets } from './records/list-offsets.ts'
import { onOffsetForLeaderEpoch } from './records/offset-for-leader-epoch.ts'
import { onProduce } from './records/produce.ts'
import { onCreateAcls, onDeleteAcls, onDescribeAcls } from './security/acls.ts'
import {
  onCreateDelegationToken,
  onDescribeDelegationToken,
  onExpireDelegationToken,
  onRenewDelegationToken
} from './security/delegation-tokens.ts'
import { onAlterClientQuotas, onDescribeClientQuotas } from './security/quotas.ts'
import { onSaslAuthenticate, onSaslHandshake } from './security/sasl.ts'
import { onAlterUserScramCredentials, onDescribeUserScramCredentials } from './security/users.ts'
import { onShareGroupDescribe, onShareGroupHeartbeat } from './shares/members.ts'
import { onAlterShareGroupOffsets, onDeleteShareGroupOffsets, onDescribeShareGroupOffsets } from './shares/offsets.ts'
import { onShareAcknowledge, onShareFetch } from './shares/records.ts'
import {
  onDeleteShareGroupState,
  onInitializeShareGroupState,
  onReadShareGroupState,
  onReadShareGroupStateSummary,
  onWriteShareGroupState
} from './shares/state.ts'
import { onCreatePartitions, onCreateTopics, onDeleteTopics } from './topics/changes.ts'
import { onDescribeTopicPartitions } from './topics/describe-topic-partitions.ts'
import { onMetadata } from './topics/metadata.ts'
import { onAlterPartitionReassignments, onElectLeaders, onListPartitionReassignments } from './topics/reassignments.ts'
import { onDescribeTransactions, onListTransactions } from './transactions/administration.ts'
import { onWriteTxnMarkers } from './transactions/markers.ts'
import { onTxnOffsetCommit } from './transactions/offsets.ts'
import { onAddOffsetsToTxn, onAddPartitionsToTxn, onEndTxn, onInitProducerId } from './transactions/producer.ts'

const onEnvelope = envelopeHandler(() => HANDLERS)
const onApiVersions = apiVersionsOf(() => HANDLERS)

const RECORDS = [onProduce, onFetch, onListOffsets, onOffsetForLeaderEpoch, onDeleteRecords, onDescribeProducers]

const TOPICS = [onMetadata, onDescribeTopicPartitions, onCreateTopics, onCreatePartitions, onDeleteTopics]

const GROUPS = [
  onFindCoordinator,
  onJoinGroup,
  onSyncGroup,
  onHeartbeat,
  onLeaveGroup,
  onOffsetCommit,
  onOffsetFetch,
  onOffsetDelete,
  onDescribeGroups,
  onListGroups,
  onDeleteGroups
]

const ASSIGNED_GROUPS = [
  onShareGroupHeartbeat,
  onShareGroupDescribe,
  onDescribeShareGroupOffsets,
  onAlterShareGroupOffsets,
  onDeleteShareGroupOffsets,
  onShareFetch,
  onShareAcknowledge,
  onConsumerGroupHeartbeat,
  onConsumerGroupDescribe,
  onStreamsGroupHeartbeat,
  onStreamsGroupDescribe,
  onTopologyDescriptionUpdate
]

const TRANSACTIONS = [
  onInitProducerId,
  onAddPartitionsToTxn,
  onAddOffsetsToTxn,
  onTxnOffsetCommit,
  onEndTxn,
  onWriteTxnMarkers,
  onDescribeTransactions,
  onListTransactions
]

const SETTINGS = [
  onDescribeConfigs,
  onAlterConfigs,
  onIncrementalAlterConfigs,
  onListConfigResources,
  onDescribeClientQuotas,
  onAlterClientQuotas
]

const ADMINISTRATION = [
  onDescribeCluster,
  onDescribeAcls,
  onDescribeLogDirs,
  onDescribeQuorum,
  onDescribeUserScramCredentials,
  onListPartitionReassignments,
  onCreateAcls,
  onDeleteAcls,
  onAlterUserScramCredentials,
  onAlterPartitionReassignments,
  onAlterReplicaLogDirs,
  onElectLeaders,
  onUpdateFeatures,
  onAddRaftVoter,
  onRemoveRaftVoter,
  onUnregisterBroker,
  onUnregisterController
]

const BETWEEN_NODES = [
  onEnvelope,
  onVote,
  onBeginQuorumEpoch,
  onEndQuorumEpoch,
  onUpdateRaftVoter,
  onFetchSnapshot,
  onBrokerRegistration,
  onBrokerHeartbeat,
  onControllerRegistration,
  onAlterPartition,
  onAllocateProducerIds,
  onAssignReplicasToDirs,
  onInitializeShareGroupState,
  onReadShareGroupState,
  onWriteShareGroupState,
  onDeleteShareGroupState,
  onReadShareGroupStateSummary
]

const TOKENS = [onCreateDelegationToken, onDescribeDelegationToken, onRenewDelegationToken, onExpireDelegationToken]

const CONNECTIONS = [onApiVersions, onSaslHandshake, onSaslAuthenticate, onGetTelemetrySubscriptions, onPushTelemetry]

/** The handlers without their guards in front, in the order of the documented table of permissions. */
export const DEFINITIONS = [
  ...RECORDS,
  ...TOPICS,
  ...GROUPS,
  ...ASSIGNED_GROUPS,
  ...TRANSACTIONS,
  ...SETTINGS,
  ...ADMINISTRATION,
  ...BETWEEN_NODES,
  ...TOKENS,
  ...CONNECTIONS
] as unknown as readonly Handler[]

/** API keys in the order in which ApiVersions and the metrics list them. An API that is missing here comes last. */
const LISTED_KEYS = [
  0, 1, 2, 3, 8, 9, 10, 11, 12, 13, 14, 15, 16, 18, 19, 20, 21, 22, 23, 24, 25, 26, 27, 28, 32, 33, 35, 37, 42, 43, 44,
  45, 46, 47, 52, 53, 54, 55, 59, 80, 81, 82, 60, 61, 64, 94, 56, 57, 58, 62, 63, 67, 73, 70, 71, 72, 74, 75, 17, 36,
  29, 30, 31, 34, 38, 39, 40, 41, 48, 49, 50, 51, 65, 66, 78, 79, 68, 69, 88, 89, 83, 84, 85, 86, 87, 76, 77, 90, 91,
  92, 93
]

function positionOf({ api }: Handler): number {
  const position = LISTED_KEYS.indexOf(api.key)
  return position < 0 ? LISTED_KEYS.length : position
}

export const HANDLERS: readonly Handler[] = DEFINITIONS.map(withGuard)
  .map(each => withWorkaround(each, [...FOR_RECORDS, ...FOR_COORDINATORS]))
  .sort((one, other) => positionOf(one) - positionOf(other))
