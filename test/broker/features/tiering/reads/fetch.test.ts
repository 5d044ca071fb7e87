// Fetch requests for records that are only in the store. The clock advances only when a test advances it, so a fetch that
// is answered has been woken.
import { type Test, test } from 'tap'
import { EARLIEST, READ_COMMITTED, ResourceType } from '../../../../../protocol/constants.ts'
import { alterClientQuotas } from '../../../../../protocol/messages/alter-client-quotas.ts'
import { deleteRecords } from '../../../../../protocol/messages/delete-records.ts'
import { TestProducer } from '../../../../harness/producer.ts'
import { shows } from '../../../../harness/shows.ts'
import { TIERED, tieredOf } from './fixture.ts'

/** The topic `old` has the offsets 0 to 3 in two remote segments, and 4 on the disk. The topic `new` is not tiered. */
async function withOldRecords(t: Test, ...set: string[]) {
  const on = await tieredOf(t, ...set)
  await on.world.create('old', TIERED)
  await on.world.create('new')
  for (const first of [100, 200]) {
    await on.add('old', first)
    await on.add('old', first + 1)
    await on.offload('old')
  }
  await on.add('old', 300)
  const parked = (topic = 'old') => on.until(() => on.partitionOf(topic).consumers.size === 1)
  return { ...on, parked }
}

test('a consumer reads both tiers, and no response mixes them', async t => {
  const { world, store, fetchFrom } = await withOldRecords(t)
  t.equal(await world.offset('old', EARLIEST), 0)
  const before = store.requests.get
  const first = await fetchFrom({ old: 0 }, { partitionMaxBytes: 1, maxWaitMs: 0, minBytes: 0 })
  t.strictSame(first.offsets, [[0]], 'also a fetch that does not want to wait gets them')
  t.equal(store.requests.get - before, 2, 'the index and the chunk')
  shows(t, first.found[0], { logStartOffset: 0, highWatermark: 5 })
  t.strictSame((await fetchFrom({ old: 3 })).offsets, [[3]])
  t.strictSame((await fetchFrom({ old: 1 }, { minBytes: 1_000_000 })).offsets, [[1, 2, 3]])
  t.strictSame((await fetchFrom({ old: 4 })).offsets, [[4]])
  t.equal(store.requests.get - before, 4)
})

test('a fetch with local records does not wait for the store, and the slow read serves a later fetch', async t => {
  const { world, store, add, fetchFrom, parked } = await withOldRecords(t)
  const before = store.requests.get
  const hold = store.hold(kind => kind === 'get')
  const waiting = fetchFrom({ old: 0, new: 0 }, { maxWaitMs: 0 })
  await parked()
  await add('new', 1)
  t.strictSame((await waiting).offsets, [[], [0]])
  t.strictSame((await fetchFrom({ old: 0, new: 0 })).offsets, [[], [0]])
  const short = fetchFrom({ old: 0 }, { maxWaitMs: 100 })
  await parked()
  world.clock.advance(500)
  t.strictSame((await short).offsets, [[]], 'after remote.fetch.max.wait.ms')
  const long = fetchFrom({ old: 0 }, { partitionMaxBytes: 1 })
  await parked()
  hold.release()
  t.strictSame((await long).offsets, [[0]])
  t.equal(store.requests.get - before, 2)
})

test('a session gets a partition when its records have arrived', async t => {
  const { world, store, add, fetchFrom } = await withOldRecords(t)
  await add('new', 1)
  const client = await world.connect()
  const hold = store.hold(kind => kind === 'get')
  const { sessionId } = await fetchFrom({ old: 0, new: 0 }, { client, sessionEpoch: 0, partitionMaxBytes: 1 })
  await add('new', 2)
  t.strictSame((await fetchFrom({ new: 1 }, { client, sessionId, sessionEpoch: 1 })).offsets, [[1]])
  const waiting = fetchFrom({ new: 2 }, { client, sessionId, sessionEpoch: 2 })
  hold.release()
  shows(t, await waiting, { offsets: [[0]], responses: [{ topic: 'old' }] })
})

const TROUBLES: Record<string, (on: Awaited<ReturnType<typeof withOldRecords>>, key: string) => void> = {
  'the store is down': ({ store }) => Object.assign(store.faults, { down: 'refuses' }),
  'an object is missing': ({ store }, key) => store.objects.delete(key),
  'an object is damaged': ({ store }, key) =>
    store.objects.set(key, Buffer.from(store.objects.get(key)!).fill(7, 70, 71))
}

for (const [name, cause] of Object.entries(TROUBLES)) {
  test(`if ${name}, a fetch waits, and then has no records or a storage error`, async t => {
    const on = await withOldRecords(t)
    const { world, store, tiering, fetchFrom, parked } = on
    const key = store.keys().find(each => each.endsWith('.log'))!
    const whole = store.objects.get(key)!
    cause(on, key)
    for (const [version, expected] of [
      [11, []],
      [12, 'KAFKA_STORAGE_ERROR']
    ] as const) {
      const waiting = fetchFrom({ old: 0 }, { version, maxWaitMs: 500 })
      await parked()
      await on.until(() => tiering.counts.total.fetchErrors > 0)
      world.clock.advance(500)
      t.strictSame((await waiting).offsets, [expected])
    }
    t.ok(tiering.counts.total.fetchErrors <= 3, 'the store is asked again only after a pause')
    t.equal(world.lines.filter(each => each.msg === 'remote-read-failed').length, 1)
    const waiting = fetchFrom({ old: 0 }, { partitionMaxBytes: 1 })
    await parked()
    store.heal()
    store.objects.set(key, whole)
    world.clock.advance(2000)
    t.strictSame((await waiting).offsets, [[0]])
  })
}

test('records that are deleted during the read are out of range, and later ones are not', async t => {
  const { world, store, fetchFrom, parked } = await withOldRecords(t)
  const hold = store.hold(kind => kind === 'get')
  const waiting = fetchFrom({ old: 0 })
  await parked()
  const topics = [{ name: 'old', partitions: [{ partitionIndex: 0, offset: 3 }] }]
  await (await world.client()).send(deleteRecords, 2, { topics, timeoutMs: 10_000 })
  t.strictSame((await waiting).offsets, ['OFFSET_OUT_OF_RANGE'])
  hold.release()
  t.strictSame((await fetchFrom({ old: 3 })).offsets, [[3]])
})

test('a read of a segment that leaves the disk meanwhile goes on in the store', async t => {
  const { world, add, upload, applyRetention, partitionOf, fetchFrom } = await tieredOf(t, 'moldau.tail.cache.bytes=0')
  await world.create('old', TIERED)
  const { log } = partitionOf('old')
  const read = log.readForConsumer.bind(log)
  for (const [offset, when] of ['before', 'after'].entries()) {
    await add('old', 100)
    await upload('old')
    log.readForConsumer = async (from, o) => {
      if (when === 'before') applyRetention('old')
      await read(from, o)
      applyRetention('old')
      return { records: [], sizeInBytes: 0, endOffset: from }
    }
    t.strictSame((await fetchFrom({ old: offset }, { isolationLevel: READ_COMMITTED })).offsets, [[offset]], when)
  }
})

test('read_committed names the aborted transactions in the order of their records', async t => {
  const on = await tieredOf(t, 'transaction.state.log.num.partitions=1')
  const { world, fetchFrom } = on
  await world.create('old', { ...TIERED, 'message.timestamp.type': 'LogAppendTime' })
  const client = await world.client()
  const [one, two, three] = ['one', 'two', 'three'].map(id => new TestProducer(client, id, 2)) as TestProducer[]
  for (const each of [one!, two!, three!]) {
    await each.init()
    await each.write('old', 'x')
  }
  await three!.finish(true)
  await two!.finish(false)
  await one!.finish(false)
  await one!.write('old', 'y')
  await one!.finish(true)
  await on.offload('old')
  const abortedFrom = async (offset: number, partitionMaxBytes = 1 << 20) => {
    const { found } = await fetchFrom({ old: offset }, { isolationLevel: READ_COMMITTED, partitionMaxBytes })
    return found[0]!.abortedTransactions?.map(each => each.firstOffset)
  }
  t.strictSame(await abortedFrom(0), [0, 1])
  t.strictSame(await abortedFrom(0, 1), [0], 'a marker after the response counts')
  t.strictSame(await abortedFrom(5), [0])
  t.strictSame(await abortedFrom(6), [], "the producer's next transaction is not aborted")
})

test('over the fetch quota, remote records wait without a throttle time, and local records do not', async t => {
  const { world, fetchFrom, parked } = await withOldRecords(t)
  const quota = (value: string | null) =>
    world.set(ResourceType.BROKER, '', 'remote.log.manager.fetch.max.bytes.per.second', value)
  t.equal(await quota('1'), 0)
  t.strictSame((await fetchFrom({ old: 0 }, { partitionMaxBytes: 1 })).offsets, [[0]])
  const waiting = fetchFrom({ old: 1 }, { maxWaitMs: 500 })
  await parked()
  world.clock.advance(500)
  shows(t, await waiting, { offsets: [[]], throttleTimeMs: 0 })
  t.strictSame((await fetchFrom({ old: 4 })).offsets, [[4]])
  const freed = fetchFrom({ old: 1 }, { partitionMaxBytes: 1 })
  await parked()
  await quota(null)
  world.clock.advance(250)
  t.strictSame((await freed).offsets, [[1]])
})

test("remote records count towards a consumer's quota", async t => {
  const { world, fetchFrom } = await withOldRecords(t)
  const entity = [{ entityType: 'client-id', entityName: null }]
  await (await world.client()).send(alterClientQuotas, 1, {
    entries: [{ entity, ops: [{ key: 'consumer_byte_rate', value: 1 }] }]
  })
  const { offsets, throttleTimeMs } = await fetchFrom({ old: 0 })
  t.strictSame([offsets, throttleTimeMs > 0], [[[0]], true])
  // A muted connection does not notice its end.
  world.clock.advance(throttleTimeMs)
})
