// Lookups by timestamp find the right record even if batch headers contain larger timestamps than the remaining
// records.
import { test } from 'tap'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { discard } from '../../../storage/log/close.ts'
import { Log } from '../../../storage/log/log.ts'
import { maxTimestampOffset, offsetForTimestamp } from '../../../storage/log/read/reader.ts'
import { advanceLogStartOffset } from '../../../storage/log/retention.ts'
import { roll } from '../../../storage/log/segment-life.ts'
import { batchOf, config, logFixture } from './fixture.ts'

const FIRST = 1_700_000_000_000

/** Creates a log. Each list of timestamps becomes a segment with one batch per timestamp. */
async function logOf(segments: number[][], claimed?: number): Promise<Log> {
  const { options } = await logFixture({ config })
  const log = await Log.open(options)
  for (const timestamps of segments) {
    for (const timestamp of timestamps) {
      const batch = buildBatch({
        records: [{ timestamp, key: null, value: null }],
        ...(claimed === undefined ? {} : { maxTimestamp: claimed })
      })
      // Batches of the broker itself are stored unchanged, so a wrong timestamp remains in the header.
      log.appendAsLeader(batch, { leaderEpoch: 0, origin: 'coordinator', nowMs: FIRST })
    }
    roll(log.state, FIRST)
  }
  return log
}

const newest = async (log: Log) => (await maxTimestampOffset(log.state, log.logEndOffset))?.offset

test('a lookup of the newest record ignores records that DeleteRecords has removed', async t => {
  const log = await logOf([
    [FIRST + 9, FIRST + 5, FIRST + 6],
    [FIRST + 1, FIRST + 7],
    [FIRST + 2, FIRST + 7]
  ])
  t.equal(await newest(log), 0)
  advanceLogStartOffset(log.state, 1)
  t.equal(await newest(log), 4, 'the first of two equally new records')
  advanceLogStartOffset(log.state, 5)
  t.equal(await newest(log), 6)
  advanceLogStartOffset(log.state, 7)
  t.equal(await newest(log), undefined)
})

test('a lookup of the newest record works if a batch header has a larger timestamp than all its records', async t => {
  t.equal(await newest(await logOf([[FIRST, FIRST + 3], [FIRST + 2]], FIRST + 100)), 1)
})

test('a flipped bit in a time index does not change the result of a lookup by timestamp', async t => {
  const dense = { ...config, indexIntervalBytes: 1 }
  const { options, files } = await logFixture({ config: dense })
  const first = await Log.open(options)
  const timestamps = Array.from({ length: 12 }, (_, index) => FIRST + index * 1000)
  for (const timestamp of timestamps) {
    first.appendAsLeader(batchOf({ timestamp }), { leaderEpoch: 0, origin: 'client', nowMs: FIRST })
    if (timestamp === timestamps[7]) roll(first.state, FIRST)
  }
  const recoveryPoint = await first.close()
  const wrong: string[] = []
  for (const name of ['00000000000000000000', '00000000000000000008']) {
    const file = `/data/t-0/${name}.timeindex`
    const bits = 8 * (files.sizeOf(file) ?? 0)
    t.ok(bits > 200)
    for (let bit = 0; bit < bits; bit++) {
      files.flipBit(file, bit)
      const log = await Log.open({ ...options, recoveryPoint, cleanShutdown: true })
      for (const [offset, timestamp] of timestamps.entries()) {
        const found = await offsetForTimestamp(log.state, timestamp - 1, 12)
        if (found?.offset !== offset) wrong.push(`${name}, bit ${bit}: ${found?.offset} instead of ${offset}`)
      }
      if ((await maxTimestampOffset(log.state, 12))?.offset !== 11)
        wrong.push(`${name}, bit ${bit}: not the newest record`)
      await discard(log.state)
      files.flipBit(file, bit)
    }
  }
  t.strictSame(wrong.slice(0, 5), [])
})
