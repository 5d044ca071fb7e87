// kafkajs's producer, with the sends and transactions of this folder.

import type { Logger, Producer, ProducerConfig } from 'kafkajs'
import { hasMeaning } from '../../cluster/errors.ts'
import type { ProduceObserver } from '../../cluster/produce/context.ts'
import { Idempotence } from '../../cluster/produce/idempotence.ts'
import { type Failures, ignore } from '../../cluster/waiting.ts'
import type { Cluster } from '../cluster.ts'
import { compressed } from '../codecs.ts'
import { kafkajsErrorOf } from '../errors.ts'
import { plainProducer } from '../hooks/internals.ts'
import { warnOfMisplaced } from '../misplaced-options.ts'
import { checkPositive } from '../option-checks.ts'
import type { ProducerOptions } from '../options.ts'
import { logRetry, withoutRepeats } from '../quiet-logger.ts'
import { ENDING_MS, RetryPolicy } from '../retry-policy.ts'
import { partitionerOf } from './partitioner.ts'
import { Sender } from './sender.ts'
import { Transactions } from './transactions.ts'

const MAX_BUFFERED_BYTES = 256 * 1024 * 1024
/** The default deadline leaves this time for another attempt after a request has timed out. */
const LAST_ATTEMPT_MS = 15_000

export function createProducer(
  options: ProducerConfig & ProducerOptions & { cluster: Cluster; logger: Logger }
): Producer {
  const { cluster, transactionalId, transactionTimeout } = options
  checkPositive(options, 'deliveryTimeout', 'maxBufferedBytes')
  const partitioner = partitionerOf(options.createPartitioner, cluster)
  const retryPolicy = new RetryPolicy(options.retry, options.logger.namespace('Producer'), options.deliveryTimeout)
  const limits = {
    timeoutMs:
      options.deliveryTimeout ?? Math.max(retryPolicy.limitMs, cluster.options.requestTimeout) + LAST_ATTEMPT_MS,
    isTimeoutHard: options.deliveryTimeout !== undefined,
    isSizeHard: options.maxBufferedBytes !== undefined,
    maxBytes: options.maxBufferedBytes ?? MAX_BUFFERED_BYTES
  }
  let status = 'disconnected'
  let hasDisconnected = false
  /** As in kafkajs, a transaction can still end after disconnect(). Its connections must not keep the process alive. */
  const closeIfUnused = async (): Promise<void> => {
    if (!hasDisconnected || transactions?.hasCalls) return
    // The remaining requests are those of sends that have missed their deadlines.
    transactions?.close()
    await cluster.disconnect(false)
  }
  const connect = async (): Promise<void> => {
    hasDisconnected = false
    retryPolicy.setEnding(false)
    await cluster.connect()
    status = 'connected'
    if (transactions) cluster.siblings.producers.add(transactions)
    if (producerIds?.isRequired) await retryPolicy.repeat(cluster.untilDisconnect(() => producerIds.writingTo()))
  }
  const disconnect = async (): Promise<void> => {
    status = 'disconnecting'
    retryPolicy.setEnding(true)
    if (transactions) cluster.siblings.producers.delete(transactions)
    await cluster.brokers.drain(Promise.all([sender.idle(), transactions?.idle()]), ENDING_MS)
    // A connect() during the wait admits further sends. If one of them has sequence number 7, the next owner of the id
    // would use 7 too, and the leader would drop one of the two as a duplicate.
    if (sender.isIdle) producerIds?.release()
    hasDisconnected = true
    await closeIfUnused()
    status = 'disconnected'
  }
  // kafkajs's producer checks the settings and emits the events. It sends nothing, so it gets no producer id.
  const plain = plainProducer({
    ...options,
    createPartitioner: ignore,
    cluster: {
      connect,
      disconnect,
      refreshMetadataIfNecessary: ignore,
      findControllerBroker: () => ({ initProducerId: async () => ({}) })
    }
  })
  const logger = withoutRepeats(plain.logger())
  const shared = {
    cluster,
    retryPolicy,
    logger,
    limits,
    partitioner,
    timeoutMs: Math.min(cluster.options.requestTimeout, limits.timeoutMs),
    isSequential: options.maxInFlightRequests === 1,
    observer: observerOf(logger),
    compress: compressed,
    countFailure(failures: Failures, cause: Error): Error | undefined {
      const error = kafkajsErrorOf(cause)
      // The batch is sent again under another producer id.
      if (hasMeaning(cause, 'sequence-gap')) Object.assign(error, { retriable: true })
      return retryPolicy.count(failures, error)
    },
    getConnectionStatus: () => status
  }
  const isIdempotent = Boolean(options.idempotent ?? true)
  const producerIds = isIdempotent ? idempotenceOf(cluster, logger, Boolean(options.idempotent)) : undefined
  const sender = new Sender(shared, producerIds)
  const transactions = transactionalId
    ? new Transactions({ ...shared, transactionalId, transactionTimeout }, closeIfUnused)
    : undefined
  const transaction = (given?: object): ReturnType<Producer['transaction']> => {
    warnOfMisplaced(logger, 'producer.transaction()', given)
    return transactions === undefined ? plain.transaction() : transactions.begin()
  }
  return { ...plain, send: sender.send, sendBatch: sender.sendBatch, transaction, isIdempotent: () => isIdempotent }
}

function idempotenceOf(cluster: Cluster, logger: Logger, isRequired: boolean): Idempotence {
  const warn = ({ message }: Error): void =>
    logger.warn(`The broker refuses idempotence, so a retry can duplicate or reorder records: ${message}`)
  return new Idempotence({
    cluster,
    released: cluster.siblings.idleProducerIds,
    ask: question => cluster.brokers.askAny(question),
    onRefusal: isRequired ? undefined : warn
  })
}

function observerOf(logger: Logger): ProduceObserver {
  return {
    onRetry(cause, { topic, partition }, failures, isFirst) {
      const error = kafkajsErrorOf(cause)
      if (partition === undefined) logRetry(logger, failures, error, { topic })
      else if (hasMeaning(cause, 'busy')) logRetry(logger, failures, error, { topic, partition })
      else if (isFirst)
        logger.warn(`A partition has not acknowledged its records: ${error.message}`, { topic, partition })
    },
    onGiveUp(error, { topic, partition }) {
      logger.error(`Failed to send messages: ${kafkajsErrorOf(error).message}`, { topic, partition })
    }
  }
}
