// A log on a working disk. Crashes are in crash/crash.test.ts, disk failures in failure.test.ts, and restarts in
// recovery.test.ts.
import { test } from 'tap'
import { ErrorCode } from '../../../protocol/errors.ts'
import { baseOffset, lastOffset, partitionLeaderEpoch, sizeInBytes } from '../../../protocol/records/batch.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { decodeRecords } from '../../../protocol/records/records.ts'
import { MemoryFiles } from '../../../storage/files/files-memory.ts'
import { OpenFiles } from '../../../storage/files/open-files.ts'
import { checkpoint } from '../../../storage/log/checkpoint.ts'
import { Log, type ReadResult } from '../../../storage/log/log.ts'
import { maxTimestampOffset, offsetForTimestamp } from '../../../storage/log/read/reader.ts'
import { advanceLogStartOffset, deleteOldSegments } from '../../../storage/log/retention.ts'
import type { LogOptions } from '../../../storage/log/state/options.ts'
import { TailCache } from '../../../storage/log/state/tail-cache.ts'
import { shows } from '../../harness/shows.ts'
import { batchOf, config, type LogFixture, logFixture } from './fixture.ts'

const client = { leaderEpoch: 3, origin: 'client', nowMs: 1_700_000_000_000 } as const

async function openLog(changes: Partial<LogOptions> = {}): Promise<LogFixture & { log: Log }> {
  const fixture = await logFixture(changes)
  return { ...fixture, log: await Log.open(fixture.options) }
}

/** [base, last] offsets of the batches in a read. */
function spans(result: ReadResult): number[][] {
  return result.records.flatMap(bytes => {
    const found: number[][] = []
    for (let at = 0; at < bytes.length; at += sizeInBytes(bytes, at)) {
      found.push([baseOffset(bytes, at), lastOffset(bytes, at)])
    }
    return found
  })
}

const all = { maxBytes: 1e6, upto: Number.MAX_SAFE_INTEGER, minOneMessage: true }

test('an appended batch gets its offset at once, and is soon written and then synced', async t => {
  const { log, files, clock } = await openLog()
  const operations: string[] = []
  files.onOperation = (operation, path) => operations.push(`${operation} ${path.slice(-10)}`)
  const ends: number[] = []
  log.onSynced(end => ends.push(end))
  shows(t, log.appendAsLeader(batchOf({ count: 3 }), client), { kind: 'appended', baseOffset: 0, lastOffset: 2 })
  shows(t, log.appendAsLeader(batchOf({ count: 2 }), client), { kind: 'appended', baseOffset: 3, lastOffset: 4 })
  t.equal(log.logEndOffset, 5)
  t.equal(log.syncedEndOffset, 0)
  t.strictSame(operations, [])
  clock.endTurn()
  t.strictSame(operations, ['write 000000.log'])
  t.strictSame(ends, [], 'written data is not published before the sync')
  await log.flush()
  t.strictSame(ends, [5])
  t.equal(log.syncedEndOffset, 5)
  t.equal(operations[1], 'sync 000000.log')
  const bytes = files.readFileSync(log.state.segments.active.file.path) as Buffer
  t.equal(partitionLeaderEpoch(bytes, 0), 3)
  t.strictSame(log.epochs.entries, [{ epoch: 3, startOffset: 0 }])
})

test('with the page-cache policy, data is readable once written; flush.messages and flush.ms cause syncs', async t => {
  const changed = { ...config, flushMessages: 3, flushMs: 1000 }
  const { log, files, clock } = await openLog({ policy: 'page-cache', config: changed })
  let syncs = 0
  files.onOperation = operation => {
    if (operation === 'sync') syncs++
  }
  const ends: number[] = []
  log.onSynced(end => ends.push(end))
  log.appendAsLeader(batchOf(), client)
  clock.endTurn()
  t.strictSame(ends, [1])
  t.equal(log.state.durableEndOffset, 0)
  t.equal(clock.timerCount, 1)
  clock.advance(1000)
  await new Promise(setImmediate)
  t.equal(syncs, 1)
  t.equal(log.state.durableEndOffset, 1)
  t.equal(clock.timerCount, 0, 'no timer if there is nothing to flush')
  log.appendAsLeader(batchOf({ count: 3 }), client)
  clock.endTurn()
  t.strictSame(ends, [1], 'an append that triggers a sync by flush.messages is published after the sync')
  await new Promise(setImmediate)
  t.strictSame(ends, [1, 4])
  t.equal(clock.timerCount, 0)
})

test('the next group commit covers all batches that were written during the previous group commit', async t => {
  const pending: (() => void)[] = []
  const { log, clock, files } = await openLog()
  await log.flush()
  const real = files.fdatasync.bind(files)
  let syncs = 0
  files.fdatasync = fd => {
    syncs++
    const done = real(fd)
    return new Promise<void>(resolve => pending.push(resolve)).then(() => done)
  }
  for (let turn = 0; turn < 5; turn++) {
    log.appendAsLeader(batchOf(), client)
    clock.endTurn()
  }
  t.equal(syncs, 1, 'one sync in flight')
  pending.shift()?.()
  await new Promise(setImmediate)
  t.equal(log.syncedEndOffset, 1)
  t.equal(syncs, 2)
  pending.shift()?.()
  await new Promise(setImmediate)
  t.equal(log.syncedEndOffset, 5)
  t.equal(syncs, 2)
})

test('a read returns whole batches, both from memory and from the file', async t => {
  for (const cacheBytes of [0, 1024 * 1024]) {
    const { log, clock } = await openLog({
      tailCache: new TailCache(cacheBytes),
      config: { ...config, segmentBytes: 1000, indexIntervalBytes: 100 }
    })
    for (let index = 0; index < 20; index++) log.appendAsLeader(batchOf({ count: 2 }), client)
    clock.endTurn()
    await log.flush()
    const size = batchOf({ count: 2 }).length
    const read = async (from: number, o: Partial<typeof all>) => await log.read(from, { ...all, ...o })
    t.equal(log.read(0, all) instanceof Promise, cacheBytes === 0)
    t.strictSame(spans(await read(5, { maxBytes: size })), [[4, 5]], 'an offset inside a batch')
    t.strictSame(spans(await read(5, { maxBytes: size * 2 + 1 })).length, 2)
    t.strictSame(spans(await read(5, { maxBytes: 1 })), [[4, 5]], 'the first batch, whatever its size')
    t.strictSame(spans(await read(5, { maxBytes: 1, minOneMessage: false })), [])
    t.strictSame(spans(await read(4, { upto: 6 })), [[4, 5]], 'no batch that reaches upto')
    t.strictSame(spans(await read(4, { upto: 5 })), [], 'no part of a batch either')
    t.strictSame(await read(40, {}), { records: [], sizeInBytes: 0, endOffset: 40 })
    t.equal((await read(6, { upto: 6 })).endOffset, 6)
    for (const outside of [-1, 41]) t.throws(() => log.read(outside, all), { code: 'ERR_OUT_OF_RANGE' })
    let from = 0
    const seen: number[][] = []
    while (from < 40) {
      const result = await read(from, { maxBytes: 300 })
      seen.push(...spans(result))
      from = result.endOffset
    }
    t.strictSame(
      seen,
      Array.from({ length: 20 }, (_, index) => [index * 2, index * 2 + 1])
    )
    await log.close()
  }
})

test('a read returns a whole batch even if the batch exceeds maxBytes or the size of one file read', async t => {
  const { log } = await openLog({ tailCache: new TailCache(0), config: { ...config, maxMessageBytes: 1e6 } })
  log.appendAsLeader(batchOf({ valueBytes: 300_000 }), client)
  log.appendAsLeader(batchOf({ valueBytes: 10 }), client)
  await log.flush()
  const first = await log.read(0, { ...all, maxBytes: 100 })
  t.strictSame(spans(first), [[0, 0]])
  t.strictSame(spans(await log.read(1, { ...all, maxBytes: 100 })), [[1, 1]])
  t.strictSame(spans(await log.read(0, all)).length, 2)
})

test('a read returns records that were appended but not written to the file yet', async t => {
  const { log } = await openLog({ tailCache: new TailCache(0) })
  log.appendAsLeader(batchOf({ count: 2 }), client)
  t.strictSame(spans(await log.read(0, all)), [[0, 1]])
})

test('a segment rolls by size, by record timestamps, and when an index is full', async t => {
  const { log, clock } = await openLog({ config: { ...config, segmentBytes: 500 } })
  for (let index = 0; index < 12; index++) log.appendAsLeader(batchOf(), client)
  t.ok([...log.state.segments].every(segment => segment.sizeInBytes <= 500))
  t.equal(log.state.segments.count, 3)
  const byTime = await openLog({ config: { ...config, segmentMs: 1000 } })
  const at = (timestamp: number) => byTime.log.appendAsLeader(batchOf({ timestamp }), client)
  at(1_600_000_000_000)
  byTime.clock.ms += 10_000_000
  at(1_600_000_001_000)
  t.equal(byTime.log.state.segments.count, 1, 'the clock is ignored if records have timestamps')
  at(1_600_000_001_001)
  t.equal(byTime.log.state.segments.count, 2)
  at(1_600_000_000_000)
  t.equal(byTime.log.state.segments.count, 2, 'older records do not cause a roll')
  const byIndex = await openLog({ config: { ...config, indexIntervalBytes: 0, segmentIndexBytes: 40 } })
  for (let index = 0; index < 8; index++) byIndex.log.appendAsLeader(batchOf({ timestamp: index }), client)
  t.strictSame(
    [...byIndex.log.state.segments].map(segment => segment.baseOffset),
    [0, 3, 6],
    'the time index holds three entries in 40 bytes, one of them reserved for the end'
  )
  t.ok(clock.timerCount === 0)
})

test('a lookup by timestamp finds the offset across segments and inside batches', async t => {
  const { log } = await openLog({ config: { ...config, segmentBytes: 2000, indexIntervalBytes: 200 } })
  for (let index = 0; index < 100; index++) {
    log.appendAsLeader(batchOf({ count: 2, timestamp: 1000 + index * 10 }), client)
  }
  const end = log.logEndOffset
  const find = async (timestamp: number) => (await offsetForTimestamp(log.state, timestamp, end))?.offset
  t.equal(await find(0), 0)
  for (let index = 0; index < 100; index++) {
    t.equal(await find(1000 + index * 10), index * 2)
    t.equal(await find(1000 + index * 10 - 1), index * 2)
  }
  t.equal(await find(1991), undefined)
  t.strictSame(await maxTimestampOffset(log.state, end), { timestamp: 1990, offset: 198, leaderEpoch: 3 })
  t.equal(await maxTimestampOffset(log.state, 198), null, 'not beyond upto')
  t.equal(await offsetForTimestamp(log.state, 1990, 198), null)
  advanceLogStartOffset(log.state, 51)
  t.equal(await find(0), 51, 'not before the log start')
})

test('a lookup by timestamp finds the first matching record if timestamps decrease', async t => {
  const { log } = await openLog({ config: { ...config, indexIntervalBytes: 0 } })
  for (const timestamp of [5000, 9000, 2000, 7000, 9000]) log.appendAsLeader(batchOf({ timestamp }), client)
  const find = async (timestamp: number) => (await offsetForTimestamp(log.state, timestamp, 5))?.offset
  t.equal(await find(2000), 0)
  t.equal(await find(7000), 1)
  t.equal(await find(9000), 1)
  t.equal((await maxTimestampOffset(log.state, 5))?.offset, 1)
})

test("a producer's retried batch gets its original offset, and a batch with a sequence gap is refused", async t => {
  const { log } = await openLog()
  const send = (baseSequence: number) =>
    log.appendAsLeader(batchOf({ count: 2, producerId: 7, producerEpoch: 0, baseSequence }), client)
  shows(t, send(0), { kind: 'appended', baseOffset: 0 })
  shows(t, send(2), { kind: 'appended', baseOffset: 2 })
  shows(t, send(0), { kind: 'duplicate', baseOffset: 0, lastOffset: 1 })
  shows(t, send(6), { kind: 'refused', errorCode: ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER })
  t.equal(log.logEndOffset, 4)
})

test('while the free space is below the disk reserve, only client appends are refused', async t => {
  const diskSpace = { isLow: true }
  const { log } = await openLog({ diskSpace })
  shows(t, log.appendAsLeader(batchOf(), client), { kind: 'refused', errorCode: ErrorCode.KAFKA_STORAGE_ERROR })
  shows(t, log.appendAsLeader(batchOf(), { ...client, origin: 'coordinator' }), { kind: 'appended', baseOffset: 0 })
  shows(t, log.appendAsLeader(batchOf(), { ...client, origin: 'quorum' }), { kind: 'appended', baseOffset: 1 })
  diskSpace.isLow = false
  shows(t, log.appendAsLeader(batchOf(), client), { kind: 'appended', baseOffset: 2 })
})

test('a single append by the broker itself may contain several batches', async t => {
  const { log } = await openLog()
  const both = Buffer.concat([batchOf({ count: 2 }), batchOf({ count: 3 })])
  const result = log.appendAsLeader(both, { ...client, origin: 'quorum' })
  shows(t, result, { kind: 'appended', baseOffset: 0, lastOffset: 4 })
  shows(t, log.appendAsLeader(Buffer.alloc(10), { ...client, origin: 'quorum' }), { kind: 'refused' })
  t.strictSame(spans(await log.read(0, all)), [
    [0, 1],
    [2, 4]
  ])
})

test('a follower appends batches unchanged, but refuses damaged batches and those of a later leader epoch', async t => {
  const leader = await openLog()
  for (const leaderEpoch of [1, 1, 4]) leader.log.appendAsLeader(batchOf({ count: 2 }), { ...client, leaderEpoch })
  const fetched = Buffer.concat((await leader.log.read(0, all)).records)
  const { log } = await openLog()
  log.appendAsFollower(fetched, 3)
  t.equal(log.logEndOffset, 4)
  t.strictSame(log.epochs.entries, [{ epoch: 1, startOffset: 0 }])
  t.throws(() => log.appendAsFollower(fetched, 4), { code: 'ERR_OUT_OF_RANGE' })
  const later = Buffer.from(fetched.subarray(fetched.length - batchOf({ count: 2 }).length))
  later[later.length - 1] = 1
  t.throws(() => log.appendAsFollower(later, 4), { code: 'ERR_CORRUPT_BATCH' })
  const where = { baseOffset: 4, partitionLeaderEpoch: 4 }
  const backwards = buildBatch({ ...where, records: [], lastOffsetDelta: -2 })
  t.throws(() => log.appendAsFollower(backwards, 4), { code: 'ERR_CORRUPT_BATCH' }, 'invalid data, not a bug')
  const noMarker = { timestamp: 1, key: Buffer.alloc(1), value: Buffer.alloc(1) }
  const strange = buildBatch({ ...where, control: true, producerId: 1, producerEpoch: 0, records: [noMarker] })
  t.throws(() => log.appendAsFollower(strange, 4))
  t.equal(log.logEndOffset, 4)
  t.strictSame(log.epochs.entries, [{ epoch: 1, startOffset: 0 }], 'refused batches change nothing')
})

test('retention by time, size or log start offset deletes the oldest segments, up to the high watermark', async t => {
  const small = { ...config, segmentBytes: 200, fileDeleteDelayMs: 1000 }
  const fill = async (changes: Partial<typeof config>) => {
    const opened = await openLog({ config: { ...small, ...changes } })
    for (let index = 0; index < 8; index++) opened.log.appendAsLeader(batchOf({ timestamp: 1000 + index }), client)
    await opened.log.flush()
    return opened
  }
  const byTime = await fill({ retentionMs: 100 })
  t.equal(byTime.log.state.segments.count, 4)
  t.equal(deleteOldSegments(byTime.log.state, 8, 1103), 1, 'both records of one segment are older than retention.ms')
  t.equal(byTime.log.logStartOffset, 2)
  t.throws(() => byTime.log.read(1, all), { code: 'ERR_OUT_OF_RANGE' })
  t.equal(deleteOldSegments(byTime.log.state, 3, 10_000), 0, 'the segment contains the high watermark')
  t.equal(deleteOldSegments(byTime.log.state, 8, 10_000), 3)
  t.equal(byTime.log.logStartOffset, 8)
  t.equal(byTime.log.state.segments.count, 1, 'the active segment was rolled first')
  await byTime.log.flush()
  await new Promise(setImmediate)
  const names = async () => (await byTime.files.readdir('/data/t-0')).filter(name => name.includes('.log'))
  t.equal((await names()).length, 5, 'the files still exist under another name')
  byTime.clock.advance(1000)
  await new Promise(setImmediate)
  t.strictSame(await names(), ['00000000000000000008.log'])

  const bySize = await fill({ retentionBytes: 400 })
  t.equal(deleteOldSegments(bySize.log.state, 8, 0), 1, 'at least retention.bytes remain')
  t.ok(bySize.log.state.segments.sizeInBytes >= 400)

  const byStart = await fill({ deletes: false })
  t.equal(deleteOldSegments(byStart.log.state, 8, 1e15), 0)
  advanceLogStartOffset(byStart.log.state, 5)
  t.equal(deleteOldSegments(byStart.log.state, 8, 0), 2)
  t.equal(byStart.log.logStartOffset, 5)
  t.equal(byStart.log.state.segments.first.baseOffset, 4)
})

test('truncation removes whole batches, restores producers and epochs, and is durable when it returns', async t => {
  const lowered: number[] = []
  const { log, files, options } = await openLog({
    config: { ...config, segmentBytes: 400 },
    beforeTruncation: async to => {
      lowered.push(to)
    }
  })
  for (let index = 0; index < 10; index++) {
    const batch = batchOf({ count: 2, producerId: 1, producerEpoch: 0, baseSequence: index * 2 })
    log.appendAsLeader(batch, { ...client, leaderEpoch: 1 + (index >> 2) })
  }
  t.equal(await log.truncateTo(9), 8)
  t.equal(log.logEndOffset, 8)
  t.strictSame(lowered, [8])
  t.strictSame(log.epochs.entries, [{ epoch: 1, startOffset: 0 }])
  t.equal(log.state.producers.get(1)?.batches.at(-1)?.lastSequence, 7)
  t.strictSame(spans(await log.read(7, all)), [[6, 7]])
  const disk = files.crash({ below: () => 0 }, 'drop')
  const after = await Log.open({ ...options, files: disk, openFiles: new OpenFiles(disk) })
  t.equal(after.logEndOffset, 8)
  t.equal(await after.truncateFullyAndStartAt(100), 100)
  t.equal(after.logStartOffset, 100)
  t.strictSame(after.epochs.entries, [], 'no record of that epoch remains')
  shows(t, after.appendAsLeader(batchOf(), client), { baseOffset: 100 })
})

test('a read that runs concurrently with a truncation is retried', async t => {
  const pending: (() => void)[] = []
  const { log, files } = await openLog({ tailCache: new TailCache(0) })
  for (let index = 0; index < 4; index++) log.appendAsLeader(batchOf(), client)
  await log.flush()
  const real = files.read.bind(files)
  files.read = async (fd, buffer, position) => {
    await new Promise<void>(resolve => pending.push(resolve))
    return await real(fd, buffer, position)
  }
  const reading = Promise.resolve(log.read(0, all))
  files.read = real
  await log.truncateTo(2)
  log.appendAsLeader(batchOf({ count: 5 }), { ...client, leaderEpoch: 9 })
  pending.shift()?.()
  t.strictSame(spans(await reading), [
    [0, 0],
    [1, 1],
    [2, 6]
  ])
})

test('changed settings take effect while the log is open', async t => {
  const { log } = await openLog()
  log.appendAsLeader(batchOf(), client)
  log.appendAsLeader(batchOf(), client)
  log.config = { ...config, segmentBytes: 200, messageTimestampType: 'LogAppendTime' }
  shows(t, log.appendAsLeader(batchOf(), { ...client, nowMs: 77 }), { kind: 'appended', logAppendTimeMs: 77 })
  t.equal(log.state.segments.count, 2)
  const [record] = decodeRecords((await log.read(2, all)).records[0]!, 0)
  t.equal(record?.timestamp, 77)
})

test('if too many files are open, some of them are closed, and all logs continue to work', async t => {
  const shared = new MemoryFiles()
  const fixture = await logFixture({ files: shared, openFiles: new OpenFiles(shared, 512) })
  const { openFiles } = fixture.options
  const logs: Log[] = []
  for (let partition = 0; partition < 600; partition++) {
    logs.push(await Log.open({ ...fixture.options, directory: `/data/t-${partition}` }))
  }
  t.equal(openFiles.count, 0, 'an idle log has no open file')
  for (const log of logs) log.appendAsLeader(batchOf(), client)
  fixture.clock.endTurn()
  await Promise.all(logs.map(log => log.flush()))
  for (const log of logs) log.appendAsLeader(batchOf(), client)
  await Promise.all(logs.map(log => log.flush()))
  await Promise.all(logs.map(log => checkpoint(log.state)))
  t.equal(fixture.clock.timerCount, 0, 'and no timer')
  logs[0]?.appendAsLeader(batchOf(), client)
  await logs[0]?.flush()
  t.ok(openFiles.count <= 512, String(openFiles.count))
  for (const log of logs) await log.close()
  t.equal(fixture.files.openCount, 0)
})
