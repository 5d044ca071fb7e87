// The rules of Windows on the in-memory disk, and WindowsFiles, which hides them.
import path from 'node:path'
import * as fc from 'fast-check'
import { test } from 'tap'
import type { Files } from '../../../storage/files/files.ts'
import { MemoryFiles } from '../../../storage/files/files-memory.ts'
import { HELD_FILE_WAIT_MS, WindowsFiles } from '../../../storage/files/files-windows.ts'

const turn = () => new Promise(resolve => setImmediate(resolve))

/** Reads, syncs and timers complete only when the test lets them. */
async function slowWindows() {
  const pending: (() => void)[] = []
  let elapsedMs = 0
  const disk = new MemoryFiles({ system: 'windows', later: complete => pending.push(complete) })
  const after = (ms: number, fn: () => void) => {
    pending.push(() => {
      elapsedMs += ms
      fn()
    })
    return { cancel() {} }
  }
  const files = new WindowsFiles(disk, { after })
  const step = async (index = 0) => {
    pending.splice(index % Math.max(1, pending.length), 1)[0]?.()
    await turn()
  }
  const done = async <T>(work: Promise<T>): Promise<T> => {
    let isSettled = false
    const settle = () => {
      isSettled = true
    }
    work.then(settle, settle)
    for (let steps = 0; !isSettled; steps++) {
      if (steps > 5000) throw new Error('the operation does not end')
      await step()
    }
    return await work
  }
  await done(files.mkdir('/d/a'))
  await done(files.writeFileAtomically('/d/a/f', Buffer.from('old')))
  return { disk, files, step, done, pending, elapsedMs: () => elapsedMs }
}

test('under the rules of Windows an open file and its directory are not renamed, replaced or deleted', async t => {
  const disk = new MemoryFiles({ system: 'windows' })
  await disk.mkdir('/d/a')
  for (const name of ['f', 'g']) await disk.writeFileAtomically(`/d/a/${name}`, Buffer.from(name))
  const fd = disk.open('/D/A/F', 'read')
  t.throws(() => disk.rename('/d/a/f', '/d/a/h'), /EBUSY/)
  t.throws(() => disk.rename('/d/a/g', '/d/a/f'), /EBUSY/)
  t.throws(() => disk.rename('/d/a', '/d/b'), /EBUSY/)
  await t.rejects(disk.unlink('/d/a/f'), /EBUSY/)
  await t.rejects(disk.removeDirectory('/d'), /EBUSY/)
  await t.rejects(disk.mkdir('/d/nul.x-0'), /EINVAL/)
  disk.close(fd)
  disk.rename('/d/a.', '/d/b')
  t.strictSame(disk.filesUnder('/'), ['/d/b/f', '/d/b/g'])
})

test('a rename during a sync shows at once, and is durable after the sync of the directory', async t => {
  const { disk, files, done } = await slowWindows()
  const fd = files.open('/d/a/f', 'write')
  const synced = files.fdatasync(fd)
  files.rename('/d/a', '/d/b')
  files.writev(fd, [Buffer.from('new')], 0)
  t.strictSame(disk.filesUnder('/'), ['/d/a/f'])
  t.equal(files.sizeOf('/d/a/f'), null)
  t.equal(String(files.readFileSync('/d/b/f')), 'new')
  await done(Promise.all([files.syncDirectory('/d'), files.syncDirectory('/'), synced]))
  t.strictSame(disk.crash({ below: () => 0 }, 'drop').filesUnder('/'), ['/d/b/f'])
})

test('a file that another program holds for a moment is replaced and deleted afterwards', async t => {
  const { disk, files, step, done } = await slowWindows()
  for (const work of [() => files.writeFileAtomically('/d/a/f', Buffer.from('new')), () => files.unlink('/d/a/f')]) {
    const release = disk.hold('/d/a/f')
    const before = disk.readFileSync('/d/a/f')
    const working = work()
    for (let steps = 0; steps < 20; steps++) await step()
    t.strictSame(disk.readFileSync('/d/a/f'), before)
    release()
    await done(working)
    t.strictNotSame(disk.readFileSync('/d/a/f'), before)
  }
  t.strictSame(disk.filesUnder('/'), [])
})

test('a file that another program keeps open fails the operations near it with the reason, and no others', async t => {
  const { disk, files, done, elapsedMs } = await slowWindows()
  await done(files.mkdir('/d/other'))
  disk.hold('/d/a/f')
  files.rename('/d/a/f', '/d/a/g')
  await done(files.writeFileAtomically('/d/other/f', Buffer.from('x')))
  t.ok(elapsedMs() < 1000)
  await t.rejects(done(files.syncDirectory('/d/a')), /another program has had it open for 30 s/)
  t.equal(elapsedMs(), HELD_FILE_WAIT_MS)
})

test('the hidden name of a deleted open file is removed after a crash', async t => {
  const { disk, files, done } = await slowWindows()
  files.open('/d/a/f', 'read')
  await done(files.removeDirectory('/d/a'))
  t.strictSame(disk.filesUnder('/'), ['/d/moldau-open-1.tmp'])
  const next = disk.abandon()
  t.strictSame(await done(new WindowsFiles(next, { after: () => ({ cancel() {} }) }).readdir('/d')), [])
  await done(next.stat('/d'))
  t.strictSame(next.filesUnder('/'), [])
})

const NAMES = ['/d/a/f', '/d/a/g', '/d/b/f', '/d/b/g'].map(each => path.normalize(each))
const name = fc.constantFrom(...NAMES)
const index = fc.nat(20)
const operations = fc.array(
  fc.oneof(
    fc.record({ kind: fc.constantFrom('open', 'unlink'), name }),
    fc.record({ kind: fc.constant('rename'), name, to: name }),
    fc.record({ kind: fc.constantFrom('write', 'sync', 'close', 'step', 'rename directory'), index })
  ),
  { maxLength: 60, size: 'max' }
)

function outcomeOf<T>(work: () => T): T | 'failed' {
  try {
    return work()
  } catch {
    return 'failed'
  }
}

function contentOf(files: Files, fd: number): string {
  const buffer = Buffer.alloc(10)
  return buffer.toString('latin1', 0, files.readSync(fd, buffer, 0))
}

test('random operations on WindowsFiles have the results that they have on Linux', async t => {
  const property = fc.property(operations, async list => {
    const { disk, files, step, done, pending } = await slowWindows()
    const linux = new MemoryFiles()
    await linux.mkdir('/d/a')
    await linux.writeFileAtomically('/d/a/f', Buffer.from('old'))
    const open: { mine: number; theirs: number; name: string; syncs: Promise<void>[] }[] = []
    const both = <T>(work: (files: Files) => T) => [outcomeOf(() => work(files)), outcomeOf(() => work(linux))] as const
    const close = async (file: (typeof open)[number]) => {
      open.splice(open.indexOf(file), 1)
      await done(Promise.all(file.syncs))
      files.close(file.mine)
      linux.close(file.theirs)
    }
    for (const [at, each] of list.entries()) {
      const file = 'index' in each ? open[each.index % open.length] : undefined
      if (each.kind === 'open') {
        const [mine, theirs] = both(on => on.open(each.name, 'create'))
        if (mine !== 'failed' && theirs !== 'failed') open.push({ mine, theirs, name: each.name, syncs: [] })
        else if (mine !== theirs) return false
      } else if (each.kind === 'unlink') await Promise.all([done(files.unlink(each.name)), linux.unlink(each.name)])
      else if (each.kind === 'rename') {
        if (each.name === each.to || linux.sizeOf(path.dirname(each.to)) === null) continue
        const isReplaced = linux.sizeOf(each.to) !== null
        const [mine, theirs] = both(on => on.rename(each.name, each.to))
        if (mine !== theirs) return false
        // The descriptors of a replaced file can only be closed.
        if (isReplaced) for (const one of [...open]) await close(one)
      } else if (each.kind === 'rename directory') {
        const [from, to] = linux.sizeOf('/d/a') === null ? ['/d/b', '/d/a'] : ['/d/a', '/d/b']
        for (const on of [files, linux]) on.rename(from, to)
      } else if (each.kind === 'step' && 'index' in each) await step(each.index)
      else if (file === undefined) continue
      else if (each.kind === 'sync') file.syncs.push(files.fdatasync(file.mine).catch(() => {}))
      else if (each.kind === 'close') await close(file)
      else {
        files.writev(file.mine, [Buffer.from(String(at))], 0)
        linux.writev(file.theirs, [Buffer.from(String(at))], 0)
      }
      if (NAMES.some(one => `${files.readFileSync(one)}` !== `${linux.readFileSync(one)}`)) return false
      if (open.some(one => contentOf(files, one.mine) !== contentOf(linux, one.theirs))) return false
    }
    for (const one of [...open]) await close(one)
    while (pending.length > 0) await step()
    return disk.openCount === 0 && disk.filesUnder('/').join() === linux.filesUnder('/').join()
  })
  await t.resolves(fc.assert(property, { numRuns: 500 }))
})
