// The consumer of `moldau/kafkajs`: where it begins to read, and what makes it join again.
// Runs alone: its brokers stop when the last test of the process has ended.
import tap, { test } from 'tap'
import { startBroker } from '../../harness/brokers.ts'
import { numbers, Stage, spread } from './stage.ts'

const broker = await startBroker()
tap.teardown(() => broker.stop())
tap.afterEach(() => broker.faults.clear())

test('a member commits its first position itself, so the next one skips nothing', async t => {
  const stage = await new Stage(t, broker).create()
  await broker.produce(stage.topic, ['0'])
  const first = await stage.consumer()
  await first.run({ autoCommit: false })
  await first.disconnect()
  await broker.produce(stage.topic, ['1'])
  await stage.member()
  await broker.produce(stage.topic, ['2'])
  t.strictSame(await stage.handledWith(['2']), ['1', '2'])
})

for (const state of ['running', 'stopped']) {
  test(`partitions that are added while the group is ${state} are read from their beginning`, async t => {
    const stage = await new Stage(t, broker).create()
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
