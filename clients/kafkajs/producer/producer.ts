// kafkajs's producer, with the sends and transactions of this folder.
import type { Logger, Producer, ProducerConfig } from 'kafkajs'
import type { Cluster } from '../cluster/cluster.ts'
import { createIdentity, type Identity, kafkajs, plainProducer } from '../internals.ts'
import { ignore, Patience, Shared } from '../waiting.ts'
import type { Identities, Surroundings } from './delivery.ts'
import { Sender } from './sender.ts'
import { Transactions } from './transactions.ts'

export function createProducer(options: ProducerConfig & { cluster: Cluster; logger: Logger }): Producer {
  const { cluster, transactionalId, transactionTimeout } = options
  const partitioner = (options.createPartitioner ?? kafkajs.Partitioners.DefaultPartitioner)()
  const patience = new Patience(options.retry)
  let status = 'disconnected'
  const connect = async (): Promise<void> => {
    patience.setEnding(false)
    await cluster.connect()
    status = 'connected'
    await identities?.writingTo([])
  }
  const disconnect = async (): Promise<void> => {
    status = 'disconnecting'
    patience.setEnding(true)
    await Promise.all([sender.idle(), transactions?.sender.idle()])
    await cluster.disconnect()
    status = 'disconnected'
  }
  // kafkajs's producer checks the settings and emits the events. It sends nothing, so it gets no producer id.
  const plain = plainProducer({
    ...options,
    createPartitioner: ignore,
    cluster: { ...givingIds(async () => ({})), connect, disconnect }
  })
  const shared = { cluster, patience, partitioner, logger: plain.logger(), getConnectionStatus: () => status }
  const identities = options.idempotent ? renewedIdentities(shared) : undefined
  const sender = new Sender(shared, identities)
  const transactions = transactionalId
    ? new Transactions({ ...shared, transactionalId, transactionTimeout })
    : undefined
  const transaction = transactions === undefined ? plain.transaction : () => transactions.begin()
  return { ...plain, send: sender.send, sendBatch: sender.sendBatch, transaction }
}

/** What kafkajs needs of a cluster to get a producer id. */
const givingIds = (initProducerId: (request: object) => Promise<unknown>): object => ({
  refreshMetadataIfNecessary: ignore,
  findControllerBroker: () => ({ initProducerId })
})

/** Outside of transactions, any broker gives a new id, and its sequences begin at 0. */
function renewedIdentities({ cluster, patience, logger }: Surroundings): Identities {
  const anyBroker = givingIds(request => patience.repeat(() => cluster.askAny(each => each.initProducerId(request))))
  const renewal = new Shared<null, Identity>()
  let current: Identity | undefined
  const renew = async (): Promise<Identity> => {
    const identity = createIdentity({ logger, cluster: anyBroker, transactional: false })
    await identity.initProducerId()
    current = identity
    return identity
  }
  return {
    writingTo: async () => current ?? renewal.run(null, renew),
    retire(identity) {
      if (identity === current) current = undefined
    }
  }
}
