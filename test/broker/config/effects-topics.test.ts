// Tests how topic settings, and the broker settings that provide their defaults, affect the logs of a running broker.
// The tests change settings when a topic is created, for all topics at once, and while records arrive.

import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { test } from 'tap'
import { EARLIEST, LATEST } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { compressionOf, setCrc } from '../../../protocol/records/batch.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { unixPath } from '../../../storage/files/files-memory.ts'
import { shows } from '../../harness/shows.ts'
import { until } from '../../harness/waiting.ts'
import { type TestBroker, worldOf } from '../broker-fixture.ts'

const TOPIC = 2
const BROKER = 4
const MINUTE_MS = 60_000
const DAY_MS = 24 * 60 * MINUTE_MS

/** Produces a record with this timestamp, and returns the error code. */
async function taken(world: TestBroker, topic: string, timestamp: number): Promise<number> {
  return (await world.produce(topic, [{ value: 'v', timestamp }])).errorCode
}

test('segment.bytes and log.segment.bytes limit the size of a segment, even after a dynamic change', async t => {
  const world = await worldOf(t, 'log.segment.bytes=1048576')
  await world.create('a')
  await world.create('b', { 'segment.bytes': '4194304' })
  for (const topic of ['a', 'b']) {
    for (let n = 0; n < 3; n++) await world.produce(topic, [{ value: 'x'.repeat(600_000) }])
  }
  t.equal(world.logFiles('a').length, 3)
  t.equal(world.logFiles('b').length, 1)
  await world.set(TOPIC, 'b', 'segment.bytes', '1048576')
  await world.produce('b', [{ value: 'x'.repeat(600_000) }])
  t.equal(world.logFiles('b').length, 2)
})

test('segment.ms and segment.jitter.ms: a segment is rolled when its records are old enough', async t => {
  const world = await worldOf(t, 'log.roll.hours=1')
  await world.create('a')
  await world.create('b', { 'segment.ms': String(10 * MINUTE_MS) })
  for (const topic of ['a', 'b']) await world.produce(topic, [{ value: '1' }])
  world.clock.advance(20 * MINUTE_MS)
  for (const topic of ['a', 'b']) await world.produce(topic, [{ value: '2' }])
  t.equal(world.logFiles('a').length, 1)
  t.equal(world.logFiles('b').length, 2)

  const early = { 'segment.jitter.ms': String(60 * MINUTE_MS) }
  const topics = Array.from({ length: 8 }, (_, n) => `c${n}`)
  for (const topic of topics) await world.create(topic, early)
  const counts = async () => {
    for (const topic of topics) await world.produce(topic, [{ value: '1' }])
    return topics.filter(topic => world.logFiles(topic).length > 2).length
  }
  // The jitter does not apply to the first segment of a log. This call makes each log roll to its second segment.
  await counts()
  world.clock.advance(61 * MINUTE_MS)
  t.equal(await counts(), 0)
  world.clock.advance(45 * MINUTE_MS)
  t.ok((await counts()) > 0, 'with jitter, some segments roll earlier')
})

test('segment.index.bytes and index.interval.bytes: a new segment begins when the index is full', async t => {
  const world = await worldOf(t)
  await world.create('a', { 'segment.index.bytes': '24', 'index.interval.bytes': '100' })
  await world.create('b', { 'segment.index.bytes': '24', 'index.interval.bytes': '1000000' })
  await world.create('c', { 'index.interval.bytes': '100' })
  for (const topic of ['a', 'b', 'c'])
    for (let n = 0; n < 8; n++) await world.produce(topic, [{ value: 'x'.repeat(200) }])
  t.ok(world.logFiles('a').length > 1)
  t.equal(world.logFiles('b').length, 1)
  t.equal(world.logFiles('c').length, 1)
})

test('preallocate: a new segment file gets its full size, and is trimmed when the segment is full', async t => {
  const world = await worldOf(t, 'log.preallocate=true', 'log.segment.bytes=1048576')
  await world.create('a')
  await world.create('b', { preallocate: 'false' })
  for (const topic of ['a', 'b'])
    for (let n = 0; n < 2; n++) await world.produce(topic, [{ value: 'x'.repeat(600_000) }])
  const sizes = (topic: string) =>
    world.logFiles(topic).map(each => statSync(`${world.directory}/${topic}-0/${each}`).size > 1_000_000)
  t.strictSame(sizes('a'), [false, true])
  t.strictSame(sizes('b'), [false, false])
})

test('a batch larger than max.message.bytes or message.max.bytes is refused', async t => {
  const world = await worldOf(t, 'message.max.bytes=1000')
  await world.create('a')
  await world.create('b', { 'max.message.bytes': '3000' })
  const sent = async (topic: string) => (await world.produce(topic, [{ value: 'x'.repeat(2000) }])).errorCode
  t.equal(await sent('a'), ErrorCode.MESSAGE_TOO_LARGE)
  t.equal(await sent('b'), 0)
  await world.set(BROKER, '', 'message.max.bytes', '5000')
  t.equal(await sent('a'), 0, 'the higher limit applies at once')
  await world.set(BROKER, '', 'message.max.bytes', null)
  t.equal(await sent('a'), ErrorCode.MESSAGE_TOO_LARGE, 'the limit before the change applies again')
})

test('max.decompressed.message.bytes, moldau.check.compressed.batches: large and damaged compressed records are refused', async t => {
  const world = await worldOf(t, 'max.decompressed.message.bytes=1000')
  await world.create('a')
  await world.create('b', { 'max.decompressed.message.bytes': '3000' })
  const records = [{ timestamp: world.clock.nowMs(), key: null, value: Buffer.alloc(2000) }]
  const sent = async (topic: string) =>
    (await world.produceBatch(topic, buildBatch({ records, compression: 'gzip' }))).errorCode
  t.equal(await sent('a'), ErrorCode.INVALID_RECORD)
  t.equal(await sent('b'), 0)
  const damaged = async () => {
    const batch = buildBatch({ records, compression: 'gzip' })
    batch.fill(0, batch.length - 20)
    setCrc(batch, 0)
    return (await world.produceBatch('a', batch)).errorCode
  }
  await world.set(BROKER, '', 'max.decompressed.message.bytes', '2147483639')
  t.equal(await sent('a'), 0, 'the higher limit applies at once')
  t.equal(await damaged(), ErrorCode.INVALID_RECORD)
  await world.set(BROKER, '', 'moldau.check.compressed.batches', 'false')
  t.equal(await damaged(), 0, 'without the check a damaged batch is accepted')
})

test('message.timestamp.type, .before.max.ms, .after.max.ms: the broker checks or replaces timestamps', async t => {
  const world = await worldOf(t, 'log.message.timestamp.after.max.ms=1000')
  const now = world.clock.nowMs()
  await world.create('a')
  await world.create('b', { 'message.timestamp.before.max.ms': '1000', 'message.timestamp.after.max.ms': '5000' })
  t.equal(await taken(world, 'a', now + 2000), ErrorCode.INVALID_TIMESTAMP)
  t.equal(await taken(world, 'a', now - DAY_MS), 0)
  t.equal(await taken(world, 'b', now + 2000), 0)
  t.equal(await taken(world, 'b', now - 2000), ErrorCode.INVALID_TIMESTAMP)
  await world.create('c', { 'message.timestamp.type': 'LogAppendTime' })
  t.equal((await world.produce('c', [{ value: 'v', timestamp: 5 }])).logAppendTimeMs, now)
  t.equal((await world.produce('a', [{ value: 'v', timestamp: 5 }])).logAppendTimeMs, -1)
})

test('compression.type and compression levels: the broker compresses batches with the codec and level of the topic', async t => {
  const world = await worldOf(t, 'compression.type=gzip')
  const value = Array.from({ length: 2000 }, (_, n) => String(n * n)).join(' ')
  const stored = async (topic: string, configs: { [key: string]: string }) => {
    await world.create(topic, configs)
    shows(t, await world.produce(topic, [{ value }]), { errorCode: 0 }, topic)
    const { records } = await world.fetch(topic, 0)
    return { codec: compressionOf(records as Buffer, 0), size: records?.length ?? 0 }
  }
  t.equal((await stored('inherited', {})).codec, 'gzip')
  t.equal((await stored('producer', { 'compression.type': 'producer' })).codec, 'none')
  t.equal((await stored('snappy', { 'compression.type': 'snappy' })).codec, 'snappy')
  for (const [codec, low, high] of [
    ['gzip', '1', '9'],
    ['zstd', '1', '19']
  ] as const) {
    const key = `compression.${codec}.level`
    const sizeAt = async (level: string) =>
      (await stored(`${codec}${level}`, { 'compression.type': codec, [key]: level })).size
    const [loose, tight] = await Promise.all([sizeAt(low), sizeAt(high)])
    t.not(tight, loose, `${key}: ${loose} and ${tight} bytes`)
  }
})

test('retention.bytes, log.retention.bytes, log.initial.task.delay.ms, log.retention.check.interval.ms delete old segments', async t => {
  const world = await worldOf(
    t,
    'log.retention.check.interval.ms=7000',
    'log.initial.task.delay.ms=1000',
    'log.segment.bytes=1048576'
  )
  await world.create('a', { 'retention.bytes': '1500000' })
  await world.create('b')
  for (const topic of ['a', 'b']) {
    for (let n = 0; n < 4; n++) await world.produce(topic, [{ value: 'x'.repeat(900_000) }])
  }
  world.clock.advance(1000)
  await until(async () => (await world.offset('a', EARLIEST)) === 2, 'two segments of a are gone')
  t.equal(await world.offset('b', EARLIEST), 0)
  await world.set(BROKER, '', 'log.retention.bytes', '1500000')
  world.clock.advance(7000)
  await until(async () => (await world.offset('b', EARLIEST)) === 2, 'the new value applies at once to all topics')
})

test('retention.ms, log.retention.hours, .minutes, .ms delete old segments; file.delete.delay.ms delays the file deletion', async t => {
  const world = await worldOf(t, 'log.retention.hours=2', 'log.roll.ms=1000', 'log.segment.delete.delay.ms=60000')
  await world.create('a')
  await world.create('b', { 'retention.ms': '-1' })
  const start = world.clock.nowMs()
  for (const topic of ['a', 'b']) await world.produce(topic, [{ value: 'old' }])
  world.clock.advance(90 * MINUTE_MS)
  for (const topic of ['a', 'b']) await world.produce(topic, [{ value: 'new' }])
  t.equal(await world.offset('a', EARLIEST), 0)
  world.clock.advance(25 * MINUTE_MS)
  await world.advanceUntil(async () => (await world.offset('a', EARLIEST)) === 1, 10_000, 'the old segment is gone')
  const age = world.clock.nowMs() - start
  t.ok(age > 120 * MINUTE_MS && age < 130 * MINUTE_MS, `deleted after ${age / MINUTE_MS} minutes`)
  t.equal(await world.offset('b', EARLIEST), 0)
  await until(() => world.filesOf('a').some(each => each.endsWith('.log.deleted')), 'the file remains for its delay')
  // The delay begins after an fsync of the directory.
  await world.advanceUntil(
    async () => !world.filesOf('a').some(each => each.endsWith('.deleted')),
    MINUTE_MS,
    'the file is deleted after the delay'
  )
})

test('cleanup.policy: compact refuses records without a key; an empty policy retains records forever', async t => {
  const world = await worldOf(t, 'log.retention.ms=1000', 'log.roll.ms=1000')
  await world.create('compacted', { 'cleanup.policy': 'compact' })
  await world.create('kept', { 'cleanup.policy': '' })
  await world.create('plain')
  t.equal((await world.produce('compacted', [{ value: 'v' }])).errorCode, ErrorCode.INVALID_RECORD)
  t.equal((await world.produce('compacted', [{ key: 'k', value: 'v' }])).errorCode, 0)
  for (const topic of ['kept', 'plain']) await world.produce(topic, [{ value: 'v' }])
  world.clock.advance(10 * MINUTE_MS)
  await until(async () => (await world.offset('plain', EARLIEST)) === 1, 'plain is empty')
  t.equal(await world.offset('kept', EARLIEST), 0)
  t.equal(await world.offset('compacted', EARLIEST), 0)
  await world.set(BROKER, '1', 'log.cleanup.policy', 'compact')
  t.equal(
    (await world.produce('plain', [{ value: 'v' }])).errorCode,
    ErrorCode.INVALID_RECORD,
    'the new default applies at once to topics without a value of their own'
  )
  await world.set(BROKER, '1', 'log.cleanup.policy', null)
  t.equal((await world.produce('plain', [{ value: 'v' }])).errorCode, 0)
})

test('moldau.log.flush.policy, flush.messages, flush.ms determine when a log is synced', async t => {
  const syncsOf = (world: TestBroker, topic: string) =>
    world.files.log.filter(
      each =>
        each.operation === 'fdatasync' && unixPath(each.path).includes(`/${topic}-0/`) && each.path.endsWith('.log')
    ).length
  const group = await worldOf(t)
  await group.create('a')
  await group.produce('a', [{ value: 'v' }])
  t.ok(syncsOf(group, 'a') > 0, 'group-commit: the log is synced before the acknowledgement')

  const cached = await worldOf(t, 'moldau.log.flush.policy=page-cache', 'log.flush.scheduler.interval.ms=1000')
  await cached.create('a')
  await cached.create('b', { 'flush.messages': '3', 'flush.ms': '9223372036854775807' })
  await cached.create('c', { 'flush.ms': '5000' })
  for (const topic of ['a', 'b', 'c']) await cached.produce(topic, [{ value: 'v' }])
  t.strictSame(
    ['a', 'b', 'c'].map(topic => syncsOf(cached, topic)),
    [0, 0, 0],
    'page-cache: the log is not synced before the acknowledgement'
  )
  for (let n = 0; n < 2; n++) await cached.produce('b', [{ value: 'v' }])
  await until(() => syncsOf(cached, 'b') > 0, 'after three records')
  cached.clock.advance(1000)
  await until(() => syncsOf(cached, 'a') > 0, 'log.flush.scheduler.interval.ms is the default of flush.ms')
  t.equal(syncsOf(cached, 'c'), 0)
  cached.clock.advance(4000)
  await until(() => syncsOf(cached, 'c') > 0, 'after flush.ms')
})

test('min.insync.replicas is capped at the replication factor', async t => {
  const world = await worldOf(t, 'min.insync.replicas=2')
  await world.create('a')
  t.equal((await world.produce('a', [{ value: 'v' }])).errorCode, 0)
})

test('replica.high.watermark.checkpoint.interval.ms, log.flush.offset.checkpoint.interval.ms: offsets are stored at the interval', async t => {
  const world = await worldOf(
    t,
    'replica.high.watermark.checkpoint.interval.ms=5000',
    'log.flush.offset.checkpoint.interval.ms=60000'
  )
  await world.create('a')
  await world.produce('a', [{ value: 'v' }])
  t.equal(await world.offset('a', LATEST), 1)
  const says = (file: string) => {
    try {
      return /^a 0 1$/m.test(readFileSync(`${world.directory}/${file}`, 'utf8'))
    } catch {
      return false
    }
  }
  t.notOk(says('replication-offset-checkpoint'))
  world.clock.advance(5000)
  await until(() => says('replication-offset-checkpoint'), 'the high watermark')
  t.notOk(says('recovery-point-offset-checkpoint'))
  world.clock.advance(55_000)
  await until(() => says('recovery-point-offset-checkpoint'), 'the recovery point')
})

test('log.flush.start.offset.checkpoint.interval.ms: log start offsets are stored at the interval', async t => {
  const world = await worldOf(t, 'log.flush.start.offset.checkpoint.interval.ms=5000')
  await world.create('a')
  for (let n = 0; n < 3; n++) await world.produce('a', [{ value: 'v' }])
  // Advances the log start offset directly, as retention does. A DeleteRecords request cannot be used here, because it
  // stores the new offset at once.
  world.broker.services.partitions.locate('a', null, 0).partition!.log.advanceLogStartOffset(2)
  t.equal(await world.offset('a', EARLIEST), 2)
  const written = () => {
    const path = `${world.directory}/log-start-offset-checkpoint`
    return existsSync(path) && /^a 0 2$/m.test(readFileSync(path, 'utf8'))
  }
  t.notOk(written())
  await world.advanceUntil(() => written(), 1000, 'the log start offset is written down')
})

test('a snapshot is written at metadata.log.max.record.bytes.between.snapshots or metadata.log.max.snapshot.interval.ms', async t => {
  const snapshots = (world: TestBroker) =>
    readdirSync(`${world.directory}/__cluster_metadata-0`).filter(each => /^0*[1-9]\d*-.*\.checkpoint$/.test(each))
      .length
  const bySize = await worldOf(t, 'metadata.log.max.record.bytes.between.snapshots=1500')
  const before = snapshots(bySize)
  for (let n = 0; n < 10; n++) await bySize.create(`topic-${n}`, { 'retention.ms': '1000' })
  await bySize.advanceUntil(() => snapshots(bySize) > before, 10, 'a snapshot after 1500 bytes')

  const byTime = await worldOf(t, 'metadata.log.max.snapshot.interval.ms=60000')
  await byTime.create('a')
  byTime.clock.advance(30_000)
  t.equal(snapshots(byTime), 0)
  await byTime.advanceUntil(() => snapshots(byTime) > 0, 1000, 'a snapshot after a minute')
  t.ok(byTime.clock.nowMs() - 1_700_000_000_000 >= 60_000)
})

test('moldau.disk.reserve.bytes: if free space is below the reserve, only produce requests are refused', async t => {
  const world = await worldOf(t, `moldau.disk.reserve.bytes=${2 ** 52}`)
  await world.create('a')
  t.equal((await world.produce('a', [{ value: 'v' }])).errorCode, ErrorCode.KAFKA_STORAGE_ERROR)
  t.equal((await world.fetch('a', 0)).errorCode, 0)
  t.ok(world.lines.some(each => each.msg === 'disk-low'))
})
