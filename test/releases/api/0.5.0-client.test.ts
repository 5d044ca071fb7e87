// Programs that use what 0.5.0 added to `moldau/kafkajs` keep working: replays, options, and the client package.
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { ConsumerRunConfig, ConsumerSubscribeTopic, EachMessagePayload } from 'kafkajs'
import { test } from 'tap'
import type { ReplayMessage, ReplayOptions } from '../../../clients/kafkajs/replay-types.ts'
import type { ConsumerConfig } from '../../../clients/kafkajs/types.ts'
import { writeClientPackage } from '../../../scripts/client-package/contents.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { shows } from '../../harness/shows.ts'
import { until } from '../../harness/waiting.ts'
import { needsUnix } from '../../systems.ts'
import { Broker, brokerIn, clientConfig } from '../broker.ts'
import { committedOffsets, timeOf } from '../data/records.ts'
import { type Entries, required } from '../package.ts'
import { eventuallyEquals } from '../retries.ts'
import { checkNames } from './name-lists.ts'

const broker = await Broker.start(temporaryDirectory())
const { Kafka, KafkaJSError } = required('moldau/kafkajs')
const kafka = new Kafka(clientConfig(broker.bootstrap))
const admin = await broker.connect(kafka.admin())
const producer = await broker.connect(kafka.producer({ idempotent: true }))

const dateOf = (minute: number): Date => new Date(timeOf(minute))
const at = (minute: number, partition = 0) => ({ partition, value: `${minute}`, timestamp: `${timeOf(minute)}` })
const replayed = (options: ReplayOptions) => valuesOf(kafka.replay({ ...options, batches: false }))
const errorOf = (work: Promise<unknown>): Promise<unknown> => work.catch(error => error)

async function valuesOf(replay: AsyncIterable<ReplayMessage>): Promise<string> {
  const values = []
  for await (const { message } of replay) values.push(message.value)
  return values.join(' ')
}

async function consume(config: ConsumerConfig, topic: ConsumerSubscribeTopic, run: ConsumerRunConfig, client = kafka) {
  const consumer = await broker.connect(client.consumer(config))
  await consumer.subscribe(topic)
  await consumer.run(run)
  return consumer
}

const FIRST = { topic: 'sales', partitions: [0] }

test('replay: ranges and order', async t => {
  await broker.ok('topic create sales refunds -p 2')
  for (const message of [at(1), at(2, 1), at(3), at(4, 1), at(9), at(5), at(6, 1)])
    await producer.send({ topic: 'sales', messages: [message] })
  const teller = await broker.connect(kafka.producer({ transactionalId: 'teller', idempotent: true }))
  for (const outcome of ['commit', 'abort'] as const) {
    const transaction = await teller.transaction()
    await transaction.send({ topic: 'refunds', messages: [at(outcome === 'commit' ? 0 : 7)] })
    await transaction[outcome]()
  }
  t.equal(await replayed(FIRST), '1 3 9 5')
  t.equal(await replayed({ ...FIRST, from: 1, to: '3' }), '3 9')
  t.equal(await replayed({ ...FIRST, from: 2n }), '9 5')
  t.equal(await replayed({ ...FIRST, from: dateOf(3), to: dateOf(6) }), '3 5')
  t.equal(await replayed({ ...FIRST, to: dateOf(6), maxLateness: 60_000 }), '1 3')
  const to = [{ topic: 'sales', partition: 1, offset: '2' }]
  t.equal(await replayed({ topic: 'sales', order: 'timestamp', from: { 0: 3 }, to }), '2 4 5')
  t.equal(await replayed({ topic: 'sales', from: await admin.fetchTopicOffsets('sales') }), '')
  const both = { topics: ['sales', 'refunds'], partitions: { sales: [1], refunds: [0] }, maxBufferedBytes: 2 ** 20 }
  t.equal(await replayed({ ...both, order: 'timestamp' }), '0 2 4 6')
  t.strictSame((await admin.listGroups()).groups, [])
})

test('replay: position, progress and batches', async t => {
  const replay = kafka.replay({ ...FIRST, from: dateOf(1), to: dateOf(6) })
  const message = { offset: '0', key: null, timestamp: at(1).timestamp, headers: {} }
  shows(t, (await replay.next()).value, { topic: 'sales', partition: 0, message })
  const position = JSON.parse(JSON.stringify(replay.position))
  shows(t, replay.progress, { messages: 1, total: 4 })
  await replay.return()
  t.equal(await replayed({ ...FIRST, from: position }), '3 9 5')
  const { topicIds: _, ...from } = position
  const names = []
  for await (const { topic, partition, messages } of kafka.replay({ ...FIRST, from, batches: true }))
    names.push(...messages.map(each => `${topic}-${partition}@${each.offset}`))
  t.strictSame(names, ['sales-0@1', 'sales-0@2', 'sales-0@3'])
})

test('replay: deleted records, errors, follow and signal', async t => {
  const topic = 'trimmed'
  await broker.ok('topic create trimmed -p 1')
  await producer.send({ topic, messages: [at(1), at(2), at(3)] })
  await admin.deleteTopicRecords({ topic, partitions: [{ partition: 0, offset: '2' }] })
  t.equal(await replayed({ topic }), '3')
  const code = 'ERR_REPLAY_MISSING'
  const missing = [{ topic, partition: 0, from: '1', to: '2', certain: true }]
  shows(t, await errorOf(replayed({ topic, from: 1 })), { code, missing })
  const lenient = kafka.replay({ topic, from: 1, allowMissing: true })
  await valuesOf(lenient)
  shows(t, lenient, { missing, progress: { fraction: 1 } })
  shows(t, await errorOf(replayed({ topic, from: dateOf(0) })), { code, missing: [{ certain: false }] })
  t.equal(await replayed({ topic, from: dateOf(0), allowMissing: 'uncertain' }), '3')
  const beyond = { partitions: [{ topic, partition: 0, offset: '99' }] }
  await t.rejects(replayed({ topic, from: beyond }), { code: 'ERR_REPLAY_LOG_CHANGED' })
  t.ok((await errorOf(replayed({ topic: 'nowhere' }))) instanceof KafkaJSError)
  t.throws(() => kafka.replay({ topic, from: -5 }))

  const stop = new AbortController()
  const following = kafka.replay({ topic, follow: true, signal: stop.signal })
  await following.next()
  await producer.send({ topic, messages: [at(4)] })
  shows(t, (await following.next()).value, { message: { value: /^4$/ } })
  stop.abort(new Error('enough'))
  await t.rejects(following.next(), /enough/)
})

test('a frozen broker: deliveryTimeout, maxBufferedBytes and stallTimeout', needsUnix('SIGSTOP'), async t => {
  const frozen = await brokerIn(t, temporaryDirectory())
  await frozen.ok('topic create orders -p 1')
  const client = new Kafka(clientConfig(frozen.bootstrap))
  const limited = await frozen.connect(
    client.producer({ idempotent: true, deliveryTimeout: 8000, maxBufferedBytes: 150_000 })
  )
  const headers = { none: null as never, omitted: undefined }
  const send = (bytes: number) => limited.send({ topic: 'orders', messages: [{ value: Buffer.alloc(bytes), headers }] })
  for (let count = 0; count < 12; count++) await send(900_000)
  const stalled = client.replay({ topic: 'orders', stallTimeout: 8000, maxBufferedBytes: 1 })
  t.strictSame((await stalled.next()).value?.message.headers, { none: null })
  frozen.program.child.kill('SIGSTOP')
  const errors = await Promise.all([send(100_000), send(100_000), valuesOf(stalled)].map(errorOf))
  frozen.program.child.kill('SIGCONT')
  shows(t, errors, [
    { name: 'KafkaJSNumberOfRetriesExceeded' },
    { name: 'KafkaJSError', retriable: true },
    { code: 'ERR_REPLAY_STALLED' }
  ])
})

test('consumer: deadLetter and followNewTopics', async t => {
  await broker.ok('topic create shop.eu failed -p 1')
  await broker.ok('produce shop.eu --key k', 'bad\ngood\n')
  const seen: string[] = []
  const eachMessage = async ({ message }: EachMessagePayload): Promise<void> => {
    seen.push(String(message.value))
    if (seen.at(-1) === 'bad') throw new TypeError('no good')
  }
  const added = { deadLetter: { topic: 'failed', attempts: 2 }, followNewTopics: true, maxBufferedBytes: 2 ** 20 }
  const config = { groupId: 'shop', retry: { initialRetryTime: 10 }, ...added }
  await consume(config, { topic: /^shop\./, fromBeginning: true }, { eachMessage })
  await eventuallyEquals(t, () => seen, ['bad', 'bad', 'good'])
  await broker.ok('topic create shop.us -p 1')
  await broker.ok('produce shop.us', 'new')
  await eventuallyEquals(t, () => seen.slice(3), ['new'])
  const letter = await broker.ok('consume failed --exit --format %k|%v|%h')
  t.match(letter, /^k\|bad\|/)
  const headers = { topic: 'shop.eu', partition: 0, offset: 0, group: 'shop', 'delivery.count': 2, message: 'no good' }
  for (const [name, value] of Object.entries(headers)) t.match(letter, `__dlq.errors.${name}=${value}`)
})

test('consumer: commitInitialOffsets and handlerTimeout', async t => {
  for (const commitInitialOffsets of [true, false]) {
    const groupId = `initial-${commitInitialOffsets}`
    const run = { autoCommit: !commitInitialOffsets, eachMessage: async () => {} }
    await consume({ groupId, commitInitialOffsets }, { topic: 'shop.eu' }, run)
    t.strictSame(await committedOffsets(broker, groupId, 'shop.eu'), [commitInitialOffsets ? 2 : -1])
  }
  let crash: object | undefined
  const eachMessage = async (): Promise<void> => {
    await until(() => crash)
  }
  const hung = await consume(
    { groupId: 'hung', handlerTimeout: 500 },
    { topic: 'shop.us', fromBeginning: true },
    { eachMessage }
  )
  hung.on(hung.events.CRASH, ({ payload }) => {
    crash = payload
  })
  shows(t, await until(() => crash), { groupId: 'hung', restart: false })
})

test('the client package, under the name kafkajs', async t => {
  t.teardown(() => broker.kill())
  const directory = temporaryDirectory({ 'program.mjs': "export * from 'kafkajs'" })
  writeClientPackage(join(directory, 'node_modules/kafkajs'))
  const program = pathToFileURL(join(directory, 'program.mjs'))
  const library: Entries['moldau/kafkajs'] = await import(program.href)
  const load = createRequire(program)
  checkNames(
    t,
    'client-exports',
    Object.keys(library).filter(name => name in load('kafkajs')),
    '0.5.0'
  )
  t.equal(load('kafkajs/package.json').name, 'moldau-kafkajs')
  t.equal(load('kafkajs/src/errors').KafkaJSError, library.KafkaJSError)
  t.equal(typeof load('kafkajs/src/protocol/encoder'), 'function')

  await broker.ok('topic create codecs -p 1')
  const client = new library.Kafka(clientConfig(broker.bootstrap))
  const sender = await broker.connect(client.producer({ idempotent: true }))
  const codecs = ['None', 'GZIP', 'Snappy', 'LZ4', 'ZSTD'] as const
  for (const value of codecs)
    await sender.send({ topic: 'codecs', compression: library.CompressionTypes[value], messages: [{ value }] })
  const seen: string[] = []
  const eachMessage = async ({ message }: EachMessagePayload): Promise<void> => {
    seen.push(String(message.value))
  }
  await consume({ groupId: 'package' }, { topic: 'codecs', fromBeginning: true }, { eachMessage }, client)
  await eventuallyEquals(t, () => seen, codecs)
  t.equal(await valuesOf(client.replay({ topic: 'codecs', from: 4 })), 'ZSTD')
})
