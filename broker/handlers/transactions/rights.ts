// Guards of the APIs for producer ids and transactions. The right on the transactional id is checked first.
import { ErrorCode } from '../../../protocol/errors.ts'
import type { addOffsetsToTxn } from '../../../protocol/messages/add-offsets-to-txn.ts'
import type { addPartitionsToTxn } from '../../../protocol/messages/add-partitions-to-txn.ts'
import type { describeTransactions } from '../../../protocol/messages/describe-transactions.ts'
import type { endTxn } from '../../../protocol/messages/end-txn.ts'
import type { initProducerId } from '../../../protocol/messages/init-producer-id.ts'
import type { listTransactions } from '../../../protocol/messages/list-transactions.ts'
import type { txnOffsetCommit } from '../../../protocol/messages/txn-offset-commit.ts'
import type { writeTxnMarkers } from '../../../protocol/messages/write-txn-markers.ts'
import { isInternalTopic } from '../../partitions/partitions.ts'
import { divide, type Guard, wholeRequest } from '../base/check.ts'
import { uncommitted } from '../groups/rights.ts'
import { FROM_LEADERS_SINCE } from './add-partitions-to-txn.ts'
import { refusedMarker } from './write-txn-markers.ts'

const TOPIC_IDS_SINCE = 6

export const guardInitProducerId: Guard<typeof initProducerId, 'transaction' | 'topic' | 'cluster'> = (
  request,
  check
) => {
  const { transactionalId } = request
  if (transactionalId === null && check.hasOnSome('topic')) return check.pass(request)
  const errorCode = transactionalId === null ? check.refusal('cluster') : check.refusal('transaction', transactionalId)
  return errorCode === ErrorCode.NONE ? check.pass(request) : { errorCode, producerId: -1, producerEpoch: -1 }
}

/** If one topic is refused, no partition is added. */
export const guardAddPartitions: Guard<typeof addPartitionsToTxn, 'transaction' | 'topic' | 'node'> = (
  request,
  check
) => {
  if (check.context.apiVersion >= FROM_LEADERS_SINCE) {
    const errorCode = check.refusal('node')
    return errorCode === ErrorCode.NONE ? check.pass(request) : { errorCode }
  }
  const ofAll = check.refusal('transaction', request.v3AndBelowTransactionalId)
  const codes = request.v3AndBelowTopics.map(
    ({ name }) => ofAll || (isInternalTopic(name) ? ErrorCode.TOPIC_AUTHORIZATION_FAILED : check.refusal('topic', name))
  )
  if ([ofAll, ...codes].every(each => each === ErrorCode.NONE)) return check.pass(request)
  const { topicsByName } = check.services.metadata.image
  const notAdded = (name: string, index: number): number =>
    topicsByName.get(name)?.partitions[index] ? ErrorCode.OPERATION_NOT_ATTEMPTED : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
  return {
    resultsByTopicV3AndBelow: request.v3AndBelowTopics.map(({ name, partitions }, at) => ({
      name,
      resultsByPartition: partitions.map(partitionIndex => ({
        partitionIndex,
        partitionErrorCode: codes[at] || notAdded(name, partitionIndex)
      }))
    }))
  }
}

export const guardAddOffsets: Guard<typeof addOffsetsToTxn, 'transaction' | 'group'> = (request, check) => {
  const errorCode = check.refusal('transaction', request.transactionalId) || check.refusal('group', request.groupId)
  return errorCode === ErrorCode.NONE ? check.pass(request) : { errorCode }
}

export const guardEndTxn: Guard<typeof endTxn, 'transaction'> = wholeRequest(
  'transaction',
  each => each.transactionalId
)

export const guardTxnOffsetCommit: Guard<typeof txnOffsetCommit, 'transaction' | 'group' | 'topic'> = async (
  request,
  check
) => {
  const ofAll = check.refusal('transaction', request.transactionalId) || check.refusal('group', request.groupId)
  const { allowed, merged } = divide(
    request.topics,
    each => ofAll || check.topicRefusal('topic', each, TOPIC_IDS_SINCE),
    uncommitted
  )
  if (allowed.length === 0) return { topics: merged([]) }
  const { topics } = await check.responseTo({ ...request, topics: allowed })
  return { topics: merged(topics) }
}

export const guardMarkers: Guard<typeof writeTxnMarkers, 'node' | 'admin'> = (request, check) => {
  const errorCode = check.has('admin') ? ErrorCode.NONE : check.refusal('node')
  if (errorCode === ErrorCode.NONE) return check.pass(request)
  return { markers: request.markers.map(each => refusedMarker(each, errorCode)) }
}

export const guardDescribeTransactions: Guard<typeof describeTransactions, 'transaction' | 'topic'> = async (
  request,
  check
) => {
  const { allowed, merged } = divide(
    request.transactionalIds,
    id => check.refusal('transaction', id),
    (transactionalId, errorCode) => ({ transactionalId, errorCode })
  )
  const { transactionStates } = await check.responseTo({ transactionalIds: allowed })
  const shown = transactionStates?.map(each => ({
    ...each,
    topics: each.topics?.filter(({ topic = '' }) => check.has('topic', topic))
  }))
  return { transactionStates: merged(shown) }
}

export const guardListTransactions: Guard<typeof listTransactions, 'transaction'> = async (request, check) => {
  const response = await check.responseTo(request)
  const shown = response.transactionStates?.filter(({ transactionalId = '' }) =>
    check.has('transaction', transactionalId)
  )
  return { ...response, transactionStates: shown }
}
