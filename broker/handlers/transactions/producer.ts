// The APIs with which a producer gets its id and runs transactions. The permission on the transactional id is checked
// first.

import { EPOCH_PER_TRANSACTION } from '../../../protocol/cluster/marker.ts'
import { CONSUMER_OFFSETS } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { addOffsetsToTxn } from '../../../protocol/messages/add-offsets-to-txn.ts'
import { addPartitionsToTxn } from '../../../protocol/messages/add-partitions-to-txn.ts'
import { endTxn } from '../../../protocol/messages/end-txn.ts'
import { initProducerId } from '../../../protocol/messages/init-producer-id.ts'
import { isInternalTopic } from '../../partitions/partitions.ts'
import { nextProducerOf } from '../../transactions/decide.ts'
import { addPartitions } from '../../transactions/writes/add-partitions.ts'
import { on } from '../base/check.ts'
import { handler } from '../base/handler.ts'
import type { Services } from '../base/services.ts'

/** The parts of the broker that this file uses. */
type Needs = Pick<Services, 'metadata' | 'producerIds' | 'transactions' | 'config' | 'channel' | 'groups'>

const NO_PRODUCER = -1
const INIT_FENCED_SINCE = 4

/** InitProducerId, versions 0-5. An idempotent producer always gets a new producer id, even if the request contains
 *  an id, because an idempotent producer increments its epoch itself (KIP-360). A transactional producer gets the
 *  next epoch of its transactional id, after an open transaction of that id has ended. */
export const onInitProducerId = handler({
  api: initProducerId,
  permissions: {
    transaction: on('TRANSACTIONAL_ID', 'WRITE', 'for a transactional producer'),
    topic: on('TOPIC', 'WRITE', 'any topic, for an idempotent producer'),
    cluster: on('CLUSTER', 'IDEMPOTENT_WRITE', 'as an alternative for an idempotent producer')
  },
  guard: (request, check) => {
    const { transactionalId } = request
    if (transactionalId === null && check.hasOnSome('topic')) return check.pass(request)
    const errorCode =
      transactionalId === null ? check.refusal('cluster') : check.refusal('transaction', transactionalId)
    return errorCode === ErrorCode.NONE ? check.pass(request) : { errorCode, producerId: -1, producerEpoch: -1 }
  },
  handle: async (request, { apiVersion }, services: Needs) => {
    const { transactionalId, producerId, producerEpoch, transactionTimeoutMs: timeoutMs } = request
    const refused = (errorCode: number) => ({ errorCode, producerId: NO_PRODUCER, producerEpoch: -1 })
    // The request must contain both a producer id and an epoch, or neither (KafkaApis.handleInitProducerIdRequest).
    if ((producerId === NO_PRODUCER) !== (producerEpoch === -1)) return refused(ErrorCode.INVALID_REQUEST)
    if (transactionalId === null) {
      const fresh = await services.producerIds.next()
      return fresh.errorCode === ErrorCode.NONE ? { ...fresh, producerEpoch: 0 } : refused(fresh.errorCode)
    }
    const expected = producerId === NO_PRODUCER ? null : { producerId, producerEpoch }
    const { errorCode, response } = await services.transactions.initProducer(transactionalId, { timeoutMs, expected })
    if (response === null) return refused(withoutFenced(errorCode, apiVersion, INIT_FENCED_SINCE))
    return { errorCode, producerId: response.producerId, producerEpoch: response.producerEpoch }
  }
})

const FROM_LEADERS_SINCE = 4

/** AddPartitionsToTxn, versions 0-5. Producers send versions 0-3, for one transaction. Partition leaders send
 *  versions 4 and 5, for many transactions (KIP-890). */
export const onAddPartitionsToTxn = handler({
  api: addPartitionsToTxn,
  permissions: {
    transaction: on('TRANSACTIONAL_ID', 'WRITE'),
    topic: on('TOPIC', 'WRITE'),
    node: on('CLUSTER', 'CLUSTER_ACTION', 'instead of both from version 4 on, which brokers send')
  },
  /** If one topic is refused, no partition is added. */
  guard: (request, check) => {
    if (check.context.apiVersion >= FROM_LEADERS_SINCE) {
      const errorCode = check.refusal('node')
      return errorCode === ErrorCode.NONE ? check.pass(request) : { errorCode }
    }
    const ofAll = check.refusal('transaction', request.v3AndBelowTransactionalId)
    const codes = request.v3AndBelowTopics.map(
      ({ name }) =>
        ofAll || (isInternalTopic(name) ? ErrorCode.TOPIC_AUTHORIZATION_FAILED : check.refusal('topic', name))
    )
    if ([ofAll, ...codes].every(each => each === ErrorCode.NONE)) return check.pass(request)
    const { topicsByName } = check.services.metadata.image
    const notAdded = (name: string, index: number): number =>
      topicsByName.get(name)?.partitions[index]
        ? ErrorCode.OPERATION_NOT_ATTEMPTED
        : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    return {
      resultsByTopicV3AndBelow: request.v3AndBelowTopics.map(({ name, partitions }, at) => ({
        name,
        resultsByPartition: partitions.map(partitionIndex => ({
          partitionIndex,
          partitionErrorCode: codes[at] || notAdded(name, partitionIndex)
        }))
      }))
    }
  },
  handle: async (request, { apiVersion }, services: Needs) => {
    if (apiVersion >= FROM_LEADERS_SINCE) {
      const results = request.transactions.map(async each => ({
        transactionalId: each.transactionalId,
        topicResults: await addPartitions(each, 'leader', services)
      }))
      return { resultsByTransaction: await Promise.all(results) }
    }
    const addition = {
      transactionalId: request.v3AndBelowTransactionalId,
      producerId: request.v3AndBelowProducerId,
      producerEpoch: request.v3AndBelowProducerEpoch,
      verifyOnly: false,
      topics: request.v3AndBelowTopics
    }
    const results = await addPartitions(addition, 'producer', services)
    for (const { resultsByPartition } of results) {
      for (const each of resultsByPartition)
        each.partitionErrorCode = withoutFenced(each.partitionErrorCode, apiVersion)
    }
    return { resultsByTopicV3AndBelow: results }
  }
})

/** AddOffsetsToTxn, versions 0-4: adds the group's partition of __consumer_offsets to a transaction. */
export const onAddOffsetsToTxn = handler({
  api: addOffsetsToTxn,
  permissions: { transaction: on('TRANSACTIONAL_ID', 'WRITE'), group: on('GROUP', 'READ') },
  guard: (request, check) => {
    const errorCode = check.refusal('transaction', request.transactionalId) || check.refusal('group', request.groupId)
    return errorCode === ErrorCode.NONE ? check.pass(request) : { errorCode }
  },
  handle: async (request, { apiVersion }, services: Needs) => {
    const { transactionalId, producerId, producerEpoch, groupId } = request
    // Usually FindCoordinator for a group creates __consumer_offsets, but producers send AddOffsetsToTxn first.
    const exists = (): boolean => services.metadata.image.topicsByName.has(CONSUMER_OFFSETS)
    if (!exists()) await services.channel.autoCreate([CONSUMER_OFFSETS])
    if (!exists()) return { errorCode: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS }
    const topics = [{ name: CONSUMER_OFFSETS, partitions: [services.groups.partitionOf(groupId)] }]
    const addition = { producerId, producerEpoch, topics, clientVersion: 0 }
    const { errorCode } = await services.transactions.addPartitions(transactionalId, addition)
    return { errorCode: withoutFenced(errorCode, apiVersion) }
  }
})

const NEXT_EPOCH_SINCE = 5

/** EndTxn, versions 0-5. The response is sent when the decision is committed; the markers are written after that. In
 *  version 5, it contains the id and the epoch for the producer's next transaction (KIP-890). */
export const onEndTxn = handler({
  api: endTxn,
  permissions: { transaction: on('TRANSACTIONAL_ID', 'WRITE') },
  guard: (request, check) => check.passOrRefuse(request, 'transaction', request.transactionalId),
  handle: async (request, { apiVersion }, { transactions }: Needs) => {
    const { transactionalId, producerId, producerEpoch, committed: commits } = request
    const clientVersion = apiVersion >= NEXT_EPOCH_SINCE ? EPOCH_PER_TRANSACTION : 0
    const end = { producerId, producerEpoch, commits, clientVersion }
    const { errorCode, response } = await transactions.endTransaction(transactionalId, end)
    return response === null ? { errorCode: withoutFenced(errorCode, apiVersion) } : nextProducerOf(response)
  }
})

/** Replaces PRODUCER_FENCED for the versions before `since`, whose clients do not know this error code (KIP-588). */
function withoutFenced(errorCode: number, apiVersion: number, since = 2): number {
  return errorCode === ErrorCode.PRODUCER_FENCED && apiVersion < since ? ErrorCode.INVALID_PRODUCER_EPOCH : errorCode
}
