// Tests continued fetch sessions: followers receive while they sync, and the leader counts only what they have synced.
import { type Test, test } from 'tap'
import { takeSyncedEnds } from '../../../broker/fetch/follower-progress.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { deleteRecords } from '../../../protocol/messages/delete-records.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import type { RequestDraft } from '../../../protocol/schema.ts'
import { batchOf, type ReplicatingBrokers } from '../partitions/replication-fixture.ts'
import { clusterOf, isOne } from '../partitions/replication-story.ts'

const ALWAYS = 'moldau.replica.fetch.continued=always'
/** In simulated time, and far below replica.fetch.wait.max.ms. */
const SOON_MS = 80

async function soon<T>(cluster: ReplicatingBrokers, work: Promise<T>): Promise<T> {
  let isDone = false
  void work.then(() => {
    isDone = true
  })
  await cluster.until(() => isDone, 'it has waited for a fetch that had nothing to return', SOON_MS)
  return await work
}

async function flowing(t: Test, set: string[] = [ALWAYS]): Promise<ReplicatingBrokers> {
  const cluster = await clusterOf(t, { set, partitions: 2 })
  await soon(cluster, cluster.node(1).produce('first'))
  return cluster
}

/** Each record has time to reach the followers before the next one. */
async function append(cluster: ReplicatingBrokers, count: number): Promise<void> {
  for (let each = 0; each < count; each++) {
    await cluster.node(1).produce('later', { acks: 1 })
    for (let ms = 0; ms < 5; ms++) await cluster.pass(1)
  }
}

/** Deletes the first record, and returns the low watermark. */
async function deleteFirst(cluster: ReplicatingBrokers): Promise<number | undefined> {
  const topics = [{ name: 'a', partitions: [{ partitionIndex: 0, offset: 1 }] }]
  const response = await cluster.node(1).ask(deleteRecords, 2, { topics, timeoutMs: 30_000 })
  return response.topics[0]?.partitions[0]?.lowWatermark
}

function ends(cluster: ReplicatingBrokers): { received: number; committed: number } {
  return { received: cluster.node(2).partition().logEndOffset, committed: cluster.node(1).partition().highWatermark }
}

async function releaseSyncs(t: Test, cluster: ReplicatingBrokers): Promise<void> {
  cluster.node(2).held.release()
  const leader = cluster.node(1).partition()
  await cluster.until(() => leader.highWatermark === leader.logEndOffset, 'all is committed after the sync', SOON_MS)
  await isOne(t, cluster.nodes, 'the replicas are equal')
}

test('a follower receives while it syncs, and nothing is committed before its sync', async t => {
  const cluster = await flowing(t)
  cluster.node(2).held.path = '/data'
  await append(cluster, 10)
  t.strictSame(ends(cluster), { received: 11, committed: 1 })
  await releaseSyncs(t, cluster)
  t.equal(cluster.node(2).fetchedBytes, 11 * batchOf('later').length, 'no record is sent twice')
})

test('a full window holds back its partition, and no other', async t => {
  const cluster = await flowing(t, [ALWAYS, `replica.fetch.max.bytes=${2 * batchOf('later').length}`])
  cluster.node(2).held.path = '/data'
  await append(cluster, 10)
  t.strictSame(ends(cluster), { received: 5, committed: 1 })
  await cluster.node(1).produce('other', { index: 1, acks: 1 })
  await cluster.until(() => cluster.node(2).partition(1).logEndOffset === 1, 'the other partition goes on', SOON_MS)
  await releaseSyncs(t, cluster)
})

test('a new connection confirms nothing that is unsynced', async t => {
  const cluster = await flowing(t)
  cluster.node(2).held.path = '/data'
  await append(cluster, 3)
  for (const link of cluster.node(2).links) link.drop()
  await append(cluster, 20)
  t.strictSame(ends(cluster), { received: 4, committed: 1 })
  await releaseSyncs(t, cluster)
})

test('by default, a session is continued while the disk is slow, and for some time after', async t => {
  const cluster = await flowing(t, [])
  for (const { isSlow, afterMs, ahead } of [
    { isSlow: false, afterMs: 0, ahead: 1 },
    { isSlow: true, afterMs: 0, ahead: 3 },
    { isSlow: false, afterMs: 0, ahead: 3 },
    { isSlow: false, afterMs: 10_000, ahead: 1 }
  ]) {
    cluster.node(2).hasSlowSyncs = isSlow
    await cluster.pass(afterMs)
    for (const value of ['one', 'two']) await soon(cluster, cluster.node(1).produce(value))
    cluster.node(2).held.path = '/data'
    await append(cluster, 3)
    const { received, committed } = ends(cluster)
    t.equal(received - committed, ahead)
    await releaseSyncs(t, cluster)
  }
})

test('a leader that keeps no session gets synced fetch offsets, and no report', async t => {
  const cluster = await flowing(t, [ALWAYS, 'max.incremental.fetch.session.cache.slots=0'])
  cluster.node(2).held.path = '/data'
  await append(cluster, 3)
  t.strictSame(ends(cluster), { received: 2, committed: 1 })
  await releaseSyncs(t, cluster)
  t.notOk(cluster.requests.some(({ api }) => api === 'SyncedEnds'))
})

test('a new topic and DeleteRecords do not wait behind the queued fetches', async t => {
  const cluster = await flowing(t)
  const leader = cluster.node(1)
  await cluster.create('b', [[1, 2, 3]])
  t.equal((await soon(cluster, leader.produce('new', { topic: 'b' }))).errorCode, ErrorCode.NONE)
  t.equal(await soon(cluster, deleteFirst(cluster)), 1)
  t.equal((await soon(cluster, leader.produce('after'))).errorCode, ErrorCode.NONE)
})

test('a partition returns to the session at once, also after an empty response', async t => {
  const cluster = await flowing(t)
  // The wait of two queued fetches ends 400 ms after that of the other two.
  await cluster.pass(400)
  cluster.node(2).held.path = '/data'
  await append(cluster, 2)
  await cluster.pass(60)
  const deleting = deleteFirst(cluster)
  for (let ms = 0; ms < 45; ms++) await cluster.pass(1)
  await releaseSyncs(t, cluster)
  t.equal(await soon(cluster, deleting), 1)
})

test('DeleteRecords does not wait for the fetch that opens a session', async t => {
  const cluster = await flowing(t)
  for (const link of cluster.node(2).links) link.drop()
  for (let step = 0; step < 10; step++) await cluster.pass(10)
  const deleting = deleteFirst(cluster)
  t.equal(await soon(cluster, deleting), 1)
})

test('a session that is evicted during a sync delays no commit', async t => {
  const cluster = await flowing(t, [ALWAYS, 'max.incremental.fetch.session.cache.slots=2'])
  const leader = cluster.node(1)
  // Only a session that is older than two minutes gives way to a larger one.
  for (let step = 0; step < 250; step++) await cluster.pass(500)
  for (const id of [2, 3]) cluster.node(id).held.path = '/data'
  await append(cluster, 2)
  const partitions = [0, 1, 2].map(partition => ({ partition }))
  const topics = [{ topicId: leader.partition().topicId, partitions }]
  const replicaState = { replicaId: 4, replicaEpoch: 1 }
  t.not((await leader.ask(fetch, 18, { replicaState, sessionEpoch: 0, topics })).sessionId, 0)
  cluster.node(3).held.release()
  await releaseSyncs(t, cluster)
})

test('an idle session has one fetch in flight', async t => {
  const cluster = await flowing(t)
  for (let step = 0; step < 200; step++) await cluster.pass(10)
  cluster.requests.length = 0
  for (let step = 0; step < 200; step++) await cluster.pass(10)
  t.ok(cluster.requests.filter(({ from }) => from === 2).length <= 4)
})

test('a report counts only on the connection of its session, in its leader epoch, for records that were sent', async t => {
  const cluster = await flowing(t)
  const leader = cluster.node(1)
  const { topicId, leaderEpoch } = leader.partition()
  const replicaState = { replicaId: 2, replicaEpoch: cluster.node(2).brokerEpoch }
  await cluster.node(2).crash()
  await append(cluster, 2)
  const fetchOn = (connectionId: number, request: RequestDraft<typeof fetch>) => {
    const whole = { ...request, replicaState, isContinued: true }
    return leader.serve(fetch, 18, whole, new AbortController().signal, { connectionId, correlationId: 1 })
  }
  const partitions = [{ partition: 0, currentLeaderEpoch: leaderEpoch, fetchOffset: 1, partitionMaxBytes: 1000 }]
  const { sessionId } = await fetchOn(-1, { sessionEpoch: 0, topics: [{ topicId, partitions }] })
  await append(cluster, 2)
  const committedAfter = (connectionId: number, epoch: number, syncedEndOffset: number): number => {
    const reported = [{ topicId, partition: 0, leaderEpoch: epoch, syncedEndOffset }]
    takeSyncedEnds({ sessionId, ...replicaState, partitions: reported }, connectionId, leader.services)
    return leader.partition().highWatermark
  }
  t.equal(committedAfter(-2, leaderEpoch, 3), 1, 'another connection')
  t.equal(committedAfter(-1, leaderEpoch - 1, 3), 1, 'another epoch')
  t.equal(committedAfter(-1, leaderEpoch, 4), 1, 'not sent')
  t.equal(committedAfter(-1, leaderEpoch, 3), 3)
  t.equal((await fetchOn(-2, { sessionId, sessionEpoch: 1 })).errorCode, ErrorCode.INVALID_FETCH_SESSION_EPOCH)
})
