// What a stopped kafkajs group reads, and what it costs, when its topic is deleted and created again and again.
import { type Test, test } from 'tap'
import { createPartitions } from '../../../../protocol/messages/create-partitions.ts'
import { listGroups } from '../../../../protocol/messages/list-groups.ts'
import { offsetCommit } from '../../../../protocol/messages/offset-commit.ts'
import { softDeletedTopics } from '../../../../replication/metadata/soft-deleted-topics.ts'
import { assertNoErrors, type Settings, Stage } from '../stage.ts'

const TOPIC = 'orders'
const GROUP = 'billing'
const REPLICAS = [1, 2, 3].map(() => [1, 2, 3])
const EVERYTHING = ['0:0', '1:0', '2:0']

async function started(t: Test, settings: Settings = {}) {
  const stage = await Stage.start(t, { settings })
  const kafka = stage.kafkajs()
  const create = async (): Promise<void> => {
    await stage.create([TOPIC], REPLICAS)
    for (const index of REPLICAS.keys())
      await stage.produce([TOPIC], stage.topic(TOPIC).partitions[index]!.leader, index)
  }
  const start = async (groupId: string, topic: string, fromBeginning: boolean) => {
    const consumer = kafka.consumer({ groupId, maxWaitTimeInMs: 500 })
    const handled: string[] = []
    await stage.done(consumer.subscribe({ topic, fromBeginning }))
    await stage.done(
      consumer.run({ eachMessage: async each => void handled.push(`${each.partition}:${each.message.offset}`) })
    )
    await stage.world.run(2000)
    return { consumer, handled }
  }
  /** Runs a consumer for a moment, and returns the partitions and offsets that it has handled. */
  const read = async (groupId = GROUP, fromBeginning = false): Promise<string[]> => {
    const { consumer, handled } = await start(groupId, TOPIC, fromBeginning)
    await stage.done(consumer.disconnect())
    return handled.sort()
  }
  await create()
  await read(GROUP, true)
  return {
    stage,
    start,
    read,
    async recreate(times = 1): Promise<void> {
      for (let round = 0; round < times; round++) {
        await stage.delete([TOPIC])
        await create()
      }
    },
    storedOffsets: (groupId = GROUP) => stage.services(stage.coordinator).groups.offsetCountOf(groupId)
  }
}

for (const times of [1, 2, 4]) {
  test(`a stopped group starts at the beginning of the topic's successor number ${times}`, async t => {
    const { read, recreate } = await started(t)
    await recreate(times)
    t.strictSame(await read(), EVERYTHING)
    t.strictSame(await read(), [])
  })
}

test('it does so after the old topics are gone for good, and with a new coordinator', async t => {
  const { stage, read, recreate, storedOffsets } = await started(t, { 'moldau.deleted.topics.retention.ms': 10_000 })
  await recreate(2)
  await stage.until('the purge', () => softDeletedTopics(stage.services().metadata.image).length === 0)
  for (const node of stage.world.nodes) node.kill()
  await stage.world.start()
  await stage.world.run(10_000)
  t.equal(storedOffsets(), 1)
  t.strictSame(await read(), EVERYTHING)
})

test('a seek in one partition leaves the others at their beginning', async t => {
  const { stage, read, recreate } = await started(t)
  await recreate(2)
  const topics = [{ name: TOPIC, partitions: [{ partitionIndex: 0, committedOffset: 1 }] }]
  assertNoErrors(
    (await stage.send(offsetCommit, 8, { groupId: GROUP, topics }, stage.coordinator)).topics[0]!.partitions
  )
  t.strictSame(await read(), ['1:0', '2:0'])
})

test('a stopped group expires on time while its topic is created again and again', async t => {
  const { stage, recreate, storedOffsets } = await started(t, {
    'offsets.retention.minutes': 1,
    'offsets.retention.check.interval.ms': 1000,
    'moldau.deleted.topics.retention.ms': 20_000
  })
  const stoppedMs = stage.world.nowMs
  while (stage.world.nowMs < stoppedMs + 55_000) await recreate()
  t.equal(storedOffsets(), 1)
  while (stage.world.nowMs < stoppedMs + 62_000) await recreate()
  t.equal(storedOffsets(), 0)
  t.strictSame((await stage.send(listGroups, 4, {}, stage.coordinator)).groups, [])
})

test('a group that has left the topic stores nothing more, so the state grows linearly', async t => {
  const { stage, start, read, recreate, storedOffsets } = await started(t)
  await stage.create(['other'], REPLICAS)
  await start(GROUP, 'other', true)
  const groupIds = ['test-1', 'test-2', 'test-3', 'test-4']
  for (const groupId of groupIds) {
    await read(groupId, true)
    await recreate()
    const topics = [{ name: TOPIC, count: REPLICAS.length + 1, assignments: null }]
    assertNoErrors((await stage.send(createPartitions, 3, { topics, timeoutMs: 10_000 })).results)
    await stage.world.run(1000)
  }
  t.strictSame([GROUP, ...groupIds].map(storedOffsets), Array(5).fill(REPLICAS.length + 1))
})
