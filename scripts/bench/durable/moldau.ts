// A topic with one partition, through the built `moldau/kafkajs` and `moldau/queue`.
import { randomUUID } from 'node:crypto'
import { createRequire } from 'node:module'
import type * as Client from '../../../clients/kafkajs/types.ts'
import type * as Queues from '../../../clients/queue/index.ts'
import { HOST, type Store, type Task } from './store.ts'

const built = createRequire(new URL('../../../build/bin/', import.meta.url))

export async function openMoldau({ ports, row }: Task): Promise<Store> {
  const topic = row.name
  const brokers = ports.map(port => `${HOST}:${port}`)
  const kafka: Client.KafkaWithReplay = new (built('./kafkajs.cjs').Kafka)({ brokers, logLevel: 1 })
  const admin = kafka.admin()
  await admin.connect()
  await admin.createTopics({ topics: [{ topic, numPartitions: 1, replicationFactor: ports.length }] })
  const count = async () => Number((await admin.fetchTopicOffsets(topic))[0]!.high)
  return { count, ...(row.store === 'log' ? await logOf(kafka, topic) : queueOf(brokers, topic)) }
}

async function logOf(kafka: Client.KafkaWithReplay, topic: string): Promise<Omit<Store, 'count'>> {
  const producer = kafka.producer({ idempotent: true })
  await producer.connect()
  const writeAll = (payloads: string[]) => producer.send({ topic, messages: payloads.map(value => ({ value })) })
  return {
    write: payload => writeAll([payload]),
    writeAll,
    async read(handler) {
      const consumer = kafka.consumer({ groupId: randomUUID(), groupProtocol: 'consumer' })
      await consumer.connect()
      await consumer.subscribe({ topics: [topic], fromBeginning: true })
      await consumer.run({ eachMessage: async ({ message }) => void handler(message.value!) })
      return () => consumer.disconnect()
    }
  }
}

function queueOf(brokers: string[], topic: string): Omit<Store, 'count'> {
  const { queue }: typeof Queues = built('./queue.cjs')
  const jobs = queue(topic, { brokers })
  return {
    write: payload => jobs.add(payload),
    writeAll: payloads => jobs.addAll(payloads.map(value => ({ value }))),
    async read(handler, concurrency) {
      const worker = queue(topic, { brokers, group: topic, concurrency })
      const running = worker.run(job => handler(job.text!))
      return () => Promise.all([running, worker.close()])
    }
  }
}
