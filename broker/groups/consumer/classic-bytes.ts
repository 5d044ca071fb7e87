// Converts between the bytes that classic members send and receive, and the records of a consumer group.
import { decodeSubscription, encodeAssignment } from '../../../protocol/cluster/consumer-protocol.ts'
import type { Topics } from '../assigned/context.ts'
import type { TopicPartitions } from '../assigned/group.ts'
import { sortedNames, withNames } from '../assigned/subscriptions.ts'
import type { Member as ClassicMember } from '../classic/group.ts'
import { subscribedTopicsOf } from '../classic/subscription.ts'
import { orNull } from '../state/records.ts'
import type { Member } from './state.ts'

const VERSION_MAX = 3

type Joined = Pick<
  ClassicMember,
  'groupInstanceId' | 'clientId' | 'clientHost' | 'rebalanceTimeoutMs' | 'sessionTimeoutMs' | 'protocols'
>

/** Returns the record of a classic member and the partitions that it claims, or null if its bytes are unreadable. */
export function readMember(joined: Joined, topics: Topics): { member: Member; owned: TopicPartitions[] } | null {
  const { sessionTimeoutMs, rebalanceTimeoutMs, protocols } = joined
  const bytes = protocols[0]?.metadata
  const names = bytes && subscribedTopicsOf(bytes)
  if (!names) return null
  // Decoding may fail for a valid member: some kafkajs assignors write only the fields of version 0 under a higher
  // version number. The member is then treated as having no rack and no partitions.
  const subscription = orNull(() => decodeSubscription(bytes).subscription)
  const supportedProtocols = protocols.map(({ name, metadata }) => ({ name, metadata: Buffer.from(metadata) }))
  return {
    member: {
      instanceId: joined.groupInstanceId,
      rackId: subscription?.rackId || null,
      clientId: joined.clientId,
      clientHost: joined.clientHost,
      subscribedTopicNames: sortedNames(names),
      subscribedTopicRegex: '',
      rebalanceTimeoutMs: rebalanceTimeoutMs < 0 ? sessionTimeoutMs : rebalanceTimeoutMs,
      serverAssignor: null,
      classicMemberMetadata: { sessionTimeoutMs, supportedProtocols }
    },
    owned: withIds(subscription?.ownedPartitions ?? [], topics)
  }
}

/** Replaces topic names with topic ids, and leaves out deleted topics. */
export function withIds(
  entries: readonly { topic: string; partitions: number[] }[],
  { byName }: Topics
): TopicPartitions[] {
  return entries.flatMap(({ topic, partitions }) => {
    const found = byName.get(topic)
    return found && partitions.length > 0 ? [{ topicId: found.topicId, partitions }] : []
  })
}

/** Encodes an assignment for a classic member, in the same version as the member's subscription. */
export function assignmentBytes(member: Member, entries: readonly TopicPartitions[], topics: Topics): Buffer {
  const version = member.classicMemberMetadata?.supportedProtocols[0]?.metadata.readInt16BE(0) ?? 0
  const assignedPartitions = withNames(entries, topics).map(({ topicName, partitions }) => ({
    topic: topicName,
    partitions
  }))
  return encodeAssignment(Math.max(0, Math.min(version, VERSION_MAX)), { assignedPartitions })
}
