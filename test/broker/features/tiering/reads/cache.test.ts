// The cache between consumers and the store: how many requests and round trips a read takes, and how readers share memory.
import { test } from 'tap'
import { withDefaultsFor } from '../../../../../broker/config/process-memory.ts'
import type { TieredPartition } from '../../../../../broker/features/tiering/reads/parts.ts'
import type { RemoteReads } from '../../../../../broker/features/tiering/reads/reads.ts'
import { StoreWaits } from '../../../../../broker/fetch/store-waits.ts'
import { Holds, memoryPool } from '../../../../../protocol/memory-pool.ts'
import { recordCount } from '../../../../../protocol/records/batch.ts'
import type { Offset } from '../../../../../protocol/types.ts'
import { listKey } from '../../../../../storage/remote/keys.ts'
import { ListWriter, segmentsIn } from '../../../../../storage/remote/segment-lists.ts'
import { batchAt, evenSegments, offsetsIn, ROUND_TRIP_MS, readerOf, whenToRetry } from './generated.ts'

const ALL = { upto: Number.POSITIVE_INFINITY, maxBytes: 1, minOneMessage: true }
const large = (offset: Offset): Buffer => batchAt(offset, { bytes: 40_000 })
const upTo = (count: number): number[] => Array.from({ length: count }, (_, index) => index)

/** Reads partitions to their ends, a batch of each at a time, as a consumer's fetches do. Returns the offsets of each. */
async function consume(
  reads: RemoteReads,
  partitions: TieredPartition[],
  onPass = (): void => {}
): Promise<Offset[][]> {
  const found = partitions.map((): Offset[] => [])
  const nextOf = (index: number): Offset => (found[index]!.at(-1) ?? -1) + 1
  const unfinished = () => [...partitions.entries()].filter(([index, each]) => nextOf(index) < each.remote.endOffset)
  while (unfinished().length > 0) {
    const waits = new StoreWaits(reads)
    let hasRecords = false
    for (const [index, partition] of unfinished()) {
      const read = reads.read(partition, nextOf(index), { ...ALL, loading: waits.nextLoading(10), isConsumer: true })
      if (read.kind === 'wait') waits.add(read, 1)
      if (read.kind !== 'records') continue
      found[index]!.push(...offsetsIn(read.records))
      hasRecords = true
    }
    onPass()
    if (!hasRecords) await whenToRetry(reads, waits)
  }
  return found
}

test('the first record takes three round trips, which readers of the same segment share', async t => {
  const { reads, store, partitionOf, timed } = readerOf()
  const partition = await partitionOf(evenSegments(30, 2))
  const { result, ms } = await timed(Promise.all([20, 20, 21].map(from => reads.readEitherTier(partition, from, ALL))))
  t.strictSame(
    result.map(each => offsetsIn(each.records)),
    [[20], [20], [21]]
  )
  t.strictSame({ ms, requests: store.requests.get }, { ms: 3 * ROUND_TRIP_MS, requests: 4 })
})

test('read-ahead crosses segments and lists, loads each byte once, and joins chunks', async t => {
  const { reads, store, counts, partitionOf, timed } = readerOf()
  const partition = await partitionOf(evenSegments(20, 10))
  const { result, ms } = await timed(consume(reads, [partition]))
  t.strictSame(result, [upTo(200)])
  t.ok(ms <= 20 * ROUND_TRIP_MS, `${ms} ms`)
  t.ok(store.requests.get <= 60, `${store.requests.get} requests`)
  t.equal(counts.total.fetchBytes, 200 * batchAt(0).length)
  t.equal(counts.total.fetchRequests, store.requests.get)
})

test('a reader that stops has caused few requests, and its memory is given back', async t => {
  const { reads, store, clock, partitionOf } = readerOf()
  const partition = await partitionOf(evenSegments(20, 10))
  for (let pass = 0; pass < 2; pass++) {
    reads.read(partition, 0, { ...ALL, loading: 'urgent', isConsumer: true })
    await clock.advance(1000)
  }
  t.ok(store.requests.get <= 6, `${store.requests.get} requests`)
  await clock.advance(16 * 60_000)
  t.strictSame({ bytes: reads.cacheBytes, timers: clock.timerCount }, { bytes: 0, timers: 0 })
})

for (const cacheBytes of [0, 200_000]) {
  test(`with a cache of ${cacheBytes} bytes, a consumer of one partition does not wait for one of many`, async t => {
    const { reads, counts, partitionOf, timed } = readerOf(`moldau.remote.cache.bytes=${cacheBytes}`)
    const many: TieredPartition[] = []
    for (let index = 0; index < 30; index++) many.push(await partitionOf(evenSegments(1, 2, large)))
    const one = await partitionOf(evenSegments(1, 4, large))
    let mostBytes = 0
    let passes = 0
    const onPass = (): void => {
      mostBytes = Math.max(mostBytes, reads.cacheBytes)
      passes++
    }
    const ended: Offset[][][] = []
    await timed(Promise.all([many, [one]].map(async each => ended.push(await consume(reads, each, onPass)))))
    t.strictSame(ended, [[upTo(4)], many.map(() => upTo(2))])
    t.ok(mostBytes <= Math.max(1.125 * cacheBytes, 42_000), `${mostBytes} bytes`)
    t.ok(counts.total.fetchBytes <= 1.5 * 64 * large(0).length, `${counts.total.fetchBytes} bytes were loaded`)
    t.ok(passes < 1000, `${passes} passes`)
  })
}

test('lists and indexes are cached up to their own limit, and the default of the cache fits a small process', async t => {
  for (const [limit, requests] of [
    [1_000_000, 4],
    [1, 6]
  ]) {
    const { reads, store, partitionOf, timed } = readerOf(`remote.log.index.file.cache.total.size.bytes=${limit}`)
    const partition = await partitionOf(evenSegments(5, 2))
    for (const from of [0, 1]) await timed(reads.readEitherTier(partition, from, ALL))
    t.equal(store.requests.get, requests)
  }
  const defaults = withDefaultsFor({ heapBytes: 2 ** 27, totalBytes: 2 ** 28 }, new Map())
  t.equal(defaults.get('moldau.remote.cache.bytes')?.text, String(2 ** 24))
})

test('reader threads and pending tasks limit the requests, and refused readers get their turn', async t => {
  const { reads, store, clock, partitionOf, timed } = readerOf(
    'remote.log.reader.threads=2',
    'remote.log.reader.max.pending.tasks=3'
  )
  const partitions: TieredPartition[] = []
  for (let index = 0; index < 12; index++) partitions.push(await partitionOf(evenSegments(1, 1)))
  const all = Promise.all(partitions.map(each => consume(reads, [each])))
  await clock.settle()
  t.strictSame({ sent: store.requests.get, waiting: reads.queueSize }, { sent: 2, waiting: 3 })
  t.strictSame(
    (await timed(all)).result,
    partitions.map(() => [[0]])
  )
})

test('a response keeps its bytes when the cache reuses their memory', async t => {
  memoryPool.isPoisonous = true
  const { reads, partitionOf, timed } = readerOf('moldau.remote.cache.bytes=0')
  const partition = await partitionOf(evenSegments(1, 4, large))
  const heldBytes = (): number => memoryPool.sizeInBytes - memoryPool.idleBytes
  const before = heldBytes()
  const holds = new Holds()
  const held = await timed(reads.readEitherTier(partition, 0, { ...ALL, holds }))
  const kept = await timed(reads.readEitherTier(partition, 1, ALL))
  await timed(consume(reads, [partition]))
  t.ok(held.result.records[0]!.equals(large(0)))
  t.ok(kept.result.records[0]!.equals(large(1)))
  holds.letGo()
  reads.close()
  t.equal(heldBytes(), before, 'all memory is back in the pool')
})

test('while the store is down, a hundred waiting partitions cause few requests and passes', async t => {
  const { reads, store, clock, partitionOf, timed } = readerOf()
  const partitions: TieredPartition[] = []
  for (let index = 0; index < 100; index++) partitions.push(await partitionOf(evenSegments(1, 1)))
  store.faults.down = 'refuses'
  let passes = 0
  const all = consume(reads, partitions, () => passes++)
  await clock.advance(2000)
  const before = { passes, requests: store.requests.get }
  await clock.advance(5000)
  t.ok(store.requests.get - before.requests <= 51, `${store.requests.get - before.requests} requests in 5 s`)
  t.ok(passes - before.passes <= 200, `${passes - before.passes} passes in 5 s`)
  store.faults.down = false
  const { result, ms } = await timed(all)
  t.strictSame(
    result,
    partitions.map(() => [0])
  )
  t.ok(ms < 3000, `${ms} ms`)
})

test('a damaged chunk is never returned, and the chunks around it and other partitions are', async t => {
  const { reads, store, clock, partitionOf, timed } = readerOf()
  const partition = await partitionOf(evenSegments(1, 20))
  const other = await partitionOf(evenSegments(1, 2))
  const object = store.objects.get(store.keys().find(each => each.endsWith('.log'))!)!
  const at = 11 * batchAt(0).length - 2
  object[at]! ^= 1
  let isDone = false
  const all = consume(reads, [partition, other]).finally(() => (isDone = true))
  await clock.advance(3000)
  t.notOk(isDone)
  for (const [each, from] of [
    [partition, 9],
    [partition, 11],
    [other, 1]
  ] as const)
    t.strictSame(offsetsIn((await timed(reads.readEitherTier(each, from, ALL))).result.records), [from])
  await t.rejects(timed(reads.readEitherTier(partition, 10, ALL)), { code: 'ERR_REMOTE_CORRUPT' })
  object[at]! ^= 1
  t.strictSame((await timed(all)).result, [upTo(20), upTo(2)])
})

test('a list that is replaced during a read is no failure', async t => {
  const { reads, store, partitionOf, timed } = readerOf()
  const partition = await partitionOf(evenSegments(5, 1))
  const folder = 'topics/id/0/'
  const list = partition.remote.lists[0]!
  const writer = new ListWriter({ sequence: 2, id: 'f'.repeat(16) })
  writer.add((await timed(Array.fromAsync(segmentsIn(store, folder, list)))).result.flat())
  const successor = (await timed(writer.write(store, folder))).result
  const reading = reads.readEitherTier(partition, 1, ALL)
  store.objects.delete(listKey(folder, list))
  partition.remote = { ...partition.remote, lists: [successor] }
  t.strictSame(offsetsIn((await timed(reading)).result.records), [1])
})

test('in another leader epoch, the cache has nothing of the earlier history', async t => {
  const { reads, partitionOf, timed } = readerOf()
  const partition = await partitionOf(evenSegments(1, 1))
  await timed(reads.readEitherTier(partition, 0, ALL))
  const { remote, topicPartition } = await partitionOf(evenSegments(1, 1, large))
  Object.assign(partition, { remote, topicPartition, leaderEpoch: 1 })
  t.equal((await timed(reads.readEitherTier(partition, 0, ALL))).result.sizeInBytes, large(0).length)
})

test('the gaps of a log that was compacted are passed, also if they are larger than the cache', async t => {
  const emptied = (offset: Offset): Buffer => {
    const batch = batchAt(offset)
    batch.writeInt32BE(0, 57)
    t.equal(recordCount(batch, 0), 0)
    return batch
  }
  const { reads, clock, partitionOf, timed } = readerOf('moldau.remote.cache.bytes=0')
  const partition = await partitionOf([
    { endOffset: 10, chunks: [batchAt(3), batchAt(5)] },
    { endOffset: 20, chunks: [] },
    { endOffset: 30, chunks: [emptied(21), emptied(22), Buffer.concat([emptied(23), batchAt(27)])] },
    { endOffset: 40, chunks: [emptied(31)] }
  ])
  for (const [from, first] of [
    [0, 3],
    [4, 5],
    [6, 27],
    [15, 27]
  ] as const)
    t.strictSame(offsetsIn((await timed(reads.readEitherTier(partition, from, ALL))).result.records), [first])
  const read = () => reads.read(partition, 28, { ...ALL, loading: 'urgent', isConsumer: true })
  for (let pass = 0; pass < 5 && read().kind === 'wait'; pass++) await clock.advance(100)
  t.strictSame(read(), { kind: 'local', from: 40 })
})
