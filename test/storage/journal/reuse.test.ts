// When the journal's files are reused, how large they become, and what the syncs of the segments must not delay or miss.
import { test } from 'tap'
import { commitsOf } from '../../../storage/journal/format.ts'
import { bytesIn } from '../../../storage/journal/live-entries.ts'
import { fullBytes, switchBytes } from '../../../storage/journal/size-policy.ts'
import type { Log } from '../../../storage/log/log.ts'
import { shows } from '../../harness/shows.ts'
import { JOURNAL, Machine, put, segmentOf } from './fixture.ts'

const MIB = 1024 * 1024

test('a file is large only while many logs fill it quickly', async t => {
  const mebibytes = (logs: number, ageMs: number) =>
    switchBytes({ logs, entryBytes: 20_000, ageMs, bytesMax: 256 * MIB }) / MIB
  t.strictSame([mebibytes(1, 0), mebibytes(100, 0), mebibytes(1000, 0), mebibytes(1000, 10_000)], [2, 200, 256, 32])
})

test('small entries keep a file small, because a replay takes time for each', async t => {
  const mebibytes = (entryBytes: number) => switchBytes({ logs: 1000, entryBytes, ageMs: 0, bytesMax: 256 * MIB }) / MIB
  t.strictSame([200, 2048, 4096, 16_384].map(mebibytes), [32, 32, 64, 256])
  const whenLate = (entryBytes: number) => fullBytes({ entryBytes, bytesMax: 256 * MIB }) / MIB
  t.strictSame([200, 4096, 16_384].map(whenLate), [48, 96, 256])

  const [machine, ...logs] = await Machine.withLogs(40, { journalBytes: 512 * MIB })
  for (let round = 0; round < 470; round++) await machine.append(logs, 'x'.repeat(1800))
  t.equal(Math.round(machine.files.sizeOf(JOURNAL)! / MIB), 32)
})

test('the journal grows under load without a sync of a segment, and shrinks afterwards', async t => {
  const [machine, ...logs] = await Machine.withLogs(40, { journalBytes: 512 * MIB })
  const size = () => machine.journalFiles.reduce((sum, each) => sum + machine.files.sizeOf(each)!, 0)
  for (let round = 0; round < 32; round++) await machine.append(logs, 'x'.repeat(30_000))
  t.ok(size() > 36 * MIB)
  t.strictSame(new Set(machine.synced), new Set([JOURNAL]))
  for (const ms of [60_000, 5000]) {
    machine.clock.advance(ms)
    await machine.agenda.drain()
  }
  t.ok(size() < MIB)
  t.equal((await machine.valuesAfter('drop', 39)).length, 34)
})

test('a busy log among quiet ones syncs its segment every few megabytes', async t => {
  const [machine, ...logs] = await Machine.withLogs(10, { journalBytes: 512 * MIB })
  await machine.append(logs, 'third')
  const busy = await machine.agenda.settled(machine.openLog(10, 100 * MIB))
  await machine.append([busy], 'first')
  machine.synced.length = 0
  for (let round = 0; round < 300; round++) await machine.append([busy], 'x'.repeat(30_000))
  t.strictSame(
    machine.synced.filter(each => each !== JOURNAL),
    [segmentOf(10), segmentOf(10)]
  )
})

test('a large commit is written directly, or in the usual way if that is refused', async t => {
  for (const isRefused of [false, true]) {
    const [machine, ...logs] = await Machine.withLogs(3)
    let attempts = 0
    machine.allowsDirectWrite = () => ++attempts > 0 && !isRefused
    for (const bytes of [1, 20_000, 1, 20_000]) await machine.append(logs, 'x'.repeat(bytes))
    t.equal(attempts, isRefused ? 1 : 2)
    t.equal((await machine.valuesAfter('drop', 2)).length, 6)
  }
})

test('appends are acknowledged while their segment is synced, and its release keeps them', async t => {
  for (const isBusy of [false, true]) {
    const [machine, log] = (await Machine.withLogs(1)) as [Machine, Log]
    const { files } = machine
    const sync = files.fdatasync.bind(files)
    const held: (() => void)[] = []
    files.fdatasync = async (fd, isUrgent?: boolean) => {
      await sync(fd)
      if (!isUrgent) await new Promise<void>(resolve => held.push(resolve))
    }
    put(log, 'third')
    log.onSynced(end => isBusy && end === 3 && void machine.append([log], 'fourth'))
    const flushed = log.flush()
    await machine.agenda.drain()
    if (!isBusy) await machine.append([log], 'fourth')
    await machine.append([log], 'fifth')
    t.strictSame([held.length, log.syncedEndOffset], [1, 5])
    held[0]!()
    t.equal(await machine.agenda.settled(flushed), 3)
    t.strictSame(await machine.valuesAfter('drop'), ['first', 'second', 'third', 'fourth', 'fifth'])
  }
})

test('an append waits for the sync of an earlier batch that the journal lacks', async t => {
  const [machine, log] = (await Machine.withLogs(1)) as [Machine, Log]
  const held: (() => void)[] = []
  machine.heldSyncs = held
  await machine.append([log], 'x'.repeat(40_000))
  machine.heldSyncs = null
  await machine.append([log], 'fourth')
  t.strictSame([held.length, log.syncedEndOffset], [1, 2])
  held[0]!()
  await machine.agenda.drain()
  t.equal(log.syncedEndOffset, 4)
})

test('a write that is lost while its file is closed is noticed before its entry is released', async t => {
  const [machine, intact, log] = (await Machine.withLogs(2)) as [Machine, Log, Log]
  const { files, agenda } = machine
  await machine.append([intact, log], 'third')
  for (const nowMs of [100_000, 200_000]) log.state.options.openFiles.closeUnused(nowMs)
  const fd = files.open(segmentOf(1), 'write')
  files.writev(fd, [Buffer.alloc(8)], files.sizeOf(segmentOf(1))! - 8)
  files.close(fd)
  t.equal(await agenda.settled(intact.flush()), 3)
  await t.rejects(agenda.settled(log.flush()), { code: 'ERR_LOG_OFFLINE' })
  await agenda.drain()
  shows(t, machine.offline, [{ message: /sync .*t-1.*EIO/ }])
  t.strictSame(await machine.valuesAfter('kill', 1), ['first', 'second', 'third'])
})

test('a replay keeps the journal if a batch leaves the page cache after it was compared', async t => {
  const [machine, log] = (await Machine.withLogs(1)) as [Machine, Log]
  await machine.append([log], 'third')
  // The first failure makes the log a suspect, so the second start copies the segment.
  for (const way of ['synced', 'copied']) {
    machine.end('kill')
    const { files } = machine
    const open = files.open.bind(files)
    let opened = 0
    files.open = (file, mode) => {
      const fd = open(file, mode)
      if (file === segmentOf(0) && ++opened === 2) files.writev(fd, [Buffer.alloc(8)], files.sizeOf(file)! - 8)
      return fd
    }
    await t.rejects(machine.start(), { message: /sync .*t-0.*EIO/ }, way)
  }
  t.strictSame(await machine.valuesAfter('kill'), ['first', 'second', 'third'])
})

test('a file gives the same commits in pieces of any size, also after a damaged commit', async t => {
  const [machine, log] = (await Machine.withLogs(1, { journalBytes: 4000 })) as [Machine, Log]
  for (const value of ['third', 'fourth', 'fifth']) await machine.append([log], value)
  const journal = Buffer.from(machine.files.readFileSync(JOURNAL)!)
  journal.write('F', journal.indexOf('fourth'))
  const numbersIn = (bytes: number) =>
    Array.from(commitsOf(bytesIn(journal), bytes), each => each.numbers?.earlier).join()
  t.strictSame(new Set(Array.from({ length: 300 }, (_, bytes) => numbersIn(bytes))), new Set(['0,2']))
})
