// Begins, cancels and lists reassignments of partitions (KIP-455), and elects leaders.

import { ErrorCode } from '../../../protocol/errors.ts'
import { groupedBy } from '../../../protocol/grouped.ts'
import { alterPartitionReassignments } from '../../../protocol/messages/alter-partition-reassignments.ts'
import { electLeaders } from '../../../protocol/messages/elect-leaders.ts'
import { listPartitionReassignments } from '../../../protocol/messages/list-partition-reassignments.ts'
import type { RequestDraft } from '../../../protocol/schema.ts'
import type { BrokerId, TopicPartition } from '../../../protocol/types.ts'
import { byName, flattenNamed } from '../../cluster/by-topic.ts'
import { ResponseError, throwIfError } from '../../cluster/errors.ts'
import { toController } from './controller.ts'
import type { Requests } from './remote.ts'

export interface Reassignment extends TopicPartition {
  readonly from: readonly BrokerId[]
  readonly to: readonly BrokerId[]
}

/** The error codes that count as success, because a topic may be deleted or a reassignment may complete at any time. */
const HARMLESS: readonly number[] = [
  ErrorCode.NONE,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.NO_REASSIGNMENT_IN_PROGRESS
]

export function listReassignments(remote: Requests, request: RequestDraft<typeof listPartitionReassignments>) {
  return remote.persist(async () => {
    const { errorCode, errorMessage, topics } = await toController(
      remote,
      listPartitionReassignments,
      request,
      each => [each]
    )
    throwIfError(errorCode, 'reassignments', errorMessage, 'DESCRIBE')
    return topics
  })
}

/** One attempt. */
export function requestReassignments(remote: Requests, request: RequestDraft<typeof alterPartitionReassignments>) {
  return toController(remote, alterPartitionReassignments, request, each => [each])
}

export async function reassignmentsOf(remote: Requests): Promise<readonly Reassignment[]> {
  const topics = await listReassignments(remote, { topics: null })
  return flattenNamed(topics).map(({ topic, partition, replicas, addingReplicas, removingReplicas }) => ({
    topic,
    partition,
    from: replicas.filter(id => !addingReplicas.includes(id)),
    to: replicas.filter(id => !removingReplicas.includes(id))
  }))
}

/** `to` is null to cancel the reassignment of a partition. `isPlanned` says that no person has chosen the replicas. */
export async function reassign(
  remote: Requests,
  changes: readonly (TopicPartition & { readonly to: readonly BrokerId[] | null })[],
  { isPlanned = false } = {}
): Promise<void> {
  if (changes.length === 0) return
  const topics = byName(changes, ({ partition, to }) => ({ partitionIndex: partition, replicas: to }))
  await remote.persist(async () => {
    const { errorCode, errorMessage, responses } = await requestReassignments(remote, { topics, isPlanned })
    throwIfError(errorCode, 'reassignments', errorMessage, 'ALTER')
    const failed = flattenNamed(responses).find(each => !HARMLESS.includes(each.errorCode))
    if (failed === undefined) return
    throw new ResponseError(
      failed.errorCode,
      `topic ${failed.topic}, partition ${failed.partition}`,
      failed.errorMessage
    )
  })
}

/** In the order of their numbers in the request. */
const ELECTION_TYPES = ['preferred', 'unclean'] as const
export type ElectionType = (typeof ELECTION_TYPES)[number]

/** Returns the error code of each partition. If its preferred leader is not in sync, the current leader stays. */
export async function requestElections(
  remote: Requests,
  type: ElectionType,
  partitions: readonly TopicPartition[]
): Promise<readonly (TopicPartition & { readonly errorCode: number })[]> {
  if (partitions.length === 0) return []
  const topicPartitions = [...groupedBy(partitions, each => each.topic)].map(([topic, list]) => ({
    topic,
    partitions: list.map(each => each.partition)
  }))
  return await remote.persist(async () => {
    const request = { electionType: ELECTION_TYPES.indexOf(type), topicPartitions }
    const { errorCode, replicaElectionResults } = await remote.any(electLeaders, request)
    throwIfError(errorCode, 'elections', null, 'ALTER')
    return replicaElectionResults.flatMap(({ topic, partitionResult }) =>
      partitionResult.map(each => ({ topic, partition: each.partitionId, errorCode: each.errorCode }))
    )
  })
}
