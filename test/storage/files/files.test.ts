// The same tests run on the real and on the in-memory disk. Other tests cover the faults and crashes that only the
// in-memory disk can simulate.
import fs from 'node:fs'
import path from 'node:path'
import { type Test, test } from 'tap'
import { systemClock } from '../../../broker/runtime/clock.ts'
import type { Files } from '../../../storage/files/files.ts'
import { MemoryFiles } from '../../../storage/files/files-memory.ts'
import { NodeFiles } from '../../../storage/files/files-node.ts'
import { WindowsFiles, withUnixRules } from '../../../storage/files/files-windows.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { seededRandom } from '../../harness/random.ts'
import { shows } from '../../harness/shows.ts'

const bytes = (text: string) => Buffer.from(text, 'latin1')

async function conforms(t: Test, files: Files, root: string): Promise<void> {
  const file = path.join(root, 'a')

  await t.test('reading a missing file returns null, or an error if the file must exist', async t => {
    t.equal(files.sizeOf(file), null)
    t.equal(files.readFileSync(file), null)
    t.equal(await files.readFile(file), null)
    t.equal(await files.stat(file), null)
    for (const mode of ['read', 'write'] as const) {
      t.throws(() => files.open(file, mode), { code: 'ERR_STORAGE' })
    }
    t.throws(() => files.rename(file, path.join(root, 'b')), { code: 'ERR_STORAGE' })
    await t.rejects(files.readdir(path.join(root, 'none')), { code: 'ERR_STORAGE' })
    await files.unlink(file)
    await files.removeDirectory(path.join(root, 'none'))
  })

  await t.test('a write takes several buffers at any position, and a read stops at the end of the file', async t => {
    const fd = files.open(file, 'create')
    files.writev(fd, [bytes('hello '), bytes('wide '), bytes('world')], 0)
    files.writev(fd, [bytes('W')], 11)
    const buffer = Buffer.alloc(20)
    t.equal(files.readSync(fd, buffer, 6), 10)
    t.equal(buffer.toString('latin1', 0, 10), 'wide World')
    t.equal(await files.read(fd, buffer.subarray(0, 5), 0), 5)
    t.equal(buffer.toString('latin1', 0, 5), 'hello')
    t.equal(await files.read(fd, buffer, 16), 0)
    t.equal(await files.read(fd, Buffer.alloc(0), 0), 0)
    t.equal(files.sizeOf(file), 16)
    await files.fdatasync(fd)
    await files.fdatasync(fd, true)
    files.close(fd)
    t.equal((await files.readFile(file))?.toString('latin1'), 'hello wide World')
  })

  await t.test('one write call can take thousands of buffers', async t => {
    const fd = files.open(path.join(root, 'many'), 'create')
    const parts = Array.from({ length: 3000 }, (_, index) => bytes(String(index % 10)))
    files.writev(fd, parts, 4)
    files.close(fd)
    const found = files.readFileSync(path.join(root, 'many'))
    t.equal(found?.length, 3004)
    t.equal(found?.toString('latin1', 4), parts.map(part => part.toString('latin1')).join(''))
    t.strictSame(found?.subarray(0, 4), Buffer.alloc(4), 'a hole reads as zeros')
  })

  await t.test('truncation shortens a file, or extends it with zeros', async t => {
    const fd = files.open(file, 'write')
    files.ftruncate(fd, 5)
    t.equal(files.sizeOf(file), 5)
    files.ftruncate(fd, 8)
    files.close(fd)
    t.strictSame(files.readFileSync(file), Buffer.concat([bytes('hello'), Buffer.alloc(3)]))
  })

  await t.test('an open file stays readable when it is renamed or deleted, and can be replaced', async t => {
    const other = path.join(root, 'other')
    const fd = files.open(file, 'read')
    const buffer = Buffer.alloc(5)
    files.rename(file, other)
    t.equal(buffer.toString('latin1', 0, files.readSync(fd, buffer, 0)), 'hello')
    await files.unlink(other)
    t.equal(buffer.toString('latin1', 0, await files.read(fd, buffer, 0)), 'hello')
    files.close(fd)
    t.equal(files.sizeOf(other), null)
    const replaced = files.open(other, 'create')
    await files.writeFileAtomically(other, bytes('other'))
    files.close(replaced)
    t.equal(files.readFileSync(other)?.toString('latin1'), 'other')
  })

  await t.test('directories can be created, listed, renamed and deleted', async t => {
    const deep = path.join(root, 'x', 'y')
    await files.mkdir(deep)
    await files.mkdir(deep)
    await files.writeFileAtomically(path.join(deep, 'f'), bytes('1'))
    await files.writeFileAtomically(path.join(deep, 'f'), bytes('22'))
    t.strictSame(await files.readdir(deep), ['f'])
    shows(t, await files.stat(path.join(deep, 'f')), { sizeInBytes: 2, isDirectory: false })
    shows(t, await files.stat(deep), { isDirectory: true })
    await files.syncDirectory(deep)
    files.rename(path.join(root, 'x'), path.join(root, 'z'))
    t.equal(files.readFileSync(path.join(root, 'z', 'y', 'f'))?.toString('latin1'), '22')
    await files.removeDirectory(path.join(root, 'z'))
    t.equal(await files.stat(path.join(root, 'z')), null)
    const usage = await files.diskUsage(root)
    t.ok(usage.freeBytes > 0 && usage.freeBytes <= usage.totalBytes)
  })

  await t.test('all syncs complete if there are more of them than threads', async t => {
    const fds = Array.from({ length: 20 }, (_, index) => files.open(path.join(root, `s${index}`), 'create'))
    for (const fd of fds) files.writev(fd, [bytes('x')], 0)
    await Promise.all(fds.map(fd => files.fdatasync(fd)))
    for (const fd of fds) files.close(fd)
    t.pass()
  })
}

test('the real disk has the behaviour that logs need', async t =>
  conforms(t, withUnixRules(new NodeFiles(), systemClock), temporaryDirectory()))

test('behind WindowsFiles, a disk with the rules of Windows has that behaviour', async t => {
  const files = new WindowsFiles(new MemoryFiles({ system: 'windows' }), systemClock)
  await files.mkdir('/data')
  await conforms(t, files, '/data')
})

test('the in-memory disk has the behaviour that logs need', async t => {
  const files = new MemoryFiles()
  await files.mkdir('/root')
  await conforms(t, files, '/root')
})

test('an error from the real disk includes its cause', async t => {
  const files = new NodeFiles()
  const root = temporaryDirectory({ file: 'x' })
  t.throws(() => files.open(path.join(root, 'file', 'below'), 'create'), {
    code: 'ERR_STORAGE',
    message: /ENOTDIR|ENOENT/
  })
  t.throws(() => files.readSync(99_999, Buffer.alloc(1), 0), { code: 'ERR_STORAGE', cause: { code: 'EBADF' } })
  await t.rejects(files.fdatasync(99_999), { code: 'ERR_STORAGE' })
  await t.rejects(files.fdatasync(99_999, true), { code: 'ERR_STORAGE' })
  await t.rejects(files.read(99_999, Buffer.alloc(1), 0), { code: 'ERR_STORAGE' })
  t.throws(() => files.writev(99_999, [bytes('x')], 0), { code: 'ERR_STORAGE' })
  t.doesNotThrow(() => files.close(99_999, true), 'a failed close is ignored')
  t.throws(() => files.ftruncate(99_999, 0), { code: 'ERR_STORAGE' })
  await t.rejects(files.readdir(path.join(root, 'file')), { code: 'ERR_STORAGE' })
})

const never = { below: () => 1 }

test('a crash of the in-memory disk loses unsynced data', async t => {
  const files = new MemoryFiles()
  await files.mkdir('/d')
  await files.syncDirectory('/')
  const fd = files.open('/d/f', 'create')
  files.writev(fd, [bytes('synced')], 0)
  await files.fdatasync(fd)
  await files.syncDirectory('/d')
  files.writev(fd, [bytes('lost')], 6)
  files.open('/d/new', 'create')
  const next = files.crash(never, 'drop')
  t.equal(next.readFileSync('/d/f')?.toString('latin1'), 'synced')
  t.equal(next.sizeOf('/d/new'), null)
  t.throws(() => files.open('/d/f', 'read'), /crashed/, 'the disk of the ended run refuses all operations')
})

test('on the in-memory disk, a sync covers the data that was written before the sync began', async t => {
  const pending: (() => void)[] = []
  const files = new MemoryFiles({ later: complete => pending.push(complete) })
  const fd = files.open('/f', 'create')
  files.syncDirectory('/').catch(() => {})
  files.writev(fd, [bytes('one')], 0)
  files.fdatasync(fd).catch(() => {})
  files.writev(fd, [bytes('two')], 3)
  for (const complete of pending.splice(0)) complete()
  t.equal(files.crash(never, 'drop').readFileSync('/f')?.toString('latin1'), 'one')
})

test('on the in-memory disk, a crash during a sync may lose the data that is being synced', async t => {
  const pending: (() => void)[] = []
  const files = new MemoryFiles({ later: complete => pending.push(complete) })
  const fd = files.open('/f', 'create')
  files.writev(fd, [bytes('one')], 0)
  files.syncDirectory('/').catch(() => {})
  for (const complete of pending.splice(0)) complete()
  let returned = false
  files.fdatasync(fd).then(() => {
    returned = true
  }, never.below)
  const next = files.crash(never, 'drop')
  for (const complete of pending.splice(0)) complete()
  await Promise.resolve()
  t.equal(next.readFileSync('/f'), null, 'the sync of the directory does not cover the file')
  t.equal(returned, false)
})

test('on the in-memory disk, syncs that overlap cover what preceded the later one, and nothing more', async t => {
  for (const order of ['in order', 'reversed']) {
    const ends: (() => void)[] = []
    const files = new MemoryFiles({ later: end => ends.push(end) })
    const fd = files.open('/f', 'create')
    const syncs = ['one', 'three'].flatMap(text => {
      files.writev(fd, [bytes(text)], 0)
      return [files.fdatasync(fd), files.syncDirectory('/')]
    })
    files.open('/later', 'create')
    for (const end of order === 'reversed' ? ends.reverse() : ends) end()
    await Promise.all(syncs)
    const after = files.crash(never, 'drop')
    t.equal(after.readFileSync('/f')?.toString('latin1'), 'three', order)
    t.equal(after.readFileSync('/later'), null, order)
  }
})

test('a failed sync of the in-memory disk loses data, and a later sync does not write this data', async t => {
  const files = new MemoryFiles()
  const fd = files.open('/f', 'create')
  await files.syncDirectory('/')
  files.writev(fd, [bytes('one')], 0)
  files.inject({ operation: 'sync', path: '/f', code: 'EIO', times: 1 })
  await t.rejects(files.fdatasync(fd), { code: 'ERR_STORAGE' })
  t.equal(files.readFileSync('/f')?.toString('latin1'), 'one', 'the page cache still has them')
  await files.fdatasync(fd)
  t.not(files.crash(never, 'keep').readFileSync('/f')?.toString('latin1'), 'one')
})

test('a crash of the in-memory disk loses random sectors of files, and random directory changes', async t => {
  const seen = new Set<string>()
  for (let seed = 0; seed < 200; seed++) {
    const dice = seededRandom(seed)
    const files = new MemoryFiles()
    const fd = files.open('/f', 'create')
    await files.fdatasync(fd)
    await files.syncDirectory('/')
    files.writev(fd, [Buffer.alloc(1024, 'a')], 0)
    for (const name of ['/g', '/h']) await files.fdatasync(files.open(name, 'create'))
    const next = files.crash(dice)
    const found = next.readFileSync('/f')
    const sectors = [found?.[0], found?.[512]].map(byte => byte ?? '-').join()
    seen.add(sectors)
    seen.add((await next.readdir('/')).sort().join())
  }
  t.ok(
    seen.has('0,97') && seen.has('97,0') && seen.has('97,97') && seen.has('0,0'),
    'each sector is kept or lost independently'
  )
  t.ok(seen.has('f') && seen.has('f,g') && seen.has('f,g,h'))
  t.ok(seen.has('f,h'), 'a later change without an earlier one')
})

test('injected faults of the in-memory disk occur at the chosen operation and file', async t => {
  const files = new MemoryFiles({ totalBytes: 100 })
  const fd = files.open('/f', 'create')
  files.inject({ operation: 'write', path: '/f', code: 'EIO', times: 1, after: 1 })
  files.writev(fd, [bytes('ok')], 0)
  t.throws(() => files.writev(fd, [bytes('no')], 2), { code: 'ERR_STORAGE' })
  files.writev(fd, [bytes('ok')], 2)
  t.throws(() => files.writev(fd, [Buffer.alloc(200)], 4), { code: 'ERR_NO_SPACE' })
  files.inject({ operation: 'read', path: '/f', code: 'EIO' })
  await t.rejects(files.readFile('/f'), { code: 'ERR_STORAGE' })
  files.heal()
  t.ok(await files.readFile('/f'))
})

test('a directory is made although another process makes its parents, and their entries are synced', async t => {
  const root = temporaryDirectory()
  const parent = path.join(root, 'a', 'b')
  const files = new NodeFiles()
  const synced: string[] = []
  files.syncDirectory = async directory => void synced.push(directory)
  await files.mkdir(path.join(parent, 'c'))
  t.strictSame(synced.splice(0), [root, path.join(root, 'a')])

  fs.rmSync(parent, { recursive: true })
  const { mkdir } = fs.promises
  fs.promises.mkdir = (directory => {
    fs.promises.mkdir = mkdir
    return mkdir(directory).finally(() => fs.mkdirSync(parent))
  }) as typeof mkdir
  await files.mkdir(path.join(parent, 'c'))
  t.strictSame(fs.readdirSync(parent), ['c'])
  t.strictSame(synced, [path.join(root, 'a')])
})
