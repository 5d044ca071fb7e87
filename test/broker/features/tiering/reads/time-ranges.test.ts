// ListOffsets with a time range, across both tiers.
import { test } from 'tap'
import { NO_REMOTE_LOG, newestExpired } from '../../../../../protocol/cluster/remote-log.ts'
import { LATEST } from '../../../../../protocol/constants.ts'
import { listOffsets } from '../../../../../protocol/messages/list-offsets.ts'
import type { TestBroker } from '../../../broker-fixture.ts'
import { TIERED, tieredOf } from './fixture.ts'

async function ask(world: TestBroker, since: number, before: number) {
  const topics = [{ name: 'old', partitions: [{ partitionIndex: 0, timestamp: LATEST }] }]
  const request = { replicaId: -1, topics, timeRange: [{ since, before }] }
  const response = await (await world.client()).send(listOffsets, 11, request)
  const { skipped, mayBeDeleted } = response.topics[0]!.partitions[0]!.timeRanges[0]!
  return { skipped: skipped.map(({ from, to }) => `${from}-${to}`).join(), mayBeDeleted }
}

test('segments of both tiers are skipped, and expired ones leave their newest timestamp', async t => {
  const { world, store, add, offload, partitionOf, tiering, until } = await tieredOf(t)
  await world.create('old', TIERED)
  for (let index = 0; index < 14; index++) {
    await add('old', index * 100 + 50, index === 9 ? 310 : index * 100)
    await offload('old')
  }
  await add('old', 2000)
  const gets = store.requests.get
  t.strictSame(await ask(world, 300, 400), { skipped: '0-6,8-18,20-29', mayBeDeleted: false })
  t.equal(store.requests.get - gets, 2, 'the list, and the index of the segment with the late record')

  const partition = partitionOf('old')
  const deleted = (...times: number[]) =>
    Promise.all(times.map(async since => (await ask(world, since, 9000)).mayBeDeleted))
  partition.deleteRecordsBefore(4)
  t.strictSame(await deleted(150, 151), [true, false], 'before the segments have expired')
  await tiering.uploads.round()
  await until(() => partition.remote.startOffset === 4)
  await offload('old')
  t.strictSame(await deleted(150, 151), [true, false], 'after that, and after another upload')
  partition.deleteRecordsBefore(5)
  t.strictSame(await deleted(250, 251), [true, false], 'inside a segment')
})

test('a remote log knows the records that were deleted before its first upload', async t => {
  const { world, add, offload, partitionOf, applyRetention } = await tieredOf(t)
  await world.create('old', TIERED)
  await add('old', 100)
  partitionOf('old').deleteRecordsBefore(1)
  applyRetention('old')
  await add('old', 500)
  await offload('old')
  t.equal((await ask(world, 100, 900)).mayBeDeleted, true)
  t.equal((await ask(world, 101, 900)).mayBeDeleted, false)
})

test('the newest expired timestamp is unknown after an older release has removed segments', async t => {
  const expired = { endOffset: 5, maxTimestamp: 100 }
  t.equal(newestExpired({ ...NO_REMOTE_LOG, startOffset: 5, expired }), 100)
  t.equal(newestExpired({ ...NO_REMOTE_LOG, startOffset: 6, expired }), undefined)
})
