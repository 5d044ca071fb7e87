// The share coordinator: how batches are combined, fencing, commits, pruning and restarts.
import assert from 'node:assert/strict'
import { test } from 'tap'
import { partitionFor } from '../../../../../broker/coordination/placement.ts'
import { combine } from '../../../../../broker/features/shares/state/batches.ts'
import { BATCHES_MAX } from '../../../../../broker/features/shares/state/decide.ts'
import { coordinatorKeyOf, DONE } from '../../../../../broker/features/shares/state/operations.ts'
import { Dice } from '../../../../../clients/simulate/world/random.ts'
import type { StateBatch } from '../../../../../protocol/cluster/share-state.ts'
import { ErrorCode } from '../../../../../protocol/errors.ts'
import { MoldauError } from '../../../../../protocol/failure.ts'
import { shows } from '../../../../harness/shows.ts'
import { ACKNOWLEDGED, AVAILABLE, batch, KEY, PRUNE_MS, StateWorld } from './fixture.ts'

const OTHER = { ...KEY, partition: 1 }
const OFFSETS = 50

function randomBatches(dice: Dice): StateBatch[] {
  return Array.from({ length: dice.below(4) }, () => {
    const first = dice.below(OFFSETS - 6)
    return batch(first, first + dice.below(6), dice.pick([0, 2, 4]), dice.below(2), dice.below(2))
  })
}

/** Finds the most advanced state of each offset, and merges adjacent offsets with the same state. */
function offsetByOffset(written: readonly StateBatch[], startOffset: number): StateBatch[] {
  const rank = (each: StateBatch): number => 100 * each.deliveryCount + 10 * each.deliveryState + each.notBeforeMs!
  const result: StateBatch[] = []
  for (let offset = startOffset; offset < OFFSETS; offset++) {
    const [best] = written
      .filter(each => each.firstOffset <= offset && offset <= each.lastOffset)
      .sort((a, b) => rank(b) - rank(a))
    if (!best) continue
    const last = result.at(-1)
    const joins = last?.lastOffset === offset - 1 && rank(last) === rank(best)
    result.push({ ...best, firstOffset: joins ? result.pop()!.firstOffset : offset, lastOffset: offset })
  }
  return result
}

test('when state batches are combined, each offset keeps its most advanced state', async () => {
  const dice = new Dice('batches')
  for (let round = 0; round < 200; round++) {
    const written: StateBatch[] = []
    let stored: StateBatch[] = []
    for (let startOffset = 0; startOffset < 20; startOffset += dice.below(4)) {
      const changes = randomBatches(dice)
      written.push(...changes)
      stored = combine(stored, changes, startOffset)
      assert.deepEqual(stored, offsetByOffset(written, startOffset))
    }
  }
})

test('a share partition maps to the same partition of __share_group_state as in Apache Kafka', async t => {
  t.strictSame(
    [0, 5].map(partition => partitionFor(coordinatorKeyOf({ ...KEY, groupId: 'share-1', partition }), 50)),
    [1, 46]
  )
})

test('reading the share state fences the previous partition leader, even after a coordinator restart', async t => {
  const world = await StateWorld.start()
  await world.run({ kind: 'read', fields: { leaderEpoch: 4 } })
  await world.restart()
  t.equal(await world.write({ leaderEpoch: 3 }), 'FENCED_LEADER_EPOCH')
  shows(t, await world.run({ kind: 'read', fields: { leaderEpoch: 3 } }), { errorCode: ErrorCode.FENCED_LEADER_EPOCH })
  t.equal(await world.write({ leaderEpoch: 4 }), 'NONE')
})

test('stale requests do not undo a write of share state, and only a higher state epoch resets the state', async t => {
  const world = await StateWorld.start()
  const written = { startOffset: 5, deliveryCompleteCount: 2, stateBatches: [batch(6, 7, ACKNOWLEDGED)] }
  await world.write(written)
  t.equal(
    await world.write({ startOffset: 1, deliveryCompleteCount: 3, stateBatches: [batch(6, 6, AVAILABLE)] }),
    'NONE'
  )
  t.equal(await world.initialize(1, 0), 'NONE')
  t.equal(await world.initialize(0, 0), 'FENCED_STATE_EPOCH')
  shows(t, await world.state(), written)
  await world.initialize(2, 1)
  for (const stateEpoch of [1, 3]) t.equal(await world.write({ ...written, stateEpoch }), 'FENCED_STATE_EPOCH')
  t.strictSame(await world.state(), { ...DONE, stateEpoch: 2, startOffset: 1, deliveryCompleteCount: 0 })
})

test('the share coordinator appends no record for an invalid operation', async t => {
  const world = await StateWorld.start()
  const batches = [batch(2, 1, 0), batch(-1, 1, 0), batch(0, 2 ** 60, 0), batch(0, 0, 5), batch(0, 0, 0, -1)]
  const writes = [
    { leaderEpoch: -1 },
    { stateEpoch: -1 },
    { startOffset: -2 },
    ...batches.map(each => ({ stateBatches: [each] }))
  ]
  for (const fields of writes) t.equal(await world.write(fields), 'INVALID_REQUEST')
  for (const fields of [{ groupId: '' }, { groupId: 'g'.repeat(40_000) }, { partition: -1 }]) {
    t.equal(await world.initialize(1, 0, { ...KEY, ...fields }), 'INVALID_REQUEST')
  }
  t.equal(await world.write({}, OTHER), 'INVALID_REQUEST', 'not initialized')
  world.hasTopic = false
  t.equal(await world.write(), 'UNKNOWN_TOPIC_OR_PARTITION')
  t.equal(world.log.appends, 1)
})

test('the largest allowed share state fits into one record batch, and a larger state is refused', async t => {
  const world = await StateWorld.start()
  const stateBatches = Array.from({ length: BATCHES_MAX }, (_, i) => batch(i, i, AVAILABLE, 1, i + 1))
  t.equal(await world.write({ stateBatches }), 'NONE')
  t.ok(world.log.batches.at(-1)!.length < 1_000_000)
  const further = { stateBatches: [batch(BATCHES_MAX, BATCHES_MAX, AVAILABLE)] }
  t.equal(await world.write(further), 'INVALID_REQUEST')
  t.equal(await world.write({ ...further, startOffset: 1 }), 'NONE')
})

test('uncommitted share state is not visible, and is rolled back when the coordinator loses leadership', async t => {
  const world = await StateWorld.start()
  world.log.isHeld = true
  const waiting = Promise.all([world.write({ startOffset: 5 }), world.write({ startOffset: 6 }), world.state()])
  world.coordinator.resignPartition(0)
  shows(t, await waiting, ['NOT_COORDINATOR', 'NOT_COORDINATOR', { errorCode: ErrorCode.NOT_COORDINATOR }])
  world.log.truncate()
  await world.settled(world.coordinator.electPartition(0, world.nextLog()))
  shows(t, await world.state(), { startOffset: 0 })
  t.equal(world.log.reads, 0, 'the log is not read again')
})

test('an idle share partition does not prevent pruning, and an idle log does not grow', async t => {
  const world = await StateWorld.start()
  await world.initialize(1, 7, OTHER)
  for (let startOffset = 1; startOffset < 10; startOffset++) await world.write({ startOffset })
  await world.clock.advance(PRUNE_MS)
  const { logEndOffset } = world.log
  t.equal(world.logStartOffset, logEndOffset - 2)
  await world.clock.advance(3 * PRUNE_MS)
  t.equal(world.log.logEndOffset, logEndOffset)
  world.hasTopic = false
  await world.clock.advance(PRUNE_MS)
  t.equal(world.logStartOffset, logEndOffset + 2, 'the states of a deleted topic are removed')
})

test('log pruning keeps a snapshot record until the next snapshot record is committed', async t => {
  const world = await StateWorld.start()
  await world.write({ startOffset: 3 })
  world.log.isHeld = true
  await world.clock.advance(PRUNE_MS)
  void world.initialize(2, 9)
  await world.settled(world.log.commit(world.log.logEndOffset - 1))
  t.equal(world.logStartOffset, 2)
  await world.restart()
  shows(t, await world.state(), { startOffset: 3 })
})

test('if the log is pruned while the share coordinator loads it, loading restarts at the new log start', async t => {
  const world = await StateWorld.start()
  await world.initialize(2, 9)
  const log = world.nextLog()
  const { batches } = log
  log.batches = () => {
    log.batches = batches
    world.logStartOffset = 1
    throw new MoldauError('ERR_OUT_OF_RANGE', 'pruned')
  }
  await world.restart(log)
  shows(t, await world.state(), { startOffset: 9 })
})

test('share states and delays survive any sequence of log pruning, clean shutdowns and crashes', async () => {
  const dice = new Dice('restarts')
  const world = await StateWorld.start()
  const keys = [KEY, OTHER, { ...KEY, groupId: 'other' }]
  const states = () => Promise.all(keys.map(key => world.state(key)))
  for (let step = 2; step < 600; step++) {
    const key = dice.pick(keys)
    if (dice.isOneIn(30)) await world.run({ kind: 'delete' }, key)
    if (dice.isOneIn(10)) await world.initialize(step, dice.below(5), key)
    const { stateEpoch } = await world.state(key)
    await world.write(
      {
        stateEpoch,
        leaderEpoch: step,
        startOffset: dice.below(20),
        deliveryCompleteCount: dice.below(9),
        stateBatches: randomBatches(dice)
      },
      key
    )
    const before = await states()
    await world.clock.advance(dice.below(PRUNE_MS / 2))
    if (!dice.isOneIn(6)) continue
    if (dice.isOneIn(2)) await world.settled(world.coordinator.close())
    await world.restart()
    assert.deepEqual(await states(), before)
  }
  assert(world.logStartOffset > 0 && world.snapshots.entries.size > 0)
})
