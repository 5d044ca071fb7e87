// Compaction of one log. The first tests compare the result with a simple model, for every codec. Others simulate a
// crash after every single disk operation, and changes of the log during the compaction.
import { type Test, test } from 'tap'
import { withCodecInThread } from '../../../broker/partitions/validation-thread.ts'
import { keepingAlive } from '../../../broker/runtime/clock.ts'
import * as batch from '../../../protocol/records/batch.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { cleanLog, viewOf } from '../../../storage/cleaner/clean-log.ts'
import { cleanableOf } from '../../../storage/cleaner/compaction.ts'
import { OffsetMap } from '../../../storage/cleaner/offset-map.ts'
import { MemoryFiles } from '../../../storage/files/files-memory.ts'
import { discard } from '../../../storage/log/close.ts'
import type { Log } from '../../../storage/log/log.ts'
import { advanceLogStartOffset, deleteOldSegments } from '../../../storage/log/retention.ts'
import { TailCache } from '../../../storage/log/state/tail-cache.ts'
import { RealTurnsClock } from '../../harness/clock.ts'
import { seededRandom } from '../../harness/random.ts'
import {
  clean,
  compacted,
  contents,
  DIRECTORY,
  fill,
  filled,
  misplaced,
  model,
  openLog,
  START,
  settle,
  type Written
} from './fixture.ts'

test('after compaction the log has the records that a simple model expects, with every codec', async t => {
  for (const codec of batch.CODECS) {
    const { log, written, clock, files } = await filled(codec.length, 80, codec)
    const active = log.state.segments.active.baseOffset
    const before = log.state.segments.count
    const { endOffset } = await clean(log)
    t.equal(endOffset, active)
    t.strictSame((await contents(log)).records, model(written, active, false), `${codec}: tombstones stay at first`)
    await clean(log, { nowMs: START + 1000 })
    t.ok(log.state.segments.count < before, `${codec}: small segments were merged`)
    t.strictSame(
      (await contents(log)).records,
      model(written, active, true),
      `${codec}: tombstones are removed after their horizon`
    )
    clock.advance(60000)
    await new Promise(resolve => setImmediate(resolve))
    const names = await files.readdir(DIRECTORY)
    t.strictSame(
      names.filter(name => /cleaned|swap|deleted/.test(name)),
      [],
      'no temporary file is left'
    )
    t.equal(files.openCount <= 3, true, 'files are closed')
    const reopened = await openLog(files, clock, {
      recoveryPoint: log.state.recoveryPoint,
      syncedEnd: log.state.durableEndOffset
    })
    t.strictSame((await contents(reopened)).records, model(written, active, true), `${codec}: after a restart`)
    t.equal(reopened.logEndOffset, log.logEndOffset)
    for (const id of [0, 1]) {
      t.strictSame(
        reopened.state.producers.get(id)?.batches.at(-1),
        log.state.producers.get(id)?.batches.at(-1),
        'sequences continue'
      )
    }
  }
})

test('a large batch is compacted in steps, and another thread decompresses and compresses it', async t => {
  const clock = new RealTurnsClock(START)
  const log = await openLog(new MemoryFiles(), clock)
  const value = 'x'.repeat(400)
  const written = Array.from({ length: 4096 }, (_, offset) => ({ offset, key: String(offset % 4000), value }))
  const records = written.map(({ key }) => ({ timestamp: START, key: Buffer.from(key), value: Buffer.from(value) }))
  log.appendAsFollower(buildBatch({ compression: 'gzip', partitionLeaderEpoch: 0, records }), 0)
  const active = fill(log, 1, 1)
  await settle(log)
  const codecs: batch.Codec[] = []
  let pauses = 0
  await cleanLog(log, cleanableOf(viewOf(log, log.logEndOffset), 0, log.config, START), {
    map: new OffsetMap(2 ** 20, 0.9),
    ioBufferBytes: 1024,
    nowMs: START,
    isStopped: () => false,
    pace: async () => {
      pauses++
    },
    withCodec: (bytes, codec) => {
      codecs.push(codec)
      return keepingAlive(withCodecInThread(bytes, codec, clock))
    }
  })
  t.strictSame(codecs, ['none', 'none', 'gzip'])
  t.equal(pauses, 13)
  t.ok(JSON.stringify((await contents(log)).records) === JSON.stringify([...written.slice(96), ...active]))
})

test('random sequences of appends and compactions retain the newest record of each key', async t => {
  for (let seed = 1; seed <= 20; seed++) {
    const { files, log, written } = await filled(seed, 40)
    let recorded = 0
    for (let round = 0; round < 4; round++) {
      const result = await clean(log, { recorded, nowMs: START + round, mapBytes: seed % 3 === 0 ? 24 * 7 : 2 ** 16 })
      t.ok(result.endOffset >= recorded)
      recorded = result.endOffset
      const left = await contents(log)
      t.strictSame(misplaced(files, log), [])
      const newest = new Map(written.map(record => [record.key, record]))
      const found = new Map(left.records.map(record => [record.key, record]))
      for (const [key, record] of newest) {
        if (record.value !== null) t.strictSame(found.get(key), record, `seed ${seed}: the newest ${key}`)
      }
      const originals = new Map(written.map(record => [record.offset, record]))
      t.ok(
        left.records.every(record => originals.get(record.offset)?.value === record.value),
        'records keep their offsets'
      )
      t.ok(left.records.every((record, i) => i === 0 || record.offset > left.records[i - 1]!.offset))
      written.push(...fillMore(log, seed * 100 + round))
      await settle(log)
    }
  }
})

function fillMore(log: Log, seed: number): Written[] {
  const random = seededRandom(seed)
  return Array.from({ length: 15 }, () => {
    const key = `key-${random.below(12)}`
    const value = `more-${random.below(1000)}`
    const records = [{ timestamp: START, key: Buffer.from(key), value: Buffer.from(value) }]
    const result = log.appendAsLeader(buildBatch({ records }), { leaderEpoch: 0, origin: 'client', nowMs: START })
    if (result.kind !== 'appended') throw new Error(JSON.stringify(result))
    return { offset: result.baseOffset, key, value }
  })
}

test('after compaction, reads return the retained records, and no stale batches from the tail cache', async t => {
  const files = new MemoryFiles()
  const tailCache = new TailCache(2 ** 20)
  const log = await openLog(files, new RealTurnsClock(), { tailCache })
  const written = fill(log, 12, 60)
  await settle(log)
  t.ok(log.state.tail.read(0, { maxBytes: 100, upto: 100, minOneMessage: true }), 'everything is cached')
  await clean(log)
  const active = log.state.segments.active.baseOffset
  t.strictSame((await contents(log)).records, model(written, active, false))
  t.equal(log.state.tail.read(0, { maxBytes: 100, upto: 100, minOneMessage: true }), null)
  t.ok(
    log.state.tail.read(active, { maxBytes: 100, upto: log.logEndOffset, minOneMessage: true }),
    'the newest batches still are'
  )
})

test('if the key map fills up, the next compaction continues where the previous one stopped', async t => {
  const { log, written } = await filled(5, 80)
  const active = log.state.segments.active.baseOffset
  let recorded = 0
  let rounds = 0
  while (recorded < active && rounds < 1000) {
    const { endOffset, keys } = await clean(log, { recorded, mapBytes: 24 * 6 })
    t.ok(endOffset > recorded)
    t.ok(keys <= 5)
    recorded = endOffset
    rounds++
  }
  t.ok(rounds > 2)
  t.strictSame((await contents(log)).records, model(written, active, false))
})

test('compaction leaves no gap of offsets between two segments', async t => {
  const { log } = await filled(9, 100)
  log.config = { ...compacted, segmentBytes: 100 }
  await clean(log)
  const { batches } = await contents(log)
  for (const segment of log.state.segments) {
    if (segment.baseOffset === 0) continue
    t.ok(
      batches.some(([, last]) => last === segment.baseOffset - 1),
      `up to ${segment.baseOffset}`
    )
  }
})

test('compaction loses no record in a crash after any disk operation', async t => {
  const sizes = { operations: 0, states: new Set<string>() }
  for (const kind of ['keep', 'drop', 'mixed'] as const) {
    for (let at = 1; ; at++) {
      const isOver = await crashAt(t, kind, at, sizes)
      if (isOver) break
    }
  }
  t.ok(sizes.operations > 60, `${sizes.operations} crashes`)
  t.ok(sizes.states.has('swap') && sizes.states.has('cleaned'), 'crashes hit every step')
})

async function crashAt(
  t: Test,
  kind: 'keep' | 'drop' | 'mixed',
  at: number,
  sizes: { operations: number; states: Set<string> }
) {
  const { files, clock, log, written } = await filled(77, 45)
  const { recoveryPoint, durableEndOffset, logEndOffset } = log.state
  log.config = { ...compacted, segmentBytes: 6000 } // With this size, one new segment replaces several old ones.
  const active = log.state.segments.active.baseOffset
  let count = 0
  let disk: MemoryFiles | null = null
  const crashed = new Promise<void>(resolve => {
    files.onOperation = () => {
      if (++count !== at) return
      disk = files.crash(seededRandom(at), kind)
      resolve()
    }
  })
  const done = clean(log).then(
    () => true,
    () => true
  )
  await Promise.race([crashed, done])
  if (disk === null) return true
  sizes.operations++
  const next = disk as MemoryFiles
  for (const name of await next.readdir(DIRECTORY)) sizes.states.add(name.split('.')[2] ?? '')
  const reopened = await openLog(next, clock, { recoveryPoint, syncedEnd: durableEndOffset })
  t.equal(reopened.logEndOffset, logEndOffset, `${kind} ${at}: the end`)
  t.strictSame(misplaced(next, reopened), [], `${kind} ${at}: segments do not overlap`)
  const left = (await contents(reopened)).records
  const isAllowed = new Set([written, model(written, active, false)].flat().map(record => record.offset))
  t.ok(left.every(record => isAllowed.has(record.offset)))
  t.ok(
    left.every((record, i) => i === 0 || record.offset > left[i - 1]!.offset),
    `${kind} ${at}: in order`
  )
  const byOffset = new Set(left.map(record => record.offset))
  const mustHave = model(written, active, false)
  t.strictSame(
    mustHave.filter(record => !byOffset.has(record.offset)),
    [],
    `${kind} ${at}: nothing is lost`
  )
  t.strictSame(
    (await next.readdir(DIRECTORY)).filter(name => /cleaned|swap|deleted/.test(name)),
    [],
    'no temporary file is left'
  )
  await clean(reopened)
  t.strictSame((await contents(reopened)).records, mustHave, `${kind} ${at}: compaction succeeds afterwards`)
  return false
}

test('compaction stops and removes its temporary files if retention deletes the segments being compacted', async t => {
  const { log, files, clock } = await filled(15, 60)
  let isDeleted = false
  const range = cleanableOf(viewOf(log, log.logEndOffset), 0, compacted, START)
  const running = cleanLog(log, range, {
    map: new OffsetMap(2 ** 16, 0.9),
    ioBufferBytes: 1024,
    nowMs: START,
    pace: () => undefined,
    isStopped: () => {
      if (isDeleted) return false
      isDeleted = true
      advanceLogStartOffset(log.state, log.state.segments.at(3)?.baseOffset as number)
      deleteOldSegments(log.state, log.logEndOffset, START)
      return false
    }
  })
  await t.rejects(running, { code: 'ERR_CLOSED' })
  await new Promise(resolve => setImmediate(resolve))
  clock.advance(60000)
  await new Promise(resolve => setImmediate(resolve))
  const first = log.state.segments.first.baseOffset
  const names = (await files.readdir(DIRECTORY)).filter(name => /\.log$|index$/.test(name))
  t.strictSame(
    names.filter(name => Number.parseInt(name, 10) < first),
    [],
    'their files are not created again'
  )
})

test('compaction does not damage the log if retention runs, the log is closed, or the disk is full', async t => {
  const first = await filled(3, 60)
  first.files.onOperation = (operation, path) => {
    if (operation !== 'rename' || !path.endsWith('.swap')) return
    first.files.onOperation = null
    advanceLogStartOffset(first.log.state, first.log.state.segments.at(1)?.baseOffset as number)
    deleteOldSegments(first.log.state, first.log.logEndOffset, START)
  }
  const running = clean(first.log)
  // Compaction stops here, and the later segments stay unchanged. If compaction continued, it could remove a tombstone
  // while the log still contains records that this tombstone deletes.
  await t.rejects(running, { code: 'ERR_CLOSED' })
  await clean(first.log)
  const start = first.log.logStartOffset
  t.ok((await contents(first.log)).records.every(record => record.offset >= start))
  t.equal(first.log.isOffline, false)
  t.strictSame(misplaced(first.files, first.log), [])
  first.clock.advance(60000)
  await new Promise(resolve => setImmediate(resolve))
  const bases = [...first.log.state.segments].map(segment => segment.baseOffset)
  const names = (await first.files.readdir(DIRECTORY)).filter(name => /\.log|swap|cleaned/.test(name))
  t.strictSame(
    names.map(name => Number.parseInt(name, 10)).sort((a, b) => a - b),
    bases,
    'no file of a deleted segment remains'
  )

  const second = await filled(4, 60)
  const closing = clean(second.log)
  await discard(second.log.state)
  await t.rejects(closing, { code: 'ERR_CLOSED' })

  const third = await filled(6, 60)
  third.files.inject({ operation: 'write', path: 'cleaned', code: 'ENOSPC', times: 1 })
  await t.rejects(clean(third.log), { code: 'ERR_NO_SPACE' })
  t.equal(third.log.isOffline, false, 'the log stays online')
  t.strictSame(
    (await third.files.readdir(DIRECTORY)).filter(name => /cleaned|swap/.test(name)),
    []
  )
  await clean(third.log)
  t.strictSame(
    (await contents(third.log)).records,
    model(third.written, third.log.state.segments.active.baseOffset, false)
  )

  const fourth = await filled(8, 60)
  fourth.files.inject({ operation: 'rename', path: '.swap', code: 'EIO', times: 1 })
  await t.rejects(clean(fourth.log), { code: 'ERR_STORAGE' })
  t.equal(fourth.log.isOffline, true, 'an incomplete replacement takes the log offline')
})

test('a truncation that begins at any point during a compaction does not damage the log', async t => {
  let at = 1
  while (await cutAt(t, at)) at++
})

/** Truncates the log during a compaction, at disk operation number `at`. Returns false if the compaction has fewer
 *  operations. */
async function cutAt(t: Test, at: number): Promise<boolean> {
  const { files, clock, log, written } = await filled(21, 60)
  const [second, third] = [2, 3].map(index => log.state.segments.at(index)?.baseOffset as number) as [number, number]
  // The truncation ends inside a closed segment, at the high watermark. This segment begins below the high watermark,
  // so it can be compacted.
  const { batches } = await contents(log)
  const [end] = batches.find(([base]) => base > second) as [number, number]
  t.ok(end < third)
  const range = cleanableOf(viewOf(log, end), 0, log.config, START)
  const map = new OffsetMap(2 ** 20, 0.9)
  let count = 0
  let cutting: Promise<unknown> | null = null
  files.onOperation = () => {
    if (++count === at) cutting = Promise.resolve().then(() => log.truncateTo(end))
  }
  const options = { map, ioBufferBytes: 1024, nowMs: START, pace: () => undefined, isStopped: () => false }
  await cleanLog(log, range, options).catch(error => t.equal(error.code, 'ERR_CLOSED', `${at}: ${error.message}`))
  files.onOperation = null
  if (cutting === null) return false
  await cutting
  t.equal(log.logEndOffset, end)
  const kept = written.filter(record => record.offset < end)
  const later: Written[] = []
  for (let i = 0; i < 30; i++) {
    const bytes = buildBatch({
      records: [{ timestamp: START, key: Buffer.from('key-1'), value: Buffer.from(`later-${i}`) }]
    })
    log.appendAsLeader(bytes, { leaderEpoch: 1, origin: 'client', nowMs: START })
    later.push({ offset: end + i, key: 'key-1', value: `later-${i}` })
  }
  await settle(log)
  await files.syncDirectory(DIRECTORY)
  t.equal(log.isOffline, false, `${at}: online`)
  t.strictSame(misplaced(files, log), [], `${at}: segments do not overlap`)
  const { records } = await contents(log)
  t.strictSame(
    records.filter(record => record.offset >= end),
    later,
    `${at}: truncated records do not reappear`
  )
  const offsets = new Set(records.map(record => record.offset))
  const lost = model(kept, end, true).filter(record => !offsets.has(record.offset))
  t.strictSame(lost, [], `${at}: nothing is lost`)
  const reopened = await openLog(files.crash(seededRandom(at), 'drop'), clock, {
    recoveryPoint: log.state.recoveryPoint
  })
  t.strictSame((await contents(reopened)).records, records, `${at}: nor at the next start`)
  return true
}

test('a compaction without room for its copy leaves the log as it was', async t => {
  const { log, written, files } = await filled(1)
  log.state.options.diskSpace.takeRoom = () => false
  await t.rejects(clean(log), { code: 'ERR_NO_SPACE' })
  t.strictSame((await contents(log)).records, written)
  t.notOk(files.readFileSync(`${log.state.segments.at(0)!.file.path}.cleaned`))
  log.state.options.diskSpace.takeRoom = () => true
  await t.resolves(clean(log))
})
