// The decisions about one mirrored partition that clusters seldom reach, and the small pure parts beside them.

import { test } from 'tap'
import { matcherOfList } from '../../../../broker/features/mirror/patterns.ts'
import { receive, SPAN_MAX, summaryOf } from '../../../../broker/features/mirror/records/batches.ts'
import { Lag, lagAtStart } from '../../../../broker/features/mirror/records/lag.ts'
import {
  beginCopy,
  type Copy,
  fetchOffsetOf,
  type Input,
  settleAcceptance,
  step
} from '../../../../broker/features/mirror/records/step.ts'
import { seal, unseal } from '../../../../broker/features/mirror/source/secrets.ts'
import { systemRandom } from '../../../../broker/runtime/clock.ts'
import { MIRRORED_PRODUCER_IDS } from '../../../../protocol/calls/mirror-description.ts'
import { checkBatch, partitionLeaderEpoch, producerId } from '../../../../protocol/records/batch.ts'
import { type BatchDraft, buildBatch } from '../../../../protocol/records/builder.ts'
import { emptyBatch } from '../../../../protocol/records/empty-batch.ts'

const HOUR_MS = 3_600_000

/** Two offsets. */
function batchAt(baseOffset: number, value = 'v', more: Partial<BatchDraft> = {}): Buffer {
  const record = { timestamp: 1, key: null, value: Buffer.from(value) }
  return buildBatch({ baseOffset, records: [record, record], ...more })
}

/** A copy whose last batch has the offsets 8 and 9. */
const resumed = (): Copy => beginCopy({ endOffset: 10, last: summaryOf(batchAt(8), 0), stop: null, beganMs: 0 })

function fetched(copy: Copy, batches: Buffer[], more: Partial<Extract<Input, { kind: 'fetched' }>> = {}): string[] {
  const received = receive(Buffer.concat(batches), 0)
  const usual = {
    nowMs: 0,
    highWatermark: 100,
    tombstoneMs: HOUR_MS,
    tookMs: 0,
    completeMs: 0,
    hasOpenTransactions: false,
    skipsDeleted: false
  }
  return step(copy, { kind: 'fetched', received, ...usual, ...more }).map(each => each.kind)
}

function outOfRange(copy: Copy, startOffset: number, nowMs = 0): void {
  step(copy, { kind: 'out-of-range' })
  step(copy, { kind: 'located', startOffset, nowMs })
}

test('the last batch counts as the same after compaction, but not with other bytes or from another producer', async t => {
  const oneLeft = { records: [{ timestamp: 1, key: null, value: null }], lastOffsetDelta: 1 }
  const answers = [
    batchAt(8),
    batchAt(8, 'v', oneLeft),
    batchAt(20),
    batchAt(8, 'other'),
    batchAt(9),
    batchAt(8, 'v', { ...oneLeft, producerId: 1 })
  ]
  const outcomes = answers.map(batch => {
    const copy = resumed()
    fetched(copy, [batch])
    return copy.stop?.reason ?? fetchOffsetOf(copy)
  })
  t.strictSame(outcomes, [10, 10, 22, 'truncated', 'truncated', 'truncated'])
})

test('a source that stays shorter stops the copy, which goes on only after an equal last batch', async t => {
  const copy = resumed()
  fetched(copy, [], { highWatermark: 9 })
  t.equal(fetchOffsetOf(copy), 10, 'only the high watermark may be behind')
  outOfRange(copy, 0)
  t.equal(copy.stop, null, 'a replaced leader may have answered')
  outOfRange(copy, 0, 5000)
  t.equal(copy.stop?.reason, 'truncated')
  fetched(copy, [batchAt(20)])
  outOfRange(copy, 10)
  t.strictSame([copy.stop?.reason, fetchOffsetOf(copy)], ['truncated', 9])
  fetched(copy, [batchAt(8)])
  t.strictSame([copy.stop, fetched(copy, [batchAt(10)])], [null, ['append']])
})

test('a start inside of the next batch is no loss, and neither is one that was not reached yet', async t => {
  const inside = resumed()
  outOfRange(inside, 11)
  t.strictSame(fetched(inside, [batchAt(10)]), ['append'])
  const begunAt = (endOffset: number) => {
    const copy = beginCopy({ endOffset, last: summaryOf(emptyBatch(0, endOffset, 0), 0), stop: null, beganMs: 0 })
    outOfRange(copy, 3 * SPAN_MAX)
    return [...fetched(copy, [batchAt(3 * SPAN_MAX)]), copy.stop?.reason]
  }
  t.strictSame([begunAt(SPAN_MAX), begunAt(7)], [['skip', 'append', undefined], ['dropped']])
})

test('a gap stops a copy that has been behind for longer than delete.retention.ms, even without a pause', async t => {
  const after = (offsets: number[], more: Parameters<typeof fetched>[2], copy = resumed()) => {
    for (const offset of [8, ...offsets]) fetched(copy, [batchAt(offset)], { nowMs: 2 * HOUR_MS, ...more })
    return copy.stop?.isAccepted === false ? copy.stop.reason : copy.endOffset
  }
  const accepted = (): Copy => ({
    ...resumed(),
    stop: { reason: 'compacted', message: '', offset: 10, isAccepted: true }
  })
  t.equal(after([10, 12], {}), 14)
  t.equal(after([10, 13], {}), 'compacted')
  t.equal(after([13], { nowMs: 2, tombstoneMs: 1 }), 'compacted')
  t.equal(after([13], { completeMs: HOUR_MS }), 15)
  t.equal(after([13], {}, beginCopy({ endOffset: 0, last: null, stop: null, beganMs: 0 })), 15, 'a first copy')
  const empty = beginCopy({ endOffset: 0, last: null, stop: null, beganMs: 0 })
  t.equal(after([13], { tookMs: 2 * HOUR_MS }, empty), 'compacted', 'a first answer that was long on its way')
  t.equal(after([13], {}, accepted()), 15)
  t.equal(after([13], { hasOpenTransactions: true }, accepted()), 'lost-marker')
})

test('deleted records are passed over if the user has agreed beforehand', async t => {
  const copy = resumed()
  outOfRange(copy, 20)
  t.strictSame(fetched(copy, [batchAt(20)], { skipsDeleted: true }), ['skip', 'append'])
})

test('the copy ends before a batch of an old format, and takes no damaged one', async t => {
  const copy = resumed()
  const old = batchAt(12)
  const damaged = batchAt(12)
  old[16] = 1
  damaged[70]! ^= 1
  fetched(copy, [batchAt(8)])
  t.throws(() => fetched(copy, [batchAt(10), damaged]), /checksum/)
  t.strictSame(
    [fetched(copy, [batchAt(10), old]), fetched(copy, [old]), copy.stop?.reason],
    [['append'], [], 'old-format']
  )
})

test('a batch gets the leader epoch, and a producer id that no cluster gives out', async t => {
  const ids = [-1, 0, 2 ** 62 + 2 ** 20].map(id => {
    const { records } = receive(batchAt(0, 'v', { producerId: id, partitionLeaderEpoch: 9 }), 3)
    checkBatch(records, 0)
    t.equal(partitionLeaderEpoch(records, 0), 3)
    return producerId(records, 0)
  })
  t.strictSame(ids, [-1, MIRRORED_PRODUCER_IDS, 2 ** 52 + 2 ** 20])
})

test('the lag in time counts from the last moment at which the copy had everything', async t => {
  const lag = new Lag(0)
  lag.heard(10, 1000, 0)
  lag.heard(20, 5000, 0)
  t.strictSame(
    [lag.msAt(6000, 0), lag.msAt(6000, 15), lag.msAt(6000, 20), lag.msAt(60_000, 20)],
    [6000, 5000, 0, 55_000]
  )
})

test("a new leader allows for a producer's clock that a backlog hides", async t => {
  const writtenMs = 100 * HOUR_MS
  const lag = lagAtStart(writtenMs + 20 * HOUR_MS, writtenMs + HOUR_MS)
  t.equal(lag.completeMsAt(10, 24 * HOUR_MS), writtenMs)
})

test('a new leader does not take a missing or future timestamp as a sign that the copy was complete', async t => {
  const lags = [1000, -1, HOUR_MS].map(timestamp => lagAtStart(5000, timestamp))
  t.strictSame(
    lags.map(each => each.completeMsAt(10, 1000)),
    [900, 0, 0]
  )
  for (const lag of lags) for (const end of [10, 20]) lag.heard(end, 6000, 10)
  t.strictSame(
    lags.map(each => each.completeMsAt(10, 1000)),
    [6000, 6000, 6000]
  )
})

test('patterns are names, names with stars, or regular expressions', async t => {
  const names = ['a.b', 'aXb', 'a.bc', 'aa', 'b']
  const lists = ['a.b', 'a.b*', 'a.*', '*', 'a{1,2}, b', 'b|aa', '']
  t.strictSame(
    lists.map(list => names.filter(matcherOfList(list)).join(' ')),
    ['a.b', 'a.b a.bc', 'a.b aXb a.bc aa', names.join(' '), 'aa b', 'aa b', '']
  )
})

test('a login opens only with its secret, or if it was stored without one', async t => {
  const login = { 'sasl.password': 'pässword' }
  t.strictSame(
    [unseal(seal(login, 'one', systemRandom), 'one'), unseal(seal(login, '', systemRandom), 'one')],
    [login, login]
  )
  t.throws(() => unseal(seal(login, 'one', systemRandom), ''), /another moldau.mirror.secret/)
})

test("an accepted loss is over only when the committed records have reached the source's end", async t => {
  const stop = { reason: 'dropped', message: '', offset: 10, isAccepted: true } as const
  const stopAfter = (highWatermark: number, sourceEnd: number) => {
    const copy = beginCopy({ endOffset: 10, last: null, stop, beganMs: 0 })
    settleAcceptance(copy, highWatermark, sourceEnd)
    return copy.stop
  }
  t.strictSame([stopAfter(10, -1), stopAfter(19, 20), stopAfter(20, 20)], [stop, stop, null])
})
