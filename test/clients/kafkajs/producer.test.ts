// The producer of `moldau/kafkajs`, with refused requests and lost responses.
// Runs alone: its brokers stop when the last test of the process has ended.
import { Socket } from 'node:net'
import plain from 'kafkajs'
import tap, { test } from 'tap'
import * as mended from '../../../clients/kafkajs/index.ts'
import { startBroker } from '../../harness/brokers.ts'
import { numbers, protocolError, Stage, sorted, spread } from './stage.ts'

const broker = await startBroker()
tap.teardown(() => broker.stop())
tap.afterEach(() => broker.faults.clear())
const retry = { retries: 1, initialRetryTime: 1 }
const refuseAll = () => broker.faults.fail('Produce', 'NOT_ENOUGH_REPLICAS', { times: Number.POSITIVE_INFINITY })

test('it exports what kafkajs does, and leaves the codecs of kafkajs alone', async t => {
  const others = Object.entries(plain).filter(([name, value]) => Reflect.get(mended, name) !== value)
  t.strictSame(
    others.map(([name]) => name),
    ['Kafka', 'CompressionCodecs']
  )
  t.throws(plain.CompressionCodecs[plain.CompressionTypes.LZ4], /not implemented/)
})

test("its sockets do not use Nagle's algorithm", async t => {
  const withoutDelay: Socket[] = []
  const { setNoDelay } = Socket.prototype
  t.capture(Socket.prototype, 'setNoDelay', function (this: Socket, isOn?: boolean) {
    if (isOn) withoutDelay.push(this)
    return setNoDelay.call(this, isOn)
  })
  const producer = new mended.Kafka({ brokers: [broker.bootstrap], connectionTimeout: 120_000 }).producer()
  t.teardown(() => producer.disconnect())
  await producer.connect()
  t.ok(withoutDelay.some(each => broker.bootstrap.endsWith(`:${each.remotePort}`)))
})

test('idempotent sends at once are stored once and in order after a lost response, and get their own offsets', async t => {
  const stage = await new Stage(t, broker).create()
  const { put } = await stage.producer({ idempotent: true })
  stage.loseResponse('Produce')
  const results = await Promise.all(numbers(50).map(each => put([each])))
  await put(['50'])
  t.strictSame(await stage.stored(), numbers(51))
  t.strictSame(
    results.map(([each]) => each?.baseOffset),
    numbers(50)
  )
})

test('a record without a key keeps its partition in a retry', async t => {
  const stage = await new Stage(t, broker).create(2)
  const { send } = await stage.producer({ idempotent: true })
  stage.loseResponse('Produce')
  await send({ topic: stage.topic, messages: [{ value: '0' }] })
  t.strictSame(await stage.stored(), ['0'])
})

test('half a response does not spoil the next connection', async t => {
  const stage = await new Stage(t, broker).create()
  const { put } = await stage.producer({ idempotent: true })
  stage.loseResponse('Produce', 10)
  await put(['0'])
  t.strictSame(await stage.stored(), ['0'])
})

test('the send after one with an unknown outcome is not taken for its repetition', async t => {
  const stage = await new Stage(t, broker).create()
  const { put } = await stage.producer({ idempotent: true, retry })
  stage.loseResponse('Produce', 0, refuseAll)
  await t.rejects(put(['0']), plain.KafkaJSNumberOfRetriesExceeded)
  broker.faults.clear()
  await put(['1'])
  t.strictSame(await stage.stored(), ['0', '1'])
})

test('a refused partition does not take back the sequence of a stored one, and fails no other send', async t => {
  const stage = await new Stage(t, broker).create(2)
  const { put, send } = await stage.producer({ idempotent: true })
  const { topic } = stage
  await t.rejects(
    send({ topic, messages: [...spread(['0']), { partition: 1, value: Buffer.alloc(2 ** 21) }] }),
    /larger than/
  )
  const outcomes = await Promise.allSettled([
    put(['1']),
    send({ topic, messages: [{ partition: 0, value: 7 as never }] }),
    put(['2'])
  ])
  t.strictSame(
    outcomes.map(each => each.status),
    ['fulfilled', 'rejected', 'fulfilled']
  )
  t.strictSame(await stage.stored(), numbers(3))
})

test('an idempotent producer goes on when the leader has forgotten it', async t => {
  const stage = await new Stage(t, broker).create()
  const { put } = await stage.producer({ idempotent: true })
  await put(['0'])
  broker.faults.fail('Produce', 'UNKNOWN_PRODUCER_ID')
  await put(['1'])
  t.strictSame(await stage.stored(), numbers(2))
})

test('a send to a partition that does not exist fails, and one to an added partition is stored', async t => {
  const stage = await new Stage(t, broker).create()
  const { put } = await stage.producer({ retry })
  await t.rejects(put(['1'], 2), /does not host/)
  await t.rejects(put(['none']), /partition of a message is NaN/)
  await stage.admin.createPartitions({ topicPartitions: [{ topic: stage.topic, count: 2 }] })
  await stage.stored()
  await put(['1'], 2)
  t.strictSame(await stage.stored(), ['1'])
})

for (const allowAutoTopicCreation of [false, true]) {
  test(`a deleted topic breaks no other and stays deleted, with automatic creation ${allowAutoTopicCreation}`, async t => {
    const stage = await new Stage(t, broker).create()
    await stage.create(1, 'gone')
    const { put, send } = await stage.producer({ allowAutoTopicCreation, metadataMaxAge: 0 })
    await send({ topic: 'gone', messages: spread(['0']) })
    await stage.admin.deleteTopics({ topics: ['gone'] })
    await put(['0'])
    await put(['1'])
    t.notOk((await stage.admin.listTopics()).includes('gone'))
  })
}

test('disconnect() waits for the sends before it', async t => {
  const stage = await new Stage(t, broker).create()
  const { put, disconnect } = await stage.producer()
  broker.faults.fail('Produce', 'NOT_LEADER_OR_FOLLOWER', { times: 3 })
  const sent = put(['0'])
  await disconnect()
  t.strictSame(await stage.stored(), ['0'])
  await sent
})

test('every codec is written and read', async t => {
  const stage = await new Stage(t, broker).create(2)
  await stage.member()
  const { send } = await stage.producer()
  // Only compression gets such a batch below the broker's limit.
  const headers = { filling: Buffer.alloc(2 ** 20) }
  for (const compression of [1, 2, 3, 4]) {
    await send({
      topic: stage.topic,
      compression,
      messages: spread(numbers(4, 4 * compression), 2).map(each => ({ ...each, headers }))
    })
  }
  t.strictSame(sorted(await stage.stored()), numbers(16, 4))
  t.strictSame(await stage.handledWith(numbers(16, 4)), numbers(16, 4))
})

test('no timer gets a negative time', async t => {
  const timers = t.capture(globalThis, 'setTimeout', setTimeout)
  await new Stage(t, broker).create()
  t.strictSame(
    timers()
      .map(each => Number(each.args[1]))
      .filter(ms => ms < 0),
    []
  )
})

test('a connection that breaks during the login is tried again, and a wrong password is not', async t => {
  const secured = await startBroker({
    settings: {
      listeners: 'SASL_PLAINTEXT://127.0.0.1:0',
      'inter.broker.listener.name': 'SASL_PLAINTEXT',
      'sasl.enabled.mechanisms': 'PLAIN',
      'sasl.mechanism.inter.broker.protocol': 'PLAIN',
      'listener.name.sasl_plaintext.plain.sasl.jaas.config':
        'org.apache.kafka.common.security.plain.PlainLoginModule required username="a" password="b" user_a="b";'
    }
  })
  t.teardown(() => secured.stop())
  const logged: string[] = []
  const logCreator: plain.logCreator = () => entry => void logged.push(entry.log.message)
  const withPassword = (password: string) =>
    new Stage(t, secured, {
      sasl: { mechanism: 'plain', username: 'a', password },
      logLevel: plain.logLevel.ERROR,
      logCreator
    })
  const stage = withPassword('b')
  stage.loseResponse('SaslAuthenticate')
  await t.resolves(stage.producer())
  t.notMatch(logged.join(), /authentication failed/)
  await t.rejects(withPassword('c').producer(), plain.KafkaJSSASLAuthenticationError)
  t.match(logged.join(), /authentication failed/)
})

test('large sends at once do not share a request that the broker would refuse', async t => {
  const limited = await startBroker({ settings: { 'socket.request.max.bytes': 2_000_000 }, topics: ['large:4'] })
  const producer = new mended.Kafka({ brokers: [limited.bootstrap], logLevel: 0, connectionTimeout: 10_000 }).producer({
    retry
  })
  t.teardown(() => producer.disconnect().then(() => limited.stop()))
  await producer.connect()
  const send = (partition: number) =>
    producer.send({ topic: 'large', messages: [{ partition, value: Buffer.alloc(800_000) }] })
  await send(0)
  await Promise.all([0, 1, 2, 3].map(send))
  t.equal((await limited.records('large')).length, 5)
})

for (const waitsFor of ['a response', 'metadata']) {
  test(`sends that wait for ${waitsFor} end at their deadline`, async t => {
    const stage = await new Stage(t, broker).create()
    const { put } = await stage.producer({ idempotent: true, deliveryTimeout: 300 })
    if (waitsFor === 'metadata') stage.silent.add(broker.port)
    else stage.atNext('Produce', () => stage.silent.add(broker.port))
    const expected = { name: 'KafkaJSNumberOfRetriesExceeded', message: /deliveryTimeout of 300 ms/ }
    await Promise.all(numbers(3).map(each => t.rejects(put([each]), expected)))
    await t.rejects(put(['3']), expected)
  })
}

test('sends that have missed their deadline are not written later', async t => {
  const stage = await new Stage(t, broker).create()
  const { put } = await stage.producer({ idempotent: true, deliveryTimeout: 300 })
  let stalled: Socket | undefined
  stage.atNext('Produce', socket => {
    stalled = socket
    stage.silent.add(broker.port)
  })
  for (const each of numbers(2)) await t.rejects(put([each]), /deliveryTimeout/)
  stage.silent.clear()
  stalled?.destroy()
  await Promise.allSettled([put(['2'])])
  t.strictSame(
    (await stage.stored()).filter(each => each !== '2'),
    []
  )
})

test('an outage logs each message once', async t => {
  const stage = await new Stage(t, broker).create(4)
  const { put } = await stage.producer({ retry })
  refuseAll()
  await t.rejects(put(numbers(4), 4), /fewer in-sync replicas/)
  const messages = stage.logs.map(each => each.message)
  t.strictSame(messages, [...new Set(messages)])
})

test('a send beyond the memory limit is rejected, and the memory of acknowledged sends is available again', async t => {
  const stage = await new Stage(t, broker).create()
  const { put } = await stage.producer({ maxBufferedBytes: 25_000 })
  const large = (value: string, bytes = 10_000) => put([value.padEnd(bytes)])
  await Promise.all([large('0'), large('1'), t.rejects(large('9'), /buffer is full.*maxBufferedBytes is 25000/)])
  await large('2', 100_000)
  t.strictSame((await stage.stored()).map(Number), [0, 1, 2])
  t.throws(() => stage.kafka.producer({ maxBufferedBytes: 0 }), /maxBufferedBytes must be a positive number/)
})

test('sends that are only too large together are stored in order, with their own timestamps', async t => {
  const stage = new Stage(t, broker)
  const { topic } = stage
  await stage.admin.createTopics({ topics: [{ topic, configEntries: [{ name: 'max.message.bytes', value: '1000' }] }] })
  const { send } = await stage.producer({ idempotent: true })
  const sendOne = (value: string, bytes: number) =>
    send({ topic, messages: [{ partition: 0, value: value.padEnd(bytes), timestamp: `${5000 - Number(value)}` }] })
  await Promise.all([sendOne('0', 600), t.rejects(sendOne('9', 2000), /larger than/), sendOne('1', 600)])
  t.strictSame(
    (await broker.records(topic)).map(each => Number(each.timestamp)),
    [5000, 4999]
  )
})

test('a small send does not overtake one that is still being compressed', async t => {
  const stage = await new Stage(t, broker).create()
  const { put, send } = await stage.producer()
  await put(['0'])
  const messages = [{ value: '1'.padEnd(5_000_000) }]
  const large = send({ topic: stage.topic, messages, compression: plain.CompressionTypes.GZIP })
  await new Promise(setImmediate)
  await Promise.all([large, put(['2'])])
  t.strictSame((await stage.stored()).map(Number), [0, 1, 2])
})

test('without idempotence, no send overtakes a combined batch that is too large for the topic', async t => {
  const stage = new Stage(t, broker)
  const configEntries = [{ name: 'max.message.bytes', value: '128000' }]
  await stage.admin.createTopics({ topics: [{ topic: stage.topic, configEntries }] })
  const { put } = await stage.producer({ idempotent: false })
  await Promise.all(numbers(10).map(each => put([each.padEnd(30_000)])))
  t.strictSame((await stage.stored()).map(Number), numbers(10).map(Number))
})

test('text or a fraction is not taken for acks 0 or for no compression', async t => {
  const stage = await new Stage(t, broker).create()
  const { send } = await stage.producer()
  const record = { topic: stage.topic, messages: spread(['0']) }
  await t.rejects(send({ ...record, acks: 'leader' as never }), /acks must be/)
  await t.rejects(send({ ...record, acks: 0.5 }), /acks must be/)
  await t.rejects(send({ ...record, compression: 'gzip' as never }), /CompressionTypes/)
  t.equal((await send({ ...record, acks: 'all' as never }))[0]?.baseOffset, '0')
})

test('a send chooses other partitions if its topic was created again with fewer', async t => {
  for (const idempotent of [false, true]) {
    const stage = await new Stage(t, broker).create(5)
    const { topic } = stage
    const { send } = await stage.producer({ idempotent })
    const messages = numbers(30).map(value => ({ key: value, value }))
    await send({ topic, messages })
    await stage.admin.deleteTopics({ topics: [topic] })
    await stage.create(2)
    const results = await send({ topic, messages })
    t.strictSame(sorted(await stage.stored()), numbers(30))
    t.strictSame([...new Set(results.map(each => each.partition))].sort(), [0, 1])
  }
})

test('a batch that may be stored is not sent under a new producer id', async t => {
  const stage = await new Stage(t, broker).create()
  const { put } = await stage.producer({ idempotent: true })
  stage.loseResponse('Produce', 0, () => broker.faults.fail('Produce', 'OUT_OF_ORDER_SEQUENCE_NUMBER'))
  await t.rejects(put(['0']), protocolError('OUT_OF_ORDER_SEQUENCE_NUMBER'))
  await put(['1'])
  t.strictSame(await stage.stored(), numbers(2))
})

for (const invalid of [0, 2]) {
  test(`after a lost response, the invalid send number ${invalid} of a batch fails alone`, async t => {
    const stage = new Stage(t, broker)
    const { topic } = stage
    await stage.admin.createTopics({
      topics: [{ topic, configEntries: [{ name: 'cleanup.policy', value: 'compact' }] }]
    })
    const { send } = await stage.producer({ idempotent: true })
    const sendOne = (value: string) =>
      send({ topic, messages: [{ key: value === `${invalid}` ? null : value, value }] })
    stage.loseResponse('Produce')
    const outcomes = await Promise.allSettled(numbers(4).map(sendOne))
    await sendOne('4')
    t.strictSame(
      outcomes.flatMap((each, at) => (each.status === 'rejected' ? at : [])),
      [invalid]
    )
    t.strictSame(await stage.stored(), numbers(5).toSpliced(invalid, 1))
  })
}

test('a stored batch that is divided after lost responses is stored once', async t => {
  const stage = await new Stage(t, broker).create()
  const { put } = await stage.producer({ idempotent: true })
  stage.loseResponse('Produce', 0, () => stage.loseResponse('Produce'))
  const results = await Promise.all(numbers(10).map(each => put([each.padEnd(10_000)])))
  await put(['10'])
  t.strictSame(
    results.map(([each]) => each?.baseOffset),
    numbers(10)
  )
  t.strictSame(
    (await stage.stored()).map(each => each.trim()),
    numbers(11)
  )
})

test('small sends are stored by a broker with a low request limit', async t => {
  const limited = await startBroker({ settings: { 'socket.request.max.bytes': 50_000 } })
  t.teardown(() => limited.stop())
  for (const idempotent of [false, true]) {
    const stage = await new Stage(t, limited).create(4)
    const { put } = await stage.producer({ idempotent })
    await Promise.all(numbers(400).map(each => put([each.padEnd(4000)], 4)))
    t.strictSame(
      sorted(await stage.stored()).map(each => each.trim()),
      numbers(400)
    )
  }
})

test('with acks 0, a closed connection makes the next send load the metadata', async t => {
  const stage = await new Stage(t, broker).create()
  const { send, on } = await stage.producer()
  const record = { topic: stage.topic, acks: 0, messages: spread(['0']) }
  const [socket] = await Promise.all([new Promise<Socket>(resolve => stage.atNext('Produce', resolve)), send(record)])
  await new Promise(resolve => socket.end().on('close', resolve))
  const requests: string[] = []
  on('producer.network.request', ({ payload }) => requests.push(payload.apiName))
  await send(record)
  // The first Metadata request only checks the cluster id.
  t.strictSame(requests, ['ApiVersions', 'Metadata', 'Metadata', 'Produce'])
})
