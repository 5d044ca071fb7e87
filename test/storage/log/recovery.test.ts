// Recovery of a log: what it restores, and what it reads to do so. Each test writes a log to the in-memory disk,
// modifies the disk or crashes it, and opens the log again.
import { test } from 'tap'
import { setBaseOffset, setPartitionLeaderEpoch } from '../../../protocol/records/batch.ts'
import type { MemoryFiles } from '../../../storage/files/files-memory.ts'
import { OpenFiles } from '../../../storage/files/open-files.ts'
import { checkpoint } from '../../../storage/log/checkpoint.ts'
import { discard } from '../../../storage/log/close.ts'
import { Log } from '../../../storage/log/log.ts'
import { findNewest } from '../../../storage/log/read/times.ts'
import type { LogOptions } from '../../../storage/log/state/options.ts'
import { TailCache } from '../../../storage/log/state/tail-cache.ts'
import { shows } from '../../harness/shows.ts'
import { batchOf, config, type LogFixture, logFixture } from './fixture.ts'

const client = { leaderEpoch: 1, origin: 'client', nowMs: 1_700_000_000_000 } as const
const all = { maxBytes: 1e6, upto: Number.MAX_SAFE_INTEGER, minOneMessage: true }
const small = { ...config, segmentBytes: 1000, indexIntervalBytes: 200 }

interface Written extends LogFixture {
  log: Log
}

/** Creates a log with forty batches of one record, in about five segments. Its recovery point is the log end offset. */
async function written(changes: Partial<LogOptions> = {}): Promise<Written> {
  const fixture = await logFixture({ config: small, ...changes })
  const log = await Log.open(fixture.options)
  for (let index = 0; index < 40; index++) {
    const batch = batchOf({ producerId: index % 3, producerEpoch: 0, baseSequence: Math.floor(index / 3) })
    log.appendAsLeader(batch, client)
    fixture.clock.endTurn()
  }
  await log.flush()
  await checkpoint(log.state)
  return { ...fixture, log }
}

function reopen(from: LogFixture, files: MemoryFiles, changes: Partial<LogOptions>): Promise<Log> {
  const openFiles = new OpenFiles(files)
  return Log.open({ ...from.options, files, openFiles, tailCache: new TailCache(1e6), ...changes })
}

function appendAt(log: Log, offset: number, timestamp: number = client.nowMs): Buffer {
  const batch = batchOf({ timestamp })
  setBaseOffset(batch, 0, offset)
  setPartitionLeaderEpoch(batch, 0, 1)
  log.appendAsFollower(batch, 1)
  return batch
}

/** Counts the bytes that are read from each file. */
function readings(files: MemoryFiles): Map<string, number> {
  const read = new Map<string, number>()
  const count = (name: string, bytes: number) => read.set(name, (read.get(name) ?? 0) + bytes)
  const open = files.open.bind(files)
  const names = new Map<number, string>()
  files.open = (file, mode) => {
    const fd = open(file, mode)
    names.set(fd, file.slice('/data/t-0/'.length))
    return fd
  }
  const readAt = files.read.bind(files)
  files.read = (fd, buffer, position) => {
    count(names.get(fd) ?? '', buffer.length)
    return readAt(fd, buffer, position)
  }
  const readSync = files.readSync.bind(files)
  files.readSync = (fd, buffer, position) => {
    count(names.get(fd) ?? '', buffer.length)
    return readSync(fd, buffer, position)
  }
  const readFileSync = files.readFileSync.bind(files)
  files.readFileSync = file => {
    count(file.slice('/data/t-0/'.length), 1)
    return readFileSync(file)
  }
  return read
}

test('a log that was shut down cleanly opens without reading a segment or an index', async t => {
  const fixture = await written()
  const recoveryPoint = await fixture.log.close()
  const read = readings(fixture.files)
  const log = await reopen(fixture, fixture.files, { cleanShutdown: true, recoveryPoint, syncedEnd: recoveryPoint })
  t.equal(log.state.wasWalked, false)
  t.equal(log.logEndOffset, 40)
  const snapshot = '00000000000000000040.snapshot'
  t.strictSame([...read.keys()].sort(), [snapshot, `${snapshot}.older`, 'leader-epoch-checkpoint', 'moldau-checksums'])
  t.equal(fixture.files.openCount, 0)
  t.strictSame(log.epochs.entries, [{ epoch: 1, startOffset: 0 }])
  t.equal(log.state.producers.get(2)?.batches.at(-1)?.lastOffset, 38)
  shows(t, log.appendAsLeader(batchOf(), { ...client, leaderEpoch: 2 }), { baseOffset: 40 })
  t.equal((await log.read(0, { ...all, maxBytes: 1 })).endOffset, 1)
})

test('a log that is opened after a crash reads only the data beyond the recovery point', async t => {
  const fixture = await written()
  const { log } = fixture
  const recoveryPoint = log.state.recoveryPoint
  t.equal(recoveryPoint, 40)
  for (let index = 0; index < 3; index++) log.appendAsLeader(batchOf(), client)
  await log.flush()
  const files = fixture.files.crash({ below: () => 0 }, 'keep')
  const read = readings(files)
  const found = await reopen(fixture, files, { recoveryPoint, syncedEnd: 0 })
  t.equal(found.state.wasWalked, true)
  t.equal(found.logEndOffset, 43)
  const logs = [...read].filter(([name]) => name.endsWith('.log'))
  t.equal(logs.length, 1, 'one segment')
  t.ok((logs[0]?.[1] ?? 0) < 800, `${logs[0]?.[1]} bytes of it`)
  t.equal(found.state.recoveryPoint, 40, 'so little data is not worth a checkpoint')
})

test('a checkpoint after a long recovery makes the next start fast', async t => {
  const fixture = await written({ config: { ...small, segmentBytes: 10_000_000 } })
  const { log } = fixture
  for (let index = 0; index < 3; index++) log.appendAsLeader(batchOf({ valueBytes: 100_000 }), client)
  await log.flush()
  const files = fixture.files.crash({ below: () => 0 }, 'keep')
  const found = await reopen(fixture, files, { recoveryPoint: 40, syncedEnd: 0 })
  t.equal(found.state.recoveryPoint, 43)
})

/** Truncates or damages the end of the last segment. */
function spoil(files: MemoryFiles, log: Log, how: 'cut' | 'flip' | 'zeros' | 'garbage', at = -1): void {
  const { file, sizeInBytes } = log.state.segments.active
  const fd = files.open(file.path, 'write')
  if (how === 'cut') files.ftruncate(fd, sizeInBytes - 7)
  if (how === 'flip') files.writev(fd, [Buffer.from([0xff])], at < 0 ? sizeInBytes + at : at)
  if (how === 'zeros') files.ftruncate(fd, sizeInBytes + 5000)
  if (how === 'garbage') files.writev(fd, [Buffer.alloc(300, 0xa5)], sizeInBytes)
  files.close(fd)
}

test('recovery truncates an incomplete batch at the end of the log', async t => {
  for (const [how, end] of [
    ['cut', 39],
    ['flip', 39],
    ['zeros', 40],
    ['garbage', 40]
  ] as const) {
    const fixture = await written()
    spoil(fixture.files, fixture.log, how)
    const log = await reopen(fixture, fixture.files, { recoveryPoint: 0, syncedEnd: 0 })
    t.equal(log.logEndOffset, end, how)
    t.ok(log.state.truncatedBytes > 0)
    t.equal(fixture.files.sizeOf(log.state.segments.active.file.path), log.state.segments.active.sizeInBytes)
    shows(t, log.appendAsLeader(batchOf(), { ...client, leaderEpoch: 2 }), { baseOffset: end })
  }
})

test('a log that ends below its synced offset is corrupt: it is not opened, and no file is changed', async t => {
  for (const how of ['cut', 'flip'] as const) {
    const fixture = await written()
    spoil(fixture.files, fixture.log, how)
    await discard(fixture.log.state)
    const changes: string[] = []
    const before = await fixture.files.readdir('/data/t-0')
    fixture.files.onOperation = (operation, path) => changes.push(`${operation} ${path}`)
    await t.rejects(reopen(fixture, fixture.files, { recoveryPoint: 0, syncedEnd: 40 }), {
      code: 'ERR_LOG_CORRUPT',
      message: 't-0: valid batches end at offset 39, but everything below 40 was fsynced'
    })
    t.strictSame(await fixture.files.readdir('/data/t-0'), before)
    t.strictSame(changes, [])
    t.equal(fixture.files.openCount, 0, 'no file stays open')
  }
})

test('recovery truncates the log at an invalid batch, and quarantines the later segments', async t => {
  const fixture = await written()
  const [, second] = [...fixture.log.state.segments]
  const fd = fixture.files.open(second?.file.path ?? '', 'write')
  fixture.files.writev(fd, [Buffer.from([1, 2, 3])], 150)
  fixture.files.close(fd)
  const log = await reopen(fixture, fixture.files, { recoveryPoint: 0, syncedEnd: 0 })
  t.equal(log.logEndOffset, (second?.baseOffset ?? 0) + 1)
  t.equal(log.state.segments.count, 2)
  const left = (await fixture.files.readdir('/data/t-0')).filter(name => name.endsWith('.log'))
  t.equal(left.length, 2)
  const beyond = (await fixture.files.readdir('/data/t-0')).filter(name => Number.parseInt(name, 10) > log.logEndOffset)
  t.strictSame(
    beyond.sort(),
    [22, 33].map(base => `${String(base).padStart(20, '0')}.log.1.set-aside`),
    'no index and no snapshot beyond the end'
  )
})

test('valid batches after damage are kept, and a tail without any is not', async t => {
  for (const [fromEnd, kept] of [
    [230, 1],
    [10, 0]
  ] as const) {
    const fixture = await written()
    const { files } = fixture
    const { path } = fixture.log.state.segments.active.file
    files.flipBit(path, 8 * ((files.sizeOf(path) as number) - fromEnd))
    const before = files.readFileSync(path) as Buffer
    const { state } = await reopen(fixture, files, { recoveryPoint: 0, syncedEnd: 0 })
    t.equal(state.quarantined.length, kept)
    const parts = [path, ...state.quarantined.map(name => `/data/t-0/${name}`)].map(
      file => files.readFileSync(file) as Buffer
    )
    t.equal(Buffer.concat(parts).equals(before), kept > 0, 'the segment and the copy have all bytes')
  }
})

test('segments below a log start offset beyond the log end are quarantined', async t => {
  const fixture = await written()
  const { state } = await reopen(fixture, fixture.files, { logStartOffset: 100 })
  t.strictSame([state.logEndOffset, state.quarantined.length], [100, fixture.log.state.segments.count])
})

test('a damaged .swap file replaces nothing', async t => {
  const fixture = await written()
  const { files } = fixture
  const { path } = fixture.log.state.segments.first.file
  await files.writeFileAtomically(`${path}.swap`, files.readFileSync(path) as Buffer)
  files.flipBit(`${path}.swap`, 8 * 200)
  files.rename(path, `${path}.deleted`)
  const before = files.filesUnder('/data')
  await t.rejects(reopen(fixture, files, { recoveryPoint: 40 }), {
    code: 'ERR_LOG_CORRUPT',
    message: /swap is corrupt/
  })
  t.strictSame(files.filesUnder('/data'), before)
})

test('recovery truncates the log at a missing segment', async t => {
  const fixture = await written()
  const { files } = fixture
  const [first, second] = [...fixture.log.state.segments]
  await files.unlink(second?.file.path ?? '')
  const log = await reopen(fixture, files, { recoveryPoint: 0, syncedEnd: 0 })
  t.equal(log.logEndOffset, second?.baseOffset)
  t.equal(log.state.segments.count, 1)
  t.equal(log.state.segments.active.baseOffset, first?.baseOffset)
})

test('recovery accepts a gap between segments if compaction may have left it', async t => {
  for (const [compacts, syncedEnd, end] of [
    [true, 40, 40],
    [true, undefined, 40],
    [true, 5, 0],
    [false, 40, -1]
  ] as const) {
    const fixture = await written()
    const [, second] = [...fixture.log.state.segments]
    await fixture.files.unlink(second?.file.path ?? '')
    const { syncedEnd: _, ...options } = fixture.options
    const opening = Log.open({
      ...options,
      openFiles: new OpenFiles(fixture.files),
      recoveryPoint: 0,
      config: { ...small, compacts },
      ...(syncedEnd === undefined ? {} : { syncedEnd })
    })
    if (end < 0) await t.rejects(opening, { code: 'ERR_LOG_CORRUPT' })
    else t.equal((await opening).logEndOffset, end === 0 ? second?.baseOffset : end)
  }
})

test('recovery rebuilds missing or damaged indexes with the same content', async t => {
  const fixture = await written()
  const recoveryPoint = await fixture.log.close()
  const [, second] = [...fixture.log.state.segments]
  const { offsetIndex, timeIndex } = second as NonNullable<typeof second>
  const expected = [fixture.files.readFileSync(offsetIndex.path), fixture.files.readFileSync(timeIndex.path)]
  for (const broken of [offsetIndex, timeIndex]) {
    await fixture.files.unlink(broken.path)
    const log = await reopen(fixture, fixture.files, { cleanShutdown: true, recoveryPoint, syncedEnd: recoveryPoint })
    t.equal(log.state.wasWalked, true)
    t.equal(log.logEndOffset, 40)
    await log.close()
    t.strictSame([fixture.files.readFileSync(offsetIndex.path), fixture.files.readFileSync(timeIndex.path)], expected)
  }
})

test('recovery rebuilds the leader epochs from the batches if leader-epoch-checkpoint is invalid', async t => {
  const fixture = await written()
  const recoveryPoint = await fixture.log.close()
  for (const text of ['', '0\n7\nnonsense\n']) {
    const fd = fixture.files.open('/data/t-0/leader-epoch-checkpoint', 'create')
    fixture.files.ftruncate(fd, 0)
    fixture.files.writev(fd, [Buffer.from(text)], 0)
    fixture.files.close(fd)
    const log = await reopen(fixture, fixture.files, { cleanShutdown: true, recoveryPoint, syncedEnd: recoveryPoint })
    t.strictSame(log.epochs.entries, [{ epoch: 1, startOffset: 0 }])
    t.equal(log.logEndOffset, 40)
    await log.close()
  }
})

test('if a producer snapshot cannot be read, recovery takes longer, but its result is the same', async t => {
  const fixture = await written()
  const recoveryPoint = await fixture.log.close()
  for (const name of await fixture.files.readdir('/data/t-0')) {
    if (!name.endsWith('.snapshot')) continue
    const fd = fixture.files.open(`/data/t-0/${name}`, 'write')
    fixture.files.writev(fd, [Buffer.from([0xff, 0xff, 0xff])], 2)
    fixture.files.close(fd)
  }
  const log = await reopen(fixture, fixture.files, { cleanShutdown: true, recoveryPoint, syncedEnd: recoveryPoint })
  t.equal(log.state.wasWalked, true)
  t.equal(log.state.producers.get(0)?.batches.at(-1)?.lastOffset, 39)
  t.equal(log.state.producers.get(0)?.batches.length, 5, 'all batches were read')
})

test('recovery completes or deletes the files that a crash left unfinished', async t => {
  const fixture = await written()
  const recoveryPoint = await fixture.log.close()
  const { files } = fixture
  const put = async (name: string, bytes: Buffer) => files.writeFileAtomically(`/data/t-0/${name}`, bytes)
  const [first, second, third] = [...fixture.log.state.segments].map(segment => segment.baseOffset)
  const name = (offset: number | undefined, kind: string) => `${String(offset).padStart(20, '0')}.${kind}`
  const bytesOf = (offset: number | undefined) => files.readFileSync(`/data/t-0/${name(offset, 'log')}`) as Buffer
  const merged = Buffer.concat([bytesOf(first), bytesOf(second)])
  await put(name(first, 'log.swap'), merged)
  await put(name(first, 'index.swap'), Buffer.alloc(0))
  await put(name(third, 'log.cleaned'), Buffer.from('half'))
  await put(name(7777, 'log.deleted'), Buffer.from('gone'))
  await put('leader-epoch-checkpoint.tmp', Buffer.from('half'))
  const log = await reopen(fixture, files, { recoveryPoint, syncedEnd: recoveryPoint, cleanShutdown: true })
  t.equal(log.logEndOffset, 40)
  t.strictSame([...log.state.segments].map(segment => segment.baseOffset).slice(0, 2), [first, third])
  t.strictSame(bytesOf(first), merged)
  const names = await files.readdir('/data/t-0')
  t.strictSame(
    names.filter(each => /swap|cleaned|deleted|tmp/.test(each)),
    []
  )
  t.equal((await log.read(0, all)).sizeInBytes, merged.length)
})

test('recovery reverts an unfinished split of a segment', async t => {
  const fixture = await written()
  const recoveryPoint = await fixture.log.close()
  const { files } = fixture
  const base = (fixture.log.state.segments.at(1) as { baseOffset: number }).baseOffset
  const name = (offset: number, kind: string) => `/data/t-0/${String(offset).padStart(20, '0')}.${kind}`
  const before = files.readFileSync(name(base, 'log')) as Buffer
  await files.writeFileAtomically(name(base, 'log.swap'), before.subarray(0, 100))
  await files.writeFileAtomically(name(base, 'log.cleaned'), before.subarray(100))
  const log = await reopen(fixture, files, { recoveryPoint, syncedEnd: recoveryPoint, cleanShutdown: true })
  t.equal(log.logEndOffset, 40)
  t.strictSame(files.readFileSync(name(base, 'log')), before)
})

/** Appends a batch that is never synced. So it is only in the page cache, as after a kill. */
function appendUnsynced({ files, log, clock }: Awaited<ReturnType<typeof written>>): void {
  files.fdatasync = () => new Promise(() => {})
  log.appendAsLeader(batchOf(), client)
  clock.endTurn()
  delete (files as { fdatasync?: unknown }).fdatasync
}

test('data that a killed process left in the page cache is synced before it counts as durable', async t => {
  const fixture = await written()
  const { files } = fixture
  appendUnsynced(fixture)
  const found = await reopen(fixture, files, { recoveryPoint: 40, syncedEnd: 40 })
  t.equal(found.logEndOffset, 41)
  t.equal(found.syncedEndOffset, 41)
  const after = files.crash({ below: () => 0 }, 'drop')
  t.equal((await reopen(fixture, after, { recoveryPoint: 40, syncedEnd: 41 })).logEndOffset, 41)
})

test('recovery copies the data that a failed sync may have lost into new files', async t => {
  const fixture = await written()
  const { files, log } = fixture
  log.appendAsLeader(batchOf(), client)
  files.inject({ operation: 'sync', path: '.log', code: 'EIO', times: 1 })
  await t.rejects(log.flush(), { code: 'ERR_LOG_OFFLINE' })
  shows(t, fixture.failures, [{ operation: 'sync', durableEndOffset: 40 }])
  await discard(log.state)
  const found = await reopen(fixture, files, { recoveryPoint: 40, syncedEnd: 40, isSuspect: true })
  t.equal(found.logEndOffset, 41)
  const after = files.crash({ below: () => 0 }, 'drop')
  t.equal((await reopen(fixture, after, { recoveryPoint: 41, syncedEnd: 41 })).logEndOffset, 41)
})

test('if a sync fails during recovery, the failure is reported and the log is not opened', async t => {
  const fixture = await written()
  const { files } = fixture
  appendUnsynced(fixture)
  files.inject({ operation: 'sync', path: '.log', code: 'EIO', times: 1 })
  await t.rejects(reopen(fixture, files, { recoveryPoint: 40, syncedEnd: 40 }), { code: 'ERR_STORAGE' })
  shows(t, fixture.failures, [{ operation: 'sync', durableEndOffset: 40 }])
})

test('if the checkpointed log start offset is beyond the log end, the log restarts empty at that offset', async t => {
  const fixture = await written()
  const log = await reopen(fixture, fixture.files, { logStartOffset: 100, syncedEnd: 0 })
  t.equal(log.logStartOffset, 100)
  t.equal(log.logEndOffset, 100)
  t.equal(log.state.producers.size, 0)
})

test('opening a log creates a missing partition directory, but fails if the log had synced records', async t => {
  const fixture = await logFixture()
  const log = await Log.open(fixture.options)
  log.appendAsLeader(batchOf(), client)
  await log.flush()
  const files = fixture.files.crash({ below: () => 0 }, 'drop')
  t.ok((files.sizeOf('/data/t-0/00000000000000000000.log') ?? 0) > 0)
  const other = await logFixture()
  await t.rejects(Log.open({ ...other.options, syncedEnd: 5 }), { code: 'ERR_LOG_CORRUPT' })
})

test('an unreadable disk causes one error when the log is opened', async t => {
  for (const operation of ['open', 'read', 'list', 'stat'] as const) {
    const fixture = await written()
    fixture.files.inject({ operation, path: '', code: 'EIO' })
    await t.rejects(reopen(fixture, fixture.files, {}), { code: 'ERR_STORAGE' })
  }
})

test('a log writes a checkpoint once enough data is appended, even without a segment roll or a timer', async t => {
  const fixture = await logFixture({ checkpointBytes: 2_000 })
  const moved: number[] = []
  const log = await Log.open({ ...fixture.options, onRecoveryPoint: offset => moved.push(offset) })
  for (let count = 0; count < 10; count++) {
    log.appendAsLeader(batchOf({ valueBytes: 500 }), client)
    fixture.clock.endTurn()
    await log.flush()
    // Lets the checkpoints that are running complete.
    await new Promise(setImmediate)
  }
  await checkpoint(log.state)
  t.ok(moved.length >= 2, 'without being requested')
  t.ok(moved[0]! >= 3 && moved[0]! <= 5)
  log.appendAsLeader(batchOf({ valueBytes: 500 }), client)
  await log.flush()
  const files = fixture.files.crash({ below: () => 0 }, 'drop')
  const found = await reopen(fixture, files, { recoveryPoint: moved[1]!, syncedEnd: 11 })
  t.equal(found.logEndOffset, 11)
  t.ok(found.state.snapshots.offsets.includes(moved[1]!), 'the producer state was written')
})

for (const step of [1, 3]) {
  test(`a raised offset below the recovery point cuts nothing, with ${step - 1} offsets between batches`, async t => {
    const count = 20
    const end = (count - 1) * step + 1
    const outcomes: unknown[] = []
    for (let damaged = 0; damaged < count; damaged++) {
      const fixture = await logFixture({ config: { ...small, compacts: step > 1 } })
      const log = await Log.open(fixture.options)
      let place = { path: '', position: 0 }
      for (let index = 0; index < count; index++) {
        const batch = appendAt(log, index * step)
        const { file, sizeInBytes } = log.state.segments.active
        if (index === damaged) place = { path: file.path, position: sizeInBytes - batch.length }
      }
      await log.flush()
      await discard(log.state)
      const bytes = Buffer.from((await fixture.files.readFile(place.path))!)
      setBaseOffset(bytes, place.position, damaged * step + 65_536)
      await fixture.files.writeFileAtomically(place.path, bytes)
      const opening = reopen(fixture, fixture.files, { recoveryPoint: end, syncedEnd: end })
      outcomes.push(
        await opening.then(
          opened => opened.logEndOffset,
          error => error.code
        )
      )
    }
    // After a gap, nothing proves that the last batch is the one that was synced last.
    t.strictSame(outcomes, [...Array(count - 1).fill(end), step > 1 ? 'ERR_LOG_CORRUPT' : end])
  })
}

test('recovery replaces a damaged time index atomically, and keeps a sound one', async t => {
  for (const kind of ['index', 'timeindex']) {
    const fixture = await written({ config: { ...small, segmentBytes: 100_000 } })
    const { files, log } = fixture
    const { timeIndex, offsetIndex } = log.state.segments.active
    await discard(log.state)
    await files.writeFileAtomically((kind === 'index' ? offsetIndex : timeIndex).path, Buffer.from([1]))
    const atomicWrites = t.capture(files, 'writeFileAtomically', files.writeFileAtomically)
    const { active } = (await reopen(fixture, files, { recoveryPoint: 40, syncedEnd: 40 })).state.segments
    const isReplaced = atomicWrites.args().some(([file]) => file === timeIndex.path)
    t.equal(isReplaced, kind === 'timeindex', `with a damaged .${kind}`)
    t.ok(active.timeIndex.isDurable)
    t.equal(active.maxTimestamp, client.nowMs)
  }
})

test('a truncation finds the largest timestamp after the offset index was rebuilt with other entries', async t => {
  const fixture = await logFixture({ config: { ...config, indexIntervalBytes: 1000 } })
  const first = await Log.open(fixture.options)
  // Every fourth record is the newest so far.
  for (let offset = 0; offset < 60; offset++) appendAt(first, offset, client.nowMs + (offset % 4 === 0 ? offset : 0))
  await first.close()
  fixture.files.replace(first.state.segments.active.offsetIndex.path, Buffer.from([1]))
  const changes = { recoveryPoint: 60, syncedEnd: 60, config: { ...config, indexIntervalBytes: 1 } }
  const log = await reopen(fixture, fixture.files, changes)
  t.ok(log.state.segments.active.offsetIndex.count > 3)
  for (let end = 56; end > 0; end -= 4) {
    await log.truncateTo(end)
    t.equal((await findNewest(log.state, 0))?.offset, end - 4)
  }
})

test('an interrupted truncation to a log start offset within a gap changes no offset', async t => {
  for (const to of [3, 5]) {
    const fixture = await logFixture({ config: { ...config, compacts: true } })
    const first = await Log.open(fixture.options)
    for (const offset of [0, 1, 10]) appendAt(first, offset)
    await first.close()
    const log = await reopen(fixture, fixture.files, { recoveryPoint: to, syncedEnd: to, logStartOffset: to })
    t.equal(log.logEndOffset, 11)
  }
})
