// The pure decisions about forwarded writes.
import { test } from 'tap'
import {
  admissionOf,
  isExpired,
  newWriters,
  noteFirstWrite,
  type Writers
} from '../../../../broker/features/kafkajs/clients/order-rules.ts'
import { Outages } from '../../../../broker/features/kafkajs/clients/outages.ts'
import { retryLimitMs } from '../../../../broker/features/kafkajs/forwarding/write-rules.ts'
import { ErrorCode } from '../../../../protocol/errors.ts'

const STAMP = { brokerId: 1, sentMs: 100, checkedMs: 300, patienceMs: 2000, isAcknowledged: false }
const SHOP = { producer: 'shop', connectedMs: Number.NEGATIVE_INFINITY }

/** Which of four writes of the producer 'shop' through broker 1 are refused for good. */
function overtakenBy(others: Partial<Writers>, sender = SHOP): string[] {
  const writers = { ...newWriters(0), ...others }
  const admissions = {
    recent: admissionOf(writers, STAMP, sender, 400),
    old: admissionOf(writers, STAMP, sender, 2100),
    'timed out': admissionOf(writers, STAMP, sender, 30_100),
    acknowledged: admissionOf(writers, { ...STAMP, isAcknowledged: true }, sender, 400)
  }
  return Object.entries(admissions).flatMap(([name, admission]) => (admission === 'overtaken' ? name : []))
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

test('the forwarder checks its client again after a new writer or a delay', async t => {
  t.equal(admissionOf({ ...newWriters(0), newestConnectionMs: 350 }, STAMP, SHOP, 400), 'check-again')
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
    [900, 6500, 9000, 9001].map(arrivedMs => outages.sentMs(arrivedMs)),
    [900, 1000, 1000, 9001]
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
