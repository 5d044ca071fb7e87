// Fetches the live brokers, the controller and the partition leaders from any node that responds. Every request has a
// timeout, because a node may be paused.

import { type Network, nodeNetwork } from '../../../broker/net/network.ts'
import { METADATA_TOPIC } from '../../../protocol/constants.ts'
import { describeQuorum } from '../../../protocol/messages/describe-quorum.ts'
import { metadata } from '../../../protocol/messages/metadata.ts'
import { within } from '../../cluster/waiting.ts'
import { type Connection, connect } from '../../connection.ts'

export interface PartitionView {
  readonly topic: string
  readonly partition: number
  readonly leaderId: number
  readonly leaderEpoch: number
  readonly replicas: readonly number[]
  readonly isr: readonly number[]
}

export interface ClusterView {
  /** The node that responded. */
  readonly from: number
  /** Brokers that are not fenced. */
  readonly brokers: readonly number[]
  readonly partitions: readonly PartitionView[]
}

export interface Place {
  readonly nodeId: number
  readonly host: string
  readonly port: number
  /** The inter-broker port. In a secured cluster, requests go to this port instead of `port`. */
  readonly brokerPort?: number
}

const LIMIT_MS = 1000

export class Watch {
  readonly #connections = new Map<number, Connection>()
  readonly #network: Network
  #isClosed = false

  constructor(network: Network = nodeNetwork) {
    this.#network = network
  }

  /** Creates a second `Watch` with its own connections. */
  another(): Watch {
    return new Watch(this.#network)
  }

  /** Returns the state of the cluster as this node knows it. Returns null if the node does not respond in time. */
  view(place: Place, limitMs = LIMIT_MS): Promise<ClusterView | null> {
    return this.#ask(place, limitMs, async connection => {
      const { brokers, topics } = await connection.send(metadata, 12, {
        topics: null,
        allowAutoTopicCreation: false
      })
      const partitions = topics.flatMap(topic =>
        topic.partitions.map(each => ({
          topic: topic.name ?? '',
          partition: each.partitionIndex,
          leaderId: each.leaderId,
          leaderEpoch: each.leaderEpoch,
          replicas: each.replicaNodes,
          isr: each.isrNodes
        }))
      )
      return { from: place.nodeId, brokers: brokers.map(each => each.nodeId).sort((a, b) => a - b), partitions }
    })
  }

  /** Asks this node which node leads the metadata quorum. */
  controller(place: Place, limitMs = LIMIT_MS): Promise<number | null> {
    return this.#ask(place, limitMs, async connection => {
      const topics = [{ topicName: METADATA_TOPIC, partitions: [{ partitionIndex: 0 }] }]
      const answer = await connection.send(describeQuorum, 1, { topics })
      const found = answer.topics[0]?.partitions[0]
      return found?.errorCode === 0 && found.leaderId >= 0 ? found.leaderId : null
    })
  }

  /** Asks one node after the other, and returns the first response. */
  async first<T>(places: readonly Place[], ask: (place: Place) => Promise<T | null>): Promise<T | null> {
    for (const place of places) {
      const answer = await ask(place)
      if (answer !== null) return answer
    }
    return null
  }

  close(): void {
    this.#isClosed = true
    for (const connection of this.#connections.values()) connection.destroy()
    this.#connections.clear()
  }

  async #ask<T>(place: Place, limitMs: number, ask: (connection: Connection) => Promise<T>): Promise<T | null> {
    const answer = (await within(limitMs, this.#open(place).then(ask)).catch(() => null)) ?? null
    if (answer === null) this.#forget(place)
    return answer
  }

  async #open(place: Place): Promise<Connection> {
    const known = this.#connections.get(place.nodeId)
    if (known !== undefined) return known
    const options = { clientId: 'moldau-watch', network: this.#network }
    const connection = await connect(place.host, place.brokerPort ?? place.port, options)
    if (this.#isClosed) {
      connection.destroy()
      return connection
    }
    this.#connections.get(place.nodeId)?.destroy()
    this.#connections.set(place.nodeId, connection)
    // After a node was restarted, the next request to it opens a new connection.
    void connection.closed.then(() => {
      if (this.#connections.get(place.nodeId) === connection) this.#connections.delete(place.nodeId)
    })
    return connection
  }

  #forget(place: Place): void {
    this.#connections.get(place.nodeId)?.destroy()
    this.#connections.delete(place.nodeId)
  }
}
