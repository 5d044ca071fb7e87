// The parts of quotas that need no broker: precedence, sharing, throttle times, bounded memory, connection rates.
import assert from 'node:assert/strict'
import * as fc from 'fast-check'
import { test } from 'tap'
import { ConnectionRates, WAITING_MAX } from '../../../broker/quotas/connection-rates.ts'
import { Limits } from '../../../broker/quotas/limits.ts'
import { GENERATION_SIZE, Meters } from '../../../broker/quotas/meters.ts'
import { SampledRate, TokenBucket } from '../../../broker/quotas/rates.ts'
import { RealTurnsClock } from '../../harness/clock.ts'
import { entityOf, type Names } from './fixture.ts'

const WINDOW = { samples: 11, sampleMs: 1000 }
const QUOTA = 'producer_byte_rate'

const levelsOf = (user: string, clientId: string): Names[] => [
  { user, 'client-id': clientId },
  { user, 'client-id': null },
  { user },
  { user: null, 'client-id': clientId },
  { user: null, 'client-id': null },
  { user: null },
  { 'client-id': clientId },
  { 'client-id': null }
]

/** The value of each quota is its position in the list, counted from 1. */
function limitsOf(entities: readonly Names[], quota = QUOTA): Limits {
  return new Limits(
    entities.map((names, index) => ({ entity: entityOf(names), values: new Map([[quota, index + 1]]) }))
  )
}

test('the quota with the highest precedence applies, for any subset of the eight user/client-id levels', async t => {
  const client = { principal: 'User:CN=a:b', clientId: 'shop' }
  for (let subset = 1; subset < 256; subset++) {
    const limits = limitsOf(levelsOf('CN=a:b', 'shop').filter((_, level) => subset & (1 << level)))
    assert.equal(limits.ofClient(QUOTA, client)?.value, 1)
    assert.equal(limits.ofClient('consumer_byte_rate', client), null)
  }
  t.equal(limitsOf([{ user: 'other' }, { user: '<default>' }, { 'client-id': 'other' }]).ofClient(QUOTA, client), null)
  t.equal(limitsOf([{ 'client-id': null }]).ofClient(QUOTA, { ...client, clientId: null })?.value, 1)
})

test("two clients share a quota if and only if they have the same names for the quota's entity types", async () => {
  const name = fc.constantFrom('a', 'a/a', '1:a', '/')
  const client = fc.record({ user: name, 'client-id': name })
  const property = fc.property(client, client, fc.nat(7), (first, second, level) => {
    const entities = [first, second].map(each => levelsOf(each.user, each['client-id'])[level]!)
    const limits = limitsOf(entities)
    const keyOf = (each: typeof first) =>
      limits.ofClient(QUOTA, { principal: `User:${each.user}`, clientId: each['client-id'] })?.sharingKey
    const types = Object.keys(entities[0]!) as ('user' | 'client-id')[]
    return (keyOf(first) === keyOf(second)) === types.every(type => first[type] === second[type])
  })
  await fc.assert(property, { numRuns: 3000 })
})

test('the quota of an IP address applies to every notation of that address, and overrides the default', async t => {
  const limits = limitsOf([{ ip: '0:0:0:0:0:0:0:1' }, { ip: '192.0.2.1' }, { ip: null }], 'connection_creation_rate')
  t.strictSame(
    ['::1', '192.0.2.1', '192.0.2.2'].map(each => limits.ofAddress(each)),
    [1, 2, 3]
  )
  t.equal(limits.hasClientQuotas, false)
})

test("the rate meter allows a burst of ten seconds' quota, and forgets usage after eleven seconds", async t => {
  const rate = new SampledRate(WINDOW)
  rate.add(1000, 0)
  t.equal(rate.throttleMs(100, 0), 0)
  rate.add(250, 0)
  t.equal(rate.throttleMs(1e-9, 0), 2 ** 31 - 1, 'the throttle time fits into its field')
  t.strictSame(
    [0, 500, 10_999, 11_000].map(nowMs => rate.throttleMs(100, nowMs)),
    [2500, 2000, 1501, 0]
  )
})

test('a client that stays within its rate is never throttled', async () => {
  const property = fc.property(fc.array(fc.integer({ min: 1, max: 900 }), { minLength: 100 }), pausesMs => {
    const rate = new SampledRate(WINDOW)
    let nowMs = 0
    return pausesMs.every(pauseMs => {
      nowMs += pauseMs
      rate.add(pauseMs * 0.9, nowMs)
      return rate.throttleMs(1000, nowMs) === 0
    })
  })
  await fc.assert(property)
})

test('a client that sends as soon as each throttle time is over gets about its quota', async () => {
  const property = fc.property(fc.array(fc.integer({ min: 10, max: 1000 }), { minLength: 1 }), sizes => {
    const rate = new SampledRate(WINDOW)
    let sent = 0
    for (let nowMs = 0, count = 0; nowMs < 300_000; count++) {
      const bytes = sizes[count % sizes.length]!
      rate.add(bytes, nowMs)
      sent += bytes
      nowMs += 1 + rate.throttleMs(1000, nowMs)
    }
    assert(sent > 240_000 && sent < 360_000, `${sent} bytes in 300 s`)
  })
  await fc.assert(property)
})

test('a token bucket allows at most its burst size plus its refill rate, and recovers after the throttle', async () => {
  const steps = fc.array(fc.tuple(fc.nat(30_000), fc.nat(500)))
  const property = fc.property(steps, fc.integer({ min: 1, max: 20 }), (operations, perSecond) => {
    const bucket = new TokenBucket(WINDOW)
    let nowMs = 0
    let taken = 0
    for (const [pauseMs, tokens] of operations) {
      nowMs += pauseMs
      bucket.take(tokens, perSecond, nowMs)
      taken += tokens
      const throttleMs = bucket.throttleMs(perSecond, nowMs)
      assert(tokens <= perSecond * (11.001 + throttleMs / 1000))
      nowMs += throttleMs + 1
      assert.equal(bucket.throttleMs(perSecond, nowMs), 0)
      assert(taken <= perSecond * (11 + nowMs / 1000))
    }
  })
  await fc.assert(property)
})

test('with very many client ids, only the rate meters of inactive clients are evicted', async t => {
  const meters = new Meters(() => ({}))
  const long = 'x'.repeat(30_000)
  const inactive = meters.of('inactive')
  const active = meters.of(long)
  for (let id = 0; id < 2 * GENERATION_SIZE; id++) {
    meters.of(`client-${id}`)
    if (id % 1000 === 0) meters.of(long)
  }
  t.equal(meters.of(long), active)
  t.not(meters.of(`${long}y`), active)
  t.not(meters.of('inactive'), inactive)
})

function ratesOf(limits: { address?: number; broker?: number }) {
  const clock = new RealTurnsClock()
  const rates = new ConnectionRates({
    clock,
    window: WINDOW,
    counts: { add: () => {} },
    addressLimit: () => limits.address ?? null,
    brokerLimit: () => limits.broker ?? null,
    listenerLimit: () => null
  })
  const admit = (count: number) => Array.from({ length: count }, () => rates.admit('192.0.2.1', 'CLIENTS'))
  return { clock, rates, admit }
}

test("connections above the broker's connection rate wait in a bounded queue, and are accepted in order", async t => {
  const { clock, rates, admit } = ratesOf({ broker: 1 })
  t.strictSame(admit(10), Array(10).fill(true))
  const waiting = admit(WAITING_MAX)
  t.strictSame(admit(1), [false])
  clock.advance(1000)
  clock.advance(1000)
  t.equal(rates.waiting, WAITING_MAX - 2)
  t.strictSame(await Promise.all(waiting.slice(0, 2)), [true, true])
  for (let second = 2; second < WAITING_MAX; second++) clock.advance(1000)
  t.equal(rates.waiting, 0)
  t.equal(clock.timerCount, 0)
})

test('a waiting connection whose client has left does not use up the connection rate', async t => {
  const { clock, rates, admit } = ratesOf({ broker: 1 })
  await Promise.all(admit(10))
  const waiting = [true, true, false].map(hasLeft => rates.admit('192.0.2.1', 'CLIENTS', () => hasLeft))
  clock.advance(1000)
  t.equal(rates.waiting, 0)
  t.strictSame(await Promise.all(waiting), [false, false, true])
})

test('connections in the reserve are limited by a rate of their own', async t => {
  const { rates, admit } = ratesOf({ broker: 1 })
  for (let count = 0; count < 20; count++) void rates.admit('192.0.2.2', 'CLIENTS', () => false, true)
  t.strictSame([rates.waiting, admit(1)], [10, [true]])
})

test("connections above the per-IP rate are refused, and do not count against the broker's rate", async t => {
  const { clock, rates, admit } = ratesOf({ address: 1, broker: 2 })
  t.strictSame(admit(10), Array(10).fill(true))
  clock.advance(5000)
  const refused = admit(1000)
  t.equal(rates.waiting, WAITING_MAX)
  t.equal(rates.admit('192.0.2.2', 'CLIENTS'), true)
  clock.advance(6000)
  t.strictSame(await Promise.all(refused), Array(1000).fill(false))
  t.strictSame(admit(1), [true], 'refused connections do not count for the address either')
})
