// DescribeTopicPartitions, version 0: returns partitions with their eligible leader replicas, page by page (KIP-966).
// Topics are ordered by name. If a page is full, the response contains a cursor for the next page.
import { ErrorCode } from '../../../protocol/errors.ts'
import { describeTopicPartitions } from '../../../protocol/messages/describe-topic-partitions.ts'
import type { RequestOf } from '../../../protocol/schema.ts'
import { topicNameRefusal } from '../../../protocol/topic-names.ts'
import { ZERO_UUID } from '../../../protocol/types.ts'
import type { MetadataImage } from '../../../replication/metadata/image.ts'
import type { Partition, Topic } from '../../../replication/metadata/partition.ts'
import { isInternalTopic } from '../../partitions/partitions.ts'
import { divide, on } from '../base/check.ts'
import { liveEndpoints, offlineReplicas } from '../base/endpoints.ts'
import { handler } from '../base/handler.ts'
import type { Services } from '../base/services.ts'

/** The parts of the broker that this file uses. */
type Needs = Pick<Services, 'nodeId' | 'config' | 'hostGateway' | 'metadata' | 'authorizer'>

type Request = RequestOf<typeof describeTopicPartitions>
type Shown = (partition: Partition, partitionIndex: number) => ReturnType<typeof described>

export const onDescribeTopicPartitions = handler({
  api: describeTopicPartitions,
  permissions: { topic: on('TOPIC', 'DESCRIBE') },
  /** The handler gets a list of names even if the client has asked for all topics. Otherwise the cursor for the next page
   *  could name a topic that the caller may not describe. */
  guard: async (request, check) => {
    if (hasBadCursor(request)) return check.responseTo(request)
    const first = request.cursor?.topicName ?? ''
    const names =
      request.topics.length > 0
        ? request.topics.map(({ name }) => name)
        : [...check.services.metadata.image.topicsByName.keys()].filter(name => check.has('topic', name))
    const { allowed, merged } = divide(
      names.filter(name => name >= first),
      name => check.refusal('topic', name),
      (name, errorCode) => ({ name, errorCode })
    )
    if (allowed.length === 0) return { topics: merged([]) }
    const cursor = allowed.includes(first) ? request.cursor : null
    const response = await check.responseTo({ ...request, cursor, topics: allowed.map(name => ({ name })) })
    return { ...response, topics: merged(response.topics) }
  },
  handle: (request, context, services: Needs) => {
    const { metadata, config, authorizer } = services
    if (hasBadCursor(request))
      return { topics: request.topics.map(({ name }) => missing(name, ErrorCode.INVALID_REQUEST)) }
    const limit = Math.max(1, Math.min(request.responsePartitionLimit, config.get('max.request.partition.size.limit')))
    const isReachable = new Set(liveEndpoints(context, services).map(each => each.nodeId))
    const shown = (partition: Partition, partitionIndex: number) =>
      described(partition, partitionIndex, isReachable, offlineReplicas(partition, context, services))
    const { topics, nextCursor } = page(request, metadata.image, limit, shown)
    const operationsOn = (name: string): number => authorizer.operations(context, 'TOPIC', name)
    return { topics: topics.map(each => ({ ...each, topicAuthorizedOperations: operationsOn(each.name) })), nextCursor }
  }
})

function hasBadCursor({ cursor, topics }: Request): boolean {
  if (cursor === null) return false
  return cursor.partitionIndex < 0 || (topics.length > 0 && !topics.some(({ name }) => name === cursor.topicName))
}

function page({ topics, cursor }: Request, { topicsByName }: MetadataImage, limit: number, shown: Shown) {
  const names = topics.length === 0 ? [...topicsByName.keys()] : [...new Set(topics.map(topic => topic.name))]
  const first = cursor?.topicName ?? ''
  const response = []
  let left = limit
  for (const name of names.filter(each => each >= first).sort(byCodeUnits)) {
    const topic = topicsByName.get(name)
    if (!topic) {
      const isIllegal = topicNameRefusal(name) !== null
      response.push(missing(name, isIllegal ? ErrorCode.INVALID_TOPIC_EXCEPTION : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION))
      continue
    }
    const from = name === cursor?.topicName ? cursor.partitionIndex : 0
    if (left === 0) return { topics: response, nextCursor: { topicName: name, partitionIndex: from } }
    const upto = Math.min(topic.partitions.length, from + left)
    response.push(present(topic, from, upto, shown))
    left -= Math.max(0, upto - from)
    if (upto < topic.partitions.length)
      return { topics: response, nextCursor: { topicName: name, partitionIndex: upto } }
  }
  return { topics: response, nextCursor: null }
}

function present(topic: Topic, from: number, upto: number, shown: Shown) {
  return {
    errorCode: ErrorCode.NONE,
    name: topic.name,
    topicId: topic.topicId,
    isInternal: isInternalTopic(topic.name),
    partitions: topic.partitions.slice(from, upto).map((partition, index) => shown(partition, from + index))
  }
}

function described(
  partition: Partition,
  partitionIndex: number,
  isReachable: ReadonlySet<number>,
  offline: readonly number[]
) {
  return {
    // A partition without a leader is not an error here. Only Metadata reports a missing leader as an error
    // (KRaftMetadataCache.java).
    errorCode: ErrorCode.NONE,
    partitionIndex,
    leaderId: isReachable.has(partition.leader) ? partition.leader : -1,
    leaderEpoch: partition.leaderEpoch,
    replicaNodes: partition.replicas,
    isrNodes: partition.isr,
    eligibleLeaderReplicas: partition.elr,
    lastKnownElr: partition.lastKnownElr,
    offlineReplicas: offline
  }
}

function missing(name: string, errorCode: number) {
  return {
    errorCode,
    name,
    topicId: ZERO_UUID,
    isInternal: isInternalTopic(name),
    partitions: []
  }
}

/** Compares texts like Java's String.compareTo. */
function byCodeUnits(left: string, right: string): number {
  return left < right ? -1 : left > right ? 1 : 0
}
