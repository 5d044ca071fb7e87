// The rules for transactions that somebody other than their producer or coordinator ends.
import { CLUSTER_NAME } from '../../../protocol/acls.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { initProducerId } from '../../../protocol/messages/init-producer-id.ts'
import { writeTxnMarkers } from '../../../protocol/messages/write-txn-markers.ts'
import { codeOf, finderOf, ofPartitions, rule } from './rule.ts'

/** The default client ids of the command `moldau` and of Java's Admin. */
const TOOL = /^(moldau|adminclient-\d+)$/
/** The client ids of the coordinators of moldau and of Apache Kafka. */
const COORDINATOR = /^broker-\d+-(markers-\d+|txn-marker-sender)$/

/** A tool aborts a transaction with the request that a restarted producer sends. */
const forFencing = rule(initProducerId, ({ transactionalId, producerId }, { clientId }, { transactions }) => {
  if (transactionalId === null || producerId >= 0) return null
  const open = transactions.describe(transactionalId)
  if (typeof open === 'number' || open.state !== 'Ongoing') return null
  const details = { producerId: open.producerId, ...(!TOOL.test(clientId ?? '') && { mayBeProducer: true }) }
  return response => {
    // With this error, the abort is recorded, and its markers are still being written.
    const isAborting = response.errorCode === ErrorCode.CONCURRENT_TRANSACTIONS
    const errorCode = isAborting ? ErrorCode.NONE : codeOf(response, response)
    return [{ resource: 'transaction', name: transactionalId, action: 'abort', details, errorCode }]
  }
})

const forMarkers = rule(writeTxnMarkers, ({ markers }, context, { authorizer }) => {
  const isCoordinator = COORDINATOR.test(context.clientId ?? '')
  if (isCoordinator && authorizer.wouldAllow(context, 'CLUSTER_ACTION', 'CLUSTER', CLUSTER_NAME)) return null
  return response =>
    markers.flatMap(({ producerId, transactionResult, topics }, index) => {
      const find = finderOf(response.markers?.[index]?.topics, each => each.name)
      const action = transactionResult ? 'commit-transaction' : 'abort-transaction'
      return topics.flatMap(({ name, partitionIndexes }) => {
        const asked = partitionIndexes.map(partitionIndex => ({ partitionIndex }))
        return ofPartitions(asked, response, find(name), alike => {
          const details = { producerId, partitions: alike.map(each => each.partitionIndex) }
          return { resource: 'topic', name, action, details }
        })
      })
    })
})

export const FOR_TRANSACTIONS = [forFencing, forMarkers]
