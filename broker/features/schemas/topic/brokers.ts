// The registry's connections to the brokers, whose client it is, and the search for the leader of its topic.
import { METADATA_TOPIC } from '../../../../protocol/constants.ts'
import { ErrorCode, errorMessage, isRetriable } from '../../../../protocol/errors.ts'
import { isFailure, MoldauError } from '../../../../protocol/failure.ts'
import { describeQuorum } from '../../../../protocol/messages/describe-quorum.ts'
import { metadata } from '../../../../protocol/messages/metadata.ts'
import type { ResponseOf } from '../../../../protocol/schema.ts'
import type { BrokerId, LeaderEpoch, Uuid } from '../../../../protocol/types.ts'
import type { Address, Network } from '../../../net/network.ts'
import { PeerLink } from '../../../net/peers.ts'
import { CONDITIONAL_CLIENT_ID } from '../../../net/request-context.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { storeFailed } from '../registry/errors.ts'

export interface BrokersOptions {
  /** Changes when this broker's certificate or password does. */
  readonly network: () => Network
  readonly clock: Clock
  readonly nodeId: BrokerId
  /** The inter-broker listener of this node. */
  readonly address: Address
  readonly topic: string
}

export interface Leader {
  readonly nodeId: BrokerId
  readonly epoch: LeaderEpoch
  readonly topicId: Uuid
  readonly partitions: number
}

/** Each has a connection of its own, because a connection answers in order, and reads and writes may wait. */
type Purpose = 'ask' | 'read' | 'write' | 'read-replica' | 'ask-controller' | 'set-range'
type View = ResponseOf<typeof metadata>

/** The time limit for a request that a broker answers at once. */
export const ASK_MS = 2000

/** Throws a MoldauError for an error that may pass, and a RegistryError for any other. */
export function checkCode(errorCode: number, what: string, message?: string | null): void {
  if (errorCode === ErrorCode.NONE) return
  const text = `${what}: ${message || errorMessage(errorCode)}`
  if (errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED) {
    throw storeFailed(`${text} The registry authenticates as its broker; add that user to super.users`)
  }
  const mayPass = isRetriable(errorCode) || errorCode === ErrorCode.INVALID_REPLICATION_FACTOR
  throw mayPass ? new MoldauError('ERR_REQUEST_FAILED', text) : storeFailed(text)
}

export class Brokers {
  readonly topic: string
  /** The brokers that were running at the last search. */
  live: readonly BrokerId[] = []
  readonly #o: BrokersOptions
  readonly #addresses = new Map<BrokerId, Address>()
  readonly #links = new Map<string, PeerLink>()
  #network: Network | null = null
  isClosed = false

  constructor(options: BrokersOptions) {
    this.#o = options
    this.topic = options.topic
  }

  get own(): BrokerId {
    return this.#o.nodeId
  }

  link(nodeId: BrokerId, purpose: Purpose): PeerLink {
    if (this.isClosed) throw new MoldauError('ERR_CLOSED', 'the broker is stopping')
    const { clock } = this.#o
    const network = this.#o.network()
    if (network !== this.#network) {
      for (const link of this.#links.values()) link.close()
      this.#links.clear()
      this.#network = network
    }
    const address = (): Address | null =>
      nodeId === this.own ? this.#o.address : (this.#addresses.get(nodeId) ?? null)
    const link =
      this.#links.get(`${nodeId} ${purpose}`) ??
      new PeerLink({
        network,
        clock,
        clientId: CONDITIONAL_CLIENT_ID,
        address,
        timeoutMs: () => ASK_MS,
        checksIdle: true
      })
    this.#links.set(`${nodeId} ${purpose}`, link)
    return link
  }

  /** Fails the requests that wait on a connection. */
  drop(nodeId: BrokerId, purpose: Purpose): void {
    this.#links.get(`${nodeId} ${purpose}`)?.close()
    this.#links.delete(`${nodeId} ${purpose}`)
  }

  close(): void {
    this.isClosed = true
    for (const link of this.#links.values()) link.close()
  }

  /**
   * Null if the topic does not exist. A node that was paused or cut off may believe in a replaced leader, which lacks
   * the newest records. So a majority of the replicas is asked: one of them has each committed record, and knows its
   * epoch. With fewer than three replicas, one answer has to do. If the majority is not running, the controller confirms this
   * node's metadata instead. A node that does not know the topic needs a confirmation also in a small cluster: broker 3
   * may have been cut off before broker 2 joined and the topic was created.
   */
  async leader(): Promise<Leader | null> {
    const own = await this.#view(this.own)
    this.live = own.brokers.map(each => each.nodeId)
    const replicas = partitionIn(own)?.replicaNodes ?? this.live
    const isUnknown = own.topics[0]?.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    const needed = replicas.length < 3 ? (isUnknown ? 2 : 1) : Math.floor(replicas.length / 2) + 1
    const others = replicas.filter(each => each !== this.own)
    const isMajorityDown = replicas.filter(each => this.live.includes(each)).length < needed
    const views =
      isMajorityDown && (await this.#hasNewestMetadata())
        ? [await this.#view(this.own)]
        : [own, ...(await this.#views(others, needed - (replicas.length - others.length)))]
    const epochOf = (view: View): number => partitionIn(view)?.leaderEpoch ?? -1
    const newest = views.reduce((best, each) => (epochOf(each) > epochOf(best) ? each : best))
    const topic = newest.topics[0]
    const partition = partitionIn(newest)
    if (topic === undefined || topic.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) return null
    checkCode(topic.errorCode, `topic ${this.topic}`)
    if (partition === undefined || partition.leaderId < 0) {
      throw new MoldauError('ERR_NOT_LEADER', `topic ${this.topic} has no leader`)
    }
    const { topicId, partitions } = topic
    return { nodeId: partition.leaderId, epoch: partition.leaderEpoch, topicId, partitions: partitions.length }
  }

  /** The running replicas by this node's metadata, with its own first. Null if it does not know the topic. */
  async replicas(): Promise<{ readonly topicId: Uuid; readonly nodeIds: readonly BrokerId[] } | null> {
    const view = await this.#view(this.own)
    const all = partitionIn(view)?.replicaNodes
    const [topic] = view.topics
    if (topic === undefined || all === undefined) return null
    const others = view.brokers.map(each => each.nodeId).filter(each => each !== this.own)
    return { topicId: topic.topicId, nodeIds: [this.own, ...others].filter(each => all.includes(each)) }
  }

  async #hasNewestMetadata(): Promise<boolean> {
    const topics = [{ topicName: METADATA_TOPIC, partitions: [{ partitionIndex: 0 }] }]
    try {
      const response = await this.link(this.own, 'ask-controller').send(describeQuorum, 1, { topics })
      const quorum = response.topics[0]?.partitions[0]
      if (quorum?.errorCode !== ErrorCode.NONE || quorum.highWatermark < 0) return false
      const nodes = [...quorum.currentVoters, ...quorum.observers]
      return nodes.some(each => each.replicaId === this.own && each.logEndOffset >= quorum.highWatermark)
    } catch (error) {
      if (isFailure(error)) return false
      throw error
    }
  }

  async #view(nodeId: BrokerId): Promise<View> {
    const request = { topics: [{ name: this.topic }], allowAutoTopicCreation: false }
    const view = await this.link(nodeId, 'ask').send(metadata, 12, request)
    for (const { nodeId: id, host, port } of view.brokers) this.#addresses.set(id, { host, port })
    return view
  }

  /** The first `count` answers. */
  #views(nodeIds: readonly BrokerId[], count: number): Promise<View[]> {
    return new Promise((resolve, reject) => {
      const views: View[] = []
      let failures = 0
      const settle = (): void => {
        if (views.length >= count) resolve(views)
        else if (nodeIds.length - failures < count) {
          reject(new MoldauError('ERR_DISCONNECTED', `too few replicas of topic ${this.topic} respond`))
        }
      }
      const failed = (error: unknown): void => {
        if (isFailure(error)) failures++
        else reject(error)
      }
      for (const each of count > 0 ? nodeIds : [])
        void this.#view(each)
          .then(view => views.push(view), failed)
          .then(settle)
      settle()
    })
  }
}

const partitionIn = (view: View) => view.topics[0]?.partitions.find(each => each.partitionIndex === 0)
