// The pure decisions about gateways and forwarded writes.
import { test } from 'tap'
import {
  isExpired,
  isOvertaken,
  needsNewCheck,
  newWriters,
  noteFirstWrite,
  type Writers
} from '../../../../broker/features/kafkajs/clients/order-rules.ts'
import { Outages } from '../../../../broker/features/kafkajs/clients/outages.ts'
import { WriteQueue } from '../../../../broker/features/kafkajs/forwarding/write-queue.ts'
import { retryLimitMs } from '../../../../broker/features/kafkajs/forwarding/write-rules.ts'
import { rankingOf } from '../../../../broker/features/kafkajs/gateway/choice.ts'
import { type LookupFacts, lookupActionOf } from '../../../../broker/features/kafkajs/gateway/lookup-rules.ts'
import { ErrorCode } from '../../../../protocol/errors.ts'

const STAMP = { brokerId: 1, sentMs: 100, checkedMs: 300, patienceMs: 2000, isAcknowledged: false }
const SHOP = { producer: 'shop', connectedMs: Number.NEGATIVE_INFINITY }

/** Which of four writes of the producer 'shop' through broker 1 are refused for good. */
function overtakenBy(others: Partial<Writers>, sender = SHOP): string[] {
  const writers = { ...newWriters(0), ...others }
  const admissions = {
    recent: isOvertaken(writers, STAMP, sender, 400),
    old: isOvertaken(writers, STAMP, sender, 2100),
    'timed out': isOvertaken(writers, STAMP, sender, 30_100),
    acknowledged: isOvertaken(writers, { ...STAMP, isAcknowledged: true }, sender, 400)
  }
  return Object.entries(admissions).flatMap(([name, isRefused]) => (isRefused ? name : []))
}

test('a forwarded write is refused if a possible successor has written since it was sent', async t => {
  const allButRecent = ['old', 'timed out', 'acknowledged']
  const first = { producer: 'shop', brokerId: 2, atMs: 200 }
  t.strictSame(overtakenBy({ newestKafkajsMs: 200 }), allButRecent)
  t.strictSame(overtakenBy({ newestKafkajsMs: 200 }, { ...SHOP, connectedMs: 200 }), [], 'its own connection')
  t.strictSame(overtakenBy({ newestKafkajsMs: 201 }, { ...SHOP, connectedMs: 200 }), allButRecent)
  t.strictSame(overtakenBy({ newestConnectionMs: 200 }), [], 'another library has followed the leader')
  t.strictSame(overtakenBy({ firstWrites: [first] }), allButRecent)
  t.strictSame(overtakenBy({ formerLeader: { brokerId: 3, untilMs: 200 } }), allButRecent)
  t.strictSame(overtakenBy({ lastWrites: new Map([[2, 200]]) }), ['timed out', 'acknowledged'])
  const firstWrites = [
    { ...first, producer: 'other' },
    { ...first, atMs: 50 },
    { ...first, brokerId: 1 }
  ]
  const ofForwarder = { formerLeader: { brokerId: 1, untilMs: 200 }, lastWrites: new Map([[1, 200]]) }
  t.strictSame(overtakenBy({ firstWrites, ...ofForwarder }), [])

  const crowded = newWriters(0)
  for (let count = 0; count < 1000; count++) noteFirstWrite(crowded, { ...first, producer: `${count}` })
  t.strictSame([crowded.firstWrites.length, overtakenBy(crowded)], [256, allButRecent], 'a forgotten producer counts')
})

test('the forwarder checks its client again if a new writer has come during a delay', async t => {
  const direct = { ...newWriters(0), newestConnectionMs: 350 }
  const forwarded = { ...newWriters(0), firstWrites: [{ producer: 'shop', brokerId: 1, atMs: 350 }] }
  const checksAt = (nowMs: number) => [direct, forwarded, newWriters(0)].map(each => needsNewCheck(each, STAMP, nowMs))
  t.strictSame(checksAt(400), [false, false, false])
  t.strictSame(checksAt(401), [true, true, false])
})

test('a stamp expires after 2 s, and with the process whose clock it has', async t => {
  t.strictSame(
    [299, 300, 2300, 2301].map(nowMs => isExpired(STAMP, nowMs)),
    [true, false, false, true]
  )
})

test('a request that arrives soon after an outage may be as old as that', async t => {
  const outages = new Outages()
  outages.add(1000, 5000)
  outages.add(6000, 6400)
  t.strictSame(
    [900, 6500, 9000, 9001].map(arrivedMs => outages.sentMs({}, arrivedMs, arrivedMs)),
    [900, 1000, 1000, 9001]
  )
  const connection = {}
  t.strictSame(
    [6500, 6600, 6700].map(arrivedMs => outages.sentMs(connection, arrivedMs, arrivedMs)),
    [1000, 1000, 6700],
    'unless its connection has caught up'
  )
})

test('a write waits for more in-sync replicas only if one is running', async t => {
  const batch = {
    errorCode: ErrorCode.NOT_ENOUGH_REPLICAS,
    isTransactional: false,
    isTopicKnown: true,
    hasSuccessor: false
  }
  t.strictSame(
    [true, false].map(hasSpareReplica => retryLimitMs({ ...batch, hasSpareReplica })),
    [2000, 0]
  )
})

test('several batches are in flight only to a leader that has accepted one', async t => {
  const queue = new WriteQueue<string>()
  const take = (epoch: number) => queue.take(epoch, batch => batch === 'alone')
  for (const batch of ['a', 'b', 'c']) queue.add(batch)
  t.strictSame([take(7), take(7)], [['a'], []])
  queue.succeeded('a', 7)
  t.strictSame(take(7), ['b', 'c'])
  queue.add('d')
  t.strictSame(take(8), [], 'a new leader waits for the results of the former one')
  queue.failed('b', true)
  t.strictSame(take(7), [], 'a retry waits for the later batches, which may be refused too')
  queue.failed('c', true)
  t.strictSame(take(8), ['b'])
  queue.succeeded('b', 8)
  for (const batch of ['alone', 'e']) queue.add(batch)
  t.strictSame(take(8), ['c', 'd'])
  for (const batch of ['c', 'd']) queue.succeeded(batch, 8)
  t.strictSame([take(8), take(8)], [['alone'], []])
})

test('no batch overtakes one that is held back, although an earlier one succeeds', async t => {
  const queue = new WriteQueue<string>()
  const take = (batch: string) => {
    queue.add(batch)
    return queue.take(7, () => false)
  }
  take('first')
  queue.succeeded('first', 7)
  t.strictSame([take('a'), take('b')], [['a'], ['b']])
  queue.holdBack()
  queue.succeeded('a', 7)
  t.strictSame(take('c'), [])
})

test('names spread evenly, and only those of an absent or impaired broker move', async t => {
  const names = Array.from({ length: 3000 }, (_, at) => ({
    clientHost: `10.0.${at >> 8}.${at & 255}`,
    clientId: 'shop'
  }))
  const gatewaysAmong = (brokerIds: number[], impaired = 0) => {
    const candidates = brokerIds.map(brokerId => ({ brokerId, isImpaired: brokerId === impaired }))
    return names.map(name => rankingOf(name, candidates)[0])
  }
  const usual = gatewaysAmong([1, 2, 3])
  const shares = [1, 2, 3].map(id => Math.round((10 * usual.filter(each => each === id).length) / names.length))
  t.strictSame(shares, [3, 3, 3])
  const without = gatewaysAmong([3, 1])
  t.strictSame(new Set(usual.filter((each, at) => each !== without[at])), new Set([2]))
  t.strictSame(gatewaysAmong([1, 2, 3], 2), without)
  t.strictSame(new Set(gatewaysAmong([2], 2)), new Set([2]))
})

test("a look for the coordinator shows a reader only if it cannot be a producer's", async t => {
  const nothing = {
    isOtherLibrary: false,
    mayHaveAdmin: false,
    hasStartingClient: false,
    commitsInTransaction: false,
    hasMembers: false
  }
  const starting = { ...nothing, hasStartingClient: true }
  const seed = { hasGateway: true, hasRetries: true, here: starting, elsewhere: [nothing] }
  const fresh = { ...seed, hasGateway: false, here: nothing, elsewhere: [starting] }
  const actionOf = (facts: LookupFacts, more: Partial<LookupFacts> = {}) => lookupActionOf({ ...facts, ...more })
  const withMembers = [{ ...nothing, hasMembers: true }]
  t.equal(actionOf(seed), 'answer-reader')
  t.equal(actionOf(seed, { elsewhere: withMembers }), 'refresh-reader')
  t.equal(actionOf(seed, { elsewhere: withMembers, hasRetries: false }), 'answer-reader')
  t.equal(actionOf(seed, { elsewhere: [{ ...nothing, commitsInTransaction: true }] }), 'answer')
  t.equal(actionOf(seed, { elsewhere: [null] }), 'answer')
  t.equal(actionOf(fresh), 'close')
  t.equal(actionOf(fresh, { elsewhere: [{ ...starting, mayHaveAdmin: true }] }), 'refuse')
  t.equal(actionOf(fresh, { here: starting }), 'answer-reader')
  t.equal(actionOf(fresh, { here: starting, elsewhere: withMembers }), 'refresh-reader')
  t.equal(actionOf(fresh, { elsewhere: [nothing] }), 'answer-reader')
})
