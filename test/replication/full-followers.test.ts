// While the disk of a follower is full, the follower asks for zero bytes in its fetches.
import { test } from 'tap'
import { hasTooFewWritableReplicas, type Input, isUnderMinIsr, step } from '../../replication/leader.ts'
import { advance, fetched, leaderOf, propose } from './leader-fixture.ts'

test('a follower with a full disk leaves the ISR at once, and rejoins when it can store records again', async t => {
  const leader = leaderOf([1, 2, 3], { min: 2 })
  step(leader, { kind: 'synced', syncedEndOffset: 5 })
  step(leader, fetched(3, 5))
  const full = { ...fetched(2, 3), takesRecords: false } as Input
  t.strictSame(step(leader, full), [propose([1, 3]), advance(3)])
  t.strictSame(step(leader, { kind: 'isr-decided', isr: [1, 3], partitionEpoch: 8, nowMs: 2 }), [advance(5)])
  t.strictSame(
    step(leader, { ...full, from: 5 } as Input),
    [],
    'the follower does not join while its disk is full, even at the end of the log'
  )
  t.notOk(hasTooFewWritableReplicas(leader))
  step(leader, { kind: 'synced', syncedEndOffset: 6 })
  t.strictSame(step(leader, fetched(3, 6)), [advance(6)])
  t.strictSame(step(leader, fetched(2, 6)), [propose([1, 3, 2], 8)])
})

test('a follower with a full disk stays in the ISR to meet min.insync.replicas, and producers get errors', async t => {
  const leader = leaderOf([1, 2], { min: 2 })
  step(leader, { kind: 'synced', syncedEndOffset: 5 })
  t.strictSame(
    step(leader, { ...fetched(2, 5), takesRecords: false } as Input),
    [advance(5)],
    'its synced records count for the high watermark'
  )
  t.ok(hasTooFewWritableReplicas(leader))
  t.notOk(isUnderMinIsr(leader))
  step(leader, fetched(2, 5))
  t.notOk(hasTooFewWritableReplicas(leader))
})
