// A cluster as one client sees it. No single broker, topic or partition can hold up its metadata. Each method makes
// one attempt; how long to retry is up to the interface above it.

import { ErrorCode } from '../../protocol/errors.ts'
import { MoldauError } from '../../protocol/failure.ts'
import { metadata } from '../../protocol/messages/metadata.ts'
import type { Api, RequestDraft, ResponseOf } from '../../protocol/schema.ts'
import { type TopicPartition, type Uuid, ZERO_UUID } from '../../protocol/types.ts'
import type { Backoff } from './backoff.ts'
import type { Broker, Purpose } from './broker.ts'
import { Brokers, type BrokersOptions, closedError } from './brokers.ts'
import { type Connection, METADATA_VERSIONS, type SendOptions } from './connection.ts'
import { mayPass, ResponseError } from './errors.ts'
import { type ClusterMetadata, Topics } from './topics.ts'
import type { Transport } from './transport.ts'
import { ignore, Shared, SILENCE_MS, whileSilent } from './waiting.ts'

export interface ClusterOptions extends BrokersOptions {
  readonly metadataMaxAgeMs: number
  /** Whether `learn` lets the brokers create a missing topic. */
  readonly mayCreateTopics: boolean
}

export interface RouteOptions extends SendOptions {
  readonly purpose?: Purpose
  /** The partitions as whose leader the broker is asked. The request is abandoned if another replica takes one over. */
  readonly partitions?: readonly TopicPartition[]
  /** How long the broker may wait on purpose before it responds. */
  readonly waitMs?: number
}

/** Older brokers do not propagate every change of an epoch (KAFKA-9212). */
const RELIABLE_EPOCHS_FROM = 9

export class Cluster {
  /** Called after each Metadata response. */
  readonly onMetadata = new Set<() => void>()
  /** The topics that `refresh` loads. */
  readonly targetTopics = new Set<string>()
  readonly topics = new Topics()
  readonly transport: Transport
  readonly #options: ClusterOptions
  readonly #refreshing = new Shared<Brokers, void>()
  readonly #backoffs = new Map<string, Backoff>()
  #brokers: Brokers
  #latest: ClusterMetadata | undefined
  #refreshedMs = Number.NEGATIVE_INFINITY

  constructor(options: ClusterOptions) {
    this.#options = options
    this.transport = options.transport
    this.#brokers = this.#noBrokers()
  }

  /** A closed connection is the only sign of a leader change that a producer with acks 0 gets. */
  #noBrokers(): Brokers {
    return new Brokers(this.#options, () => this.expireMetadata(), this.#backoffs)
  }

  /** Another object after each `disconnect`. */
  get brokers(): Brokers {
    return this.#brokers
  }

  /** The last Metadata response. */
  get latest(): ClusterMetadata | undefined {
    return this.#latest
  }

  isConnected(): boolean {
    return this.#brokers.connected().length > 0
  }

  /** A later request connects again. */
  async disconnect(awaitsRequests = true): Promise<void> {
    const brokers = this.#brokers
    if (awaitsRequests) await brokers.idle()
    if (brokers.isClosed) return
    this.#brokers = this.#noBrokers()
    this.#latest = undefined
    this.topics.clear()
    this.expireMetadata()
    brokers.close()
  }

  /** Fails the open requests and all later ones. */
  close(): void {
    this.#brokers.close()
  }

  expireMetadata(): void {
    this.#refreshedMs = Number.NEGATIVE_INFINITY
  }

  isOlder(ms = this.#options.metadataMaxAgeMs): boolean {
    return performance.now() - this.#refreshedMs >= ms
  }

  /** It creates no topic, so that a deleted one returns only if the application names it again. */
  refresh(): Promise<void> {
    return this.#refreshing.run(this.#brokers, async () => {
      await this.load([...this.targetTopics])
      this.#refreshedMs = performance.now()
    })
  }

  async refreshIfOlder(ms = SILENCE_MS / 2): Promise<void> {
    if (this.isOlder(ms)) await this.refresh()
  }

  /** Loads these topics, or all if `names` is null. With `first`, the request is queued there before this returns. */
  async load(names: readonly string[] | null, mayCreate = false, first?: Connection): Promise<ClusterMetadata> {
    const brokers = this.#brokers
    const question = (connection: Connection) => askForMetadata(connection, names, mayCreate)
    let response = await (first === undefined ? brokers.askAny(question) : question(first))
    // A broker may not have heard of a new topic or partition yet, so a loss needs a second opinion.
    const hasLoss = response.topics.some(each => each.partitions.length < this.partitionCount(each.name ?? ''))
    if (hasLoss || response.isIsolated) response = await brokers.askAny(question)
    if (brokers.isClosed) throw closedError()
    return this.accept(response)
  }

  /** Takes a Metadata response. In the result, known leaders replace those with older epochs. */
  accept(response: ClusterMetadata): ClusterMetadata {
    const { topics, isStale } = this.topics.update(response, performance.now())
    if (isStale || response.isIsolated) this.#brokers.add(response.brokers)
    else this.#brokers.list(response.brokers)
    this.#latest = { ...response, topics }
    for (const listener of this.onMetadata) listener()
    return this.#latest
  }

  /** Loads the partitions of these topics, which are kept up to date from then on. */
  async learn(names: readonly string[]): Promise<void> {
    if (this.isOlder() && names.some(each => this.knows(each))) await this.refresh()
    const missing = names.filter(each => !this.knows(each))
    if (missing.length === 0) return
    await this.load(missing, this.#options.mayCreateTopics)
    for (const name of missing) {
      const code = this.topics.get(name)?.errorCode
      if (code) throw new ResponseError(code, `topic ${name}`)
    }
    this.track(missing)
  }

  /** Keeps these topics up to date, which have just been loaded. */
  track(names: readonly string[]): void {
    for (const name of names) this.targetTopics.add(name)
    if (this.targetTopics.size === names.length) this.#refreshedMs = performance.now()
  }

  knows(topic: string): boolean {
    return this.targetTopics.has(topic) && this.partitionCount(topic) > 0
  }

  partitionCount(topic: string): number {
    return this.topics.get(topic)?.partitions.length ?? 0
  }

  /** Undefined for an unknown topic, and with brokers before Apache Kafka 2.8. */
  topicIdOf(topic: string): Uuid | undefined {
    const id = this.topics.get(topic)?.topicId
    return id === ZERO_UUID ? undefined : id
  }

  /** True if the latest metadata says that the topic does not exist. */
  lacks(topic: string): boolean {
    return this.topics.get(topic)?.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
  }

  /** -1 if the partition has no leader, and undefined if there is no such partition. */
  leaderOf(place: TopicPartition): number | undefined {
    return this.topics.partition(place)?.leaderId
  }

  /** Starts the connections to the leaders of these partitions, which saves a later request two round trips or more. */
  connectAhead(places: readonly TopicPartition[], purposes: readonly Purpose[]): void {
    for (const nodeId of new Set(places.map(each => this.leaderOf(each) ?? -1)))
      for (const purpose of purposes) this.#brokers.listed.get(nodeId)?.connection(purpose).catch(ignore)
  }

  /** A connection that is ready. If there is none, the metadata is refreshed before this rejects. */
  async connectionTo(nodeId: number, purpose?: Purpose): Promise<Connection> {
    const brokers = this.#brokers
    if (brokers.isClosed) throw closedError()
    if (this.#latest === undefined) await this.refresh()
    try {
      const broker = brokers.listed.get(nodeId)
      if (nodeId < 0) throw new ResponseError(ErrorCode.LEADER_NOT_AVAILABLE, 'partition')
      if (broker === undefined) throw new MoldauError('ERR_DISCONNECTED', `broker ${nodeId} is not running`)
      return (
        broker.openConnection(purpose) ?? (await whileSilent(broker.connection(purpose), () => this.refreshIfOlder()))
      )
    } catch (error) {
      if (!brokers.isClosed && mayPass(error)) await this.refresh().catch(ignore)
      throw error
    }
  }

  send<A extends Api>(
    nodeId: number,
    api: A,
    request: RequestDraft<A>,
    options: RouteOptions = {}
  ): Promise<ResponseOf<A>> {
    const response = this.connectionTo(nodeId, options.purpose).then(each => each.send(api, request, options))
    return this.watch(nodeId, options, response)
  }

  /** While `work` waits for the broker, the others are asked whether the cluster has replaced it. */
  watch<T>(nodeId: number, { purpose, partitions = [], waitMs = 0 }: RouteOptions, work: Promise<T>): Promise<T> {
    const brokers = this.#brokers
    const dueMs = performance.now() + waitMs + SILENCE_MS / 2
    let broker: Broker | undefined = brokers.listed.get(nodeId)
    return whileSilent(work, async isWaiting => {
      broker ??= brokers.listed.get(nodeId)
      if (brokers.isClosed || performance.now() < dueMs) return
      for (const { topic } of partitions) this.targetTopics.add(topic)
      await this.refreshIfOlder()
      const moved = partitions.filter(each => this.leaderOf(each) !== nodeId)
      if (moved.length === 0 || broker === undefined || !isWaiting()) return
      const isReplaced = moved.some(each => this.topics.hasReplaced(nodeId, each)) || !(await broker.responds())
      if (isReplaced && isWaiting()) broker.abandon(purpose)
    })
  }
}

export async function askForMetadata(
  connection: Connection,
  names: readonly string[] | null,
  allowAutoTopicCreation = false
): Promise<ClusterMetadata> {
  const request = { topics: names?.map(name => ({ name })) ?? null, allowAutoTopicCreation }
  const response = await connection.send(metadata, request, METADATA_VERSIONS)
  if (response.brokers.length === 0) throw new MoldauError('ERR_DISCONNECTED', 'the broker knows no cluster yet')
  connection.admit(response)
  if (connection.versionOf(metadata, METADATA_VERSIONS) < RELIABLE_EPOCHS_FROM) {
    for (const each of response.topics.flatMap(topic => topic.partitions)) each.leaderEpoch = -1
  }
  return response
}
