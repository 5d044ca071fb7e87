// Tests that the fetches of a follower skip idle partitions, and that no event of such a partition is missed or late.
import { type Test, test } from 'tap'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { ReplicatingBrokers } from '../partitions/replication-fixture.ts'
import { clusterOf } from '../partitions/replication-story.ts'

const LAG_MS = 30_000
const PARTITIONS = 4
const SKIPPED = 3

/** The time of the last fetch of broker 2 that the leader of the partition has noted. */
function lastFetchMs(cluster: ReplicatingBrokers, index: number): number {
  return cluster.node(1).partition(index).leadership?.followers.get(2)?.lastFetchMs ?? -1
}

async function produce(cluster: ReplicatingBrokers, index: number): Promise<void> {
  await cluster.pass(1)
  let errorCode: number | undefined
  void cluster
    .node(1)
    .produce('record', { index })
    .then(response => {
      errorCode = response.errorCode
    })
  // The limit is far below the time for which a fetch waits.
  await cluster.until(() => errorCode === ErrorCode.NONE, 'the record is acknowledged within 50 ms', 50)
}

/** Passes the time in steps, so that no fetch times out. */
async function idleFor(cluster: ReplicatingBrokers, ms: number): Promise<void> {
  for (let passed = 0; passed < ms; passed += 100) await cluster.pass(100)
}

/** Partition 0 gets records, and all other partitions are idle. */
async function busyCluster(t: Test): Promise<ReplicatingBrokers> {
  const cluster = await clusterOf(t, { partitions: PARTITIONS, set: [`replica.lag.time.max.ms=${LAG_MS}`] })
  await cluster.node(1).produce('first', { index: SKIPPED })
  for (let round = 0; round < 3; round++) await produce(cluster, 0)
  return cluster
}

test('the fetches of a follower skip an idle partition, however long it is idle', async t => {
  const cluster = await busyCluster(t)
  const before = lastFetchMs(cluster, SKIPPED)
  for (let round = 0; round < 5; round++) await produce(cluster, 0)
  t.equal(lastFetchMs(cluster, SKIPPED), before)
  t.ok(lastFetchMs(cluster, 0) > before)
  await idleFor(cluster, 2 * LAG_MS)
  t.equal(lastFetchMs(cluster, SKIPPED), before)
})

test('partitions are skipped in a cluster that has never had a record', async t => {
  const cluster = await clusterOf(t, { partitions: PARTITIONS })
  await idleFor(cluster, 2000)
  const before = lastFetchMs(cluster, SKIPPED)
  await idleFor(cluster, 2000)
  t.equal(lastFetchMs(cluster, SKIPPED), before)
})

test('the lag of a follower in a skipped partition counts from the last fetch of its session', async t => {
  const cluster = await busyCluster(t)
  const leader = cluster.node(1).partition(SKIPPED)
  const isInSyncAfter = async (ms: number): Promise<boolean> => {
    await idleFor(cluster, ms)
    leader.tick()
    await idleFor(cluster, 500)
    return cluster.registered('a', SKIPPED).isr.includes(2)
  }
  await idleFor(cluster, 2 * LAG_MS)
  await cluster.node(2).crash()
  await idleFor(cluster, LAG_MS / 2)
  void cluster.node(1).produce('late', { index: SKIPPED })
  t.ok(await isInSyncAfter(LAG_MS / 2 - 2000))
  t.notOk(await isInSyncAfter(2000))
})

test('the followers learn at once that retention has moved the start of a skipped partition', async t => {
  const cluster = await busyCluster(t)
  const { log } = cluster.node(1).partition(SKIPPED)
  log.config = { ...log.config, retentionBytes: 0 }
  t.equal(log.deleteOldSegments(1, 0), 1)
  const follower = cluster.node(2).partition(SKIPPED)
  await t.resolves(cluster.until(() => follower.logStartOffset === 1, 'the follower begins at offset 1', 50))
})

test('an append to a skipped partition wakes the waiting fetches of the followers', async t => {
  const cluster = await busyCluster(t)
  await produce(cluster, SKIPPED)
  t.equal(cluster.node(2).partition(SKIPPED).logEndOffset, 2)
})

test('the followers learn a new log start offset of a skipped partition at once', async t => {
  const cluster = await busyCluster(t)
  const leader = cluster.node(1).partition(SKIPPED)
  leader.deleteRecordsBefore(1)
  await t.resolves(cluster.until(() => leader.lowWatermark === 1, 'all replicas begin at offset 1', 50))
})

test('a follower that was fenced briefly rejoins the in-sync set of a skipped partition with its next fetch', async t => {
  const cluster = await busyCluster(t)
  cluster.fence(2)
  await cluster.settled()
  t.notOk(cluster.registered('a', SKIPPED).isr.includes(2))
  cluster.unfence(2)
  await produce(cluster, 0)
  await t.resolves(cluster.until(() => cluster.registered('a', SKIPPED).isr.includes(2), 'broker 2 is in sync', 50))
})

test('a partition stays skipped for one follower when the other one leaves the in-sync set', async t => {
  const cluster = await busyCluster(t)
  const before = lastFetchMs(cluster, SKIPPED)
  cluster.fence(3)
  await cluster.settled()
  await idleFor(cluster, 2000)
  t.equal(lastFetchMs(cluster, SKIPPED), before)
})

test('a skipped partition keeps no watcher after its followers were fenced', async t => {
  const cluster = await busyCluster(t)
  for (const id of [2, 3]) await cluster.node(id).crash()
  for (const id of [2, 3]) cluster.fence(id)
  await cluster.pass(1_000)
  t.equal(cluster.node(1).partition(SKIPPED).followers.size, 0)
})
