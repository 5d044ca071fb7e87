// Guards of ConsumerGroupHeartbeat and ConsumerGroupDescribe.

import type { consumerGroupDescribe } from '../../../protocol/messages/consumer-group-describe.ts'
import type { consumerGroupHeartbeat } from '../../../protocol/messages/consumer-group-heartbeat.ts'
import { describeGuard, heartbeatGuard } from './assigned-groups-rights.ts'

export const guardConsumerGroupHeartbeat = heartbeatGuard<typeof consumerGroupHeartbeat>(
  request => request.subscribedTopicNames ?? []
)

export const guardConsumerGroupDescribe = describeGuard<typeof consumerGroupDescribe>(({ members = [] }) =>
  members
    .flatMap(member => [member.assignment, member.targetAssignment])
    .flatMap(assignment => assignment?.topicPartitions ?? [])
    .map(each => each.topicName)
)
