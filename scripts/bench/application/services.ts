// The ordinary application, as a program: several services that produce, and two groups, all on kafkajs's default
// settings. `node services.ts PACKAGE BOOTSTRAP NAME PAUSE_MS`. It prints the lines that reports.ts describes, takes the
// commands that application.ts describes, and ends with its standard input.
import { createRequire } from 'node:module'
import { createInterface } from 'node:readline'
import { setImmediate as nextTurn, setTimeout as pause } from 'node:timers/promises'
import type * as KafkaJs from 'kafkajs'

const RECORDS = 30
const [client, bootstrap, name, pauseMs] = process.argv.slice(2) as [string, string, string, string]
const { Kafka, logLevel } = createRequire(import.meta.url)(client) as typeof KafkaJs
const orders = `${name}-orders`
const payments = `${name}-payments`
const quiet = `${name}-quiet`
const journal = `${name}-journal`
let sends = 0
let burstEndMs = 0

type Write = (messages: KafkaJs.Message[]) => Promise<unknown>

const report = (text: string) => process.stdout.write(`${Date.now()} ${text.replaceAll('\n', ' ')}\n`)

/** Each service has a client of its own, as if it were a process: consumers of one client share their offsets. */
function clientOf(service: string): KafkaJs.Kafka {
  // KAFKAJS_LOG_LEVEL overrides the level. The log must not mix with the reports.
  const logCreator = () => (entry: KafkaJs.LogEntry) => console.error(name, service, JSON.stringify(entry.log))
  return new Kafka({ clientId: service, brokers: bootstrap.split(','), logLevel: logLevel.NOTHING, logCreator })
}

async function producerOf(service: string, config: KafkaJs.ProducerConfig = {}): Promise<KafkaJs.Producer> {
  const producer = clientOf(service).producer(config)
  await producer.connect()
  return producer
}

async function send(service: string, write: Write, count = RECORDS): Promise<void> {
  const id = `${service}:${sends++}`
  report(`sending ${id} ${count}`)
  await write(
    Array.from({ length: count }, (_, index) => ({ key: `customer-${index}`, value: `${id}:${index}` }))
  ).then(
    () => report(`confirmed ${id}`),
    (error: Error) => report(`failed ${id} ${error.message}`)
  )
}

async function keepSending(service: string, atOnce: number, write: Write, count = RECORDS): Promise<never> {
  for (;;) {
    // Of two sends that begin in the same turn of the event loop, unchanged kafkajs always writes the second one first.
    await Promise.all(Array.from({ length: atOnce }, () => nextTurn().then(() => send(service, write, count))))
    if (count === 1 && Date.now() < burstEndMs) continue
    await pause(Number(pauseMs) * (0.5 + Math.random()))
  }
}

async function keepSendingSingles(service: string, atOnce: number, topic: string, config?: KafkaJs.ProducerConfig) {
  const producer = await producerOf(service, config)
  let sent = 0
  // Three sends in a row share a partition, so that one can take the sequence number of another that has failed.
  const keyed = (message: KafkaJs.Message) => ({ ...message, key: `customer-${Math.floor(sent++ / 3)}` })
  await keepSending(service, atOnce, messages => producer.send({ topic, messages: messages.map(keyed) }), 1)
}

/** After a commit or an abort has failed, a producer of kafkajs can begin no other transaction, so it is replaced. */
function inTransactions(): Write {
  let producer: KafkaJs.Producer | undefined
  return async messages => {
    producer ??= await producerOf('transactional', { transactionalId: name, idempotent: true, maxInFlightRequests: 1 })
    try {
      const transaction = await producer.transaction()
      await transaction.send({ topic: payments, messages })
      await transaction.commit()
    } catch (error) {
      void producer.disconnect()
      producer = undefined
      throw error
    }
  }
}

/** A service that has just started knows of added partitions. The others learn of them within five minutes. */
async function sendAsNewService(messages: KafkaJs.Message[]): Promise<void> {
  const producer = await producerOf('new')
  await producer.send({ topic: quiet, messages }).finally(() => producer.disconnect())
}

async function consume(member: string, groupId: string, topics: string[]): Promise<void> {
  const consumer = clientOf(member).consumer({ groupId })
  consumer.on(consumer.events.GROUP_JOIN, () => report(`joined ${member}`))
  consumer.on(consumer.events.CRASH, ({ payload }) => {
    report(`crashed ${member} ${payload.error.message}${payload.restart ? '' : ', and did not restart'}`)
  })
  await consumer.connect()
  await consumer.subscribe({ topics })
  await consumer.run({ eachMessage: async ({ message }) => void report(`handled ${message.value}`) })
}

const plain = await producerOf('plain')
const rare = await producerOf('rare')
const idempotent = await producerOf('idempotent', { idempotent: true })
const sendRarely = () => send('rare', messages => rare.send({ topic: orders, messages }))

createInterface({ input: process.stdin })
  .on('close', () => process.exit(0))
  .on('line', line => {
    const [command, number] = line.split(' ')
    const placed = (messages: KafkaJs.Message[]) => messages.map(each => ({ ...each, partition: Number(number) }))
    if (command === 'burst') burstEndMs = Date.now() + Number(number)
    if (command === 'rare') void sendRarely()
    if (command === 'new') void send('new', messages => sendAsNewService(placed(messages)))
    if (command === 'quiet') void send('quiet', messages => plain.send({ topic: quiet, messages: placed(messages) }), 1)
  })

await Promise.all([
  consume('first', name, [orders, payments, quiet]),
  consume('second', name, [orders, payments, quiet]),
  // With one partition, kafkajs recovers most slowly: each retry awaits the idle fetchers, which sleep for 5 s.
  consume('journal', journal, [journal]),
  keepSendingSingles('plain-awaited', 1, journal),
  keepSendingSingles('plain-concurrent', 3, orders),
  keepSendingSingles('idempotent-awaited', 1, journal, { idempotent: true }),
  keepSendingSingles('idempotent-concurrent', 9, orders, { idempotent: true }),
  sendRarely(),
  keepSending('plain', 3, messages => plain.send({ topic: orders, messages })),
  keepSending('transactional', 1, inTransactions()),
  keepSending('idempotent', 2, messages => {
    const topicMessages = [
      { topic: orders, messages: messages.slice(0, 20) },
      { topic: payments, messages: messages.slice(20) }
    ]
    return idempotent.sendBatch({ topicMessages })
  })
])
