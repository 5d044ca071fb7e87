// What a start does with a journal that is missing, damaged, of another directory, or of the previous format.

import { test } from 'tap'
import { putInt64 } from '../../../protocol/records/batch.ts'
import { crc32c } from '../../../protocol/records/crc32c.ts'
import { writeTopicId } from '../../../storage/catalog/directory/topic-id.ts'
import { type Entry, encodeHeader, generationOf } from '../../../storage/journal/format.ts'
import { liveEntries } from '../../../storage/journal/live-entries.ts'
import type { Log } from '../../../storage/log/log.ts'
import { shows } from '../../harness/shows.ts'
import { topicId } from '../catalog/fixture.ts'
import { config } from '../log/fixture.ts'
import { JOURNAL, Machine, segmentOf, valuesOf } from './fixture.ts'

const LIST = '/data/records-may-be-lost.txt'
const ALL = ['first', 'second', 'third', 'fourth']

/** After a power failure, only the journal has the last two records. */
async function afterPowerLoss(): Promise<Machine> {
  const [machine, log] = (await Machine.withLogs(1)) as [Machine, Log]
  for (const value of ALL.slice(2)) await machine.append([log], value)
  await machine.agenda.settled(machine.catalog.parts.checkpoints.writeSyncedEnds(machine.catalog.parts.logs))
  machine.end('drop')
  return machine
}

async function drop({ agenda, files }: Machine, pattern: RegExp): Promise<void> {
  const names = await agenda.settled(files.readdir('/data'))
  for (const name of names.filter(each => pattern.test(each)))
    await agenda.settled(files.removeDirectory(`/data/${name}`))
}

function put({ agenda, files }: Machine, file: string, bytes: Buffer): Promise<void> {
  return agenda.settled(files.writeFileAtomically(file, bytes))
}

/** Starts, and returns the values of a partition without another replica, or the code of the refusal. */
async function onlyReplica(machine: Machine, id = 1): Promise<string[] | string> {
  const catalog = await machine.start()
  const opening = catalog.getOrCreate({ topic: 't', partition: 0 }, topicId(id), config, true)
  return await machine.agenda.settled(opening.then(valuesOf, error => error.code))
}

function logged(machine: Machine, event: string): object[] {
  return machine.events.filter(each => each.event === event).map(each => each.data)
}

test('the journal does not depend on the files whose names contain moldau', async t => {
  const machine = await afterPowerLoss()
  await drop(machine, /moldau/)
  t.strictSame(await onlyReplica(machine), ALL)
})

test('a clean-shutdown file beside the journal is not believed', async t => {
  const machine = await afterPowerLoss()
  await put(machine, '/data/.kafka_cleanshutdown', Buffer.alloc(0))
  t.strictSame(await onlyReplica(machine), ALL)
})

test('until a clean stop, the directory has what Kafka and moldau 0.2.0 refuse', async t => {
  const machine = await afterPowerLoss()
  const own = async () =>
    (await machine.agenda.settled(machine.files.readdir('/data'))).filter(name => /in-use|journal/.test(name))
  t.strictSame((await own()).sort(), ['in-use-by-moldau', 'moldau-journal-a', 'unreplayed-journal'])
  t.equal(machine.files.readFileSync('/data/moldau-journal-a')?.readUInt32BE(4), 4, 'a version that 0.2.0 refuses')
  await onlyReplica(machine)
  for (const value of ['x', 'y', 'z']) await machine.append([await machine.log(0)], value)
  await machine.agenda.settled(machine.catalog.close({ brokerEpoch: 1 }))
  t.strictSame(await own(), [])
})

const LOSSES: Record<string, (machine: Machine) => unknown> = {
  'its directory is deleted': machine => drop(machine, /^unreplayed/),
  'everything named journal is deleted': machine => drop(machine, /journal/),
  'both directories that Kafka refuses are deleted': machine => drop(machine, /^(unreplayed|in-use)/),
  'one file is deleted': ({ agenda, files }) => agenda.settled(files.unlink(JOURNAL)),
  'one file is emptied': machine => put(machine, JOURNAL, Buffer.alloc(0)),
  'a file is from another directory': machine => machine.files.flipBit(JOURNAL, 8 * 30),
  'a file is from an earlier run': machine => machine.files.flipBit(JOURNAL, 8 * 45),
  'a header is damaged': machine => machine.files.flipBit(JOURNAL, 8 * 10),
  'a commit is damaged': ({ files }) =>
    files.flipBit(JOURNAL, 8 * (files.readFileSync(JOURNAL) as Buffer).indexOf('third')),
  'the segment is from an older copy': machine => put(machine, segmentOf(0), Buffer.alloc(0))
}

for (const [name, lose] of Object.entries(LOSSES)) {
  test(`the only replica stays offline until the loss is accepted: ${name}`, async t => {
    const machine = await afterPowerLoss()
    await lose(machine)
    t.equal(await onlyReplica(machine), 'ERR_LOG_CORRUPT')
    t.equal(logged(machine, 'journal-lost').length, 1)
    shows(t, logged(machine, 'log-corrupt')[0], { err: { message: new RegExp(`stop the broker and delete ${LIST}$`) } })
    await machine.agenda.settled(machine.catalog.close({ brokerEpoch: 1 }))
    t.ok(await machine.agenda.settled(machine.files.stat('/data/in-use-by-moldau')), 'Kafka is kept out')
    t.equal(await onlyReplica(machine), 'ERR_LOG_CORRUPT', 'a restart accepts nothing')
    await machine.agenda.settled(machine.catalog.close({ brokerEpoch: 1 }))
    await drop(machine, /^records-may-be-lost/)
    t.strictSame(await onlyReplica(machine), name.includes('segment') ? [] : ALL.slice(0, 2))
  })
}

test('a journal that is put back is replayed', async t => {
  const machine = await afterPowerLoss()
  const bytes = machine.files.readFileSync(JOURNAL) as Buffer
  await drop(machine, /^unreplayed/)
  await onlyReplica(machine)
  await machine.agenda.settled(machine.catalog.close({ brokerEpoch: 1 }))
  await machine.agenda.settled(machine.files.mkdir('/data/unreplayed-journal'))
  await put(machine, JOURNAL, bytes)
  await drop(machine, /^records-may-be-lost/)
  t.strictSame(await onlyReplica(machine), ALL)
})

test('a log with other replicas opens, and the loss is remembered until the logs are open', async t => {
  const machine = await afterPowerLoss()
  await drop(machine, /^unreplayed/)
  await machine.start()
  t.strictSame(await machine.valuesAfter('drop'), ALL.slice(0, 2))
  t.equal(machine.catalog.hadShortLogs, true)
  await machine.agenda.settled(machine.catalog.quarantineStrays())
  t.equal(machine.files.sizeOf(LIST), null)
})

test('entries are not restored to a log of another topic id, and are logged and kept', async t => {
  const machine = await afterPowerLoss()
  await machine.agenda.settled(writeTopicId(machine.files, '/data/t-0', topicId(2)))
  t.strictSame(await onlyReplica(machine, 2), ALL.slice(0, 2))
  const reason = 'the directory belongs to another topic id'
  t.strictSame(logged(machine, 'journal-entries-skipped'), [
    { directory: '/data', partition: 't-0', reason, baseOffset: 2, endOffset: 4 }
  ])
  t.equal(liveEntries([machine.files.readFileSync('/data/journal-a.1.set-aside') as Buffer]).get('t-0')?.length, 2)
})

/** The same entries as moldau 0.2.0 wrote them. */
function asVersion1(journal: Buffer): Buffer {
  const salt = Buffer.alloc(8, 7)
  const header = encodeHeader(generationOf(journal) as number, salt)
  header.writeUInt32BE(1, 4)
  header.writeUInt32BE(crc32c(header.subarray(0, 20)), 20)
  const commits = (liveEntries([journal]).get('t-0') as Entry[]).map(entry => {
    const fields = Buffer.alloc(36)
    for (const [index, each] of [entry.end, entry.segmentBase, entry.position].entries())
      putInt64(fields, each, 8 * index)
    for (const [index, each] of [entry.previousSize, entry.previousCrc, entry.batches.length].entries()) {
      fields.writeUInt32BE(each, 24 + 4 * index)
    }
    const body = Buffer.concat([Buffer.from('\x01\x00\x03t-0'), fields, entry.batches])
    const sums = Buffer.alloc(8)
    sums.writeUInt32BE(body.length, 0)
    sums.writeUInt32BE(crc32c(body), 4)
    return Buffer.concat([salt, sums, body])
  })
  return Buffer.concat([header, ...commits])
}

async function withVersion1(): Promise<Machine> {
  const machine = await afterPowerLoss()
  const journal = asVersion1(machine.files.readFileSync(JOURNAL) as Buffer)
  await drop(machine, /^(unreplayed|in-use)/)
  await put(machine, '/data/moldau-journal-a', journal)
  await put(machine, '/data/moldau-journal-b', Buffer.alloc(0))
  return machine
}

test('a journal of moldau 0.2.0 is replayed and deleted', async t => {
  const machine = await withVersion1()
  t.strictSame(await onlyReplica(machine), ALL)
  t.notMatch(machine.files.filesUnder('/data').join(), /journal/)
})

test('if Kafka has used the directory since, a journal of moldau 0.2.0 is logged and kept', async t => {
  const machine = await withVersion1()
  await put(machine, '/data/.kafka_cleanshutdown', Buffer.alloc(0))
  t.strictSame(await onlyReplica(machine), ALL.slice(0, 2))
  t.equal(logged(machine, 'journal-entries-skipped').length, 1)
  t.strictSame(logged(machine, 'journal-set-aside'), [{ file: '/data/moldau-journal-a.1.set-aside' }])
})

test('nor is a later part of that journal appended to a log that ends with its first part', async t => {
  const machine = await withVersion1()
  const { files } = machine
  const [third] = liveEntries([files.readFileSync('/data/moldau-journal-a') as Buffer]).get('t-0') as [Entry]
  await put(machine, segmentOf(0), Buffer.concat([files.readFileSync(segmentOf(0)) as Buffer, third.batches]))
  await put(machine, '/data/.kafka_cleanshutdown', Buffer.alloc(0))
  await machine.start({ replayBytes: 1 })
  t.equal(files.sizeOf(segmentOf(0)), third.position + third.batches.length)
})
