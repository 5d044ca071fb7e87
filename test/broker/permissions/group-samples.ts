// Requests for the APIs of consumer, share and streams groups, with the permissions that they need.
import { alterShareGroupOffsets } from '../../../protocol/messages/alter-share-group-offsets.ts'
import { consumerGroupDescribe } from '../../../protocol/messages/consumer-group-describe.ts'
import { consumerGroupHeartbeat } from '../../../protocol/messages/consumer-group-heartbeat.ts'
import { deleteShareGroupOffsets } from '../../../protocol/messages/delete-share-group-offsets.ts'
import { deleteShareGroupState } from '../../../protocol/messages/delete-share-group-state.ts'
import { describeShareGroupOffsets } from '../../../protocol/messages/describe-share-group-offsets.ts'
import { findCoordinator } from '../../../protocol/messages/find-coordinator.ts'
import { initializeShareGroupState } from '../../../protocol/messages/initialize-share-group-state.ts'
import { readShareGroupState } from '../../../protocol/messages/read-share-group-state.ts'
import { readShareGroupStateSummary } from '../../../protocol/messages/read-share-group-state-summary.ts'
import { shareAcknowledge } from '../../../protocol/messages/share-acknowledge.ts'
import { shareFetch } from '../../../protocol/messages/share-fetch.ts'
import { shareGroupDescribe } from '../../../protocol/messages/share-group-describe.ts'
import { shareGroupHeartbeat } from '../../../protocol/messages/share-group-heartbeat.ts'
import { streamsGroupDescribe } from '../../../protocol/messages/streams-group-describe.ts'
import { streamsGroupHeartbeat } from '../../../protocol/messages/streams-group-heartbeat.ts'
import { streamsGroupTopologyDescriptionUpdate } from '../../../protocol/messages/streams-group-topology-description-update.ts'
import { writeShareGroupState } from '../../../protocol/messages/write-share-group-state.ts'
import { type Uuid, ZERO_UUID } from '../../../protocol/types.ts'
import { NODE, type Sample, sample } from './sample.ts'

/** The group `name` is a classic group, so none of these requests can change it. Some topic permissions are checked only if
 *  the group or the session exists; group-topics.test.ts tests those permissions. */
export function ofAssignedGroups(name: string, topicId: Uuid): Sample[] {
  const member = { groupId: name, memberId: 'stranger', memberEpoch: 1, shareSessionEpoch: 1 }
  const subscriber = {
    ...member,
    subscribedTopicNames: [name],
    topology: { subtopologies: [{ sourceTopics: [name] }] }
  }
  const described = { groupIds: [name], includeAuthorizedOperations: true }
  const topics = [{ topicName: name, topicId, partitions: [{ partition: 0, partitionIndex: 0 }] }]
  const stateApis = [
    initializeShareGroupState,
    readShareGroupState,
    writeShareGroupState,
    readShareGroupStateSummary,
    deleteShareGroupState
  ]
  return [
    ...[consumerGroupHeartbeat, shareGroupHeartbeat, streamsGroupHeartbeat].map(api =>
      sample(api, ['READ GROUP', 'DESCRIBE TOPIC'], subscriber)
    ),
    ...[consumerGroupDescribe, shareGroupDescribe, streamsGroupDescribe].map(api =>
      sample(api, ['DESCRIBE GROUP'], described)
    ),
    sample(streamsGroupTopologyDescriptionUpdate, ['READ GROUP'], member),
    sample(shareAcknowledge, ['READ GROUP'], { ...member, topics }),
    sample(shareFetch, ['READ GROUP'], { ...member, topics }),
    sample(describeShareGroupOffsets, ['DESCRIBE GROUP'], { groups: [{ groupId: name, topics: null }] }),
    sample(alterShareGroupOffsets, ['READ GROUP'], { groupId: name, topics: [] }),
    sample(deleteShareGroupOffsets, ['DELETE GROUP'], { groupId: name, topics: [] }),
    sample(findCoordinator, NODE, { keyType: 2, coordinatorKeys: [`${name}:${ZERO_UUID}:0`] }, { versions: [6] }),
    ...stateApis.map(api => sample(api, NODE, { groupId: name, topics }))
  ]
}
