// The decisions of compaction: the key map, the range to compact, the merging of segments, and the remaining records of
// a batch. The results are compared byte by byte with those of Kafka's cleaner.
import { readFileSync } from 'node:fs'
import { test } from 'tap'
import * as batch from '../../../protocol/records/batch.ts'
import { type BatchDraft, buildBatch } from '../../../protocol/records/builder.ts'
import { decodeRecords } from '../../../protocol/records/records.ts'
import { cleanableOf, groupSegments, holdsProducerState, type LogView } from '../../../storage/cleaner/compaction.ts'
import { OffsetMap } from '../../../storage/cleaner/offset-map.ts'
import { ProducerStates } from '../../../storage/log/producers/producers.ts'
import { shows } from '../../harness/shows.ts'
import { sampleConfig } from '../sample-config.ts'
import { compactBatch } from './steps.ts'

const NOW = 1700000000000
const key = (n: number | string): Buffer => Buffer.from(`k${n}`)

function mapOf(entries: Record<string, number>, latestOffset: number): OffsetMap {
  const map = new OffsetMap(2 ** 16, 0.9)
  for (const [name, offset] of Object.entries(entries)) map.put(Buffer.from(name), offset)
  map.latestOffset = latestOffset
  return map
}

/** Records as [key, value]; a null value is a tombstone. */
function batchOf(records: [string | null, string | null][], changes: Partial<BatchDraft> = {}): Buffer {
  return buildBatch({
    baseOffset: 100,
    partitionLeaderEpoch: 3,
    records: records.map(([k, v], i) => ({
      timestamp: NOW + i,
      key: k === null ? null : Buffer.from(k),
      value: v === null ? null : Buffer.from(v)
    })),
    ...changes
  })
}

const rules = (map: OffsetMap, nowMs = NOW, deleteRetentionMs = 1000) => ({ map, nowMs, deleteRetentionMs })
const offsetsOf = (bytes: Buffer | null): number[] =>
  bytes === null ? [] : [...decodeRecords(bytes, 0)].map(record => record.offset)

test('the key map contains the newest offset of each key, and grows up to its limit', async t => {
  const map = new OffsetMap(24 * 5000, 0.9)
  t.ok(map.sizeInBytes < 24 * 5000, 'it starts small')
  let refused = 0
  for (let i = 0; i < 4500; i++) if (!map.put(key(i), i)) refused++
  t.equal(refused, 0)
  t.equal(map.put(key('new'), 9), false, 'full')
  t.ok(map.put(key(7), 9000), 'known keys are still updated')
  t.equal(map.size, 4500)
  t.equal(map.get(key(7)), 9000)
  t.equal(map.get(key(4499)), 4499)
  t.equal(map.get(key('new')), -1)
  t.equal(map.sizeInBytes, 24 * 5000)
  const large = new OffsetMap(24 * 80000, 0.9)
  let count = 0
  while (large.put(key(count), count)) count++
  t.ok(count > 80000 * 0.8 && count <= 80000 * 0.9, `${count} keys in many shards`)
  let wrong = 0
  for (let i = 0; i < count; i++) if (large.get(key(i)) !== i) wrong++
  t.equal(wrong, 0)
  const tiny = new OffsetMap(1, 0.9)
  t.ok(tiny.put(key(1), 1), 'one key always fits')
  t.notOk(tiny.put(key(2), 2))
})

test('compaction retains the newest record of each key, with any codec', async t => {
  for (const compression of batch.CODECS) {
    const from = batchOf(
      [
        ['a', '1'],
        ['b', '1'],
        ['a', '2'],
        ['c', '1']
      ],
      { compression }
    )
    const map = mapOf({ a: 102, b: 500, c: 103 }, 600)
    const kept = compactBatch(from, 0, rules(map), false) as Buffer
    batch.checkBatch(kept, 0)
    t.strictSame(offsetsOf(kept), [102, 103], compression)
    t.equal(batch.compressionOf(kept, 0), compression)
    t.equal(batch.baseOffset(kept, 0), 100, 'offsets do not change')
    t.equal(batch.lastOffset(kept, 0), 103)
    t.equal(batch.partitionLeaderEpoch(kept, 0), 3)
    t.strictSame(
      [...decodeRecords(kept, 0)].map(record => record.timestamp),
      [NOW + 2, NOW + 3]
    )
    t.equal(batch.maxTimestamp(kept, 0), NOW + 3)
  }
})

test("compaction retains the newest record of each key, and all records beyond the key map's range", async t => {
  const from = batchOf([
    ['a', '1'],
    ['a', '2'],
    ['a', '3']
  ])
  t.strictSame(offsetsOf(compactBatch(from, 0, rules(mapOf({ a: 101 }, 101)), false)), [101, 102])
  const untouched = compactBatch(from, 0, rules(mapOf({ z: 1 }, 99)), false) as Buffer
  t.ok(untouched.equals(from), 'the same bytes')
  t.strictSame(
    offsetsOf(
      compactBatch(
        batchOf([
          [null, 'x'],
          ['a', '1']
        ]),
        0,
        rules(mapOf({}, 999)),
        false
      )
    ),
    [101]
  )
})

test('the first compaction sets a delete horizon, and tombstones are removed after that horizon', async t => {
  const from = batchOf([
    ['a', null],
    ['b', '1']
  ])
  const map = mapOf({ a: 100, b: 101 }, 200)
  const marked = compactBatch(from, 0, rules(map), false) as Buffer
  batch.checkBatch(marked, 0)
  t.ok(batch.hasDeleteHorizon(marked, 0))
  t.equal(batch.baseTimestamp(marked, 0), NOW + 1000)
  t.strictSame(
    [...decodeRecords(marked, 0)].map(record => [record.offset, record.timestamp]),
    [
      [100, NOW],
      [101, NOW + 1]
    ]
  )
  const later = compactBatch(marked, 0, rules(map, NOW + 999), false) as Buffer
  t.ok(later.equals(marked), 'the horizon is set once, and tombstones stay until then')
  const gone = compactBatch(marked, 0, rules(map, NOW + 1000), false) as Buffer
  t.strictSame(offsetsOf(gone), [101])
  t.ok(batch.hasDeleteHorizon(gone, 0), 'it is the base of the record timestamps')
  t.strictSame(
    [...decodeRecords(gone, 0)].map(record => record.timestamp),
    [NOW + 1]
  )
  const forever = compactBatch(from, 0, rules(map, NOW, Number.POSITIVE_INFINITY), false) as Buffer
  t.notOk(batch.hasDeleteHorizon(forever, 0), 'delete.retention.ms without a limit')
  t.strictSame(
    offsetsOf(compactBatch(from, 0, rules(mapOf({ a: 900, b: 101 }, 999)), false)),
    [101],
    'superseded tombstones are removed at once'
  )
})

test('compaction removes a batch that has no records left, or keeps only its header', async t => {
  const from = batchOf(
    [
      ['a', '1'],
      ['a', '2']
    ],
    { producerId: 4001, producerEpoch: 2, baseSequence: 7, compression: 'gzip' }
  )
  const map = mapOf({ a: 500 }, 999)
  t.equal(compactBatch(from, 0, rules(map), false), null)
  const header = compactBatch(from, 0, rules(map), true) as Buffer
  t.equal(header.length, batch.BATCH_HEADER_BYTES)
  batch.checkBatch(header, 0)
  t.strictSame([batch.baseOffset(header, 0), batch.lastOffset(header, 0)], [100, 101])
  t.strictSame(
    [batch.producerId(header, 0), batch.producerEpoch(header, 0), batch.lastSequence(header, 0)],
    [4001, 2, 8]
  )
  const again = compactBatch(header, 0, rules(map), true) as Buffer
  t.ok(again.equals(header))
  t.equal(compactBatch(header, 0, rules(map), false), null, 'it is removed when its producer has expired')
})

test('the cleaner recognises the last batch of a producer until the producer expires', async t => {
  const producers = new ProducerStates({ producerIdExpirationMs: 1000 })
  const first = batchOf([['a', '1']], { producerId: 1, producerEpoch: 0, baseSequence: 0, baseOffset: 0 })
  const second = batchOf([['a', '2']], { producerId: 1, producerEpoch: 0, baseSequence: 1, baseOffset: 1 })
  for (const bytes of [first, second]) producers.update(bytes, 0)
  t.notOk(holdsProducerState(producers, first, 0))
  t.ok(holdsProducerState(producers, second, 0))
  t.notOk(holdsProducerState(producers, batchOf([['a', '1']]), 0))
  producers.expire(NOW * 2)
  t.notOk(holdsProducerState(producers, second, 0))
})

test('the records of a control batch are not compacted by their keys', async t => {
  const from = batchOf([['a', '1']], { control: true, producerId: 1 })
  t.ok((compactBatch(from, 0, rules(mapOf({ a: 500 }, 999)), false) as Buffer).equals(from))
})

test('compaction retains the timestamp of a batch with LogAppendTime', async t => {
  const from = batchOf(
    [
      ['a', '1'],
      ['b', null]
    ],
    { timestampType: 'LogAppendTime', maxTimestamp: NOW + 77 }
  )
  const kept = compactBatch(from, 0, rules(mapOf({ a: 500 }, 999)), false) as Buffer
  t.strictSame(
    [...decodeRecords(kept, 0)].map(record => record.timestamp),
    [NOW + 77]
  )
  t.equal(batch.timestampTypeOf(kept, 0), 'LogAppendTime')
})

test("the result of compaction equals Kafka's, byte for byte", async t => {
  const golden = new Map<string, Buffer>()
  for (const line of readFileSync('test/golden/records.jsonl', 'utf8').split('\n').filter(Boolean)) {
    const { name, hex } = JSON.parse(line) as { name: string; hex: string }
    golden.set(name, Buffer.from(hex, 'hex'))
  }
  for (const name of ['compacted-sparse', 'compacted-sparse-zstd', 'compacted-empty', 'delete-horizon']) {
    const bytes = golden.get(name) as Buffer
    const nothingNew = mapOf({}, -1) // This map is empty, so all records stay.
    const early = rules(nothingNew, 0)
    t.equal((compactBatch(bytes, 0, early, true) as Buffer).toString('hex'), bytes.toString('hex'), `${name} stays`)
  }
  const horizon = golden.get('delete-horizon-set-by-cleaner') as Buffer
  const drafts = [...decodeRecords(horizon, 0)].map(record => ({ ...record, offsetDelta: record.offset - 60 }))
  const original = buildBatch({
    baseOffset: 60,
    partitionLeaderEpoch: batch.partitionLeaderEpoch(horizon, 0),
    producerId: batch.producerId(horizon, 0),
    producerEpoch: batch.producerEpoch(horizon, 0),
    baseSequence: batch.baseSequence(horizon, 0),
    lastOffsetDelta: batch.lastOffsetDelta(horizon, 0),
    records: drafts
  })
  const marked = compactBatch(original, 0, rules(mapOf({}, -1), batch.baseTimestamp(horizon, 0), 0), false) as Buffer
  t.equal(marked.toString('hex'), horizon.toString('hex'), 'a horizon is set')
})

const segment = (baseOffset: number, sizeInBytes: number, largestTimestamp = 0, firstTimestamp = largestTimestamp) => ({
  baseOffset,
  sizeInBytes,
  largestTimestamp,
  firstTimestamp,
  indexSizeInBytes: 8
})

function view(changes: Partial<LogView> = {}): LogView {
  return {
    closed: [segment(0, 100, NOW - 50), segment(10, 300, NOW - 20), segment(20, 100, NOW - 10)],
    activeBaseOffset: 30,
    logStartOffset: 0,
    logEndOffset: 35,
    stableOffset: 35,
    ...changes
  }
}

test('the range to compact starts at the last cleaned offset and ends before unstable or recent records', async t => {
  const config = sampleConfig({ compacts: true })
  const range = (log: LogView, recorded?: number, changes = {}) =>
    cleanableOf(log, recorded, { ...config, ...changes }, NOW)
  shows(t, range(view()), { firstDirtyOffset: 0, firstUncleanableOffset: 30, dirtyRatio: 1, isDue: true })
  shows(t, range(view(), 20), { firstDirtyOffset: 20, dirtyRatio: 0.2, isDue: false })
  shows(t, range(view(), 20, { minCleanableDirtyRatio: 0.1 }), { isDue: true })
  shows(t, range(view(), 10), { dirtyRatio: 0.8, cleanableBytes: 400, isDue: true })
  shows(t, range(view(), 99), { firstDirtyOffset: 0 }, 'recorded beyond the end: starts at the log start')
  shows(t, range(view({ logStartOffset: 5 }), 2), { firstDirtyOffset: 5 })
  shows(t, range(view({ stableOffset: 15 })), { firstUncleanableOffset: 15 })
  shows(t, range(view(), 0, { minCompactionLagMs: 15 }), { firstUncleanableOffset: 20 })
  shows(t, range(view(), 20, { minCompactionLagMs: 15 }), { firstUncleanableOffset: 20, isDue: false })
  shows(t, range(view(), 20, { maxCompactionLagMs: 9 }), { isDue: true }, 'overdue, whatever the ratio')
  shows(t, range(view(), 20, { maxCompactionLagMs: 11 }), { isDue: false })
  shows(t, range(view(), 30), { isDue: false, cleanableBytes: 0 })
  shows(t, range(view({ closed: [], activeBaseOffset: 0 })), { isDue: false, dirtyRatio: 0 })
})

test('compaction merges small segments, up to the size limits for segments and indexes', async t => {
  const segments = [segment(0, 400), segment(10, 500), segment(20, 200), segment(30, 900), segment(40, 100)]
  const ends = [10, 20, 30, 40, 50]
  const bases = (changes = {}) =>
    groupSegments(segments, ends, sampleConfig({ segmentBytes: 1000, ...changes })).map(g => g.map(s => s.baseOffset))
  t.strictSame(bases(), [[0, 10], [20], [30, 40]])
  t.strictSame(bases({ segmentIndexBytes: 8 }), [[0], [10], [20], [30], [40]])
  const far = groupSegments([segment(0, 1), segment(5, 1)], [5, 2 ** 31 + 1], sampleConfig())
  t.strictSame(far.length, 2, 'relative offsets have 31 bits')
  t.strictSame(groupSegments([], [], sampleConfig()), [])
})
