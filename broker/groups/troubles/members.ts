// The members of classic, consumer and streams groups in one form.
import { decodeAssignment } from '../../../protocol/cluster/consumer-protocol.ts'
import type { TopicPartition } from '../../../protocol/types.ts'
import type { Topics } from '../assigned/context.ts'
import { AssignedGroup } from '../assigned/group.ts'
import { withNames } from '../assigned/subscriptions.ts'
import { type ClassicGroup, type Member, metadataOf } from '../classic/group.ts'
import { subscribedTopicsOf } from '../classic/subscription.ts'
import { ConsumerState } from '../consumer/state.ts'
import { orNull } from '../state/records.ts'
import { StreamsGroup } from '../streams/group.ts'
import type { MemberFacts, Membership } from './facts.ts'
import { clientName } from './owners.ts'

/** Undefined for a group that has only offsets. */
export type AnyGroup = ClassicGroup | AssignedGroup | undefined

/** False for queues, and for groups that only elect a leader or share out work, as Kafka Connect's workers do. */
export function readsTopics(group: AnyGroup): boolean {
  if (group instanceof AssignedGroup) return group.type !== 'share'
  return !group?.protocolType || group.protocolType === 'consumer'
}

/** The history is empty if the group has not changed since this coordinator loaded it. */
export const changedAtMs = (group: AnyGroup): number => group?.history.at(-1)?.atMs ?? 0

export function membershipOf(group: AnyGroup, topics: Topics, loadedAtMs: number): Membership {
  const stableSinceMs = group?.state === 'Stable' ? Math.max(changedAtMs(group), loadedAtMs) : null
  if (group instanceof AssignedGroup) {
    const members = [...group.members.all.keys()].flatMap(id => assignedMember(group, id, topics) ?? [])
    return { type: group.type, assignor: '', members, stableSinceMs }
  }
  const members = group ? [...group.members.values()].map(each => classicMember(group, each)) : []
  return { type: 'classic', assignor: group?.protocolName ?? '', members, stableSinceMs }
}

const partitionsIn = (topic: string, partitions: readonly number[]): TopicPartition[] =>
  partitions.map(partition => ({ topic, partition }))

export function classicMember(group: Pick<ClassicGroup, 'protocolName'>, member: Member): MemberFacts {
  const { assignment, sessionTimeoutMs, rebalanceTimeoutMs } = member
  const assigned = assignment.length > 0 ? orNull(() => decodeAssignment(assignment).assignment.assignedPartitions) : []
  return {
    id: member.groupInstanceId ?? member.memberId,
    name: clientName(member),
    // With an unreadable assignment, the subscribed partitions would look unassigned.
    topics: (assigned && subscribedTopicsOf(metadataOf(member, group.protocolName))) ?? [],
    partitions: (assigned ?? []).flatMap(each => partitionsIn(each.topic, each.partitions)),
    sessionTimeoutMs,
    rebalanceTimeoutMs
  }
}

export function assignedMember(group: AssignedGroup, memberId: string, topics: Topics): MemberFacts | null {
  if (!(group instanceof ConsumerState || group instanceof StreamsGroup)) return null
  const member = group.members.get(memberId)
  if (!member || !group.currents.get(memberId)) return null
  const partitions =
    group instanceof StreamsGroup
      ? taskPartitions(group, memberId)
      : withNames(group.heldBy(memberId), topics).flatMap(each => partitionsIn(each.topicName, each.partitions))
  return {
    id: member.instanceId ?? memberId,
    name: clientName(member),
    topics: [...new Set(partitions.map(each => each.topic))],
    partitions,
    sessionTimeoutMs: group.classicSessionMs(memberId) ?? 0,
    rebalanceTimeoutMs: member.rebalanceTimeoutMs
  }
}

function taskPartitions(group: StreamsGroup, memberId: string): TopicPartition[] {
  const numbers = [...new Set(group.currents.get(memberId)?.activeTasks.flatMap(each => each.partitions))]
  return [...group.subscribedTopics()]
    .flatMap(topic => partitionsIn(topic, numbers))
    .filter(({ topic, partition }) => group.ownedSince(memberId, { name: topic }, partition) !== undefined)
}
