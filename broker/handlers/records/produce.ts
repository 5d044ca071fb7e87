// Produce, versions 3-13. Each partition succeeds or fails on its own. With acks=-1, the response waits until the high
// watermark includes the batch. With the default flush policy, every in-sync replica has then synced the batch. With
// acks=1, the response waits for the leader's write. With acks=0, there is no response. Version 8 names invalid records
// (KIP-467), version 10 the new leader (KIP-951), and version 13 uses topic ids.
import { ACKS_ALL } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { isFailure } from '../../../protocol/failure.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { BATCH_HEADER_BYTES, isTransactional } from '../../../protocol/records/batch.ts'
import { writeRefusal } from '../../../replication/write-rules.ts'
import { usesZstd } from '../../../storage/log/write/validate.ts'
import { CONDITIONAL_CLIENT_ID } from '../../net/request-context.ts'
import { type AppendValid, appendNow } from '../../partitions/client-appends.ts'
import { appendIfAtEnd } from '../../partitions/conditional-appends.ts'
import type { Partition } from '../../partitions/partition/partition.ts'
import { isInternalTopic, type Located } from '../../partitions/partitions.ts'
import type { PartitionRequest, PartitionResponse, ProduceRequest } from '../../partitions/produce-checks.ts'
import { appendInTransaction } from '../../transactions/writes/transactional-append.ts'
import type { Answer } from '../base/answer.ts'
import { type Check, divide, on } from '../base/check.ts'
import { handler } from '../base/handler.ts'
import { type Needs, Pending } from './produce-pending.ts'
import { emptyResponse, fail, refuseAll, refusedTopic, type TopicRequest, unacknowledged } from './produce-responses.ts'
import { needsSlices, type Position, visitInSlices } from './produce-slices.ts'

/** The first Produce version that may contain zstd batches. A client that uses an older version might not be able to
 *  read zstd back from the topic (KIP-110). */
const ZSTD_SINCE = 7
/** Clients with this client id may write to internal topics (AdminUtils.ADMIN_CLIENT_ID). */
const ADMIN_CLIENT_ID = '__admin_client'
const TOPIC_IDS_SINCE = 13

export const onProduce = handler({
  api: produce,
  permissions: {
    topic: on('TOPIC', 'WRITE'),
    transaction: on('TRANSACTIONAL_ID', 'WRITE', 'in a transaction')
  },
  guard: guardProduce,
  handle: (request, context, services: Needs) => {
    if (request.acks < -1 || request.acks > 1) return refuseAll(request, ErrorCode.INVALID_REQUIRED_ACKS)
    if (services.produceChecks.hasOutdatedMetadata(request, context))
      return refuseAll(request, ErrorCode.LEADER_NOT_AVAILABLE)
    const pending = new Pending(request, context, services)
    const isSliced = needsSlices(request, context)
    for (let t = 0; t < request.topicData.length; t++) {
      const topic = request.topicData[t]!
      const partitionResponses = new Array<PartitionResponse>(topic.partitionData.length)
      pending.responses[t] = { name: topic.name, topicId: topic.topicId, partitionResponses }
      if (isSliced) continue
      for (let p = 0; p < partitionResponses.length; p++) {
        partitionResponses[p] = pending.decided(append(topic, topic.partitionData[p]!, pending))
      }
    }
    if (isSliced)
      pending.awaitSlices(
        visitInSlices(request, context, services.clock, at => pending.metered(() => appendAt(at, pending)))
      )
    return pending.answer()
  }
})

function appendAt({ topicAt, partitionAt }: Position, pending: Pending): void {
  const topic = pending.request.topicData[topicAt]!
  const sent = topic.partitionData[partitionAt]!
  pending.responses[topicAt]!.partitionResponses[partitionAt] =
    pending.mayBeDropped && pending.isGone
      ? fail(emptyResponse(sent.index), ErrorCode.REQUEST_TIMED_OUT)
      : pending.decided(append(topic, sent, pending))
}

function append(topic: TopicRequest, sent: PartitionRequest, pending: Pending): PartitionResponse {
  const { index, records } = sent
  const { request, context, services } = pending
  const byId = context.apiVersion >= TOPIC_IDS_SINCE
  const located = services.partitions.locate(byId ? null : topic.name, byId ? topic.topicId : null, index)
  const response = emptyResponse(index)
  if (pending.forwarding?.keep(response, located.topic, sent, located.partition !== null))
    return fail(response, ErrorCode.NOT_LEADER_OR_FOLLOWER)
  if (located.errorCode === ErrorCode.NONE || located.errorCode === ErrorCode.KAFKA_STORAGE_ERROR) {
    services.measures.topic(located.topic).produceRequests++
  }
  const refusal = refusalOf(located, records, pending)
  if (refusal !== null) return fail(response, refusal.errorCode, refusal.message, located)
  const { partition } = located as { partition: Partition }
  if (request.acks === ACKS_ALL && partition.hasTooFewWritableReplicas)
    return fail(response, ErrorCode.NOT_ENOUGH_REPLICAS)
  const admission = services.produceChecks.admit(partition, records as Buffer, context)
  if (admission !== ErrorCode.NONE) return fail(response, admission)
  const appendValid = appendOf(records as Buffer, sent, pending)
  const check = partition.writeRules.checksContents ? services.produceChecks.contentCheckOf(partition) : null
  try {
    const result = services.partitions.appends.append({
      partition,
      records: records as Buffer,
      clock: services.clock,
      sender: pending,
      append: appendValid,
      check
    })
    return result instanceof Promise
      ? pending.appending(response, partition, result)
      : pending.appended(response, partition, result)
  } catch (error) {
    if (!isFailure(error)) throw error
    return pending.failed(response, error)
  }
}

function appendOf(records: Buffer, sent: PartitionRequest, pending: Pending): AppendValid {
  const { request, context, services } = pending
  const append = pending.forwarding?.appendOf(sent) ?? appendNow
  if (request.transactionalId !== null && isTransactional(records, 0))
    return appendInTransaction(request.transactionalId, context.apiVersion, services.verification, {
      now: append,
      afterWait: (partition, batch) => services.partitions.appends.appendAfterWait(partition, batch, pending, append)
    })
  return context.clientId === CONDITIONAL_CLIENT_ID ? appendIfAtEnd(records) : append
}

function refusalOf(
  located: Located,
  records: Buffer | null,
  { request, context }: Pending
): { errorCode: number; message?: string } | null {
  if (located.partition === null) return located
  // The append applies the rules again. What they refuse in any case is not worth validating.
  const refusal = writeRefusal(located.partition.writeRules, 'continuation')
  if (refusal !== null) return { errorCode: refusal.errorCode, message: refusal.errorMessage }
  if (isInternalTopic(located.topic) && context.clientId !== ADMIN_CLIENT_ID) {
    return { errorCode: ErrorCode.INVALID_TOPIC_EXCEPTION, message: `only the broker may write to ${located.topic}` }
  }
  if (records === null || records.length < BATCH_HEADER_BYTES) {
    return {
      errorCode: ErrorCode.INVALID_RECORD,
      message: 'a produce request must contain exactly one complete record batch'
    }
  }
  if (context.apiVersion < ZSTD_SINCE && usesZstd(records)) {
    return { errorCode: ErrorCode.UNSUPPORTED_COMPRESSION_TYPE }
  }
  if (request.transactionalId === null && isTransactional(records, 0)) {
    const message = 'a request with a transactional batch needs a transactional id'
    return { errorCode: ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED, message }
  }
  return null
}

type PermissionCheck = Check<typeof produce, 'topic' | 'transaction'>

function guardProduce(request: ProduceRequest, check: PermissionCheck): Answer<typeof produce> {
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
async function producePartly(request: ProduceRequest, check: PermissionCheck) {
  const { transactionalId, topicData, acks } = request
  const isInTransaction = transactionalId !== null && hasTransactionalBatch(request)
  const ofAll = isInTransaction ? check.refusal('transaction', transactionalId) : ErrorCode.NONE
  const topics = divide(topicData, each => ofAll || check.topicRefusal('topic', each, TOPIC_IDS_SINCE), refusedTopic)
  const response = await check.responseTo({ ...request, topicData: topics.allowed })
  return acks === 0 ? unacknowledged(topics.merged([])) : { ...response, responses: topics.merged(response.responses) }
}

function hasTransactionalBatch({ topicData }: ProduceRequest): boolean {
  const isInTransaction = ({ records }: PartitionRequest): boolean =>
    records !== null && records.length >= BATCH_HEADER_BYTES && isTransactional(records, 0)
  return topicData.some(({ partitionData }) => partitionData.some(isInTransaction))
}
