// The clients of `broker.kafka()` are those of `moldau/kafkajs`, with its options and defaults.
import { type Test, test } from 'tap'
import type { RunningBroker } from '../../../clients/index.ts'
import type { ConsumerConfig, ExtendedConsumer } from '../../../clients/kafkajs/types.ts'
import { startBroker } from '../../harness/brokers.ts'
import { PROJECT } from '../../harness/directories.ts'
import { NodeProgram } from '../../harness/processes.ts'

async function brokerWithPayments(t: Test): Promise<RunningBroker> {
  const broker = await startBroker({ topics: ['payments', 'failed'] })
  t.teardown(() => broker.stop())
  await broker.produce('payments', ['12', 'not json', '30'])
  return broker
}

async function subscribed(broker: RunningBroker, config: ConsumerConfig): Promise<ExtendedConsumer> {
  const consumer = broker.kafka().consumer(config) as ExtendedConsumer
  await consumer.connect()
  await consumer.subscribe({ topic: 'payments', fromBeginning: true })
  return consumer
}

test('a consumer with deadLetter skips the record that its handler refuses', async t => {
  const broker = await brokerWithPayments(t)
  const consumer = await subscribed(broker, { groupId: 'billing', deadLetter: { topic: 'failed', attempts: 1 } })
  const booked: number[] = []
  await consumer.run({ eachMessage: async ({ message }) => void booked.push(JSON.parse(String(message.value))) })
  await broker.caughtUp('billing')
  t.strictSame(booked, [12, 30])
  t.strictSame(
    (await broker.records('failed')).map(record => record.text),
    ['not json']
  )
})

test('a producer with maxBufferedBytes refuses a send beyond it', async t => {
  const broker = await brokerWithPayments(t)
  const producer = broker.kafka().producer({ maxBufferedBytes: 1000 })
  await producer.connect()
  const send = () => producer.send({ topic: 'payments', messages: [{ value: 'x'.repeat(700) }] })
  const results = await Promise.allSettled([send(), send()])
  t.strictSame(
    results.map(each => each.status),
    ['fulfilled', 'rejected']
  )
})

test('options of run() take effect, with the listeners and a seek that does not wait for run()', async t => {
  const broker = await brokerWithPayments(t)
  const consumer = await subscribed(broker, { groupId: 'billing' })
  const seen: string[] = []
  consumer.on(consumer.events.DISCONNECT, () => seen.push('disconnected'))
  consumer.on(consumer.events.GROUP_JOIN, () => seen.push('joined'))
  consumer.on(consumer.events.GROUP_JOIN, () => seen.push('removed listener'))()
  const running = consumer.run({
    maxBatchRecords: 1,
    onPartitionsAssigned: ({ partitions }) => seen.push(`assigned ${partitions.length}`),
    eachBatch: async ({ batch }) => void seen.push(`batch ${batch.messages.map(each => each.offset)}`)
  })
  consumer.seek({ topic: 'payments', partition: 0, offset: '1' })
  await running
  await broker.caughtUp('billing')
  await consumer.disconnect()
  t.strictSame(seen.toSorted(), ['assigned 1', 'batch 1', 'batch 2', 'disconnected', 'joined'])
})

test('a producer without options is idempotent, and a consumer has status()', async t => {
  const broker = await brokerWithPayments(t)
  const consumer = await subscribed(broker, { groupId: 'billing' })
  t.strictSame([broker.kafka().producer().isIdempotent(), consumer.status().state], [true, 'stopped'])
})

test('stop() ends a consumer whose handler never returns', async t => {
  const broker = await brokerWithPayments(t)
  const consumer = await subscribed(broker, { groupId: 'billing', groupProtocol: 'consumer' })
  await new Promise<void>(called => void consumer.run({ eachMessage: () => new Promise(() => called()) }))
  await broker.stop()
  t.equal(consumer.status().state, 'stopped')
})

test('an uncaught error of the package does not print its whole bundle', async t => {
  const program = `require('moldau').startBroker().then(broker => broker.kafka().consumer({ groupId: 'g' }).subscribe({}))`
  const { err } = await new NodeProgram(['-e', program], { cwd: PROJECT }).ended
  t.match(err, /Missing required argument "topics"/)
  t.ok(err.length < 5000, `${err.length} characters`)
})
