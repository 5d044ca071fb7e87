// Every API has a decision on whether its requests are logged as changes.
import { test } from 'tap'
import { RULES } from '../../../broker/handlers/audit/table.ts'
import { HANDLERS } from '../../../broker/handlers/index.ts'

const WITHOUT_RULE = {
  'changes nothing': `ApiVersions DescribeAcls DescribeClientQuotas DescribeConfigs DescribeDelegationToken
    DescribeLogDirs DescribeProducers DescribeQuorum DescribeShareGroupOffsets DescribeTopicPartitions
    DescribeTransactions DescribeUserScramCredentials Fetch ListConfigResources ListGroups ListOffsets
    ListPartitionReassignments ListTransactions OffsetFetch OffsetForLeaderEpoch ShareGroupDescribe`,
  'the work of producers and consumers': `AddOffsetsToTxn AddPartitionsToTxn ConsumerGroupHeartbeat EndTxn
    FindCoordinator GetTelemetrySubscriptions Heartbeat JoinGroup LeaveGroup Produce PushTelemetry
    SaslAuthenticate SaslHandshake ShareAcknowledge ShareFetch ShareGroupHeartbeat
    StreamsGroupTopologyDescriptionUpdate SyncGroup TxnOffsetCommit`,
  'the work of nodes': `AllocateProducerIds AlterPartition AssignReplicasToDirs BeginQuorumEpoch BrokerHeartbeat
    BrokerRegistration ControllerRegistration DeleteShareGroupState EndQuorumEpoch FetchSnapshot
    InitializeShareGroupState ReadShareGroupState ReadShareGroupStateSummary UpdateRaftVoter Vote
    WriteShareGroupState`,
  'the handler logs': 'Envelope Metadata StreamsGroupHeartbeat'
}

test('each API has either one rule in broker/handlers/audit/, or a reason in this file', async t => {
  const decided = [...RULES.map(each => each.api.name), ...Object.values(WITHOUT_RULE).join(' ').split(/\s+/)]
  t.strictSame(decided.sort(), HANDLERS.map(each => each.api.name).sort())
})
