// Begins and lists reassignments of partitions.

import type { ListPartitionReassignmentsResponse } from 'kafkajs'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { TopicPartition } from '../../../protocol/types.ts'
import { flattenNamed } from '../../cluster/by-topic.ts'
import type { Requests } from '../../cluster/requests.ts'
import { listReassignments, requestReassignments } from '../../operations/requests/reassignments.ts'
import { errorOf } from '../errors.ts'
import { numberOf } from '../option-reading.ts'
import { type OptionsOf, TIMEOUT_MS } from './arguments.ts'
import { newError, type Outcome, settle } from './failures.ts'

/** An error of the whole request has no topic. */
type Result = Outcome & Partial<TopicPartition>

export async function listPartitionReassignments(requests: Requests, options: OptionsOf<'listPartitionReassignments'>) {
  const asked = options.topics?.map(each => ({ name: each.topic, partitionIndexes: each.partitions })) ?? null
  const found = await listReassignments(requests, { topics: asked, timeoutMs: numberOf(options.timeout) ?? TIMEOUT_MS })
  const topics = found.map(({ name, partitions }) => ({
    name,
    partitions: partitions.map(({ partitionIndex, ...replicas }) => ({ partition: partitionIndex, ...replicas }))
  }))
  // kafkajs returns `name` and `partition`, contrary to its types.
  return { topics } as unknown as ListPartitionReassignmentsResponse
}

export async function alterPartitionReassignments(
  requests: Requests,
  options: OptionsOf<'alterPartitionReassignments'>
): Promise<void> {
  const topics = options.topics.map(({ topic, partitionAssignment }) => ({
    name: topic,
    partitions: partitionAssignment.map(({ partition, replicas }) => ({ partitionIndex: partition, replicas }))
  }))
  const { failed, exhausted } = await settle<Result>(requests, [ErrorCode.UNKNOWN_TOPIC_OR_PARTITION], async () => {
    const { errorCode, responses } = await requestReassignments(requests, {
      topics,
      timeoutMs: numberOf(options.timeout) ?? TIMEOUT_MS
    })
    if (errorCode !== ErrorCode.NONE) return [{ errorCode }]
    return flattenNamed(responses)
  })
  if (failed[0] === undefined) return
  if (exhausted && failed[0].errorCode === ErrorCode.NOT_CONTROLLER) throw exhausted
  const errors = failed.map(({ errorCode, topic, partition }) =>
    newError('KafkaJSAlterPartitionReassignmentsError', errorOf(errorCode), topic, partition)
  )
  throw failed[0].topic === undefined
    ? errors[0]
    : newError('KafkaJSAggregateError', 'Errors altering partition reassignments', errors)
}
