// Tests which appends go to the journal, how its files are reused, and what happens when the disk fails.
import { setImmediate as turn } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { test } from 'tap'
import { MoldauError } from '../../../protocol/failure.ts'
import { Catalogs } from '../../../storage/catalog/catalogs.ts'
import { generationOf, HEADER_BYTES } from '../../../storage/journal/format.ts'
import { WRITE_SIZES } from '../../../storage/journal/medium-writes.ts'
import type { Log } from '../../../storage/log/log.ts'
import { shows } from '../../harness/shows.ts'
import { settings, topicId } from '../catalog/fixture.ts'
import { config } from '../log/fixture.ts'
import { JOURNAL, Machine, put, segmentOf } from './fixture.ts'

test('one sync makes the small appends of fifty logs durable', async t => {
  const [machine, ...logs] = await Machine.withLogs(50)
  await machine.append(logs, 'third')
  t.strictSame(machine.synced, [JOURNAL])
  t.strictSame(new Set(logs.map(log => log.syncedEndOffset)), new Set([3]))
  t.strictSame(await machine.valuesAfter('drop', 49), ['first', 'second', 'third'])
  shows(t, machine.events, [{ event: 'journal-restored', data: { logs: 50 } }, { event: 'unclean-start' }])
  t.strictSame(machine.journalFiles, [], 'the start deletes the journal')
  t.strictSame(await machine.valuesAfter('drop', 7), ['first', 'second', 'third'], 'after it has synced the segments')
})

test('the journal does not keep the memory of a deleted log', async t => {
  setFlagsFromString('--expose-gc')
  const collect = runInNewContext('gc') as () => void
  const deleted = async () => {
    const [machine, log] = (await Machine.withLogs(1)) as [Machine, Log]
    await machine.append([log], 'third')
    t.strictSame(machine.synced, [JOURNAL])
    await machine.agenda.settled(machine.catalog.remove({ topic: 't', partition: 0 }))
    return { machine, writer: new WeakRef(log.state.writer) }
  }
  const { machine, writer } = await deleted()
  machine.clock.forget()
  await turn()
  collect()
  t.ok(writer.deref() === undefined)
  t.not(machine.journalFiles.length, 0)
})

test('an erasure removes the batches from both files of an idle journal, and loses none', async t => {
  const [machine, log] = (await Machine.withLogs(1, { journalBytes: 2000 })) as [Machine, Log]
  const filesWithCopies = () =>
    machine.journalFiles.filter(each => machine.files.readFileSync(each)?.includes('secret'))
  for (let count = 0; count < 10; count++) await machine.append([log], 'secret')
  t.equal(filesWithCopies().length, 2)
  machine.catalog.parts.journal?.erase()
  machine.clock.advance(5000)
  await machine.agenda.drain()
  machine.synced.length = 0
  await machine.append([log], 'later')
  t.match(machine.synced.join(), /^[^,]*journal-[ab]$/, 'the journal is still used')
  machine.end('drop')
  t.strictSame(filesWithCopies(), [])
  t.equal((await machine.valuesAfter('drop')).length, 13)
})

test('an append is published only after the sync of the journal', async t => {
  const [machine, log] = (await Machine.withLogs(1)) as [Machine, Log]
  const seen: string[][] = []
  log.onSynced(() => seen.push([...machine.synced]))
  await machine.append([log], 'third')
  t.strictSame(seen, [[JOURNAL]])
})

test('a commit blocks only if it is small, and the catalog and the disk allow it', async t => {
  const blocks = async (mayBlockOnSync: boolean, isQuick: boolean, valueBytes: number): Promise<boolean> => {
    const [machine, ...logs] = await Machine.withLogs(5, { mayBlockOnSync })
    machine.maySyncBlock = () => isQuick
    const inPool = t.capture(machine.files, 'fdatasync', machine.files.fdatasync)
    await machine.append(logs, 'x'.repeat(valueBytes))
    t.strictSame(machine.synced, [JOURNAL])
    const poolSyncs = inPool().length
    t.equal((await machine.valuesAfter('drop', 4)).length, 3)
    return poolSyncs === 0
  }
  t.equal(await blocks(true, true, 10), true)
  t.equal(await blocks(false, true, 10), false)
  t.equal(await blocks(true, false, 10), false)
  t.equal(await blocks(true, true, 30_000), false)
})

test('a commit blocks after a turn without an append, and takes a thread if appends keep coming', async t => {
  const [machine, log] = (await Machine.withLogs(1, { mayBlockOnSync: true })) as [Machine, Log]
  const nextTurn: (() => void)[] = []
  Object.assign(machine.clock, { nextTurn: (fn: () => void) => nextTurn.push(fn) })
  machine.maySyncBlock = () => true
  const syncedAfterTurn = async (value: string | null, ms = 0): Promise<number> => {
    const due = nextTurn.splice(0)
    machine.clock.ms += ms
    if (value !== null) await machine.append([log], value)
    for (const fn of due) fn()
    await machine.agenda.drain()
    return log.syncedEndOffset
  }
  const inPool = t.capture(machine.files, 'fdatasync', machine.files.fdatasync)
  const ends: number[] = []
  for (const value of ['a', 'b', 'c', null]) ends.push(await syncedAfterTurn(value))
  t.strictSame([ends.splice(0), inPool().length], [[2, 2, 2, 5], 0], 'until a turn without an append')
  for (const value of ['d', 'e', 'f']) ends.push(await syncedAfterTurn(value, 0.5))
  t.strictSame([ends.splice(0), inPool().length], [[5, 5, 8], 1], 'or for a millisecond')
  for (const value of ['g', 'h'.repeat(31_000)]) ends.push(await syncedAfterTurn(value))
  t.strictSame([ends, inPool().length], [[8, 10], 1], 'or until the commit is large')
})

test('a node with several directories never blocks', async t => {
  const asksDisk = async (logDirectories: string[]): Promise<boolean> => {
    const machine = new Machine({ mayBlockOnSync: true })
    let isAsked = false
    machine.maySyncBlock = () => {
      isAsked = true
      return true
    }
    const { ofMetadata } = await machine.agenda.settled(Catalogs.open({ ...machine.options, logDirectories }))
    const log = await machine.agenda.settled(ofMetadata.getOrCreate({ topic: 't', partition: 0 }, topicId(1), config))
    for (const value of ['first', 'second', 'third']) await machine.append([log], value)
    t.equal(log.syncedEndOffset, 3)
    return isAsked
  }
  t.strictSame([await asksDisk(['/data']), await asksDisk(['/data', '/other'])], [true, false])
})

test('a large append syncs its segment, and the next small one uses the journal again', async t => {
  const [machine, log] = (await Machine.withLogs(1)) as [Machine, Log]
  await machine.append([log], 'x'.repeat(2 * WRITE_SIZES.smallBytes))
  await machine.append([log], 'fourth')
  t.strictSame(machine.synced, [segmentOf(0), JOURNAL])
  t.equal((await machine.valuesAfter('drop')).at(-1), 'fourth')
})

test('on a fast disk, the journal takes an append of 50 KB', async t => {
  const [machine, log] = (await Machine.withLogs(1)) as [Machine, Log]
  const value = 'x'.repeat(50_000)
  await machine.append([log], value)
  t.notOk(machine.synced.includes(segmentOf(0)))
  t.equal((await machine.valuesAfter('drop')).at(-1), value)
})

for (const options of [{ journalBytes: 0 }, { policy: 'page-cache' }] as const) {
  test(`no journal is created with ${JSON.stringify(options)}`, async t => {
    const [machine, ...logs] = await Machine.withLogs(2, options)
    await machine.append(logs, 'third')
    t.strictSame([machine.journalFiles, logs[1]?.syncedEndOffset], [[], 3])
  })
}

test('a start without a journal still restores the journal of the previous process', async t => {
  const [machine, ...logs] = await Machine.withLogs(1)
  await machine.append(logs, 'third')
  machine.end('drop')
  await machine.start({ journalBytes: 0 })
  t.equal((await machine.log(0)).logEndOffset, 3)
})

test('the files are reused and keep their size', async t => {
  const [machine, ...logs] = await Machine.withLogs(3, { journalBytes: 8000 })
  for (let round = 0; round < 200; round++) await machine.append(logs, `value ${round}`)
  t.ok(machine.synced.filter(file => file === segmentOf(0)).length < 40, 'most appends need no sync of the segment')
  for (const file of machine.journalFiles) t.ok((machine.files.sizeOf(file) as number) < 4500, file)
  t.equal((await machine.valuesAfter('drop', 2)).length, 202)
})

test('the header of a full file is durably erased before the file is used again', async t => {
  const [machine, ...logs] = await Machine.withLogs(3, { journalBytes: 2000 })
  const seen = new Set<string>()
  for (let round = 0; round < 10; round++) {
    await machine.append(logs, `value ${round}`)
    const generations = machine.journalFiles.map(file => {
      const header = Buffer.alloc(HEADER_BYTES)
      machine.files.readDurable(file, header, 0)
      return generationOf(header) ?? 'erased'
    })
    seen.add(generations.join())
  }
  t.strictSame([...seen], ['1,erased', 'erased,2', '3,erased', 'erased,4', '5,erased'])
})

test('the journal takes at most a hundredth of the disk', async t => {
  const machine = new Machine()
  machine.files.totalBytes = 800_000
  await machine.start()
  const log = await machine.log(0)
  for (let round = 0; round < 200; round++) await machine.append([log], `value ${round}`)
  t.equal(machine.journalFiles.length, 2)
  for (const file of machine.journalFiles) t.ok((machine.files.sizeOf(file) as number) < 4500, file)
})

test("below the disk reserve, the broker's own appends do not use the journal", async t => {
  const reserve = { ...settings, diskReserveBytes: 1 << 20 }
  const [machine, log] = (await Machine.withLogs(1, { settings: reserve })) as [Machine, Log]
  put(log, 'third')
  machine.files.totalBytes = machine.files.usedBytes + 1000
  machine.catalog.diskSpace.note(2 ** 41)
  await machine.agenda.drain()
  t.strictSame([machine.synced, log.syncedEndOffset], [[segmentOf(0)], 3])
})

test('a clean stop leaves no journal', async t => {
  const [machine, ...logs] = await Machine.withLogs(3)
  await machine.append(logs, 'third')
  put(logs[0]!, 'fourth')
  await machine.agenda.settled(machine.catalog.close({ brokerEpoch: 1 }))
  t.strictSame([machine.journalFiles, machine.files.openCount], [[], 0])
  t.strictSame(await machine.valuesAfter('drop'), ['first', 'second', 'third', 'fourth'])
  t.strictSame(machine.events, [])
})

test('truncated records do not return after a power failure', async t => {
  const [machine, log] = (await Machine.withLogs(1)) as [Machine, Log]
  await machine.append([log], 'third')
  await machine.agenda.settled(log.truncateTo(2))
  t.strictSame(await machine.valuesAfter('drop'), ['first', 'second'])
})

test('a replica that is removed and created again gets no records of the old one', async t => {
  const [machine, old] = (await Machine.withLogs(1)) as [Machine, Log]
  await machine.append([old], 'third')
  await machine.agenda.settled(machine.catalog.remove(old.topicPartition))
  const log = await machine.log(0)
  for (const value of ['first', 'second']) await machine.append([log], value)
  t.strictSame(await machine.valuesAfter('drop'), ['first', 'second'])
})

for (const operation of ['write', 'sync', 'blocking sync'] as const) {
  test(`a failed ${operation} of the journal takes the directory offline, and is not repeated`, async t => {
    const [machine, ...logs] = await Machine.withLogs(2, { mayBlockOnSync: operation === 'blocking sync' })
    machine.maySyncBlock = () => true
    await machine.append(logs, 'third')
    machine.files.inject({
      operation: operation === 'write' ? 'write' : 'sync',
      path: 'journal',
      code: 'EIO',
      times: 1
    })
    machine.synced.length = 0
    await machine.append(logs, 'fourth')
    shows(t, machine.offline, [{ message: /journal-a: EIO/ }])
    for (const log of logs) t.strictSame([log.isOffline, log.syncedEndOffset], [true, 3])
    await machine.agenda.settled(machine.catalog.close({ brokerEpoch: 1 }))
    t.notOk(machine.synced.includes(JOURNAL))
    t.strictSame((await machine.valuesAfter('drop', 1)).slice(0, 3), ['first', 'second', 'third'])
  })
}

test('a release that cannot be written takes its log offline before the log is truncated', async t => {
  const [machine, log] = (await Machine.withLogs(1)) as [Machine, Log]
  await machine.append([log], 'third')
  machine.files.inject({ operation: 'write', path: 'journal', code: 'ENOSPC', times: 1 })
  await t.rejects(machine.agenda.settled(log.truncateTo(1)), { code: 'ERR_LOG_OFFLINE' })
  t.strictSame([log.isOffline, log.logEndOffset, machine.offline.length], [true, 3, 1])
})

test('a failed directory closes its journal, so that its disk can be unmounted', async t => {
  const [machine, ...logs] = await Machine.withLogs(2)
  for (const log of logs) put(log, 'third')
  await machine.agenda.run(3)
  machine.catalog.abandon(new MoldauError('ERR_STORAGE', 'the disk has failed'))
  await machine.agenda.drain()
  t.strictSame([machine.files.openCount, machine.journalFiles.length], [0, 2])
})

test('records of the journal survive a failed sync of their segment, a restart, and then a power failure', async t => {
  const [machine, log] = (await Machine.withLogs(1)) as [Machine, Log]
  await machine.append([log], 'third')
  machine.files.inject({ operation: 'sync', path: '.log', code: 'EIO', times: 1 })
  await t.rejects(machine.agenda.settled(log.flush()))
  await machine.agenda.drain()
  machine.end('kill')
  await machine.start()
  t.strictSame(await machine.valuesAfter('drop'), ['first', 'second', 'third'])
})

test('a sync that fails during the replay keeps the journal for the next start', async t => {
  const [machine, ...logs] = await Machine.withLogs(1)
  await machine.append(logs, 'third')
  machine.end('kill')
  machine.files.inject({ operation: 'sync', path: '.log', code: 'EIO', times: 1 })
  await t.rejects(machine.start(), { code: 'ERR_STORAGE' })
  machine.end('kill')
  await machine.start()
  t.strictSame(await machine.valuesAfter('drop'), ['first', 'second', 'third'])
})

test('without a descriptor for the journal, logs sync their segments', async t => {
  const machine = new Machine()
  await machine.start()
  const log = await machine.log(0)
  machine.files.inject({ operation: 'open', path: 'journal-b', code: 'EMFILE' })
  for (const value of ['first', 'second', 'third']) await machine.append([log], value)
  t.strictSame([log.syncedEndOffset, machine.offline], [3, []])
  machine.files.heal()
  for (const value of ['fourth', 'fifth']) await machine.append([log], value)
  t.equal(machine.synced.at(-1), JOURNAL)
})
