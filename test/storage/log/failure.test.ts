// A disk fails. No acknowledged record may be lost. The log goes offline permanently, reports the failure once, and
// repeats no operation.
import { test } from 'tap'
import { ErrorCode } from '../../../protocol/errors.ts'
import { checkpoint } from '../../../storage/log/checkpoint.ts'
import { Log } from '../../../storage/log/log.ts'
import { deleteOldSegments } from '../../../storage/log/retention.ts'
import type { LogOptions } from '../../../storage/log/state/options.ts'
import { TailCache } from '../../../storage/log/state/tail-cache.ts'
import { shows } from '../../harness/shows.ts'
import { batchOf, config, logFixture } from './fixture.ts'

const client = { leaderEpoch: 1, origin: 'client', nowMs: 1_700_000_000_000 } as const
const all = { maxBytes: 1e6, upto: Number.MAX_SAFE_INTEGER, minOneMessage: true }

async function openLog(changes: Partial<LogOptions> = {}) {
  const fixture = await logFixture(changes)
  const log = await Log.open(fixture.options)
  log.appendAsLeader(batchOf(), client)
  await log.flush()
  return { ...fixture, log }
}

test('a failed write takes the log offline permanently, and is reported once', async t => {
  for (const code of ['EIO', 'ENOSPC'] as const) {
    const { log, files, clock, failures } = await openLog()
    const ends: number[] = []
    log.onSynced(end => ends.push(end))
    files.inject({ operation: 'write', path: '.log', code, times: 1 })
    log.appendAsLeader(batchOf(), client)
    const waiting = log.flush()
    await t.rejects(waiting, { code: 'ERR_LOG_OFFLINE' })
    clock.endTurn()
    shows(t, failures, [{ operation: 'write', durableEndOffset: 1 }])
    t.equal(failures.length, 1)
    t.equal(failures[0]?.error.code, code === 'EIO' ? 'ERR_STORAGE' : 'ERR_NO_SPACE')
    t.ok(log.isOffline)
    t.strictSame(ends, [])
    shows(t, log.appendAsLeader(batchOf(), client), { kind: 'refused', errorCode: ErrorCode.KAFKA_STORAGE_ERROR })
    t.throws(() => log.appendAsFollower(batchOf(), 1), { code: 'ERR_LOG_OFFLINE' })
    t.throws(() => log.read(0, all), { code: 'ERR_LOG_OFFLINE' })
    await t.rejects(log.flush(), { code: 'ERR_LOG_OFFLINE' })
    await t.rejects(checkpoint(log.state), { code: 'ERR_LOG_OFFLINE' })
    t.equal(deleteOldSegments(log.state, 1, 1e15), 0)
    t.equal(failures.length, 1, 'reported once')
    await log.close()
    t.equal(files.openCount, 0)
  }
})

test('a log never repeats a failed sync', async t => {
  const { log, files, clock, failures } = await openLog()
  let syncs = 0
  const real = files.fdatasync.bind(files)
  files.fdatasync = fd => {
    syncs++
    return real(fd)
  }
  files.inject({ operation: 'sync', path: '.log', code: 'EIO', times: 1 })
  log.appendAsLeader(batchOf(), client)
  clock.endTurn()
  log.appendAsLeader(batchOf(), client)
  clock.endTurn()
  await new Promise(setImmediate)
  shows(t, failures, [{ operation: 'sync', durableEndOffset: 1 }])
  t.equal(syncs, 1)
  t.equal(log.syncedEndOffset, 1)
  await log.close()
  t.equal(syncs, 1)
})

test('a sync that fails after the log went offline is reported too', async t => {
  const { log, files, clock, failures } = await openLog()
  files.inject({ operation: 'sync', path: '.log', code: 'EIO', times: 1 })
  log.appendAsLeader(batchOf(), client)
  clock.endTurn()
  files.inject({ operation: 'write', path: '.log', code: 'EIO', times: 1 })
  log.appendAsLeader(batchOf(), client)
  clock.endTurn()
  await new Promise(setImmediate)
  t.strictSame(
    failures.map(failure => failure.operation),
    ['write', 'sync']
  )
})

test('if a segment cannot be created, the batch is refused before it gets an offset', async t => {
  const { log, files, failures } = await openLog({ config: { ...config, segmentBytes: 100 } })
  files.inject({ operation: 'open', path: '01.log', code: 'ENOSPC' })
  shows(t, log.appendAsLeader(batchOf(), client), { kind: 'refused', errorCode: ErrorCode.KAFKA_STORAGE_ERROR })
  t.equal(log.logEndOffset, 1)
  shows(t, failures, [{ operation: 'write' }])
})

test('a failed checkpoint takes the log offline', async t => {
  const { log, files, failures } = await openLog()
  files.inject({ operation: 'sync', path: '.snapshot', code: 'EIO', times: 1 })
  await t.rejects(checkpoint(log.state))
  shows(t, failures, [{ operation: 'checkpoint' }])
  t.equal(log.state.recoveryPoint, 0)
})

test('a failed sync of one index takes the log offline, although there is no space to open the other', async t => {
  const { log, files, failures } = await openLog()
  log.state.segments.active.seal()
  log.state.segments.active.writeIndexes()
  files.inject({ operation: 'open', path: '.index', code: 'ENOSPC', times: 1 })
  files.inject({ operation: 'sync', path: '.timeindex', code: 'EIO', times: 1 })
  await t.rejects(checkpoint(log.state), { code: 'ERR_STORAGE' })
  shows(t, failures, [{ operation: 'checkpoint' }])
})

test('a failed read leaves the log online', async t => {
  const told: Error[] = []
  const { log, files } = await openLog({ tailCache: new TailCache(0), onReadFailure: error => told.push(error) })
  files.inject({ operation: 'read', path: '.log', code: 'EIO', times: 1 })
  await t.rejects(Promise.resolve(log.read(0, all)), { code: 'ERR_STORAGE' })
  t.equal(told.length, 1)
  t.notOk(log.isOffline)
  t.equal((await log.read(0, all)).endOffset, 1)
})

test('invalid bytes in a segment cause an error, and no endless loop', async t => {
  const { log, files } = await openLog({ tailCache: new TailCache(0) })
  for (const length of [0, -5, 1e9]) {
    const header = Buffer.alloc(4)
    header.writeInt32BE(length)
    const fd = files.open(log.state.segments.active.file.path, 'write')
    files.writev(fd, [header], 8)
    files.close(fd)
    await t.rejects(Promise.resolve(log.read(0, all)), { code: 'ERR_LOG_CORRUPT' })
  }
})

test('a closed log refuses all operations', async t => {
  const { log, failures } = await openLog()
  t.equal(await log.close(), 1)
  shows(t, log.appendAsLeader(batchOf(), client), { kind: 'refused' })
  await t.rejects(log.flush(), { code: 'ERR_CLOSED' })
  t.strictSame(failures, [])
})
