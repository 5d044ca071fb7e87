// How the compaction settings affect a running broker: when a log is cleaned, and which records remain.

import { test } from 'tap'
import { EARLIEST, LATEST } from '../../../protocol/constants.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { batchesOf, lastOffset } from '../../../protocol/records/batch.ts'
import { decodeRecords } from '../../../protocol/records/records.ts'
import { stepUntil, until } from '../../harness/waiting.ts'
import { rollSegment } from '../../storage/log/state-access.ts'
import { type TestBroker, worldOf } from '../broker-fixture.ts'

const TOPIC = 2
const MINUTE_MS = 60_000
const ALWAYS = { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0.01', 'segment.ms': '1000' }

/** Returns the offsets that a consumer reads from the beginning. */
async function offsets(world: TestBroker, topic: string): Promise<number[]> {
  const found: number[] = []
  const end = await world.offset(topic, LATEST)
  for (let from = await world.offset(topic, EARLIEST); from < end; from = found.at(-1)! + 1) {
    const records = (await world.fetch(topic, from)).records as Buffer
    for (const position of batchesOf(records)) {
      for (const { offset } of decodeRecords(records, position, { maxBytes: 1 << 20 })) found.push(offset)
    }
  }
  return found
}

/** Writes four records with the same key. Each of the first three is in a closed segment of its own, and the last one
 *  is in the active segment. */
async function fill(world: TestBroker, topic: string): Promise<void> {
  for (const value of ['1', '2', '3', '4']) {
    await world.produce(topic, [{ key: 'k', value }])
    world.clock.advance(2000)
  }
}

/** Advances the clock until only these offsets are left in the log. Returns how many minutes this took on the clock. */
async function cleanedTo(world: TestBroker, topic: string, wanted: number[]): Promise<number> {
  const began = world.clock.nowMs()
  const { cleaner } = world.broker.services.catalog.ofMetadata
  await stepUntil(async () => {
    // The clock does not advance while the cleaner works, because the setting only affects the pauses between two runs.
    const isCleaning = [...cleaner.status()].some(each => each.state === 'cleaning')
    if (!isCleaning && world.files.atWork === 0) world.clock.advance(5000)
    return (await offsets(world, topic)).join() === wanted.join()
  }, `${topic} is cleaned to ${wanted}`)
  return (world.clock.nowMs() - began) / MINUTE_MS
}

test('log.cleaner.backoff.ms is the pause between two runs of the cleaner', async t => {
  const soon = await worldOf(t, 'log.cleaner.backoff.ms=15000')
  await soon.create('a', ALWAYS)
  await fill(soon, 'a')
  // The backoff is 15 seconds, but the test allows 30 minutes, because the clock may advance while files are being
  // written.
  t.ok((await cleanedTo(soon, 'a', [2, 3])) < 30)
  const late = await worldOf(t, `log.cleaner.backoff.ms=${60 * MINUTE_MS}`)
  await late.create('a', ALWAYS)
  await fill(late, 'a')
  t.ok((await cleanedTo(late, 'a', [2, 3])) > 50)
})

test('log.cleaner.enable=false disables compaction', async t => {
  const world = await worldOf(t, 'log.cleaner.enable=false', 'log.cleaner.backoff.ms=1000')
  await world.create('a', ALWAYS)
  await fill(world, 'a')
  const { cleaner } = world.broker.services.catalog.ofMetadata
  const isDirty = (): boolean =>
    [...cleaner.status()].some(({ name, dirtyRatio }) => name === 'a-0' && dirtyRatio > 0.9)
  await until(isDirty, 'there is something to compact')
  world.clock.advance(5000)
  await cleaner.cleanAll()
  t.strictSame(await offsets(world, 'a'), [0, 1, 2, 3])
})

test('min.cleanable.dirty.ratio and log.cleaner.min.cleanable.ratio determine when a log is compacted', async t => {
  const world = await worldOf(t, 'log.cleaner.min.cleanable.ratio=0.9')
  await world.create('eager', ALWAYS)
  await world.create('lazy', { 'cleanup.policy': 'compact', 'segment.ms': '1000' })
  for (const topic of ['eager', 'lazy']) await fill(world, topic)
  for (const topic of ['eager', 'lazy']) await cleanedTo(world, topic, [2, 3])
  // With this record, about half of each log is dirty. That is enough for `eager`, but not for `lazy`.
  for (const topic of ['eager', 'lazy']) {
    await world.produce(topic, [{ key: 'k', value: '5' }])
  }
  await cleanedTo(world, 'eager', [3, 4])
  t.strictSame(await offsets(world, 'lazy'), [2, 3, 4])
})

test('min.compaction.lag.ms and max.compaction.lag.ms set the earliest and the latest time of compaction', async t => {
  const world = await worldOf(t)
  await world.create('young', { ...ALWAYS, 'min.compaction.lag.ms': String(20 * MINUTE_MS) })
  await fill(world, 'young')
  t.ok((await cleanedTo(world, 'young', [2, 3])) > 15)
  await world.create('old', {
    'cleanup.policy': 'compact',
    'min.cleanable.dirty.ratio': '1',
    'segment.ms': '1000',
    'max.compaction.lag.ms': String(10 * MINUTE_MS)
  })
  await fill(world, 'old')
  const took = await cleanedTo(world, 'old', [2, 3])
  t.ok(took > 8 && took < 60, `compacted after ${took} minutes`)
})

test('delete.retention.ms is the time for which a tombstone is retained', async t => {
  const world = await worldOf(t)
  await world.create('a', { ...ALWAYS, 'delete.retention.ms': String(20 * MINUTE_MS) })
  await world.produce('a', [{ key: 'gone', value: 'v' }])
  world.clock.advance(2000)
  await world.produce('a', [{ key: 'gone', value: null }])
  world.clock.advance(2000)
  await world.produce('a', [{ key: 'k', value: '1' }])
  await cleanedTo(world, 'a', [1, 2])
  world.clock.advance(10 * MINUTE_MS)
  await world.produce('a', [{ key: 'k', value: '2' }])
  world.clock.advance(2000)
  await world.produce('a', [{ key: 'k', value: '3' }])
  await cleanedTo(world, 'a', [1, 3, 4])
  world.clock.advance(15 * MINUTE_MS)
  for (const value of ['4', '5']) {
    await world.produce('a', [{ key: 'k', value }])
    world.clock.advance(2000)
  }
  await cleanedTo(world, 'a', [5, 6])
})

test('a fetch beyond the last record that survived compaction waits, and then gets an empty batch', async t => {
  const world = await worldOf(t)
  await world.create('a')
  for (const value of ['1', '2', '3']) await world.produce('a', [{ value }])
  rollSegment(world.broker.services.partitions.locate('a', null, 0).partition!.log, world.clock.nowMs())
  // Compaction removes all records without a key.
  for (const [name, value] of Object.entries(ALWAYS)) await world.set(TOPIC, 'a', name, value)
  await cleanedTo(world, 'a', [])
  const began = world.clock.nowMs()
  const topics = [{ topic: 'a', partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1 << 20 }] }]
  const asked = { maxWaitMs: 700, minBytes: 1, maxBytes: 1 << 20, sessionEpoch: 0, topics }
  const response = await world.passing((await world.client()).send(fetch, 11, asked))
  t.ok(
    world.clock.nowMs() - began >= 700,
    'the empty response waits for fetch.max.wait.ms, because some clients ask again at once'
  )
  const records = response.responses[0]?.partitions[0]?.records as Buffer
  t.equal(lastOffset(records, 0), 2, 'the batch without records ends at the last offset, where the client continues')
  const next = { ...asked, maxWaitMs: 0, sessionId: response.sessionId, sessionEpoch: 1, topics: [] }
  const again = await (await world.client()).send(fetch, 11, next)
  t.equal(again.responses.length, 1, 'the next fetch of the session returns the partition too')
})
