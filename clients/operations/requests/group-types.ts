// Each of the four group types has its own Describe API. This file converts their responses to one common format.
import { decodeAssignment } from '../../../protocol/cluster/consumer-protocol.ts'
import { isFailure } from '../../../protocol/failure.ts'
import { consumerGroupDescribe } from '../../../protocol/messages/consumer-group-describe.ts'
import { describeGroups } from '../../../protocol/messages/describe-groups.ts'
import { shareGroupDescribe } from '../../../protocol/messages/share-group-describe.ts'
import { streamsGroupDescribe } from '../../../protocol/messages/streams-group-describe.ts'
import type { RequestDraft, ResponseOf } from '../../../protocol/schema.ts'
import type { TopicPartition } from '../../../protocol/types.ts'

export const GROUP_TYPES = ['classic', 'consumer', 'share', 'streams'] as const
export type GroupType = (typeof GROUP_TYPES)[number]

export interface GroupMember {
  readonly memberId: string
  readonly instanceId: string | null
  readonly clientId: string
  readonly clientHost: string
  readonly partitions: readonly TopicPartition[]
  /** The member's tasks, formatted as SUBTOPOLOGY_PARTITION. Only set in streams groups. Warm-up tasks count as standby
   *  tasks. */
  readonly tasks?: { readonly active: string[]; readonly standby: string[] }
}

export type StateChange = ResponseOf<typeof describeGroups>['groups'][number]['history'][number]

export interface GroupInfo {
  readonly group: string
  readonly type: GroupType
  /** Kafka's name of the state, such as Stable, Empty or Dead. The other states depend on the type. */
  readonly state: string
  /** The assignor. */
  readonly protocol: string
  readonly members: readonly GroupMember[]
  /** The latest changes of the state, the newest first. Empty for Apache Kafka, which does not report them. */
  readonly history: readonly StateChange[]
}

export interface Described {
  readonly errorCode: number
  readonly errorMessage: string | null
  readonly info: GroupInfo
}

type DescribeApi =
  typeof describeGroups | typeof consumerGroupDescribe | typeof shareGroupDescribe | typeof streamsGroupDescribe
type Entry<A extends DescribeApi> = ResponseOf<A>['groups'][number]
export type SendDescribe = <A extends DescribeApi>(api: A, request: RequestDraft<A>) => Promise<ResponseOf<A>>

/** Describes groups of one type and one coordinator with a single request. */
export async function describeAs(
  type: GroupType,
  send: SendDescribe,
  request: { readonly groupIds: readonly string[]; readonly includeHistory: boolean }
): Promise<readonly Described[]> {
  const described = (entry: Entry<DescribeApi>, protocol: string, members: readonly GroupMember[]): Described => {
    const { errorCode, errorMessage, groupId: group, groupState: state } = entry
    return {
      errorCode,
      errorMessage,
      info: { group, type, state, protocol, members, history: entry.history.toReversed() }
    }
  }
  if (type === 'classic') {
    const { groups } = await send(describeGroups, { groups: request.groupIds, includeHistory: request.includeHistory })
    return groups.map(each => described(each, each.protocolData, classicMembers(each)))
  }
  if (type === 'streams') {
    const { groups } = await send(streamsGroupDescribe, request)
    return groups.map(each => described(each, each.assignorName ?? '', streamsMembers(each)))
  }
  const { groups } = await (type === 'share' ? send(shareGroupDescribe, request) : send(consumerGroupDescribe, request))
  return groups.map(each => described(each, each.assignorName, assignedMembers(each)))
}

function identityOf(member: Entry<DescribeApi>['members'][number]): Omit<GroupMember, 'partitions'> {
  const { memberId, clientId, clientHost } = member
  return { memberId, instanceId: 'instanceId' in member ? member.instanceId : null, clientId, clientHost }
}

function partitionsIn(topic: string, partitions: readonly number[]): readonly TopicPartition[] {
  return partitions.map(partition => ({ topic, partition }))
}

function classicMembers({ members }: Entry<typeof describeGroups>): readonly GroupMember[] {
  return members.map(each => ({
    ...identityOf(each),
    instanceId: each.groupInstanceId,
    partitions: classicPartitions(each.memberAssignment)
  }))
}

/** Decodes the assignment of a classic member. Returns an empty list if the member is not a consumer, because its
 *  assignment then has another format. */
export function classicPartitions(assignment: Buffer): readonly TopicPartition[] {
  if (assignment.length === 0) return []
  try {
    const { assignedPartitions } = decodeAssignment(assignment).assignment
    return assignedPartitions.flatMap(each => partitionsIn(each.topic, each.partitions))
  } catch (error) {
    if (isFailure(error, 'ERR_MALFORMED')) return []
    throw error
  }
}

function assignedMembers(
  group: Entry<typeof consumerGroupDescribe> | Entry<typeof shareGroupDescribe>
): readonly GroupMember[] {
  return group.members.map(member => ({
    ...identityOf(member),
    partitions: member.assignment.topicPartitions.flatMap(each => partitionsIn(each.topicName, each.partitions))
  }))
}

/** An active task with partition number N reads partition N of each source topic of the task's subtopology. */
function streamsMembers({ members, topology }: Entry<typeof streamsGroupDescribe>): readonly GroupMember[] {
  const sources = new Map(
    topology?.subtopologies?.map(({ subtopologyId, sourceTopics, repartitionSourceTopics }) => {
      return [subtopologyId, [...sourceTopics, ...repartitionSourceTopics.map(each => each.name)]]
    })
  )
  return members.map(member => {
    const { activeTasks, standbyTasks, warmupTasks } = member.assignment
    const namesOf = (tasks: typeof activeTasks): string[] =>
      tasks.flatMap(({ subtopologyId, partitions }) => partitions.map(partition => `${subtopologyId}_${partition}`))
    return {
      ...identityOf(member),
      partitions: activeTasks.flatMap(({ subtopologyId, partitions }) =>
        (sources.get(subtopologyId) ?? []).flatMap(topic => partitionsIn(topic, partitions))
      ),
      tasks: { active: namesOf(activeTasks), standby: namesOf([...standbyTasks, ...warmupTasks]) }
    }
  })
}
