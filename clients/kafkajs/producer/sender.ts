// send() and sendBatch(): chooses the partition of each record once, and hands the sends on in the order of their calls.
// kafkajs chooses again at every retry, which loses some records without a key and doubles others.
import type { ICustomPartitioner, Producer, ProducerBatch, RecordMetadata } from 'kafkajs'
import { groupedBy } from '../../../protocol/grouped.ts'
import { kafkajs, plainSender } from '../internals.ts'
import { ignore, Shared } from '../waiting.ts'
import { Delivery, type Identities, type Surroundings } from './delivery.ts'

export interface SenderOptions extends Surroundings {
  readonly partitioner: ReturnType<ICustomPartitioner>
  getConnectionStatus(): string
}

type Outcomes = Promise<PromiseSettledResult<RecordMetadata[]>[]>

export class Sender {
  readonly #options: SenderOptions
  readonly #delivery: Delivery
  readonly #checks: Pick<Producer, 'sendBatch'>
  readonly #open = new Set<Promise<unknown>>()
  readonly #learning = new Shared<string, void>()
  /** For each topic, the last send that waits for metadata. */
  readonly #lastInLine = new Map<string, Promise<unknown>>()
  #sends = 0

  constructor(options: SenderOptions, identities?: Identities) {
    this.#options = options
    this.#delivery = new Delivery(options, identities)
    // With a retrier that makes no attempt, kafkajs checks the arguments and sends nothing.
    this.#checks = plainSender({ ...options, idempotent: identities !== undefined, retrier: ignore })
  }

  readonly send: Producer['send'] = async ({ topic, messages, ...settings }) =>
    this.sendBatch({ ...settings, topicMessages: [{ topic, messages }] })

  readonly sendBatch: Producer['sendBatch'] = batch => {
    const sent = this.#store(batch)
    this.#open.add(sent)
    return sent.finally(() => this.#open.delete(sent))
  }

  /** Resolves when the sends that were called until now have ended. */
  idle(): Promise<PromiseSettledResult<unknown>[]> {
    return Promise.allSettled(this.#open)
  }

  async #store(given: ProducerBatch): Promise<RecordMetadata[]> {
    // The application may use its arrays again while the send waits.
    const topicMessages = (given.topicMessages ?? []).map(({ topic, messages }) => ({
      topic,
      messages: messages && [...messages]
    }))
    const batch = { ...given, topicMessages }
    await this.#checks.sendBatch(batch)
    const { cluster } = this.#options
    const topics = topicMessages.map(each => each.topic)
    const isReady = !cluster.isOlder() && topics.every(each => cluster.knows(each) && !this.#lastInLine.has(each))
    return (await (isReady ? this.#handOn(batch) : this.#handOnLater(batch, topics))).flatMap(each => {
      if (each.status === 'rejected') throw each.reason
      return each.value
    })
  }

  async #handOnLater(batch: ProducerBatch, topics: string[]): Outcomes {
    const { cluster, patience } = this.#options
    const learn = (topic: string) => patience.repeat(() => cluster.learn([topic]))
    const learned = Promise.all(topics.map(each => this.#learning.run(each, () => learn(each))))
    const turn = Promise.allSettled([learned, ...topics.map(each => this.#lastInLine.get(each))])
      .then(() => learned)
      .then(() => ({ outcomes: this.#handOn(batch) }))
      .finally(() => {
        for (const topic of topics) if (this.#lastInLine.get(topic) === turn) this.#lastInLine.delete(topic)
      })
    for (const topic of topics) this.#lastInLine.set(topic, turn)
    return (await turn).outcomes
  }

  #handOn({ acks = -1, timeout, compression = 0, topicMessages = [] }: ProducerBatch): Outcomes {
    const { cluster, partitioner } = this.#options
    const send = { id: this.#sends++, acks, timeout, compression }
    const parts = [...groupedBy(topicMessages, each => each.topic)].flatMap(([topic, lists]) => {
      const partitionMetadata = cluster.partitionsOf(topic)
      if (partitionMetadata.length === 0)
        throw new kafkajs.KafkaJSTopicMetadataNotLoaded('The topic is gone', { topic })
      const all = lists.length === 1 ? lists[0]!.messages : lists.flatMap(each => each.messages)
      return [...groupedBy(all, message => checked(partitioner({ topic, partitionMetadata, message })))]
        .sort(([one], [other]) => one - other)
        .map(([partition, messages]) => ({ topic, partition, messages }))
    })
    return Promise.allSettled(
      parts.map(
        part =>
          new Promise<RecordMetadata[]>((resolve, reject) =>
            this.#delivery.add(part, { send, messages: part.messages, resolve, reject })
          )
      )
    )
  }
}

/** kafkajs takes a number as text too. It drops the record without an error if the value is no partition. */
function checked(chosen: number | string): number {
  const partition = typeof chosen === 'number' ? Math.trunc(chosen) : Number.parseInt(chosen, 10)
  if (partition >= 0) return partition
  throw new kafkajs.KafkaJSNonRetriableError(`The partition of a message is ${chosen}`)
}
