// Retention by time does not trust the timestamps in batch headers, because an earlier release stored wrong timestamps
// there. Retention uses the timestamps of the records.
import { test } from 'tap'
import { type BatchDraft, buildBatch } from '../../../protocol/records/builder.ts'
import { checkAges } from '../../../storage/cleaner/trusted-timestamp.ts'
import { MemoryFiles } from '../../../storage/files/files-memory.ts'
import { Log } from '../../../storage/log/log.ts'
import { advanceLogStartOffset, deleteOldSegments } from '../../../storage/log/retention.ts'
import { roll } from '../../../storage/log/segment-life.ts'
import { config, logFixture } from '../log/fixture.ts'

const DAY_MS = 86_400_000
const NOW = 1_700_000_000_000
const OLD = NOW - 30 * DAY_MS
const WEEK = { ...config, retentionMs: 7 * DAY_MS }

/** Creates a log with one closed segment for each batch, and reopens it. So the timestamps are not verified yet. */
async function reopened(batches: Partial<BatchDraft>[]): Promise<{ log: Log; files: MemoryFiles }> {
  const files = new MemoryFiles({ nowMs: () => NOW })
  const { options } = await logFixture({ files, config: WEEK })
  const first = await Log.open(options)
  for (const draft of batches) {
    // These batches come from the broker itself and are stored unchanged. So a wrong timestamp remains in the header.
    const batch = buildBatch({ records: [], ...draft })
    first.appendAsLeader(batch, { leaderEpoch: 0, origin: 'coordinator', nowMs: NOW })
    roll(first.state, NOW)
  }
  const recoveryPoint = await first.close()
  return { log: await Log.open({ ...options, recoveryPoint, cleanShutdown: true }), files }
}

const recordsAt = (...timestamps: number[]) =>
  timestamps.map(timestamp => ({ timestamp, key: null, value: Buffer.from('v') }))

async function retained(log: Log, nowMs: number): Promise<number> {
  await checkAges(log, log.logEndOffset, nowMs)
  deleteOldSegments(log.state, log.logEndOffset, nowMs)
  return log.logStartOffset
}

test('retention keeps a new record although its batch header has an old timestamp', async t => {
  for (const compression of ['none', 'gzip', 'zstd'] as const) {
    const mixed = { records: recordsAt(OLD, NOW), maxTimestamp: OLD, compression }
    const { log } = await reopened([{ records: recordsAt(OLD) }, mixed, { records: recordsAt(OLD) }])
    t.equal(deleteOldSegments(log.state, log.logEndOffset, NOW), 0, 'nothing is deleted before its age is verified')
    t.equal(await retained(log, NOW), 1, `${compression}: only really old records`)
    t.equal(await retained(log, NOW + 6 * DAY_MS), 1)
    t.equal(await retained(log, NOW + 8 * DAY_MS), 4, 'and the new one when it expires')
  }
})

test('retention does not read the records of a segment whose last write was long ago', async t => {
  const { log, files } = await reopened([{ records: recordsAt(NOW) }, { records: recordsAt(NOW) }])
  let bytes = 0
  const { read } = files
  files.read = async (fd, buffer, position) => {
    bytes += buffer.length
    return read.call(files, fd, buffer, position)
  }
  t.equal(await retained(log, NOW + 8 * DAY_MS), 2)
  t.ok(bytes < 400, `${bytes} bytes: one batch per segment`)
})

test("retention uses the time of a segment's last write if a batch would take long to decompress", async t => {
  const records = [{ timestamp: OLD, key: null, value: Buffer.alloc(5 * 1024 * 1024) }]
  const { log } = await reopened([{ records, compression: 'gzip' }])
  t.equal(await retained(log, NOW + 6 * DAY_MS), 0)
  t.equal(await retained(log, NOW + 8 * DAY_MS), 1)
})

test('retention skips a segment that cannot be read, or that is deleted while it is checked', async t => {
  const { log, files } = await reopened([{ records: recordsAt(OLD) }, { records: recordsAt(OLD) }])
  files.inject({ operation: 'read', path: '.log', code: 'EIO', times: 1 })
  t.equal(await retained(log, NOW), 0)
  const checking = checkAges(log, log.logEndOffset, NOW)
  advanceLogStartOffset(log.state, 1)
  deleteOldSegments(log.state, log.logEndOffset, NOW)
  await checking
  t.equal(log.logStartOffset, 1)
  t.equal(await retained(log, NOW), 2, 'the next check succeeds')
})

test('if records have no timestamp, the time of the last write counts for retention', async t => {
  const { options } = await logFixture({ config: { ...WEEK, segmentMs: 30 * DAY_MS } })
  const log = await Log.open(options)
  for (const nowMs of [NOW, NOW + 6 * DAY_MS]) {
    log.appendAsLeader(buildBatch({ records: recordsAt(-1) }), { leaderEpoch: 0, origin: 'client', nowMs })
  }
  await log.flush()
  t.equal(await retained(log, NOW + 8 * DAY_MS), 0)
  t.equal(await retained(log, NOW + 14 * DAY_MS), 2)
})
