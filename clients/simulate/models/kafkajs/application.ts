// An ordinary application with the real kafkajs on its default settings: plain, idempotent and transactional producers
// with many records in a send, and a group of two that begins at the ends of the logs.

import type * as KafkaJs from 'kafkajs'
import { pause } from '../../../../storage/files/pause.ts'
import { type ApplicationHistory, RECURRING } from '../../checkers/application.ts'
import type { Room } from '../../world/courier.ts'
import { simulatedRequire } from '../../world/simulated-require.ts'
import { Stoppable } from '../stoppable.ts'
import { simulatedKafka } from './client.ts'

export const LIBRARIES = ['kafkajs', 'moldau/kafkajs'] as const
export type Library = (typeof LIBRARIES)[number]

export const ORDERS = 'kafkajs-orders'
/** Gets a record so rarely that most of its partitions have no commit. */
export const QUIET = 'kafkajs-quiet'
/** The second topic of the services that write to two. */
export const AUDIT = 'kafkajs-audit'
export const GROUP = 'kafkajs-group'
const MEMBERS = ['first', 'second']

interface Service {
  readonly name: string
  readonly config: KafkaJs.ProducerConfig
  readonly atOnce: number
  readonly longestPauseMs: number
  readonly mostRecords?: number
  /** Sends on while earlier sends are open, as a web server does. Each such service is in half of the runs. */
  readonly neverWaits?: boolean
  /** Sends the same keys and values again and again. Only the timestamps tell its records apart. */
  readonly recurs?: boolean
  /** Divides each send between two topics, and knows the third, as the consumers do. */
  readonly spansTopics?: boolean
  /** Sends one record at a time, always to the same partition, with this `acks`. It is killed in some of its sends. */
  readonly sequenceAcks?: number
}

const SERVICES: readonly Service[] = [
  { name: 'plain', config: {}, atOnce: 3, longestPauseMs: 5000 },
  { name: 'plain-stream', config: {}, atOnce: 1, longestPauseMs: 1200, neverWaits: true },
  { name: 'idempotent-stream', config: { idempotent: true }, atOnce: 1, longestPauseMs: 1200, neverWaits: true },
  { name: 'recurring', config: { idempotent: true }, atOnce: 1, longestPauseMs: 1200, neverWaits: true, recurs: true },
  { name: 'sequence', config: {}, atOnce: 1, longestPauseMs: 3000, sequenceAcks: -1 },
  { name: 'sequence-acks-1', config: {}, atOnce: 1, longestPauseMs: 1200, sequenceAcks: 1 },
  { name: 'idempotent-singles', config: { idempotent: true }, atOnce: 8, longestPauseMs: 1200, mostRecords: 1 },
  // These two have the address, the client id and the topics of a consumer, so that a broker could take them for one.
  { name: MEMBERS[0]!, config: {}, atOnce: 3, longestPauseMs: 3000, spansTopics: true },
  {
    name: MEMBERS[1]!,
    config: { idempotent: true, allowAutoTopicCreation: false },
    atOnce: 2,
    longestPauseMs: 3000,
    spansTopics: true
  },
  { name: 'rare', config: {}, atOnce: 1, longestPauseMs: 40_000 },
  { name: 'idempotent', config: { idempotent: true }, atOnce: 2, longestPauseMs: 5000 },
  {
    name: 'transactional',
    config: { idempotent: true, transactionalId: 'kafkajs', maxInFlightRequests: 1 },
    atOnce: 1,
    longestPauseMs: 5000
  }
]
const MOST_RECORDS = 6
const ONCE: Service = { name: 'once', config: {}, atOnce: 1, longestPauseMs: 0 }
const RECURRING_PARTITIONS = 3
const KILL_ONE_IN = 20
/** A supervisor kills a service whose send takes this long. */
const HUNG_MS = 5000
const RESTART_MS = 300
const NAP_MS = 100

export interface ApplicationOptions {
  readonly library: Library
  readonly room: Room
  readonly history: ApplicationHistory
  /** The pauses are multiplied by this number. */
  readonly rest: number
  readonly onFailed: (error: unknown) => void
}

export class Application extends Stoppable {
  readonly counts = { kafkajsSends: 0, kafkajsFailedSends: 0 }
  readonly #o: ApplicationOptions
  readonly #library: typeof KafkaJs
  readonly #fetching = new Set<string>()
  #sends = 0
  #hurry = { untilMs: 0, speed: 1 }

  constructor(options: ApplicationOptions) {
    super()
    this.#o = options
    this.#library = simulatedRequire(options.library, options.room) as typeof KafkaJs
  }

  /** True when the members know where they begin. Until then the group skips what is sent. */
  get isReading(): boolean {
    return this.#fetching.size === MEMBERS.length
  }

  /** The members read until the run ends. */
  consume(): void {
    for (const member of MEMBERS) void this.#keepConsuming(member)
  }

  /** Resolves after `stop`, when the last send has ended. */
  async produce(): Promise<void> {
    const services = SERVICES.filter(each => !each.neverWaits || this.#o.room.random.below(2) === 0)
    // Stock kafkajs reuses sequence numbers after an error, so no broker could tell an equal record from a retry.
    const isPlain = (service: Service) => service.recurs && this.#o.library === 'kafkajs'
    await Promise.all(
      services.map(service => this.#keepSending(isPlain(service) ? { ...service, config: {} } : service))
    )
  }

  /** Resolves when the services have begun to send `speed` times as often, which they do for `ms`. */
  hurry({ ms, speed }: { ms: number; speed: number }): Promise<void> {
    const { clock } = this.#o.room
    this.#hurry = { untilMs: clock.monotonicMs() + NAP_MS + ms, speed }
    return pause(clock, NAP_MS)
  }

  /** A service starts, and so knows of added partitions, sends one record and ends. */
  async sendOnce(topic: string, partition: number): Promise<void> {
    const producer = this.client('once').producer()
    await this.#send(ONCE, 1, async ([message]) => {
      await producer.connect()
      return await producer.send({ topic, messages: [{ ...message!, partition }] })
    })
    await producer.disconnect()
  }

  client(clientId: string, killed?: AbortSignal): KafkaJs.Kafka {
    return simulatedKafka(this.#library, this.#o.room, clientId, killed)
  }

  async #keepSequence(service: Service, acks: number): Promise<void> {
    const { random, clock } = this.#o.room
    while (!this.isStopping) {
      const life = new AbortController()
      const producer = this.client(service.name, life.signal).producer(service.config)
      const write = ([message]: KafkaJs.Message[]) =>
        new Promise<KafkaJs.RecordMetadata[]>((resolve, reject) => {
          const limitMs = random.below(KILL_ONE_IN) === 0 ? random.below(5) : HUNG_MS
          const kill = clock.after(limitMs, () => reject(new Error('killed')))
          const sent = producer.send({ topic: ORDERS, acks, messages: [{ ...message!, partition: 0 }] })
          sent.finally(() => kill.cancel()).then(resolve, reject)
        })
      const isConnected = await succeeds(producer.connect())
      while (isConnected && !this.isStopping && (await this.#send(service, 1, write))) {
        await this.#pause(random.below(service.longestPauseMs * this.#o.rest))
      }
      life.abort()
      void producer.disconnect()
      await pause(clock, RESTART_MS)
    }
  }

  async #keepSending(service: Service): Promise<void> {
    const { name, config, atOnce, longestPauseMs, neverWaits, recurs, spansTopics, sequenceAcks } = service
    if (sequenceAcks !== undefined) return await this.#keepSequence(service, sequenceAcks)
    const { random } = this.#o.room
    while (!this.isStopping) {
      // After a failure, the transaction of a producer is beyond repair.
      const producer = this.client(name).producer(config)
      const write = async (messages: KafkaJs.Message[]) => {
        const transaction = config.transactionalId === undefined ? null : await producer.transaction()
        const batches = await (transaction ?? producer).sendBatch({
          topicMessages: spansTopics ? divided(messages) : [{ topic: ORDERS, messages }]
        })
        await transaction?.commit()
        return batches
      }
      let works = await succeeds(producer.connect())
      const send = async () => {
        const count = recurs ? RECURRING_PARTITIONS : 1 + random.below(service.mostRecords ?? MOST_RECORDS)
        if (!(await this.#send(service, count, write))) works = false
      }
      let open: Promise<unknown> = Promise.resolve()
      do {
        if (works) open = Promise.all([open, ...Array.from({ length: 1 + random.below(atOnce) }, send)])
        if (!neverWaits) await open
        await this.#pause(random.below(longestPauseMs * this.#o.rest))
      } while (works && !this.isStopping)
      await open
      void producer.disconnect()
    }
  }

  async #pause(ms: number): Promise<void> {
    const { clock } = this.#o.room
    for (let leftMs = ms; leftMs > 0 && !this.isStopping;) {
      const speed = clock.monotonicMs() < this.#hurry.untilMs ? this.#hurry.speed : 1
      const napMs = Math.min(NAP_MS, Math.ceil(leftMs / speed))
      await pause(clock, napMs)
      leftMs -= napMs * speed
    }
  }

  async #send(
    { name: service, config, neverWaits, recurs, sequenceAcks }: Service,
    count: number,
    write: (messages: KafkaJs.Message[]) => Promise<KafkaJs.RecordMetadata[]>
  ): Promise<boolean> {
    const { room, history } = this.#o
    const number = this.#sends++
    const values = Array.from({ length: count }, (_, index) => `${service}:${number}:${index}`)
    const stopsBefore = history.endedStops
    // kafkajs gives a record without a key another partition in each attempt.
    const hasKeys = room.random.below(3) > 0
    const messages = recurs
      ? this.#recurring(values)
      : values.map(value => ({ key: hasKeys ? String(room.random.below(1000)) : null, value }))
    const told = await write(messages).catch(() => null)
    this.counts[told === null ? 'kafkajsFailedSends' : 'kafkajsSends']++
    if (sequenceAcks !== undefined) history.sequenced(service, values[0]!, told !== null)
    // With acks=1, a change of the leader may lose the record.
    if (sequenceAcks === 1) return told !== null
    if (told === null) return false
    // Under faults, its metadata may lack the added partition. kafkajs then drops the record without a request.
    if (service === ONCE.name && told.length === 0 && !history.isLossless) return false
    // A broker that has not answered yet leaves a null in the result.
    const batches = told
      .filter(Boolean)
      .map(each => ({ partition: `${each.topicName}-${each.partition}`, offset: Number(each.baseOffset) }))
    history.resolved({
      service,
      number,
      values,
      isIdempotent: config.idempotent === true,
      neverWaits,
      stopsBefore,
      batches
    })
    return true
  }

  #recurring(names: readonly string[]): KafkaJs.Message[] {
    const { room, history } = this.#o
    return names.map((name, partition) => {
      const timestamp = String(history.timestampFor(name, room.clock.nowMs()))
      return { partition, key: null, value: RECURRING, timestamp }
    })
  }

  /** Starts a new consumer whenever kafkajs has given up, as a supervisor would. */
  async #keepConsuming(member: string): Promise<never> {
    for (;;) {
      const consumer = this.client(member).consumer({ groupId: GROUP })
      const gaveUp = new Promise<void>(resolve => {
        consumer.on(consumer.events.CRASH, ({ payload }) => payload.restart || resolve())
      })
      if (await succeeds(this.#run(consumer, member))) await gaveUp
      else void consumer.disconnect()
      await pause(this.#o.room.clock, 1000)
    }
  }

  async #run(consumer: KafkaJs.Consumer, member: string): Promise<void> {
    const { history, room, onFailed } = this.#o
    // kafkajs would swallow a violation that a listener throws.
    const checked = (check: () => void) => Promise.resolve().then(check).catch(onFailed)
    const { GROUP_JOIN, CRASH, COMMIT_OFFSETS, FETCH } = consumer.events
    consumer.on(FETCH, () => this.#fetching.add(member))
    consumer.on(GROUP_JOIN, ({ payload }) =>
      checked(() => history.joined(member, payload.memberId, room.clock.monotonicMs()))
    )
    consumer.on(CRASH, ({ payload }) => checked(() => history.crashed(member, payload.error.message)))
    consumer.on(COMMIT_OFFSETS, ({ payload }) => {
      for (const { topic, partitions } of payload.topics) {
        for (const { partition, offset } of partitions) history.committed(`${topic}-${partition}`, Number(offset))
      }
    })
    await consumer.connect()
    await consumer.subscribe({ topics: [ORDERS, AUDIT, QUIET] })
    await consumer.run({
      eachMessage: ({ topic, partition, message }) =>
        checked(() =>
          history.handled(
            `${topic}-${partition}`,
            Number(message.offset),
            history.nameOf(String(message.value), Number(message.timestamp))
          )
        )
    })
  }
}

function divided(messages: readonly KafkaJs.Message[]): KafkaJs.TopicMessages[] {
  const half = Math.ceil(messages.length / 2)
  return [
    { topic: ORDERS, messages: messages.slice(0, half) },
    { topic: AUDIT, messages: messages.slice(half) },
    { topic: QUIET, messages: [] }
  ]
}

function succeeds(work: Promise<unknown>): Promise<boolean> {
  return work.then(
    () => true,
    () => false
  )
}
