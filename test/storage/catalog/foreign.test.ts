// Another program has used a log directory between two runs of moldau, so moldau's own files are out of date.
import { test } from 'tap'
import { setBaseOffset } from '../../../protocol/records/batch.ts'
import {
  CLEANER_POINTS,
  HIGH_WATERMARKS,
  RECOVERY_POINTS,
  readOffsets,
  writeOffsets
} from '../../../storage/catalog/directory/checkpoints.ts'
import { writeTopicId } from '../../../storage/catalog/directory/topic-id.ts'
import type { Log } from '../../../storage/log/log.ts'
import { fileName } from '../../../storage/log/segments/file-names.ts'
import { Machine, segmentOf, valuesOf } from '../journal/fixture.ts'
import { batchOf, config } from '../log/fixture.ts'
import { topicId } from './fixture.ts'

const ALL = ['first', 'second', 'at 100', 'at 200']

async function stopped(): Promise<Machine> {
  const [machine] = await Machine.withLogs(1)
  machine.catalog.recordHighWatermark('t-0', 2)
  await stop(machine)
  return machine
}

function stop({ agenda, catalog }: Machine): Promise<void> {
  return agenda.settled(catalog.close({ brokerEpoch: 1 }))
}

async function kafkaIsKilled({ agenda, files }: Machine): Promise<void> {
  await agenda.settled(files.unlink('/data/.kafka_cleanshutdown'))
  const file = `/data/${HIGH_WATERMARKS}`
  await agenda.settled(readOffsets(files, file).then(entries => writeOffsets(files, file, entries)))
}

async function addSegments({ agenda, files }: Machine, ...offsets: number[]): Promise<void> {
  for (const offset of offsets) {
    const batch = batchOf({ value: `at ${offset}` })
    setBaseOffset(batch, 0, offset)
    await agenda.settled(files.writeFileAtomically(`/data/t-0/${fileName(offset, 'log')}`, batch))
  }
}

async function open(machine: Machine, compacts = false): Promise<Log> {
  const catalog = await machine.start()
  return await machine.agenda.settled(
    catalog.getOrCreate({ topic: 't', partition: 0 }, topicId(1), { ...config, compacts })
  )
}

async function values(machine: Machine, compacts = false): Promise<string[]> {
  return await machine.agenda.settled(valuesOf(await open(machine, compacts)))
}

for (const compacts of [true, false]) {
  test(`segments after Kafka's compaction are served, with cleanup.policy ${compacts ? 'compact' : 'delete'}`, async t => {
    const machine = await stopped()
    await kafkaIsKilled(machine)
    await addSegments(machine, 100, 200)
    await machine.start()
    machine.end('drop')
    t.strictSame(await values(machine, compacts), ALL, 'after a crash before the log was opened')
    await machine.agenda.settled(machine.catalog.parts.checkpoints.writeSyncedEnds(machine.catalog.parts.logs))
    machine.end('drop')
    t.strictSame(await values(machine, compacts), ALL, 'after a crash before the recovery point was recorded')
  })
}

test('once moldau has checked the log, a gap is a torn tail again, and the segment after it is kept', async t => {
  const machine = await stopped()
  await kafkaIsKilled(machine)
  await addSegments(machine, 100, 200)
  await open(machine, true)
  await machine.agenda.settled(machine.catalog.quarantineStrays())
  await addSegments(machine, 300)
  machine.end('drop')
  t.strictSame(await values(machine, true), ALL)
  const files = [`${fileName(300, 'log')}.1.set-aside`]
  t.strictSame(machine.events.find(each => each.event === 'records-set-aside')?.data, {
    directory: '/data/t-0',
    logEndOffset: 201,
    files
  })
})

test("Kafka's cleaner checkpoint shows a compaction even beside the files of a crashed moldau", async t => {
  const machine = await stopped()
  await open(machine, true)
  machine.end('kill')
  await addSegments(machine, 100, 200)
  await machine.agenda.settled(
    writeOffsets(machine.files, `/data/${CLEANER_POINTS}`, [{ topic: 't', partition: 0, offset: 200 }])
  )
  t.strictSame(await values(machine, true), ALL)
})

test('a log that was moved here by hand keeps its gaps', async t => {
  const machine = await stopped()
  await addSegments(machine, 100, 200)
  for (const name of [RECOVERY_POINTS, 'moldau-synced-end-checkpoint']) {
    await machine.agenda.settled(machine.files.unlink(`/data/${name}`))
  }
  t.strictSame(await values(machine), ALL)
})

async function truncate({ agenda, files }: Machine, ...lowered: string[]): Promise<void> {
  const first = (files.readFileSync(segmentOf(0)) as Buffer).subarray(0, batchOf({ value: 'first' }).length)
  await agenda.settled(files.writeFileAtomically(segmentOf(0), first))
  for (const name of lowered)
    await agenda.settled(writeOffsets(files, `/data/${name}`, [{ topic: 't', partition: 0, offset: 1 }]))
}

for (const isKilled of [true, false]) {
  test(`a log that Kafka has truncated opens, after ${isKilled ? 'its crash' : 'its clean stop'}`, async t => {
    const machine = await stopped()
    await truncate(machine, RECOVERY_POINTS, HIGH_WATERMARKS)
    if (isKilled) await kafkaIsKilled(machine)
    else machine.files.replace('/data/.kafka_cleanshutdown', Buffer.alloc(0))
    t.strictSame(await values(machine), ['first'])
  })
}

test('a topic that Kafka has created again is not measured by the offsets of the old one', async t => {
  const machine = await stopped()
  await truncate(machine)
  await machine.agenda.settled(writeTopicId(machine.files, '/data/t-0', topicId(2)))
  await kafkaIsKilled(machine)
  await machine.start()
  t.strictSame(await machine.agenda.settled(machine.openLog(0, config.segmentBytes, 2).then(valuesOf)), ['first'])
})

test("an empty segment of Kafka's cleaner is no damage after cleanup.policy has changed", async t => {
  const machine = await stopped()
  const { agenda, files } = machine
  await addSegments(machine, 100)
  await agenda.settled(files.writeFileAtomically(segmentOf(0), Buffer.alloc(0)))
  for (const name of [CLEANER_POINTS, RECOVERY_POINTS]) {
    await agenda.settled(writeOffsets(files, `/data/${name}`, [{ topic: 't', partition: 0, offset: 100 }]))
  }
  t.strictSame(await values(machine), ['at 100'])
})

test("a loss that Kafka's files confirm is still corruption", async t => {
  const machine = await stopped()
  await truncate(machine, RECOVERY_POINTS)
  await kafkaIsKilled(machine)
  await t.rejects(open(machine), { code: 'ERR_LOG_CORRUPT' })
})

test('a stop before the logs were opened gives the directory back to Kafka only if Kafka had it', async t => {
  const isInUse = async ({ agenda, files }: Machine) =>
    (await agenda.settled(files.stat('/data/in-use-by-moldau'))) !== null
  const machine = await stopped()
  await kafkaIsKilled(machine)
  await machine.start()
  await stop(machine)
  t.equal(await isInUse(machine), false)
  await open(machine)
  await machine.agenda.settled(machine.catalog.quarantineStrays())
  machine.end('kill')
  await machine.start()
  await stop(machine)
  t.equal(await isInUse(machine), true)
})
