// Describes the cluster and its topics.
import { ErrorCode } from '../../../protocol/errors.ts'
import type { TopicPartition } from '../../../protocol/types.ts'
import type { Requests } from '../../cluster/requests.ts'
import type { TopicMetadata } from '../../cluster/topics.ts'
import { partitionMetadataOf } from '../cluster.ts'
import type { OptionsOf } from './arguments.ts'
import { keepWrapped, settle, succeeded } from './failures.ts'

export async function describeCluster(requests: Requests) {
  const { brokers, controllerId, clusterId } = await requests.persist(() => requests.metadata([]))
  return {
    brokers: brokers.map(({ nodeId, host, port }) => ({ nodeId, host, port })),
    controller: controllerId < 0 ? null : controllerId,
    clusterId: clusterId as string
  }
}

export async function listTopics(requests: Requests): Promise<string[]> {
  return (await allTopics(requests)).map(each => each.name!)
}

export async function fetchTopicMetadata(requests: Requests, options?: OptionsOf<'fetchTopicMetadata'>) {
  const found = await (options?.topics?.length ? namedTopics(requests, options.topics) : allTopics(requests))
  return { topics: found.map(each => ({ name: each.name!, partitions: partitionMetadataOf(each) })) }
}

/** In ascending order for each topic. With `mayAppear`, an unknown topic is retried. */
export async function partitionsOf(
  requests: Requests,
  topics: readonly string[],
  { mayAppear = false } = {}
): Promise<TopicPartition[]> {
  return (await namedTopics(requests, topics, mayAppear)).flatMap(({ name, partitions }) =>
    partitions.map(each => ({ topic: name!, partition: each.partitionIndex })).sort((a, b) => a.partition - b.partition)
  )
}

async function allTopics(requests: Requests): Promise<TopicMetadata[]> {
  return (await requests.persist(() => requests.metadata(null))).topics
}

async function namedTopics(requests: Requests, names: readonly string[], mayAppear = false): Promise<TopicMetadata[]> {
  const finalCodes = mayAppear ? [] : [ErrorCode.UNKNOWN_TOPIC_OR_PARTITION]
  const settled = await settle(requests, finalCodes, async () => (await requests.metadata(names)).topics)
  return settled.exhausted ? keepWrapped(settled.exhausted) : succeeded(settled)
}
