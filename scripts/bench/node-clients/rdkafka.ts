// Runs the workloads with node-rdkafka. It is no dependency, so the types of what is used are declared here.
import { type EventEmitter, once } from 'node:events'
import { pause } from '../../../clients/cluster/pause.ts'
import type { Library, Member, Place, Send, SendSettings, Subscription } from './library.ts'

type OnDelivery = (error: Error | null) => void

interface Producer extends EventEmitter {
  connect(): this
  setPollInterval(ms: number): void
  produce(
    topic: string,
    partition: null,
    value: Buffer,
    key: string,
    ms: null,
    opaque: OnDelivery,
    headers: object[]
  ): void
}

interface Consumer extends EventEmitter {
  connect(): this
  disconnect(): this
  subscribe(topics: string[]): void
  unsubscribe(): void
  setDefaultConsumeLoopTimeoutDelay(ms: number): void
  setDefaultConsumeTimeout(ms: number): void
  consume(count?: number, done?: () => void): void
  assignments(): unknown[]
}

interface Rdkafka {
  readonly Producer: new (settings: object) => Producer
  readonly KafkaConsumer: new (settings: object, topicSettings: object) => Consumer
}

const RECORDS_PER_CALL = 1000
/** With the defaults of a second, a consumer of a backlog would wait for most of the time. */
const CONSUMER_WAIT_MS = 10
const DRAIN_MS = 200

const connectionTo = ({ brokers }: Place) => ({ 'metadata.broker.list': brokers.join(), 'socket.nagle.disable': true })

async function producerOf(library: Rdkafka, place: Place, row: SendSettings): Promise<Send> {
  const producer = new library.Producer({
    ...connectionTo(place),
    'enable.idempotence': row.isIdempotent ?? false,
    'compression.codec': row.codec ?? 'none',
    'linger.ms': row.loops === 1 ? 0 : 1,
    dr_cb: true
  })
  producer.on('delivery-report', (error, report: { opaque: OnDelivery }) => report.opaque(error))
  await once(producer.connect(), 'ready')
  producer.setPollInterval(1)
  return records =>
    new Promise<void>((resolve, reject) => {
      let delivered = 0
      const onDelivery: OnDelivery = error => {
        if (error) reject(error)
        else if (++delivered === records.length) resolve()
      }
      for (const each of records) {
        producer.produce(place.topic, null, Buffer.from(each.value), each.key, null, onDelivery, [each.headers])
      }
    })
}

/** `disconnect()` hangs if the thread of the flowing mode has read records that were not emitted yet. */
async function drain(consumer: Consumer): Promise<void> {
  let isFlowing = true
  consumer.on('data', () => {
    isFlowing = true
  })
  consumer.unsubscribe()
  while (isFlowing) {
    isFlowing = false
    await pause(DRAIN_MS)
  }
}

async function consumerOf(library: Rdkafka, place: Place, subscription: Subscription): Promise<Member> {
  const settings = {
    ...connectionTo(place),
    'group.id': subscription.groupId,
    'fetch.wait.max.ms': subscription.maxWaitMs,
    'fetch.queue.backoff.ms': CONSUMER_WAIT_MS
  }
  const consumer = new library.KafkaConsumer(settings, { 'auto.offset.reset': 'earliest' })
  consumer.on('data', subscription.onRecord)
  await once(consumer.connect(), 'ready')
  consumer.setDefaultConsumeTimeout(CONSUMER_WAIT_MS)
  consumer.setDefaultConsumeLoopTimeoutDelay(0)
  consumer.subscribe([place.topic])
  let isOpen = true
  const readAll = async () => {
    if (subscription.handler === 'eachMessage') return consumer.consume()
    while (isOpen) await new Promise<void>(done => consumer.consume(RECORDS_PER_CALL, done))
  }
  const reading = readAll()
  return {
    assignedPartitions: () => consumer.assignments().length,
    async close() {
      isOpen = false
      await reading
      await drain(consumer)
      await once(consumer.disconnect(), 'disconnected')
    }
  }
}

export function withRdkafka(library: Rdkafka, place: Place): Library {
  return {
    producer: row => producerOf(library, place, row),
    consumer: subscription => consumerOf(library, place, subscription)
  }
}
