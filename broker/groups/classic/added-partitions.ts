// Compares the assignment of a kafkajs group with its topics. kafkajs looks for added partitions only every five minutes,
// and then begins them at their end.
import { decodeAssignment } from '../../../protocol/cluster/consumer-protocol.ts'
import type { TopicPartition } from '../../../protocol/types.ts'
import { orNull } from '../state/records.ts'
import { type ClassicGroup, metadataOf } from './group.ts'
import { subscribedTopicsOf } from './subscription.ts'

interface KnownTopics {
  readonly byName: ReadonlyMap<string, { readonly partitions: { readonly length: number } }>
  /** Changes whenever a partition does. */
  readonly version: number
}

type Members = Iterable<{ readonly assignment: Buffer }>

/** The default of kafkajs. */
const HEARTBEAT_MS = 3000

/** For each assigned topic, the number of partitions that the assignor has seen. */
function assignedCounts(members: Members): Map<string, number> {
  const counts = new Map<string, number>()
  for (const { assignment } of members) {
    if (assignment.length === 0) continue
    const assigned = orNull(() => decodeAssignment(assignment).assignment.assignedPartitions)
    if (assigned === null) return new Map()
    for (const { topic, partitions } of assigned) {
      for (const partition of partitions) counts.set(topic, Math.max(counts.get(topic) ?? 0, partition + 1))
    }
  }
  return counts
}

/** Whether the leader would assign the same partitions again. */
export function isAssignmentCurrent(group: ClassicGroup, { byName }: KnownTopics): boolean {
  const leader = group.members.get(group.leaderId ?? '')
  const topics = leader && subscribedTopicsOf(metadataOf(leader, group.protocolName))
  if (group.protocolType !== 'consumer' || !topics) return false
  const counts = assignedCounts(group.members.values())
  return topics.every(topic => counts.has(topic) && counts.get(topic) === byName.get(topic)?.partitions.length)
}

/** The partitions that the topics of an assignment have got since it was made. */
export function partitionsAddedSince(members: Members, { byName }: KnownTopics): TopicPartition[] {
  return [...assignedCounts(members)].flatMap(([topic, count]) => {
    const length = Math.max(0, (byName.get(topic)?.partitions.length ?? 0) - count)
    return Array.from({ length }, (_, at) => ({ topic, partition: count + at }))
  })
}

/** Decides at the heartbeats and joins of one group when it rebalances for added partitions. */
export class AddedPartitions {
  #checked = ''
  #reason = ''
  #foundMs = 0
  /** An assignor may leave out partitions on purpose, so one reason causes one rebalance at a heartbeat. */
  #usedReason = ''
  /** The rebalance at a join comes so soon that the assignor may still miss the partitions. The heartbeats then repeat it. */
  #usedAtJoin = ''
  #heartbeatMs = Number.NEGATIVE_INFINITY

  /** Returns the reason for a rebalance, or null. */
  atHeartbeat(group: ClassicGroup, topics: KnownTopics, nowMs: number): string | null {
    const pauseMs = nowMs - this.#heartbeatMs
    this.#heartbeatMs = nowMs
    if (!this.#hasUnusedReason(group, topics, nowMs)) return null
    // The first member that hears of a rebalance waits for the heartbeat of the last. That wait is shortest if the
    // rebalance begins after a long pause between heartbeats.
    const { size } = group.members
    if (size > 1 && pauseMs < HEARTBEAT_MS / size && nowMs - this.#foundMs < HEARTBEAT_MS) return null
    this.#usedReason = this.#reason
    return this.#reason
  }

  /** Returns the reason for a rebalance, or null. */
  atJoin(group: ClassicGroup, topics: KnownTopics, nowMs: number): string | null {
    if (!this.#hasUnusedReason(group, topics, nowMs) || this.#reason === this.#usedAtJoin) return null
    this.#usedAtJoin = this.#reason
    return this.#reason
  }

  /** Whether partitions were added for which no heartbeat has started a rebalance. */
  #hasUnusedReason(group: ClassicGroup, topics: KnownTopics, nowMs: number): boolean {
    if (group.state !== 'Stable' || group.protocolType !== 'consumer') return false
    this.#check(group, topics, nowMs)
    return this.#reason !== '' && this.#reason !== this.#usedReason
  }

  #check(group: ClassicGroup, topics: KnownTopics, nowMs: number): void {
    const checked = `${group.generationId} ${topics.version}`
    if (checked === this.#checked) return
    this.#checked = checked
    const counts = new Map(
      partitionsAddedSince(group.members.values(), topics).map(each => [each.topic, each.partition + 1])
    )
    const grown = [...counts].map(([topic, count]) => `${topic} has ${count}`).sort()
    const reason = grown.length === 0 ? '' : `partitions were added: ${grown.join(', ')}`
    if (reason !== this.#reason) this.#foundMs = nowMs
    this.#reason = reason
  }
}
