// A shortage of file descriptors is not a disk failure. Fewer files are kept open, and an operation that needs a
// descriptor is delayed, repeated or refused.
import fs from 'node:fs'
import { test } from 'tap'
import { shareDescriptors } from '../../../storage/files/descriptors.ts'
import { MemoryFiles } from '../../../storage/files/files-memory.ts'
import { type OpenFile, OpenFiles } from '../../../storage/files/open-files.ts'
import { openFilesLimit } from '../../../storage/files/spare-descriptors.ts'
import { checkpoint } from '../../../storage/log/checkpoint.ts'
import { Log } from '../../../storage/log/log.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { shows } from '../../harness/shows.ts'
import { needsLinux } from '../../systems.ts'
import { batchOf, config, logFixture } from '../log/fixture.ts'

const client = { leaderEpoch: 1, origin: 'client', nowMs: 1_700_000_000_000 } as const
const all = { maxBytes: 1e6, upto: Number.MAX_SAFE_INTEGER, minOneMessage: true }

test('the file descriptor limit, whatever its value, is divided among logs, connections and other files', async t => {
  for (const limit of [0, 64, 256, 1024, 4096, 65_536, 1_048_576]) {
    const { logFiles, connections } = shareDescriptors(limit)
    t.ok(logFiles >= 8 && logFiles <= (limit <= 65_536 ? 2048 : 100_000) && connections >= 8, `${limit}`)
    if (limit >= 256) t.ok(logFiles + connections < limit - 72 - limit / 16, `${limit}: some are left`)
  }
  const unlimited = shareDescriptors(Number.POSITIVE_INFINITY)
  t.equal(unlimited.logFiles, 100_000)
  t.strictSame(shareDescriptors(65_536), { logFiles: 2048, connections: 55_233 }, 'connections come first')
  t.ok(shareDescriptors(100_000).logFiles > 10_000)
  t.ok(unlimited.connections > 1e8)
})

test('if no file descriptor is free for a segment, an append is delayed, and acknowledged once written', async t => {
  const { options, files, clock, failures } = await logFixture()
  const log = await Log.open(options)
  log.appendAsLeader(batchOf(), client)
  await log.flush()
  options.openFiles.close(log.state.segments.active.file)
  const fault = { operation: 'open', path: '.log', code: 'EMFILE' } as const
  files.inject(fault)
  log.appendAsLeader(batchOf(), client)
  clock.endTurn()
  log.appendAsLeader(batchOf(), client)
  clock.endTurn()
  let isFlushed = false
  const flushed = log.flush().then(end => {
    isFlushed = true
    return end
  })
  for (let turn = 0; turn < 20; turn++) {
    clock.advance(5)
    await new Promise(setImmediate)
  }
  t.notOk(isFlushed)
  t.equal(log.writtenEndOffset, 1, 'neither append is acknowledged')
  files.heal(fault)
  clock.advance(10)
  t.equal(await flushed, 3)
  t.equal(log.syncedEndOffset, 3)
  t.strictSame(failures, [])
  log.state.tail.clear()
  t.equal((await log.read(0, all)).endOffset, 3, 'both are written in order')
})

test('the log stays online if a segment roll or a checkpoint finds no free file descriptor', async t => {
  const { options, files, clock, failures } = await logFixture({ config: { ...config, segmentBytes: 500 } })
  const log = await Log.open(options)
  const append = () => log.appendAsLeader(batchOf({ valueBytes: 300 }), client)
  append()
  await log.flush()
  const fault = { operation: 'open', path: '/data/t-0', code: 'EMFILE' } as const
  files.inject(fault)
  shows(t, append(), { kind: 'refused', errorMessage: /too many open files/ })
  await t.rejects(checkpoint(log.state), { code: 'ERR_TOO_MANY_FILES' })
  t.notOk(log.isOffline)
  files.heal(fault)
  shows(t, append(), { kind: 'appended', baseOffset: 1 })
  clock.endTurn()
  t.equal(await checkpoint(log.state), 2)
  t.equal(log.state.segments.count, 2)
  t.strictSame(failures, [])
})

async function filesOf(disk: MemoryFiles, count: number): Promise<OpenFile[]> {
  await disk.mkdir('/d')
  const paths = Array.from({ length: count }, (_, index) => `/d/${index}`)
  for (const path of paths) disk.close(disk.open(path, 'create'))
  return paths.map(path => ({ path, fd: -1, pins: 0, onIdle() {} }))
}

test('syncs wait while too many files are in use, and all of them complete', async t => {
  const disk = new MemoryFiles()
  const open = new OpenFiles(disk, 4)
  const files = await filesOf(disk, 50)
  let most = 0
  await Promise.all(
    files.map(async file => {
      await open.pinSoon(file)
      most = Math.max(most, disk.openCount)
      await new Promise(setImmediate)
      open.unpin(file)
    })
  )
  t.equal(most, 4)
  t.notOk(open.isCrowded)
})

test('a shortage of file descriptors lowers the limit on open files only temporarily', async t => {
  const disk = new MemoryFiles()
  let relieve = (): boolean => false
  Object.assign(disk, { onShortage: (given: () => boolean) => (relieve = given) })
  const open = new OpenFiles(disk, 40)
  const files = await filesOf(disk, 100)
  for (const file of files) open.use(file)
  t.equal(open.count, 40)
  t.ok(relieve())
  t.equal(open.count, 20)
  for (const file of files.slice(0, 5)) open.use(file)
  t.ok(open.count <= 25, 'the limit does not recover at once')
  for (const file of [...files, ...files]) open.use(file)
  t.equal(open.count, 40)
  for (const file of files) open.close(file)
  t.notOk(relieve(), 'nothing to close')
})

test('NodeFiles closes idle files before it reports a shortage of file descriptors', async t => {
  const { NodeFiles } = await import('../../../storage/files/files-node.ts')
  const files = new NodeFiles()
  const path = `${temporaryDirectory({ file: 'text' })}/file`
  const held = [files.open(path, 'read'), files.open(path, 'read')]
  files.onShortage(() => {
    const fd = held.pop()
    if (fd !== undefined) files.close(fd)
    return fd !== undefined
  })
  const openSync = fs.openSync
  let refusals = 2
  t.teardown(() => Object.assign(fs, { openSync }))
  Object.assign(fs, {
    openSync: (...args: Parameters<typeof openSync>) => {
      if (refusals-- > 0) throw Object.assign(new Error('EMFILE'), { code: 'EMFILE' })
      return openSync(...args)
    }
  })
  files.close(files.open(path, 'read'))
  t.equal(held.length, 0)
  refusals = Number.POSITIVE_INFINITY
  t.throws(() => files.open(path, 'read'), { code: 'ERR_TOO_MANY_FILES' })
})

test('log files get fewer descriptors than Windows and macOS allow', async t => {
  t.ok(shareDescriptors(openFilesLimit('win32')).logFiles < 8192)
  t.ok(openFilesLimit('darwin') <= 10_240)
})

test('the limit that other Unix systems take from a report is the true one', needsLinux('/proc'), async t => {
  t.equal(openFilesLimit('freebsd'), openFilesLimit('linux'))
})
