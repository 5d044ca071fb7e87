// Tests the replay of journals that are damaged, or out of date because another program has used the directory.

import { test } from 'tap'
import { crc32c } from '../../../protocol/records/crc32c.ts'
import type { CatalogOptions } from '../../../storage/catalog/catalog.ts'
import { encodeHeader } from '../../../storage/journal/format.ts'
import type { Log } from '../../../storage/log/log.ts'
import { JOURNAL, Machine, segmentOf } from './fixture.ts'

function overwrite({ files }: Machine, file: string, bytes: Buffer, position = 0): void {
  const fd = files.open(file, 'create')
  files.writev(fd, [bytes], position)
  files.close(fd)
}

/** A program that ignores the journal truncates the log to `keep` records and appends `values`. */
async function usedByOther(
  keep: number,
  values: readonly string[],
  options: Partial<CatalogOptions> = {}
): Promise<string[]> {
  const [machine, ...logs] = await Machine.withLogs(1, options)
  for (const value of ['third', 'fourth']) await machine.append(logs, value)
  const journal = machine.files.readFileSync(JOURNAL) as Buffer
  machine.end('kill')
  await machine.start({ journalBytes: 0 })
  const log = await machine.log(0)
  await machine.agenda.settled(log.truncateTo(keep))
  for (const value of values) await machine.append([log], value)
  await machine.agenda.settled(machine.files.mkdir('/data/unreplayed-journal'))
  overwrite(machine, JOURNAL, journal)
  return await machine.valuesAfter('kill')
}

test('an outdated journal does not overwrite other batches', async t => {
  t.strictSame(await usedByOther(2, ['other']), ['first', 'second', 'other'])
  t.strictSame(await usedByOther(3, ['x']), ['first', 'second', 'third', 'x'])
  t.strictSame(await usedByOther(3, ['x'], { replayBytes: 1 }), ['first', 'second', 'third', 'x'], 'in a later part')
  t.strictSame(await usedByOther(1, ['y'.repeat(300)]), ['first', 'y'.repeat(300)], 'its position is inside a batch')
})

test('an outdated journal does not continue a log with other content', async t => {
  t.strictSame(await usedByOther(1, ['SECOND']), ['first', 'SECOND'])
  t.strictSame(await usedByOther(1, []), ['first'])
})

test('a batch that has lost only its offset is restored', async t => {
  const [machine, log] = (await Machine.withLogs(1)) as [Machine, Log]
  const position = log.state.segments.active.sizeInBytes
  await machine.append([log], 'third')
  overwrite(machine, segmentOf(0), Buffer.alloc(8), position)
  t.strictSame(await machine.valuesAfter('keep'), ['first', 'second', 'third'])
})

test('a damaged commit does not hide the release after it', async t => {
  const [machine, log, other] = (await Machine.withLogs(2)) as [Machine, Log, Log]
  await machine.append([log], 'third')
  await machine.append([other], 'damaged')
  await machine.agenda.settled(log.truncateTo(2))
  machine.files.flipBit(JOURNAL, 8 * (machine.files.readFileSync(JOURNAL) as Buffer).indexOf('damaged'))
  t.strictSame(await machine.valuesAfter('drop'), ['first', 'second'])
})

test('no flipped bit of a journal puts wrong bytes into a log', async t => {
  const outcomes = new Set<string>()
  for (let byte = 0; byte < 400; byte++) {
    const [machine, ...logs] = await Machine.withLogs(1)
    for (const value of ['third', 'fourth']) await machine.append(logs, value)
    machine.files.flipBit(JOURNAL, 8 * byte + (byte % 8))
    outcomes.add((await machine.valuesAfter('drop')).join())
  }
  t.strictSame([...outcomes].sort(), ['first,second', 'first,second,third', 'first,second,third,fourth'])
})

test('the older file is durably deleted first, because the newer one may release its entries', async t => {
  for (const names of [
    ['a', 'b'],
    ['b', 'a']
  ]) {
    const machine = new Machine()
    await machine.start()
    const [older, newer] = names.map(name => `/data/moldau-journal-${name}`) as [string, string]
    overwrite(machine, older, encodeHeader(7, Buffer.alloc(8, 1)))
    overwrite(machine, newer, encodeHeader(8, Buffer.alloc(8, 2)))
    machine.end('kill')
    const opening = machine.open()
    const steps: string[] = []
    machine.files.onOperation = (operation, file) => steps.push(`${operation} ${file}`)
    await machine.agenda.settled(opening)
    t.strictSame(steps.slice(-4), [`delete ${older}`, 'sync /data', `delete ${newer}`, 'sync /data'])
  }
})

test('a journal of a later version stops the start and stays', async t => {
  const [machine, ...logs] = await Machine.withLogs(1)
  await machine.append(logs, 'third')
  const header = (machine.files.readFileSync(JOURNAL) as Buffer).subarray(0, 24)
  header.writeUInt32BE(5, 4)
  header.writeUInt32BE(crc32c(header.subarray(0, 20)), 20)
  overwrite(machine, JOURNAL, header)
  machine.end('kill')
  await t.rejects(machine.start(), { code: 'ERR_WRONG_DIRECTORY', message: /journal has version 5/ })
  t.equal(machine.journalFiles.length, 2)
})

test('a journal of version 3 is replayed', async t => {
  const [machine, ...logs] = await Machine.withLogs(1)
  await machine.append(logs, 'third')
  for (const file of [JOURNAL, '/data/moldau-journal-a', '/data/in-use-by-moldau/notice']) {
    const bytes = machine.files.readFileSync(file)!
    bytes.writeUInt32BE(3, 4)
    bytes.writeUInt32BE(crc32c(bytes.subarray(0, 20)), 20)
    machine.files.replace(file, bytes)
  }
  t.strictSame(await machine.valuesAfter('drop'), ['first', 'second', 'third'])
})
