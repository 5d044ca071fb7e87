// A range of a log becomes objects from which its batches, aborted transactions and producers can be read again.

import { test } from 'tap'
import { buildMarker } from '../../../protocol/cluster/marker.ts'
import { PRODUCER_ENTRY_BYTES } from '../../../protocol/cluster/producer-snapshot.ts'
import { setBaseOffset } from '../../../protocol/records/batch.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { MemoryFiles } from '../../../storage/files/files-memory.ts'
import { Limiter } from '../../../storage/files/limiter.ts'
import type { Log } from '../../../storage/log/log.ts'
import { joinedProducers } from '../../../storage/log/producers/producer-snapshots.ts'
import { newObjectId } from '../../../storage/remote/keys.ts'
import { LocalPart } from '../../../storage/remote/local-part.ts'
import { readExtents, readIndex } from '../../../storage/remote/segment-index.ts'
import { SegmentUpload, type UploadOptions } from '../../../storage/remote/upload.ts'
import { UploadedProducers } from '../../../storage/remote/uploaded-producers.ts'
import { MemoryStore } from '../../../storage/store/memory-store.ts'
import { RealTurnsClock } from '../../harness/clock.ts'
import { seededRandom } from '../../harness/random.ts'
import { shows } from '../../harness/shows.ts'
import { openLog, START } from '../cleaner/fixture.ts'
import { sampleConfig } from '../sample-config.ts'

const folder = 'topics/t/0/'
const random = seededRandom()

/** 30 batches. Producer 5 has a transaction from offset 10 on, which it aborts at offset 25. */
async function fixture() {
  const config = sampleConfig({ segmentBytes: 1 << 20 })
  const log: Log = await openLog(new MemoryFiles(), new RealTurnsClock(START), { config })
  const batches = [] as Buffer[]
  const snapshots = [] as Buffer[]
  for (let offset = 0; offset < 30; offset++) {
    const producer = { producerId: offset === 10 || offset === 25 ? 5 : offset % 3, producerEpoch: 0 }
    const records = [{ timestamp: START + (offset === 7 ? 99 : offset), key: null, value: Buffer.alloc(50, offset) }]
    const baseSequence = (log.producers.get(producer.producerId)?.batches.at(-1)?.lastSequence ?? -1) + 1
    const batch =
      offset === 25
        ? buildMarker({ ...producer, commits: false, coordinatorEpoch: 0 }, START)
        : buildBatch({ ...producer, baseSequence, transactional: offset === 10, records })
    snapshots.push(joinedProducers(log.state.producers))
    log.appendAsLeader(batch, { leaderEpoch: offset >> 3, origin: 'coordinator', nowMs: START })
    batches.push(
      Buffer.concat((await log.read(offset, { upto: offset + 1, maxBytes: 1, minOneMessage: true })).records)
    )
  }
  await log.flush()
  const store = new MemoryStore({ clock: { after: (_, fn) => setImmediate(fn) }, random })
  const uploadOf = (baseOffset: number, endOffset: number, changes: Partial<UploadOptions> = {}): SegmentUpload => {
    const name = { baseOffset, endOffset, sequence: 1, uploaderEpoch: 3, id: newObjectId(random) }
    const sizes = { chunkBytes: 300, objectBytes: 400 }
    const usual = { topicId: 't', producers: null, limiter: new Limiter(2), pace: () => Promise.resolve() }
    return new SegmentUpload({ store, folder, log, name, sizes, ...usual, ...changes })
  }
  const upload = (...range: Parameters<typeof uploadOf>) => uploadOf(...range).run()
  return { log, store, batches, snapshots, upload, uploadOf }
}

test('a segment has its batches, and knows the transactions that end after it', async t => {
  const { store, batches, snapshots, upload } = await fixture()
  const { segment, lastEpoch, producers } = await upload(2, 20)
  const index = await readIndex(store, folder, segment)
  const chunks = await Promise.all(index.chunks.map(each => readExtents(store, folder, segment, [each])))
  t.strictSame(Buffer.concat(chunks.flat()), Buffer.concat(batches.slice(2, 20)))
  shows(t, segment, { objects: 5, maxTimestamp: START + 99, sizeInBytes: Buffer.concat(chunks.flat()).length })
  t.strictSame(
    index.chunks.map(each => each.endOffset),
    [4, 6, 8, 10, 12, 14, 16, 18, 20]
  )
  shows(t, index.aborted, [{ producerId: 5, firstOffset: 10, lastOffset: 25 }])
  t.strictSame([lastEpoch, index.epochs.map(each => each.startOffset)], [2, [0, 8, 16]])
  t.strictSame(await readExtents(store, folder, segment, [index.producers]), [snapshots[20]])
  t.strictSame((await upload(20, 28, { producers })).producers, snapshots[28], 'the next upload goes on from it')
})

test('there is no index unless all data objects were written', async t => {
  const { store, upload } = await fixture()
  Object.assign(store.faults, { failures: 1, only: (_: string, key: string) => key.endsWith('.4.log') })
  await t.rejects(upload(0, 20), { code: 'ERR_REMOTE_STORE' })
  t.strictSame(
    store.keys().filter(key => key.endsWith('.index')),
    []
  )
})

test('an upload goes on after failures of the store, and sends no data object again that has arrived', async t => {
  const { store, batches, snapshots, uploadOf } = await fixture()
  const put = store.put.bind(store)
  const arrived: string[] = []
  store.put = (key, pieces) => put(key, pieces).then(() => void arrived.push(key))
  for (let round = 0; round < 20; round++) {
    Object.assign(store.faults, { failures: 0.3, lostAnswers: 0.3 })
    const upload = uploadOf(2, 20)
    const finish = (): ReturnType<typeof upload.run> =>
      upload.run().catch(error => (error.code === 'ERR_REMOTE_STORE' ? finish() : Promise.reject(error)))
    const { segment } = await finish()
    store.heal()
    const { chunks, producers } = await readIndex(store, folder, segment)
    const read = await Promise.all([...chunks, producers].map(each => readExtents(store, folder, segment, [each])))
    t.ok(Buffer.concat(read.flat()).equals(Buffer.concat([...batches.slice(2, 20), snapshots[20]!])))
  }
  t.strictSame(arrived.sort(), store.keys().sort())
})

test('an upload does not go on with other bytes', async t => {
  const { log, store, uploadOf } = await fixture()
  const upload = uploadOf(0, 2)
  store.faults.failures = 1
  await t.rejects(upload.run(), { code: 'ERR_REMOTE_STORE' })
  store.heal()
  const read = log.read.bind(log)
  log.read = (from, o) => read(from + 2, { ...o, upto: 4 })
  await t.rejects(upload.run(), /has changed/)
  t.strictSame(store.keys(), [])
})

test('an upload ends if the log is truncated, or has a damaged batch', async t => {
  const { log, store, upload } = await fixture()
  const pace = async (): Promise<void> => void (await log.truncateTo(28))
  await t.rejects(upload(0, 2, { pace }), { code: 'ERR_NOT_LEADER' })
  const read = log.read.bind(log)
  log.read = async (from, o) => {
    const found = await read(from, o)
    const bytes = Buffer.concat(found.records)
    bytes[70]! ^= 1
    return { ...found, records: [bytes] }
  }
  await t.rejects(upload(0, 2), { code: 'ERR_LOG_CORRUPT' })
  t.strictSame(
    store.keys().filter(key => key.endsWith('.index')),
    []
  )
})

test('every damaged or missing byte of an object is noticed', async t => {
  const { store, upload } = await fixture()
  const { segment } = await upload(0, 1)
  const readAll = async (): Promise<unknown> => {
    const { chunks, producers } = await readIndex(store, folder, segment)
    return await readExtents(store, folder, segment, [chunks[0]!, producers])
  }
  const codes = new Set<string>()
  for (const [key, whole] of [...store.objects]) {
    for (let at = 0; at < whole.length; at++) {
      for (const bytes of [whole.map((byte, index) => (index === at ? byte ^ 4 : byte)), whole.subarray(0, at)]) {
        store.objects.set(key, Buffer.from(bytes))
        codes.add(
          await readAll().then(
            () => `${key} at ${at}`,
            error => error.code
          )
        )
      }
    }
    store.objects.set(key, whole)
  }
  t.strictSame([...codes], ['ERR_REMOTE_CORRUPT'])
})

test('the part of a segment that is not uploaded has its size once it is measured, and none before', async t => {
  const { log, batches } = await fixture()
  const part = new LocalPart(log)
  const sizes = () => part.from(20).map(each => each.sizeInBytes)
  t.strictSame(sizes(), [0])
  await part.measure(20)
  t.strictSame(sizes(), [Buffer.concat(batches.slice(20)).length])
})

test('of very many producers, a segment carries the latest, and all that may still retry', async t => {
  const clock = new RealTurnsClock(START)
  const sizeAfter = (idleMs: number): number => {
    const producers = UploadedProducers.of({ clock, producerIdExpirationMs: 86_400_000 }, 0, null)
    for (let producerId = 0; producerId < 45_000; producerId++) {
      const records = [{ timestamp: START - idleMs, key: null, value: null }]
      const batch = buildBatch({ producerId, producerEpoch: 0, baseSequence: 0, records })
      setBaseOffset(batch, 0, producerId)
      producers.update(batch, 0)
    }
    return Math.floor(producers.snapshot().length / PRODUCER_ENTRY_BYTES)
  }
  t.strictSame([sizeAfter(60_000), sizeAfter(3_600_000)], [45_000, 15_000])
})
