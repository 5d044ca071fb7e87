// The coordinator of a group or a transactional id, wherever it is. Its state is replicated, so a request can be repeated
// at its successor. kafkajs stays with a dead coordinator, joins the group again after a move, and fails a transaction.
import { type CoordinatorKey, type Failure, kafkajs, type PassedOn } from '../internals.ts'
import { isRetriable, type Patience, Shared, whileSilent } from '../waiting.ts'
import type { Cluster } from './cluster.ts'
import { type Broker, MAIN } from './connections.ts'

export class Coordinator {
  readonly #cluster: Cluster
  readonly #key: CoordinatorKey
  readonly #patience: Patience
  readonly #search = new Shared<null, number>()
  #nodeId: number | null = null
  #isClosed = false

  constructor(cluster: Cluster, key: CoordinatorKey, patience: Patience) {
    this.#cluster = cluster
    this.#key = key
    this.#patience = patience
  }

  /** Ends all retries, which would otherwise reconnect a client that has disconnected. */
  close(): void {
    this.#isClosed = true
  }

  #failIfClosed(): void {
    if (this.#isClosed) throw new kafkajs.KafkaJSNonRetriableError('The client has stopped')
  }

  ask<T>(request: (broker: Broker) => Promise<T>): Promise<T> {
    return this.#patience.repeat(() => this.#askOnce(request))
  }

  /** Methods like those of a broker, for kafkajs to call. */
  methods(...names: PassedOn[]): object {
    return Object.fromEntries(names.map(name => [name, (request: object) => this.ask(each => each[name](request))]))
  }

  async #askOnce<T>(request: (broker: Broker) => Promise<T>): Promise<T> {
    const current = () => this.#search.run(null, () => this.#cluster.coordinatorOf(this.#key))
    this.#failIfClosed()
    const nodeId = this.#nodeId ?? (await current())
    this.#failIfClosed()
    this.#nodeId = nodeId
    try {
      return await whileSilent(this.#cluster.findBroker({ nodeId }).then(request), async isWaiting => {
        const broker = this.#cluster.listedBroker(nodeId)
        if ((await current()) !== nodeId && isWaiting()) broker?.connectionPool.cut(MAIN)
      })
    } catch (error) {
      if (isRetriable(error) && (error as Failure).type !== 'CONCURRENT_TRANSACTIONS') this.#nodeId = null
      throw error
    }
  }
}
