// Whatever compaction has removed, a consumer gets the next record from every offset. This is tested for clients that
// request the same offset again after an empty batch, and for clients that continue after the empty batch.
import { test } from 'tap'
import * as batch from '../../../../protocol/records/batch.ts'
import { buildBatch } from '../../../../protocol/records/builder.ts'
import { decodeRecords } from '../../../../protocol/records/records.ts'
import type { Log } from '../../../../storage/log/log.ts'
import { roll } from '../../../../storage/log/segment-life.ts'
import { readForConsumer } from '../../../../storage/log/state/consumer-read.ts'
import type { ReadResult } from '../../../../storage/log/state/read-result.ts'
import { clean, contents, filled, START, settle } from '../../cleaner/fixture.ts'

const DAY_MS = 86_400_000

/** Reads at most 700 bytes, like a client with a small buffer. */
async function read(log: Log, from: number, maxBytes = 700): Promise<ReadResult> {
  return await readForConsumer(log, from, { maxBytes, upto: log.logEndOffset, minOneMessage: true })
}

function offsetsIn({ records }: ReadResult, from: number): number[] {
  const batches = records.flatMap(bytes => [...batch.batchesOf(bytes)].map(at => ({ bytes, at })))
  return batches
    .flatMap(({ bytes, at }) => [...decodeRecords(bytes, at)].map(record => record.offset))
    .filter(each => each >= from)
}

/** Compacts twice: the second time removes the tombstones. */
async function cleanTwice(log: Log): Promise<void> {
  await clean(log)
  await clean(log, { nowMs: START + DAY_MS })
}

test('a fetch from any offset returns the next remaining record, even across gaps left by compaction', async t => {
  for (const seed of [1, 2, 3]) {
    const { log } = await filled(seed, 120)
    await cleanTwice(log)
    const offsets = (await contents(log)).records.map(record => record.offset)
    let holes = 0
    for (let from = 0; from < log.logEndOffset; from++) {
      const next = offsets.find(offset => offset >= from)
      const [first] = offsetsIn(await read(log, from), from)
      if (first !== next) t.fail(`seed ${seed}, offset ${from}: got ${first} instead of ${next}`)
      if (next !== from) holes++
    }
    t.ok(holes > 50, `${holes} offsets without a record`)
  }
})

test('if compaction has removed all later records, a fetch returns an empty batch at the end of the log', async t => {
  const { log } = await filled(7, 40)
  const keys = Array.from({ length: 12 }, (_, i) => Buffer.from(`key-${i}`))
  const records = keys.map(key => ({ timestamp: START, key, value: null }))
  log.appendAsLeader(buildBatch({ records }), { leaderEpoch: 0, origin: 'client', nowMs: START })
  roll(log.state, START)
  await settle(log)
  await cleanTwice(log)
  t.strictSame((await contents(log)).records, [], 'all keys are deleted')
  const end = log.logEndOffset
  for (const from of [0, 5, end - 1]) {
    const { records, sizeInBytes, endOffset } = await read(log, from)
    t.equal(sizeInBytes, 0, 'a waiting fetch is not completed by it')
    t.equal(endOffset, end)
    const [bytes] = records as [Buffer]
    t.equal(batch.lastOffset(bytes, 0) + 1, end, 'a client that skips the batch reaches the end')
    t.equal(batch.recordCount(bytes, 0), 0)
  }
  t.strictSame((await read(log, end)).records, [])
  const value = Buffer.from('again')
  log.appendAsLeader(buildBatch({ records: [{ timestamp: START, key: keys[0]!, value }] }), {
    leaderEpoch: 0,
    origin: 'client',
    nowMs: START
  })
  t.strictSame(offsetsIn(await read(log, 0), 0), [end], 'the next record is returned from any earlier offset')
})
