// Producers of stock kafkajs, one for each way to send several records across partitions. Each has its own client id,
// and only the options that its kind names.
import { setTimeout as pause } from 'node:timers/promises'
import {
  CompressionTypes,
  Kafka,
  type KafkaConfig,
  type Message,
  type Producer,
  type ProducerConfig,
  type Sender
} from 'kafkajs'
import { eventually } from '../../harness/waiting.ts'
import { Silences } from '../frame/silences.ts'

export const TOPICS: readonly [string, string] = ['orders', 'payments']

const RECORDS_PER_SEND = 10
/** No multiple of the records in a send, so that consecutive sends go to different sets of partitions. */
const KEYS = 23
const PAUSE_MS = 100

export type ClientConfig = KafkaConfig & { readonly brokers: string[] }

export interface ProducerKind {
  /** Also the client id. */
  readonly name: string
  readonly options?: ProducerConfig
  readonly compression?: CompressionTypes
  readonly isKeyless?: boolean
  readonly hasTwoTopics?: boolean
  readonly hasOneSeed?: boolean
  /** The number of concurrent sends; 1 by default. */
  readonly lanes?: number
}

/** These recover from a failed request without the broker's help. */
export const PLAIN_KINDS: readonly ProducerKind[] = [
  { name: 'keyed' },
  { name: 'keyless', isKeyless: true },
  { name: 'two-topics', hasTwoTopics: true },
  { name: 'gzip', compression: CompressionTypes.GZIP },
  { name: 'no-auto-creation', options: { allowAutoTopicCreation: false } }
]

export const ALL_KINDS: readonly ProducerKind[] = [
  ...PLAIN_KINDS,
  { name: 'concurrent', lanes: 3 },
  { name: 'idempotent', options: { idempotent: true } },
  { name: 'transactional', hasTwoTopics: true, options: { idempotent: true, transactionalId: 'transactional' } },
  { name: 'one-seed', hasOneSeed: true }
]

export interface SentRecord {
  readonly key: string | null
  /** Unique among the records of all producers. */
  readonly value: string
  readonly sequence: number
}

/** A send or a transaction that has ended. */
export interface Send {
  readonly kind: ProducerKind
  readonly beganMs: number
  readonly records: readonly SentRecord[]
  /** Null if the send has resolved, or the transaction is committed. */
  readonly error: Error | null
}

export class StockProducers {
  readonly sends: Send[] = []
  /** Leaves out a producer with one seed, whose pause can be as long as the test keeps that node down. */
  readonly silences: Silences
  readonly #kinds: readonly ProducerKind[]
  readonly #withAllSeeds: readonly ProducerKind[]
  readonly #progress = { onAck: (_index: number): void => {} }
  readonly #running: Promise<unknown>
  #isRunning = true
  #pausesBetweenSends = true
  #sequence = 0

  /** Starts the producers. */
  constructor(config: ClientConfig, kinds: readonly ProducerKind[]) {
    this.#kinds = kinds
    this.#withAllSeeds = kinds.filter(each => !each.hasOneSeed)
    this.silences = new Silences(this.#progress, this.#withAllSeeds.length)
    this.#running = Promise.all(kinds.map(kind => this.#run(config, kind)))
  }

  /** Waits until a new send of each producer has resolved. A producer with one seed may need all nodes for that. */
  async expectProgress(nodes: 'all nodes run' | 'a node is down'): Promise<void> {
    const sinceMs = performance.now()
    const kinds = nodes === 'all nodes run' ? this.#kinds : this.#withAllSeeds
    const stalled = (): string[] =>
      kinds.flatMap(kind => {
        const last = this.sends.findLast(each => each.kind === kind)
        const hasProgressed = last?.error === null && last.beganMs > sinceMs
        return hasProgressed ? [] : `${kind.name}: ${last?.error?.message ?? 'no response'}`
      })
    await eventually(stalled, found => found.length === 0, { what: `every producer while ${nodes}`, pauseMs: 20 })
  }

  /** Only a send in flight can lose a part, and a light load has few of them. So the producers send without a pause
   *  while `action` runs. */
  async withSendsInFlight(action: () => Promise<void>): Promise<void> {
    this.#pausesBetweenSends = false
    try {
      await this.expectProgress('all nodes run')
      await action()
    } finally {
      this.#pausesBetweenSends = true
    }
  }

  /** Resolves when the sends in flight have ended. */
  async stop(): Promise<void> {
    this.#isRunning = false
    await this.#running
  }

  async #run(config: ClientConfig, kind: ProducerKind): Promise<void> {
    const brokers = kind.hasOneSeed ? config.brokers.slice(0, 1) : config.brokers
    const kafka = new Kafka({ ...config, brokers, clientId: kind.name })
    while (this.#isRunning) {
      const producer = kafka.producer(kind.options)
      try {
        await producer.connect()
        await Promise.all(Array.from({ length: kind.lanes ?? 1 }, () => this.#sendInTurn(producer, kind)))
      } catch (error) {
        this.sends.push({ kind, beganMs: performance.now(), records: [], error: error as Error })
        await pause(PAUSE_MS)
      }
      await producer.disconnect()
    }
  }

  /** Returns early after a failed transaction, which can leave kafkajs in a state that allows neither an abort nor
   *  another transaction. The next producer with the transactional id ends it. All other producers must recover. */
  async #sendInTurn(producer: Producer, kind: ProducerKind): Promise<void> {
    const isTransactional = kind.options?.transactionalId !== undefined
    while (this.#isRunning) {
      const beganMs = performance.now()
      const records = Array.from({ length: RECORDS_PER_SEND }, () => this.#nextRecord(kind))
      const sending = isTransactional ? commit(producer, kind, records) : send(producer, kind, records)
      const error = await sending.then(
        () => null,
        (reason: Error) => reason
      )
      this.sends.push({ kind, beganMs, records, error })
      if (error === null && !kind.hasOneSeed) this.#progress.onAck(this.#withAllSeeds.indexOf(kind))
      if (error !== null || this.#pausesBetweenSends) await pause(PAUSE_MS)
      if (error !== null && isTransactional) return
    }
  }

  #nextRecord({ name, isKeyless }: ProducerKind): SentRecord {
    const sequence = this.#sequence++
    return { key: isKeyless ? null : `${name}-${sequence % KEYS}`, value: `${name}#${sequence}`, sequence }
  }
}

async function send(sender: Sender, kind: ProducerKind, records: readonly SentRecord[]): Promise<void> {
  const compression = kind.compression ?? CompressionTypes.None
  const messages = records.map(({ key, value }): Message => ({ key, value }))
  if (!kind.hasTwoTopics) {
    await sender.send({ topic: TOPICS[0], messages, compression })
    return
  }
  const topicMessages = TOPICS.map((topic, turn) => ({
    topic,
    messages: messages.filter((_, index) => index % TOPICS.length === turn)
  }))
  await sender.sendBatch({ topicMessages, compression })
}

async function commit(producer: Producer, kind: ProducerKind, records: readonly SentRecord[]): Promise<void> {
  const transaction = await producer.transaction()
  await send(transaction, kind, records)
  await transaction.commit()
}
