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

/** The handlers without their guards in front. ApiVersions and the metrics list them in this order; a new one goes last. */
export const DEFINITIONS = [
  onProduce,
  onFetch,
  onListOffsets,
  onMetadata,
  onOffsetCommit,
  onOffsetFetch,
  onFindCoordinator,
  onJoinGroup,
  onHeartbeat,
  onLeaveGroup,
  onSyncGroup,
  onDescribeGroups,
  onListGroups,
  onApiVersions,
  onCreateTopics,
  onDeleteTopics,
  onDeleteRecords,
  onInitProducerId,
  onOffsetForLeaderEpoch,
  onAddPartitionsToTxn,
  onAddOffsetsToTxn,
  onEndTxn,
  onWriteTxnMarkers,
  onTxnOffsetCommit,
  onDescribeConfigs,
  onAlterConfigs,
  onDescribeLogDirs,
  onCreatePartitions,
  onDeleteGroups,
  onElectLeaders,
  onIncrementalAlterConfigs,
  onAlterPartitionReassignments,
  onListPartitionReassignments,
  onOffsetDelete,
  onVote,
  onBeginQuorumEpoch,
  onEndQuorumEpoch,
  onDescribeQuorum,
  onFetchSnapshot,
  onAddRaftVoter,
  onRemoveRaftVoter,
  onUpdateRaftVoter,
  onDescribeCluster,
  onDescribeProducers,
  onUnregisterBroker,
  onUnregisterController,
  onAlterPartition,
  onUpdateFeatures,
  onEnvelope,
  onBrokerRegistration,
  onBrokerHeartbeat,
  onAllocateProducerIds,
  onAssignReplicasToDirs,
  onControllerRegistration,
  onGetTelemetrySubscriptions,
  onPushTelemetry,
  onListConfigResources,
  onDescribeTopicPartitions,
  onSaslHandshake,
  onSaslAuthenticate,
  onDescribeAcls,
  onCreateAcls,
  onDeleteAcls,
  onAlterReplicaLogDirs,
  onCreateDelegationToken,
  onRenewDelegationToken,
  onExpireDelegationToken,
  onDescribeDelegationToken,
  onDescribeClientQuotas,
  onAlterClientQuotas,
  onDescribeUserScramCredentials,
  onAlterUserScramCredentials,
  onDescribeTransactions,
  onListTransactions,
  onShareFetch,
  onShareAcknowledge,
  onConsumerGroupHeartbeat,
  onConsumerGroupDescribe,
  onStreamsGroupHeartbeat,
  onStreamsGroupDescribe,
  onInitializeShareGroupState,
  onReadShareGroupState,
  onWriteShareGroupState,
  onDeleteShareGroupState,
  onReadShareGroupStateSummary,
  onShareGroupHeartbeat,
  onShareGroupDescribe,
  onDescribeShareGroupOffsets,
  onAlterShareGroupOffsets,
  onDeleteShareGroupOffsets,
  onTopologyDescriptionUpdate
] as unknown as readonly Handler[]

export const HANDLERS: readonly Handler[] = DEFINITIONS.map(withGuard).map(each =>
  withWorkaround(each, [...FOR_RECORDS, ...FOR_COORDINATORS])
)
