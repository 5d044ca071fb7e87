// Partitions, followers and leaders of three brokers, on disks that lose data which was not synced.
import assert from 'node:assert/strict'
import { test } from 'tap'
import { onFetch } from '../../../broker/handlers/records/fetch.ts'
import { wholeBatches } from '../../../broker/partitions/whole-batches.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { lastOffset, sizeInBytes } from '../../../protocol/records/batch.ts'
import { recordAt } from '../../../replication/metadata/records.ts'
import { seededRandom } from '../../harness/random.ts'
import { shows } from '../../harness/shows.ts'
import type { Node } from './replication-fixture.ts'
import { clusterOf, isOne } from './replication-story.ts'

test('an acknowledged record is synced on every in-sync replica', async t => {
  const cluster = await clusterOf(t)
  const [one, two, three] = cluster.nodes as [Node, Node, Node]
  shows(t, await one.produce('x'), { errorCode: 0, baseOffset: 0 })
  for (const node of cluster.nodes) t.equal(node.partition().log.durableEndOffset, 1)
  const { sizeInBytes } = one.partition().log
  t.strictSame([one.fetchedBytes, two.fetchedBytes, three.fetchedBytes], [0, sizeInBytes, sizeInBytes])
  two.held.path = '/a-0/'
  let acked = false
  const waiting = one.produce('y').then(response => {
    acked = true
    return response
  })
  await cluster.until(() => two.partition().logEndOffset === 2, 'broker 2 has the records')
  await cluster.until(() => three.partition().log.durableEndOffset === 2)
  await cluster.pass(2_000)
  t.notOk(acked, 'broker 2 has written the record, but not synced it')
  t.equal(one.partition().highWatermark, 1)
  two.held.release()
  await cluster.until(() => acked)
  shows(t, await waiting, { errorCode: 0, baseOffset: 1 })
  await cluster.until(() => two.partition().highWatermark === 2 && three.partition().highWatermark === 2)
  await isOne(t, cluster.nodes, 'the same bytes')
  t.notOk(two.partition().isLeader)
  t.ok(two.partition().isFollower)
})

test('a leader that hands over tells its followers each high watermark at once', async t => {
  const cluster = await clusterOf(t)
  const [one, , three] = cluster.nodes as [Node, Node, Node]
  const told = () => cluster.pass(30).then(() => three.partition().highWatermark)
  await one.produce('x')
  t.equal(await told(), 0, 'otherwise it comes with the next response')
  one.partitions.beginHandOver()
  t.equal(await told(), 1)
  await one.produce('y')
  t.equal(await told(), 2)
})

test('consumers read committed records only, and diverging followers do not advance the high watermark', async t => {
  const cluster = await clusterOf(t)
  const [one, two, three] = cluster.nodes as [Node, Node, Node]
  await one.produce('x')
  // After this, broker 2 leads in a new epoch.
  cluster.fence(1)
  cluster.unfence(1)
  await cluster.until(() => cluster.registered().isr.length === 3)
  const { leaderEpoch, leader } = cluster.registered()
  t.equal(leader, 2)
  one.held.path = '/a-0/'
  void two.produce('y')
  await cluster.until(() => three.partition().log.durableEndOffset === 2)
  const { topicId } = two.partition()
  const fetchAs = async (replicaId: number, from: number, lastFetchedEpoch = -1) => {
    const response = await two.ask(onFetch.api, 18, {
      replicaState: { replicaId, replicaEpoch: cluster.nodes.find(each => each.id === replicaId)?.brokerEpoch ?? -1 },
      maxWaitMs: 0,
      minBytes: 0,
      maxBytes: 10_000,
      isolationLevel: 0,
      topics: [
        {
          topicId,
          partitions: [
            {
              partition: 0,
              currentLeaderEpoch: leaderEpoch,
              fetchOffset: from,
              lastFetchedEpoch,
              partitionMaxBytes: 9_999
            }
          ]
        }
      ]
    })
    return response.responses[0]?.partitions[0]
  }
  const consumer = await fetchAs(-1, 1)
  t.equal(consumer?.highWatermark, 1)
  t.equal(consumer?.records?.length ?? 0, 0, 'consumers do not get uncommitted records')
  t.ok((await fetchAs(3, 1))?.records?.length, 'a follower gets uncommitted records')
  shows(t, await fetchAs(4, 1), { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER }, 'broker 4 has no replica')
  shows(t, await fetchAs(1, 2, 0), { divergingEpoch: { epoch: 0, endOffset: 1 } })
  for (let i = 0; i < 50; i++) await cluster.pass(20)
  t.equal(two.partition().highWatermark, 1, 'the log of broker 1 diverges, so its offset does not count')
  one.held.release()
  await cluster.until(() => two.partition().highWatermark === 2)
})

test('a leader retries an AlterPartition request whose outcome is unknown', async t => {
  const cluster = await clusterOf(t, { set: ['replica.lag.time.max.ms=1000'] })
  const [one] = cluster.nodes as [Node]
  let failures = 0
  cluster.onAlter = () => {
    if (failures++ < 3) throw new MoldauError('ERR_TIMEOUT', 'no controller')
  }
  cluster.cuts.add('3>1')
  void one.produce('x', { acks: 1 })
  await cluster.until(() => cluster.registered().isr.length === 2)
  t.equal(failures, 4)
  await cluster.until(() => one.partition().highWatermark === 1)
  t.equal(one.lines.filter(line => line.msg === 'alter-partition-failed').length, 3)
})

test('the high watermark does not advance before the leader has synced its own log', async t => {
  const cluster = await clusterOf(t)
  const [one, two, three] = cluster.nodes as [Node, Node, Node]
  one.held.path = '/a-0/'
  const waiting = one.produce('x')
  await cluster.until(() => two.partition().log.durableEndOffset === 1 && three.partition().log.durableEndOffset === 1)
  await cluster.pass(1_000)
  t.equal(one.partition().highWatermark, 0)
  one.held.release()
  shows(t, await waiting, { errorCode: 0 })
})

test("the new leader's records replace those that the dead leader had not synced, at the same offsets", async t => {
  const cluster = await clusterOf(t)
  const [one, two, three] = cluster.nodes as [Node, Node, Node]
  await one.produce('kept')
  // With these faults, broker 2 gets records that broker 1 never syncs and broker 3 never gets.
  cluster.cuts.add('3>1')
  one.held.path = '/a-0/'
  for (const each of ['lost 1', 'lost 2', 'lost 3']) void one.produce(each)
  await cluster.until(() => two.partition().log.durableEndOffset === 4)
  t.equal(one.partition().highWatermark, 1)
  await one.crash()
  cluster.fence(2)
  cluster.fence(1)
  t.equal(cluster.registered().leader, 3)
  cluster.unfence(2)
  await cluster.settled()
  const waiting = three.produce('new')
  await cluster.until(() => three.partition().highWatermark === 2)
  shows(t, await waiting, { errorCode: 0, baseOffset: 1 })
  await cluster.until(
    () => two.partition().log.durableEndOffset === 2,
    'broker 2 has truncated its log and fetched the new records'
  )
  one.held.release()
  await cluster.restart(1)
  await cluster.until(() => one.partition().log.durableEndOffset === 2)
  await cluster.until(() => cluster.registered().isr.length === 3, 'all replicas are in sync again')
  await isOne(t, cluster.nodes, 'the same bytes')
  t.strictSame(
    two.partition().log.epochs.entries.map(each => each.startOffset),
    [0, 1]
  )
  t.ok(two.lines.some(line => line.msg === 'log-cut'))
  t.notOk(two.lines.some(line => line.msg === 'log-cut-below-high-watermark'))
})

test("waiting produce requests get an error with the new leader's id as soon as another broker leads", async t => {
  const cluster = await clusterOf(t)
  const [one, two] = cluster.nodes as [Node, Node]
  two.held.path = '/a-0/'
  const waiting = one.produce('x')
  const idle = one.produce('y', { acks: 1 })
  await cluster.until(() => one.partition().logEndOffset === 2)
  shows(t, await idle, { errorCode: 0 }, 'acks=1 does not wait for followers')
  cluster.fence(1)
  await cluster.settled()
  const { leader, leaderEpoch } = cluster.registered()
  t.equal(leader, 2)
  shows(t, await waiting, {
    errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER,
    baseOffset: -1,
    currentLeader: { leaderId: 2, leaderEpoch },
    nodeEndpoints: [{ nodeId: 2, host: 'host-2' }]
  })
  shows(t, await one.produce('z'), { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER, currentLeader: { leaderId: 2 } })
  two.held.release()
})

test('a pending produce request is still acknowledged if the same broker stays leader in the next epoch', async t => {
  const cluster = await clusterOf(t)
  const [one, two] = cluster.nodes as [Node, Node]
  two.held.path = '/a-0/'
  let response: object | null = null
  void one.produce('1').then(got => {
    response = got
  })
  await cluster.until(() => two.partition().logEndOffset === 1)
  const { topicId } = one.partition()
  // Broker 1 stays the leader, but in a new epoch. This happens at the end of a reassignment.
  const again = { topicId, partitionId: 0, leader: 1 }
  cluster.decide({
    records: [recordAt(cluster.on.image.metadataVersion, 'PartitionChangeRecord', again)],
    response: null
  })
  await cluster.settled()
  await cluster.pass(100)
  t.equal(response, null, 'the request still waits, because the log has its records')
  t.equal(one.partition().highWatermark, 0)
  two.held.release()
  await cluster.until(() => response !== null)
  shows(t, response, { errorCode: 0, baseOffset: 0 })
})

test('a slow follower leaves and rejoins the ISR; produce requests fail below min.insync.replicas', async t => {
  const cluster = await clusterOf(t, { min: 2, set: ['replica.lag.time.max.ms=1000'] })
  const [one, two, three] = cluster.nodes as [Node, Node, Node]
  await one.produce('x')
  cluster.cuts.add('3>1')
  void one.produce('y', { acks: 1 })
  await cluster.until(() => cluster.registered().isr.length === 2)
  t.strictSame(cluster.registered().isr, [1, 2])
  await cluster.until(() => one.partition().highWatermark === 2, 'the remaining replicas commit')
  cluster.cuts.add('2>1')
  const waiting = one.produce('z', { timeoutMs: 5_000 })
  await cluster.until(() => cluster.registered().isr.length === 1)
  shows(t, await one.produce('refused'), { errorCode: ErrorCode.NOT_ENOUGH_REPLICAS })
  await cluster.pass(6_000)
  shows(
    t,
    await waiting,
    { errorCode: ErrorCode.REQUEST_TIMED_OUT },
    'the record is in the log, and may be committed later'
  )
  t.equal(one.partition().highWatermark, 2, 'nothing is committed below min.insync.replicas')
  cluster.cuts.clear()
  await cluster.until(() => cluster.registered().isr.length === 3)
  await cluster.until(() => one.partition().highWatermark === 3)
  await cluster.until(() => two.partition().highWatermark === 3 && three.partition().highWatermark === 3)
})

test('a leader that was paused ignores fenced replicas and fetches with a stale broker epoch (KIP-903)', async t => {
  const cluster = await clusterOf(t, { set: ['replica.lag.time.max.ms=1000'] })
  const [one, , three] = cluster.nodes as [Node, Node, Node]
  await one.produce('x')
  const old = three.brokerEpoch
  await three.crash()
  await cluster.restart(3)
  await cluster.until(() => cluster.registered().isr.length === 3)
  const { topicId } = one.partition()
  const late = (replicaEpoch: number) =>
    one.ask(onFetch.api, 18, {
      replicaState: { replicaId: 3, replicaEpoch },
      maxWaitMs: 0,
      minBytes: 1,
      maxBytes: 1_000,
      topics: [
        { topicId, partitions: [{ partition: 0, currentLeaderEpoch: 0, fetchOffset: 0, partitionMaxBytes: 99 }] }
      ]
    } as never)
  const refused = await late(old)
  t.equal(refused.responses[0]?.partitions[0]?.errorCode, ErrorCode.NOT_LEADER_OR_FOLLOWER)
  // The leader receives no more metadata, so it does not learn that broker 3 is fenced.
  one.isDeaf = true
  await three.crash()
  cluster.fence(3)
  t.strictSame(cluster.registered().isr, [1, 2])
  await cluster.pass(600)
  t.strictSame([...(cluster.registered().isr ?? [])], [1, 2])
  one.isDeaf = false
  one.hear()
})

test('no acknowledged record is lost or changed during random changes of leaders and links', async t => {
  const cluster = await clusterOf(t, { min: 2, set: ['replica.lag.time.max.ms=2000'] })
  const { below } = seededRandom(7)
  const acked = new Map<number, string>()
  let next = 0
  const down = new Set<number>()
  for (let round = 0; round < 120; round++) {
    const leader = cluster.nodes.find(node => node.isUp && node.partition().isLeader)
    for (let i = below(4); leader && i > 0; i--) {
      const value = `value ${next++}`
      leader.produce(value, { timeoutMs: 2_000 }).then(response => {
        if (response.errorCode === 0) acked.set(response.baseOffset as number, value)
      })
    }
    const id = 1 + below(3)
    const what = below(8)
    if (what === 0 && down.size === 0) {
      down.add(id)
      await cluster.node(id).crash()
      cluster.fence(id)
    } else if (what === 1 && down.size > 0) {
      const [each] = [...down]
      down.clear()
      await cluster.restart(each as number)
    } else if (what === 2) cluster.cuts.add(`${id}>${1 + below(3)}`)
    else if (what === 3) cluster.cuts.clear()
    else if (what === 4) for (const link of cluster.node(id).links) link.drop()
    for (let i = below(40); i > 0; i--) await cluster.pass(1 + below(20))
  }
  cluster.cuts.clear()
  for (const id of down) await cluster.restart(id)
  await cluster.until(() => cluster.registered().isr.length === 3, 'all in sync')
  const leader = cluster.node(cluster.registered().leader)
  await cluster.until(() => leader.partition().highWatermark === leader.partition().logEndOffset)
  shows(t, await leader.produce('the last one'), { errorCode: 0 })
  await isOne(t, cluster.nodes, 'the same bytes')
  const values = new Map<number, string>()
  for await (const batch of wholeBatches(leader.partition().log, 0, leader.partition().logEndOffset)) {
    for (let at = 0; at < batch.length; at += sizeInBytes(batch, at)) {
      const text = batch.subarray(at, at + sizeInBytes(batch, at)).toString('latin1')
      values.set(lastOffset(batch, at), /value \d+/.exec(text)?.[0] ?? '')
    }
  }
  for (const [offset, value] of acked)
    assert.equal(values.get(offset), value, `the acknowledged record at offset ${offset}`)
  t.ok(acked.size > 30, `${acked.size} of ${next} records were acknowledged`)
})
