// A client of stock kafkajs for the brokers of a test. Its producers, consumers and admins end with the test.
import kafkajs, { type Kafka, type KafkaConfig } from 'kafkajs'
import type { Test } from 'tap'
import { within } from '../../clients/cluster/waiting.ts'

/** The default of kafkajs, one second, is too short for a machine that runs many tests at once. */
const CONNECT_MS = 10_000
/** A consumer ends only after its fetch, for which kafkajs would wait five seconds. */
const FETCH_WAIT_MS = 100
/** A test may end with a dead broker, or with a handler that never returns. */
const DISCONNECT_MS = 2000

export function stockKafka(t: Test, { bootstrap }: { bootstrap: string }, config: Partial<KafkaConfig> = {}): Kafka {
  const defaults = { clientId: 'test', logLevel: kafkajs.logLevel.NOTHING, connectionTimeout: CONNECT_MS }
  const kafka = new kafkajs.Kafka({ ...defaults, brokers: bootstrap.split(','), ...config })
  const { producer, consumer, admin } = kafkajs.Kafka.prototype
  const ending = <T extends { disconnect(): Promise<void> }>(client: T): T => {
    t.teardown(() => within(DISCONNECT_MS, Promise.allSettled([client.disconnect()])))
    return client
  }
  const createPartitioner = kafkajs.Partitioners.DefaultPartitioner
  kafka.producer = options => ending(producer.call(kafka, { createPartitioner, ...options }))
  kafka.consumer = options => ending(consumer.call(kafka, { maxWaitTimeInMs: FETCH_WAIT_MS, ...options }))
  kafka.admin = options => ending(admin.call(kafka, options))
  return kafka
}
