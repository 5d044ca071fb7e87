// When a range of a tiered log is uploaded, and what retention keeps.
import { test } from 'tap'
import type { TieringConfig } from '../../../storage/log/segments/config.ts'
import { nextUploadEnd, type RetentionView, retainedStart, type UploadView } from '../../../storage/remote/rules.ts'

const NEVER = Number.POSITIVE_INFINITY
const range = (endOffset: number, maxTimestamp: number, isActive = false) => ({
  endOffset,
  maxTimestamp,
  isActive,
  sizeInBytes: 100,
  isAgeDoubtful: false
})
const ranges = [range(10, 1000), range(20, 3000), range(25, 2000, true)]

function endOf(view: Partial<UploadView>, config: Partial<TieringConfig> = {}): number | null {
  const usual = { localRetentionMs: -1, localRetentionBytes: -1, copyLagMs: 0, copyLagBytes: NEVER, uploadAgeMs: 500 }
  const all = { from: 0, ranges, stableOffset: 25, pendingSinceMs: 5000, nowMs: 5000, ...view }
  return nextUploadEnd(all, { ...usual, copies: true, ...config })
}

function startOf(
  config: { retentionMs?: number; retentionBytes?: number; deletes?: boolean },
  view: Partial<RetentionView> = {}
): number {
  const all = { ranges, logStartOffset: 0, stableOffset: 25, nowMs: 5000, ...view }
  return retainedStart(all, { deletes: true, retentionMs: -1, retentionBytes: -1, ...config })
}

test('a closed segment goes when all its transactions are decided', async t => {
  t.strictSame([endOf({}), endOf({ stableOffset: 10 }), endOf({ stableOffset: 9 })], [10, 10, null])
  t.equal(endOf({}, { copies: false }), null)
  t.equal(endOf({ nowMs: 0, pendingSinceMs: 0 }), 10, 'also with timestamps in the future')
})

test('records that have waited for the upload age go up to the last stable offset', async t => {
  const active = { from: 20, ranges: ranges.slice(2) }
  t.strictSame([endOf({ ...active, nowMs: 5499 }), endOf({ ...active, nowMs: 5500 })], [null, 25])
  t.strictSame([endOf({ stableOffset: 7, nowMs: 5500 }), endOf({ stableOffset: 0, nowMs: 5500 })], [7, null])
})

test('a copy lag delays the upload until either limit is reached (KIP-1241)', async t => {
  t.strictSame([endOf({}, { copyLagMs: 4001 }), endOf({}, { copyLagMs: 4000 })], [null, 10])
  t.strictSame(
    [201, 200, 0].map(copyLagBytes => endOf({}, { copyLagMs: NEVER, copyLagBytes })),
    [null, 10, 10]
  )
  t.equal(endOf({ pendingSinceMs: 2000 }, { copyLagMs: 4001 }), null, 'the upload age does not shorten it')
})

test('retention by time stops at the first range that must stay', async t => {
  t.strictSame(
    [4000, 3999, 2500, 1999].map(retentionMs => startOf({ retentionMs })),
    [0, 10, 10, 25]
  )
  t.equal(startOf({ retentionMs: 0 }, { stableOffset: 19 }), 10)
  t.equal(startOf({ retentionMs: 0 }, { ranges: [{ ...range(10, 0), isAgeDoubtful: true }] }), 0)
  t.equal(startOf({ retentionMs: 0, deletes: false }), 0)
})

test('retention by size takes a range only if the rest has the size', async t => {
  t.strictSame(
    [201, 200, 100, 0].map(retentionBytes => startOf({ retentionBytes })),
    [0, 10, 20, 25]
  )
  t.equal(startOf({ retentionBytes: 101 }, { logStartOffset: 12 }), 12, 'what lies below the log start does not count')
})
