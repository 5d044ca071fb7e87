// The in-sync-replica protocol of one partition. First there are examples. Then followers, controller and network act
// at random, and after every step the test checks: every broker that may become the leader has all committed records;
// the high watermark never decreases; nothing is committed below min.insync.replicas.
import assert from 'node:assert/strict'
import * as fc from 'fast-check'
import { test } from 'tap'
import {
  effectiveMinIsr,
  type Input,
  isStaleBrokerEpoch,
  isUnderMinIsr,
  type Leader,
  lowWatermark,
  step
} from '../../replication/leader.ts'
import { advance, fetched, LAG_MS, leaderOf, propose } from './leader-fixture.ts'

test('a leader without followers commits the records that it has synced', async t => {
  const leader = leaderOf([1])
  t.strictSame(step(leader, { kind: 'appended', logEndOffset: 5 }), [])
  t.strictSame(step(leader, { kind: 'synced', syncedEndOffset: 3 }), [advance(3)])
  t.strictSame(step(leader, { kind: 'synced', syncedEndOffset: 3 }), [], 'the high watermark advances once')
  t.strictSame(step(leader, { kind: 'synced', syncedEndOffset: 5 }), [advance(5)])
  t.strictSame(step(leader, { kind: 'ticked', nowMs: 1e9 }), [], 'the leader stays in the in-sync set')
  t.equal(effectiveMinIsr(leader), 1)
})

test('a follower that is always syncing stays in sync, unless it is also behind in what it receives', async t => {
  for (const [unsent, stays] of [
    [1, true],
    [3, false]
  ] as const) {
    const leader = leaderOf([1, 2])
    for (let end = 10; end < 100; end++) {
      const nowMs = (end * LAG_MS) / 30
      step(leader, { kind: 'synced', syncedEndOffset: end })
      step(leader, { ...fetched(2, end - 5), sentEndOffset: end - unsent, nowMs } as Input)
      step(leader, { kind: 'ticked', nowMs })
    }
    t.equal(leader.proposal === null, stays)
  }
})

test('min.insync.replicas is capped at the replication factor', async t => {
  const leader = leaderOf([1], { min: 3 })
  t.equal(effectiveMinIsr(leader), 1)
  t.notOk(isUnderMinIsr(leader))
  t.strictSame(step(leader, { kind: 'synced', syncedEndOffset: 1 }), [advance(1)])
})

test('a new leader starts with the stored high watermark, capped at its log end offset', async t => {
  t.equal(leaderOf([1], { highWatermark: 9, end: 4 }).highWatermark, 4)
  t.equal(leaderOf([1], { highWatermark: 2, end: 4 }).highWatermark, 2)
  const leader = leaderOf([1], { highWatermark: 2, end: 4 })
  t.strictSame(
    step(leader, { kind: 'synced', syncedEndOffset: 4 }),
    [advance(4)],
    'the high watermark advances with the first step'
  )
})

test('a record is committed once every in-sync follower has fetched from a higher offset', async t => {
  const leader = leaderOf([1, 2, 3])
  step(leader, { kind: 'appended', logEndOffset: 5 })
  step(leader, { kind: 'synced', syncedEndOffset: 5 })
  t.strictSame(step(leader, fetched(2, 5)), [])
  t.strictSame(step(leader, fetched(3, 4)), [advance(4)])
  t.strictSame(step(leader, fetched(3, 5)), [advance(5)])
})

test("the high watermark never exceeds the leader's synced offset, even if followers have fetched more", async t => {
  const leader = leaderOf([1, 2])
  step(leader, { kind: 'appended', logEndOffset: 5 })
  t.strictSame(step(leader, fetched(2, 5)), [])
  t.strictSame(step(leader, { kind: 'synced', syncedEndOffset: 5 }), [advance(5)])
})

test('the high watermark waits for a silent follower until that follower is removed from the ISR', async t => {
  const leader = leaderOf([1, 2, 3])
  step(leader, { kind: 'synced', syncedEndOffset: 5 })
  step(leader, fetched(2, 5, 50))
  t.strictSame(step(leader, { kind: 'ticked', nowMs: LAG_MS }), [], 'not before the lag time has passed')
  t.strictSame(step(leader, { kind: 'ticked', nowMs: LAG_MS + 1 }), [propose([1, 2])])
  t.strictSame(step(leader, { kind: 'ticked', nowMs: LAG_MS + 9 }), [], 'one proposal at a time')
  t.strictSame(step(leader, { kind: 'isr-decided', isr: [1, 2], partitionEpoch: 8, nowMs: 200 }), [advance(5)])
})

test('a follower that is only one fetch behind the leader stays in sync', async t => {
  const leader = leaderOf([1, 2])
  step(leader, { kind: 'synced', syncedEndOffset: 10 })
  step(leader, fetched(2, 0, 10))
  step(leader, { kind: 'synced', syncedEndOffset: 20 })
  step(leader, fetched(2, 10, 105))
  t.strictSame(
    step(leader, { kind: 'ticked', nowMs: 110 }),
    [],
    'the follower had caught up at the time of its earlier fetch'
  )
  t.strictSame(step(leader, { kind: 'ticked', nowMs: 111 }), [propose([1])])
})

test('a follower that reaches the high watermark is added to the ISR under its registered broker epoch', async t => {
  const leader = leaderOf([1, 2], { isr: [1] })
  step(leader, { kind: 'synced', syncedEndOffset: 5 })
  t.strictSame(
    step(leader, { ...fetched(2, 5), brokerEpoch: 11 } as Input),
    [],
    'the fetch belongs to an earlier registration of broker 2'
  )
  t.strictSame(step(leader, fetched(2, 4)), [], 'the follower is below the high watermark')
  t.strictSame(step(leader, fetched(2, 5)), [propose([1, 2])])
  step(leader, { kind: 'synced', syncedEndOffset: 6 })
  t.equal(leader.highWatermark, 5, 'an open proposal counts as accepted')
  step(leader, { kind: 'isr-refused', proposedAt: 7, nowMs: 2 })
  t.equal(leader.highWatermark, 5, 'after a refusal the caught-up follower still holds the high watermark back')
  step(leader, { kind: 'brokers-changed', eligible: new Map([[1, 11]]), nowMs: 2 })
  t.equal(leader.highWatermark, 6, 'a fenced follower does not hold the high watermark back')
})

test('a follower joins the in-sync set only when it has all records of earlier leader epochs', async t => {
  const leader = leaderOf([1, 2], { isr: [1], end: 8, highWatermark: 3, min: 2 })
  t.strictSame(step(leader, fetched(2, 5)), [])
  t.strictSame(step(leader, fetched(2, 8)), [propose([1, 2])])
})

test('below min.insync.replicas the high watermark does not advance', async t => {
  const leader = leaderOf([1, 2, 3], { isr: [1], min: 2 })
  t.ok(isUnderMinIsr(leader))
  t.strictSame(step(leader, { kind: 'synced', syncedEndOffset: 5 }), [])
  t.strictSame(step(leader, { kind: 'configured', minInsyncReplicas: 1, replicaLagTimeMaxMs: LAG_MS }), [advance(5)])
})

test("the leader ignores an AlterPartition response that is older than the leader's metadata", async t => {
  const leader = leaderOf([1, 2])
  step(leader, { kind: 'isr-decided', isr: [1], partitionEpoch: 9, nowMs: 1 })
  step(leader, { kind: 'isr-decided', isr: [1, 2], partitionEpoch: 8, nowMs: 2 })
  t.strictSame([...leader.isr], [1])
})

test('after a reassignment the leader counts only the fetches of the new replicas', async t => {
  const leader = leaderOf([1, 2])
  step(leader, { kind: 'synced', syncedEndOffset: 5 })
  step(leader, fetched(2, 5))
  t.strictSame(step(leader, { kind: 'isr-decided', isr: [1], replicas: [1, 3], partitionEpoch: 8, nowMs: 2 }), [])
  t.strictSame([...leader.followers.keys()], [3])
  t.strictSame(step(leader, fetched(2, 5)), [], 'fetches of a broker without a replica have no effect')
})

test('the response to an older AlterPartition request does not complete a newer request in flight', async t => {
  const leader = leaderOf([1, 2, 3], { isr: [1], end: 5, highWatermark: 5 })
  t.strictSame(step(leader, fetched(2, 5)), [propose([1, 2])])
  // The metadata shows that the controller has accepted the first proposal. The leader then sends a second proposal.
  step(leader, { kind: 'isr-decided', isr: [1, 2], partitionEpoch: 8, nowMs: 2 })
  t.strictSame(step(leader, fetched(3, 5, 2)), [propose([1, 2, 3], 8)])
  step(leader, {
    kind: 'isr-answered',
    proposedAt: 7,
    isr: [1, 2],
    partitionEpoch: 8,
    isRecovering: false,
    nowMs: 3
  })
  t.ok(leader.proposal, 'the newer proposal is still open')
  step(leader, { kind: 'isr-refused', proposedAt: 7, nowMs: 3 })
  t.ok(leader.proposal)
  step(leader, { kind: 'isr-refused', proposedAt: 8, nowMs: 3 })
  t.notOk(leader.proposal)
  t.strictSame(step(leader, fetched(3, 5, 50)), [], 'no new proposal right after a refusal')
  t.strictSame(step(leader, fetched(3, 5, 200)), [propose([1, 2, 3], 8)])
  // If the controller had nothing to change, its response contains the old partition epoch. The leader still treats the
  // proposal as completed.
  step(leader, {
    kind: 'isr-answered',
    proposedAt: 8,
    isr: [1, 2, 3],
    partitionEpoch: 8,
    isRecovering: false,
    nowMs: 201
  })
  t.notOk(leader.proposal)
})

test("the leader ignores a follower's fetches that have a stale broker epoch (KIP-903)", async t => {
  const leader = leaderOf([1, 2], { isr: [1] })
  step(leader, { kind: 'synced', syncedEndOffset: 5 })
  t.ok(isStaleBrokerEpoch(leader, 2, 11), 'the registered epoch is 12')
  step(leader, { ...fetched(2, 5), brokerEpoch: 11 } as Input)
  t.equal(leader.followers.get(2)?.logEndOffset, -1)
  step(leader, { ...fetched(2, 4), brokerEpoch: 13 } as Input)
  t.ok(isStaleBrokerEpoch(leader, 2, 12), 'the fetch with epoch 13 counts before the metadata contains it')
  t.notOk(isStaleBrokerEpoch(leader, 2, 13))
  t.notOk(isStaleBrokerEpoch(leader, 2, -1))
  t.equal(leader.proposal, null, 'a follower does not join before the metadata contains its registration')
})

test('a leader chosen by an unclean election reports at once that it has recovered', async t => {
  const leader = leaderOf([1, 2], { isr: [1], end: 3 })
  leader.isRecovering = true
  t.strictSame(step(leader, { kind: 'synced', syncedEndOffset: 3 })[0], propose([1]))
  t.strictSame(step(leader, fetched(2, 3)), [], 'one proposal at a time')
  step(leader, {
    kind: 'isr-answered',
    proposedAt: 7,
    isr: [1],
    partitionEpoch: 8,
    isRecovering: false,
    nowMs: 3
  })
  t.strictSame(step(leader, fetched(2, 3, 4)), [propose([1, 2], 8)])
})

test('the leader shrinks its in-sync set only when the change arrives in the metadata', async t => {
  const leader = leaderOf([1, 2], { end: 3 })
  step(leader, { kind: 'synced', syncedEndOffset: 3 })
  t.strictSame(step(leader, { kind: 'ticked', nowMs: 100_000 }), [propose([1])])
  const answer = { isr: [1], partitionEpoch: 8, isRecovering: false, nowMs: 100_001 }
  t.strictSame(
    step(leader, { kind: 'isr-answered', proposedAt: 7, ...answer }),
    [],
    'the response alone commits nothing'
  )
  t.strictSame(step(leader, { kind: 'ticked', nowMs: 100_002 }), [], 'the same proposal is not repeated')
  const decided = { kind: 'isr-decided', isr: [1], partitionEpoch: 8, nowMs: 100_003 } as const
  t.strictSame(step(leader, decided), [{ kind: 'advance-high-watermark', to: 3 }])
})

test('the high watermark does not wait for a follower that has restarted and lost its records', async t => {
  for (const isNewLeadership of [false, true]) {
    const leader = leaderOf([1, 2], { end: 5 })
    step(leader, { kind: 'synced', syncedEndOffset: 5 })
    if (!isNewLeadership) t.strictSame(step(leader, fetched(2, 5)), [advance(5)])
    const eligible = new Map([
      [1, 11],
      [2, 20]
    ])
    step(leader, { kind: 'isr-decided', isr: [1], partitionEpoch: 8, nowMs: 2 })
    step(leader, { kind: 'brokers-changed', eligible, nowMs: 2 })
    step(leader, { ...fetched(2, 0, 3), brokerEpoch: 20 } as Input)
    t.strictSame(
      step(leader, { kind: 'synced', syncedEndOffset: 6 }),
      [advance(6)],
      'the follower has lost its records and does not hold the high watermark back'
    )
    step(leader, { ...fetched(2, 6, 4), brokerEpoch: 20 } as Input)
    t.ok(leader.proposal, 'the follower joins when it has caught up')
  }
})

test('the high watermark waits for a caught-up follower outside the ISR, unless that follower restarts', async t => {
  const eligible = new Map([[2, 20]])
  const returns = [
    { from: 3, brokerEpoch: 20 },
    { from: 3, brokerEpoch: 12 },
    { from: 5, brokerEpoch: 20 }
  ]
  for (const back of returns) {
    const leader = leaderOf([1, 2], { isr: [1], end: 5 })
    step(leader, { kind: 'synced', syncedEndOffset: 5 })
    step(leader, { kind: 'isr-refused', proposedAt: 7, nowMs: 1 })
    t.strictSame(step(leader, fetched(2, 5, 2)), [])
    t.strictSame(
      step(leader, { kind: 'synced', syncedEndOffset: 6 }),
      [],
      'a caught-up follower holds the high watermark back'
    )
    if (back.brokerEpoch === 20) step(leader, { kind: 'brokers-changed', eligible, nowMs: 3 })
    step(leader, { ...fetched(2, 0, 3), ...back } as Input)
    t.equal(leader.highWatermark, 6, JSON.stringify(back))
    t.strictSame(step(leader, { kind: 'synced', syncedEndOffset: 7 }), [advance(7)])
    step(leader, { ...fetched(2, 7, 4), ...back, from: 7 } as Input)
    t.strictSame(
      step(leader, { kind: 'synced', syncedEndOffset: 8 }),
      [],
      'after it has caught up again it holds the high watermark back'
    )
  }
})

test('the low watermark does not advance beyond the log start offset of a follower', async t => {
  const leader = leaderOf([1, 2])
  step(leader, { kind: 'synced', syncedEndOffset: 5 })
  step(leader, fetched(2, 5))
  step(leader, { kind: 'start-offset', logStartOffset: 4 })
  t.equal(lowWatermark(leader), 0, 'the follower still has the older records')
  step(leader, { ...fetched(2, 5), logStartOffset: 4 } as Input)
  t.equal(lowWatermark(leader), 4)
})

/** A leader and a simulated controller. The controller handles proposals late and refuses some, and its answers may be
 *  lost. */
interface LeaderWithController {
  leader: Leader
  nowMs: number
  ends: Map<number, number>
  isr: number[]
  partitionEpoch: number
  open: { isr: number[]; partitionEpoch: number } | null
  /** Answers that the leader has not received yet. The metadata with the same change may arrive earlier. */
  answers: { proposedAt: number; isr: number[]; partitionEpoch: number }[]
}

type Move = { what: number; who: number; by: number }

function perform(world: LeaderWithController, { what, who, by }: Move): void {
  const { leader } = world
  const id = 2 + (who % 2)
  const see = (input: Input) => {
    for (const effect of step(leader, input)) {
      if (effect.kind === 'propose-isr') {
        assert.equal(world.open, null, 'at most one proposal is open')
        world.open = { isr: effect.isr.map(one => one.brokerId), partitionEpoch: effect.partitionEpoch }
      }
    }
  }
  switch (what) {
    case 0:
      see({ kind: 'appended', logEndOffset: leader.logEndOffset + 1 + by })
      return
    case 1:
      see({ kind: 'synced', syncedEndOffset: Math.min(leader.logEndOffset, leader.syncedEndOffset + by + 1) })
      return
    case 2: {
      // The follower fetches from the end of its log, and receives up to `by` more records.
      const end = world.ends.get(id) as number
      see(fetched(id, end, world.nowMs))
      world.ends.set(id, Math.min(leader.logEndOffset, end + by))
      return
    }
    case 3:
      world.nowMs += by * 40
      see({ kind: 'ticked', nowMs: world.nowMs })
      return
    case 4: {
      // The controller accepts the proposal. The leader may learn of this much later.
      if (world.open && world.open.partitionEpoch === world.partitionEpoch) {
        const proposedAt = world.partitionEpoch
        world.isr = world.open.isr
        world.partitionEpoch++
        world.answers.push({ proposedAt, isr: world.isr, partitionEpoch: world.partitionEpoch })
      }
      return
    }
    case 5:
      if (world.partitionEpoch > leader.partitionEpoch) world.open = null
      see({ kind: 'isr-decided', isr: world.isr, partitionEpoch: world.partitionEpoch, nowMs: world.nowMs })
      return
    case 8: {
      const answer = world.answers.shift()
      if (answer === undefined) return
      if (answer.partitionEpoch > leader.partitionEpoch) world.open = null
      see({ kind: 'isr-answered', ...answer, isRecovering: false, nowMs: world.nowMs })
      return
    }
    case 6:
      if (world.open && world.partitionEpoch === leader.partitionEpoch) {
        world.open = null
        see({ kind: 'isr-refused', proposedAt: world.partitionEpoch, nowMs: world.nowMs })
      }
      return
    default:
      see({ kind: 'configured', minInsyncReplicas: 1 + (by % 3), replicaLagTimeMaxMs: LAG_MS })
      return
  }
}

function simulate(moves: readonly Move[]): void {
  const leader = leaderOf([1, 2, 3], { min: 2 })
  const world: LeaderWithController = {
    leader,
    nowMs: 0,
    ends: new Map([
      [2, 0],
      [3, 0]
    ]),
    isr: [1, 2, 3],
    partitionEpoch: 7,
    open: null,
    answers: []
  }
  for (const move of moves) {
    const before = leader.highWatermark
    const wasUnder = isUnderMinIsr(leader)
    perform(world, move)
    assert.ok(leader.highWatermark >= before, 'the high watermark never decreases')
    assert.ok(leader.highWatermark <= leader.syncedEndOffset, "nothing is committed before the leader's own sync")
    if (leader.highWatermark > before)
      assert.ok(!wasUnder || !isUnderMinIsr(leader), 'nothing is committed below min.insync.replicas')
    // Every broker in the controller's in-sync set may become the next leader.
    for (const id of world.isr) {
      if (id !== 1)
        assert.ok((world.ends.get(id) as number) >= leader.highWatermark, `broker ${id} has all committed records`)
    }
  }
  // Now nothing fails any more: all replicas fetch, the controller decides all proposals, and everything must be
  // committed.
  perform(world, { what: 7, who: 0, by: 0 })
  for (let round = 0; round < 6; round++) {
    // After a refusal, the leader waits before its next proposal.
    world.nowMs += 101
    for (const what of [1, 2, 2, 4, 5, 6]) for (const who of [0, 1]) perform(world, { what, who, by: 1000 })
  }
  assert.equal(leader.highWatermark, leader.logEndOffset, 'the high watermark reaches the end after all faults')
  assert.equal(leader.isr.size, 3, 'all followers are in sync after all faults')
}

test('the leader keeps its invariants for any order of fetches, metadata changes and time', async t => {
  const move = fc.record({ what: fc.nat(8), who: fc.nat(1), by: fc.nat(4) })
  await fc.assert(
    fc.property(fc.array(move, { maxLength: 150, size: 'max' }), moves => simulate(moves)),
    { numRuns: 2000 }
  )
  t.pass('2000 random runs')
})
