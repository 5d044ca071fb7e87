// When a follower may skip offsets.
import { test } from 'tap'
import { buildBatch } from '../../protocol/records/builder.ts'
import { emptyBatch } from '../../protocol/records/empty-batch.ts'
import { type CopySource, continuationOf } from '../../replication/gap-rule.ts'

const SENDER: CopySource = { leaderId: 1, firstLedEpoch: 4, removalCount: 2, removalEndOffset: 12 }

function recordsAt(...offsets: number[]): Buffer {
  const records = [{ timestamp: 1, key: null, value: null }]
  return Buffer.concat(offsets.map(baseOffset => buildBatch({ baseOffset, records })))
}

function after(source: CopySource | null, records: Buffer) {
  return continuationOf({ logEndOffset: 10, isEmpty: false, source }, SENDER, records)
}

test('a log of unknown origin skips offsets only above the last removal', async t => {
  t.equal(after(null, recordsAt(10, 11, 20)).isAllowed, true)
  t.equal(after(null, recordsAt(10, 12)).isAllowed, false)
  t.equal(after(null, recordsAt(11)).isAllowed, false)
  t.equal(after(null, emptyBatch(10, 11, 0)).isAllowed, false)
  t.equal(after(null, recordsAt(10, 12).subarray(0, -1)).isAllowed, true, 'an incomplete batch is not appended')
})

test('a copy continues only from the version with which it began', async t => {
  const begun = continuationOf({ logEndOffset: 0, isEmpty: true, source: null }, SENDER, recordsAt(9))
  t.strictSame(after(begun.source, recordsAt(11)), { isAllowed: true, skipsRemovals: true, source: SENDER })
  for (const change of [{ leaderId: 2 }, { firstLedEpoch: 3 }, { removalCount: 1 }]) {
    t.equal(after({ ...SENDER, ...change }, recordsAt(11)).isAllowed, false)
    t.strictSame(after({ ...SENDER, ...change }, recordsAt(10)), {
      isAllowed: true,
      skipsRemovals: false,
      source: null
    })
  }
})
