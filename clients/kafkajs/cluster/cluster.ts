// kafkajs's cluster, with metadata that no single broker, topic or partition can hold up. kafkajs asks one broker, waits
// for it however silent it is, and discards the response if any topic is deleted or any partition has no leader.
import type { PartitionMetadata } from 'kafkajs'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { Place } from '../by-topic.ts'
import {
  type Address,
  BrokerNotFound,
  type ClusterOptions,
  type CoordinatorKey,
  errorOf,
  type Failure,
  kafkajs,
  type Metadata,
  PlainCluster
} from '../internals.ts'
import { withoutRepeats } from '../quiet-logger.ts'
import { ignore, isRetriable, Patience, Shared, SILENCE_MS, whileSilent } from '../waiting.ts'
import { Brokers } from './brokers.ts'
import { type Broker, type Connection, Connections, through, withErrors } from './connections.ts'

const REQUEST_TIMEOUT_MS = 30_000
/** `brokers` can be a function that calls another service. While a broker is connected, its result is kept this long. */
const SEEDS_MS = 2000

export class Cluster extends PlainCluster {
  /** Called after each Metadata response. */
  readonly onMetadata = new Set<() => void>()
  readonly requestTimeoutMs: number
  readonly #options: ClusterOptions
  readonly #seeds: { latest: string[] }
  readonly #patience: Patience
  readonly #topics = new Map<string, Metadata['topicMetadata'][number] & { leaders: Map<number, number> }>()
  readonly #refreshing = new Shared<Brokers, void>()
  #brokers = this.#noBrokers()
  #refreshedMs = Number.NEGATIVE_INFINITY

  constructor(options: ClusterOptions) {
    const { brokers } = options
    const seeds = { latest: [] as string[] }
    const noteSeeds = async (): Promise<string[]> => {
      seeds.latest = typeof brokers === 'function' ? await brokers() : brokers
      return seeds.latest
    }
    super({ ...options, brokers: noteSeeds })
    this.requestTimeoutMs = Number(options.requestTimeout ?? REQUEST_TIMEOUT_MS)
    this.#options = { ...options, requestTimeout: this.requestTimeoutMs, logger: withoutRepeats(options.logger) }
    this.#seeds = seeds
    this.#patience = new Patience(options.retry)
  }

  /** The same cluster, with separate connections. */
  duplicate(): Cluster {
    return new Cluster(this.#options)
  }

  #noBrokers(): Brokers {
    const create = (address: Address): Broker => {
      const connectionPool = new Connections({ ...this.#options, ...address }, () => this.refreshIfOlder())
      return this.brokerPool.createBroker({ connectionPool, logger: this.#options.logger }) as Broker
    }
    let seededMs = 0
    return new Brokers(create, async () => {
      if (!this.isConnected() || performance.now() > seededMs + SEEDS_MS) {
        seededMs = performance.now()
        await this.connectionPoolBuilder.build() // Gets the list, and checks it.
      }
      return this.#seeds.latest
        .map(each => each.split(':'))
        .map(([host, port]) => ({ host: host!, port: Number(port) }))
    })
  }

  isConnected(): boolean {
    return this.#brokers.connected().length > 0
  }

  async connect(): Promise<void> {
    if (this.isConnected()) return
    this.brokerPool.seedBroker = await this.#retry(isRetriable, () => this.askAny(async broker => broker))
  }

  async disconnect(): Promise<void> {
    const brokers = this.#brokers
    await brokers.idle()
    if (brokers !== this.#brokers || brokers.isClosed) return
    this.#brokers = this.#noBrokers()
    this.#topics.clear()
    this.expireMetadata()
    Object.assign(this.brokerPool, { brokers: {}, metadata: null })
    await brokers.close()
  }

  /** Unlike `disconnect`, this fails the open requests and all later ones. */
  async close(): Promise<void> {
    await this.#brokers.close()
  }

  /** A closed connection does not mean that the broker is gone. The metadata decides. */
  removeBroker(): void {
    this.expireMetadata()
  }

  expireMetadata(): void {
    this.#refreshedMs = Number.NEGATIVE_INFINITY
  }

  askAny<T>(question: (broker: Broker) => Promise<T>): Promise<T> {
    return this.#brokers.askAny(question)
  }

  /** With kafkajs's own pauses, for what does not wait for a failover. */
  #retry<T>(mayPass: (error: Failure) => boolean, attempt: () => Promise<T>): Promise<T> {
    const brokers = this.#brokers
    return this.retrier(async bail => {
      try {
        if (brokers !== this.#brokers) throw new kafkajs.KafkaJSNonRetriableError('The client has disconnected')
        return await attempt()
      } catch (error) {
        if (!mayPass(error as Failure)) bail(error as Failure)
        throw error
      }
    })
  }

  /** One attempt. It creates no topic, so that a deleted one returns only if the application names it again. */
  refresh(): Promise<void> {
    return this.#refreshing.run(this.#brokers, async () => {
      await this.#load([...this.targetTopics], false)
      this.#refreshedMs = performance.now()
    })
  }

  async refreshIfOlder(ms = SILENCE_MS / 2): Promise<void> {
    if (this.isOlder(ms)) await this.refresh()
  }

  isOlder(ms = this.#options.metadataMaxAge ?? 0): boolean {
    return performance.now() - this.#refreshedMs >= ms
  }

  refreshMetadata(): Promise<void> {
    return this.#retry(isRetriable, () => this.refresh())
  }

  async refreshMetadataIfNecessary(): Promise<void> {
    if (this.isOlder()) await this.refreshMetadata()
  }

  async #load(topics: string[], mayCreate: boolean): Promise<Metadata> {
    const brokers = this.#brokers
    const question = async (broker: Broker): Promise<Metadata> => {
      const asked = through(broker, withErrors)
      asked.allowAutoTopicCreation &&= mayCreate
      const answer = await asked.metadata(topics)
      if (answer.brokers.length === 0) throw new BrokerNotFound('The broker knows no cluster yet')
      return answer
    }
    let metadata = await brokers.askAny(question)
    // A broker may not have heard of a new topic or partition yet, so a loss needs a second opinion.
    if (metadata.topicMetadata.some(each => each.partitionMetadata.length < this.partitionsOf(each.topic).length)) {
      metadata = await brokers.askAny(question)
    }
    brokers.list(metadata.brokers)
    for (const each of metadata.topicMetadata) {
      const leaders = new Map(each.partitionMetadata.map(({ partitionId, leader }) => [partitionId, leader]))
      this.#topics.set(each.topic, { ...each, leaders })
    }
    this.brokerPool.brokers = brokers.listed
    this.brokerPool.metadata = { ...metadata, topicMetadata: [...this.#topics.values()] }
    for (const listener of this.onMetadata) listener()
    return metadata
  }

  async #loadNamed(topics: string[]): Promise<Metadata> {
    const metadata = await this.#load(topics, true)
    for (const topic of topics) {
      const error = this.errorOfTopic(topic)
      if (error !== undefined) throw error
    }
    return metadata
  }

  metadata({ topics = [] }: { topics?: string[] } = {}): Promise<Metadata> {
    return this.#retry(isWorthWaiting, () => this.#loadNamed(topics))
  }

  /** One attempt. */
  async allTopics(): Promise<Metadata['topicMetadata']> {
    return (await this.#load([], false)).topicMetadata
  }

  /** One attempt to learn the partitions of these topics, which are kept up to date from then on. */
  async learn(topics: string[]): Promise<void> {
    if (this.isOlder() && topics.some(each => this.knows(each))) await this.refresh()
    const missing = topics.filter(each => !this.knows(each))
    if (missing.length === 0) return
    await this.#loadNamed(missing)
    for (const topic of missing) this.targetTopics.add(topic)
    if (this.targetTopics.size === missing.length) this.#refreshedMs = performance.now()
  }

  addMultipleTargetTopics(topics: string[]): Promise<void> {
    return this.#retry(isWorthWaiting, () => this.learn(topics))
  }

  knows(topic: string): boolean {
    return this.targetTopics.has(topic) && this.partitionsOf(topic).length > 0
  }

  errorOfTopic(topic: string): Failure | undefined {
    const code = this.#topics.get(topic)?.topicErrorCode
    return code ? errorOf(code) : undefined
  }

  partitionsOf(topic: string): PartitionMetadata[] {
    return this.#topics.get(topic)?.partitionMetadata ?? []
  }

  /** -1 if the partition has no leader, and undefined if there is no such partition. */
  leaderOf({ topic, partition }: Place): number | undefined {
    return this.#topics.get(topic)?.leaders.get(partition)
  }

  listedBroker(nodeId: number | string): Broker | undefined {
    return this.#brokers.listed[nodeId]
  }

  async findBroker({ nodeId }: { nodeId: number | string }): Promise<Broker> {
    const brokers = this.#brokers
    const broker = brokers.listed[nodeId]
    try {
      if (Number(nodeId) < 0) throw errorOf(ErrorCode.LEADER_NOT_AVAILABLE)
      if (!broker) throw new BrokerNotFound(`Broker ${nodeId} not found in the cached metadata`)
      if (!brokers.isReady(broker)) await whileSilent(brokers.connect(broker), () => this.refreshIfOlder())
      return broker
    } catch (error) {
      if (brokers === this.#brokers && isRetriable(error)) await this.refresh().catch(ignore)
      throw error
    }
  }

  /** An open and authenticated connection. */
  async connectionTo(nodeId: number, index: number): Promise<Connection> {
    const { connectionPool } = await this.findBroker({ nodeId })
    return await connectionPool.authenticated(index)
  }

  async coordinatorOf({ groupId, coordinatorType = 0 }: CoordinatorKey): Promise<number> {
    const quietly = (broker: Broker) => through(broker, each => ({ ...each, logResponseError: false }))
    return (await this.askAny(each => quietly(each).findGroupCoordinator({ groupId, coordinatorType }))).coordinator
      .nodeId
  }

  findGroupCoordinator(key: CoordinatorKey): Promise<Broker> {
    return this.#patience.repeat(async () => this.findBroker({ nodeId: await this.coordinatorOf(key) }))
  }
}

const isWorthWaiting = (error: Failure): boolean => isRetriable(error) && error.type !== 'UNKNOWN_TOPIC_OR_PARTITION'
