// The consumer of `moldau/kafkajs`: where it begins to read, and what makes it join again.
// Runs alone: its brokers stop when the last test of the process has ended.

import type { Socket } from 'node:net'
import plain from 'kafkajs'
import tap, { test } from 'tap'
import { decodeRequest, parseRequestHeader } from '../../../protocol/frame.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { heartbeat } from '../../../protocol/messages/heartbeat.ts'
import { startBroker } from '../../harness/brokers.ts'
import { eventually } from '../../harness/waiting.ts'
import { nextEvent, numbers, Stage, spread } from './stage.ts'

const broker = await startBroker()
tap.teardown(() => broker.stop())
tap.afterEach(() => broker.faults.clear())

/** Behaves like Apache Kafka, so that only the client decides where a group starts. */
const standard = await startBroker({ settings: { 'moldau.kafkajs.workarounds.enable': false } })
tap.teardown(() => standard.stop())

for (const [autoCommit, config, expected] of [
  [true, {}, ['1', '2']],
  [false, {}, ['1', '2']],
  [false, { commitInitialOffsets: false }, ['2']],
  [false, { commitInitialOffsets: true }, ['1', '2']]
] as const) {
  test(`after a restart with autoCommit ${autoCommit} and ${JSON.stringify(config)}, the group reads ${expected}`, async t => {
    const stage = await new Stage(t, standard).create()
    await standard.produce(stage.topic, ['0'])
    const first = await stage.consumer(config)
    await first.run({ autoCommit })
    await first.disconnect()
    await standard.produce(stage.topic, ['1'])
    await stage.member()
    await standard.produce(stage.topic, ['2'])
    t.strictSame(await stage.handledWith(['2']), expected)
  })
}

for (const [handler, expected] of [
  ['returns', ['-1', '-1']],
  ['fails', ['2', '2']],
  ['commits', ['3', '2']]
] as const) {
  test(`without autoCommit, a stop leaves the offsets ${expected} if the handler ${handler}`, async t => {
    const stage = await new Stage(t, standard).create(2)
    const { topic } = stage
    await standard.produce(topic, spread(numbers(4), 2))
    const consumer = await stage.consumer()
    await consumer.run({
      autoCommit: false,
      async eachMessage(payload) {
        await stage.eachMessage(payload)
        if (handler === 'fails') throw new Error('the database is down')
        if (handler === 'commits') await consumer.commitOffsets([{ topic, partition: 0, offset: '3' }])
      }
    })
    t.strictSame(await stage.committed(), ['2', '2'])
    await standard.produce(topic, spread(['4'], 2))
    await stage.handledWith(['4'])
    await consumer.disconnect()
    t.strictSame(await stage.committed(), expected)
  })
}

for (const [fromBeginning, expected] of [
  [false, ['1', '2']],
  [true, ['0', '1', '2']]
] as const) {
  test(`with fromBeginning ${fromBeginning} and a start that the broker has inferred, a member reads ${expected}`, async t => {
    const stage = await new Stage(t, broker).create(2)
    const { topic } = stage
    await broker.produce(topic, spread(['0']))
    const first = await stage.member({ commitInitialOffsets: false })
    await first.commitOffsets([{ topic, partition: 1, offset: '0' }])
    await first.disconnect()
    await broker.produce(topic, spread(['1']))
    const second = await stage.consumer()
    await second.subscribe({ topic, fromBeginning })
    await second.run(stage)
    await broker.produce(topic, spread(['2']))
    t.strictSame(await stage.handledWith(['2']), expected)
  })
}

test('a new group skips nothing while it waits for the offsets of a transaction that is then aborted', async t => {
  const stage = await new Stage(t, standard).create()
  const { topic } = stage
  const transaction = await (await new Stage(t, standard).producer({ transactionalId: topic })).transaction()
  const topics = [{ topic, partitions: [{ partition: 0, offset: '0' }] }]
  await transaction.sendOffsets({ consumerGroupId: topic, topics })
  const askedAgain = new Promise(resolve => stage.atNext('OffsetFetch', () => stage.atNext('OffsetFetch', resolve)))
  const member = stage.member()
  await askedAgain
  await standard.produce(topic, ['0'])
  await transaction.abort()
  await member
  await standard.produce(topic, ['1'])
  t.strictSame(await stage.handledWith(['1']), ['0', '1'])
})

test('maxBytes bounds a batch although several responses are buffered', async t => {
  const stage = await new Stage(t, broker).create()
  const { topic } = stage
  for (const each of numbers(8)) await broker.produce(topic, [each.padEnd(1000)])
  const consumer = await stage.consumer({ maxBytes: 2500 })
  const prefetched = nextEvent(consumer, 'consumer.fetch', 4)
  const sizes: number[] = []
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({
    async eachBatch({ batch }) {
      await prefetched
      sizes.push(batch.messages.length)
    }
  })
  await broker.caughtUp(topic)
  t.strictSame(sizes, [2, 2, 2, 2])
})

test('an idle consumer lets its fetches and heartbeats wait, and a seek interrupts the fetch', async t => {
  const stage = await new Stage(t, broker).create()
  const { topic } = stage
  const nextWait = (api: typeof fetch | typeof heartbeat) =>
    new Promise<{ waitMs: number; socket: Socket }>(resolve =>
      stage.atNext(api.name as 'Fetch', (socket, bytes) => {
        const frame = bytes.subarray(4)
        const { apiVersion, position } = parseRequestHeader(frame)
        resolve({ waitMs: decodeRequest(api, apiVersion, frame, position).maxWaitMs, socket })
      })
    )
  await broker.produce(topic, ['0'])
  const consumer = await stage.member()
  const fetched = await nextWait(fetch)
  consumer.seek({ topic, partition: 0, offset: '0' })
  await stage.handledWith(['0'])
  t.strictSame([fetched.waitMs, fetched.socket.destroyed], [5000, true])
  const held = await eventually(
    () => nextWait(heartbeat),
    each => each.waitMs > 1
  )
  t.equal(held.waitMs, 2500)
})

test('subscribe() waits for a topic that is being created', async t => {
  const stage = await new Stage(t, broker).create()
  broker.faults.fail('Metadata', 'UNKNOWN_TOPIC_OR_PARTITION', { topic: stage.topic, times: 3 })
  await t.resolves(stage.consumer())
})

test('a dead letter is compressed only if it is too large otherwise', async t => {
  const stage = await new Stage(t, broker).create()
  const topic = `${stage.topic}-failed`
  await stage.admin.createTopics({ topics: [{ topic, configEntries: [{ name: 'max.message.bytes', value: '1000' }] }] })
  const consumer = await stage.consumer({ deadLetter: { topic, attempts: 1 } })
  const firstRequest = new Promise<Buffer>(resolve => stage.atNext('Produce', (_, bytes) => resolve(bytes)))
  await consumer.run({ eachMessage: () => Promise.reject(new Error('invalid')) })
  await broker.produce(stage.topic, ['a'.repeat(100), 'b'.repeat(5000)])
  await broker.caughtUp(stage.topic)
  t.ok((await firstRequest).includes('a'.repeat(100)))
  t.equal((await broker.records(topic)).length, 2)
})

async function retentionOf({ admin }: Stage, name: string): Promise<string | undefined> {
  const asked = { type: plain.ConfigResourceTypes.TOPIC, name, configNames: ['retention.ms'] }
  const { resources } = await admin.describeConfigs({ resources: [asked], includeSynonyms: false })
  return resources[0]?.configEntries[0]?.configValue
}

test('a new dead-letter topic keeps records as long as every topic of the consumer', async t => {
  const stage = await new Stage(t, broker).create()
  const [topic, kept] = ['failed', 'kept'].map(each => `${stage.topic}-${each}`) as [string, string]
  const configEntries = [{ name: 'retention.ms', value: '31536000000' }]
  await stage.admin.createTopics({ topics: [{ topic: kept, configEntries }] })
  const consumer = await stage.consumer({ deadLetter: { topic, attempts: 1 } })
  await consumer.subscribe({ topic: kept })
  await consumer.run({ eachMessage: () => Promise.reject(new Error('invalid')) })
  await broker.produce(stage.topic, ['a'])
  await broker.caughtUp(stage.topic)
  t.equal(await retentionOf(stage, topic), '31536000000')
})

test('a new dead-letter topic keeps records without a limit if the consumer may not read settings', async t => {
  const stage = await new Stage(t, broker).create()
  const topic = `${stage.topic}-failed`
  const consumer = await stage.consumer({ deadLetter: { topic, attempts: 1 } })
  await consumer.run({ eachMessage: () => Promise.reject(new Error('invalid')) })
  broker.faults.fail('DescribeConfigs', 'TOPIC_AUTHORIZATION_FAILED', { times: 2 })
  await broker.produce(stage.topic, ['a'])
  await broker.caughtUp(stage.topic)
  t.equal(await retentionOf(stage, topic), '-1')
})

test("a new dead-letter topic does not get limits below the cluster's defaults", async t => {
  const stage = await new Stage(t, broker).create()
  const topic = `${stage.topic}-failed`
  const configNames = ['max.message.bytes', 'retention.bytes', 'retention.ms']
  const type = plain.ConfigResourceTypes.TOPIC
  const configEntries = configNames.map(name => ({ name, value: '500000' }))
  await stage.admin.alterConfigs({ validateOnly: false, resources: [{ type, name: stage.topic, configEntries }] })
  const consumer = await stage.consumer({ deadLetter: { topic, attempts: 1 } })
  await consumer.run({ eachMessage: () => Promise.reject(new Error('invalid')) })
  await broker.produce(stage.topic, ['a'])
  await broker.caughtUp(stage.topic)
  const asked = { resources: [{ type, name: topic, configNames }], includeSynonyms: false }
  const { resources } = await stage.admin.describeConfigs(asked)
  t.strictSame(resources[0]?.configEntries.map(each => `${each.configName}=${each.configValue}`).sort(), [
    'max.message.bytes=1048588',
    'retention.bytes=-1',
    'retention.ms=604800000'
  ])
})

test('an assigner can use the brokers of its cluster', async t => {
  const stage = await new Stage(t, broker).create()
  const { topic } = stage
  let ends: unknown
  const byLag: plain.PartitionAssigner = context => {
    const usual = plain.PartitionAssigners.roundRobin(context)
    const assign: typeof usual.assign = async group => {
      ends = await context.cluster.fetchTopicsOffset([{ topic, partitions: [{ partition: 0 }], fromBeginning: false }])
      return await usual.assign(group)
    }
    return { ...usual, assign }
  }
  await broker.produce(topic, numbers(2))
  await stage.member({ partitionAssigners: [byLag] })
  t.strictSame(ends, [{ topic, partitions: [{ partition: 0, offset: '2' }] }])
})

test('a commit for only the first partition does not make the group read old records of the others', async t => {
  const stage = await new Stage(t, standard).create(2)
  const { topic } = stage
  await standard.produce(topic, spread(numbers(2), 2))
  await stage.admin.setOffsets({ groupId: topic, topic, partitions: [{ partition: 0, offset: '1' }] })
  await stage.member()
  await standard.produce(topic, spread(['3'], 2))
  t.strictSame(await stage.handledWith(['3']), ['3'])
})

test('a seek to -1 goes to the end, also without autoCommit', async t => {
  const stage = await new Stage(t, broker).create()
  const { topic } = stage
  await broker.produce(topic, ['0'])
  const consumer = await stage.consumer()
  await consumer.subscribe({ topic, fromBeginning: true })
  const started = consumer.run({ autoCommit: false, eachMessage: stage.eachMessage })
  consumer.seek({ topic, partition: 0, offset: '-1' })
  await started
  await broker.produce(topic, ['1'])
  t.strictSame(await stage.handledWith(['1']), ['1'])
})

test('a pattern follows new topics unless that is turned off, and reads them from their beginning', async t => {
  const stage = await new Stage(t, standard).create()
  const later = `${stage.topic}-later`
  const topics = [new RegExp(`^${later}`, 'g')]
  const assigned: string[] = []
  const fixed = await stage.consumer({ groupId: 'fixed', followNewTopics: false })
  fixed.on('consumer.group_join', ({ payload }) => assigned.push(...Object.keys(payload.memberAssignment)))
  const following = await Promise.all([0, 1].map(() => stage.consumer()))
  await Promise.all([fixed, ...following].map(each => each.subscribe({ topics }).then(() => each.run(stage))))
  await stage.create(4, later)
  await standard.produce(later, spread(numbers(4), 4))
  t.strictSame([await stage.handledWith(numbers(4)), assigned], [numbers(4), [stage.topic]])
})

test('a batch that is damaged in transit is reported, and fetched again after the restart', async t => {
  const stage = await new Stage(t, broker).create()
  const consumer = await stage.consumer()
  await consumer.subscribe({ topic: stage.topic, fromBeginning: true })
  await broker.produce(stage.topic, ['123456789'])
  stage.atNext('Fetch', socket =>
    socket.prependOnceListener('data', (data: Buffer) => data.write('0', data.indexOf('123456789')))
  )
  const crash = nextEvent<{ error: Error }>(consumer, 'consumer.crash')
  await consumer.run(stage)
  t.match((await crash).error.message, /offset 0 .* is corrupt/)
  t.strictSame(await stage.handledWith(['123456789']), ['123456789'])
})

test('an idle consumer of many partitions gets small fetch responses', async t => {
  const stage = await new Stage(t, broker).create(20)
  const consumer = await stage.member({ maxWaitTimeInMs: 10 })
  let size = Number.NaN
  consumer.on('consumer.network.request', ({ payload }) => {
    if (payload.apiName === 'Fetch') size = payload.size
  })
  await nextEvent(consumer, 'consumer.fetch', 3)
  t.ok(size < 30, `${size} bytes`)
})

for (const [state, brokers] of [
  ['running', standard],
  ['stopped', broker]
] as const) {
  test(`partitions that are added while the group is ${state} are read from their beginning`, async t => {
    const stage = await new Stage(t, brokers).create()
    const first = await stage.member()
    if (state === 'stopped') await first.disconnect()
    await stage.admin.createPartitions({ topicPartitions: [{ topic: stage.topic, count: 3 }] })
    await (await stage.producer()).put(numbers(3), 3)
    if (state === 'stopped') await stage.member()
    t.strictSame(await stage.handledWith(numbers(3)), numbers(3))
  })
}

test('after a deletion the group reads what is left, and reports what it has missed', async t => {
  const stage = await new Stage(t, broker).create()
  const { topic } = stage
  await (await stage.member()).disconnect()
  await broker.produce(topic, numbers(5))
  await stage.admin.fetchTopicOffsets(topic)
  await stage.admin.deleteTopicRecords({ topic, partitions: [{ partition: 0, offset: '3' }] })
  await stage.member()
  t.strictSame(await stage.handledWith(['4']), ['3', '4'])
  t.strictSame(
    stage.logs.flatMap(each => each.skipped ?? []),
    [3]
  )
})

test('a moved leader or coordinator and a replica that lags cause no join and no reset', async t => {
  const stage = await new Stage(t, broker).create()
  await stage.member()
  broker.faults.fail('Fetch', 'NOT_LEADER_OR_FOLLOWER')
  broker.faults.fail('Fetch', 'OFFSET_OUT_OF_RANGE')
  broker.faults.fail('OffsetCommit', 'NOT_COORDINATOR')
  for (const each of numbers(2)) {
    await broker.produce(stage.topic, [each])
    await stage.handledWith([each])
  }
  t.strictSame([stage.handled, stage.joins], [numbers(2), 1])
})

test('a seek and a rebalance do not wait for a long poll', async t => {
  const stage = await new Stage(t, broker).create(2)
  await broker.produce(stage.topic, spread(['0']))
  const first = await stage.member({ maxWaitTimeInMs: 1_000_000 })
  first.seek({ topic: stage.topic, partition: 0, offset: '-2' })
  t.strictSame(await stage.handledWith(['0']), ['0'])
  await stage.member()
  t.equal((await first.describeGroup()).members.length, 2)
})

test('a join whose response is lost leaves no second member', async t => {
  const stage = await new Stage(t, broker).create()
  stage.atNext('JoinGroup', () => stage.loseResponse('JoinGroup'))
  const member = await stage.member({ sessionTimeout: 1_000_000, rebalanceTimeout: 1_000_000 })
  t.equal((await member.describeGroup()).members.length, 1)
})

test('a consumer that is stopped while it joins leaves the group', async t => {
  const stage = await new Stage(t, broker).create()
  const consumer = await stage.consumer()
  const stopped = new Promise(resolve => stage.atNext('JoinGroup', () => resolve(consumer.disconnect())))
  await Promise.all([consumer.run(stage), stopped])
  t.strictSame((await stage.admin.describeGroups([stage.topic])).groups[0]?.members, [])
})

test('a consumer that fails while it stops is not restarted', async t => {
  const stage = await new Stage(t, broker).create()
  const consumer = await stage.consumer({ retry: { retries: 0 } })
  const restarts = new Promise(resolve => consumer.on('consumer.crash', ({ payload }) => resolve(payload.restart)))
  await consumer.subscribe({ topic: stage.topic, fromBeginning: true })
  await consumer.run({
    async eachMessage() {
      void consumer.disconnect()
      throw new Error('the database is closed')
    }
  })
  await broker.produce(stage.topic, ['0'])
  t.equal(await restarts, false)
})

test('an offset in a transaction also stores where the other partitions have started', async t => {
  const stage = await new Stage(t, standard).create(2)
  const { topic } = stage
  const transaction = await (await stage.producer({ transactionalId: topic })).transaction()
  const consumer = await stage.consumer()
  await consumer.run({
    autoCommit: false,
    async eachMessage(payload) {
      await transaction.sendOffsets({
        consumerGroupId: topic,
        topics: [{ topic, partitions: [{ partition: 0, offset: '1' }] }]
      })
      await transaction.commit()
      await stage.eachMessage(payload)
    }
  })
  await standard.produce(topic, spread(['0']))
  await stage.handledWith(['0'])
  await consumer.disconnect()
  t.equal((await stage.committed())[1], '0')
})

test('a subscribe() that is not awaited starts at the end too', async t => {
  const stage = await new Stage(t, standard).create()
  await stage.create(1, 'second')
  await standard.produce('second', spread(['0']))
  const consumer = await stage.consumer()
  await Promise.all([consumer.subscribe({ topic: 'second' }), consumer.run(stage)])
  await standard.produce('second', spread(['1']))
  t.strictSame(await stage.handledWith(['1']), ['1'])
})

test('disconnect() does not wait for a broker that run() cannot reach', async t => {
  const stage = new Stage(t, broker)
  stage.silent.add(broker.port)
  const consumer = stage.kafka.consumer({ groupId: stage.topic })
  await t.resolves(Promise.all([consumer.run(stage), consumer.disconnect()]))
})

test('a seek between two generations applies in the next one', async t => {
  const stage = await new Stage(t, broker).create()
  await broker.produce(stage.topic, ['0'])
  const consumer = await stage.member()
  consumer.on('consumer.rebalancing', () => consumer.seek({ topic: stage.topic, partition: 0, offset: '0' }))
  broker.faults.fail('Heartbeat', 'REBALANCE_IN_PROGRESS')
  t.strictSame(await stage.handledWith(['0']), ['0'])
})
