// Tests that the checkers of groups and queues report violations, and accept what a correct broker may do.
import { test } from 'tap'
import {
  Deliveries,
  type Delivery,
  type Lock,
  type Verdict
} from '../../../clients/simulate/checkers/groups/deliveries.ts'
import { Owner, Ownership } from '../../../clients/simulate/checkers/groups/ownership.ts'
import { type MemberView, unsettledIn } from '../../../clients/simulate/checkers/groups/settled.ts'

const KEY = 'topic-0'
const TIMEOUT_MS = 5000

class GroupStory {
  nowMs = 0
  readonly ownership = new Ownership('group', () => this.nowMs)

  assign(name: string, sentMs = this.nowMs): Owner {
    const owner = new Owner(name)
    this.ownership.owns(owner, [KEY])
    this.ownership.confirmed(owner, sentMs, TIMEOUT_MS)
    return owner
  }

  commit(owner: Owner): void {
    this.ownership.committed(owner, KEY, this.ownership.committing())
  }
}

test("the checker reports a partition's second owner, unless the first owner has released it or timed out", async t => {
  const story = new GroupStory()
  story.ownership.owns(story.assign('first'), [])
  story.assign('second')
  story.nowMs = TIMEOUT_MS
  story.assign('third')
  t.doesNotThrow(() => story.assign('late', 0), 'a response that is older than the timeout proves nothing')
  t.throws(() => story.assign('fourth'), /one-owner: group: fourth and third both have topic-0/)
})

test('the checker reports a member that is fenced before its timeout has expired', async t => {
  const story = new GroupStory()
  const owner = story.assign('first')
  t.throws(() => story.ownership.fenced(owner), /member-kept/)
  story.nowMs = TIMEOUT_MS
  t.doesNotThrow(() => story.ownership.fenced(owner))
})

test("the checker reports an accepted offset commit from a partition's previous owner", async t => {
  const story = new GroupStory()
  const first = story.assign('first')
  const early = story.ownership.committing()
  story.nowMs = TIMEOUT_MS
  story.commit(story.assign('second'))
  t.doesNotThrow(() => story.ownership.committed(first, KEY, early), 'the response to an earlier commit may be late')
  t.throws(() => story.commit(first), /one-owner: group: first and second/)
})

test('the checker assumes that a group seek frees all partitions, and reports commits of earlier owners', async t => {
  const story = new GroupStory()
  const first = story.assign('first')
  const offset = story.ownership.seeking()
  story.ownership.moved([KEY], offset)
  t.doesNotThrow(() => story.assign('second'))
  t.equal(story.ownership.leastOffsetOf(KEY), offset)
  t.throws(() => story.commit(first), /first and a seek/)
})

test('the checker considers a group settled when its members have one epoch and share all partitions', async t => {
  const one: MemberView = { name: 'one', epoch: 3, wanted: ['t-0', 't-1'], active: ['t-0'] }
  const two = { ...one, name: 'two', active: ['t-1'] }
  const idle = { ...two, active: [] }
  t.equal(unsettledIn([one, two]), null)
  t.equal(unsettledIn([one, { ...two, epoch: null }]), 'two waits for its assignment')
  t.equal(unsettledIn([one, { ...two, epoch: 2 }]), 'two has epoch 2, and one has 3')
  t.equal(unsettledIn([one, { ...two, wanted: [] }]), 'two has t-1 without a subscription')
  t.equal(unsettledIn([one, idle]), 'no member has t-1')
  t.equal(unsettledIn([{ ...one, active: one.wanted }, idle]), 'two has nothing, and one has t-0,t-1')
})

const RULES = { lockMs: 1000, deliveryLimit: 3, pauseMs: 100, maxPauseMs: 150, isOrdered: true }
const JOB = { key: 'jobs-0@0', partition: 0, offset: 0, recordKey: 'a', value: 'job' }
const NEXT = { ...JOB, key: 'jobs-0@1', offset: 1 }

class QueueStory {
  nowMs = 0
  readonly removals = { deletedEnd: 0, compactedEnd: 0 }
  readonly deliveries = new Deliveries(RULES, { nowMs: () => this.nowMs, skewSince: () => 0 }, () => this.removals)

  deliver(count: number, more: Partial<Delivery> = {}): Lock {
    const delivery = { ...JOB, worker: 'worker', count, sentMs: this.nowMs, leaderEpoch: 1, notBeforeMs: 0 }
    return this.deliveries.delivered({ ...delivery, ...more })
  }

  acknowledge(lock: Lock, verdict: Verdict): this {
    this.deliveries.acknowledging(lock, verdict)
    this.deliveries.sessionLasted(lock)
    this.deliveries.confirmed(lock, verdict, this.nowMs, 1)
    this.nowMs++
    return this
  }

  /** Runs the final check with one dead letter per argument. The argument is that letter's delivery count. */
  end(...counts: number[]): void {
    const letters = counts.map(count => ({ ...JOB, count, writtenMs: 0 }))
    this.deliveries.checkEnd([JOB], letters)
  }
}

function after(verdict: Verdict, count = 1): QueueStory {
  const story = new QueueStory()
  return story.acknowledge(story.deliver(count), verdict)
}

test('the checker reports redelivery of an accepted or rejected record, except by a stale leader', async t => {
  for (const verdict of ['accept', 'reject'] as const) {
    t.doesNotThrow(() => after(verdict).deliver(1, { leaderEpoch: null }))
    t.throws(() => after(verdict).deliver(1, { leaderEpoch: 2 }), /queue-finished/)
  }
})

test('the checker reports redelivery before a renewed lock expires, unless the leader has changed', async t => {
  const deliverTwice = (atMs: number, leaderEpoch: number): void => {
    const story = new QueueStory()
    const lock = story.deliver(1)
    story.nowMs = 500
    story.acknowledge(lock, 'renew')
    story.nowMs = atMs
    story.deliver(2, { leaderEpoch })
    story.acknowledge(lock, 'accept')
  }
  t.throws(() => deliverTwice(1499, 1), /queue-lock/)
  t.doesNotThrow(() => deliverTwice(1500, 1))
  t.doesNotThrow(() => deliverTwice(600, 2))
})

test('the checker reports a delivery during a retry pause or a delay, or with a wrong delivery count', async t => {
  t.throws(() => after('release').deliver(2), /queue-delay: .* 99 ms before the end of its pause of 100 ms/)
  t.throws(() => after('release', 2).deliver(3), /pause of 150 ms/)
  t.throws(() => new QueueStory().deliver(1, { notBeforeMs: 1 }), /queue-delay/)
  t.throws(() => after('release').deliver(1), /queue-attempts/)
  t.throws(() => new QueueStory().deliver(4), /queue-attempts/)
})

test('the final check requires that each record was accepted or has a justified dead letter', async t => {
  t.doesNotThrow(() => after('accept').end())
  t.doesNotThrow(() => after('reject').end(1, 1), 'a dead letter may be written twice')
  t.doesNotThrow(() => after('release', 3).end(3))
  t.throws(() => new QueueStory().end(), /queue-delivers: .* never delivered/)
  t.throws(() => after('release').end(), /queue-delivers/)
  t.throws(() => after('reject').end(), /dead-letters/)
  t.throws(() => after('release', 3).end(), /dead-letters/)
  t.throws(() => after('release').end(1), /dead-letters: .* was not rejected/)
  t.throws(() => after('accept', 3).end(3), /dead-letters: .* was accepted/)
})

test('the checker reports two locked jobs of a key, and a job after a later one', async t => {
  const story = new QueueStory()
  const lock = story.deliver(1)
  story.deliver(1, { ...NEXT, recordKey: 'b' })
  story.acknowledge(lock, 'renew').deliver(1, NEXT)
  t.throws(() => story.deliveries.sessionLasted(lock), /queue-order: .* during the lock/)
  story.nowMs++
  t.throws(() => story.deliver(1, { leaderEpoch: 2 }), /queue-order: jobs-0@0 was delivered after jobs-0@1/)
})

test('a compacted job may return with a new leader, until a later one of its key is finished', async t => {
  const story = new QueueStory()
  story.removals.compactedEnd = 2
  const next = story.deliver(1, NEXT)
  story.nowMs++
  t.doesNotThrow(() => story.deliver(1, { leaderEpoch: 2 }))
  t.throws(() => story.acknowledge(next, 'accept').deliver(1, { leaderEpoch: 3 }), /queue-order/)
})

test('a key must wait for the dead letter of its job', async t => {
  const story = after('reject')
  story.acknowledge(story.deliver(1, NEXT), 'accept')
  const end = (writtenMs: number): void => story.deliveries.checkEnd([JOB, NEXT], [{ ...JOB, count: 1, writtenMs }])
  t.doesNotThrow(() => end(1))
  t.throws(() => end(2), /queue-order: jobs-0@1 was delivered before the outcome of jobs-0@0/)
})
