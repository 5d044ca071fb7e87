// The requests of a replay other than fetches. They need only the Describe permission, which Read implies.
import type { RetryOptions } from 'kafkajs'
import { READ_COMMITTED } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { ZERO_UUID } from '../../../protocol/types.ts'
import { askForMetadata } from '../../cluster/cluster.ts'
import { mayPass } from '../../cluster/errors.ts'
import { keyOf, type Place } from '../by-topic.ts'
import type { Cluster } from '../cluster.ts'
import { errorOf } from '../errors.ts'
import { listOffsets } from '../fetch/list-offsets.ts'
import { kafkajs } from '../hooks/stock.ts'
import { Patience } from '../patience.ts'
import { listOf, nameOf } from './errors.ts'

/** About a second, for a topic that the responding broker has not learned of yet. */
const NEW_TOPIC_ATTEMPTS = 10

export class Lookups {
  readonly #cluster: Cluster
  readonly #patience: Patience

  constructor(cluster: Cluster, retry: RetryOptions) {
    this.#cluster = cluster
    this.#patience = new Patience(retry)
  }

  /** Loads the metadata of the topics, and returns their ids. */
  learn(topics: string[]): Promise<Map<string, string>> {
    let failures = 0
    return this.#patience.repeat(async () => {
      try {
        await this.#cluster.learn(topics)
      } catch (error) {
        const refusal = this.refusalOf(topics)
        const isFinal = refusal !== undefined && (!mayPass(error) || ++failures >= NEW_TOPIC_ATTEMPTS)
        throw isFinal ? refusal : error
      }
      return await this.topicIds(topics)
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

  /** One attempt. Brokers before Apache Kafka 2.8 have no ids. */
  topicIds(names: string[]): Promise<Map<string, string>> {
    return this.#cluster.brokers.askAny(async connection => {
      const { topics } = await askForMetadata(connection, names)
      return new Map(topics.filter(each => each.topicId !== ZERO_UUID).map(each => [each.name!, each.topicId]))
    })
  }

  /** In the order of `places`. `timestamp` may be LATEST or EARLIEST. */
  readonly offsets = (places: readonly Place[], timestamp: number, isolation = READ_COMMITTED): Promise<number[]> => {
    const found = new Map<string, number>()
    let left = [...places]
    return this.#patience.repeat(async () => {
      if (this.#cluster.isOlder()) await this.#cluster.refresh()
      for (const [key, offset] of await listOffsets(this.#cluster, left, timestamp, isolation)) found.set(key, offset)
      left = left.filter(each => !found.has(keyOf(each)))
      if (left.length === 0) return places.map(each => found.get(keyOf(each))!)
      const message = `No leader reports the offsets of ${listOf(left.map(nameOf))}`
      throw Object.assign(errorOf(ErrorCode.LEADER_NOT_AVAILABLE), { message })
    })
  }
}
