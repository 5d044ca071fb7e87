// The long polls of a consumer. kafkajs has a loop for each broker, which notices a moved partition, a rebalance or a stop
// only between two fetches. So a fetch returns to it after a short turn, while the poll stays open for the next turn.
import type { PartitionMetadata } from 'kafkajs'
import { ErrorCode } from '../../../protocol/errors.ts'
import { pause } from '../../pause.ts'
import { byTopic, flatten, keyOf, type Place } from '../by-topic.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { FETCHES, through, withErrors } from '../cluster/connections.ts'
import { decompressing } from '../codecs.ts'
import { errorOf, type Fetched, type FetchRequest, type FetchResponse, kafkajs } from '../internals.ts'
import { ignore, isRetriable, within } from '../waiting.ts'
import type { Positions } from './positions.ts'

export const TURN_MS = 100
/** How long a follower that the leader has named is read (KIP-392), and how long one that has failed is avoided. */
const REPLICA_MS = 300_000
const AVOIDED_MS = 10_000
const NOTHING: FetchResponse = { responses: [] }

type Wanted = Map<string, Place & { fetchOffset: string }>

interface Poll {
  readonly wanted: Wanted
  readonly response: Promise<FetchResponse>
  isOpen: boolean
}

export class Polls {
  readonly #cluster: Cluster
  readonly #positions: Positions
  readonly #polls = new Map<string, Poll>()
  /** The partitions that each loop is fetching or handling. Another loop would get the same records again. */
  readonly #held = new Map<string, Wanted>()
  readonly #replicas = new Map<string, { nodeId: number; untilMs: number }>()
  #onlyLeadersUntilMs = 0

  constructor(cluster: Cluster, positions: Positions) {
    this.#cluster = cluster
    this.#positions = positions
  }

  /** The loop of this broker has handled all that it fetched. */
  release(nodeId: string): void {
    this.#held.delete(nodeId)
  }

  /** Drops the responses that nobody has collected. */
  forget(): void {
    for (const [nodeId, poll] of this.#polls) if (!poll.isOpen) this.#polls.delete(nodeId)
  }

  /** The partitions, each with the broker to read from as its leader. kafkajs would stay with a dead follower. */
  sourcesOf(topic: string): PartitionMetadata[] {
    const partitions = this.#cluster.partitionsOf(topic)
    if (this.#replicas.size === 0) return partitions
    return partitions.map(each => {
      const replica = this.#replicas.get(keyOf({ topic, partition: each.partitionId }))
      const isUsable = replica !== undefined && performance.now() < replica.untilMs && each.isr.includes(replica.nodeId)
      return isUsable ? { ...each, leader: replica.nodeId } : each
    })
  }

  async fetch(nodeId: string, request: FetchRequest): Promise<FetchResponse> {
    const wanted: Wanted = new Map(flatten(request.topics).map(each => [keyOf(each), each]))
    for (const held of this.#held.values()) for (const key of held.keys()) wanted.delete(key)
    if (wanted.size === 0) return pause(TURN_MS / 4).then(() => NOTHING)
    this.#held.set(nodeId, wanted)
    try {
      const response = await within(TURN_MS, this.#pollFor(nodeId, wanted, request).response)
      if (response === undefined) return NOTHING
      this.#polls.delete(nodeId)
      return await this.#sift(response, wanted)
    } catch (error) {
      this.#polls.delete(nodeId)
      if (!isRetriable(error)) throw error
      this.#lookAgain([...wanted.keys()])
      return pause(TURN_MS).then(() => NOTHING)
    }
  }

  #pollFor(nodeId: string, wanted: Wanted, request: FetchRequest): Poll {
    const last = this.#polls.get(nodeId)
    if (last && [...wanted].every(([key, each]) => last.wanted.get(key)?.fetchOffset === each.fetchOffset)) return last
    // The protocol cannot take a poll back, and the next one would wait behind it.
    if (last?.isOpen) this.#cluster.listedBroker(nodeId)?.connectionPool.cut(FETCHES)
    const rack = performance.now() < this.#onlyLeadersUntilMs ? { rackId: '' } : {}
    const response = this.#cluster.findBroker({ nodeId }).then(broker => {
      if (this.#polls.get(nodeId) !== poll) return NOTHING
      const topics = byTopic([...wanted.values()])
      return through(broker, each => withErrors(decompressing(each))).fetch({ ...request, ...rack, topics })
    })
    const poll: Poll = { wanted, response, isOpen: true }
    void response.catch(ignore).then(() => {
      poll.isOpen = false
    })
    this.#polls.set(nodeId, poll)
    return poll
  }

  /** Keeps the errors of moved partitions from kafkajs, which would join the group again. */
  async #sift(response: FetchResponse, wanted: Wanted): Promise<FetchResponse> {
    const responses: FetchResponse['responses'] = []
    const failed: string[] = []
    for (const { topicName: topic, partitions } of response.responses) {
      const good: Fetched[] = []
      for (const each of partitions) {
        const key = keyOf({ topic, partition: each.partition })
        const asked = wanted.get(key)
        if (asked === undefined) continue
        if (each.errorCode === ErrorCode.NONE) good.push(this.#noteReplica(key, each))
        else {
          await this.#throwIfLasting(each.errorCode, asked, asked.fetchOffset)
          failed.push(key)
        }
      }
      responses.push({ topicName: topic, partitions: good })
    }
    if (failed.length > 0) {
      this.#lookAgain(failed)
      if (responses.every(({ partitions }) => partitions.every(each => each.messages.length === 0)))
        await pause(TURN_MS / 2)
    }
    return { responses }
  }

  async #throwIfLasting(code: number, { topic, partition }: Place, offset: string): Promise<void> {
    const error = errorOf(code)
    if (isRetriable(error) && code !== ErrorCode.CORRUPT_MESSAGE) return
    // A damaged log does not heal by itself. This error makes kafkajs report a crash, and start again.
    if (isRetriable(error)) throw new kafkajs.KafkaJSNumberOfRetriesExceeded(error, { retryCount: 0, retryTime: 0 })
    if (code !== ErrorCode.OFFSET_OUT_OF_RANGE) throw error
    if (await this.#positions.prepareReset({ topic, partition, offset }))
      throw new kafkajs.KafkaJSOffsetOutOfRange(error, { topic, partition })
  }

  #noteReplica(key: string, fetched: Fetched): Fetched {
    const nodeId = fetched.preferredReadReplica ?? -1
    if (nodeId < 0) return fetched
    this.#replicas.set(key, { nodeId, untilMs: performance.now() + REPLICA_MS })
    return { ...fetched, preferredReadReplica: -1 }
  }

  #lookAgain(keys: string[]): void {
    for (const key of keys) if (this.#replicas.delete(key)) this.#onlyLeadersUntilMs = performance.now() + AVOIDED_MS
    this.#cluster.refreshIfOlder(TURN_MS / 4).catch(ignore)
  }
}
