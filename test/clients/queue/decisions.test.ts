// The parts of queue() that perform no I/O.
import * as fc from 'fast-check'
import { test } from 'tap'
import { retryDelay } from '../../../clients/cluster/retry-delay.ts'
import { acquiredIn } from '../../../clients/queue/acquired.ts'
import { recordsOf } from '../../../clients/queue/adding/new-job.ts'
import { type LeaderState, LONG_POLL_MS, leadersWithSurplus, planFetches } from '../../../clients/queue/fetch-plan.ts'
import { HeldLocks, RETRY_MS } from '../../../clients/queue/held-locks.ts'
import type { NewJob } from '../../../clients/queue/job.ts'
import { LastingFailures } from '../../../clients/queue/lasting-failures.ts'
import { Lock } from '../../../clients/queue/lock.ts'
import { checkArguments } from '../../../clients/queue/options.ts'
import { rulesFrom } from '../../../clients/queue/rules.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { shows } from '../../harness/shows.ts'

const IDLE: LeaderState = {
  pipelines: false,
  requested: 0,
  longPoll: null,
  isBusy: false,
  isSilent: false,
  hasLocks: false,
  hasNews: false,
  emptyFetches: 1,
  fetchDueMs: 0
}
const PIPELINING: LeaderState = { ...IDLE, pipelines: true }
const WRONG_STATE = { errorCode: ErrorCode.INVALID_RECORD_STATE, errorMessage: null }

function hold(held: HeldLocks, offset: number, rules = rulesFrom([])): Lock {
  const lock = new Lock(
    { topic: 'orders', topicId: 'id', partition: 0 },
    { firstOffset: offset, lastOffset: offset },
    { rules, backoff: undefined, nowMs: () => 0, onSettled: () => {} }
  )
  lock.extend(0, 30_000)
  held.add(lock)
  return lock
}

const dueOffsets = (held: HeldLocks, nowMs: number) =>
  held.due(nowMs)?.partitions[0]?.locks.map(each => each.range.firstOffset)

const planOf = (leaders: readonly LeaderState[], wanted: number): string[] =>
  planFetches(leaders, wanted, 5).map(each => `${leaders.indexOf(each.leader)}: ${each.maxRecords} ${each.maxWaitMs}`)

test('whichever leader responds first, its records can start beside those that cannot be withdrawn', async t => {
  const leader = fc
    .record({
      pipelines: fc.boolean(),
      requested: fc.nat(2),
      longPoll: fc.option(fc.nat(2)),
      isSilent: fc.boolean(),
      hasLocks: fc.boolean(),
      hasNews: fc.boolean(),
      emptyFetches: fc.nat(3),
      fetchDueMs: fc.nat(3)
    })
    .map(each => ({ ...each, isBusy: each.requested > 0 && (!each.pipelines || each.longPoll === null) }))
  const firmOf = (leaders: readonly LeaderState[]): number =>
    leaders.reduce((sum, each) => sum + (each.pipelines ? 0 : each.requested), 0)
  const property = fc.property(fc.array(leader, { maxLength: 4 }), fc.nat(10), (leaders, wanted) => {
    fc.pre(firmOf(leaders) <= wanted)
    const planned = planFetches(leaders, wanted, 2)
    for (const each of planned) each.leader.requested += each.maxRecords
    for (const each of leadersWithSurplus(leaders, wanted)) each.requested = 0
    const delaysAcknowledgement = planned.some(to => !to.leader.pipelines && to.leader.hasLocks && to.maxWaitMs > 0)
    const fits = leaders.every(each => firmOf(leaders) + (each.pipelines ? each.requested : 0) <= wanted)
    return fits && !delaysAcknowledgement
  })
  await t.resolves(fc.assert(property, { seed: 1, numRuns: 1000 }))
})

test('one free place is enough for a long poll at each leader that pipelines', async t => {
  t.strictSame(planOf([{ ...PIPELINING }, { ...PIPELINING, hasLocks: true }], 1), ['0: 1 500', '1: 1 500'])
  const waiting = { ...PIPELINING, requested: 1, longPoll: 1 }
  t.strictSame(planOf([waiting], 3), [])
  t.strictSame(planOf([{ ...waiting, hasNews: true }], 3), ['0: 2 500'])
  t.strictSame(planOf([{ ...PIPELINING, longPoll: 0 }], 3), ['0: 3 500'])
})

test('leaders with a backlog take turns, so no job is surplus, and one that hangs loses its places', async t => {
  const backlog = { ...PIPELINING, emptyFetches: 0 }
  t.strictSame(planOf([{ ...backlog, fetchDueMs: 1 }, backlog, PIPELINING], 1), ['1: 1 0', '2: 0 500'])
  const asked = { ...backlog, requested: 1, isBusy: true }
  t.strictSame(planOf([asked, backlog], 1), [])
  t.strictSame(planOf([{ ...asked, isSilent: true }, backlog], 1), ['1: 1 0'])
})

test('other leaders get long polls if the concurrency allows, and are otherwise polled in turn', async t => {
  const leaders = [{ ...IDLE, fetchDueMs: 2 }, IDLE]
  t.strictSame(
    planFetches(leaders, 4, 5).map(each => [each.maxRecords, each.maxWaitMs]),
    [
      [2, LONG_POLL_MS],
      [2, LONG_POLL_MS]
    ]
  )
  t.strictSame(planFetches(leaders, 1, 5), [{ leader: IDLE, maxRecords: 1, maxWaitMs: 0 }])
})

test('markers and compacted offsets count as gaps; the records of a damaged batch count as unreadable', async t => {
  const batch = (baseOffset: number, deltas: number[], control = false): Buffer =>
    buildBatch({
      baseOffset,
      control,
      records: deltas.map(offsetDelta => ({ offsetDelta, timestamp: 0, key: null, value: null }))
    })
  const damaged = batch(7, [0, 1])
  damaged[damaged.length - 1] = 9
  const ranges = [
    { firstOffset: 1, lastOffset: 3, deliveryCount: 1 },
    { firstOffset: 5, lastOffset: 9, deliveryCount: 2 }
  ]
  const parts = acquiredIn(Buffer.concat([batch(0, [0, 1, 4, 5]), batch(6, [0], true), damaged]), ranges)
  t.strictSame(
    parts.map(each => `${each.kind} ${each.firstOffset}-${each.lastOffset}`),
    ['record 1-1', 'gap 2-3', 'record 5-5', 'gap 6-6', 'unreadable 7-8', 'gap 9-9']
  )
  shows(t, parts[2], { deliveryCount: 2 })
})

test('a lost lock does not fail the other acknowledgements in the same request', async t => {
  const held = new HeldLocks()
  const kept = hold(held, 5)
  const lost = hold(held, 2)
  for (const lock of held.all) lock.settle('accept')
  t.strictSame(dueOffsets(held, 0), [2, 5])
  held.refused([lost, kept], false, WRONG_STATE, 0)
  t.strictSame(dueOffsets(held, 0), [2])
  held.refused([lost], false, WRONG_STATE, 0)
  t.strictSame(dueOffsets(held, 0), [5])
  held.confirm([kept])
  t.strictSame([await kept.ended, (await lost.ended)?.code], [null, 'ERR_LOCK_LOST'])
})

test('a released record can arrive again, and its lock can end, before the release is confirmed', async t => {
  const held = new HeldLocks()
  const released = hold(held, 0)
  released.settle('release')
  held.sent(held.due(0)!, 50_000)
  held.expire(40_000)
  const again = hold(held, 0)
  t.equal(held.due(0), null)
  held.confirm([released])
  t.strictSame([await released.ended, again.isOpen, held.size], [null, true, 1])
})

test('an acknowledgement that the broker could not store is retried, unless the leader has changed', async t => {
  const held = new HeldLocks()
  hold(held, 0).settle('accept')
  held.sent(held.due(0)!, 50_000)
  held.refused(held.all, false, { errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE, errorMessage: null }, 0)
  t.strictSame([dueOffsets(held, 0), dueOffsets(held, RETRY_MS)], [undefined, [0]])
  held.refused(held.all, false, { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER, errorMessage: null }, 0)
  t.equal(held.size, 0)
})

test('if a renewal is refused, the worker keeps the lock until it expires or the record is redelivered', async t => {
  const held = new HeldLocks()
  const first = hold(held, 0)
  shows(t, held.due(10_000), { isRenewal: true })
  held.refused([first], true, WRONG_STATE, 10_000)
  held.expire(29_999)
  t.strictSame([first.isOpen, held.due(29_999)], [true, null])
  const second = hold(held, 0)
  t.notOk(first.isOpen)
  held.expire(30_000)
  t.notOk(second.isOpen)
})

test('the backoff grows from a second to minutes, with jitter and a maximum', async t => {
  const delays = (random: number) => [1, 2, 3, 4, 5, 999].map(count => retryDelay(undefined, count, random).ms / 1000)
  t.strictSame(delays(0), [1, 6, 36, 216, 900, 900])
  t.strictSame(delays(1), [1.2, 7.2, 43.2, 259.2, 900, 900])
  t.strictSame(retryDelay({ firstMs: 0 }, 999, 1), { ms: 0, isDefault: false })
})

test('if the leader cannot delay a release, the lock is renewed until the delay ends or obstructs other jobs', async t => {
  const held = new HeldLocks()
  const ownBackoff = rulesFrom([{ name: 'moldau.share.retry.backoff.ms', value: '0', isSetHere: true }])
  hold(held, 0).settle('release', '', { ms: 5000, isDefault: true })
  hold(held, 1).settle('release', '', { ms: 5000, isDefault: false })
  hold(held, 2, ownBackoff).settle('release', '', { ms: 5000, isDefault: true })
  const sentAt = (nowMs: number): string => {
    held.endPostponements(nowMs)
    return held.all.map(each => each.acknowledgement).join()
  }
  t.equal(sentAt(4999), 'renew,renew,release')
  const far = hold(held, 1500)
  far.settle('accept')
  held.confirm([far])
  t.equal(sentAt(4999), 'release,renew,release')
  t.equal(sentAt(5000), 'release,release,release')
})

test('a job that cannot be added as given is refused', async t => {
  const cases: [object, RegExp][] = [
    [{ value: {} }, /JSON.stringify/],
    [{ delay: 5 }, /no option 'delay'/],
    [{ delayMs: Number.NaN }, /milliseconds/],
    [{ at: new Date('soon') }, /a Date/],
    [{ at: 1_800_000_000 }, /milliseconds since 1970/],
    [{ at: new Date(), delayMs: 1 }, /not both/],
    [{ key: 7 }, /a string or bytes/],
    [{ topic: undefined }, /one of the queue's topics: a, b/]
  ]
  for (const [job, message] of cases)
    t.throws(() => recordsOf([{ value: '', topic: 'a', ...job } as NewJob], ['a', 'b'], Date.now), {
      code: 'ERR_USAGE',
      message
    })
})

test('a worker reports a continuing failure once per outage', async t => {
  const failures = new LastingFailures()
  t.strictSame(
    [0, 1000, 3000, 4000, 60_000, 63_000].filter(nowMs => failures.add('down', nowMs)),
    [3000, 63_000]
  )
})

test('queue() refuses invalid arguments with a message that says how to fix them', async t => {
  t.throws(() => checkArguments([], { group: 'g' }), /must be a topic or a list of topics/)
  const cases: [unknown, RegExp][] = [
    ['billing', /the second argument must be an object/],
    [{ groupId: 'g' }, /no option 'groupId'; use 'group'/],
    [{ group: 'g', concurency: 2 }, /the options are group, bootstrap, brokers/],
    [{ group: 'g', concurrency: '4' }, /a whole number from 1 to 10000, but it is '4'/],
    [{ group: 'g', attempts: 0 }, /from 1 to 32767/],
    [{ group: 'g', attempts: 32_768 }, /from 1 to 32767/],
    [{ brokers: ['a:1'], bootstrap: 'a:1' }, /either 'brokers' or 'bootstrap'/],
    [{ brokers: ['a:1'], properties: { 'bootstrap.servers': 'a:1' } }, /either 'brokers' or bootstrap.servers in/],
    [{ ssl: true, properties: { 'sasl.mechanism': 'PLAIN' } }, /either 'ssl' or sasl.mechanism in 'properties'/],
    [
      { sasl: { mechanism: 'plain' }, properties: { 'security.protocol': 'SSL' } },
      /either 'sasl' or security.protocol/
    ],
    [{ sasl: 'bob:secret' }, /username, password }$/],
    [{ group: 'g', order: true }, /must be 'key'/],
    [{ group: 'g', backoff: { delay: 5 } }, /the options are firstMs, factor, maxMs/],
    [{ group: 'g', jobTimeoutMs: 0 }, /a positive number/],
    [{ group: 'g', from: 'earliest' }, /'start' or 'end'/],
    [{ group: 'g', signal: new AbortController() }, /an AbortSignal/],
    [{ group: 'g', properties: 'password=secret' }, /numbers or booleans$/]
  ]
  for (const [options, message] of cases)
    t.throws(() => checkArguments('orders', options), { code: 'ERR_USAGE', message })
})
