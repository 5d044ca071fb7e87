// The requests of a replay other than fetches. They need only the Describe permission, which Read implies.
import type { Logger, RetryOptions } from 'kafkajs'
import { LATEST, READ_COMMITTED } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { groupedBy } from '../../../protocol/grouped.ts'
import type { TopicPartition } from '../../../protocol/types.ts'
import { keyOf } from '../../cluster/by-topic.ts'
import { mayPass } from '../../cluster/errors.ts'
import { PartitionBuffer } from '../../cluster/fetch/partition-buffer.ts'
import { checkTruncation } from '../../cluster/fetch/truncation.ts'
import type { Lookups as RangeLookups, TimeFacts, Times } from '../../operations/ranges.ts'
import type { Cluster } from '../cluster.ts'
import { errorOf } from '../errors.ts'
import { kafkajs } from '../hooks/stock.ts'
import { askLeaders, type Fields, type Listed } from '../list-offsets.ts'
import { RetryPolicy } from '../retry-policy.ts'
import { listOf, nameOf, truncatedError } from './errors.ts'

/** About a second, for a topic that the responding broker has not learned of yet. */
const NEW_TOPIC_ATTEMPTS = 10

export class Lookups implements RangeLookups {
  readonly #cluster: Cluster
  readonly #retryPolicy: RetryPolicy

  constructor(cluster: Cluster, retry: RetryOptions, logger: Logger) {
    this.#cluster = cluster
    this.#retryPolicy = new RetryPolicy(retry, logger)
  }

  /** Loads the metadata of the topics. */
  learn(topics: string[]): Promise<void> {
    let failures = 0
    return this.#retryPolicy.repeat(async () => {
      try {
        await this.#cluster.learn(topics)
      } catch (error) {
        const refusal = this.refusalOf(topics)
        const isFinal = refusal !== undefined && (!mayPass(error) || ++failures >= NEW_TOPIC_ATTEMPTS)
        throw isFinal ? refusal : error
      }
    })
  }

  /** The error of a topic that, by the latest metadata, does not exist or may not be read. */
  refusalOf(topics: string[]): Error | undefined {
    for (const topic of topics) {
      const error = this.#cluster.errorOfTopic(topic)
      const isUnknown = error?.type === 'UNKNOWN_TOPIC_OR_PARTITION'
      if (error === undefined || (error.retriable && !isUnknown)) continue
      const message = `Cannot replay topic ${topic}: ${isUnknown ? 'it does not exist' : error.message}`
      return new kafkajs.KafkaJSProtocolError(Object.assign(error, { message, retriable: false }))
    }
    return undefined
  }

  /** `timestamp` may also be LATEST or EARLIEST. */
  async offsetsAt(places: readonly TopicPartition[], timestamp: number): Promise<number[]> {
    return (await this.#ask(places, timestamp, {})).map(each => each.offset)
  }

  async stableEnds(places: readonly TopicPartition[]): Promise<number[]> {
    return (await this.#ask(places, LATEST, { isolationLevel: READ_COMMITTED })).map(each => each.offset)
  }

  async timeFacts(places: readonly TopicPartition[], times: Times): Promise<(TimeFacts | undefined)[]> {
    return (await this.#ask(places, LATEST, { timeRange: [times] })).map(each => each.timeRanges[0])
  }

  /** Throws if a leader lacks records that the leader of the given epoch had. */
  checkLogs(marks: readonly (TopicPartition & { offset: number; leaderEpoch: number })[]): Promise<void> {
    const cluster = this.#cluster
    const buffers = marks.map(each => Object.assign(new PartitionBuffer(each), { fetchOffset: 0, required: each }))
    return this.#retryPolicy.repeat(async () => {
      if (cluster.isOlder()) await cluster.refresh()
      for (const [nodeId, led] of groupedBy(buffers, each => cluster.leaderOf(each) ?? -1)) {
        const checking = cluster.connectionTo(nodeId).then(connection => checkTruncation(cluster, connection, led))
        const unanswered = await cluster.watch(nodeId, { partitions: led }, checking).catch(() => led)
        const cut = led.find(each => each.failure !== undefined)
        if (cut !== undefined) throw truncatedError(cut, cut.failure!.truncatedAt!)
        if (unanswered.length === 0) continue
        cluster.expireMetadata()
        throw withoutLeaderError(unanswered)
      }
    })
  }

  #ask(places: readonly TopicPartition[], timestamp: number, fields: Fields): Promise<Listed[]> {
    const found = new Map<string, Listed>()
    let left = [...places]
    return this.#retryPolicy.repeat(async () => {
      if (this.#cluster.isOlder()) await this.#cluster.refresh()
      for (const [key, listed] of await askLeaders(this.#cluster, left, timestamp, fields)) found.set(key, listed)
      left = left.filter(each => !found.has(keyOf(each)))
      if (left.length === 0) return places.map(each => found.get(keyOf(each))!)
      throw withoutLeaderError(left)
    })
  }
}

function withoutLeaderError(places: readonly TopicPartition[]): Error {
  const message = `No leader reports the offsets of ${listOf(places.map(nameOf))}`
  return Object.assign(errorOf(ErrorCode.LEADER_NOT_AVAILABLE), { message })
}
