// Processes with `moldau/kafkajs` and one broker in simulated time, for tests about long outages and timeouts.
import type * as KafkaJs from 'kafkajs'
import type { ConsumerConfig, ExtendedConsumer, Kafka } from '../../../clients/kafkajs/types.ts'
import { simulatedKafka } from '../../../clients/simulate/models/kafkajs/client.ts'
import { simulatedRequire } from '../../../clients/simulate/world/simulated-require.ts'
import { SimulatedCluster } from '../../../clients/simulate/world/world.ts'
import { pause } from '../../../storage/files/pause.ts'

export const TOPIC = 'orders'
export const GROUP = 'billing'
export const PROTOCOLS = ['classic', 'consumer'] as const
/** The broker then treats the client as Apache Kafka does. */
export const STANDARD = { 'moldau.kafkajs.workarounds.enable': false, 'moldau.deleted.topics.retention.ms': 0 }

const LIMIT_MS = 120_000
const SETTINGS = {
  'offsets.topic.num.partitions': 1,
  'transaction.state.log.num.partitions': 1,
  'group.initial.rebalance.delay.ms': 0,
  'auto.create.topics.enable': false
}

export interface Reader {
  readonly consumer: ExtendedConsumer
  readonly handled: string[]
  readonly crashes: { error: Error & { type?: string }; restart: boolean }[]
}

type ReadOptions = Partial<ConsumerConfig> &
  KafkaJs.ConsumerRunConfig & { fromBeginning?: boolean; topics?: (string | RegExp)[] }

export class Process {
  readonly kafka: Kafka
  /** While true, its connections are reset and new ones fail. */
  #isDown = false
  readonly #streams = new Set<{ destroy(): void }>()
  readonly #world: SimulatedCluster
  readonly #machine: ReturnType<SimulatedCluster['client']>

  constructor(world: SimulatedCluster, name: string) {
    const machine = world.client(name)
    const connect: typeof machine.network.connect = (...args) => {
      if (this.#isDown) throw new Error('no route to the host')
      const stream = machine.network.connect(...args)
      this.#streams.add(stream)
      return stream
    }
    const network = Object.create(machine.network, { connect: { value: connect } })
    const room = { ...machine, network, bootstrap: new Map([[1, world.bootstrap[0]!]]) }
    this.kafka = simulatedKafka(simulatedRequire('moldau/kafkajs', room) as typeof KafkaJs, room, 'service') as Kafka
    this.#world = world
    this.#machine = machine
  }

  setDown(isDown: boolean): void {
    this.#isDown = isDown
    if (isDown) for (const each of this.#streams) each.destroy()
  }

  /** Nothing arrives in either direction, and no connection is reset. */
  silence(): void {
    this.#world.network.isolate(this.#machine.name)
  }

  pause(ms: number): Promise<void> {
    return pause(this.#machine.clock, ms)
  }

  /** A record counts as handled after `eachMessage`. The options are for the consumer, the subscription and run(). */
  async subscribe({ topics = [TOPIC], fromBeginning = false, ...options }: ReadOptions = {}) {
    const consumer = this.kafka.consumer({ groupId: GROUP, ...options }) as ExtendedConsumer
    const reader: Reader = { consumer, handled: [], crashes: [] }
    const eachMessage: KafkaJs.EachMessageHandler = async payload => {
      await options.eachMessage?.(payload)
      reader.handled.push(String(payload.message.value))
    }
    consumer.on(consumer.events.CRASH, ({ payload }) => reader.crashes.push(payload))
    await this.#world.until(consumer.subscribe({ topics, fromBeginning }), LIMIT_MS)
    return { ...reader, run: () => consumer.run({ ...options, eachMessage }) }
  }

  async read(options: ReadOptions = {}): Promise<Reader> {
    const reader = await this.subscribe(options)
    await this.#world.until(reader.run(), LIMIT_MS)
    return reader
  }
}

export class Scene {
  readonly world: SimulatedCluster
  readonly admin: KafkaJs.Admin
  readonly #tools: Process
  #processes = 0

  private constructor(world: SimulatedCluster) {
    this.world = world
    this.#tools = this.process()
    this.admin = this.#tools.kafka.admin()
  }

  static async play(
    story: (scene: Scene) => Promise<void>,
    settings: Record<string, number | boolean> = {}
  ): Promise<void> {
    const world = new SimulatedCluster({ seed: 1, settings: { ...SETTINGS, ...settings } })
    try {
      await world.start()
      const scene = new Scene(world)
      await scene.create(TOPIC, 2)
      await story(scene)
    } finally {
      world.end()
    }
  }

  process(): Process {
    return new Process(this.world, `process-${this.#processes++}`)
  }

  run(ms: number): Promise<void> {
    return this.world.run(ms)
  }

  until<T>(work: Promise<T>, limitMs = LIMIT_MS): Promise<T> {
    return this.world.until(work, limitMs)
  }

  async create(topic: string, numPartitions: number): Promise<void> {
    await this.until(this.admin.createTopics({ topics: [{ topic, numPartitions }] }))
  }

  async write(values: string[], partition = 0, topic = TOPIC): Promise<void> {
    const producer = this.#tools.kafka.producer()
    await this.until(producer.connect())
    await this.until(producer.send({ topic, messages: values.map(value => ({ value, partition })) }))
    await this.until(producer.disconnect())
  }

  /** The group's offsets, by partition. */
  async committed(): Promise<string[]> {
    const [offsets] = await this.until(this.admin.fetchOffsets({ groupId: GROUP, topics: [TOPIC] }))
    return offsets!.partitions.sort((one, other) => one.partition - other.partition).map(each => each.offset)
  }
}
