// Each file beside the segments is damaged in each way, after a graceful shutdown and after a crash. The log must answer
// exactly as without the damage, or refuse to open.
import assert from 'node:assert/strict'
import { test } from 'tap'
import { isFailure } from '../../../protocol/failure.ts'
import { formatCheckedOffsets, parseCheckedOffsets } from '../../../storage/catalog/directory/checked-offsets.ts'
import { formatOffsets } from '../../../storage/catalog/directory/checkpoints.ts'
import type { MemoryFiles } from '../../../storage/files/files-memory.ts'
import type { Log } from '../../../storage/log/log.ts'
import { roll } from '../../../storage/log/segment-life.ts'
import { fileName } from '../../../storage/log/segments/file-names.ts'
import { LogScrub } from '../../../storage/repair/log-scrub.ts'
import { variant } from '../../form.ts'
import { Machine } from '../journal/fixture.ts'
import { config } from '../log/fixture.ts'
import { topicId } from './fixture.ts'
import { answersOf, appendEpoch, START_MS } from './sample-log.ts'

const PARTITION = { topic: 't', partition: 0 }
const ABORTS = `/data/t-0/${fileName(0, 'txnindex')}`
const CHECKSUMS = '/data/t-0/moldau-checksums'
const LOG_STARTS = '/data/log-start-offset-checkpoint'
const NOT_A_SIDE_FILE = /\.log$|in-use-by-moldau|__cluster_metadata/
/** Nothing else says whose records these are. */
const MAY_REFUSE = /(partition\.metadata|meta\.properties)$/
/** After these kinds of damage, a second start checks what the first one has written. */
const SECOND_START = /missing|to 24 bytes|checkpoint 2/

const ENDINGS = ['shutdown', 'crash', 'checkpoint and a shutdown'] as const

type Changes = Record<string, Buffer | null>

async function openLog(machine: Machine, id = 1): Promise<Log> {
  const catalog = await machine.start()
  return await machine.agenda.settled(
    catalog.getOrCreate(PARTITION, topicId(id), { ...config, indexIntervalBytes: 100 }, true)
  )
}

/** Returns the disk with two segments, and its state after each earlier checkpoint. */
async function written(ending: (typeof ENDINGS)[number]): Promise<{ disk: MemoryFiles; earlier: MemoryFiles[] }> {
  const machine = new Machine({ journalBytes: 0 })
  const log = await openLog(machine)
  const { agenda, catalog } = machine
  const { checkpoints, housekeeping, logs } = catalog.parts
  const earlier: MemoryFiles[] = []
  for (const epoch of [1, 2, 3, 4]) {
    if (epoch === 3) roll(log.state, START_MS)
    appendEpoch(log, epoch)
    log.advanceLogStartOffset(epoch)
    catalog.recordHighWatermark(log.name, log.logEndOffset - 4)
    await agenda.drain()
    await agenda.settled(housekeeping.checkpoint())
    await agenda.settled(checkpoints.recordCleanerPoint(log, epoch, logs))
    await agenda.settled(checkpoints.writeAll(logs))
    earlier.push(machine.files.copy())
  }
  appendEpoch(log, 6)
  await agenda.drain()
  if (ending === 'checkpoint and a shutdown') await agenda.settled(housekeeping.checkpoint())
  if (ending !== 'crash') await agenda.settled(catalog.close({ brokerEpoch: 1 }))
  return { disk: machine.files, earlier }
}

function machineWith(disk: MemoryFiles, changes: Changes = {}): Machine {
  const machine = new Machine({ journalBytes: 0 })
  machine.files = disk.copy({ later: complete => machine.agenda.add(complete) })
  for (const [file, bytes] of Object.entries(changes)) machine.files.replace(file, bytes)
  return machine
}

async function answersAfterStart(machine: Machine) {
  const log = await openLog(machine)
  // Lower values of these two only delay consumers and repeat compaction.
  assert(machine.catalog.highWatermarkOf(PARTITION) <= 20)
  assert((machine.catalog.parts.checkpoints.cleanerPointOf(log.name) ?? 0) <= 4)
  return await machine.agenda.settled(answersOf(log))
}

function flipped(bytes: Buffer, position: number, bit: number): Buffer {
  const copy = Buffer.from(bytes)
  copy[position] = copy[position]! ^ (1 << bit)
  return copy
}

function* damagesOf(file: string, bytes: Buffer, earlier: readonly MemoryFiles[]): Generator<[string, Buffer | null]> {
  yield ['missing', null]
  yield ['zeroed', Buffer.alloc(bytes.length)]
  // 24 and 34 bytes are whole entries of the indexes.
  for (const size of [0, 24, 34, bytes.length - 2])
    if (size < bytes.length) yield [`truncated to ${size} bytes`, bytes.subarray(0, size)]
  for (const [index, disk] of earlier.entries()) {
    const stale = disk.readFileSync(file.replace(/\d+\.snapshot$/, fileName(6, 'snapshot')))
    if (stale !== null && !stale.equals(bytes)) yield [`as at checkpoint ${index}`, stale]
  }
  // These are the low bytes of the fields of an index, and digits in the text files.
  for (const position of [7, 8, 9, 11, 17, 25, bytes.length - 2, bytes.length - 5])
    if (position in bytes) yield [`flipped at ${position}`, flipped(bytes, position, position % 3)]
}

for (const [index, ending] of ENDINGS.entries()) {
  test(`damage to any one file is harmless or refused, after a ${ending}`, variant(index, 3), async t => {
    const { disk, earlier } = await written(ending)
    const expected = await answersAfterStart(machineWith(disk))
    t.strictSame([expected.logStartOffset, expected.logEndOffset, expected.aborted.length], [4, 30, 4])
    for (const file of disk.filesUnder('/data').filter(name => !NOT_A_SIDE_FILE.test(name))) {
      const harmful: string[] = []
      for (const [damage, bytes] of damagesOf(file, disk.readFileSync(file)!, earlier)) {
        const machine = machineWith(disk, { [file]: bytes })
        try {
          assert.deepEqual(await answersAfterStart(machine), expected)
          if (!SECOND_START.test(damage)) continue
          await machine.agenda.settled(machine.catalog.close({ brokerEpoch: 2 }))
          assert.deepEqual(await answersAfterStart(machine), expected)
        } catch (error) {
          if (!isFailure(error) || !MAY_REFUSE.test(file)) harmful.push(`${damage}: ${error}`)
        }
      }
      t.strictSame(harmful, [], file)
    }
  })
}

const { disk: stopped } = await written('checkpoint and a shutdown')
const undamaged = await answersAfterStart(machineWith(stopped))
const eventsOf = ({ events }: Machine): string[] => events.map(({ event }) => event)

test('a repair is logged by one start only', async t => {
  const machine = machineWith(stopped, { [ABORTS]: null, [LOG_STARTS]: null })
  await openLog(machine)
  await machine.agenda.settled(machine.catalog.close({ brokerEpoch: 2 }))
  t.equal((await openLog(machine)).state.wasWalked, false)
  t.strictSame(eventsOf(machine), ['checkpoint-damaged', 'log-files-rebuilt'])
})

test('a log start offset that another program has written is accepted, and protected from then on', async t => {
  const machine = machineWith(stopped, { [LOG_STARTS]: Buffer.from(formatOffsets([{ ...PARTITION, offset: 9 }])) })
  t.equal((await openLog(machine)).logStartOffset, 9)
  t.strictSame(eventsOf(machine), [])
  t.equal((await openLog(machineWith(machine.files, { [LOG_STARTS]: null }))).logStartOffset, 9)
})

test('the copy of the log start offsets is not used after another program', async t => {
  const recoveryPoints = Buffer.from(formatOffsets([{ ...PARTITION, offset: 30 }]))
  const machine = machineWith(stopped, { [LOG_STARTS]: null, '/data/recovery-point-offset-checkpoint': recoveryPoints })
  t.equal((await openLog(machine)).logStartOffset, 0)
})

test('a checksum entry that an older release has copied does not count', async t => {
  const text = formatCheckedOffsets([{ ...PARTITION, offset: 4 }], 1).replace('t 0 4', 't 0 9')
  t.throws(() => parseCheckedOffsets(text, 'file'), /do not match the checksum/)
  t.strictSame(parseCheckedOffsets(text.replace(' 00\n', ' 0\n'), 'file')?.entries, [{ ...PARTITION, offset: 9 }])
})

test('text files that an editor has saved are not damaged', async t => {
  const texts = stopped.filesUnder('/data').filter(file => /-checkpoint$/.test(file) || MAY_REFUSE.test(file))
  const saved = (file: string) => `\uFEFF${stopped.readFileSync(file)}\n\n`.replaceAll('\n', ' \r\n')
  const machine = machineWith(stopped, Object.fromEntries(texts.map(file => [file, Buffer.from(saved(file))])))
  t.strictSame(await answersAfterStart(machine), undamaged)
  t.strictSame(eventsOf(machine), [])
})

test('a log without checksums gets them at its first start', async t => {
  const machine = machineWith(stopped, { [CHECKSUMS]: null })
  t.equal((await openLog(machine)).state.wasWalked, false)
  t.strictSame(await answersAfterStart(machineWith(machine.files, { [ABORTS]: null })), undamaged)
})

test('without checksums, a start rebuilds an empty index of aborts, and the scrub finds other damage', async t => {
  const emptied = machineWith(stopped, { [CHECKSUMS]: null, [ABORTS]: Buffer.alloc(0) })
  t.strictSame(await answersAfterStart(emptied), undamaged)
  const bytes = stopped.readFileSync(ABORTS)!
  for (const content of [bytes, null, bytes.subarray(0, 34), flipped(bytes, 43, 0), flipped(bytes, 51, 0)]) {
    const machine = machineWith(stopped, { [CHECKSUMS]: null, [ABORTS]: content })
    const log = await openLog(machine)
    const scrub = new LogScrub(log, 0)
    while (!scrub.isDone) await machine.agenda.settled(scrub.step(Buffer.alloc(200)))
    t.strictSame(eventsOf(machine), content === bytes ? [] : ['log-read-failed'])
    if (content !== bytes) t.throws(() => log.abortFinder(4, 30), { code: 'ERR_LOG_CORRUPT' })
    machine.end('kill')
    t.strictSame(await answersAfterStart(machine), undamaged)
  }
})

test('an index of aborts that is lost while the broker runs is not taken for an empty one', async t => {
  const machine = machineWith(stopped)
  const log = await openLog(machine)
  machine.files.replace(ABORTS, null)
  t.throws(() => log.abortFinder(4, 30), { code: 'ERR_LOG_CORRUPT' })
})

test('the checksums follow a truncation', async t => {
  const machine = machineWith(stopped)
  await machine.agenda.settled((await openLog(machine)).truncateTo(9))
  const intact = machineWith(machine.files)
  const expected = await answersAfterStart(intact)
  t.strictSame(eventsOf(intact), ['unclean-start'])
  t.strictSame(await answersAfterStart(machineWith(machine.files, { [ABORTS]: null })), expected)
})

test('a new topic does not get the records of an old one that has lost its partition.metadata', async t => {
  t.equal((await openLog(machineWith(stopped, { '/data/t-0/partition.metadata': null }), 2)).logEndOffset, 0)
})

test('a flipped bit in a topic id loses no record, even before a synced end is recorded', async t => {
  const [machine, log] = await Machine.withLogs(1)
  await machine.append([log!], 'only in the journal')
  const metadata = machine.files.readFileSync('/data/t-0/partition.metadata')
  machine.end('drop')
  machine.files.replace('/data/t-0/partition.metadata', metadata)
  machine.files.flipBit('/data/t-0/partition.metadata', 21 * 8)
  await t.rejects(openLog(machine), { code: 'ERR_LOG_CORRUPT' })
  machine.files.replace('/data/t-0/partition.metadata', null)
  t.strictSame(await machine.valuesAfter('kill'), ['first', 'second', 'only in the journal'])
})
