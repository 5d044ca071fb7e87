// kafkajs's producer, with the sends and transactions of this folder.
import type { Logger, Producer, ProducerConfig } from 'kafkajs'
import type { Cluster } from '../cluster/cluster.ts'
import { type Identity, plainProducer } from '../internals.ts'
import { checkPositive } from '../option-checks.ts'
import type { ProducerOptions } from '../options.ts'
import { withoutRepeats } from '../quiet-logger.ts'
import { ignore, Patience, Shared } from '../waiting.ts'
import type { Identities } from './delivery.ts'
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
  const partitioner = partitionerOf(options.createPartitioner)
  const patience = new Patience(options.retry, options.deliveryTimeout)
  const limits = {
    timeoutMs: options.deliveryTimeout ?? Math.max(patience.limitMs, cluster.requestTimeoutMs) + LAST_ATTEMPT_MS,
    maxBytes: options.maxBufferedBytes ?? MAX_BUFFERED_BYTES
  }
  let status = 'disconnected'
  const connect = async (): Promise<void> => {
    patience.setEnding(false)
    await cluster.connect()
    status = 'connected'
    if (identities) await patience.repeat(() => identities.writingTo([]))
  }
  const disconnect = async (): Promise<void> => {
    status = 'disconnecting'
    patience.setEnding(true)
    await Promise.all([sender.idle(), transactions?.sender.idle()])
    await cluster.disconnect()
    transactions?.closeCoordinators()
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
  const isSequential = Number(options.maxInFlightRequests) === 1
  const shared = { isSequential, cluster, patience, partitioner, limits, logger, getConnectionStatus: () => status }
  const identities = options.idempotent ? renewedIdentities(cluster) : undefined
  const sender = new Sender(shared, identities)
  const transactions = transactionalId
    ? new Transactions({ ...shared, transactionalId, transactionTimeout })
    : undefined
  const transaction = transactions === undefined ? plain.transaction : () => transactions.begin()
  return { ...plain, send: sender.send, sendBatch: sender.sendBatch, transaction }
}

/** Outside of transactions, any broker gives a new id, and its sequences begin at 0. */
function renewedIdentities(cluster: Cluster): Identities {
  const renewal = new Shared<null, Identity>()
  let current: Identity | undefined
  const renew = async (): Promise<Identity> => {
    const response = await cluster.askAny(each => each.initProducerId({ transactionTimeout: 60_000 }))
    const { producerId, producerEpoch } = response as { producerId: string; producerEpoch: number }
    current = { getProducerId: () => producerId, getProducerEpoch: () => producerEpoch }
    return current
  }
  return {
    writingTo: async () => current ?? renewal.run(null, renew),
    retire(identity) {
      if (identity === current) current = undefined
    }
  }
}
