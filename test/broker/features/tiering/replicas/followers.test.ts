// Followers of tiered partitions, and replicas that have lost their checkpoint files, in a simulated cluster.
import { test } from 'tap'
import type { Partition } from '../../../../../broker/partitions/partition/partition.ts'
import type { SimNode } from '../../../../../clients/simulate/world/node.ts'
import { createTopics } from '../../../../../protocol/messages/create-topics.ts'
import { offsetForLeaderEpoch } from '../../../../../protocol/messages/offset-for-leader-epoch.ts'
import { buildBatch } from '../../../../../protocol/records/builder.ts'
import { longOnly } from '../../../../form.ts'
import { TieredCluster, TOPIC, valuesOf } from '../uploads/tiered-cluster.ts'

const followerOf = (cluster: TieredCluster): SimNode =>
  cluster.world.nodes.findLast(each => each.services?.partitions.get(cluster.topicId, 0)?.isFollower)!
const startsOf = ({ log }: Partition) => [log.logStartOffset, log.localStartOffset]
const inSync = (cluster: TieredCluster, count: number): Promise<void> =>
  cluster.until(`${count} replicas in sync`, () => cluster.leader.leadership?.isr.size === count)

/** Returns the follower, which is down and has two of the 22 records. The leader's disk begins at 20. */
async function leaveBehind(cluster: TieredCluster): Promise<SimNode> {
  await cluster.produce(2)
  const follower = followerOf(cluster)
  follower.kill()
  for (const baseSequence of [0, 1]) await cluster.produce(1, 'v', { producerId: 7, producerEpoch: 0, baseSequence })
  await cluster.produce(18)
  await cluster.until('the deletion', () => cluster.leader.log.localStartOffset === 20)
  return follower
}

test('a replica that is far behind copies only the tail, and knows the start, the epochs and the producers', async t => {
  const cluster = await TieredCluster.start(t, { brokers: 3, replicas: 2 })
  const follower = await leaveBehind(cluster)
  cluster.leader.deleteRecordsBefore(1)
  const epochs = [...cluster.leader.log.epochs.entries]
  await cluster.world.start()
  await inSync(cluster, 2)
  t.strictSame(startsOf(cluster.replicaOn(follower)), [1, 20])
  t.equal(cluster.replicaOn(follower).log.sizeInBytes, cluster.leader.log.sizeInBytes)
  follower.crash('drop')
  t.match(String(follower.disk.read('/disk/data/log-start-offset-checkpoint')), /^orders 0 1$/m)
  await cluster.world.start()
  await inSync(cluster, 2)
  await cluster.killLeader()
  const { log } = cluster.leader
  t.strictSame([cluster.leaderNode?.id, log.epochs.entries.slice(0, epochs.length)], [follower.id, epochs])
  t.strictSame(
    log.producers.get(7)?.batches.map(each => each.lastOffset),
    [2, 3]
  )
  t.strictSame(await cluster.consume(), valuesOf(1, 22))
})

test('while the store is down, such a replica waits, and its other partitions do not', longOnly, async t => {
  const cluster = await TieredCluster.start(t, { brokers: 3 })
  const { world, store } = cluster
  const brokerIds = [...cluster.services.metadata.image.topicsByName.get(TOPIC)!.partitions[0]!.replicas]
  const plain = {
    name: 'plain',
    numPartitions: -1,
    replicationFactor: -1,
    assignments: [{ partitionIndex: 0, brokerIds }]
  }
  await cluster.send(createTopics, 7, { topics: [plain], timeoutMs: 10_000 })
  const follower = await leaveBehind(cluster)
  store.faults.down = 'refuses'
  await world.start()
  const other = cluster.services.partitions.locate('plain', null, 0).partition!
  await cluster.until('the other partition', () => other.leadership?.isr.size === 3)
  const gets = store.requests.get
  let slowestMs = 0
  for (const untilMs = world.nowMs + 5000; world.nowMs < untilMs; await world.run(15)) {
    const fromMs = world.nowMs
    const end = other.append(buildBatch({ records: [{ timestamp: 1, key: null, value: null }] }))
    await cluster.until('the commit', () => other.highWatermark === end)
    slowestMs = Math.max(slowestMs, world.nowMs - fromMs)
    if (end === 1) slowestMs = 0
    if (end === 100) store.faults.latencyMs = 300
  }
  t.ok(slowestMs < 40, `${slowestMs} simulated ms`)
  t.ok(store.requests.get - gets < 20, 'it backs off')
  t.strictSame([cluster.replicaOn(follower).logEndOffset, world.heard.get('follower-waits-for-store')], [2, 1])
  store.heal()
  await inSync(cluster, 3)
  t.ok(follower.services!.tiering.counts.total.buildAuxStateErrors > 0)
})

test('with follower.fetch.last.tiered.offset.enable, an empty replica skips what is uploaded, if it can', async t => {
  const settings = { 'follower.fetch.last.tiered.offset.enable': true }
  const cluster = await TieredCluster.start(t, { brokers: 3, settings, topic: { 'local.retention.bytes': -2 } })
  await cluster.produce(10)
  await cluster.uploadedTo(8)
  const follower = followerOf(cluster)
  const startsAfterWipe = async (): Promise<number[]> => {
    follower.kill()
    follower.wipe()
    await inSync(cluster, 2)
    await cluster.world.start()
    await inSync(cluster, 3)
    return startsOf(cluster.replicaOn(follower))
  }
  t.strictSame(await startsAfterWipe(), [0, 8])
  cluster.store.faults.down = 'refuses'
  t.strictSame(await startsAfterWipe(), [0, 0])
})

test('a broker without its checkpoint files has the same log start, and gets the epochs from the store', async t => {
  const cluster = await TieredCluster.start(t)
  const [node] = cluster.world.nodes as [SimNode]
  await cluster.produce(6)
  await cluster.killLeader()
  await cluster.produce(12)
  cluster.leader.deleteRecordsBefore(3)
  await cluster.until(
    'the deletion',
    () => cluster.leader.log.localStartOffset === 16 && cluster.remote.startOffset === 3
  )
  const [first, second] = cluster.leader.log.epochs.entries
  await cluster.world.until(node.stop(), 60_000)
  const checkpoints = node.disk.filesUnder('/').filter(each => /(orders-0\/leader-epoch|offset)-checkpoint$/.test(each))
  for (const file of checkpoints) node.disk.flipBitAt(file, 0)
  cluster.store.faults.down = 'refuses'
  await cluster.world.start()
  await cluster.produce(4)
  t.strictSame(
    [startsOf(cluster.leader), cluster.leader.log.lacksEpochs],
    [[3, 16], true],
    'it leads without the store'
  )
  cluster.store.heal()
  await cluster.uploadedTo(20)
  await cluster.killLeader()
  t.strictSame(cluster.leader.log.epochs.entries.slice(0, 2), [first, second])
  const partitions = [{ partition: 0, currentLeaderEpoch: -1, leaderEpoch: first!.epoch }]
  const { topics } = await cluster.send(offsetForLeaderEpoch, 4, {
    replicaId: -1,
    topics: [{ topic: TOPIC, partitions }]
  })
  t.equal(topics[0]?.partitions[0]?.endOffset, 6)
  t.strictSame(await cluster.consume(), valuesOf(3, 22))
})

test('a damaged log is fetched again from the end of the remote log', async t => {
  const cluster = await TieredCluster.start(t, { brokers: 3 })
  await cluster.produce(10)
  const follower = followerOf(cluster)
  await cluster.until('the deletion', () => cluster.replicaOn(follower).log.localStartOffset === 8)
  await cluster.until('the deletion', () => cluster.leader.log.localStartOffset === 8)
  await cluster.world.until(follower.stop(), 60_000)
  const files = follower.disk.filesUnder('/').filter(each => /orders-0\/(0+8\.log|leader-epoch-checkpoint)$/.test(each))
  for (const file of files) follower.disk.flipBitAt(file, file.endsWith('.log') ? 100 : 0)
  await cluster.world.start()
  await inSync(cluster, 3)
  t.strictSame(
    [cluster.world.heard.get('damaged-log-fetched-again'), startsOf(cluster.replicaOn(follower))],
    [1, [0, 8]]
  )
})
