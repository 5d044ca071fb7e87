// The clients that move from the source to the target: those of MirrorClients.java, and a group of kafkajs. They only
// note what they see.
import '../../../scripts/soak/kafkajs-stop.ts'
import assert from 'node:assert/strict'
import type { ChildProcess } from 'node:child_process'
import type { Consumer } from 'kafkajs'
import { CODECS } from '../../../protocol/records/batch.ts'
import { launchJava } from '../../../scripts/kafka/java-program.ts'
import { end, onLines } from '../../../scripts/kafka/process.ts'
import { Notes } from '../../../scripts/soak/load.ts'
import { Silences } from '../frame/silences.ts'
import { until } from '../frame/suite.ts'
import { patientKafka } from '../frame/transaction-clients.ts'
import { LIMIT_MS } from './logs.ts'

/** The groups that read, with their topics. kafkajs has no codecs but gzip. */
export const READERS = { java: ['events', 'orders', 'copies'], kafkajs: ['orders', 'copies'] } as const
export type Reader = keyof typeof READERS

/** The offsets that a group was given, in their order, by `TOPIC PARTITION`. */
export type Reads = Map<string, number[]>

const PRODUCERS = CODECS.length + 1

export class Load {
  /** The number of acknowledged records for each codec, and then that of the committed orders. */
  readonly counts: number[] = new Array<number>(PRODUCERS).fill(0)
  readonly silences: Silences
  /** Since the consumers were last started. */
  reads: Record<Reader, Reads> = { java: new Map(), kafkajs: new Map() }
  readonly #prefix: string
  readonly #java: ChildProcess
  readonly #notes = new Notes(PRODUCERS)
  #consumer: Consumer | undefined
  #stops = 0
  #errors = ''

  constructor(classPath: string[], prefix: string) {
    this.#prefix = prefix
    this.silences = new Silences(this.#notes, PRODUCERS)
    this.#java = launchJava('MirrorClients', classPath, [prefix])
    this.#java.stdin?.on('error', () => {}) // `until` reports that the program has ended.
    this.#java.stderr?.on('data', text => {
      this.#errors = (this.#errors + text).slice(-2000)
    })
    onLines(this.#java, line => this.#hear(line))
  }

  get orders(): number {
    return this.counts.at(-1)!
  }

  /** Waits for a condition, and fails as soon as a client does. */
  until(what: string, isTrue: () => boolean | Promise<boolean>): Promise<true> {
    return until(what, LIMIT_MS, async () => {
      assert.deepEqual(this.#notes.wrong, [], `${this.#notes.wrong}\n${this.#errors}`)
      assert.equal(this.#java.exitCode, null, this.#errors)
      return (await isTrue()) || undefined
    })
  }

  /** Waits until every producer has written more. */
  async untilWritten(): Promise<void> {
    const sinceMs = performance.now()
    await this.until('more records of every producer', () => this.silences.haveEndedSince(sinceMs))
  }

  /** Waits until both groups have read more, so that neither is still joining. */
  async untilRead(): Promise<void> {
    const counts = (): number[] => Object.values(this.reads).map(each => [...each.values()].flat().length)
    const before = counts()
    await this.until('more records for both groups', () => counts().every((count, index) => count > before[index]!))
  }

  startProducers(bootstrap: string): void {
    this.#java.stdin?.write(`start producers ${bootstrap}\n`)
  }

  /** A short session lets kafkajs rejoin soon after the death of its coordinator. */
  async startConsumers(bootstrap: string, sessionTimeout = 30_000): Promise<void> {
    this.reads = { java: new Map(), kafkajs: new Map() }
    this.#java.stdin?.write(`start consumers ${bootstrap}\n`)
    await this.#startKafkajs(bootstrap, sessionTimeout)
  }

  /** Resolves when the clients have finished their work and, if they consume, have committed. */
  async stop(role: 'producers' | 'consumers'): Promise<void> {
    const before = this.#stops
    this.#java.stdin?.write(`stop ${role}\n`)
    if (role === 'consumers') await this.#stopKafkajs()
    await this.until(`the end of the ${role}`, () => this.#stops > before)
  }

  end(): void {
    end(this.#java)
    this.#stopKafkajs().catch(() => {}) // After a failed check, its cluster may be gone.
  }

  async #startKafkajs(bootstrap: string, sessionTimeout: number): Promise<void> {
    const options = { groupId: `${this.#prefix}kafkajs`, maxWaitTimeInMs: 100, minBytes: 100_000 }
    const consumer = patientKafka(bootstrap).consumer({ ...options, sessionTimeout, heartbeatInterval: 1000 })
    this.#consumer = consumer
    // kafkajs gives up after some of the errors that a killed broker causes. An application then starts a new consumer.
    consumer.on(consumer.events.CRASH, ({ payload }) => {
      if (payload.restart || this.#consumer !== consumer) return
      console.log(`        kafkajs begins again after: ${payload.error.message}`)
      this.#startKafkajs(bootstrap, sessionTimeout).catch(error => this.#notes.wrong.push(String(error)))
    })
    await consumer.connect()
    await consumer.subscribe({ topics: READERS.kafkajs.map(name => this.#prefix + name), fromBeginning: true })
    await consumer.run({
      eachMessage: async ({ topic, partition, message }) =>
        this.#note('kafkajs', `${topic} ${partition}`, message.offset)
    })
  }

  async #stopKafkajs(): Promise<void> {
    const consumer = this.#consumer
    this.#consumer = undefined
    await consumer?.disconnect()
  }

  #hear(line: string): void {
    const [kind, first = '', second = '', third = ''] = line.split(' ')
    if (kind === 'ACK') {
      this.counts[Number(first)] = Number(second)
      this.#notes.onAck(Number(first))
    } else if (kind === 'READ') this.#note('java', `${first} ${second}`, third)
    else if (kind === 'STOPPED') this.#stops++
    else if (kind === 'FAILED') this.#notes.wrong.push(line)
  }

  #note(reader: Reader, place: string, offset: string): void {
    const offsets = this.reads[reader].get(place) ?? []
    offsets.push(Number(offset))
    this.reads[reader].set(place, offsets)
  }
}
