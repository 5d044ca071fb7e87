// Guards of the APIs that write, read and delete records.

import { ErrorCode } from '../../../protocol/errors.ts'
import type { deleteRecords } from '../../../protocol/messages/delete-records.ts'
import type { describeProducers } from '../../../protocol/messages/describe-producers.ts'
import type { fetch } from '../../../protocol/messages/fetch.ts'
import type { listOffsets } from '../../../protocol/messages/list-offsets.ts'
import type { offsetForLeaderEpoch } from '../../../protocol/messages/offset-for-leader-epoch.ts'
import type { produce } from '../../../protocol/messages/produce.ts'
import type { RequestOf } from '../../../protocol/schema.ts'
import { type Check, divide, type Guard, partitionErrors } from '../base/check.ts'
import type { Answer } from '../base/handler.ts'
import { replicaOf } from './fetch.ts'
import { hasTransactionalBatch, refusedTopic, unacknowledged } from './produce.ts'

const TOPIC_IDS_SINCE = 13

type ProduceCheck = Check<typeof produce, 'topic' | 'transaction'>

export function guardProduce(request: RequestOf<typeof produce>, check: ProduceCheck): Answer<typeof produce> {
  const { transactionalId, topicData } = request
  if (transactionalId !== null && !check.has('transaction', transactionalId)) return producePartly(request, check)
  for (const topic of topicData) {
    const name = check.context.apiVersion < TOPIC_IDS_SINCE ? topic.name : check.nameOf(topic.topicId)
    if (name === null || !check.has('topic', name)) return producePartly(request, check)
  }
  return check.pass(request)
}

/**
 * The slow path of `guardProduce`, for a request that is at least partly refused. This path is a separate function so
 * that a fully authorized request is not copied and needs no promise.
 */
async function producePartly(request: RequestOf<typeof produce>, check: ProduceCheck) {
  const { transactionalId, topicData, acks } = request
  const isInTransaction = transactionalId !== null && hasTransactionalBatch(request)
  const ofAll = isInTransaction ? check.refusal('transaction', transactionalId) : ErrorCode.NONE
  const topics = divide(topicData, each => ofAll || check.topicRefusal('topic', each, TOPIC_IDS_SINCE), refusedTopic)
  const response = await check.responseTo({ ...request, topicData: topics.allowed })
  return acks === 0 ? unacknowledged(topics.merged([])) : { ...response, responses: topics.merged(response.responses) }
}

/**
 * A consumer's rights on its topics are checked at every read, because an incremental fetch does not name the topics,
 * and a right may be revoked while the request waits.
 */
export const guardFetch: Guard<typeof fetch, 'topic' | 'node'> = (request, check) => {
  const { listener, apiVersion } = check.context
  const hasIds = apiVersion >= TOPIC_IDS_SINCE
  if (listener === 'broker' && replicaOf(request) < 0) {
    return check.pass(request, name => (hasIds ? check.refusalById('topic', name) : check.refusal('topic', name ?? '')))
  }
  const errorCode = check.refusal('node')
  if (errorCode === ErrorCode.NONE) {
    if (listener === 'controller') check.services.authorizer.expectSuperUser(check.context)
    return check.pass(request)
  }
  if (listener === 'controller') return { errorCode, responses: hasIds ? [] : unreadTopics(request, errorCode) }
  // An unauthorized follower gets no fetch session, because follower sessions can evict consumer sessions from the
  // cache.
  if (request.sessionEpoch > 0) return { errorCode: ErrorCode.FETCH_SESSION_ID_NOT_FOUND }
  return { responses: unreadTopics(request, ErrorCode.TOPIC_AUTHORIZATION_FAILED) }
}

function unreadTopics({ topics }: RequestOf<typeof fetch>, errorCode: number) {
  return topics.map(({ topic, topicId, partitions }) => ({
    topic,
    topicId,
    partitions: partitions.map(each => ({ partitionIndex: each.partition, errorCode, highWatermark: -1, records: [] }))
  }))
}

export const guardListOffsets: Guard<typeof listOffsets, 'topic' | 'group'> = async (request, check) => {
  const ofGroup = request.shareGroupId === '' ? ErrorCode.NONE : check.refusal('group', request.shareGroupId)
  const { allowed, merged } = divide(
    request.topics,
    ({ name }) => ofGroup || check.refusal('topic', name),
    ({ name, partitions }, errorCode) => ({ name, partitions: partitionErrors(partitions, errorCode) })
  )
  const { topics } = await check.responseTo({ ...request, topics: allowed })
  return { topics: merged(topics) }
}

export const guardEpochOffsets: Guard<typeof offsetForLeaderEpoch, 'topic' | 'node'> = async (request, check) => {
  const { allowed, merged } = divide(
    request.topics,
    ({ topic }) => (check.has('node') ? ErrorCode.NONE : check.refusal('topic', topic)),
    ({ topic, partitions }, errorCode) => ({
      topic,
      partitions: partitions.map(({ partition }) => ({ partition, errorCode }))
    })
  )
  const { topics } = await check.responseTo({ ...request, topics: allowed })
  return { topics: merged(topics) }
}

export const guardDeleteRecords: Guard<typeof deleteRecords, 'topic'> = async (request, check) => {
  const { allowed, merged } = divide(
    request.topics,
    ({ name }) => check.refusal('topic', name),
    ({ name, partitions }, errorCode) => ({
      name,
      partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode, lowWatermark: -1 }))
    })
  )
  const { topics } = await check.responseTo({ ...request, topics: allowed })
  return { topics: merged(topics) }
}

export const guardDescribeProducers: Guard<typeof describeProducers, 'topic'> = async (request, check) => {
  const { allowed, merged } = divide(
    request.topics,
    ({ name }) => check.refusal('topic', name),
    ({ name, partitionIndexes }, errorCode) => ({ name, partitions: partitionErrors(partitionIndexes, errorCode) })
  )
  const { topics } = await check.responseTo({ topics: allowed })
  return { topics: merged(topics) }
}
