// The application that runs while a cluster is secured: kafkajs producers with acks=all and a member of a group. It
// records events in the same way as the soak test's clients, but can also log in, which those clients cannot.
import { setTimeout as pause } from 'node:timers/promises'
import { type Consumer, type Kafka, Partitioners, type Producer } from 'kafkajs'
import { GROUP, idOf, type Notes, TOPIC } from '../../../scripts/soak/load.ts'

const PAUSE_MS = 50

export class Application {
  readonly #index: number
  readonly #notes: Notes
  /** One for each partition. A producer of kafkajs with concurrent sends can confuse two brokers when a connection ends,
   *  and then sends nothing to one of them (docs/reference/kafka-compatibility.md). */
  readonly #producers: readonly Producer[]
  readonly #consumer: Consumer
  #producing: Promise<unknown> = Promise.resolve()
  #isProducing = true
  #isConsuming = true
  #count = 0

  constructor(index: number, kafka: Kafka, notes: Notes) {
    this.#index = index
    this.#notes = notes
    // A failed record is not sent again, so no record may be stored twice.
    const options = { retry: { retries: 0 }, createPartitioner: Partitioners.DefaultPartitioner }
    this.#producers = notes.acked.map(() => kafka.producer(options))
    this.#consumer = kafka.consumer({
      groupId: GROUP,
      sessionTimeout: 10_000,
      rebalanceTimeout: 15_000,
      heartbeatInterval: 500,
      maxWaitTimeInMs: 200,
      retry: { restartOnFailure: async () => this.#isConsuming }
    })
  }

  async start(): Promise<void> {
    const notes = this.#notes
    await Promise.all(this.#producers.map(each => each.connect()))
    this.#producing = Promise.all(this.#producers.map((each, partition) => this.#produce(each, partition)))
    this.#consumer.on(this.#consumer.events.CRASH, ({ payload }) => {
      if (!payload.restart && this.#isConsuming) notes.wrong.push(`the consumer has ended: ${payload.error.message}`)
    })
    await this.#consumer.connect()
    await this.#consumer.subscribe({ topic: TOPIC, fromBeginning: true })
    await this.#consumer.run({
      eachMessage: async ({ partition, message }) => {
        const seen = notes.consumed[partition] as Map<number, number>
        if (seen.has(Number(message.offset))) return
        seen.set(Number(message.offset), Number(message.value))
        notes.consumedRecords++
      }
    })
  }

  async stopProducing(): Promise<void> {
    this.#isProducing = false
    await this.#producing
    await Promise.all(this.#producers.map(each => each.disconnect()))
  }

  async stop(): Promise<void> {
    this.#isConsuming = false
    await Promise.all([this.stopProducing(), this.#consumer.disconnect()])
  }

  async #produce(producer: Producer, partition: number): Promise<void> {
    while (this.#isProducing) {
      const firstId = idOf(this.#index, this.#count++)
      try {
        const messages = [{ partition, value: String(firstId) }]
        const [response] = await producer.send({ topic: TOPIC, acks: -1, messages })
        if (response !== undefined) {
          this.#notes.ack(partition, { baseOffset: Number(response.baseOffset), firstId, count: 1 })
        } else this.#notes.error(`partition ${partition}: no response`)
      } catch (error) {
        const { message } = error as Error
        this.#notes.error(`partition ${partition}: ${message}`)
        if (/authoriz/i.test(message)) this.#notes.wrong.push(`the producer was refused: ${message}`)
      }
      await pause(PAUSE_MS)
    }
  }
}
