// The handlers of all supported APIs. ApiVersions returns only these APIs. A request for any other API closes its
// connection.

import { apiVersionsOf } from './api-versions.ts'
import type { Handler } from './base/handler.ts'
import { onAllocateProducerIds } from './cluster/allocate-producer-ids.ts'
import { onAlterConfigs } from './cluster/alter-configs.ts'
import { onAlterPartition } from './cluster/alter-partition.ts'
import { onAlterReplicaLogDirs } from './cluster/alter-replica-log-dirs.ts'
import { onAssignReplicasToDirs } from './cluster/assign-replicas-to-dirs.ts'
import { onBeginQuorumEpoch } from './cluster/begin-quorum-epoch.ts'
import { onBrokerHeartbeat } from './cluster/broker-heartbeat.ts'
import { onBrokerRegistration } from './cluster/broker-registration.ts'
import { onControllerRegistration } from './cluster/controller-registration.ts'
import { onDescribeCluster } from './cluster/describe-cluster.ts'
import { onDescribeConfigs } from './cluster/describe-configs.ts'
import { onDescribeLogDirs } from './cluster/describe-log-dirs.ts'
import { onDescribeQuorum } from './cluster/describe-quorum.ts'
import { onEndQuorumEpoch } from './cluster/end-quorum-epoch.ts'
import { onFetchSnapshot } from './cluster/fetch-snapshot.ts'
import { onGetTelemetrySubscriptions } from './cluster/get-telemetry-subscriptions.ts'
import { onIncrementalAlterConfigs } from './cluster/incremental-alter-configs.ts'
import { onListConfigResources } from './cluster/list-config-resources.ts'
import { onPushTelemetry } from './cluster/push-telemetry.ts'
import { onAddRaftVoter, onRemoveRaftVoter, onUpdateRaftVoter } from './cluster/raft-voters.ts'
import { onUnregisterBroker } from './cluster/unregister-broker.ts'
import { onUnregisterController } from './cluster/unregister-controller.ts'
import { onUpdateFeatures } from './cluster/update-features.ts'
import { onVote } from './cluster/vote.ts'
import { envelopeHandler } from './envelope.ts'
import { onConsumerGroupDescribe } from './groups/consumer-group-describe.ts'
import { onConsumerGroupHeartbeat } from './groups/consumer-group-heartbeat.ts'
import { onDeleteGroups } from './groups/delete-groups.ts'
import { onDescribeGroups } from './groups/describe-groups.ts'
import { onFindCoordinator } from './groups/find-coordinator.ts'
import { onHeartbeat } from './groups/heartbeat.ts'
import { onJoinGroup } from './groups/join-group.ts'
import { onLeaveGroup } from './groups/leave-group.ts'
import { onListGroups } from './groups/list-groups.ts'
import { onOffsetCommit } from './groups/offset-commit.ts'
import { onOffsetDelete } from './groups/offset-delete.ts'
import { onOffsetFetch } from './groups/offset-fetch.ts'
import { onStreamsGroupDescribe } from './groups/streams-group-describe.ts'
import { onStreamsGroupHeartbeat } from './groups/streams-group-heartbeat.ts'
import { onTopologyDescriptionUpdate } from './groups/streams-topology-description.ts'
import { onSyncGroup } from './groups/sync-group.ts'
import { withRights } from './guarded.ts'
import { onDeleteRecords } from './records/delete-records.ts'
import { onDescribeProducers } from './records/describe-producers.ts'
import { onFetch } from './records/fetch.ts'
import { onListOffsets } from './records/list-offsets.ts'
import { onOffsetForLeaderEpoch } from './records/offset-for-leader-epoch.ts'
import { onProduce } from './records/produce.ts'
import { onCreateAcls, onDeleteAcls, onDescribeAcls } from './security/acls.ts'
import { onAlterClientQuotas } from './security/alter-client-quotas.ts'
import { onAlterUserScramCredentials } from './security/alter-user-scram-credentials.ts'
import {
  onCreateDelegationToken,
  onDescribeDelegationToken,
  onExpireDelegationToken,
  onRenewDelegationToken
} from './security/delegation-tokens.ts'
import { onDescribeClientQuotas } from './security/describe-client-quotas.ts'
import { onDescribeUserScramCredentials } from './security/describe-user-scram-credentials.ts'
import { onSaslAuthenticate, onSaslHandshake } from './security/sasl.ts'
import { onShareAcknowledge } from './shares/share-acknowledge.ts'
import { onShareFetch } from './shares/share-fetch.ts'
import {
  onAlterShareGroupOffsets,
  onDeleteShareGroupOffsets,
  onDescribeShareGroupOffsets
} from './shares/share-group-offsets.ts'
import {
  onDeleteShareGroupState,
  onInitializeShareGroupState,
  onReadShareGroupState,
  onReadShareGroupStateSummary,
  onWriteShareGroupState
} from './shares/share-group-state.ts'
import { onShareGroupDescribe, onShareGroupHeartbeat } from './shares/share-groups.ts'
import { onAlterPartitionReassignments } from './topics/alter-partition-reassignments.ts'
import { onCreatePartitions } from './topics/create-partitions.ts'
import { onCreateTopics } from './topics/create-topics.ts'
import { onDeleteTopics } from './topics/delete-topics.ts'
import { onDescribeTopicPartitions } from './topics/describe-topic-partitions.ts'
import { onElectLeaders } from './topics/elect-leaders.ts'
import { onListPartitionReassignments } from './topics/list-partition-reassignments.ts'
import { onMetadata } from './topics/metadata.ts'
import { onAddOffsetsToTxn } from './transactions/add-offsets-to-txn.ts'
import { onAddPartitionsToTxn } from './transactions/add-partitions-to-txn.ts'
import { onDescribeTransactions } from './transactions/describe-transactions.ts'
import { onEndTxn } from './transactions/end-txn.ts'
import { onInitProducerId } from './transactions/init-producer-id.ts'
import { onListTransactions } from './transactions/list-transactions.ts'
import { onTxnOffsetCommit } from './transactions/txn-offset-commit.ts'
import { onWriteTxnMarkers } from './transactions/write-txn-markers.ts'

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
