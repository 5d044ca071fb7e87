// Share groups, their dead letters, and the lag of groups, for records that are only in the store.
import { type Test, test } from 'tap'
import { GroupMetrics } from '../../../../../broker/metrics/groups.ts'
import { ResourceType } from '../../../../../protocol/constants.ts'
import { findCoordinator } from '../../../../../protocol/messages/find-coordinator.ts'
import { offsetCommit } from '../../../../../protocol/messages/offset-commit.ts'
import { decodeRecords } from '../../../../../protocol/records/records.ts'
import { TestProducer } from '../../../../harness/producer.ts'
import { eventually } from '../../../../harness/waiting.ts'
import { COPYING, ENABLE, GROUP, LONG, lettersOf, RawWorker } from '../../shares/fixture.ts'
import { TIERED, tieredOf } from './fixture.ts'

const REJECT = 3

async function tieredQueueOf(t: Test, settings: Record<string, string>, startOffset = 0) {
  const on = await tieredOf(
    t,
    'share.coordinator.state.topic.num.partitions=1',
    'transaction.state.log.num.partitions=1'
  )
  const { world } = on
  const { topicId } = await world.create('jobs', TIERED)
  for (const [name, value] of Object.entries(settings))
    t.equal(await world.set(ResourceType.GROUP, GROUP, name, value), 0)
  const { persister } = world.broker.services.shares.parts
  await persister.initialize({ groupId: GROUP, topicId, partition: 0 }, { stateEpoch: 1, startOffset })
  return { ...on, worker: new RawWorker(await world.connect(), 'one', topicId) }
}

test('a member waits while the store is down, and gets only committed records', async t => {
  const on = await tieredQueueOf(t, { 'share.isolation.level': 'read_committed' })
  const { world, store, tiering, worker } = on
  const producer = new TestProducer(await world.client(), 'writer', 2)
  await producer.init()
  for (const isCommitted of [false, true]) {
    await producer.write('jobs', 'x')
    await producer.finish(isCommitted)
  }
  await on.offload('jobs')
  store.faults.down = 'refuses'
  const waiting = worker.take(LONG)
  await on.until(() => tiering.counts.total.fetchErrors > 0)
  store.heal()
  world.clock.advance(100)
  t.equal(await waiting, '2-2#1')
  t.equal(tiering.counts.total.fetchErrors, 1)
})

test('a group that starts some time ago starts in the store', async t => {
  const { world, add, offload, worker } = await tieredQueueOf(t, { 'share.auto.offset.reset': 'by_duration:PT10S' }, -1)
  await add('jobs', world.clock.nowMs() - 20_000)
  await add('jobs', world.clock.nowMs() - 5000)
  await offload('jobs')
  t.equal(await worker.take(), '1-1#1')
})

test('a dead letter has a copy of a record that has left the disk since its delivery', async t => {
  const { world, add, offload, worker, fetchFrom } = await tieredQueueOf(t, {
    'errors.deadletterqueue.copy.record.enable': 'true'
  })
  await world.create('dlq.jobs', { 'errors.deadletterqueue.group.enable': 'true' })
  t.equal(await world.set(ResourceType.GROUP, GROUP, 'errors.deadletterqueue.topic.name', 'dlq.jobs'), 0)
  await add('jobs', 100)
  t.equal(await worker.take(LONG), '0-0#1')
  await offload('jobs')
  t.equal(await worker.acknowledge(0, 0, REJECT), 'NONE')
  const { found } = await fetchFrom({ 'dlq.jobs': 0 })
  t.strictSame(
    [...decodeRecords(found[0]!.records!, 0)].map(each => String(each.value)),
    ['at 100']
  )
})

test('the lag in seconds comes from the store, and the metrics do not wait for a store that hangs', async t => {
  const { world, store, add, offload } = await tieredOf(t, 'offsets.topic.num.partitions=1')
  await world.create('old', TIERED)
  await add('old', world.clock.nowMs() - 7000)
  await offload('old')
  const client = await world.client()
  await client.send(findCoordinator, 3, { key: 'late' })
  const topics = [{ name: 'old', partitions: [{ partitionIndex: 0, committedOffset: 0 }] }]
  const commit = () => client.send(offsetCommit, 8, { groupId: 'late', topics })
  await eventually(commit, each => each.topics[0]!.partitions[0]!.errorCode === 0)
  const metrics = new GroupMetrics()
  const lag = async () => {
    await world.metadata([])
    const { lag, lagSeconds } = (await metrics.read(world.broker.services))[0]!.offsets[0]!
    return { lag, lagSeconds }
  }
  const hold = store.hold(kind => kind === 'get')
  t.strictSame(await lag(), { lag: 1, lagSeconds: null })
  hold.release()
  t.strictSame(await eventually(lag, each => each.lagSeconds !== null), { lag: 1, lagSeconds: 7 })
})

test('retention of the store waits for the dead letters of committed jobs', async t => {
  const on = await tieredQueueOf(t, { ...COPYING, 'share.isolation.level': 'read_committed' })
  const { world, tiering } = on
  await world.create('dlq.jobs', { [ENABLE]: 'true' })
  const producer = new TestProducer(await world.client(), 'writer', 2)
  await producer.init()
  for (const value of ['aborted', 'committed']) {
    await producer.write('jobs', value)
    await producer.finish(value === 'committed')
  }
  await on.offload('jobs')
  await world.set(ResourceType.TOPIC, 'jobs', 'retention.bytes', '0')
  await tiering.uploads.round()
  await on.until(() => {
    world.clock.advance(100)
    return on.partitionOf('jobs').logStartOffset === 4
  })
  t.strictSame(
    (await lettersOf(world)).map(each => String(each.value)),
    ['committed']
  )
})
