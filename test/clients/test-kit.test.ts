// Uses startBroker() as the tests of a program would, with topics, records, groups, a clock that can be moved, and
// errors.
import { Kafka, logLevel, type Producer } from 'kafkajs'
import { type Test, test } from 'tap'
import { HANDLERS } from '../../broker/handlers/index.ts'
import type { RunningBroker, StartBrokerOptions } from '../../clients/index.ts'
import { API_NAMES } from '../../clients/launch/in-process/api-names.ts'
import { memoryPool } from '../../protocol/memory-pool.ts'
import { longOnly } from '../form.ts'
import { startBroker, startCluster } from '../harness/brokers.ts'
import { PROJECT } from '../harness/directories.ts'
import { NodeProgram } from '../harness/processes.ts'
import { securedSettings } from './console/secured-console.ts'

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

test('a delayed Produce request keeps its records', async t => {
  const { broker, kafka } = await brokerFor(t, { topics: ['orders:1'] })
  const producer = await producerFor(t, kafka)
  // A request of this size has memory of its own, which the pool overwrites when it is released.
  const value = 'x'.repeat(600_000)
  t.teardown(() => {
    memoryPool.isPoisonous = false
  })
  memoryPool.isPoisonous = true
  broker.faults.delay('Produce', 1)
  await producer.send({ topic: 'orders', messages: [{ value }] })
  t.ok((await broker.records('orders'))[0]?.text === value)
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

test('a misspelt name or option is refused with the name that was probably meant', async t => {
  const { broker } = await brokerFor(t, { topics: ['orders:1'] })
  const { faults } = broker
  // biome-ignore lint/suspicious/noExplicitAny: these calls are those of a test whose types are not checked
  const wrong = (value: unknown): any => value
  const cases: readonly [() => unknown, RegExp][] = [
    [
      () => faults.fail(wrong('produce'), 'INVALID_RECORD'),
      /^faults.fail: there is no API 'produce'; did you mean 'Produce'\?$/
    ],
    [() => faults.delay(wrong('OFFSET_COMMIT'), 5), /did you mean 'OffsetCommit'\?/],
    [() => faults.fail('Produce', wrong('NOT_LEADER')), /did you mean .*'NOT_LEADER_OR_FOLLOWER'/],
    [() => faults.fail('Produce', wrong('NOT_LEADER_FOR_PARTITION')), /'NOT_LEADER_OR_FOLLOWER'/],
    [() => faults.fail('Produce', wrong('NONE')), /no error 'NONE'/],
    [() => faults.fail('Produce', wrong(6)), /no error 6/],
    [() => faults.fail('Produce', 'INVALID_RECORD', wrong({ time: 2 })), /no option 'time'; did you mean 'times'/],
    [() => faults.fail('Produce', 'INVALID_RECORD', wrong(2)), /options must be an object/],
    [() => faults.fail('Produce', 'INVALID_RECORD', { times: -1 }), /times must be a whole number/],
    [() => faults.fail('Heartbeat', 'NOT_COORDINATOR', { topic: 'orders' }), /Heartbeat requests name no topic/],
    [() => faults.delay('Fetch', wrong('5s')), /must be a number of milliseconds, not '5s'/],
    [() => broker.kafka(wrong({ clientID: 'a' })), /did you mean 'clientId'/],
    [() => broker.produce('orders', wrong('one')), /must be a list/],
    [() => broker.produce('orders', ['one', wrong({ id: 7 })]), /record 1: it has no value/],
    [() => broker.produce('orders', [wrong({ value: 'a', header: {} })]), /did you mean 'headers'/]
  ]
  for (const [call, message] of cases) await t.rejects(async () => await call(), { code: 'ERR_USAGE', message })
  t.strictSame(await broker.records('orders'), [])
  t.strictSame(API_NAMES, HANDLERS.map(each => each.api.name).sort(), 'the type has every API of the broker')
})

test('an unknown option is refused', async t => {
  const misspelt = { topic: ['orders:1'] } as object
  const message = /^start(Broker|Cluster): there is no option 'topic'; did you mean 'topics'\?$/
  await t.rejects(startBroker(misspelt), { code: 'ERR_USAGE', message })
  await t.rejects(startCluster(misspelt), { code: 'ERR_USAGE', message })
  const { broker } = await brokerFor(t, {})
  await t.rejects(broker.caughtUp('billing', { timeout: 1 } as object), { message: /did you mean 'timeoutMs'/ })
})

test('an injected error reaches the client also if the response has its errors only in its items', async t => {
  const { broker } = await brokerFor(t, { topics: ['orders:1'] })
  const admin = broker.kafka().admin()
  await admin.connect()
  broker.faults.fail('DescribeGroups', 'GROUP_AUTHORIZATION_FAILED')
  await t.rejects(admin.describeGroups(['billing']), { message: /Group authorization failed/ })
  broker.faults.fail('DescribeConfigs', 'TOPIC_AUTHORIZATION_FAILED')
  const resources = [{ type: 2, name: 'orders' }]
  await t.rejects(admin.describeConfigs({ resources, includeSynonyms: false }), {
    message: /Topic authorization failed/
  })
  const transaction = await broker.kafka().producer({ transactionalId: 'a' }).transaction()
  broker.faults.fail('TxnOffsetCommit', 'GROUP_AUTHORIZATION_FAILED', { topic: 'orders' })
  const topics = [{ topic: 'orders', partitions: [{ partition: 0, offset: '0' }] }]
  await t.rejects(transaction.sendOffsets({ consumerGroupId: 'billing', topics }), {
    message: /Group authorization failed/
  })
})

test('produce() fills a topic, and leaves the faults to the program under test', async t => {
  const { broker } = await brokerFor(t, { topics: ['orders:2'] })
  broker.faults.fail('Produce', 'MESSAGE_TOO_LARGE')
  const timestamp = new Date(Date.now() - 1000)
  await broker.produce('orders', [
    { partition: 1, key: 7, value: { id: 7 }, headers: { source: 'web' }, timestamp },
    { partition: 1, key: Buffer.from('k'), value: null }
  ])
  const [first, second] = await broker.records('orders')
  t.strictSame(
    [String(first?.key), first?.text, first?.headers, first?.timestamp, second?.value],
    ['7', '{"id":7}', [{ key: 'source', value: Buffer.from('web') }], timestamp, null]
  )
  await t.rejects(broker.produce('order', ['one']), { message: /did you mean 'orders'/ })
  await t.rejects(broker.produce('orders', ['one', { partition: 2, value: 'two' }]), { message: /no partition 2/ })
  t.equal((await broker.records('orders')).length, 2)
  const producer = broker.kafka().producer()
  await producer.connect()
  await t.rejects(producer.send({ topic: 'orders', messages: [{ value: 'x' }] }), {
    message: /larger than the max message size/
  })
})

test('kafka() logs in on a secured broker, as the broker or as a given user, and stop() disconnects it', async t => {
  const secured = Object.fromEntries((await securedSettings()).settings.map(each => each.split(/=(.*)/).slice(0, 2)))
  const withScram = {
    'inter.broker.listener.name': 'CLIENT',
    'sasl.mechanism.inter.broker.protocol': 'SCRAM-SHA-512',
    'listener.name.client.scram-sha-512.sasl.jaas.config':
      'org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="admin-password";'
  }
  for (const more of [{}, withScram]) {
    const { broker } = await brokerFor(t, { topics: ['orders:1'], settings: { ...secured, ...more } })
    await broker.produce('orders', ['one'])
    const consumer = broker.kafka().consumer({ groupId: 'billing' })
    const seen: string[] = []
    await consumer.subscribe({ topic: 'orders', fromBeginning: true })
    await consumer.run({ eachMessage: async ({ message }) => void seen.push(String(message.value)) })
    await broker.caughtUp('billing', { timeoutMs: 60_000 })
    const as = (password: string) =>
      broker.kafka({ sasl: { mechanism: 'scram-sha-512', username: 'admin', password }, retry: { retries: 0 } }).admin()
    t.ok((await as('admin-password').listTopics()).includes('orders'))
    await t.rejects(as('wrong').connect(), { message: /authentication failed/i })
    const disconnected = new Promise(resolve => consumer.on('consumer.disconnect', resolve))
    await broker.stop()
    await disconnected
    t.strictSame(seen, ['one'])
  }
})

test('kafka() of the package replays, also with fake timers, and stop() ends an open replay', async t => {
  const program = `
    require('moldau').startBroker({ topics: ['orders:1'] }).then(async broker => {
      await broker.produce('orders', ['one', 'two'])
      require('node:test').mock.timers.enable()
      broker.faults.fail('ListOffsets', 'NOT_LEADER_OR_FOLLOWER')
      const replay = broker.kafka().replay({ topic: 'orders' })
      const { value } = await replay.next()
      const error = await broker.kafka().replay({ topic: 'absent' }).next().catch(error => error)
      await broker.stop()
      console.log('%s %s %s', value.message.value, (await replay.next()).done, error instanceof require('kafkajs').KafkaJSError)
    })`
  const { out } = await new NodeProgram(['-e', program], { cwd: PROJECT }).ended
  t.equal(out, 'one true true\n')
})
