// Writes the records for which a handler keeps failing to the dead-letter topic, with the headers of KIP-1191.
import type { KafkaMessage, Producer } from 'kafkajs'
import type { TopicPartition } from '../../../../protocol/types.ts'
import { errorText } from '../../../cluster/error-text.ts'
import type { Cluster } from '../../cluster.ts'
import type { Failure } from '../../errors.ts'
import { means } from '../../errors.ts'
import { kafkajs } from '../../hooks/stock.ts'
import { createProducer } from '../../producer/producer.ts'
import type { Settings } from '../settings.ts'
import { createDeadLetterTopic } from './dead-letter-topic.ts'

const MAX_REASON_LENGTH = 1000
const EARLIER_TOPICS = '__dlq.errors.earlier.topics'

export class DeadLetters {
  readonly #settings: Settings
  #cluster: Cluster | undefined
  #producer: Producer | undefined

  constructor(settings: Settings) {
    this.#settings = settings
  }

  async write(
    { topic, partition }: TopicPartition,
    message: KafkaMessage,
    attempts: number,
    cause: Failure
  ): Promise<void> {
    const { cluster, logger, groupId, deadLetter } = this.#settings
    const { key, value, offset } = message
    const target = deadLetter!.topic
    // Patterns can match each other's dead-letter topics. A record would then go back and forth without end.
    const earlierTopics = earlierTopicsOf(message)
    if (earlierTopics.includes(target)) {
      const text = `A record was skipped, because it is a copy of one in the dead-letter topic ${target}`
      logger.namespace('Runner').warn(text, { groupId, topic, partition, offset })
      return
    }
    const reason = errorText(cause).slice(0, MAX_REASON_LENGTH)
    const facts = { topic, partition, offset, group: groupId, 'delivery.count': attempts, message: reason }
    const headers = { ...message.headers }
    for (const [name, fact] of Object.entries(facts)) headers[`__dlq.errors.${name}`] = String(fact)
    if (earlierTopics.length > 0) headers[EARLIER_TOPICS] = earlierTopics.join(',')
    this.#cluster ??= cluster.duplicate()
    const ownCluster = this.#cluster
    this.#producer ??= createProducer({ cluster: ownCluster, logger, idempotent: true })
    const producer = this.#producer
    const record = { topic: target, messages: [{ key, value, headers }] }
    try {
      await producer.connect()
      if (cluster.options.allowAutoTopicCreation !== false && ownCluster.partitionCount(target) === 0) {
        const sources = new Set([topic, ...cluster.targetTopics].filter(each => cluster.partitionCount(each) > 0))
        await createDeadLetterTopic(ownCluster.requests(this.#settings.retry), target, [...sources])
      }
      await producer.send(record).catch(error => {
        // The record may have fitted its topic only compressed, or without the added headers. A broker closes the
        // connection of a request that is too large. Compression comes second because some services refuse it.
        if (!means(error, 'too-large') && !(error.cause instanceof kafkajs.KafkaJSConnectionError)) throw error
        return producer.send({ ...record, compression: kafkajs.CompressionTypes.GZIP })
      })
    } catch (error) {
      const what = `Offset ${offset} of topic ${topic}, partition ${partition} was not written to the dead-letter topic ${target}`
      throw Object.assign(new kafkajs.KafkaJSNonRetriableError(`${what}: ${(error as Error).message}`), {
        cause: error
      })
    }
    logger
      .namespace('Runner')
      .warn(`A record was written to the dead-letter topic ${target}`, { groupId, topic, partition, offset, attempts })
  }

  async close(): Promise<void> {
    await this.#producer?.disconnect()
  }
}

/** The topics in which a record that is itself a dead letter has failed. */
function earlierTopicsOf({ headers = {} }: KafkaMessage): string[] {
  return [headers[EARLIER_TOPICS], headers['__dlq.errors.topic']].flatMap(each => each?.toString().split(',') ?? [])
}
