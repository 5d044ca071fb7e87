// The topic and the clients of one row, which are removed together.
import type Kafkajs from 'kafkajs'
import type { Producer, ProducerConfig } from 'kafkajs'
import { Pipe } from '../client/pipe.ts'
import { ClusterAdmin, type Topic } from '../client/preparation.ts'
import { batchOf, produceFrame } from '../client/request.ts'
import { untilAccepted } from '../rows/produce.ts'
import { IDS } from './machine.ts'

export class Clients {
  readonly admin: ClusterAdmin
  readonly topic: Topic
  readonly #library: typeof Kafkajs
  readonly #pipes: Pipe[] = []
  readonly #producers: Producer[] = []

  private constructor(admin: ClusterAdmin, topic: Topic, library: typeof Kafkajs) {
    this.#library = library
    this.admin = admin
    this.topic = topic
  }

  static async during<T>(
    bootstrap: string,
    library: typeof Kafkajs,
    partitions: number,
    use: (clients: Clients) => Promise<T>
  ): Promise<T> {
    const admin = await ClusterAdmin.open(bootstrap)
    try {
      const clients = new Clients(admin, await admin.createTopic(partitions, {}, IDS.length), library)
      try {
        await clients.#untilWritable()
        return await use(clients)
      } finally {
        await clients.#close()
      }
    } finally {
      admin.close()
    }
  }

  async pipe(address: string): Promise<Pipe> {
    const pipe = await Pipe.open(address)
    this.#pipes.push(pipe)
    return pipe
  }

  async producer(config: ProducerConfig = {}): Promise<Producer> {
    const { Kafka, logLevel, Partitioners } = this.#library
    const retry = { retries: 20 }
    const kafka = new Kafka({ brokers: [...this.topic.leaders], logLevel: logLevel.NOTHING, retry })
    const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner, ...config })
    this.#producers.push(producer)
    await producer.connect()
    return producer
  }

  async #untilWritable(): Promise<void> {
    const { name, leaders } = this.topic
    const batch = batchOf({ recordBytes: 1, recordsPerBatch: 1 })
    await Promise.all(
      leaders.map(async (leader, index) =>
        untilAccepted(await this.pipe(leader), produceFrame(name, [index], -1, batch))
      )
    )
  }

  async #close(): Promise<void> {
    for (const pipe of this.#pipes) pipe.close()
    await Promise.all(this.#producers.map(each => each.disconnect()))
    await this.admin.deleteTopics([this.topic.name])
  }
}
