// What a log says about a time range, compared with a list of all records that it has ever had.
import assert from 'node:assert/strict'
import * as fc from 'fast-check'
import { test } from 'tap'
import { buildMarker } from '../../../protocol/cluster/marker.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { emptyBatch } from '../../../protocol/records/empty-batch.ts'
import { DELETED_TIME_FILE } from '../../../storage/log/deleted-times.ts'
import { Log } from '../../../storage/log/log.ts'
import { roll } from '../../../storage/log/segment-life.ts'
import { RealTurnsClock } from '../../harness/clock.ts'
import { batchOf, config, logFixture } from './fixture.ts'

const HOUR = 3_600_000
/** A timestamp that needs a long varint beside the small ones. */
const FAR = 2 ** 36
const never = () => false

async function open() {
  const fixture = await logFixture({
    clock: new RealTurnsClock(),
    config: { ...config, retentionMs: -1, messageTimestampAfterMaxMs: HOUR }
  })
  return { ...fixture, log: await Log.open(fixture.options) }
}

async function append(log: Log, batch: Buffer): Promise<void> {
  log.appendAsLeader(batch, { leaderEpoch: 0, origin: 'coordinator', nowMs: FAR })
  await log.flush()
}

async function trim(log: Log, offset: number): Promise<void> {
  log.advanceLogStartOffset(offset)
  log.deleteOldSegments(log.logEndOffset, FAR)
  await log.state.truncation.replacing
}

const time = fc.integer({ min: 0, max: 30 })
const step = fc.record({
  times: fc.array(fc.oneof(time, time, time, fc.constant(FAR)), { minLength: 1, maxLength: 3 }),
  compression: fc.constantFrom('none', 'gzip'),
  timestampType: fc.constantFrom('CreateTime', 'CreateTime', 'LogAppendTime'),
  action: fc.constantFrom('nothing', 'roll', 'roll', 'trim', 'truncate', 'reopen'),
  count: fc.integer({ min: 1, max: 5 }),
  since: time
})

test('no skipped offset is in the range, and the newest deleted timestamp is exact', async () => {
  const property = fc.property(fc.array(step, { maxLength: 20, size: 'max' }), async steps => {
    let { log, options } = await open()
    const all: number[] = []
    for (const { times, action, count, since, ...format } of steps) {
      const records = times.map(timestamp => ({ timestamp, key: null, value: null }))
      await append(log, buildBatch({ ...format, records }))
      all.push(...times.map(each => (format.timestampType === 'CreateTime' ? each : Math.max(...times))))
      const { logStartOffset, logEndOffset } = log
      const cut = logEndOffset - count
      if (action === 'roll') roll(log.state, FAR)
      if (action === 'trim') await trim(log, Math.min(logStartOffset + count, logEndOffset))
      // A cut into the batch of the log start would begin the log anew.
      if (action === 'truncate' && cut >= logStartOffset + 2) all.length = await log.truncateTo(cut)
      if (action === 'reopen') log = await Log.open({ ...options, logStartOffset, recoveryPoint: await log.close() })
      const before = since + count
      for (const { from, to } of await log.offsetsOutside({ since, before }, never))
        assert(all.slice(from, to).every(each => each < since || each >= before))
      const isDeleted = all.slice(0, log.logStartOffset).some(each => each >= since)
      assert.equal(await log.mayHaveDeleted(since), isDeleted)
    }
  })
  await fc.assert(property, { numRuns: 100 })
})

test('blocks of the active segment are skipped, whatever the time of their markers is', async t => {
  const { log } = await open()
  const marker = { producerId: 1, producerEpoch: 0, coordinatorEpoch: 0, commits: true }
  for (const timestamp of [-1, 20, 30, 20]) {
    await append(log, buildMarker(marker, 20))
    await append(log, batchOf({ timestamp, valueBytes: 128 * 1024 }))
  }
  const range = { since: 20, before: 30 }
  const skipped = [
    { from: 0, to: 2 },
    { from: 4, to: 6 }
  ]
  t.strictSame(await log.offsetsOutside(range, () => true), [], 'nothing is read when the time is over')
  t.strictSame(await log.offsetsOutside(range, never), skipped)
  t.strictSame(await log.offsetsOutside(range, () => true), skipped, 'the bounds are kept')
})

test('the offsets that a mirror has filled at its start count as deleted records', async t => {
  const { log } = await open()
  log.appendAsFollower(emptyBatch(0, 5, 0), 0)
  await append(log, batchOf({ timestamp: 20 }))
  await trim(log, 5)
  t.equal(await log.mayHaveDeleted(10), true)
})

test('a corrupt batch is not skipped', async t => {
  const { log, files } = await open()
  for (const timestamp of [50, 60, 70]) await append(log, batchOf({ timestamp }))
  const fd = files.open(log.state.segments.first.file.path, 'write')
  files.writev(fd, [Buffer.from('?')], 2 * batchOf().length - 5)
  t.strictSame(await log.offsetsOutside({ since: 0, before: 10 }, never), [{ from: 0, to: 1 }])
})

test('without a current record, deleted timestamps are bounded by the creation of the first segment', async t => {
  const { log, files } = await open()
  const file = `${log.directory}/${DELETED_TIME_FILE}`
  await append(log, batchOf({ timestamp: 10 }))
  await trim(log, 1)
  const outdated = Buffer.from(files.readFileSync(file)!)
  await append(log, batchOf({ timestamp: 20 }))
  await trim(log, 2)
  t.equal(log.newestBelow(2), 20)
  const corrupt = Buffer.from(files.readFileSync(file)!).fill(0, 12)
  for (const bytes of [outdated, corrupt, Buffer.from('x')]) {
    await files.writeFileAtomically(file, bytes)
    t.equal(log.newestBelow(2), FAR + HOUR)
  }
})
