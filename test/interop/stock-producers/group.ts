// A consumer group of stock kafkajs on its defaults, which reads the producers' topics from their beginning.
import '../../../scripts/soak/kafkajs-stop.ts'
import { type Consumer, Kafka } from 'kafkajs'
import { eventually } from '../../harness/waiting.ts'
import { Silences } from '../frame/silences.ts'
import { type ClientConfig, TOPICS } from './producers.ts'
import { nameOf, type Partitions } from './stored.ts'

export const GROUP = 'billing'
/** The number of partitions with which each topic is created. */
export const PARTITIONS = 6

export class StockGroup {
  readonly consumed: Partitions = new Map()
  readonly #progress = { onAck: (_index: number): void => {} }
  /** Of the partitions that exist from the start. */
  readonly silences = new Silences(this.#progress, TOPICS.length * PARTITIONS)
  readonly #consumer: Consumer
  #fatalError: Error | undefined
  #isRunning = true

  constructor(config: ClientConfig) {
    const kafka = new Kafka({ ...config, clientId: GROUP })
    // kafkajs always restarts by default, even after disconnect().
    this.#consumer = kafka.consumer({ groupId: GROUP, retry: { restartOnFailure: async () => this.#isRunning } })
    this.#consumer.on(this.#consumer.events.CRASH, ({ payload }) => {
      if (!payload.restart) this.#fatalError = payload.error
    })
  }

  async start(): Promise<void> {
    await this.#consumer.connect()
    await this.#consumer.subscribe({ topics: [...TOPICS], fromBeginning: true })
    await this.#consumer.run({
      eachMessage: async ({ topic, partition, message }) => {
        const records = this.consumed.getOrInsertComputed(nameOf({ topic, partition }), () => new Map())
        records.set(Number(message.offset), String(message.value))
        if (partition < PARTITIONS) this.#progress.onAck(TOPICS.indexOf(topic) * PARTITIONS + partition)
      }
    })
  }

  expectProgress(): Promise<void> {
    const sinceMs = performance.now()
    return this.#until('the group to read from every partition', () => this.silences.haveEndedSince(sinceMs))
  }

  expectEndOf(stored: Partitions): Promise<void> {
    const lastOffsets = [...stored].map(([name, records]) => ({ name, offset: [...records.keys()].at(-1) }))
    return this.#until('the group to read the last record of every partition', () =>
      lastOffsets.every(({ name, offset }) => offset === undefined || this.consumed.get(name)?.has(offset))
    )
  }

  stop(): Promise<void> {
    this.#isRunning = false
    return this.#consumer.disconnect()
  }

  async #until(what: string, isSo: () => boolean): Promise<void> {
    const ask = (): boolean => {
      if (this.#fatalError !== undefined) throw new Error(`the consumer has ended: ${this.#fatalError.stack}`)
      return isSo()
    }
    await eventually(ask, Boolean, { what, pauseMs: 20 })
  }
}
