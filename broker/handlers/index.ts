// The handlers of all supported APIs. ApiVersions returns only these APIs. A request for any other API closes its
// connection.

import { onCreateAcls, onDeleteAcls, onDescribeAcls } from './acls.ts'
import { onAddOffsetsToTxn } from './add-offsets-to-txn.ts'
import { onAddPartitionsToTxn } from './add-partitions-to-txn.ts'
import { onAllocateProducerIds } from './allocate-producer-ids.ts'
import { onAlterClientQuotas } from './alter-client-quotas.ts'
import { onAlterConfigs } from './alter-configs.ts'
import { onAlterPartition } from './alter-partition.ts'
import { onAlterPartitionReassignments } from './alter-partition-reassignments.ts'
import { onAlterReplicaLogDirs } from './alter-replica-log-dirs.ts'
import { onAlterUserScramCredentials } from './alter-user-scram-credentials.ts'
import { apiVersionsOf } from './api-versions.ts'
import { onAssignReplicasToDirs } from './assign-replicas-to-dirs.ts'
import { onBeginQuorumEpoch } from './begin-quorum-epoch.ts'
import { onBrokerHeartbeat } from './broker-heartbeat.ts'
import { onBrokerRegistration } from './broker-registration.ts'
import { onConsumerGroupDescribe } from './consumer-group-describe.ts'
import { onConsumerGroupHeartbeat } from './consumer-group-heartbeat.ts'
import { onControllerRegistration } from './controller-registration.ts'
import { onCreatePartitions } from './create-partitions.ts'
import { onCreateTopics } from './create-topics.ts'
import {
  onCreateDelegationToken,
  onDescribeDelegationToken,
  onExpireDelegationToken,
  onRenewDelegationToken
} from './delegation-tokens.ts'
import { onDeleteGroups } from './delete-groups.ts'
import { onDeleteRecords } from './delete-records.ts'
import { onDeleteTopics } from './delete-topics.ts'
import { onDescribeClientQuotas } from './describe-client-quotas.ts'
import { onDescribeCluster } from './describe-cluster.ts'
import { onDescribeConfigs } from './describe-configs.ts'
import { onDescribeGroups } from './describe-groups.ts'
import { onDescribeLogDirs } from './describe-log-dirs.ts'
import { onDescribeProducers } from './describe-producers.ts'
import { onDescribeQuorum } from './describe-quorum.ts'
import { onDescribeTopicPartitions } from './describe-topic-partitions.ts'
import { onDescribeTransactions } from './describe-transactions.ts'
import { onDescribeUserScramCredentials } from './describe-user-scram-credentials.ts'
import { onElectLeaders } from './elect-leaders.ts'
import { onEndQuorumEpoch } from './end-quorum-epoch.ts'
import { onEndTxn } from './end-txn.ts'
import { envelopeHandler } from './envelope.ts'
import { onFetch } from './fetch.ts'
import { onFetchSnapshot } from './fetch-snapshot.ts'
import { onFindCoordinator } from './find-coordinator.ts'
import { onGetTelemetrySubscriptions } from './get-telemetry-subscriptions.ts'
import type { Handler } from './handler.ts'
import { onHeartbeat } from './heartbeat.ts'
import { onIncrementalAlterConfigs } from './incremental-alter-configs.ts'
import { onInitProducerId } from './init-producer-id.ts'
import { onJoinGroup } from './join-group.ts'
import { onLeaveGroup } from './leave-group.ts'
import { onListConfigResources } from './list-config-resources.ts'
import { onListGroups } from './list-groups.ts'
import { onListOffsets } from './list-offsets.ts'
import { onListPartitionReassignments } from './list-partition-reassignments.ts'
import { onListTransactions } from './list-transactions.ts'
import { onMetadata } from './metadata.ts'
import { onOffsetCommit } from './offset-commit.ts'
import { onOffsetDelete } from './offset-delete.ts'
import { onOffsetFetch } from './offset-fetch.ts'
import { onOffsetForLeaderEpoch } from './offset-for-leader-epoch.ts'
import { onProduce } from './produce.ts'
import { onPushTelemetry } from './push-telemetry.ts'
import { onAddRaftVoter, onRemoveRaftVoter, onUpdateRaftVoter } from './raft-voters.ts'
import { withRights } from './rights/index.ts'
import { onSaslAuthenticate, onSaslHandshake } from './sasl.ts'
import { onShareAcknowledge } from './share-acknowledge.ts'
import { onShareFetch } from './share-fetch.ts'
import {
  onAlterShareGroupOffsets,
  onDeleteShareGroupOffsets,
  onDescribeShareGroupOffsets
} from './share-group-offsets.ts'
import {
  onDeleteShareGroupState,
  onInitializeShareGroupState,
  onReadShareGroupState,
  onReadShareGroupStateSummary,
  onWriteShareGroupState
} from './share-group-state.ts'
import { onShareGroupDescribe, onShareGroupHeartbeat } from './share-groups.ts'
import { onStreamsGroupDescribe } from './streams-group-describe.ts'
import { onStreamsGroupHeartbeat } from './streams-group-heartbeat.ts'
import { onTopologyDescriptionUpdate } from './streams-topology-description.ts'
import { onSyncGroup } from './sync-group.ts'
import { onTxnOffsetCommit } from './txn-offset-commit.ts'
import { onUnregisterBroker } from './unregister-broker.ts'
import { onUnregisterController } from './unregister-controller.ts'
import { onUpdateFeatures } from './update-features.ts'
import { onVote } from './vote.ts'
import { onWriteTxnMarkers } from './write-txn-markers.ts'

const onEnvelope = envelopeHandler(() => HANDLERS)
const onApiVersions = apiVersionsOf(() => HANDLERS.map(each => each.api))

const UNGUARDED = [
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

export const HANDLERS: readonly Handler[] = UNGUARDED.map(each => withRights(each))
