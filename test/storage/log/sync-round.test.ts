// A round syncs several files. It ends with its last sync, but reports each failure at once. No file is closed while it
// is being synced.
import { test } from 'tap'
import { MemoryFiles } from '../../../storage/files/files-memory.ts'
import { OpenFiles } from '../../../storage/files/open-files.ts'
import { SyncRound } from '../../../storage/log/write/sync-round.ts'

test('a sync round reports each failed sync at once, but ends only after its last sync', async t => {
  const files = new MemoryFiles()
  await files.mkdir('/data')
  const openFiles = new OpenFiles(files)
  const opened = ['a', 'b'].map(name => ({ path: `/data/${name}`, fd: -1, pins: 0, onIdle: () => {} }))
  for (const file of opened) openFiles.create(file)
  const told: string[] = []
  const round = new SyncRound({
    files,
    openFiles,
    isUrgent: false,
    onFailed: error => told.push((error as { code: string }).code),
    onOver: () => told.push(`over, ${opened.map(({ pins }) => pins)} pins`)
  })
  const pending: (() => void)[] = []
  const real = files.fdatasync.bind(files)
  files.fdatasync = fd => new Promise<void>(resolve => pending.push(resolve)).then(() => real(fd))
  const some = opened.map(file => ({ file, unsyncedFrom: -1, writtenBytes: 0 }))
  files.inject({ operation: 'sync', path: '/data/a', code: 'EIO', times: 1 })
  round.start(some, '/data')
  t.equal(round.isRunning, true)
  t.throws(() => round.start(some, null), 'one at a time')
  t.strictSame(
    opened.map(({ pins }) => pins),
    [1, 1]
  )
  pending.shift()?.()
  await new Promise(setImmediate)
  t.strictSame(told, ['ERR_STORAGE'])
  t.equal(round.isRunning, true, 'the files must not be closed yet')
  pending.shift()?.()
  await new Promise(setImmediate)
  t.strictSame(told, ['ERR_STORAGE', 'over, 0,0 pins'])

  // If a file cannot be opened, this counts as a failed sync. The failure is reported after start() has returned.
  openFiles.close(opened[0] as (typeof opened)[0])
  files.inject({ operation: 'open', path: '/data/a', code: 'EIO', times: 1 })
  round.start(some.slice(0, 1), null)
  t.equal(told.length, 2)
  await new Promise(setImmediate)
  t.strictSame(told.slice(2), ['ERR_STORAGE', 'over, 0,0 pins'])
  round.start([], null)
  t.equal(round.isRunning, true)
  await new Promise(setImmediate)
  t.equal(told.length, 5)
})
