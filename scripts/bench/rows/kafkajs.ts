// Benchmark rows with the load of a typical application: a kafkajs producer with acks=all, and a consumer group that
// reads what it sends. Both run in the load process. A record counts when the group has read it.
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import { pause } from '../../../clients/cluster/pause.ts'
import { ClusterAdmin, tearDown, untilDone } from '../client/preparation.ts'
import { Histogram } from '../histogram.ts'
import type { Outcome, Row, Scene, Stage } from '../workload.ts'

export interface KafkajsShape {
  /** Each loop sends again when its last send was acknowledged. */
  readonly loops: number
  readonly recordsPerSend: number
  /** How long a loop waits between two sends. */
  readonly pauseMs?: number
}

const PARTITIONS = 6
const RECORD_BYTES = 200

/** A connected producer and consumer. Each value begins with the time at which it was sent. */
async function clientsOf(bootstrap: string, topic: string, received: (sentMs: number) => void) {
  const retry = { retries: 20, initialRetryTime: 50 }
  const kafka = new Kafka({ brokers: [bootstrap], logLevel: logLevel.NOTHING, retry })
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  const consumer = kafka.consumer({ groupId: topic, maxWaitTimeInMs: 100 })
  await producer.connect()
  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({
    eachBatch: async ({ batch }) => {
      for (const { value } of batch.messages) received(value!.readDoubleBE(0))
    }
  })
  const send = (count: number) => {
    const value = Buffer.alloc(RECORD_BYTES, 'x')
    value.writeDoubleBE(performance.now(), 0)
    return producer.send({ topic, messages: Array.from({ length: count }, () => ({ value })) })
  }
  return { send, disconnect: () => Promise.all([producer.disconnect(), consumer.disconnect()]) }
}

export async function setUpKafkajs(scene: Scene, shape: KafkajsShape): Promise<Stage> {
  const cluster = await ClusterAdmin.open(scene.bootstrap)
  const { name: topic } = await cluster.createTopic(PARTITIONS, scene.configs, scene.replicas)
  let latency = new Histogram()
  const clients = await clientsOf(scene.bootstrap, topic, sentMs => latency.record(performance.now() - sentMs))
  const measure = async (wantedSeconds: number): Promise<Outcome> => {
    latency = new Histogram()
    const startedMs = performance.now()
    let requests = 0
    const loop = async () => {
      do {
        await clients.send(shape.recordsPerSend)
        requests++
        if (shape.pauseMs !== undefined) await pause(shape.pauseMs)
      } while (performance.now() - startedMs < wantedSeconds * 1000)
    }
    await Promise.all(Array.from({ length: shape.loops }, loop))
    const records = requests * shape.recordsPerSend
    await untilDone('the group reads all records', async () => (latency.count >= records ? true : null))
    const seconds = (performance.now() - startedMs) / 1000
    return { seconds, requests, records, bytes: records * RECORD_BYTES, wireBytes: Number.NaN, latency }
  }
  // The first records wait for the leaders and the group, which is no part of the load.
  await measure(0)
  const close = async () => {
    await clients.disconnect()
    await tearDown(cluster, [], [topic])
  }
  return { measure, close }
}

const rowOf = (name: string, what: string, shape: KafkajsShape): Row => ({
  name,
  what,
  group: 'kafkajs',
  durability: 'default',
  unit: 'records',
  goal: { label: what, atLeast: { rate: 2 }, atMost: { cpu: 0.35 } },
  setUp: scene => setUpKafkajs(scene, shape)
})

export const KAFKAJS: readonly Row[] = [
  rowOf('kafkajs-batches', 'kafkajs, 200 records a send from 2 loops, a group reads', {
    loops: 2,
    recordsPerSend: 200
  }),
  rowOf('kafkajs-singles', 'kafkajs, single records from 8 loops, a group reads', { loops: 8, recordsPerSend: 1 })
]
