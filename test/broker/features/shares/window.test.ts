// The delivery rules of a share partition, each with an example. The window is the range of offsets that contains its
// unfinished records.
import { test } from 'tap'
import { AcknowledgeType, formRefusal } from '../../../../broker/features/shares/window/acknowledge.ts'
import { ACQUIRED_MAX } from '../../../../broker/features/shares/window/acquire.ts'
import { releaseMember } from '../../../../broker/features/shares/window/expiry.ts'
import { stallOf } from '../../../../broker/features/shares/window/limits.ts'
import { shows } from '../../../harness/shows.ts'
import { Model, textOf } from './model.ts'

const { GAP, ACCEPT, RELEASE, REJECT, RENEW } = AcknowledgeType
const HOUR = 3_600_000

test('a fetch acquires whole batches, except in the acquire mode record_limit', async t => {
  const model = new Model(100)
  t.equal(model.take(11), '0-19#1')
  t.equal(model.take(3, { isStrict: true }), '20-22#1')
  t.equal(model.take(1), '23-29#1')
  t.equal(new Model(50_000, {}, 50_000).take(1), `0-${ACQUIRED_MAX - 1}#1`, 'a huge batch is divided')
})

test('the lock limit counts locks, so a record that stays locked stops no others', async t => {
  const model = new Model(1000, { maxLocks: 100 })
  t.equal(model.take(500), '0-99#1')
  t.equal(model.take(500), '')
  t.strictSame(stallOf(model.window, model.rules, 1000), { reason: 'locks', offset: 0 })
  model.acknowledge(1, 98, ACCEPT)
  model.acknowledge(99, 99, RELEASE)
  t.equal(model.take(10), '100-109#1', 'the release is not stored yet')
  shows(t, model.write(), { startOffset: 0, deliveryCompleteCount: 98 })
  t.equal(model.take(500, { isStrict: true }), '99-99#2 110-197#1')
})

test('a member can acknowledge a range only if it holds the lock of every offset in the range', async t => {
  const model = new Model(100)
  t.equal(model.acknowledge(0, 0, ACCEPT), 'INVALID_RECORD_STATE')
  model.take(10)
  model.take(10, { memberId: 'b' })
  t.equal(model.acknowledge(0, 10, ACCEPT), 'INVALID_RECORD_STATE')
  t.equal(model.acknowledge(0, 2 ** 62, ACCEPT), 'INVALID_REQUEST')
  t.equal(model.acknowledge(0, 4, [ACCEPT, RELEASE, REJECT, GAP, ACCEPT]), 'NONE', 'the errors have changed nothing')
  t.equal(model.acknowledge(0, 0, ACCEPT), 'INVALID_RECORD_STATE', 'during the write')
  t.strictSame(
    model.write().stateBatches.map(each => each.deliveryState),
    [0, 4]
  )
  t.equal(model.acknowledge(0, 0, REJECT), 'NONE', 'before the start offset')
  t.equal(model.acknowledge(4, 5, ACCEPT), 'INVALID_RECORD_STATE', 'finished')
})

test('malformed acknowledgements are recognised', async t => {
  const batch = (firstOffset: number, lastOffset: number, ...acknowledgeTypes: number[]) => ({
    firstOffset,
    lastOffset,
    acknowledgeTypes
  })
  for (const each of [
    batch(-1, 0, 1),
    batch(2, 1, 1),
    batch(0, 1),
    batch(0, 2, 1, 1),
    batch(0, 0, 5),
    batch(0, 0, RENEW)
  ]) {
    t.type(formRefusal([each], false), 'string', JSON.stringify(each))
  }
  t.type(formRefusal([batch(0, 1, 1), batch(1, 2, 1)], false), 'string')
  t.equal(formRefusal([batch(0, 1, 1, 2), batch(2, 9, RENEW)], true), null)
})

test('a failed state write reverts acknowledgements, but not lock expiry or the closing of a session', async t => {
  const model = new Model(10)
  model.take(10)
  model.acknowledge(0, 4, ACCEPT)
  model.write(false)
  t.equal(model.acknowledge(0, 4, ACCEPT), 'NONE')
  releaseMember(model.window, 'a', model.rules, model.time)
  model.write(false)
  model.advance(0)
  model.write(false)
  t.equal(model.take(10), '0-9#2')
})

test('a renewal extends only the locks of the renewed records', async t => {
  const model = new Model(10)
  model.take(10)
  model.advance(29_999)
  t.equal(model.acknowledge(3, 4, RENEW), 'NONE')
  model.advance(1)
  model.write()
  t.equal(model.take(10), '0-2#2 5-9#2')
  model.rules = { ...model.rules, allowsRenewal: false }
  t.equal(model.acknowledge(3, 4, RENEW), 'INVALID_RECORD_STATE')
})

test('failing records are redelivered in ever smaller batches, finally one by one, and then archived', async t => {
  const model = new Model(40, { deliveryLimit: 7 }, 40)
  const deliveries = Array.from({ length: 8 }, () => {
    const ranges = model.acquire(40)
    model.settle(ranges, RELEASE)
    return textOf(ranges)
  })
  t.strictSame(deliveries.slice(3), ['0-39#4', '0-19#5', '0-9#6', '0-0#7', '1-1#7'])
  t.equal(model.window.totals.exhausted, 2)
  t.equal(model.take(40, { isFirst: false }), '', 'not together with records of another partition')
})

test('with a high delivery limit, failing records are separated after five deliveries', async t => {
  const model = new Model(40, { deliveryLimit: 1000 }, 40)
  for (let count = 0; count < 5; count++) model.settle(model.acquire(40), RELEASE)
  t.equal(model.take(40), '0-19#6')
})

test('the retry pause doubles with each attempt up to its maximum, even across a leader change', async t => {
  const model = new Model(1, { backoffMs: 1000, backoffMaxMs: 3000 }, 1)
  for (const pauseMs of [1000, 2000, 3000]) {
    model.settle(model.acquire(1), RELEASE)
    model.changeLeader()
    model.advance(pauseMs - 1)
    t.equal(model.take(1), '')
    model.advance(1)
  }
  model.settle(model.acquire(1), RELEASE)
  model.advance(-HOUR)
  model.advance(3000)
  t.equal(model.take(1), '0-0#5', 'a clock that is set back does not lengthen the pause')
})

test('a clock that is set back delays a job with a time in its header, but no retry', async t => {
  const model = new Model(3, { backoffMs: 3000, obeysNotBefore: true }, 1)
  model.notBefore.set(2, 3000)
  t.equal(model.take(3), '0-1#1')
  model.acknowledge(0, 0, RELEASE)
  model.acknowledge(1, 1, RELEASE, 'a', { delayMs: 3000 })
  model.write()
  model.advance(1000)
  model.time.nowMs -= 2 * HOUR
  model.advance(1999)
  t.equal(model.take(3), '')
  model.advance(1)
  t.equal(model.take(3), '0-1#2')
})

test('100,000 delayed records are tracked in 100 offset ranges, and do not block later records', async t => {
  const model = new Model(100_010, { obeysNotBefore: true })
  for (let offset = 0; offset < 100_000; offset++) model.notBefore.set(offset, HOUR + 100_000 - offset)
  t.equal(model.take(500), '100000-100009#1')
  t.equal(model.window.ranges.count, 102, 'and one for the locked records, and the last one')
  model.advance(HOUR + 2)
  t.equal(model.take(500), '99998-99999#1')
  model.rules = { ...model.rules, obeysNotBefore: false }
  model.advance(0)
  t.equal(model.take(10), '0-9#1', 'switching the setting off ends the delays')
})

test('all finished records that follow a delayed record are stored as a single state batch', async t => {
  const model = new Model(5000, { obeysNotBefore: true })
  model.notBefore.set(0, HOUR)
  for (let round = 0; round < 500; round++) model.settle(model.acquire(1), round % 2 === 0 ? ACCEPT : REJECT)
  t.strictSame(
    model.stored.stateBatches.map(each => [each.firstOffset, each.lastOffset]),
    [[1, 4999]]
  )
})

test('with scattered delayed records, the offset ranges stay bounded and every record is delivered', async t => {
  const model = new Model(3000, { obeysNotBefore: true, maxTracked: 1000 })
  for (let offset = 0; offset < 2999; offset++) model.notBefore.set(offset, HOUR * (1 + (offset % 2)))
  for (let hour = 0; hour <= 2; hour++) {
    for (let ranges = model.acquire(2000); ranges.length > 0; ranges = model.acquire(2000)) model.settle(ranges, ACCEPT)
    t.ok(model.window.trackedRanges <= 1001)
    model.advance(HOUR)
  }
  t.equal(model.window.totals.accepted, 3000)
})

test('delivery continues until the limit on tracked records is reached', async t => {
  const model = new Model(300, { obeysNotBefore: true, maxTracked: 100 }, 1)
  for (let offset = 0; offset < 300; offset += 2) model.notBefore.set(offset, HOUR)
  for (let ranges = model.acquire(1); ranges.length > 0; ranges = model.acquire(1)) model.settle(ranges, ACCEPT)
  t.equal(model.window.summary.delayed, 100)
})

test('with retry pauses, both the number of locked records and the number of paused records are limited', async t => {
  const model = new Model(50_000, { backoffMs: 1000, maxTracked: 10_000 })
  for (let round = 0; round < 10; round++) model.settle(model.acquire(5000), RELEASE)
  t.equal(model.window.endOffset, 10_000)
  t.strictSame(stallOf(model.window, model.rules, 50_000), { reason: 'tracked-records', offset: 0 })
  model.advance(1000)
  t.equal(model.take(5000), '0-1999#2')
  t.equal(model.take(5000), '')
})

test("a worker's delay overrides the group's backoff, and its default delay applies only without one", async t => {
  const cases = [
    [{}, { defaultDelayMs: 700 }, 700],
    [{ backoffMaxMs: 500 }, { defaultDelayMs: 700 }, 500],
    [{ hasOwnBackoff: true, backoffMs: 5 }, { defaultDelayMs: 700 }, 5],
    [{ hasOwnBackoff: true, backoffMs: 5 }, { delayMs: 24 * HOUR }, 24 * HOUR]
  ] as const
  for (const [rules, delays, pauseMs] of cases) {
    const model = new Model(1, rules, 1)
    model.take(1)
    model.acknowledge(0, 0, RELEASE, 'a', delays)
    model.write()
    model.changeLeader()
    model.advance(pauseMs - 1)
    t.equal(model.take(1), '')
    model.advance(1)
    t.equal(model.take(1), '0-0#2')
  }
})

test('a postponed record keeps its attempts, also in the last one and across leader changes', async t => {
  for (const isOrdered of [false, true]) {
    const model = new Model(1, { deliveryLimit: 2, isOrdered }, 1)
    model.keyOf = () => 'a'
    t.equal(model.take(1), '0-0#1')
    for (const [keepsAttempt, next] of [
      [true, 1],
      [true, 1],
      [false, 2],
      [true, 2]
    ] as const) {
      model.acknowledge(0, 0, RELEASE, 'a', { delayMs: 700, keepsAttempt })
      model.write()
      model.changeLeader()
      model.advance(699)
      t.equal(model.take(1), '')
      model.advance(1)
      t.equal(model.take(1), `0-0#${next}`)
    }
  }
})

test('with two attempts, the records of a crashed member get their last one alone', async t => {
  const model = new Model(10, { deliveryLimit: 2 })
  model.take(10)
  releaseMember(model.window, 'a', model.rules, model.time)
  model.write()
  t.equal(model.take(10), '0-0#2')
})

test('records that fail without a dead letter are counted across leader changes', async t => {
  const model = new Model(20)
  for (let round = 0; round < 2; round++) {
    model.advance(1000)
    model.settle(model.acquire(10), REJECT)
    model.changeLeader()
  }
  t.strictSame(model.window.discards, { count: 20, offset: 19, timeMs: 2000 })
})

test('with order, a last delivery whose end is not stored keeps its key blocked', async t => {
  const model = new Model(2, { isOrdered: true, deliveryLimit: 1 }, 2)
  model.keyOf = () => 'a'
  t.equal(model.take(2), '0-0#1')
  model.advance(HOUR)
  model.write(false)
  t.equal(model.take(2), '')
  model.write()
  t.equal(model.take(2), '1-1#1')
})
