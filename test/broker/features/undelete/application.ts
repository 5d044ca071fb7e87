// A producer and groups on one topic, with a ledger of what was acknowledged and handled. A record's value is its number.
import stock from 'kafkajs'
import { Kafka as FixedKafka } from '../../../../clients/kafkajs/index.ts'
import { positionsOf } from '../../../../clients/operations/requests/groups.ts'
import { queue } from '../../../../clients/queue/queue.ts'
import { until } from '../../../harness/waiting.ts'
import type { Site } from '../backup/fixture.ts'

/** They reach every partition of a topic with up to four. */
const KEYS = 12
export const CLIENTS = [stock.Kafka, FixedKafka as unknown as typeof stock.Kafka] as const

export interface Written {
  readonly number: number
  readonly key: string
  readonly partition: number
  readonly offset: number
}

export interface Group {
  readonly group: string
  readonly type: 'classic' | 'share'
  readonly handled: number[]
  start(): Promise<void>
  /** Null while it is stopped. */
  stop: (() => Promise<unknown>) | null
}

export class Application {
  readonly written: Written[] = []
  readonly usesStock: boolean
  readonly groups: Group[] = []
  readonly #site: Site
  readonly #topic: string
  readonly #newProducer: () => stock.Producer
  #producer: stock.Producer | null = null

  constructor(site: Site, topic: string, Kafka: typeof stock.Kafka, idempotent: boolean) {
    this.#site = site
    this.#topic = topic
    const createPartitioner = stock.Partitioners.DefaultPartitioner
    this.usesStock = Kafka === stock.Kafka
    this.#newProducer = () => this.#client(Kafka).producer({ idempotent, createPartitioner })
  }

  addConsumer(Kafka: typeof stock.Kafka, fromBeginning: boolean): void {
    this.#addGroup('classic', async ({ group: groupId, handled }) => {
      const consumer = this.#client(Kafka).consumer({ groupId, heartbeatInterval: 300, maxWaitTimeInMs: 300 })
      await consumer.connect()
      await consumer.subscribe({ topic: this.#topic, fromBeginning })
      const isFetching = new Promise(resolve => consumer.on(consumer.events.FETCH, resolve))
      await consumer.run({ eachMessage: async ({ message }) => void handled.push(Number(message.value)) })
      await isFetching
      return () => consumer.disconnect()
    })
  }

  addWorker(): void {
    this.#addGroup('share', async ({ group, handled }) => {
      const jobs = queue(this.#topic, { group, bootstrap: this.#site.cluster.bootstrap, onWarning: () => {} })
      const running = jobs.run(job => handled.push(Number(job.text)))
      return () => Promise.all([jobs.close(), running])
    })
  }

  async write(count = KEYS): Promise<void> {
    if (this.#producer === null) {
      this.#producer = this.#newProducer()
      await this.#producer.connect()
    }
    for (let sent = 0; sent < count; sent++) {
      const number = this.written.length
      const key = `key-${number % KEYS}`
      const [result] = await this.#producer.send({ topic: this.#topic, messages: [{ key, value: String(number) }] })
      this.written.push({ number, key, partition: result!.partition, offset: Number(result!.baseOffset) })
    }
  }

  /** Writes to every partition, and waits until the running groups have committed that. */
  async settle(): Promise<void> {
    const running = this.groups.filter(each => each.stop !== null)
    await this.write()
    const ends = new Map(this.written.slice(-KEYS).map(each => [each.partition, each.offset + 1]))
    for (const group of running) {
      await until(async () => {
        const positions = await positionsOf(this.#site.remote, group)
        return [...ends].every(
          ([partition, end]) => positions.find(each => each.partition === partition)?.offset === end
        )
      }, `the commits of ${group.group}`)
    }
  }

  async stopProducer(): Promise<void> {
    await this.#producer?.disconnect()
    this.#producer = null
  }

  async stop(): Promise<void> {
    await Promise.all([this.stopProducer(), ...this.groups.map(each => each.stop?.())])
  }

  #addGroup(type: Group['type'], begin: (group: Group) => Promise<() => Promise<unknown>>): void {
    const group: Group = {
      group: `${this.#topic}-${this.groups.length}`,
      type,
      handled: [],
      stop: null,
      async start() {
        if (group.stop !== null) return
        const end = await begin(group)
        group.stop = () => {
          group.stop = null
          return end()
        }
      }
    }
    this.groups.push(group)
  }

  #client(Kafka: typeof stock.Kafka): stock.Kafka {
    return new Kafka({ brokers: this.#site.cluster.bootstrap.split(','), logLevel: stock.logLevel.NOTHING })
  }
}
