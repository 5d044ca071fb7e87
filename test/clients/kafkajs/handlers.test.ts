// The handlers of a `moldau/kafkajs` consumer: slow, hung, failing, pausing and stopping.
// Runs alone: its brokers stop when the last test of the process has ended.

import type { Consumer, ConsumerRunConfig, EachMessagePayload, KafkaConfig } from 'kafkajs'
import tap, { type Test, test } from 'tap'
import { Latch } from '../../../clients/cluster/waiting.ts'
import { decideRetry } from '../../../clients/kafkajs/consumer/handlers/retries.ts'
import { markHandlers } from '../../../clients/kafkajs/hooks/marked-handlers.ts'
import { KafkaJSNumberOfRetriesExceeded } from '../../../clients/kafkajs/index.ts'
import { handlerRetryOf } from '../../../clients/kafkajs/retry-policy.ts'
import type { ConsumerConfig, ExtendedConsumer } from '../../../clients/kafkajs/types.ts'
import { startBroker } from '../../harness/brokers.ts'
import { eventually, until } from '../../harness/waiting.ts'
import { run as command } from '../commands/command-process.ts'
import { nextEvent, numbers, Stage, sorted, spread } from './stage.ts'

type Crash = { error: Error & { retryCount?: number }; restart: boolean }

const broker = await startBroker()
tap.teardown(() => broker.stop())
tap.afterEach(() => broker.faults.clear())
const retry = { initialRetryTime: 1 }

/** A consumer that will read `count` records, which are spread over the partitions. */
async function backlog(
  t: Test,
  count: number,
  partitions = 1,
  config: Partial<ConsumerConfig> = {},
  client: Partial<KafkaConfig> = {}
) {
  const stage = await new Stage(t, broker, client).create(partitions)
  await broker.produce(stage.topic, spread(numbers(count), partitions))
  const consumer = await stage.consumer({ heartbeatInterval: 20, ...config })
  await consumer.subscribe({ topic: stage.topic, fromBeginning: true })
  /** Each message counts as handled before `action` runs. */
  const run = (action: (value: string, payload: EachMessagePayload) => unknown, more: ConsumerRunConfig = {}) =>
    consumer.run({
      ...more,
      async eachMessage(payload) {
        await stage.eachMessage(payload)
        await action(String(payload.message.value), payload)
      }
    })
  return { stage, consumer, run }
}

const statusOf = (consumer: Consumer) => (consumer as ExtendedConsumer).status()

/** Resolves when a record has failed that often. */
function failureOf(consumer: Consumer, attempts: number) {
  return until(
    () =>
      statusOf(consumer)
        .partitions.map(each => each.failure)
        .find(each => each && each.attempts >= attempts),
    'the failure'
  )
}

test('heartbeats continue while a handler waits, and so do the other partitions', async t => {
  const { stage, consumer, run } = await backlog(t, 2, 2, { maxBufferedBytes: 1 })
  const slow = new Latch()
  await run(value => value === '0' && slow.opened, { partitionsConsumedConcurrently: 2 })
  await stage.handledWith(numbers(2))
  await nextEvent(consumer, 'consumer.heartbeat', 3)
  await broker.produce(stage.topic, spread(['2', '3'], 2))
  t.strictSame(await stage.handledWith(['3']), ['0', '1', '3'])
  slow.open()
  t.strictSame([await stage.handledWith(['2']), stage.joins], [numbers(4), 1])
})

test('a hung handler is reported and gives up its partitions; if it returns, its record is not repeated', async t => {
  const { stage, consumer, run } = await backlog(t, 3, 1, { handlerTimeout: 500, retry })
  const hung = new Latch()
  const crash = nextEvent<Crash>(consumer, 'consumer.crash')
  await run(value => value === '1' && hung.opened)
  t.match(await crash, { restart: false, error: { message: /offset 1 .* handlerTimeout of 500 ms/ } })
  t.strictSame([await stage.memberCount(), await stage.committed()], [0, ['1']])
  hung.open()
  t.strictSame(await stage.handledWith(['2']), numbers(3))
})

test('a member rejoins in a rebalance that its handler outlasts', async t => {
  const { stage, consumer, run } = await backlog(t, 1, 1, { rebalanceTimeout: 200 })
  const slow = new Latch()
  await run(() => slow.opened)
  await stage.handledWith(['0'])
  await Promise.all([nextEvent(consumer, 'consumer.group_join'), stage.consumer().then(each => each.run(stage))])
  t.equal(await stage.memberCount(), 2)
  slow.open()
})

test('heartbeat() rejects during a rebalance, which commits the resolved offsets and is no crash', async t => {
  const { stage, consumer } = await backlog(t, 2, 1, { retry: { retries: 0 } })
  consumer.on('consumer.crash', () => t.fail('crashed'))
  await consumer.run({
    async eachBatch({ batch, resolveOffset, heartbeat }) {
      await stage.eachMessage({ message: batch.messages[0] } as EachMessagePayload)
      resolveOffset(batch.firstOffset()!)
      while (batch.firstOffset() === '0') await stage.memberCount().then(heartbeat)
    }
  })
  await stage.handledWith(['0'])
  await (await stage.consumer()).run(stage)
  t.strictSame(await stage.handledWith(['1']), numbers(2))
})

test('a commit during a stop is stored, and one after it is rejected', async t => {
  const { stage, consumer, run } = await backlog(t, 1)
  const commit = () => consumer.commitOffsets([{ topic: stage.topic, partition: 0, offset: '1' }])
  await run(() => nextEvent(consumer, 'consumer.heartbeat', 2).then(commit), { autoCommit: false })
  await stage.handledWith(['0'])
  await consumer.disconnect()
  t.strictSame(await stage.committed(), ['1'])
  await t.rejects(commit())
})

for (const [isAwaited, committed] of [
  [true, '1'],
  [false, '2']
] as const) {
  test(`disconnect() in a handler, awaited: ${isAwaited}`, async t => {
    const { stage, consumer, run } = await backlog(t, 3, 1, { rebalanceTimeout: 1_000_000 })
    const disconnected = nextEvent(consumer, 'consumer.disconnect')
    await run(async value => {
      if (value !== '1') return
      const done = consumer.disconnect()
      await (isAwaited ? done : nextEvent(consumer, 'consumer.heartbeat', 2))
    })
    await disconnected
    t.strictSame([stage.handled, await stage.committed(), await stage.memberCount()], [numbers(2), [committed], 0])
  })
}

test('pause(), resume() and seek() open no connection', async t => {
  const { stage, consumer, run } = await backlog(t, 6, 2)
  await run((_, { pause }) => void nextEvent(consumer, 'consumer.heartbeat').then(pause()))
  await stage.handledWith(['0'])
  const { connections } = stage
  await stage.handledWith(numbers(6))
  consumer.seek({ topic: stage.topic, partition: 1, offset: '2' })
  await stage.until(() => stage.handled.length === 7)
  t.strictSame([stage.handled.at(-1), stage.connections], ['5', connections])
})

test('a paused partition does not keep the memory that another one needs', async t => {
  const { stage, run } = await backlog(t, 4, 2, { maxBufferedBytes: 1 })
  await run((value, { pause }) => value === '0' && pause())
  await stage.handledWith(['0'])
  await broker.produce(stage.topic, spread(['5'], 2))
  t.strictSame(await stage.handledWith(['5']), ['0', '1', '3', '5'])
})

test("a handler is retried five times, whatever the client's retries, and gets an unmodified message", async t => {
  const client = { retry: { ...retry, retries: 100, restartOnFailure: async () => false } }
  const { stage, consumer, run } = await backlog(t, 1, 1, { maxWaitTimeInMs: 10 }, client)
  const crash = nextEvent<Crash>(consumer, 'consumer.crash')
  await run((_, { message }) => Promise.reject(new Error(String(message.value!.fill('x')))))
  t.match((await crash).error, { name: 'KafkaJSNumberOfRetriesExceeded', retryCount: 5 })
  t.strictSame(stage.handled, Array(6).fill('0'))
})

test('the pause before a retry holds up neither another partition nor disconnect()', async t => {
  const { stage, consumer, run } = await backlog(t, 1, 2, { retry: { initialRetryTime: 1e6, maxRetryTime: 1e6 } })
  await run(value => value === '0' && Promise.reject(new Error('failed')))
  await stage.handledWith(['0'])
  await broker.produce(stage.topic, spread(['1'], 2))
  await stage.handledWith(['1'])
  await consumer.disconnect()
  t.strictSame(await stage.committed(), ['-1', '1'])
})

for (const handler of ['eachMessage', 'eachBatch']) {
  test(`${handler}: only the record that keeps failing goes to the dead-letter topic`, async t => {
    const deadLetter = { topic: `dead-${handler}`, attempts: 3 }
    const { stage, consumer } = await backlog(t, 4, 1, { deadLetter, retry })
    const handle = async (messages: EachMessagePayload['message'][]): Promise<void> => {
      const bad = messages.find(each => each.offset === '1')
      if (bad) bad.value = null
      if (bad) throw new SyntaxError('no JSON')
      for (const message of messages) await stage.eachMessage({ message } as EachMessagePayload)
    }
    await consumer.run(
      handler === 'eachBatch'
        ? { eachBatch: each => handle(each.batch.messages) }
        : { eachMessage: each => handle([each.message]) }
    )
    t.strictSame(await stage.handledWith(['3']), ['0', '2', '3'])
    const reader = await stage.consumer({ groupId: deadLetter.topic })
    await reader.subscribe({ topic: deadLetter.topic, fromBeginning: true })
    const { message } = await new Promise<EachMessagePayload>(resolve =>
      reader.run({ eachMessage: async each => resolve(each) })
    )
    const facts = ['topic', 'offset', 'delivery.count', 'message'].map(name => message.headers![`__dlq.errors.${name}`])
    t.strictSame([message.value, ...facts].map(String), ['1', stage.topic, '1', '3', 'no JSON'])
    t.equal((await broker.records(deadLetter.topic)).length, 1)
  })
}

test('a record that cannot be written to the dead-letter topic is not skipped, and holds up only its partition', async t => {
  const { stage, consumer, run } = await backlog(t, 6, 2, { deadLetter: { topic: 'not a name', attempts: 1 } })
  await run(value => value === '2' && Promise.reject(new Error('failed')))
  await stage.handledWith(['5'])
  const failure = await failureOf(consumer, 2)
  t.match(failure.error.message, /Offset 1 .* was not written to the dead-letter topic/)
  await consumer.disconnect()
  t.strictSame([stage.handled.includes('4'), stage.joins, await stage.committed()], [false, 1, ['1', '3']])
})

for (const groupProtocol of ['classic', 'consumer'] as const) {
  test(`${groupProtocol}: a TypeError in a batch holds up only its record, which status() and the broker name`, async t => {
    const { stage, consumer } = await backlog(t, 40, 2, { groupProtocol, retry: { ...retry, maxRetryTime: 20 } })
    consumer.on('consumer.crash', () => t.fail('crashed'))
    const error = new TypeError('fetch failed', { cause: new Error('read ECONNRESET') })
    let isDown = true
    await consumer.run({
      async eachBatch({ batch: { messages } }) {
        if (isDown && messages.some(each => String(each.value) === '26')) throw error
        for (const message of messages) await stage.eachMessage({ message } as EachMessagePayload)
      }
    })
    t.match(await failureOf(consumer, 10), { offset: '13', error })
    await stage.handledWith(['24', '39'])
    t.ok(stage.logs.some(each => each.stack === error.stack))
    const describe = async () => (await command(broker, ['group', 'describe', stage.topic])).out.toString()
    const described = await eventually(describe, each => each.includes('keeps failing'))
    t.match(described, /-0 at offset 13: .* last with "fetch failed: read ECONNRESET"; 7 records wait\n.*--to 14\n/)
    isDown = false
    t.strictSame(sorted(await stage.handledWith(['38'])), numbers(40))
    await eventually(describe, each => !each.includes('keeps failing'))
    t.strictSame(
      statusOf(consumer).partitions.map(each => each.failure),
      [null, null]
    )
  })
}

test('an error that is not retriable ends the consumer, unless it goes back to a passing fault', async t => {
  const { consumer, run } = await backlog(t, 1, 1, { retry })
  const crash = nextEvent<Crash>(consumer, 'consumer.crash')
  const errors = [
    new KafkaJSNumberOfRetriesExceeded(new Error('no leader'), { retryCount: 5, retryTime: 1 } as never),
    Object.assign(new Error('fatal'), { retriable: false })
  ]
  await run(() => Promise.reject(errors.shift()))
  t.match(await crash, { restart: false, error: { message: 'fatal' } })
})

test('an error that the logger cannot write is retried like any other', async t => {
  const logged: string[] = []
  const logCreator = () => (entry: object) => void logged.push(JSON.stringify(entry))
  const { stage, run } = await backlog(t, 2, 1, { retry }, { logCreator })
  const errors = [Object.assign(new Error('no customer'), { id: 17n })]
  await run(() => errors.length > 0 && Promise.reject(errors.pop()))
  t.strictSame(await stage.handledWith(['1']), ['0', '0', '1'])
  t.match(logged.join(), /Error when calling eachMessage.*no customer/)
})

test('a handler that resolves nothing of a halved batch gets the whole batch again', async t => {
  const { consumer } = await backlog(t, 8, 1, { retry })
  const sizes: number[] = []
  await consumer.run({
    eachBatchAutoResolve: false,
    async eachBatch({ batch, resolveOffset }) {
      if (sizes.push(batch.messages.length) <= 2) throw new Error('failed')
      if (batch.messages.length === 8) resolveOffset(batch.lastOffset())
    }
  })
  await until(() => sizes.length >= 4, 'the fourth call')
  t.strictSame(sizes, [8, 8, 4, 8])
})

test('a call that returns without progress uses none of the attempts before a dead letter', async t => {
  const deadLetter = { topic: 'dead-after-waiting', attempts: 3 }
  const { stage, consumer } = await backlog(t, 1, 1, { deadLetter, retry })
  let calls = 0
  await consumer.run({
    eachBatchAutoResolve: false,
    async eachBatch() {
      if (++calls !== 2) throw new Error('failed')
    }
  })
  await broker.caughtUp(stage.topic)
  t.equal(calls, 4)
})

test('after a restart, a handler that has resolved offsets may still pause and leave its batch', async t => {
  const { stage, consumer } = await backlog(t, 4, 1, { retry: { ...retry, retries: 0 } })
  const ended = nextEvent(consumer, 'consumer.end_batch_process')
  await consumer.run({
    async eachBatch({ batch, resolveOffset, pause }) {
      if (batch.firstOffset() !== '0') return void pause()
      resolveOffset('0')
      throw new Error('failed')
    }
  })
  await ended
  await consumer.disconnect()
  t.strictSame(await stage.committed(), ['1'])
})

test('a seek does not wait for the next attempt of a failed record', async t => {
  const { stage, consumer, run } = await backlog(t, 2, 1, { retry: { initialRetryTime: 1e6, maxRetryTime: 1e6 } })
  await run(value => value === '0' && Promise.reject(new Error('failed')))
  await failureOf(consumer, 1)
  consumer.seek({ topic: stage.topic, partition: 0, offset: '1' })
  t.strictSame(await stage.handledWith(['1']), numbers(2))
})

test('by default, a record waits as long as a job does, but at most 30 s if it has no last attempt', async t => {
  const handlerRetry = { ...handlerRetryOf({ initialRetryTime: 1, retries: 1 }, undefined), setsPauses: false }
  t.capture(Math, 'random', () => 0)
  const pausesWith = (deadLetter?: { topic: string; attempts: number }) =>
    [1, 2, 3, 4, 5].map(attempts => {
      const failed = {
        error: new SyntaxError('no JSON'),
        attempts,
        records: 1,
        isRepeated: false,
        hasTransactions: false
      }
      const decision = decideRetry(failed, { handlerRetry, deadLetter })
      return decision.action === 'retry' ? decision.pauseMs / 1000 : decision.action
    })
  t.strictSame(pausesWith(), [1, 6, 30, 30, 30])
  t.strictSame(pausesWith({ topic: 'failed', attempts: 5 }), [1, 6, 36, 216, 'dead-letter'])
})

test('the automatic commit at a stop does not replace a commit of the application', async t => {
  const { stage, consumer, run } = await backlog(t, 3)
  const disconnected = nextEvent(consumer, 'consumer.disconnect')
  await run(async () => {
    await consumer.commitOffsets([{ topic: stage.topic, partition: 0, offset: '1' }])
    await consumer.disconnect()
  })
  await disconnected
  t.strictSame(await stage.committed(), ['1'])
})

test('a handler that has lost its partition cannot commit, and its heartbeat() is harmless once it has returned', async t => {
  const { stage, consumer, run } = await backlog(t, 2, 2, { rebalanceTimeout: 200 })
  const { topic } = stage
  const slow = new Latch()
  const heartbeats: (() => Promise<void>)[] = []
  await run((_, { heartbeat }) => heartbeats.push(heartbeat) && slow.opened, { partitionsConsumedConcurrently: 2 })
  await stage.handledWith(numbers(2))
  const joined = nextEvent<{ memberAssignment: Record<string, number[]> }>(consumer, 'consumer.group_join')
  await (await stage.consumer()).run(stage)
  const partition = 1 - (await joined).memberAssignment[topic]![0]!
  await t.rejects(consumer.commitOffsets([{ topic, partition, offset: '0' }]), /generation/)
  slow.open()
  await nextEvent(consumer, 'consumer.end_batch_process', 2)
  await t.resolves(heartbeats[0]!())
})

test('the deletion of a topic during its handler does not hold up the group', async t => {
  const { stage, consumer, run } = await backlog(t, 1, 1, { retry: { retries: 1000 } })
  const joined = nextEvent<{ memberAssignment: object }>(consumer, 'consumer.group_join', 2)
  await run(() => stage.admin.deleteTopics({ topics: [stage.topic] }))
  t.strictSame((await joined).memberAssignment, {})
})

test('the deferred commit of a backlog is made while a handler waits', async t => {
  const { stage, consumer, run } = await backlog(t, 1000)
  for (const from of [1000, 2000, 3000]) await broker.produce(stage.topic, spread(numbers(1000, from)))
  const slow = new Latch()
  await run(value => value === '2000' && slow.opened)
  await stage.until(() => stage.handled.length > 2000)
  while (Number(await stage.committed()) < 2000) await nextEvent(consumer, 'consumer.heartbeat')
  t.strictSame(await stage.committed(), ['2000'])
  slow.open()
})

test('finished records are committed while a later one of their batch is handled', async t => {
  const { stage, consumer, run } = await backlog(t, 5)
  const slow = new Latch()
  await run(value => value === '3' && slow.opened)
  await stage.handledWith(['3'])
  while (Number(await stage.committed()) < 3) await nextEvent(consumer, 'consumer.heartbeat')
  t.strictSame(await stage.committed(), ['3'])
  slow.open()
})

test('a consumer whose partitions are paused still emits fetch events', async t => {
  const { stage, consumer, run } = await backlog(t, 1, 1, { maxWaitTimeInMs: 10 })
  await run((_, { pause }) => pause())
  await stage.handledWith(['0'])
  await t.resolves(nextEvent(consumer, 'consumer.fetch', 3))
})

test('a member that is removed for an offset reset continues at the committed offset, also after a slow handler', async t => {
  const { stage, consumer, run } = await backlog(t, 3, 1, { rebalanceTimeout: 200, sessionTimeout: 1_000_000 })
  const slow = new Latch()
  await run(value => value === '1' && slow.opened)
  await stage.handledWith(['1'])
  for (const api of ['Heartbeat', 'OffsetCommit'] as const) broker.faults.fail(api, 'UNKNOWN_MEMBER_ID')
  await nextEvent(consumer, 'consumer.group_join')
  slow.open()
  await stage.handledWith(['2'])
  t.strictSame(stage.handled, ['0', '1', '0', '1', '2'])
})

test('a handler can await disconnect() although a tracer listens to its promise', async t => {
  const { consumer, run } = await backlog(t, 1, 1, { rebalanceTimeout: 1_000_000 })
  const untraced = consumer.run
  consumer.run = config =>
    untraced({
      eachMessage(payload) {
        const handled = config!.eachMessage!(payload)
        void handled.then(() => t.pass('the handler has returned'))
        return handled
      }
    })
  markHandlers(consumer)
  await Promise.all([nextEvent(consumer, 'consumer.end_batch_process'), run(() => consumer.disconnect())])
})

test('with maxBatchRecords, no partition waits for its turn with decoded messages', async t => {
  const stage = await new Stage(t, broker).create(3)
  await (await stage.producer()).put(numbers(36), 3)
  const consumer = await stage.consumer({ maxBatchRecords: 3 })
  await consumer.subscribe({ topic: stage.topic, fromBeginning: true })
  const turns: number[] = []
  await consumer.run({ eachBatch: async ({ batch }) => void turns.push(batch.partition) })
  await broker.caughtUp(stage.topic)
  t.strictSame(
    turns,
    [...new Set(turns)].flatMap(partition => Array(4).fill(partition))
  )
})

for (const [groupProtocol, api, error] of [
  ['classic', 'SyncGroup', 'REBALANCE_IN_PROGRESS'],
  ['consumer', 'ConsumerGroupHeartbeat', 'FENCED_MEMBER_EPOCH']
] as const) {
  test(`${groupProtocol}: a join that keeps failing is logged once`, async t => {
    const { stage, run } = await backlog(t, 1, 1, { groupProtocol })
    broker.faults.fail(api, error, { times: 11 })
    await run(() => {})
    const warnings = stage.logs.filter(each => each.message.startsWith('Joining the group keeps failing'))
    t.strictSame(
      warnings.map(each => [each.groupId, each.type]),
      [[stage.topic, error]]
    )
  })
}

test('a topic can be named like a property of every object', async t => {
  const stage = new Stage(t, broker)
  const topics = ['__proto__', 'constructor']
  const producer = await stage.producer()
  for (const topic of topics) {
    await stage.create(1, topic)
    await producer.send({ topic, messages: [{ value: topic }] })
  }
  for (const groupProtocol of ['classic', 'consumer'] as const) {
    const groupId = `names-${groupProtocol}`
    const consumer = stage.kafka.consumer({ groupId, groupProtocol })
    t.teardown(() => consumer.disconnect())
    await consumer.subscribe({ topics, fromBeginning: true })
    await consumer.run({ eachMessage: stage.eachMessage })
    await broker.caughtUp(groupId)
    t.strictSame(stage.handled.splice(0).sort(), topics, groupProtocol)
    for (const topic of topics) {
      const selection = [{ topic, partitions: [0] }]
      consumer.pause(selection)
      t.strictSame(consumer.paused(), selection)
      consumer.seek({ topic, partition: 0, offset: '0' })
      consumer.resume(selection)
      await stage.handledWith([topic])
      await consumer.commitOffsets([{ topic, partition: 0, offset: '1' }])
    }
    await consumer.disconnect()
    stage.handled.length = 0
    const offsets = await stage.admin.fetchOffsets({ groupId, topics })
    t.strictSame(
      offsets.map(each => [each.topic, each.partitions[0]!.offset]).sort(),
      topics.map(topic => [topic, '1'])
    )
  }
})
