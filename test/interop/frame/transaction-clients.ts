// One interface for the transactions of kafkajs and of the Java client, so that both pass the same checks. All records
// are in partition 0 of their topic.
import assert from 'node:assert/strict'
import { createInterface } from 'node:readline'
import { type EachMessageHandler, Kafka, logLevel, type Producer, type Transaction } from 'kafkajs'
import { kafkaJars, launchJava } from '../../../scripts/kafka/java-program.ts'
import { end, run } from '../../../scripts/kafka/process.ts'
import type { Tools } from '../../../scripts/kafka/tools.ts'

export interface TransactionalProducer {
  begin(): Promise<unknown>
  send(topic: string, value: string, key?: string): Promise<unknown>
  sendOffset(groupId: string, topic: string, offset: number): Promise<unknown>
  end(how: 'commit' | 'abort'): Promise<unknown>
}

export interface CommittedReader {
  readonly name: string
  /** Reads until the value `last`, and returns the values before it. This way, missing values are detected without
   *  relying on a timeout. */
  read(topic: string, offset: number, last: string): Promise<string[]>
}

export interface TransactionClient extends CommittedReader {
  producer(transactionalId: string): Promise<TransactionalProducer>
  close(): Promise<unknown>
}

/** Returns a kafkajs client with a longer timeout and more retries, because the defaults are too low for a busy
 *  machine. */
export function patientKafka(bootstrap: string): Kafka {
  const retry = { initialRetryTime: 50, maxRetryTime: 1000, retries: 60 }
  return new Kafka({ brokers: bootstrap.split(','), logLevel: logLevel.NOTHING, connectionTimeout: 30_000, retry })
}

export function kafkajsClient(bootstrap: string): TransactionClient {
  const kafka = patientKafka(bootstrap)
  const producers: Producer[] = []
  return {
    name: 'kafkajs',
    async producer(transactionalId) {
      const producer = kafka.producer({ transactionalId, maxInFlightRequests: 1 })
      producers.push(producer)
      await producer.connect()
      let transaction: Transaction
      return {
        async begin() {
          transaction = await producer.transaction()
        },
        send: (topic, value, key = value) => transaction.send({ topic, messages: [{ partition: 0, key, value }] }),
        sendOffset: (consumerGroupId, topic, offset) =>
          transaction.sendOffsets({
            consumerGroupId,
            topics: [{ topic, partitions: [{ partition: 0, offset: String(offset) }] }]
          }),
        end: how => transaction[how]()
      }
    },
    read: (topic, offset, last) => readWithKafkajs(kafka, topic, offset, last),
    close: () => Promise.all(producers.map(each => each.disconnect()))
  }
}

async function readWithKafkajs(kafka: Kafka, topic: string, offset: number, last: string): Promise<string[]> {
  const consumer = kafka.consumer({ groupId: crypto.randomUUID(), maxWaitTimeInMs: 5 })
  const values: string[] = []
  consumer.on(consumer.events.GROUP_JOIN, () => {
    values.length = 0
    consumer.seek({ topic, partition: 0, offset: String(offset) })
  })
  await consumer.connect()
  try {
    await consumer.subscribe({ topic })
    await new Promise<void>((resolve, reject) => {
      const eachMessage: EachMessageHandler = async ({ message }) => {
        values.push(String(message.value))
        if (values.at(-1) === last) resolve()
      }
      consumer.run({ autoCommit: false, eachMessage }).catch(reject)
    })
    return values.slice(0, values.indexOf(last))
  } finally {
    await consumer.disconnect()
  }
}

/** Calls to this client must not overlap. */
export async function javaClient(bootstrap: string, tools: Tools): Promise<TransactionClient> {
  const child = launchJava('TransactionClient', await kafkaJars(tools), [bootstrap])
  const { stdin, stdout, stderr } = child
  assert.ok(stdin !== null && stdout !== null && stderr !== null)
  stderr.pipe(process.stderr)
  stdin.on('error', () => {}) // The call fails when stdout ends.
  const lines = createInterface(stdout)[Symbol.asyncIterator]()
  const call = async (...command: (string | number)[]): Promise<string[]> => {
    stdin.write(`${command.join(' ')}\n`)
    for (let line = await lines.next(); !line.done; line = await lines.next()) {
      const [prefix, status, ...words] = line.value.trim().split(' ')
      if (prefix !== 'RESPONSE') continue
      if (status === 'ok') return words
      throw new Error(`${command[0]}: ${words.join(' ')}`)
    }
    throw new Error('the Java client has ended')
  }
  return {
    name: 'Java',
    async producer(transactionalId) {
      const [number = ''] = await call('init', transactionalId)
      return {
        begin: () => call('begin', number),
        send: (topic, value, key = value) => call('send', number, topic, key, value),
        sendOffset: (groupId, topic, offset) => call('offset', number, groupId, topic, offset),
        end: how => call(how, number)
      }
    },
    read: (topic, offset, last) => call('read', topic, offset, last),
    close: async () => end(child)
  }
}

/** kcat stops at the last stable offset, so all transactions before `last` must be complete. */
export function kcatReader(bootstrap: string): CommittedReader {
  return {
    name: 'librdkafka',
    async read(topic, offset, last) {
      const settings = ['-m', '30', '-X', 'isolation.level=read_committed', '-X', 'fetch.wait.max.ms=5']
      const place = ['-t', topic, '-p', '0', '-o', String(offset)]
      const { stdout, stderr } = await run('kcat', ['-b', bootstrap, '-C', '-e', ...place, ...settings])
      const values = stdout.split('\n')
      assert.ok(values.includes(last), stdout + stderr)
      return values.slice(0, values.indexOf(last))
    }
  }
}
