// An application observes the same with `moldau/kafkajs` as with stock kafkajs: messages, partitions, results and events.
// Runs alone: its broker stops when the last test of the process has ended.
import assert from 'node:assert/strict'
import * as fc from 'fast-check'
import kafkajs, { type KafkaMessage, type Message } from 'kafkajs'
import tap, { test } from 'tap'
import * as moldau from '../../../clients/kafkajs/index.ts'
import { byForm, longOnly } from '../../form.ts'
import { startBroker } from '../../harness/brokers.ts'
import { until } from '../../harness/waiting.ts'
import { content, type Reading, readingWith, type Writing, writingTo } from './equivalence/cases.ts'
import { type Client, type Event, newName, onEvents } from './equivalence/client.ts'
import { differences } from './equivalence/differences.ts'
import { read, SHORT_FETCHES } from './equivalence/read.ts'
import { createTopic, type Log, whileConnected, withoutClock, write } from './equivalence/write.ts'

const broker = await startBroker()
const config = {
  brokers: [broker.bootstrap],
  logLevel: kafkajs.logLevel.NOTHING,
  connectionTimeout: 60_000,
  retry: { initialRetryTime: 5, retries: 15 }
}
const admin = new kafkajs.Kafka(config).admin()
const stock: Client = { library: kafkajs, kafka: new kafkajs.Kafka(config), admin }
const ours: Client = { library: moldau, kafka: new moldau.Kafka(config), admin }
await admin.connect()
tap.teardown(async () => {
  await admin.disconnect()
  await broker.stop()
})

const EVERYTHING: Reading = {
  handler: 'eachMessage',
  readUncommitted: true,
  autoCommit: true,
  eachBatchAutoResolve: true,
  maxBytesPerPartition: 2 ** 22,
  start: null,
  actions: []
}

/** Shrinking would take minutes, because each attempt creates topics and groups. */
const runs = (short: number) => ({
  numRuns: byForm({ short, long: 10 * short }),
  endOnFailure: true,
  includeErrorInReport: true
})

const oneSendOf = (messages: Message[]): Writing => ({
  partitions: 1,
  timestampType: 'CreateTime',
  partitioner: 'unset',
  producer: 'plain',
  steps: [{ sends: [{ messages, isCompressed: false, isSplit: false }], end: 'commit' }]
})

async function assertSame(observe: (client: Client) => Promise<unknown>): Promise<void> {
  const found = differences(await observe(ours), await observe(stock))
  assert.ok(found.length === 0, found.slice(0, 10).join('\n'))
}

const contextOf = (message: KafkaMessage): Record<string, string> => Reflect.get(message, 'batchContext')

/** Leaves out what differs between any two producers: their ids, and readings of the clock. */
function comparable(message: KafkaMessage) {
  const batchContext = contextOf(message)
  return {
    ...message,
    timestamp: withoutClock(message.timestamp),
    batchContext: {
      ...batchContext,
      producerId: batchContext.producerId !== '-1',
      // With KIP-890, which stock kafkajs lacks, each transaction has a new epoch and starts at sequence 0.
      ...(batchContext.inTransaction ? { producerEpoch: null, firstSequence: null } : {}),
      // A test below has the difference for several records.
      firstTimestamp: Number(batchContext.lastOffsetDelta) === 0 && withoutClock(batchContext.firstTimestamp),
      maxTimestamp: withoutClock(batchContext.maxTimestamp)
    }
  }
}

async function storedIn(log: Log, readUncommitted = true) {
  const { messages } = await read(stock, log, { ...EVERYTHING, readUncommitted })
  return messages.map(ofPartition => ofPartition.map(comparable))
}

/** For each send, the number of its results or the name of its error. */
async function outcomesOf(client: Client, sends: readonly object[]): Promise<unknown[]> {
  const topic = await createTopic(client, 1)
  return whileConnected(client.kafka.producer(), async producer => {
    const outcomes = await Promise.allSettled(
      sends.map(send => producer.send({ topic, messages: [{ value: 'a' }], ...send }))
    )
    return outcomes.map(each => (each.status === 'fulfilled' ? each.value.length : each.reason.name))
  })
}

test('both producers return the same results and store the same records', async () => {
  const property = fc.property(writingTo(3), fc.boolean(), (writing, readUncommitted) =>
    assertSame(async client => {
      const { log, observed } = await write(client, writing)
      return { observed, stored: await storedIn(log, readUncommitted) }
    })
  )
  await fc.assert(property, runs(3))
})

test('concurrent sends give the results and records of consecutive ones, except for their batches', async () => {
  const property = fc.property(writingTo(2), writing =>
    assertSame(async client => {
      const steps = [{ sends: writing.steps.flatMap(each => each.sends), end: 'commit' as const }]
      const { log, observed } = await write(client, { ...writing, steps, isConcurrent: client === ours })
      const stored = await storedIn(log)
      return { observed, stored: stored.map(all => all.map(message => ({ ...message, batchContext: null }))) }
    })
  )
  await fc.assert(property, runs(1))
})

test('the default and the legacy partitioner give a key the same partition', async () => {
  const keys = await fc.sample(content, { numRuns: byForm({ short: 40, long: 300 }) })
  const messages = keys.map(key => ({ key, value: null }))
  for (const partitioner of ['unset', 'legacy'] as const) {
    await assertSame(async client => {
      const { log } = await write(client, { ...oneSendOf(messages), partitions: 5, partitioner })
      return (await broker.records(log.topic)).map(({ partition, key }) => ({ partition, key }))
    })
  }
})

test('records without a key go to the partitions in turn', longOnly, async () => {
  const messages = [...'abcdefg'].map((value, index) => (index % 2 === 0 ? { value } : { key: null, value }))
  for (const partitioner of ['unset', 'legacy'] as const) {
    await assertSame(async client => {
      const { log } = await write(client, { ...oneSendOf(messages), partitions: 3, partitioner })
      return (await storedIn(log)).map(all => all.map(each => each.value).join()).sort()
    })
  }
})

test('messages that only the types forbid are stored in the same way', async () => {
  const messages = [
    { timestamp: 1000 },
    { timestamp: null },
    { timestamp: new Date(1000) },
    { timestamp: 0 },
    { partition: '0' },
    { partition: null }
  ].map((fields: object) => ({ value: 'a', ...fields }))
  await assertSame(async client => storedIn((await write(client, oneSendOf(messages))).log))
})

test('empty and incomplete sends have the same outcome', async () => {
  const sends = [{ messages: [{}] }, { messages: [] }, { messages: null }, { topic: '' }, { acks: 1 }, { acks: 0 }]
  await assertSame(client => outcomesOf(client, sends))
})

test('both consumers get the same messages, batches and events from each producer', async () => {
  const property = fc.property(writingTo(3), readingWith(0), async (writing, reading) => {
    for (const producer of [stock, ours]) {
      const { log } = await write(producer, writing)
      await assertSame(client => read(client, log, reading))
    }
  })
  await fc.assert(property, runs(1))
})

test('both consumers continue at the same record after a seek, a pause and an error of the handler', async () => {
  const property = fc.property(writingTo(1), readingWith(6), async (writing, reading) => {
    const { log } = await write(stock, writing)
    await assertSame(client => read(client, log, reading))
  })
  await fc.assert(property, runs(4))
})

test('both consumers read committed and aborted transactions from the middle of a batch', async () => {
  const writing = oneSendOf([...'abc'].map(value => ({ value })))
  const steps = (['abort', 'commit', 'abort'] as const).map(end => ({ ...writing.steps[0]!, end }))
  const { log } = await write(ours, { ...writing, producer: 'transactional', steps })
  for (const handler of ['eachMessage', 'eachBatch'] as const) {
    for (const readUncommitted of [false, true]) {
      await assertSame(client => read(client, log, { ...EVERYTHING, handler, readUncommitted, start: 1 }))
    }
  }
})

test('both consumers take every action in one log', async () => {
  const { log } = await write(stock, oneSendOf([...'abcdefgh'].map(value => ({ value }))))
  const actions = ['commit', 'continue', 'throw', 'pause', 1, 'leave-unresolved', 'throw', 6] as const
  for (const handler of ['eachMessage', 'eachBatch'] as const) {
    await assertSame(client => read(client, log, { ...EVERYTHING, handler, actions, eachBatchAutoResolve: false }))
  }
})

test('heartbeats and a rebalance emit the same events', async t => {
  const topic = await createTopic(stock, 1)
  await assertSame(async ({ kafka }) => {
    const options = { ...SHORT_FETCHES, groupId: newName(), heartbeatInterval: 10 }
    const members = [kafka.consumer(options), kafka.consumer(options)]
    const events: Event[] = []
    const ofType = (type: string) => events.filter(each => each.type === `consumer.${type}`)
    onEvents(members[0]!, event => events.push(event))
    for (const member of members) {
      t.teardown(() => member.disconnect())
      await member.subscribe({ topic })
      await member.run({ eachMessage: async () => {} })
      await until(() => ofType('heartbeat')[0])
    }
    await until(() => ofType('group_join')[1])
    return [ofType('group_join')[0], ofType('heartbeat')[0], ofType('rebalancing')]
  })
})

test('a handler that keeps failing causes the same calls and the same crash', async t => {
  const { log } = await write(stock, oneSendOf([{ value: 'a' }]))
  for (const failure of [new Error('retriable'), Object.assign(new Error('a bug'), { retriable: false })]) {
    await assertSame(async ({ kafka }) => {
      const retry = { retries: 2, initialRetryTime: 1, factor: 0, restartOnFailure: async () => false }
      const consumer = kafka.consumer({ ...SHORT_FETCHES, groupId: newName(), retry })
      t.teardown(() => consumer.disconnect())
      const events: Event[] = []
      onEvents(consumer, event => events.push(event))
      await consumer.subscribe({ topic: log.topic, fromBeginning: true })
      await consumer.run({ eachMessage: () => Promise.reject(failure) })
      await until(() => events.some(({ type }) => type === 'consumer.crash'))
      return events.filter(({ type }) => !/network|fetch|heartbeat/.test(type))
    })
  }
})

test("a difference: a batch's firstTimestamp is that of its first record, not the first in alphabetical order", async t => {
  const writing = oneSendOf(['30', '4', '100'].map(timestamp => ({ value: 'a', timestamp })))
  const firstTimestampOf = async (client: Client) => {
    const { messages } = await read(stock, (await write(client, writing)).log, EVERYTHING)
    return contextOf(messages[0]![0]!).firstTimestamp
  }
  t.strictSame([await firstTimestampOf(ours), await firstTimestampOf(stock)], ['30', '100'])
})

test('a difference: a header that is named like a property of every object has only its value', async t => {
  const names = ['__proto__', 'constructor', 'toString']
  const value = Buffer.from('a')
  const { log } = await write(
    ours,
    oneSendOf([{ value, headers: Object.fromEntries(names.map(name => [name, value])) }])
  )
  const headersOf = async (client: Client) =>
    Object.entries((await read(client, log, EVERYTHING)).messages[0]![0]!.headers!)
  t.strictSame(
    await headersOf(ours),
    names.map(name => [name, value])
  )
  t.strictSame(
    await headersOf(stock),
    names.map(name => [name, [Reflect.get({}, name), value]])
  )
})

test('a difference: missing header values are accepted, and a wrong type is an error of kafkajs', async t => {
  const missing = [{ headers: null }, { headers: { name: undefined } }, { headers: { name: null } }]
  const wrong = [{ value: 1 }, { value: {} }, { key: 1 }, { headers: { name: 1 } }]
  const sends = [...missing, ...wrong].map(fields => ({ messages: [{ value: 'a', ...fields }] }))
  t.strictSame(await outcomesOf(ours, sends), [...missing.map(() => 1), ...wrong.map(() => 'KafkaJSNonRetriableError')])
  t.strictSame(
    await outcomesOf(stock, sends),
    sends.map(() => 'TypeError')
  )
})

test('a difference: a Uint8Array is stored as bytes, not as text', async t => {
  const writing = oneSendOf([{ value: new Uint8Array([1]) as Buffer }])
  const storedBy = async (client: Client) => (await storedIn((await write(client, writing)).log))[0]![0]!.value
  t.strictSame([await storedBy(ours), await storedBy(stock)], [Buffer.from([1]), Buffer.from('1')])
})

test('a difference: eachMessage divides a large fetch, which gives more batch events', longOnly, async t => {
  const writing = oneSendOf(Array.from({ length: 1000 }, (_, index) => ({ value: String(index) })))
  const { log } = await write(ours, { ...writing, steps: [...writing.steps, ...writing.steps] })
  await assertSame(client => read(client, log, { ...EVERYTHING, handler: 'eachBatch' }))
  const { traces, ...divided } = await read(ours, log, EVERYTHING)
  const { traces: stockTraces, ...whole } = await read(stock, log, EVERYTHING)
  t.strictSame(differences(divided, whole), [])
  t.ok(traces[0]!.length > stockTraces[0]!.length)
})
