// Who reads a partition, and what that client is called in a report.
import type { TopicPartition } from '../../../protocol/types.ts'
import type { MemberFacts } from './facts.ts'

const CLIENT_ID_MAX = 100

export function clientName({ clientId, clientHost }: { clientId: string; clientHost: string }): string {
  // Joining copies the text. A slice would keep the whole client id in memory.
  return [clientId.slice(0, CLIENT_ID_MAX), 'at', clientHost.replace(/^\//, '')].join(' ')
}

/** kafkajs ignores the assigned partitions of a topic to which it does not subscribe. */
export function readBy({ topics, partitions }: MemberFacts): TopicPartition[] {
  const subscribed = new Set(topics)
  return partitions.filter(each => subscribed.has(each.topic))
}

export function ownersAmong(members: readonly MemberFacts[]): (of: TopicPartition) => MemberFacts | undefined {
  const owners = new Map<string, Map<number, MemberFacts>>()
  for (const member of members) {
    for (const { topic, partition } of readBy(member)) {
      owners.set(topic, (owners.get(topic) ?? new Map<number, MemberFacts>()).set(partition, member))
    }
  }
  return ({ topic, partition }) => owners.get(topic)?.get(partition)
}
