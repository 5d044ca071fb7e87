// The requests of administrative operations: to any broker, to a certain one, or to the coordinator of a group.
import { ErrorCode } from '../../protocol/errors.ts'
import { MoldauError } from '../../protocol/failure.ts'
import { apiVersions } from '../../protocol/messages/api-versions.ts'
import { describeConfigs } from '../../protocol/messages/describe-configs.ts'
import type { Api, RequestDraft, ResponseOf } from '../../protocol/schema.ts'
import type { Broker } from './broker.ts'
import type { Question } from './brokers.ts'
import { askForMetadata, type Cluster, type RouteOptions } from './cluster.ts'
import type { SendOptions } from './connection.ts'
import { Coordinator, type Persist } from './coordinator.ts'
import { isLost, isTransient } from './errors.ts'
import type { ClusterMetadata } from './topics.ts'
import { firstOf, ignore, Shared, SILENCE_MS, whileSilent, within } from './waiting.ts'

/** If all brokers that respond are isolated, another one is looked for after this time. */
const ISOLATION_CHECK_MS = 2000

export class Requests {
  readonly cluster: Cluster
  readonly persist: Persist
  readonly #coordinators = new Map<string, Coordinator>()
  /** Stays the same while it responds, so that a request sees the changes of the previous one. */
  #current: Broker | undefined
  #hasCurrentFailed = false
  readonly #search = new Shared<null, Broker>()
  /** The largest number of brokers that the metadata has listed. */
  #mostBrokers = 0
  #allIsolatedMs = Number.NEGATIVE_INFINITY

  constructor(cluster: Cluster, persist: Persist) {
    this.cluster = cluster
    this.persist = persist
    cluster.onMetadata.add(() => {
      this.#mostBrokers = Math.max(this.#mostBrokers, cluster.brokers.listed.size)
    })
  }

  protected get current(): Broker | undefined {
    return this.#current
  }

  /** One attempt. Only DescribeConfigs, on which queues depend during a failover, may go to several brokers. */
  any<A extends Api>(api: A, request: RequestDraft<A>, options: SendOptions = {}): Promise<ResponseOf<A>> {
    const question: Question<ResponseOf<A>> = connection => connection.send(api, request, options)
    return api.key === describeConfigs.key ? this.#read(question) : this.#askCurrent(question)
  }

  /** One attempt. */
  async to<A extends Api>(
    nodeId: number,
    api: A,
    request: RequestDraft<A>,
    options: RouteOptions = {}
  ): Promise<ResponseOf<A>> {
    if (!this.cluster.brokers.listed.has(nodeId)) await this.metadata([])
    try {
      return await this.cluster.send(nodeId, api, request, options)
    } catch (error) {
      // The leader that has failed may be the current broker, also under another address.
      if (isLost(error) && options.partitions !== undefined && this.#mostBrokers > 1) this.#hasCurrentFailed = true
      throw error
    }
  }

  /** Repeats the request while `codeOf` finds a transient error in its response. An unknown topic is left to the caller. */
  toCoordinator<A extends Api>(
    groupId: string,
    api: A,
    request: RequestDraft<A>,
    codeOf: (response: ResponseOf<A>) => number,
    options: SendOptions = {}
  ): Promise<ResponseOf<A>> {
    const coordinator = this.#coordinators.get(groupId) ?? new Coordinator(this.cluster, 'group', groupId, this.persist)
    this.#coordinators.set(groupId, coordinator)
    return coordinator.ask(async connection => {
      const response = await connection.send(api, request, options)
      const code = codeOf(response)
      if (isTransient(code) && code !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) coordinator.check(code)
      return response
    })
  }

  /** One attempt for these topics, or for all if `topics` is null. Never creates a topic. */
  async metadata(topics: readonly string[] | null): Promise<ClusterMetadata> {
    const response = this.cluster.accept(await this.#read(each => askForMetadata(each, topics)))
    if (!response.isIsolated || performance.now() < this.#allIsolatedMs + ISOLATION_CHECK_MS) return response
    const informed = await within(2 * SILENCE_MS, this.#leaveIsolated(topics).catch(ignore))
    if (informed !== undefined) return this.cluster.accept(informed)
    this.#allIsolatedMs = performance.now()
    return response
  }

  #leaveIsolated(topics: readonly string[] | null): Promise<ClusterMetadata> {
    return this.cluster.brokers.askAny(async (connection, broker) => {
      const response = await askForMetadata(connection, topics)
      if (response.isIsolated) throw new MoldauError('ERR_DISCONNECTED', 'the broker reaches no other broker')
      this.#current = broker
      return response
    })
  }

  /** Finds a broker that responds, and makes it the current one. */
  protected async findBroker(): Promise<Broker> {
    const previous = this.#current
    const search = () =>
      this.cluster.brokers.askAny(async (connection, broker) => {
        // An open connection does not prove that its broker still runs.
        if (this.#hasCurrentFailed) await connection.send(apiVersions, {}, { upTo: 0 })
        return broker
      })
    if (previous === undefined || this.#hasCurrentFailed) this.#current = await search()
    else this.#current = await firstOf<Broker>([() => previous.connection().then(() => previous), search])
    this.#hasCurrentFailed = false
    return this.#current
  }

  /** For a request that changes nothing. If the current broker is slow, the others are asked too. */
  #read<T>(question: Question<T>): Promise<T> {
    if (this.#mostBrokers < 2) return this.#askCurrent(question)
    return firstOf([() => this.#askCurrent(question), () => this.cluster.brokers.askAny(question)])
  }

  async #askCurrent<T>(question: Question<T>): Promise<T> {
    const broker =
      this.#current?.openConnection() !== undefined && !this.#hasCurrentFailed
        ? this.#current
        : await this.#search.run(null, () => this.findBroker())
    try {
      return await whileSilent(question(await broker.connection(), broker), isWaiting => this.#check(broker, isWaiting))
    } catch (error) {
      if (isLost(error) && broker === this.#current) this.#hasCurrentFailed = true
      throw error
    }
  }

  /** Later requests avoid a broker that has stopped. The open ones are abandoned once the cluster has removed it. A
   *  bootstrap address need not be the advertised one, so that shows only in the number of brokers. */
  async #check(broker: Broker, isWaiting: () => boolean): Promise<void> {
    if (this.#mostBrokers < 2 || (await broker.responds()) || !isWaiting()) return
    if (broker === this.#current) this.#hasCurrentFailed = true
    await this.cluster.refreshIfOlder()
    const listed = [...this.cluster.brokers.listed.values()]
    if (isWaiting() && listed.length < this.#mostBrokers && !listed.includes(broker)) broker.abandon()
  }
}
