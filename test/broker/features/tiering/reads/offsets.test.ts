// ListOffsets across both tiers.
import { test } from 'tap'
import { maxTimestampOffset, offsetForTimestamp } from '../../../../../broker/features/tiering/reads/times.ts'
import { EARLIEST, LATEST, MAX_TIMESTAMP } from '../../../../../protocol/constants.ts'
import { errorName } from '../../../../../protocol/errors.ts'
import { listOffsets } from '../../../../../protocol/messages/list-offsets.ts'
import type { TestBroker } from '../../../broker-fixture.ts'
import { TIERED, tieredOf } from './fixture.ts'
import { batchAt, evenSegments, readerOf } from './generated.ts'

const EARLIEST_LOCAL = -4
const LATEST_TIERED = -5
const EARLIEST_PENDING_UPLOAD = -6

async function ask(world: TestBroker, name: string, timestamp: number, timeoutMs = 0): Promise<string> {
  const topics = [{ name, partitions: [{ partitionIndex: 0, timestamp }] }]
  const response = await (await world.client()).send(listOffsets, 11, { replicaId: -1, timeoutMs, topics })
  const found = response.topics[0]!.partitions[0]!
  return found.errorCode ? errorName(found.errorCode) : `${found.offset} in epoch ${found.leaderEpoch}`
}

test('the special timestamps name the ends of both tiers, without a request to the store', async t => {
  const { world, store, add, offload, upload, partitionOf } = await tieredOf(t)
  await world.create('old', TIERED)
  await world.create('new')
  const ends = async (topic: string) => {
    const before = store.requests.get
    const all = [EARLIEST, EARLIEST_LOCAL, LATEST_TIERED, EARLIEST_PENDING_UPLOAD, LATEST]
    const found = await Promise.all(all.map(each => ask(world, topic, each)))
    t.equal(store.requests.get, before)
    return found.join(', ').replaceAll(' in epoch 0', '').replaceAll('-1 in epoch -1', 'none')
  }
  for (const topic of ['old', 'new']) await add(topic, 1, 2)
  t.equal(await ends('new'), '0, 0, none, none, 2')
  t.equal(await ends('old'), '0, 0, none, 0, 2')
  await offload('old')
  await add('old', 3, 4)
  await upload('old')
  await add('old', 5, 6)
  t.equal(await ends('old'), '0, 2, 3, 4, 6')
  partitionOf('old').deleteRecordsBefore(5)
  t.equal(await ends('old'), '5, 5, 3, 5, 6')
})

test('a lookup by time finds the first record of both tiers, and none below the log start', async t => {
  const { world, add, offload, partitionOf } = await tieredOf(t)
  await world.create('old', TIERED)
  for (const timestamps of [
    [100, 900, 200],
    [300, 800, 800]
  ]) {
    await add('old', ...timestamps)
    await offload('old')
  }
  await add('old', 400, 800)
  const offsets = (...timestamps: number[]) => Promise.all(timestamps.map(each => world.offset('old', each)))
  t.strictSame(await offsets(0, 101, 900, 901, MAX_TIMESTAMP), [0, 1, 1, -1, 1])
  partitionOf('old').deleteRecordsBefore(2)
  t.strictSame(await offsets(0, 201, 301, 801, MAX_TIMESTAMP), [2, 3, 4, -1, 4])
  await add('old', 1000)
  t.strictSame(await offsets(801, MAX_TIMESTAMP), [8, 8])
})

test('a store that fails or hangs gives an error that clients retry, unless the disk has the answer', async t => {
  const { world, store, add, offload } = await tieredOf(t)
  await world.create('old', TIERED)
  await add('old', 100)
  await offload('old')
  await add('old', 200)
  store.faults.down = 'refuses'
  t.equal(await ask(world, 'old', 100), 'KAFKA_STORAGE_ERROR')
  for (const timestamp of [101, MAX_TIMESTAMP]) t.equal(await ask(world, 'old', timestamp), '1 in epoch 0')
  store.heal()
  const timesOut = async (suffix: string, timeoutMs: number, waitMs: number): Promise<void> => {
    await world.create(suffix, TIERED)
    await add(suffix, 100)
    await offload(suffix)
    const hold = store.hold((kind, key) => kind === 'get' && key.endsWith(suffix))
    const waiting = ask(world, suffix, 100, timeoutMs)
    await hold.reached
    world.clock.advance(waitMs)
    t.equal(await waiting, 'REQUEST_TIMED_OUT')
    hold.release()
  }
  await timesOut('log', 700, 700)
  await timesOut('index', 0, 30_000)
  t.equal(await ask(world, 'old', 100), '0 in epoch 0')
})

test('a lookup by time reads one list, one index and one chunk', async t => {
  const { reads, store, partitionOf, timed } = readerOf()
  const timestampOf = (offset: number): number => (offset === 150 ? 5000 : 10 * offset)
  const partition = await partitionOf(
    evenSegments(100, 3, offset => batchAt(offset, { timestamp: timestampOf(offset) }))
  )
  const lookup = { reads, partition, upto: 300, deadlineMs: 10_000 }
  t.equal((await timed(offsetForTimestamp(lookup, 995))).result?.offset, 100)
  t.equal(store.requests.get, 3)
  t.equal((await timed(maxTimestampOffset(lookup))).result?.offset, 150)
  t.equal(store.requests.get, 6)
  t.equal((await timed(maxTimestampOffset({ ...lookup, upto: 150 }))).result, null)
})

test('a lookup by time does not read the segment that ends at the log start', async t => {
  const { reads, store, partitionOf, timed } = readerOf()
  const partition = await partitionOf(evenSegments(2, 3, offset => batchAt(offset, { timestamp: 10 * offset })))
  Object.assign(partition.log, { logStartOffset: 3 })
  t.equal((await timed(offsetForTimestamp({ reads, partition, upto: 6, deadlineMs: 10_000 }, 0))).result?.offset, 3)
  t.equal(store.requests.get, 2, 'one index and one chunk')
})

test('records that leave the disk during a lookup are found in the store', async t => {
  const { reads, partitionOf, timed } = readerOf()
  const partition = await partitionOf(evenSegments(2, 1, offset => batchAt(offset, { timestamp: 10 * offset })))
  const log: { localStartOffset: number; offsetForTimestamp: () => Promise<null> } = partition.log
  log.localStartOffset = 0
  log.offsetForTimestamp = async () => {
    log.localStartOffset = 2
    return null
  }
  t.equal((await timed(offsetForTimestamp({ reads, partition, upto: 2, deadlineMs: 10_000 }, 5))).result?.offset, 1)
})
