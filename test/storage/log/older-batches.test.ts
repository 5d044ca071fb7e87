// After a restart, an idempotent producer sends one of its last five batches again. The log must recognise the batch
// and not store it twice. The log knows these batches from the snapshot files or from the log.
import { type Test, test } from 'tap'
import { encodeProducerSnapshot } from '../../../protocol/cluster/producer-snapshot.ts'
import { errorName } from '../../../protocol/errors.ts'
import { BATCH_HEADER_BYTES } from '../../../protocol/records/batch.ts'
import type { MemoryFiles } from '../../../storage/files/files-memory.ts'
import { OpenFiles } from '../../../storage/files/open-files.ts'
import { checkpoint } from '../../../storage/log/checkpoint.ts'
import { discard } from '../../../storage/log/close.ts'
import { Log } from '../../../storage/log/log.ts'
import { advanceLogStartOffset, deleteOldSegments } from '../../../storage/log/retention.ts'
import type { LogOptions } from '../../../storage/log/state/options.ts'
import { TailCache } from '../../../storage/log/state/tail-cache.ts'
import { batchOf, config, type LogFixture, logFixture } from './fixture.ts'

const NOW_MS = 1_700_000_000_000
const client = { leaderEpoch: 1, origin: 'client', nowMs: NOW_MS } as const
const small = { ...config, segmentBytes: 2000, indexIntervalBytes: 200 }

interface Sent {
  readonly id?: number
  readonly sequence: number
  readonly count?: number
}

/** Sends a batch and returns its offsets, with `new` before them if it was appended. If it was refused, returns the
 *  name of the error. */
function send(log: Log, { id = 7, sequence, count = 2 }: Sent): string {
  const batch = batchOf({ producerId: id, producerEpoch: 0, baseSequence: sequence, count, valueBytes: 100 })
  const result = log.appendAsLeader(batch, client)
  if (result.kind === 'refused') return errorName(result.errorCode)
  return `${result.kind === 'appended' ? 'new ' : ''}${result.baseOffset}-${result.lastOffset}`
}

interface Written extends LogFixture {
  readonly log: Log
  /** The results for the last five batches of producer 7, with sequences 6, 8, 10, 12 and 14. */
  readonly answers: readonly string[]
}

const LAST_FIVE = [6, 8, 10, 12, 14]

/** Creates a log with eight batches of one producer, and batches of another producer between them. */
async function written(changes: Partial<LogOptions> = {}): Promise<Written> {
  const fixture = await logFixture({ config: small, ...changes })
  const log = await Log.open(fixture.options)
  const answers: string[] = []
  for (let index = 0; index < 8; index++) {
    send(log, { id: 8, sequence: 2 * index })
    answers.push(send(log, { sequence: 2 * index }).replace('new ', ''))
    fixture.clock.endTurn()
  }
  send(log, { id: 8, sequence: 16 })
  await log.flush()
  return { ...fixture, log, answers: answers.slice(-5) }
}

function reopen(from: LogFixture, files: MemoryFiles, changes: Partial<LogOptions> = {}): Promise<Log> {
  return Log.open({
    ...from.options,
    files,
    openFiles: new OpenFiles(files),
    tailCache: new TailCache(1e6),
    ...changes
  })
}

/** Sends the last five batches of the producer again, oldest first, and then a new one. */
function knowsFive(t: Test, log: Log, answers: readonly string[], how: string): void {
  const end = log.logEndOffset
  t.strictSame(
    LAST_FIVE.map(sequence => send(log, { sequence })),
    answers,
    how
  )
  t.equal(log.logEndOffset, end, 'nothing is stored twice')
  t.equal(send(log, { sequence: 18 }), 'OUT_OF_ORDER_SEQUENCE_NUMBER', 'a gap is still refused')
  t.equal(send(log, { sequence: 16 }), `new ${end}-${end + 1}`)
}

const OLDER = /\.older$/

async function deleteOlder(files: MemoryFiles): Promise<void> {
  const names = (await files.readdir('/data/t-0')).filter(name => OLDER.test(name))
  for (const name of names) await files.unlink(`/data/t-0/${name}`)
}

test("a reopened log recognises a producer's last five batches, even if the file that lists them is lost", async t => {
  for (const isLost of [false, true]) {
    const fixture = await written()
    const recoveryPoint = await fixture.log.close()
    if (isLost) await deleteOlder(fixture.files)
    const log = await reopen(fixture, fixture.files, { recoveryPoint, cleanShutdown: true })
    t.notOk(log.state.wasWalked)
    knowsFive(t, log, fixture.answers, isLost ? 'from the log' : 'from the file')
  }
})

test("a producer's last five batches are deduplicated after a kill or power loss, at any recovery point", async t => {
  for (const upto of [0, 1, 5, 9, 12]) {
    for (const kind of ['process', 'power'] as const) {
      const fixture = await logFixture({ config: small })
      const log = await Log.open(fixture.options)
      const answers: string[] = []
      for (let index = 0; index < 8; index++) {
        answers.push(send(log, { sequence: 2 * index }).replace('new ', ''))
        await log.flush()
        if (index === upto) await checkpoint(log.state)
      }
      const { recoveryPoint } = log.state
      const files = kind === 'power' ? fixture.files.crash({ below: () => 0 }, 'drop') : fixture.files.abandon()
      const again = await reopen(fixture, files, { recoveryPoint })
      knowsFive(t, again, answers.slice(-5), `${kind}, checkpoint behind batch ${upto}`)
    }
  }
})

test("after a truncation, a new leader still deduplicates a producer's last five batches", async t => {
  const fixture = await written()
  const [, , last] = fixture.answers
  for (const sequence of [16, 18, 20]) send(fixture.log, { sequence })
  await checkpoint(fixture.log.state)
  const end = Number(last?.split('-')[1]) + 1
  t.equal(await fixture.log.truncateTo(end), end)
  t.strictSame(
    [2, 4, 6, 8, 10].map(sequence => send(fixture.log, { sequence })),
    ['6-7', '10-11', ...fixture.answers.slice(0, 3)]
  )
  t.equal(send(fixture.log, { sequence: 12 }), `new ${end}-${end + 1}`)
})

test("a producer's last five batches are deduplicated even if retention has deleted their segments", async t => {
  for (const isAll of [false, true]) {
    for (const isClean of [true, false]) {
      const fixture = await written()
      const { log, clock, files } = fixture
      for (let sequence = 18; isAll && sequence < 60; sequence += 2) send(log, { id: 8, sequence })
      await checkpoint(log.state)
      const [oldest, , , , newest] = fixture.answers.map(answer => Number(answer.split('-')[0]))
      const start = isAll ? log.logEndOffset : (newest as number)
      advanceLogStartOffset(log.state, start)
      t.ok(deleteOldSegments(log.state, log.logEndOffset, NOW_MS) > 0)
      t.ok(log.state.segments.first.baseOffset > (isAll ? (newest as number) : (oldest as number)))
      await log.flush()
      clock.advance(log.config.fileDeleteDelayMs)
      // After an unclean shutdown, the recovery point in the checkpoint file can be older than the last checkpoint.
      const recoveryPoint = isClean ? await log.close() : 0
      const disk = isClean ? files : files.abandon()
      const again = await reopen(fixture, disk, { recoveryPoint, logStartOffset: start, cleanShutdown: isClean })
      knowsFive(
        t,
        again,
        fixture.answers,
        `${isAll ? 'all' : 'the older ones'}, ${isClean ? 'a clean stop' : 'killed'}`
      )
    }
  }
})

test("the file that lists producers' last batches is ignored if it is damaged or from another snapshot", async t => {
  const fixture = await written()
  const recoveryPoint = await fixture.log.close()
  const [name] = (await fixture.files.readdir('/data/t-0')).filter(each => OLDER.test(each)).slice(-1)
  const path = `/data/t-0/${name}`
  const bytes = fixture.files.readFileSync(path) as Buffer
  const entry = { producerId: 7, epoch: 0, lastSequence: 13, lastOffset: 3, offsetDelta: 1, timestamp: NOW_MS }
  const entries = [{ ...entry, coordinatorEpoch: -1, currentTxnFirstOffset: -1 }]
  const other = Buffer.concat([Buffer.from([0, 0, 0, 1]), encodeProducerSnapshot(entries)])
  for (const content of [Buffer.alloc(0), bytes.subarray(0, 40), Buffer.alloc(bytes.length), other]) {
    const fd = fixture.files.open(path, 'create')
    fixture.files.ftruncate(fd, 0)
    fixture.files.writev(fd, [content], 0)
    fixture.files.close(fd)
    const log = await reopen(fixture, fixture.files, { recoveryPoint, cleanShutdown: true })
    t.strictSame(
      LAST_FIVE.map(sequence => send(log, { sequence })),
      fixture.answers
    )
    await discard(log.state)
  }
})

test("the log is scanned for a producer's last batches only once, when an unexpected sequence arrives", async t => {
  const fixture = await written()
  const recoveryPoint = await fixture.log.close()
  await deleteOlder(fixture.files)
  const log = await reopen(fixture, fixture.files, { recoveryPoint, cleanShutdown: true })
  let reads = 0
  const readSync = fixture.files.readSync.bind(fixture.files)
  fixture.files.readSync = (fd, buffer, position) => {
    // Reads of a single batch header do not count: they determine the age of a segment, and do not search for batches.
    if (buffer.length > BATCH_HEADER_BYTES) reads++
    return readSync(fd, buffer, position)
  }
  t.equal(send(log, { sequence: 16 }), `new ${recoveryPoint}-${recoveryPoint + 1}`)
  t.equal(send(log, { id: 9, sequence: 5 }), `new ${recoveryPoint + 2}-${recoveryPoint + 3}`, 'an unknown producer')
  t.equal(reads, 0)
  t.equal(send(log, { sequence: 40 }), 'OUT_OF_ORDER_SEQUENCE_NUMBER')
  const once = reads
  t.ok(once > 0)
  t.equal(send(log, { sequence: 40 }), 'OUT_OF_ORDER_SEQUENCE_NUMBER')
  t.equal(reads, once)
})
