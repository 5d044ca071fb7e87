// `kafka.replay()`: its options, its errors, and what it leaves open.
// Runs alone: its broker stops when the last test of the process has ended.

import { connect, type Socket } from 'node:net'
import tap, { type Test, test } from 'tap'
import { Kafka } from '../../../../clients/kafkajs/index.ts'
import type { ReplayMessage, ReplayOptions } from '../../../../clients/kafkajs/types.ts'
import { startBroker } from '../../../harness/brokers.ts'
import { shows } from '../../../harness/shows.ts'
import { until } from '../../../harness/waiting.ts'
import { ADMIN, allow, startSecured } from '../../console/secured-console.ts'
import { numbers, Stage, sorted } from '../stage.ts'

const broker = await startBroker({ settings: { 'transaction.state.log.num.partitions': 1 } })
tap.teardown(() => broker.stop())

const ORDERS = ['partition', 'timestamp'] as const
const NOW_MS = Date.now()
const at = (ms: number): Date => new Date(NOW_MS + ms)

async function valuesOf(replay: AsyncIterable<ReplayMessage>): Promise<string[]> {
  const values: string[] = []
  for await (const { message } of replay) values.push(String(message.value))
  return values
}

/** Each time becomes a batch in partition 0, whose value is that time. */
async function topicWith(t: Test, times: number[], partitions = 1) {
  const stage = await new Stage(t, broker).create(partitions)
  const { topic, admin } = stage
  const producer = await stage.producer()
  const put = (time: number, partition = 0, into = topic) =>
    producer.send({ topic: into, messages: [{ partition, value: `${time}`, timestamp: `${NOW_MS + time}` }] })
  for (const time of times) await put(time)
  const sockets: Socket[] = []
  const kafka = new Kafka({
    brokers: [broker.bootstrap],
    connectionTimeout: 60_000,
    logCreator: () => entry => stage.logs.push(entry.log),
    socketFactory: ({ host, port, onConnect }) => {
      sockets.push(connect(port, host, onConnect))
      return sockets.at(-1)!
    }
  })
  const replay = (options: Omit<ReplayOptions, 'batches'> = {}) => kafka.replay({ topic, ...options })
  return {
    stage,
    topic,
    producer,
    put,
    sockets,
    replay,
    values: (options?: ReplayOptions) => valuesOf(replay(options)),
    trim: (offset: string) => admin.deleteTopicRecords({ topic, partitions: [{ partition: 0, offset }] })
  }
}

test('limits are offsets in any form, or times that select records wherever they are', async t => {
  const { stage, topic, values } = await topicWith(t, [10, 5, 25, 15, 90, 12], 2)
  t.strictSame(await values({ from: 1n, to: '3' }), ['5', '25'])
  await t.rejects(values({ from: 7 }), { code: 'ERR_REPLAY_LOG_CHANGED' }, 'beyond the end of every partition')
  t.strictSame(await values({ from: [{ topic, partition: 0, offset: 5 }], to: 1000 }), ['12'])
  t.strictSame(await values({ from: await stage.admin.fetchTopicOffsets(topic) }), [])
  t.strictSame(await values({ from: at(10), to: at(20) }), ['10', '15', '12'])
  t.strictSame(await values({ from: at(10), to: at(20), maxLateness: 10 }), ['10', '15'])
  t.strictSame(await values({ from: at(25).toISOString(), to: 2 ** 31 - 1 }), ['25', '90'])
  t.strictSame((await stage.admin.listGroups()).groups, [])
})

test("a group's offsets divide a topic into what it has read and what it has not", async t => {
  const { stage, topic, put, values } = await topicWith(t, [1, 2], 2)
  await put(3, 1)
  await stage.admin.setOffsets({ groupId: topic, topic, partitions: [{ partition: 0, offset: '1' }] })
  const named = await stage.admin.fetchOffsets({ groupId: topic, topics: [topic] })
  for (const limit of [named, named[0], named[0]!.partitions, await stage.admin.fetchOffsets({ groupId: topic })])
    t.strictSame([await values({ to: limit }), sorted(await values({ from: limit }))], [['1'], ['2', '3']])
})

test('records that a partition has got and lost since a position are missing', async t => {
  const { stage, topic, replay, values } = await topicWith(t, [1])
  const first = replay()
  await valuesOf(first)
  await stage.admin.createPartitions({ topicPartitions: [{ topic, count: 2 }] })
  await (await stage.producer()).put(['1'], 2)
  await stage.admin.deleteTopicRecords({ topic, partitions: [{ partition: 1, offset: '1' }] })
  shows(t, await values({ from: first.position }).catch(({ code, missing }) => ({ code, missing })), {
    code: 'ERR_REPLAY_MISSING',
    missing: [{ partition: 1, from: '0', to: '1' }]
  })
})

test('several topics are merged by timestamp', async t => {
  const { stage, topic, put, values } = await topicWith(t, [1, 4])
  await stage.create(2, 'other')
  await put(2, 0, 'other')
  await put(3, 1, 'other')
  const both = { topic: undefined, topics: [topic, 'other'], order: 'timestamp' } as const
  t.strictSame(await values(both), ['1', '2', '3', '4'])
  t.strictSame(await values({ ...both, partitions: { other: [1] } }), ['1', '3', '4'])
})

test('a replay waits for an open transaction, or on request ends before it and continues there', async t => {
  const { stage, topic, put, replay, values } = await topicWith(t, [1])
  const transaction = await (await stage.producer({ transactionalId: topic, idempotent: true })).transaction()
  await transaction.send({ topic, messages: [{ value: '2' }] })
  await put(3)
  t.strictSame(await values({ to: at(2) }), ['1'], 'an earlier time is not held back')
  const waiting = values()
  await t.rejects(values({ stallTimeout: 1 }), { code: 'ERR_REPLAY_STALLED' })
  const whole = replay({ openTransactions: 'stop' })
  const behind = replay({ from: 2, openTransactions: 'stop' })
  t.strictSame(await Promise.all([whole, behind].map(valuesOf)), [['1'], []])
  t.match(stage.logs.map(each => each.message).join(), /ends before an open transaction, at offset 1 of/)
  await transaction.commit()
  t.strictSame(await waiting, ['1', '2', '3'])
  t.strictSame(await values({ from: whole.position }), ['2', '3'])
  t.strictSame(await values({ from: behind.position }), ['3'])
})

test('deleted offsets at the start of the range are an error unless they are allowed', async t => {
  const { topic, trim, values } = await topicWith(t, [0, 10, 20, 30])
  await trim('2')
  const missing = [{ topic, partition: 0, from: '1', to: '2', certain: true }]
  await t.rejects(values({ from: 1, allowMissing: 'uncertain' }), { code: 'ERR_REPLAY_MISSING', missing })
  await t.rejects(values({ from: at(5) }), { message: /may belong.*offsets 0 to 1/, code: 'ERR_REPLAY_MISSING' })
  t.strictSame(await values({ from: at(15) }), ['20', '30'], 'the leader knows that the deleted records were older')
  for (const options of [{}, { from: 1, allowMissing: true }, { from: at(5), allowMissing: 'uncertain' }] as const)
    t.strictSame(await values(options), ['20', '30'])
})

test('a deleted record of the requested time is an error, although an older one is left', async t => {
  const { trim, values } = await topicWith(t, [-10, -30, -5])
  await trim('1')
  await t.rejects(values({ from: at(-20) }), { code: 'ERR_REPLAY_MISSING' })
})

test('one hour of 240 hourly segments transfers at most three, although one of its records came late', async t => {
  const { stage, producer, sockets, values } = await topicWith(t, [])
  const hourMs = 3_600_000
  const segmentBytes = 20_000
  const configEntries = Object.entries({ 'internal.segment.bytes': `${segmentBytes}`, 'retention.ms': '-1' }).map(
    ([name, value]) => ({ name, value })
  )
  await stage.admin.createTopics({ topics: [{ topic: 'hourly', numPartitions: 1, configEntries }] })
  const timeOf = (hour: number): Date => at((hour - 240) * hourMs)
  for (let hour = 0; hour < 240; hour++) {
    const timestamp = String(timeOf(hour === 200 ? 5 : hour).getTime())
    await producer.send({ topic: 'hourly', messages: [{ value: `${hour}`.padEnd(segmentBytes - 200), timestamp }] })
  }
  for (const order of ORDERS) {
    t.strictSame((await values({ topic: 'hourly', from: timeOf(5), to: timeOf(6), order })).map(Number), [5, 200])
    const bytes = sockets.splice(0).reduce((sum, each) => sum + each.bytesRead, 0)
    t.ok(bytes <= 3 * segmentBytes, `${bytes} bytes by ${order}`)
  }
})

for (const order of ORDERS) {
  test(`by ${order}: the range is fixed at the call, and a later deletion is noticed`, async t => {
    const { topic, put, replay, sockets, trim } = await topicWith(t, [0, 1, 2])
    const strict = replay({ order })
    const lenient = replay({ order, allowMissing: true })
    await until(() => strict.position && lenient.position && sockets.every(each => each.destroyed))
    await put(3)
    await trim('2')
    const missing = [{ topic, partition: 0, from: '0', to: '2', certain: true }]
    await t.rejects(valuesOf(strict), { code: 'ERR_REPLAY_MISSING', missing })
    t.equal(strict.position?.partitions[0]?.offset, '0')
    t.strictSame([await valuesOf(lenient), lenient.missing], [['2'], missing])
  })

  test(`by ${order}: follow waits for records, until a signal or a break closes the sockets`, async t => {
    const { put, replay, sockets } = await topicWith(t, [1], 2)
    const controller = new AbortController()
    const following = replay({ order, follow: true, signal: controller.signal })
    await following.next()
    const [second] = await Promise.all([following.next(), put(2, 1)])
    t.equal(String(second.value.message.value), '2')
    t.strictSame(following.progress, { messages: 2, done: 2, total: 2, fraction: 1 })
    const waiting = following.next()
    controller.abort(new Error('enough'))
    await t.rejects(waiting, /enough/)
    await t.rejects(replay({ signal: controller.signal }).next(), /enough/)
    for await (const _ of replay({ order, follow: true })) break
    t.ok(sockets.every(each => each.destroyed || each.writableEnded))
  })

  test(`by ${order}: prefetching stops at the limit while the application waits`, async t => {
    const { topic, producer, replay, sockets, values } = await topicWith(t, [], 20)
    const messages = numbers(20).map(each => ({ partition: Number(each), value: Buffer.alloc(4000) }))
    for (let round = 0; round < 30; round++) await producer.send({ topic, messages })
    const slow = replay({ order, maxBufferedBytes: 200_000 })
    await slow.next()
    const own = [...sockets]
    t.equal((await values()).length, 600)
    t.ok(own.reduce((sum, each) => sum + each.bytesRead, 0) < 500_000)
    t.equal((await valuesOf(slow)).length, 599)
  })
}

test('follow reads an added partition from its start, and fails when the topic is deleted', async t => {
  const { stage, topic, replay } = await topicWith(t, [1])
  const following = replay({ follow: true })
  await following.next()
  await stage.admin.createPartitions({ topicPartitions: [{ topic, count: 2 }] })
  await (await stage.producer()).put(['1'], 2)
  broker.faults.fail('Fetch', 'NOT_LEADER_OR_FOLLOWER')
  t.equal((await following.next()).value.partition, 1)
  await stage.admin.deleteTopics({ topics: [topic] })
  await t.rejects(following.next(), /does not exist/)
  await stage.create()
  await t.rejects(replay({ from: following.position }).next(), { code: 'ERR_REPLAY_LOG_CHANGED', message: /its id/ })
  await t.rejects(replay({ from: { ...following.position!, topicIds: {} } }).next(), /beyond the end/)
})

test('several loops share one replay', async t => {
  const { producer, replay } = await topicWith(t, [], 3)
  await producer.put(numbers(30), 3)
  const shared = replay()
  t.strictSame(sorted((await Promise.all([shared, shared, shared].map(valuesOf))).flat()), numbers(30))
})

test('a partition that cannot be read ends the replay with its offset', async t => {
  const { values } = await topicWith(t, [1, 2])
  broker.faults.fail('Fetch', 'NOT_LEADER_OR_FOLLOWER', { times: 1_000_000 })
  t.teardown(() => broker.faults.clear())
  await t.rejects(values({ from: 1, stallTimeout: 1 }), {
    code: 'ERR_REPLAY_STALLED',
    message: /partition 0, offset 1/
  })
})

test('invalid options are rejected', async t => {
  const { stage, replay, values } = await topicWith(t, [])
  const invalid: [object, RegExp][] = [
    [{ until: at(0) }, /no option until/],
    [{ from: '18.12.2026' }, /from must be a valid Date or an offset/],
    [{ from: '2026-02-31' }, /a valid Date/],
    [{ topic: undefined, topics: ['a', 'b'], from: [1, 2].map(offset => ({ partition: 0, offset })) }, /occurs twice/],
    [{ from: -1 }, /at least 0/],
    [{ from: Promise.resolve(1) }, /offsets by partition/],
    [{ to: new Date(Number.NaN) }, /a valid Date/],
    [{ from: at(1), to: at(0) }, /at or after from/],
    [{ follow: true, to: 1 }, /omitted with follow/],
    [{ order: 'time' }, /partition or timestamp/],
    [{ partitions: ['0'] }, /partition numbers/],
    [{ from: { partitions: [null] } }, /unchanged position/],
    [{ from: { partitions: [{ topic: 'a', partition: 0, offset: '0' }] } }, /other topics: a/]
  ]
  for (const [options, message] of invalid) t.throws(() => replay(options), message)
  for (const from of [NOW_MS, Math.floor(NOW_MS / 1000)]) await t.rejects(values({ from }), /a Date to mean a time/)
  await t.rejects(values({ from: { 0: 5 } }), { code: 'ERR_REPLAY_LOG_CHANGED' })
  await t.rejects(values({ to: { 1: 5 } }), /no partition 1/)
  await t.rejects(values({ topic: 'misspelt' }), /topic misspelt: it does not exist/)
  t.notOk((await stage.admin.listTopics()).includes('misspelt'))
})

test('Read on the topic is the only permission that a replay needs', async t => {
  const { ask, addUser, addAcls, bootstrap, authority } = await startSecured(t)
  const password = (await addUser('bob')).auth.slice('bob:'.length)
  await ask(ADMIN, 'POST /api/topics', { name: 'orders', partitions: 1 })
  await ask(ADMIN, 'POST /api/topics/orders/records', { value: 'a' })
  const kafka = new Kafka({
    brokers: [bootstrap],
    logLevel: 0,
    connectionTimeout: 60_000,
    ssl: { ca: authority.certificate },
    sasl: { mechanism: 'scram-sha-512', username: 'bob', password }
  })
  const values = () => valuesOf(kafka.replay({ topic: 'orders', from: new Date(0) }))
  await t.rejects(values(), { type: 'TOPIC_AUTHORIZATION_FAILED', message: /topic orders/ })
  await addAcls(allow('bob', 'READ', 'TOPIC', 'orders'))
  t.strictSame(await values(), ['a'])
})

test('loops that never wait for I/O let the event loop run between messages, and get them in order', async t => {
  const { producer, replay } = await topicWith(t, [])
  await producer.put(numbers(8))
  const shared = replay()
  const values: string[] = []
  let hasTurned = true
  let withoutTurn = 0
  const loop = async () => {
    for await (const { message } of shared) {
      values.push(String(message.value))
      if (!hasTurned) withoutTurn++
      hasTurned = false
      setImmediate(() => {
        hasTurned = true
      })
      // Stands for a computation.
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10)
    }
  }
  await Promise.all([loop(), loop()])
  t.strictSame(values, numbers(8))
  t.ok(withoutTurn <= 4, 'at most one message for each loop in a turn')
})
