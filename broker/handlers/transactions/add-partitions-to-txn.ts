// AddPartitionsToTxn, versions 0-5. Producers send versions 0-3, for one transaction. Partition leaders send versions 4
// and 5, for many transactions (KIP-890).
import { addPartitionsToTxn } from '../../../protocol/messages/add-partitions-to-txn.ts'
import { addPartitions } from '../../transactions/writes/add-partitions.ts'
import { handler } from '../base/handler.ts'
import type { Services } from '../base/services.ts'
import { withoutFenced } from './producer-fenced.ts'

/** The parts of the broker that this file uses. */
type Needs = Pick<Services, 'config' | 'metadata' | 'transactions'>

export const FROM_LEADERS_SINCE = 4

export const onAddPartitionsToTxn = handler(addPartitionsToTxn, async (request, { apiVersion }, services: Needs) => {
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
    for (const each of resultsByPartition) each.partitionErrorCode = withoutFenced(each.partitionErrorCode, apiVersion)
  }
  return { resultsByTopicV3AndBelow: results }
})
