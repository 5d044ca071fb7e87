// An application for the tests of `moldau/kafkajs`, on sockets that can lose data. With PLAIN_KAFKAJS=1 it uses plain
// kafkajs, to show that a test fails there. Its time limits are an hour, so a client that waits for one fails the test.
import { EventEmitter, once } from 'node:events'
import { connect, type Socket } from 'node:net'
import plain, { type EachMessagePayload, type KafkaConfig, type LogEntry } from 'kafkajs'
import type { Test } from 'tap'
import type { Inspection } from '../../../clients/index.ts'
import { Kafka } from '../../../clients/kafkajs/index.ts'
import type { Kafka as Client, ConsumerConfig, ProducerConfig } from '../../../clients/kafkajs/types.ts'

const HOUR_MS = 3_600_000
const KEYS = {
  Produce: 0,
  Fetch: 1,
  Metadata: 3,
  OffsetFetch: 9,
  JoinGroup: 11,
  Heartbeat: 12,
  EndTxn: 26,
  TxnOffsetCommit: 28,
  CreateTopics: 19,
  DeleteTopics: 20,
  SaslAuthenticate: 36,
  ConsumerGroupHeartbeat: 68,
  CreatePartitions: 37,
  DeleteGroups: 42
}

export const numbers = (count: number, from = 0): string[] =>
  Array.from({ length: count }, (_, index) => `${from + index}`)
export const sorted = (values: Iterable<string>): string[] =>
  [...values].sort((one, other) => Number(one) - Number(other))
export const spread = (values: string[], partitions = 1) =>
  values.map(value => ({ value, partition: Number(value) % partitions }))

export const protocolError = (type: string) => ({ name: 'KafkaJSProtocolError', type })

/** Resolves with the payload of the consumer's `count`th event of this type from now on. */
export function nextEvent<T>(
  consumer: plain.Consumer,
  type: plain.ValueOf<plain.ConsumerEvents>,
  count = 1
): Promise<T> {
  let left = count
  return new Promise(resolve => consumer.on(type, ({ payload }) => --left === 0 && resolve(payload)))
}

let stages = 0

export class Stage {
  /** Also the id of the group. */
  readonly topic = `topic-${stages++}`
  readonly kafka: Client
  readonly admin: plain.Admin
  readonly logs: LogEntry['log'][] = []
  readonly handled: string[] = []
  joins = 0
  connections = 0
  /** If true, new connections fail. */
  isDown = false
  /** Nothing reaches these ports. */
  readonly silent = new Set<number>()
  /** If true, new connections do not learn that the broker has KIP-890. */
  hidesTransactionVersion = false
  /** Emits the key of each request, with its socket and its bytes. */
  readonly #requests = new EventEmitter()
  readonly #changes = new EventEmitter()
  readonly #clients: { disconnect(): Promise<void> }[] = []
  readonly #brokers: Inspection

  constructor(t: Test, brokers: Inspection & { bootstrap: string }, config: Partial<KafkaConfig> = {}) {
    this.#brokers = brokers
    this.kafka = new (process.env.PLAIN_KAFKAJS ? plain.Kafka : Kafka)({
      brokers: brokers.bootstrap.split(','),
      requestTimeout: HOUR_MS,
      connectionTimeout: HOUR_MS,
      logCreator: () => entry => this.logs.push(entry.log),
      socketFactory: ({ host, port, onConnect }) => this.#watched(connect(port, host, onConnect), port),
      ...config
    })
    this.admin = this.kafka.admin()
    t.teardown(() => Promise.all([this.admin, ...this.#clients].map(each => each.disconnect())))
  }

  #watched(socket: Socket, port: number): Socket {
    this.connections++
    if (this.isDown) socket.destroy()
    socket.once('data', (versions: Buffer) => {
      const at = versions.lastIndexOf('transaction.version')
      if (this.hidesTransactionVersion && at >= 0) versions.write('x', at)
    })
    const write = socket.write.bind(socket)
    socket.write = (bytes: Buffer) => {
      this.#requests.emit(`${bytes.readInt16BE(4)}`, socket, bytes)
      return this.silent.has(port) || write(bytes)
    }
    return socket
  }

  atNext(api: keyof typeof KEYS, action: (socket: Socket, bytes: Buffer) => void): void {
    this.#requests.once(`${KEYS[api]}`, action)
  }

  /** The broker handles the next request, and the connection breaks after `bytes` of its response. */
  loseResponse(api: keyof typeof KEYS, bytes = 0, then = (): void => {}): void {
    this.atNext(api, socket => {
      const [receive] = socket.listeners('data')
      socket.removeAllListeners('data').once('data', (data: Buffer<ArrayBuffer>) => {
        receive!(data.subarray(0, bytes))
        then()
        socket.destroy(new Error('lost'))
      })
    })
  }

  async create(numPartitions = 1, topic = this.topic): Promise<this> {
    await this.admin.createTopics({ topics: [{ topic, numPartitions }], waitForLeaders: false })
    await this.#brokers.records(topic)
    return this
  }

  async producer(config: ProducerConfig = {}) {
    const producer = this.kafka.producer(config)
    this.#clients.push(producer)
    await producer.connect()
    return {
      ...producer,
      put: (values: string[], partitions = 1) =>
        producer.send({ topic: this.topic, messages: spread(values, partitions) })
    }
  }

  async consumer(config: Partial<ConsumerConfig> = {}): Promise<plain.Consumer> {
    const maxWaitTimeInMs = process.env.PLAIN_KAFKAJS ? 100 : HOUR_MS / 2
    const consumer = this.kafka.consumer({ groupId: this.topic, maxWaitTimeInMs, ...config })
    this.#clients.push(consumer)
    consumer.on('consumer.group_join', () => this.#changes.emit('change', this.joins++))
    await consumer.subscribe({ topic: this.topic })
    return consumer
  }

  readonly eachMessage = async ({ message }: EachMessagePayload): Promise<void> => {
    this.handled.push(String(message.value))
    this.#changes.emit('change')
  }

  /** Resolves when the member has sent its first fetch. */
  async member(config: Partial<ConsumerConfig> = {}): Promise<plain.Consumer> {
    const consumer = await this.consumer(config)
    await Promise.all([once(this.#requests, `${KEYS.Fetch}`), consumer.run({ eachMessage: this.eachMessage })])
    return consumer
  }

  async until(holds: () => boolean): Promise<void> {
    while (!holds()) await once(this.#changes, 'change')
  }

  /** All that was handled, once that includes these values. */
  async handledWith(values: string[]): Promise<string[]> {
    await this.until(() => values.every(each => this.handled.includes(each)))
    return sorted(this.handled)
  }

  /** The group's offsets, by partition. */
  async committed(): Promise<string[]> {
    const [offsets] = await this.admin.fetchOffsets({ groupId: this.topic, topics: [this.topic] })
    return offsets!.partitions.sort((one, other) => one.partition - other.partition).map(each => each.offset)
  }

  async memberCount(): Promise<number> {
    return (await this.admin.describeGroups([this.topic])).groups[0]!.members.length
  }

  async stored(): Promise<string[]> {
    return (await this.#brokers.records(this.topic)).map(each => String(each.value))
  }
}
