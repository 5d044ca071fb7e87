// Tests that retention turns unfinished jobs into dead letters, or reports their loss, and that a rewind keeps them.
import { randomBytes } from 'node:crypto'
import { type Test, test } from 'tap'
import { BUDGET_BYTES_MIN, HOLD_MS_MAX } from '../../../../broker/features/shares/retention-holds.ts'
import { AcknowledgeType } from '../../../../broker/features/shares/window/acknowledge.ts'
import { ResourceType } from '../../../../protocol/constants.ts'
import { shows } from '../../../harness/shows.ts'
import { eventually } from '../../../harness/waiting.ts'
import { COPYING, ENABLE, lettersOf, queueOf } from './fixture.ts'

const { ACCEPT, RELEASE } = AcknowledgeType
const PARKING = { 'moldau.share.order': 'key', 'moldau.share.partition.max.tracked.records': '100' }
const jobsOf = (keys: string) => [...keys].map((key, index) => ({ key, value: String(index) }))

async function expiringQueueOf(t: Test, settings: Record<string, string>, keys: string) {
  const on = await queueOf(t, settings, 'log.initial.task.delay.ms=2000000000')
  const { world } = on
  await world.produce('jobs', jobsOf(keys))
  await world.set(ResourceType.TOPIC, 'jobs', 'retention.bytes', '0')
  const partition = world.broker.services.partitions.locate('jobs', null, 0).partition!
  const tick = async (): Promise<number> => {
    world.clock.advance(100)
    await world.metadata([])
    return partition.logStartOffset
  }
  return {
    ...on,
    applyRetention: () => partition.log.deleteOldSegments(partition.highWatermark, world.clock.nowMs()),
    untilDeleted: (end = keys.length) => eventually(tick, start => start === end),
    tick,
    createTopic: () => world.create('dlq.jobs', { [ENABLE]: 'true' }),
    values: async () => (await lettersOf(world)).map(each => each.value).join(' ')
  }
}

test('retention waits for the dead letters of a queue that no worker has loaded', async t => {
  const on = await expiringQueueOf(t, COPYING, 'abc')
  await on.createTopic()
  t.equal(on.applyRetention(), 0)
  await on.untilDeleted()
  t.equal(await on.values(), '0 1 2')
  shows(t, await on.view(), { deadLettered: 3, discards: [] })
})

test('blocked and parked jobs expire, but running ones only when they fail', async t => {
  const on = await expiringQueueOf(t, { ...COPYING, ...PARKING }, 'abaaaaca')
  await on.createTopic()
  const a = await on.worker('a')
  await eventually(
    () => a.take().then(on.view),
    each => each.acquired === 3
  )
  await a.acknowledge(6, 6, ACCEPT)
  on.applyRetention()
  await eventually(on.view, each => each.deadLettered === 5)
  await a.acknowledge(1, 1, ACCEPT)
  await a.acknowledge(0, 0, RELEASE)
  await on.untilDeleted()
  t.equal(await on.values(), '2 3 4 5 7 0')
})

test('a partition that was added without a worker has dead letters too', async t => {
  const on = await expiringQueueOf(t, COPYING, 'a')
  await on.createTopic()
  await on.persister.delete({ ...on.key, partition: 1 })
  await on.add(3, 1)
  const added = on.world.broker.services.partitions.locate('jobs', null, 1).partition!
  added.log.deleteOldSegments(added.highWatermark, on.world.clock.nowMs())
  await eventually(on.tick, () => added.logStartOffset === 3)
  t.equal((await lettersOf(on.world)).length, 3)
})

test('a job that expires without its copy is reported as discarded', async t => {
  const on = await expiringQueueOf(t, COPYING, 'a')
  await on.world.create('dlq.jobs', { [ENABLE]: 'true', 'max.message.bytes': '1000' })
  await on.world.produce('jobs', [{ key: 'b', value: randomBytes(2000).toString('base64') }])
  on.applyRetention()
  await on.untilDeleted(2)
  shows(t, await on.view(), { discards: [{ count: 1, offset: 1 }] })
})

test('retention.bytes also limits the dead letters of expired jobs', async t => {
  const on = await expiringQueueOf(t, COPYING, 'a')
  await on.createTopic()
  on.applyRetention()
  await on.untilDeleted()
  for (const share of on.shares.partitions.all()) share.deadLetters.onExpired(BUDGET_BYTES_MIN - 1_000_000)
  for (const key of 'bcde') await on.world.produce('jobs', [{ key, value: randomBytes(600_000).toString('base64') }])
  on.applyRetention()
  await on.untilDeleted(5)
  shows(t, await on.view(), { deadLettered: 3, discards: [{ count: 2 }] })
})

test('a longer retention saves the jobs whose dead letters are not written yet', async t => {
  const on = await expiringQueueOf(t, COPYING, 'abc')
  on.applyRetention()
  await eventually(on.view, each => each.deadLetterFault !== '')
  await on.world.set(ResourceType.TOPIC, 'jobs', 'retention.bytes', '-1')
  await on.createTopic()
  shows(t, await eventually(on.view, each => each.deadLetterFault === ''), { waiting: 3, deadLettered: 0 })
})

test('the wait is bounded, and the loss is then stored and reported to one worker', async t => {
  const on = await expiringQueueOf(t, COPYING, 'abc')
  on.applyRetention()
  await eventually(on.view, each => each.deadLetterFault !== '')
  on.world.clock.advance(HOLD_MS_MAX)
  await on.untilDeleted()
  const a = await on.worker('a')
  const deleted = async () => (await a.fetch({ wantsRules: true })).responses[0]?.partitions[0]?.deletedRecords ?? 0
  t.equal(await eventually(deleted, count => count > 0), 3)
  t.equal(await deleted(), 0)
  const stored = await eventually(
    () => on.persister.summary(on.key),
    each => each.startOffset === 3
  )
  shows(t, await on.persister.read(on.key, stored.leaderEpoch), { discards: [{ count: 3, offset: 2 }] })
})

test('a rewind keeps the parked jobs before its offset, and repeats only later ones', async t => {
  const { world, worker, view, persister, key } = await queueOf(t, PARKING)
  await world.produce('jobs', jobsOf('aaabaaca'))
  const a = await worker('a')
  await eventually(
    () => a.take().then(view),
    each => each.acquired === 3
  )
  for (const offset of [3, 6]) await a.acknowledge(offset, offset, ACCEPT)
  await persister.initialize(key, { stateEpoch: 2, startOffset: 5, isRewind: true })
  const b = await worker('b')
  const offsets: number[] = []
  const work = async () => {
    const ranges = (await b.fetch()).responses[0]?.partitions[0]?.acquiredRecords ?? []
    for (const { firstOffset, lastOffset } of ranges) {
      for (let offset = firstOffset; offset <= lastOffset; offset++) offsets.push(offset)
      await b.acknowledge(firstOffset, lastOffset, ACCEPT)
    }
    return await view()
  }
  await eventually(work, each => each.startOffset === 8)
  t.strictSame(
    offsets.filter(each => each !== 6),
    [0, 1, 2, 4, 5, 7]
  )
  t.ok(offsets.includes(6))
})
