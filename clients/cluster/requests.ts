// The requests of administrative operations: to any broker, to a certain one, or to the coordinator of a group.
import type { Api, RequestDraft, ResponseOf } from '../../protocol/schema.ts'
import type { Broker } from './broker.ts'
import type { Question } from './brokers.ts'
import { askForMetadata, type Cluster, type RouteOptions } from './cluster.ts'
import type { SendOptions } from './connection.ts'
import { Coordinator, type Persist } from './coordinator.ts'
import { isLost, isTransient } from './errors.ts'
import type { ClusterMetadata } from './topics.ts'
import { whileSilent } from './waiting.ts'

export class Requests {
  readonly cluster: Cluster
  readonly persist: Persist
  readonly #coordinators = new Map<string, Coordinator>()
  /** Stays the same while it responds, so that a request sees the changes of the previous one. */
  #current: Broker | undefined

  constructor(cluster: Cluster, persist: Persist) {
    this.cluster = cluster
    this.persist = persist
  }

  /** One attempt, at one broker. */
  any<A extends Api>(api: A, request: RequestDraft<A>, options: SendOptions = {}): Promise<ResponseOf<A>> {
    return this.#askCurrent(connection => connection.send(api, request, options))
  }

  /** One attempt. */
  async to<A extends Api>(
    nodeId: number,
    api: A,
    request: RequestDraft<A>,
    options: RouteOptions = {}
  ): Promise<ResponseOf<A>> {
    if (!this.cluster.brokers.listed.has(nodeId)) await this.metadata([])
    return await this.cluster.send(nodeId, api, request, options)
  }

  /** Repeats the request while `codeOf` finds a transient error in its response. */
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
      if (isTransient(codeOf(response))) coordinator.check(codeOf(response))
      return response
    })
  }

  /** One attempt for these topics, or for all if `topics` is null. Never creates a topic. */
  async metadata(topics: readonly string[] | null): Promise<ClusterMetadata> {
    const response = this.cluster.accept(await this.#askCurrent(each => askForMetadata(each, topics)))
    if (!response.isIsolated) return response
    this.#current = undefined
    return await this.cluster.load(topics)
  }

  async #askCurrent<T>(question: Question<T>): Promise<T> {
    if (this.#current?.openConnection() === undefined)
      this.#current = await this.cluster.brokers.askAny(async (_, broker) => broker)
    const broker = this.#current
    try {
      return await whileSilent(question(await broker.connection(), broker), () => this.cluster.refreshIfOlder())
    } catch (error) {
      if (isLost(error)) this.#current = undefined
      throw error
    }
  }
}
