// Three simulated nodes and unchanged kafkajs on its defaults, whose sleeps and retries take no real time.
import assert from 'node:assert/strict'
import type * as KafkaJs from 'kafkajs'
import { simulatedKafka } from '../../../../clients/simulate/models/kafkajs/client.ts'
import type { Room } from '../../../../clients/simulate/world/courier.ts'
import { simulatedRequire } from '../../../../clients/simulate/world/simulated-require.ts'
import { SimulatedCluster } from '../../../../clients/simulate/world/world.ts'
import { pause } from '../../../../storage/files/pause.ts'

export const TOPIC = 'orders'
const LIMIT_MS = 120_000
const SETTINGS = {
  'offsets.topic.num.partitions': 3,
  'min.insync.replicas': 2,
  'leader.imbalance.check.interval.seconds': 2
}

export interface Reader {
  readonly consumer: KafkaJs.Consumer
  /** When each value was first handled. */
  readonly handled: Map<string, number>
  readonly memberIds: Set<string>
  joins: number
  readonly crashes: string[]
  /** The partition of each offset that did not follow the one before it. */
  readonly jumps: number[]
}

export interface ReaderOptions {
  readonly kafka?: KafkaJs.Kafka
  readonly autoCommit?: boolean
  readonly fromBeginning?: boolean
  readonly handlerMs?: number
}

export class Scene {
  readonly world: SimulatedCluster
  /** When the send of each value resolved. */
  readonly acknowledged = new Map<string, number>()
  readonly rejections: string[] = []
  readonly #room: Room
  readonly #library: typeof KafkaJs
  readonly #loops: Promise<void>[] = []
  #count = 0
  #isSending = true

  private constructor(world: SimulatedCluster) {
    this.world = world
    this.#room = {
      ...world.client('application'),
      bootstrap: new Map(world.bootstrap.map((each, at) => [at + 1, each]))
    }
    this.#library = simulatedRequire('kafkajs', this.#room) as typeof KafkaJs
  }

  static async play(
    seed: number,
    replicas: readonly number[][],
    story: (scene: Scene) => Promise<void>
  ): Promise<void> {
    const world = new SimulatedCluster({ seed, brokers: 3, settings: SETTINGS })
    try {
      await world.start()
      const scene = new Scene(world)
      const admin = scene.kafka('admin').admin()
      const replicaAssignment = replicas.map((replicas, partition) => ({ partition, replicas }))
      await scene.until(admin.createTopics({ topics: [{ topic: TOPIC, replicaAssignment }], waitForLeaders: false }))
      await scene.until(admin.describeGroups(['creates-the-offsets-topic']))
      await world.run(1000)
      await story(scene)
    } finally {
      world.end()
    }
  }

  until<T>(work: Promise<T>): Promise<T> {
    return this.world.until(work, LIMIT_MS)
  }

  kafka(clientId = 'kafkajs', seeds = [1, 2, 3]): KafkaJs.Kafka {
    const bootstrap = new Map([...this.#room.bootstrap].filter(([nodeId]) => seeds.includes(nodeId)))
    return simulatedKafka(this.#library, { ...this.#room, bootstrap }, clientId)
  }

  groupAt(nodeId: number, name = 'group'): string {
    const names = Array.from({ length: 10 }, (_, n) => `${name}-${n}`)
    return names.find(each => this.world.node(nodeId).services?.groups.isCoordinatorOf(each)) ?? assert.fail(name)
  }

  async read(groupId: string, options: ReaderOptions = {}): Promise<Reader> {
    const { kafka = this.kafka(), autoCommit = true, fromBeginning = true, handlerMs = 0 } = options
    const consumer = kafka.consumer({ groupId })
    const reader: Reader = { consumer, handled: new Map(), memberIds: new Set(), joins: 0, crashes: [], jumps: [] }
    consumer.on(consumer.events.CRASH, ({ payload }) => reader.crashes.push(`${this.world.nowMs} ms: ${payload.error}`))
    consumer.on(consumer.events.GROUP_JOIN, ({ payload }) => {
      reader.joins++
      reader.memberIds.add(payload.memberId)
    })
    const next = new Map<number, number>()
    const eachMessage: KafkaJs.EachMessageHandler = async ({ partition, message }) => {
      const offset = Number(message.offset)
      if (offset !== (next.get(partition) ?? offset)) reader.jumps.push(partition)
      next.set(partition, offset + 1)
      if (!reader.handled.has(String(message.value))) reader.handled.set(String(message.value), this.world.nowMs)
      if (handlerMs > 0) await pause(this.#room.clock, handlerMs)
    }
    await this.until(consumer.subscribe({ topic: TOPIC, fromBeginning }))
    await this.until(consumer.run({ autoCommit, eachMessage }))
    await this.world.run(1000)
    return reader
  }

  /** Starts a producer with `lanes` loops, each of which awaits up to `count` sends. */
  async send({ everyMs = 250, lanes = 1, size = 1, idempotent = false, count = Infinity } = {}): Promise<void> {
    const { clock, random } = this.#room
    const producer = this.kafka().producer({ idempotent })
    await this.until(producer.connect())
    const loop = async (): Promise<void> => {
      for (let sends = 0; sends < count && this.#isSending; sends++) {
        const values = Array.from({ length: size }, () => `order-${this.#count++}`)
        try {
          await producer.send({ topic: TOPIC, messages: values.map(value => ({ key: value, value })) })
          for (const value of values) this.acknowledged.set(value, this.world.nowMs)
        } catch (error) {
          this.rejections.push(String(error))
        }
        await pause(clock, random.below(2 * everyMs))
      }
    }
    this.#loops.push(...Array.from({ length: lanes }, loop))
  }

  /** Starts a producer that commits transactions of `size` concurrent sends, until its first error. */
  async transact(transactionalId: string, size: number): Promise<void> {
    const producer = this.kafka().producer({ transactionalId, idempotent: true, maxInFlightRequests: 1 })
    await this.until(producer.connect())
    const loop = async (): Promise<void> => {
      while (this.#isSending) {
        const values = Array.from({ length: size }, () => `order-${this.#count++}`)
        const transaction = await producer.transaction()
        await Promise.all(values.map(value => transaction.send({ topic: TOPIC, messages: [{ key: value, value }] })))
        await transaction.commit()
        for (const value of values) this.acknowledged.set(value, this.world.nowMs)
      }
    }
    this.#loops.push(loop().catch(error => void this.rejections.push(String(error))))
  }

  /** Kills the node at a random point of kafkajs's sleep. */
  async kill(nodeId: number, downMs: number): Promise<void> {
    await this.world.run(4000 + this.#room.random.below(5000))
    this.world.node(nodeId).kill()
    await this.world.run(downMs)
  }

  async finish(): Promise<void> {
    this.#isSending = false
    await this.until(Promise.all(this.#loops))
    await this.world.run(12_000)
  }

  /** Infinite if none of the readers has handled an acknowledged record. */
  longestDelayMs(...readers: Reader[]): number {
    const handledMs = (value: string) => Math.min(...readers.map(each => each.handled.get(value) ?? Infinity))
    return Math.max(...[...this.acknowledged].map(([value, atMs]) => handledMs(value) - atMs))
  }
}
