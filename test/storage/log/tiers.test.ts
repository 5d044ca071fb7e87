// A log whose older records are in the object store: local retention, restarts, truncation, and its beginning at the end
// of a remote log.
import { test } from 'tap'
import { NO_REMOTE_LOG, type RemoteLog } from '../../../protocol/cluster/remote-log.ts'
import { checkAges } from '../../../storage/cleaner/trusted-timestamp.ts'
import { MemoryFiles } from '../../../storage/files/files-memory.ts'
import { OpenFiles } from '../../../storage/files/open-files.ts'
import { checkpoint } from '../../../storage/log/checkpoint.ts'
import { Log, type LogOptions, type RemoteEnd } from '../../../storage/log/log.ts'
import type { LogConfig, TieringConfig } from '../../../storage/log/segments/config.ts'
import { RealTurnsClock } from '../../harness/clock.ts'
import { Life, orders, topicId } from '../catalog/fixture.ts'
import { sampleConfig } from '../sample-config.ts'
import { batchOf, logFixture } from './fixture.ts'

const NOW = 1_700_000_000_000
const BATCH_BYTES = batchOf().length
const ALL = { upto: 1000, maxBytes: 1 << 20, minOneMessage: true }

/** Segments of two records. Unless a test says otherwise, no closed segment has to stay on the disk. */
function tiered(tiering: Partial<TieringConfig> = {}, other: Partial<LogConfig> = {}): LogConfig {
  const lags = { copyLagMs: 0, copyLagBytes: 0, uploadAgeMs: Number.POSITIVE_INFINITY }
  return sampleConfig({
    segmentBytes: 2 * BATCH_BYTES,
    tiering: { localRetentionMs: -1, localRetentionBytes: 1, copies: true, ...lags, ...tiering },
    ...other
  })
}

function remoteOf(startOffset: number, endOffset: number, lastEpoch: number): RemoteLog {
  const range = { baseOffset: startOffset, endOffset, maxTimestamp: NOW, sizeInBytes: 1, sequence: 1, id: '' }
  return { ...NO_REMOTE_LOG, startOffset, endOffset, lastEpoch, segments: [{ ...range, objects: 1, uploaderEpoch: 0 }] }
}

/** Appends a record in each of the epochs. The producer id of a record is its offset. */
async function fill(log: Log, epochs: number[]): Promise<Log> {
  for (const leaderEpoch of epochs) {
    const batch = batchOf({ producerId: log.logEndOffset, producerEpoch: 0, baseSequence: 0 })
    log.appendAsLeader(batch, { leaderEpoch, origin: 'client', nowMs: NOW })
    if (log.state.isUnmade) await log.flush()
  }
  await checkpoint(log.state)
  return log
}

const EPOCHS = [1, 1, 1, 2, 2, 2, 4, 4, 4]

async function logWith(config: LogConfig, epochs = EPOCHS, other: Partial<LogOptions> = {}): Promise<Log> {
  const { options } = await logFixture({ config, clock: new RealTurnsClock(), ...other })
  return await fill(await Log.open(options), epochs)
}

const startsOf = (log: Log) => [log.logStartOffset, log.localStartOffset]
const epochsOf = (log: Log) => log.epochs.entries.map(each => `${each.epoch}@${each.startOffset}`)
const producersOf = (log: Log) => [...log.producers.all()].map(each => each.producerId)

function retain(log: Log, nowMs = NOW): number[] {
  log.deleteOldSegments(log.logEndOffset, nowMs)
  return startsOf(log)
}

test('local retention deletes only segments that are wholly in the store, and keeps the log start and the epochs', async t => {
  const log = await logWith(tiered({}, { retentionBytes: 1, retentionMs: 1 }))
  t.strictSame(retain(log, NOW + 1000), [0, 0], 'total retention is left to the leader')
  log.remote = remoteOf(0, 5, 1)
  t.strictSame(retain(log), [0, 0], 'the store has other records')
  log.remote = remoteOf(0, 10, 4)
  t.strictSame(retain(log), [0, 0], 'the log does not reach the end of the remote log, so nothing can be compared')
  log.remote = remoteOf(0, 5, 2)
  t.strictSame(retain(log), [0, 4])
  t.strictSame(epochsOf(log), ['1@0', '2@3', '4@6'])
  t.throws(() => log.read(3, ALL), { code: 'ERR_OUT_OF_RANGE' })
  t.equal((await log.read(4, ALL)).endOffset > 4, true)
  t.equal((await log.offsetForTimestamp(0, 9))?.offset, 4)
  log.advanceLogStartOffset(7)
  t.strictSame([retain(log), log.state.segments.first.baseOffset], [[7, 7], 6], 'what is below the start needs no copy')
})

test('with copying disabled, only the log start deletes segments', async t => {
  const log = await logWith(tiered({ copies: false }))
  log.remote = remoteOf(0, 6, 2)
  t.strictSame(retain(log), [0, 0])
  log.advanceLogStartOffset(2)
  t.strictSame([retain(log), log.state.segments.count], [[2, 2], 4])
})

test('an active segment that breaks the local retention is closed, and deleted once it is uploaded', async t => {
  const log = await logWith(tiered({ localRetentionBytes: -1, localRetentionMs: 1000 }), [])
  log.appendAsLeader(batchOf(), { leaderEpoch: 1, origin: 'client', nowMs: NOW })
  log.state.segments.active.isAgeDoubtful = true
  retain(log, NOW + 1000)
  t.equal(log.state.segments.count, 1)
  await checkAges(log, 1, NOW + 1001)
  t.strictSame([retain(log, NOW + 1001), log.state.segments.count], [[0, 0], 2])
  log.remote = remoteOf(0, 1, 1)
  t.strictSame(retain(log, NOW + 1001), [0, 0], 'its epoch is not in a checkpoint yet')
  await checkpoint(log.state)
  t.strictSame(retain(log, NOW + 1001), [0, 1])
})

test('a truncation to the local start keeps the producers, and one below it empties the log but keeps its start', async t => {
  const log = await logWith(tiered())
  log.remote = remoteOf(0, 6, 2)
  log.advanceLogStartOffset(1)
  t.strictSame(retain(log), [1, 6])
  await log.truncateTo(6)
  t.strictSame(producersOf(log), [0, 1, 2, 3, 4, 5])
  await log.truncateTo(5)
  t.strictSame([startsOf(log), log.logEndOffset, producersOf(log)], [[1, 1], 1, []])
})

test('the log start survives restarts, also if the settings and the remote log become known late', async t => {
  const life = new Life()
  const open = async (config: LogConfig) => {
    const catalog = await life.begin()
    return { catalog, log: await catalog.getOrCreate(orders(0), topicId(1), config) }
  }
  const first = await open(tiered())
  await fill(first.log, EPOCHS)
  first.log.remote = remoteOf(0, 6, 2)
  first.log.advanceLogStartOffset(1)
  t.strictSame(retain(first.log), [1, 6])
  await first.catalog.close({ brokerEpoch: 1 })

  const ignorant = await open(sampleConfig())
  t.strictSame(startsOf(ignorant.log), [6, 6])
  await ignorant.catalog.close({ brokerEpoch: 1 })

  const { catalog, log } = await open(sampleConfig())
  const startWith = (remote: RemoteLog): number => {
    log.remote = remote
    return log.logStartOffset
  }
  const entries = [remoteOf(0, 4, 2), remoteOf(0, 6, 2), remoteOf(2, 6, 2), NO_REMOTE_LOG, remoteOf(0, 8, 4)]
  t.strictSame(entries.map(startWith), [6, 1, 2, 6, 1])
  t.strictSame([log.epochs.epochForOffset(1), epochsOf(log).slice(1)], [1, ['2@3', '4@6']])
  log.confirmLogStart()
  t.equal(startWith(NO_REMOTE_LOG), 1, 'from now on, only the leader moves it')
  await catalog.close({ brokerEpoch: 1 })
})

test('lost epochs are noticed, do not count as another history, and are taken from the store', async t => {
  const log = await logWith(tiered())
  const { epochs, options } = log.state
  const stored = [...epochs.entries]
  log.remote = remoteOf(0, 6, 2)
  retain(log)
  await log.close()
  await options.files.unlink('/data/t-0/leader-epoch-checkpoint')
  const again = await Log.open(options)
  again.remote = log.remote
  t.strictSame([epochsOf(again), again.lacksEpochs, again.continues(log.remote)], [['4@6'], true, true])
  t.equal(again.continues(remoteOf(0, 6, 5)), false, 'epochs never decrease')
  again.adoptEpochs(stored, 6)
  t.strictSame([epochsOf(again), again.lacksEpochs], [['1@0', '2@3', '4@6'], false])
  t.strictSame(producersOf(again), [0, 1, 2, 3, 4, 5, 6, 7, 8])
})

test('a log keeps its start when it begins from the store, unless that start belongs to a dead history', async t => {
  const source = await logWith(tiered(), [1, 1, 1, 2, 2, 2])
  const remote = remoteOf(1, 6, 2)
  const end: RemoteEnd = { ...remote, epochs: source.epochs.entries, producers: source.state.producers.takeSnapshot() }
  const starts: number[] = []
  for (const ownStart of [0, 3, 4, 8]) {
    const log = await logWith(tiered(), Array<number>(9).fill(1))
    log.advanceLogStartOffset(ownStart)
    t.equal(log.continues(remote), false)
    await log.beginAt(end)
    starts.push(log.logStartOffset)
  }
  t.strictSame(starts, [1, 3, 1, 1])
  const ahead = await logWith(tiered())
  ahead.advanceLogStartOffset(8)
  t.equal(ahead.continues(remote), true)
  t.equal(source.continues(remoteOf(0, 6, -1)), true, 'batches without an epoch cannot be told apart')
})

test('after a power failure, a repeated batch is recognized although it is only in the store', async t => {
  const files = new MemoryFiles()
  const log = await logWith(tiered({ localRetentionBytes: 0 }), [], { files })
  const send = (to: Log, baseSequence: number) =>
    to.appendAsLeader(batchOf({ producerId: 7, producerEpoch: 0, baseSequence }), {
      leaderEpoch: 1,
      origin: 'client',
      nowMs: NOW
    }).kind
  for (const sequence of [0, 1, 2]) send(log, sequence)
  await checkpoint(log.state)
  log.remote = remoteOf(0, 3, 1)
  t.strictSame(retain(log), [0, 3])
  await checkpoint(log.state)
  await files.syncDirectory(log.directory)
  const after = files.crash({ below: () => 0 }, 'drop')
  const again = await Log.open({ ...log.state.options, files: after, openFiles: new OpenFiles(after) })
  t.strictSame([again.localStartOffset, send(again, 1)], [3, 'duplicate'])
})

test('the epochs of a log that was emptied do not return after a crash', async t => {
  const files = new MemoryFiles()
  const log = await logWith(sampleConfig(), [4, 4], { files })
  await log.truncateFullyAndStartAt(40)
  log.appendAsLeader(batchOf(), { leaderEpoch: 6, origin: 'client', nowMs: NOW })
  await log.flush()
  const after = files.crash({ below: () => 0 }, 'drop')
  const again = await Log.open({ ...log.state.options, files: after, openFiles: new OpenFiles(after) })
  t.strictSame(again.epochs.endOffsetFor(5, 41), { leaderEpoch: 5, endOffset: 40 }, 'epoch 5 may have ended there')
})

test('a crash at any step of a beginning from the store leaves a log that is complete or begins again', async t => {
  const source = await logWith(tiered(), [1, 1, 1, 2, 2, 2])
  const remote = remoteOf(1, 6, 2)
  const end: RemoteEnd = { ...remote, epochs: source.epochs.entries, producers: source.state.producers.takeSnapshot() }
  const stateOf = (log: Log) => [startsOf(log), log.logEndOffset, log.epochs.epochForOffset(2), producersOf(log)]
  const complete = [[1, 6], 6, 1, [0, 1, 2, 3, 4, 5]]
  const outcomes = new Set<boolean>()
  // One log is too short. The other is longer than the remote log, with records of a dead history.
  for (const epochs of [[1, 1, 1, 2], Array<number>(9).fill(1)]) {
    for (let steps = 0, isDone = false; !isDone; steps++) {
      for (const kind of ['keep', 'drop', 'mixed'] as const) {
        const files = new MemoryFiles()
        const recorded = { recoveryPoint: epochs.length, syncedEnd: epochs.length }
        const after: MemoryFiles[] = []
        const beforeTruncation = async (to: number) => {
          if (after.length === 0) Object.assign(recorded, { recoveryPoint: to, syncedEnd: to })
        }
        const log = await logWith(tiered(), epochs, { files, beforeTruncation })
        const crash = () => after.length === 0 && after.push(files.crash({ below: limit => steps % limit }, kind))
        let count = 0
        await new Promise((resolve, reject) => {
          files.onOperation = () => count++ === steps && resolve(crash())
          log.beginAt(end).then(resolve, reject)
        })
        isDone = after.length === 0
        crash()
        const disk = { files: after[0]!, openFiles: new OpenFiles(after[0]!) }
        const again = await Log.open({ ...log.state.options, ...disk, ...recorded })
        again.remote = remote
        outcomes.add(again.continues(remote))
        if (!isDone && !again.continues(remote)) await again.beginAt(end)
        t.strictSame(stateOf(again), complete, `${kind} after ${steps} steps`)
      }
    }
  }
  t.equal(outcomes.size, 2)
})
