// An application with `moldau/kafkajs` and simulated brokers, for outages that would take long in real time.

// The broker imports this at the first login. Simulated time would not wait for the files.
import 'jose'
import type { Socket } from 'node:net'
import type { KafkaConfig, LogEntry } from 'kafkajs'
import { UNSECURED_VALIDATOR } from '../../../broker/security/oauth/validation.ts'
import type * as Library from '../../../clients/kafkajs/types.ts'
import { BROKER_PORT, CONTROLLER_PORT, hostOf } from '../../../clients/simulate/world/layout.ts'
import { simulatedRequire } from '../../../clients/simulate/world/simulated-require.ts'
import { SimulatedCluster } from '../../../clients/simulate/world/world.ts'
import { pause } from '../../../storage/files/pause.ts'

export const TOPIC = 'orders'
export const LOGIN_SEED = `${hostOf(1)}:9094`
export const TOKEN = [{ alg: 'none' }, { sub: 'shop', exp: 4_000_000_000 }]
  .map(part => `${Buffer.from(JSON.stringify(part)).toString('base64url')}.`)
  .join('')
const SEED = `${hostOf(1)}:${BROKER_PORT}`
const LIMIT_MS = 600_000
const SETTINGS = {
  'offsets.topic.num.partitions': 1,
  'transaction.state.log.num.partitions': 1,
  'group.initial.rebalance.delay.ms': 0,
  listeners: `PLAINTEXT://${SEED},CONTROLLER://${hostOf(1)}:${CONTROLLER_PORT},LOGIN://${LOGIN_SEED}`,
  'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,LOGIN:SASL_PLAINTEXT',
  'sasl.enabled.mechanisms': 'OAUTHBEARER',
  'listener.name.login.oauthbearer.sasl.server.callback.handler.class': UNSECURED_VALIDATOR
}

export class Scene {
  readonly world: SimulatedCluster
  readonly logs: LogEntry['log'][] = []
  readonly sockets = new Set<{ destroy(): unknown }>()
  dials = 0
  /** From the first request for which this is true, the broker gets nothing more on that connection. */
  drops: (apiKey: number) => boolean = () => false
  /** May modify each request. */
  rewrites: (request: Buffer) => void = () => {}
  readonly #machine: ReturnType<SimulatedCluster['client']>
  readonly #library: typeof Library

  private constructor(world: SimulatedCluster) {
    this.world = world
    this.#machine = world.client('application')
    this.#library = simulatedRequire('moldau/kafkajs', this.#machine) as typeof Library
  }

  static async play(story: (scene: Scene) => Promise<void>, settings = {}): Promise<void> {
    const world = new SimulatedCluster({ seed: 1, settings: { ...SETTINGS, ...settings } })
    try {
      await world.start()
      const scene = new Scene(world)
      const admin = scene.kafka().admin()
      await world.until(admin.createTopics({ topics: [{ topic: TOPIC, numPartitions: 2 }] }), LIMIT_MS)
      await world.until(admin.disconnect(), LIMIT_MS)
      await world.until(story(scene), LIMIT_MS)
    } finally {
      world.end()
    }
  }

  kafka(config: Partial<KafkaConfig> = {}): Library.KafkaWithReplay {
    return this.kafkaOf({ ...this.defaults, ...config })
  }

  kafkaOf(config: KafkaConfig): Library.KafkaWithReplay {
    return new this.#library.Kafka(config)
  }

  get defaults(): KafkaConfig {
    return {
      brokers: [SEED],
      logLevel: this.#library.logLevel.WARN,
      logCreator: () => entry => this.logs.push(entry.log),
      socketFactory: ({ host, port, onConnect }) => {
        const stream = this.#machine.network.connect(host, port)
        const write = stream.write.bind(stream)
        this.dials++
        this.sockets.add(stream)
        stream.once('close', () => this.sockets.delete(stream))
        stream.once('connect', onConnect)
        let isCut = false
        const filtered = (bytes: Buffer): boolean => {
          this.rewrites(bytes)
          isCut ||= this.drops(bytes.readInt16BE(4))
          return isCut || write(bytes)
        }
        return Object.assign(stream, { write: filtered }) as unknown as Socket
      }
    }
  }

  /** Resolves when the consumer runs. `handled` has the values that `eachMessage` has completed. */
  async read(kafka: Library.Kafka, config: Partial<Library.ConsumerConfig> = {}, eachMessage = async () => {}) {
    const consumer = kafka.consumer({ groupId: 'service', ...config }) as Library.ExtendedConsumer
    const handled: string[] = []
    await consumer.subscribe({ topic: TOPIC, fromBeginning: true })
    await consumer.run({
      async eachMessage({ message }) {
        await eachMessage()
        handled.push(String(message.value))
      }
    })
    return { consumer, handled }
  }

  async write(count = 1, partition = 0): Promise<void> {
    const producer = this.kafka().producer()
    await producer.connect()
    await producer.send({ topic: TOPIC, messages: Array(count).fill({ value: 'x'.repeat(100), partition }) })
    await producer.disconnect()
  }

  get nowMs(): number {
    return this.#machine.clock.monotonicMs()
  }

  pause(ms: number): Promise<void> {
    return pause(this.#machine.clock, ms)
  }

  /** 'open' if the call has not ended after `ms` of simulated time. */
  outcomeAfter(ms: number, call: Promise<unknown>): Promise<'resolved' | 'rejected' | 'open'> {
    const ended = call.then(
      () => 'resolved' as const,
      () => 'rejected' as const
    )
    return Promise.race([ended, this.pause(ms).then(() => 'open' as const)])
  }

  hasLogged(text: RegExp): boolean {
    return this.logs.some(each => text.test(each.message))
  }
}
