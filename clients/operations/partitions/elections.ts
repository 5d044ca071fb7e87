// Leader elections on request: of the preferred replica (KIP-183), or unclean ones (KIP-460).

import { ErrorCode, errorMessage } from '../../../protocol/errors.ts'
import { describeTopicPartitions } from '../../../protocol/messages/describe-topic-partitions.ts'
import type { BrokerId, TopicPartition } from '../../../protocol/types.ts'
import { unlessFailure } from '../requests/denied.ts'
import { type ElectionType, requestElections } from '../requests/reassignments.ts'
import type { Requests } from '../requests/remote.ts'
import { keyOf } from '../requests/topics.ts'
import type { ChosenPartition } from './choice.ts'

export interface Election extends TopicPartition {
  /** The leader before; -1 if there was none. */
  readonly from: BrokerId
  /** The new leader; null if none was elected, or if it is not known yet. */
  readonly to: BrokerId | null
  /** Why no leader was elected; null if one was. */
  readonly refusal: string | null
}

/** An unclean election never takes a partition from a leader. */
export function needsElection(type: ElectionType, { leader, replicas }: ChosenPartition): boolean {
  return type === 'unclean' ? leader < 0 : leader !== replicas[0]
}

export async function elect(
  remote: Requests,
  type: ElectionType,
  partitions: readonly ChosenPartition[]
): Promise<readonly Election[]> {
  const codes = new Map((await requestElections(remote, type, partitions)).map(each => [keyOf(each), each.errorCode]))
  return partitions.map(each => {
    const { topic, partition, leader: from, replicas } = each
    const refusal = refusalOf(codes.get(keyOf(each)) ?? ErrorCode.NONE, each)
    return { topic, partition, from, to: refusal === null && type === 'preferred' ? replicas[0]! : null, refusal }
  })
}

function refusalOf(errorCode: number, { replicas, isr }: ChosenPartition): string | null {
  const preferred = replicas[0]!
  switch (errorCode) {
    case ErrorCode.NONE:
    case ErrorCode.ELECTION_NOT_NEEDED:
      return null
    case ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE:
      return `broker ${preferred} is ${isr.includes(preferred) ? 'stopping, or its disk is full' : 'not in sync'}`
    case ErrorCode.ELIGIBLE_LEADERS_NOT_AVAILABLE:
      return `none of its replicas is running; start broker ${replicas.join(' or ')}`
    default:
      return errorMessage(errorCode)
  }
}

/** Returns the brokers that have all committed records of a partition without a leader: its last in-sync replicas and
 *  its eligible leader replicas (KIP-966). */
export async function completeReplicas(
  remote: Requests,
  { topic, partition }: TopicPartition
): Promise<readonly BrokerId[]> {
  const cursor = { topicName: topic, partitionIndex: partition }
  const request = { topics: [{ name: topic }], responsePartitionLimit: 1, cursor }
  const response = await unlessFailure('ERR_UNSUPPORTED_VERSION', remote.any(describeTopicPartitions, request), null)
  const found = response?.topics[0]?.partitions[0]
  return [...(found?.isrNodes ?? []), ...(found?.eligibleLeaderReplicas ?? [])].sort((a, b) => a - b)
}
