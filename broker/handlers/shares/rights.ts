// Guards of the APIs for the members and the offsets of share groups. The right on the group is checked before the
// rights on topics.

import { ErrorCode } from '../../../protocol/errors.ts'
import type { alterShareGroupOffsets } from '../../../protocol/messages/alter-share-group-offsets.ts'
import type { deleteShareGroupOffsets } from '../../../protocol/messages/delete-share-group-offsets.ts'
import type { describeShareGroupOffsets } from '../../../protocol/messages/describe-share-group-offsets.ts'
import type { shareGroupDescribe } from '../../../protocol/messages/share-group-describe.ts'
import type { shareGroupHeartbeat } from '../../../protocol/messages/share-group-heartbeat.ts'
import { refused } from '../../../replication/controller/decision.ts'
import { type Check, divide, type Guard } from '../base/check.ts'
import { describeGuard, heartbeatGuard } from '../groups/assigned-groups-rights.ts'
import { type AskedGroup, distinctGroups } from './share-group-offsets.ts'

type Key = 'group' | 'topic'

export const guardShareGroupHeartbeat = heartbeatGuard<typeof shareGroupHeartbeat>(
  request => request.subscribedTopicNames ?? []
)

export const guardShareGroupDescribe = describeGuard<typeof shareGroupDescribe>(({ members = [] }) =>
  members.flatMap(({ assignment }) => assignment?.topicPartitions ?? []).map(each => each.topicName)
)

export const guardDescribeShareOffsets: Guard<typeof describeShareGroupOffsets, Key> = async (request, check) => ({
  groups: await Promise.all(distinctGroups(request.groups).map(asked => offsetsOf(asked, check)))
})

/** If the request names no topics, the response leaves out the topics that the caller may not describe. */
async function offsetsOf({ groupId, topics }: AskedGroup, check: Check<typeof describeShareGroupOffsets, Key>) {
  const ofGroup = check.refusal('group', groupId)
  if (ofGroup !== ErrorCode.NONE) return { groupId, ...refused(ofGroup) }
  const { allowed, merged } = divide(
    topics ?? [],
    ({ topicName }) => check.refusal('topic', topicName),
    ({ topicName, partitions }, errorCode) => ({
      topicName,
      partitions: partitions.map(partitionIndex => ({ partitionIndex, startOffset: -1, ...refused(errorCode) }))
    })
  )
  const { groups } = await check.responseTo({ groups: [{ groupId, topics: topics && allowed }] })
  const group = groups?.[0] ?? {}
  if (group.errorCode) return group
  if (topics !== null) return { groupId, topics: merged(group.topics) }
  return { groupId, topics: group.topics?.filter(({ topicName = '' }) => check.has('topic', topicName)) }
}

export const guardAlterShareOffsets: Guard<typeof alterShareGroupOffsets, Key> = async (request, check) => {
  const ofGroup = check.refusal('group', request.groupId)
  if (ofGroup !== ErrorCode.NONE) return refused(ofGroup)
  const { allowed, merged } = divide(
    request.topics,
    ({ topicName }) => check.refusal('topic', topicName),
    ({ topicName, partitions }, errorCode) => ({
      topicName,
      partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, ...refused(errorCode) }))
    })
  )
  const response = await check.responseTo({ ...request, topics: allowed })
  return response.errorCode ? response : { responses: merged(response.responses) }
}

export const guardDeleteShareOffsets: Guard<typeof deleteShareGroupOffsets, Key> = async (request, check) => {
  const ofGroup = check.refusal('group', request.groupId)
  if (ofGroup !== ErrorCode.NONE) return refused(ofGroup)
  const { allowed, merged } = divide(
    request.topics,
    ({ topicName }) => check.refusal('topic', topicName),
    ({ topicName }, errorCode) => ({ topicName, ...refused(errorCode) })
  )
  const response = await check.responseTo({ ...request, topics: allowed })
  return response.errorCode ? response : { responses: merged(response.responses) }
}
