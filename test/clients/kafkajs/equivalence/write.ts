// Writes a new topic with one library, and records all that the application can observe.
import type { ICustomPartitioner, Producer, ProducerConfig, RecordMetadata } from 'kafkajs'
import { eventually } from '../../../harness/waiting.ts'
import { LATEST_TIMESTAMP, type Send, type Writing } from './cases.ts'
import { type Client, type Event, newName, onEvents } from './client.ts'

export interface Log {
  readonly topic: string
  /** The log end offset of each partition. The last record is in no transaction, so every consumer receives it. */
  readonly ends: readonly number[]
}

export const withoutClock = (time: string | undefined) => (Number(time) > LATEST_TIMESTAMP ? typeof time : time)

export async function createTopic({ admin }: Client, numPartitions: number, timestampType = 'CreateTime') {
  const topic = newName()
  const configEntries = [
    { name: 'message.timestamp.type', value: timestampType },
    { name: 'retention.ms', value: '-1' }
  ]
  await admin.createTopics({ topics: [{ topic, numPartitions, configEntries }] })
  return topic
}

/** Waits until the topic has this number of records and transaction markers. */
async function endsWith({ admin }: Client, topic: string, count: number): Promise<number[]> {
  const offsets = await eventually(
    () => admin.fetchTopicOffsets(topic),
    all => all.reduce((sum, each) => sum + Number(each.high), 0) >= count
  )
  return offsets.sort((a, b) => a.partition - b.partition).map(each => Number(each.high))
}

function configOf({ library }: Client, topic: string, writing: Writing, calls: unknown[]): ProducerConfig {
  const custom: ICustomPartitioner = () => call =>
    calls.push({ ...call, topic: call.topic === topic }) % call.partitionMetadata.length
  const partitioners = {
    unset: {},
    default: { createPartitioner: library.Partitioners.DefaultPartitioner },
    legacy: { createPartitioner: library.Partitioners.LegacyPartitioner },
    custom: { createPartitioner: custom }
  }
  const producers = {
    plain: { idempotent: false },
    idempotent: { idempotent: true },
    transactional: { idempotent: true, transactionalId: topic }
  }
  return { ...partitioners[writing.partitioner], ...producers[writing.producer] }
}

function sendWith({ library }: Client, sender: Pick<Producer, 'send' | 'sendBatch'>, topic: string, send: Send) {
  const { messages } = send
  const compression = library.CompressionTypes[send.isCompressed ? 'GZIP' : 'None']
  if (!send.isSplit) return sender.send({ topic, messages, compression })
  const topicMessages = [messages.slice(0, 2), messages.slice(2)].map(part => ({ topic, messages: part }))
  return sender.sendBatch({ topicMessages, compression })
}

async function runSteps(client: Client, producer: Producer, topic: string, writing: Writing) {
  const results: RecordMetadata[][] = []
  let count = 0
  for (const { sends, end } of writing.steps) {
    const transaction = writing.producer === 'transactional' ? await producer.transaction() : undefined
    const started: Promise<RecordMetadata[]>[] = []
    for (const send of sends) {
      started.push(sendWith(client, transaction ?? producer, topic, send))
      count += send.messages.length
      if (!writing.isConcurrent) await started.at(-1)
    }
    const ofStep = await Promise.all(started)
    results.push(...ofStep)
    if (transaction === undefined) continue
    await transaction[end]()
    // The broker may write the markers after its response.
    count += new Set(ofStep.flat().map(each => each.partition)).size
    await endsWith(client, topic, count)
  }
  return { results, count }
}

export async function whileConnected<T>(producer: Producer, use: (producer: Producer) => Promise<T>): Promise<T> {
  await producer.connect()
  try {
    return await use(producer)
  } finally {
    await producer.disconnect()
  }
}

export async function write(client: Client, writing: Writing) {
  const topic = await createTopic(client, writing.partitions, writing.timestampType)
  const partitionerCalls: unknown[] = []
  const events: Event[] = []
  const producer = client.kafka.producer(configOf(client, topic, writing, partitionerCalls))
  onEvents(producer, event => events.push(event))
  const { results, count } = await whileConnected(producer, () => runSteps(client, producer, topic, writing))
  const messages = Array.from({ length: writing.partitions }, (_, partition) => ({ partition, value: 'last' }))
  await whileConnected(client.kafka.producer({ idempotent: false }), other => other.send({ topic, messages }))
  const comparable = (result: RecordMetadata) => ({
    ...result,
    topicName: result.topicName === topic,
    logAppendTime: withoutClock(result.logAppendTime)
  })
  const log: Log = { topic, ends: await endsWith(client, topic, count + messages.length) }
  const observed = {
    results: results.map(each => each.map(comparable)),
    partitionerCalls,
    events: events.filter(({ type }) => !type.includes('.network.')),
    request: events.find(({ payload }) => payload?.apiName === 'Produce')
  }
  return { log, observed }
}
