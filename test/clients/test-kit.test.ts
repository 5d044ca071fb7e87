// Uses startBroker() as the tests of a program would, with topics, records, groups, a clock that can be moved, and
// errors.
import { Kafka, logLevel, type Producer } from 'kafkajs'
import { type Test, test } from 'tap'
import { type RunningBroker, type StartBrokerOptions, startBroker, startCluster } from '../../clients/index.ts'
import { longOnly } from '../form.ts'

async function brokerFor(t: Test, options: StartBrokerOptions): Promise<{ broker: RunningBroker; kafka: Kafka }> {
  const broker = await startBroker(options)
  const kafka = new Kafka({ brokers: [broker.bootstrap], logLevel: logLevel.NOTHING, retry: { initialRetryTime: 20 } })
  t.teardown(() => broker.stop())
  return { broker, kafka }
}

async function producerFor(t: Test, kafka: Kafka): Promise<Producer> {
  const producer = kafka.producer({ allowAutoTopicCreation: false })
  await producer.connect()
  t.teardown(() => producer.disconnect())
  return producer
}

test('startBroker creates the given topics, and records() returns the records that a program produced', async t => {
  const { broker, kafka } = await brokerFor(t, { topics: ['orders:2', 'prices:1:compact'] })
  const producer = await producerFor(t, kafka)
  const headers = { trace: 'a' }
  await producer.send({ topic: 'orders', messages: [{ partition: 1, key: 'k', value: 'two', headers }] })
  await producer.send({ topic: 'orders', messages: [{ partition: 0, value: 'one' }] })
  const records = await broker.records('orders')
  t.strictSame(
    records.map(each => [each.partition, each.offset, each.key?.toString(), each.text]),
    [
      [0, 0, undefined, 'one'],
      [1, 0, 'k', 'two']
    ]
  )
  t.strictSame(records[1]?.headers, [{ key: 'trace', value: Buffer.from('a') }])
  t.strictSame(await broker.records('prices'), [])
  await t.rejects(broker.records('order'), { message: /did you mean 'orders'/ })
})

test("caughtUp waits until a group has committed all records, and its error names the group's offsets", async t => {
  const { broker, kafka } = await brokerFor(t, { topics: ['orders:2'] })
  const producer = await producerFor(t, kafka)
  await t.rejects(broker.caughtUp('billing', { timeoutMs: 30 }), { message: /neither members nor offsets/ })
  const messages = Array.from({ length: 20 }, (_, index) => ({ key: `${index}`, value: `${index}` }))
  await producer.send({ topic: 'orders', messages })
  const consumer = kafka.consumer({ groupId: 'billing' })
  t.teardown(() => consumer.disconnect())
  await consumer.connect()
  await consumer.subscribe({ topic: 'orders', fromBeginning: true })
  const seen: string[] = []
  await consumer.run({ eachMessage: async ({ message }) => void seen.push(String(message.value)) })
  await broker.caughtUp('billing')
  t.equal(seen.length, 20)
  await consumer.stop()
  await producer.send({ topic: 'orders', messages: [{ partition: 1, value: 'later' }] })
  await t.rejects(broker.caughtUp('billing', { timeoutMs: 30 }), { message: /orders-1 is at \d+ of \d+/ })
})

test("advance() moves the broker's clock, so that retention deletes records and member sessions expire", async t => {
  const { broker, kafka } = await brokerFor(t, { topics: ['orders:1:retention.ms=86400000'] })
  const producer = await producerFor(t, kafka)
  await producer.send({ topic: 'orders', messages: [{ value: 'old' }] })
  const consumer = kafka.consumer({ groupId: 'billing', heartbeatInterval: 60_000, sessionTimeout: 90_000 })
  t.teardown(() => consumer.disconnect())
  await consumer.connect()
  await consumer.subscribe({ topic: 'orders' })
  const joined = new Promise(resolve => consumer.on(consumer.events.GROUP_JOIN, resolve))
  await consumer.run({ eachMessage: async () => {} })
  await joined
  const admin = kafka.admin()
  await admin.connect()
  t.teardown(() => admin.disconnect())
  const members = async () => (await admin.describeGroups(['billing'])).groups[0]?.members.length
  t.equal(await members(), 1)
  await broker.advance('12h')
  t.equal((await broker.records('orders')).length, 1)
  t.equal(await members(), 0, 'the session of the member has ended')
  await broker.advance('13h')
  t.strictSame(await broker.records('orders'), [], 'retention has deleted the record')
  await t.rejects(broker.advance('soon'), { message: /'soon' is not a duration/ })
})

test('a test can make the broker return errors and delay responses', async t => {
  const { broker, kafka } = await brokerFor(t, { topics: ['orders:1', 'other:1'] })
  const producer = await producerFor(t, kafka)
  broker.faults.fail('Produce', 'MESSAGE_TOO_LARGE', { topic: 'orders' })
  await producer.send({ topic: 'other', messages: [{ value: 'x' }] })
  const refused = await producer.send({ topic: 'orders', messages: [{ value: 'x' }] }).catch(error => error)
  t.equal(refused.type, 'MESSAGE_TOO_LARGE')
  await producer.send({ topic: 'orders', messages: [{ value: 'y' }] })
  broker.faults.fail('Produce', 'NOT_ENOUGH_REPLICAS', { times: 2 })
  await producer.send({ topic: 'orders', messages: [{ value: 'z' }] })
  t.strictSame(
    (await broker.records('orders')).map(each => each.text),
    ['y', 'z'],
    'kafkajs repeats what may succeed later'
  )
  // The timers of one process fire in the order of their deadlines, however slow the machine is.
  const order: string[] = []
  setTimeout(() => order.push('shorter timer'), 190)
  broker.faults.delay('Produce', 200)
  await producer.send({ topic: 'orders', messages: [{ value: 'slow' }] })
  order.push('response')
  t.strictSame(order, ['shorter timer', 'response'])
})

test('a cluster from startCluster has the same functions for tests as a single broker', longOnly, async t => {
  const cluster = await startCluster({ brokers: 3, topics: ['orders:3:3:retention.ms=3600000'] })
  t.teardown(() => cluster.stop())
  const kafka = new Kafka({ brokers: cluster.bootstrap.split(','), logLevel: logLevel.NOTHING })
  const producer = await producerFor(t, kafka)
  cluster.faults.fail('Produce', 'NOT_LEADER_OR_FOLLOWER')
  await producer.send({ topic: 'orders', messages: [{ partition: 0, value: 'a' }] })
  t.strictSame(
    (await cluster.records('orders')).map(each => each.text),
    ['a']
  )
  await cluster.advance('2h')
  t.strictSame(await cluster.records('orders'), [])
  t.ok(
    cluster.nodes.every(each => each.broker?.readiness === 'ready'),
    'no broker lost its session'
  )
})
