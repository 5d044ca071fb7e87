// A group member with each client. Each handles its partitions concurrently, and commits only handled records.
import type { Readable } from 'node:stream'
import type { ConsumerRunConfig } from 'kafkajs'
import type { Kafka } from '../../../clients/kafkajs/types.ts'
import type { Place } from '../node-clients/library.ts'

export const PARTITIONS = 12

export interface Membership extends Place {
  readonly groupProtocol: 'classic' | 'consumer'
}

type Handle = (partition: number, offset: number) => Promise<void>
type Stop = () => Promise<void>

interface Kafkajs {
  readonly Kafka: new (options: object) => Pick<Kafka, 'consumer'>
}

interface Confluent {
  readonly KafkaJS: {
    readonly Kafka: new (options: object) => { consumer(options: object): ReturnType<Kafka['consumer']> }
  }
}

interface Platformatic {
  readonly Consumer: new (
    options: object
  ) => {
    readonly assignments: { readonly partitions: number[] }[] | null
    consume(options: object): Promise<Readable>
    close(closesStreams: boolean): Promise<void>
  }
}

const runConfigOf = (handle: Handle): ConsumerRunConfig => ({
  partitionsConsumedConcurrently: PARTITIONS,
  eachMessage: ({ partition, message }) => handle(partition, Number(message.offset))
})

async function kafkajs(library: Kafkajs, { brokers, topic, groupProtocol }: Membership, handle: Handle): Promise<Stop> {
  const consumer = new library.Kafka({ brokers, logLevel: 0 }).consumer({ groupId: topic, groupProtocol })
  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run(runConfigOf(handle))
  return () => consumer.disconnect()
}

async function confluent(
  library: Confluent,
  { brokers, topic, groupProtocol }: Membership,
  handle: Handle
): Promise<Stop> {
  const kafka = new library.KafkaJS.Kafka({ kafkaJS: { brokers, logLevel: 0 } })
  const consumer = kafka.consumer({ 'group.protocol': groupProtocol, kafkaJS: { groupId: topic, fromBeginning: true } })
  await consumer.connect()
  await consumer.subscribe({ topic })
  await consumer.run(runConfigOf(handle))
  return () => consumer.disconnect()
}

/** This client has a stream instead of handlers, so the application keeps a queue for each partition. */
async function platformatic(
  library: Platformatic,
  { brokers, topic, groupProtocol }: Membership,
  handle: Handle
): Promise<Stop> {
  const consumer = new library.Consumer({ clientId: 'bench', bootstrapBrokers: brokers, groupId: topic, groupProtocol })
  const records = await consumer.consume({
    topics: [topic],
    mode: 'committed',
    fallbackMode: 'earliest',
    autocommit: false
  })
  const queues = Array.from({ length: PARTITIONS }, () => Promise.resolve())
  let isStopping = false
  records.on('data', record => {
    const { partition, offset } = record
    queues[partition] = queues[partition]!.then(async () => {
      if (isStopping || !consumer.assignments?.[0]?.partitions.includes(partition)) return
      await handle(partition, Number(offset))
      // A rejected commit shows in the results as a repeated record.
      await record.commit().catch(() => {})
    })
  })
  return async () => {
    isStopping = true
    await Promise.all(queues)
    await consumer.close(true)
  }
}

export const CONSUMERS = { kafkajs, confluent, platformatic }
