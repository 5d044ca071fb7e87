// Tells whether a partition still has the log in which a range was looked up. The topic id reveals a topic that was created
// again, and the leader epoch a truncation (KIP-320).
import { isDeepStrictEqual } from 'node:util'
import { ErrorCode } from '../../../protocol/errors.ts'
import { offsetForLeaderEpoch } from '../../../protocol/messages/offset-for-leader-epoch.ts'
import {
  type BrokerId,
  type LeaderEpoch,
  type Offset,
  type TopicPartition,
  type Uuid,
  ZERO_UUID
} from '../../../protocol/types.ts'
import { type ClusterMetadata, type Remote, type Requests, ResponseError, throwIfError } from './remote.ts'
import { keyOf } from './topics.ts'

export interface LogIdentity {
  readonly topicId: Uuid
  readonly leaderId: BrokerId
  readonly leaderEpoch: LeaderEpoch
}

/** By `keyOf`. Empty for brokers before Apache Kafka 2.8, which have no topic ids. */
function logsIn({ topics }: ClusterMetadata): Map<string, LogIdentity> {
  const logs = new Map<string, LogIdentity>()
  for (const { name, topicId, partitions: states } of topics.filter(each => each.topicId !== ZERO_UUID)) {
    for (const { partitionIndex: partition, leaderId, leaderEpoch } of states)
      logs.set(keyOf({ topic: name ?? '', partition }), { topicId, leaderId, leaderEpoch })
  }
  return logs
}

/** Repeats `lookUp` until no leader has changed meanwhile. Because of that check, its requests need no metadata of their
 *  own, and the first attempt can use the response in which the caller has found the partitions. */
export function logsOf<T>(
  remote: Remote,
  partitions: readonly TopicPartition[],
  lookUp: (requests: Requests) => Promise<T>
) {
  const names = [...new Set(partitions.map(each => each.topic))]
  const { latest } = remote.cluster
  const described = latest?.topics.length === names.length ? logsIn(latest) : undefined
  let known = partitions.every(each => described?.has(keyOf(each))) ? latest : undefined
  return remote.persist(async () => {
    const before = known ?? (await remote.metadata(names))
    known = undefined
    const logs = logsIn(before)
    const result = await lookUp({
      any: remote.any.bind(remote),
      to: remote.to.bind(remote),
      metadata: async asked => (asked === null ? await remote.metadata(null) : before),
      persist: attempt => attempt()
    })
    if (isDeepStrictEqual(logs, logsIn(await remote.metadata(names)))) return { logs, result }
    throw new ResponseError(ErrorCode.FENCED_LEADER_EPOCH, `topic ${partitions[0]?.topic}`)
  })
}

/** One attempt. The offset up to which the present log has the records of an earlier leader; infinite if not known. */
export async function endOfEpoch(
  remote: Remote,
  place: TopicPartition,
  current: LogIdentity,
  leaderEpoch: LeaderEpoch
): Promise<Offset> {
  const { topic, partition } = place
  const partitions = [{ partition, currentLeaderEpoch: current.leaderEpoch, leaderEpoch }]
  const request = { replicaId: -1, topics: [{ topic, partitions }] }
  const response = await remote.to(current.leaderId, offsetForLeaderEpoch, request, { partitions: [place] })
  const { errorCode = ErrorCode.NETWORK_EXCEPTION, endOffset = -1 } = response.topics[0]?.partitions[0] ?? {}
  throwIfError(errorCode, `topic ${topic}, partition ${partition}`)
  return endOffset < 0 ? Number.POSITIVE_INFINITY : endOffset
}
