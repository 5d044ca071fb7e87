// If the partition of a coordinator has fewer in-sync replicas than min.insync.replicas, the coordinator answers reads
// and refuses writes.
import { test } from 'tap'
import { shows } from '../../harness/shows.ts'
import { batchOf, commit, offset, offsetsOf, worldOn } from './load-fixture.ts'
import { TestCoordinator } from './world.ts'

test('below min.insync.replicas a coordinator loads its whole log, answers reads, and refuses writes', async t => {
  const world = new TestCoordinator()
  const [log] = world.logs
  if (!log) return
  log.isHeld = true
  log.append(batchOf([offset('g', 't', 0, 1)]))
  void world.coordinator.electPartition(0, log.lead())
  await world.clock.settle()
  t.equal(await offsetsOf(world, 'g'), 'error 14', 'with enough replicas the load waits until the log end is committed')
  log.hasTooFewReplicas = true
  log.commit(0)
  await world.clock.settle()
  t.equal(await offsetsOf(world, 'g'), 't:0=1')
  t.equal(await offsetsOf(world, 'g', true), 't:0=1')
  shows(t, world.coordinator.listGroups({ statesFilter: [], typesFilter: [] }), {
    errorCode: 0,
    groups: [{ groupId: 'g' }]
  })
  t.equal(await commit(world, 'g', 0, 2), 15, 'COORDINATOR_NOT_AVAILABLE: clients try again')
  t.equal(log.appends, 1, 'nothing was appended')
  log.hasTooFewReplicas = log.isHeld = false
  log.commit()
  t.equal(await commit(world, 'g', 0, 3), 0)
  t.equal(await offsetsOf(world, 'g', true), 't:0=3')
})

test('while too few replicas are in sync, OffsetFetch returns the last committed offset without waiting', async t => {
  const world = await worldOn([batchOf([offset('g', 't', 0, 1)])])
  const [log] = world.logs
  if (!log) return
  log.isHeld = true
  const pending = commit(world, 'g', 0, 2)
  log.hasTooFewReplicas = true
  t.equal(await offsetsOf(world, 'g', true), 't:0=1')
  log.hasTooFewReplicas = false
  log.commit()
  t.equal(await pending, 0)
  t.equal(await offsetsOf(world, 'g', true), 't:0=2')
})

test("a coordinator drops uncommitted offsets that the next leader's log does not contain", async t => {
  const world = await worldOn([batchOf([offset('g', 't', 0, 1)])])
  const [log] = world.logs
  if (!log) return
  world.coordinator.resignPartition(0)
  log.isHeld = log.hasTooFewReplicas = true
  log.append(batchOf([offset('g', 't', 0, 2)]))
  void world.coordinator.electPartition(0, log.lead())
  await world.clock.settle()
  t.equal(await offsetsOf(world, 'g'), 't:0=2')
  world.coordinator.resignPartition(0)
  log.truncate()
  log.hasTooFewReplicas = false
  void world.coordinator.electPartition(0, log.lead())
  await world.clock.settle()
  t.equal(await offsetsOf(world, 'g'), 't:0=1')
})
