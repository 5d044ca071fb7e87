// The follower of one partition, case by case. replicas.test.ts runs it together with a leader and other followers.
import { test } from 'tap'
import { ErrorCode } from '../../protocol/errors.ts'
import {
  type Effect,
  type FetchPosition,
  type Follower,
  fetchPositionOf,
  follow,
  type Input,
  step
} from '../../replication/follower.ts'

const state = (end: number, o: { synced?: number; start?: number; epoch?: number } = {}) => ({
  logStartOffset: o.start ?? 0,
  logEndOffset: end,
  syncedEndOffset: o.synced ?? end,
  lastEpoch: o.epoch ?? (end > 0 ? 3 : -1)
})
const followerOf = (end: number, o: Parameters<typeof state>[1] & { highWatermark?: number } = {}) =>
  follow({ leaderId: 1, leaderEpoch: 5, log: state(end, o), highWatermark: o.highWatermark ?? 0 })
const answer = (follower: Follower, o: Partial<Input & { kind: 'answered' }> = {}): Input => ({
  kind: 'answered',
  position: fetchPositionOf(follower) as FetchPosition,
  errorCode: ErrorCode.NONE,
  highWatermark: 0,
  logStartOffset: 0,
  hasRecords: false,
  divergingEpoch: null,
  ownEnd: null,
  ...o
})

test('a follower fetches from the end of its synced records', async t => {
  const follower = followerOf(7, { synced: 4 })
  t.equal(fetchPositionOf(follower), null, 'no fetch before everything is synced')
  step(follower, { kind: 'synced', syncedEndOffset: 6 })
  t.equal(fetchPositionOf(follower), null)
  step(follower, { kind: 'synced', syncedEndOffset: 7 })
  t.strictSame(fetchPositionOf(follower), { leaderEpoch: 5, fetchOffset: 7, lastFetchedEpoch: 3, logStartOffset: 0 })
})

test('a follower appends and syncs the fetched records before it sends its next fetch', async t => {
  const follower = followerOf(7)
  t.strictSame(step(follower, answer(follower, { hasRecords: true, highWatermark: 9 })), [{ kind: 'append' }])
  t.equal(fetchPositionOf(follower), null, 'no fetch while the log appends')
  t.strictSame(step(follower, { kind: 'appended', log: state(8, { synced: 7 }) }), [
    { kind: 'advance-high-watermark', to: 8 }
  ])
  t.equal(fetchPositionOf(follower), null)
  step(follower, { kind: 'synced', syncedEndOffset: 8 })
  t.equal(fetchPositionOf(follower)?.fetchOffset, 8)
})

test("a follower adopts the leader's high watermark, capped at its own log end, and never lowers it", async t => {
  const follower = followerOf(7, { highWatermark: 3 })
  t.strictSame(step(follower, answer(follower, { highWatermark: 5 })), [{ kind: 'advance-high-watermark', to: 5 }])
  t.strictSame(step(follower, answer(follower, { highWatermark: 4 })), [])
  t.strictSame(step(follower, answer(follower, { highWatermark: 99 })), [{ kind: 'advance-high-watermark', to: 7 }])
  t.equal(followerOf(7, { highWatermark: 12 }).highWatermark, 7)
})

test('a follower adopts the high watermark that comes with damaged records, but with no other error', async t => {
  const follower = followerOf(7, { highWatermark: 3 })
  const failed = { errorCode: ErrorCode.KAFKA_STORAGE_ERROR, highWatermark: 9 }
  t.strictSame(step(follower, answer(follower, failed)), [{ kind: 'back-off', failures: 1 }])
  t.strictSame(step(follower, answer(follower, { ...failed, isDamaged: true })), [
    { kind: 'advance-high-watermark', to: 7 },
    { kind: 'back-off', failures: 2 }
  ])
})

test("a follower adopts the leader's log start offset, capped at the high watermark", async t => {
  const follower = followerOf(7)
  t.strictSame(step(follower, answer(follower, { highWatermark: 5, logStartOffset: 4 })), [
    { kind: 'advance-high-watermark', to: 5 },
    { kind: 'advance-log-start', to: 4 }
  ])
  t.equal(
    fetchPositionOf(follower)?.logStartOffset,
    4,
    'the next fetch reports the new start, for which DeleteRecords waits'
  )
  t.strictSame(step(follower, answer(follower, { highWatermark: 5, logStartOffset: 6 })), [
    { kind: 'advance-log-start', to: 5 }
  ])
})

test('a follower ignores the response to an outdated fetch', async t => {
  const follower = followerOf(7)
  const late = answer(follower, { hasRecords: true, highWatermark: 9 })
  step(follower, answer(follower, { hasRecords: true }))
  t.strictSame(step(follower, late), [], 'records are being appended already')
  step(follower, { kind: 'appended', log: state(8) })
  t.strictSame(step(follower, late), [], 'the log has grown since the fetch')
  const next = follow({ leaderId: 2, leaderEpoch: 6, log: state(7), highWatermark: 0 })
  t.strictSame(step(next, late), [], 'the fetch belongs to an earlier leader epoch')
  t.equal(next.highWatermark, 0)
})

test("a follower truncates its log where it diverges from the leader's, regardless of the high watermark", async t => {
  const cases = [
    {
      what: 'the leader ends the epoch earlier',
      leader: { epoch: 3, endOffset: 5 },
      own: { leaderEpoch: 3, endOffset: 9 },
      to: 5
    },
    {
      what: 'the follower ends the epoch earlier',
      leader: { epoch: 2, endOffset: 8 },
      own: { leaderEpoch: 2, endOffset: 6 },
      to: 6
    },
    {
      what: 'the follower does not have the epoch',
      leader: { epoch: 2, endOffset: 8 },
      own: { leaderEpoch: 1, endOffset: 4 },
      to: 4
    },
    {
      what: 'the follower has no epochs, and its log is longer',
      leader: { epoch: 2, endOffset: 8 },
      own: { leaderEpoch: -1, endOffset: -1 },
      to: 8
    },
    {
      what: 'the follower has no epochs, and its log is shorter',
      leader: { epoch: 2, endOffset: 12 },
      own: { leaderEpoch: -1, endOffset: -1 },
      to: 9
    }
  ]
  for (const { what, leader, own, to } of cases) {
    const follower = followerOf(9, { highWatermark: 2 })
    const effects = step(follower, answer(follower, { divergingEpoch: leader, ownEnd: own, highWatermark: 7 }))
    t.strictSame(effects, [{ kind: 'truncate', to }], what)
    t.equal(follower.highWatermark, 2, 'the high watermark does not change before the logs agree')
    t.equal(fetchPositionOf(follower), null)
    step(follower, { kind: 'synced', syncedEndOffset: 9 })
    step(follower, { kind: 'cut', log: state(to, { epoch: own.leaderEpoch }) })
    t.equal(fetchPositionOf(follower)?.fetchOffset, to)
  }
  const stuck = followerOf(9)
  step(
    stuck,
    answer(stuck, { divergingEpoch: { epoch: 9, endOffset: 99 }, ownEnd: { leaderEpoch: -1, endOffset: -1 } })
  )
  t.strictSame(
    step(stuck, { kind: 'cut', log: state(9) }),
    [{ kind: 'back-off', failures: 1 }],
    'a truncation without effect is followed by a pause'
  )
})

test('a follower truncates committed records if the leader from an unclean election does not have them', async t => {
  const follower = followerOf(9, { highWatermark: 8 })
  const own = { leaderEpoch: 3, endOffset: 9 }
  step(follower, answer(follower, { divergingEpoch: { epoch: 3, endOffset: 5 }, ownEnd: own }))
  step(follower, { kind: 'cut', log: state(5) })
  t.equal(follower.highWatermark, 5)
})

test("if its fetch offset is out of range, a follower continues at the start or end of the leader's log", async t => {
  const out = (follower: Follower) => {
    t.strictSame(step(follower, answer(follower, { errorCode: ErrorCode.OFFSET_OUT_OF_RANGE })), [{ kind: 'locate' }])
    t.equal(fetchPositionOf(follower), null)
  }
  const behind = followerOf(9, { highWatermark: 4 })
  out(behind)
  t.strictSame(step(behind, { kind: 'located', startOffset: 20, endOffset: 30 }), [{ kind: 'restart', at: 20 }])
  step(behind, { kind: 'cut', log: state(20, { start: 20, epoch: -1 }) })
  t.strictSame(fetchPositionOf(behind), { leaderEpoch: 5, fetchOffset: 20, lastFetchedEpoch: -1, logStartOffset: 20 })
  t.equal(behind.highWatermark, 20)
  const ahead = followerOf(9)
  out(ahead)
  t.strictSame(step(ahead, { kind: 'located', startOffset: 2, endOffset: 6 }), [{ kind: 'truncate', to: 6 }])
  const inside = followerOf(9)
  out(inside)
  t.strictSame(step(inside, { kind: 'located', startOffset: 2, endOffset: 12 }), [{ kind: 'back-off', failures: 1 }])
  out(inside)
  t.strictSame(step(inside, { kind: 'not-located' }), [{ kind: 'back-off', failures: 2 }])
})

test("a follower can start if the leader's log start offset is inside a batch", async t => {
  const follower = followerOf(25, { start: 25, epoch: -1 })
  step(follower, answer(follower, { hasRecords: true, highWatermark: 40, logStartOffset: 25 }))
  const effects = step(follower, { kind: 'refused', log: state(25, { start: 25, epoch: -1 }), baseOffset: 20 })
  t.strictSame(effects, [{ kind: 'restart', at: 20 }])
  t.strictSame(step(follower, { kind: 'cut', log: state(20, { start: 20, epoch: -1 }) }), [{ kind: 'append' }])
  t.strictSame(step(follower, { kind: 'appended', log: state(30, { start: 20 }) }), [
    { kind: 'advance-high-watermark', to: 30 },
    { kind: 'advance-log-start', to: 25 }
  ])
})

test('a follower waits longer after each fetch without progress', async t => {
  const follower = followerOf(9)
  const backOff = (failures: number): Effect => ({ kind: 'back-off', failures })
  t.strictSame(step(follower, answer(follower, { errorCode: ErrorCode.UNKNOWN_LEADER_EPOCH })), [backOff(1)])
  t.strictSame(step(follower, answer(follower, { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER })), [backOff(2)])
  step(follower, answer(follower, { hasRecords: true }))
  t.strictSame(step(follower, { kind: 'refused', log: state(9), baseOffset: 9 }), [backOff(3)], 'the batch is corrupt')
  step(follower, answer(follower, { hasRecords: true }))
  t.strictSame(
    step(follower, { kind: 'appended', log: state(9) }),
    [backOff(4)],
    'all batches belong to a later epoch, so none is appended'
  )
  step(follower, answer(follower, { hasRecords: true }))
  t.strictSame(
    step(follower, { kind: 'refused', log: state(11), baseOffset: 9 }),
    [backOff(5)],
    'the second batch is corrupt'
  )
  t.equal(fetchPositionOf(follower)?.fetchOffset, 11, 'the first batch is appended')
  step(follower, answer(follower))
  t.equal(follower.failures, 0)
  step(follower, { kind: 'failed' })
  t.equal(fetchPositionOf(follower), null)
  t.strictSame(step(follower, { kind: 'cut', log: state(0) }), [])
})

const MOVED = { errorCode: ErrorCode.OFFSET_MOVED_TO_TIERED_STORAGE, logStartOffset: 4 }
const offer = (endOffset: number, isPreferred = false) => ({ store: { endOffset, isPreferred } })

test('a follower whose next records are in the store begins at the end of the remote log', async t => {
  const follower = followerOf(7)
  const backOff = (failures: number) => [{ kind: 'back-off', failures }]
  t.strictSame(step(follower, answer(follower, MOVED)), backOff(1), 'the metadata has no remote log yet')
  t.strictSame(step(follower, answer(follower, { ...MOVED, ...offer(7) })), backOff(2), 'or an outdated one')
  t.strictSame(step(follower, answer(follower, { ...MOVED, ...offer(50) })), [{ kind: 'load' }])
  t.equal(fetchPositionOf(follower), null)
  t.strictSame(step(follower, { kind: 'not-loaded' }), backOff(3))
  step(follower, answer(follower, { ...MOVED, ...offer(50) }))
  t.strictSame(step(follower, { kind: 'loaded', endOffset: 50 }), [
    { kind: 'begin-from-store', at: 50, logStartOffset: 4 }
  ])
  step(follower, { kind: 'cut', log: state(50, { start: 4 }) })
  t.strictSame(fetchPositionOf(follower), { leaderEpoch: 5, fetchOffset: 50, lastFetchedEpoch: 3, logStartOffset: 4 })
})

test('only an empty log skips records that the leader has, only if that is wanted, and not if the store fails', async t => {
  const effectsOf = (follower: Follower, isPreferred: boolean) =>
    step(follower, answer(follower, { hasRecords: true, ...offer(50, isPreferred) })).map(each => each.kind)
  t.strictSame(effectsOf(followerOf(7), true), ['append'])
  t.strictSame(effectsOf(followerOf(0), false), ['append'])
  const follower = followerOf(0)
  t.strictSame(effectsOf(follower, true), ['load'])
  step(follower, { kind: 'not-loaded' })
  t.strictSame(effectsOf(follower, true), ['append'])
})
