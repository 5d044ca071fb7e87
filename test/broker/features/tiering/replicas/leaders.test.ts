// Leaders that lack what is in the store, in a simulated cluster.
import { type Test, test } from 'tap'
import type { SimNode } from '../../../../../clients/simulate/world/node.ts'
import { buildMarker } from '../../../../../protocol/cluster/marker.ts'
import { READ_COMMITTED, ResourceType } from '../../../../../protocol/constants.ts'
import { ErrorCode } from '../../../../../protocol/errors.ts'
import { createTopics } from '../../../../../protocol/messages/create-topics.ts'
import { incrementalAlterConfigs } from '../../../../../protocol/messages/incremental-alter-configs.ts'
import { batchesOf, lastOffset } from '../../../../../protocol/records/batch.ts'
import { longOnly } from '../../../../form.ts'
import { committedRecords } from '../../../../storage/log/committed-records.ts'
import { TieredCluster, TOPIC, valuesOf } from '../uploads/tiered-cluster.ts'

/** Two replicas among five brokers, so that the quorum outlives both. */
async function twoReplicas(t: Test): Promise<{ cluster: TieredCluster; first: SimNode; second: SimNode }> {
  const topic = { 'unclean.leader.election.enable': true }
  const cluster = await TieredCluster.start(t, { brokers: 5, topic, replicas: 2 })
  await cluster.produce(2)
  const second = cluster.world.nodes.find(each => cluster.replicaOn(each)?.isFollower)!
  return { cluster, first: cluster.leaderNode!, second }
}

async function elect(cluster: TieredCluster, node: SimNode): Promise<void> {
  await cluster.world.until(node.start(), 60_000)
  const leaderId = () => node.services!.metadata.image.topicsByName.get(TOPIC)?.partitions[0]?.leader
  await cluster.until('the election', () => leaderId() === node.id)
}

async function createPlain(cluster: TieredCluster, node: SimNode): Promise<void> {
  const assignments = [{ partitionIndex: 0, brokerIds: [node.id] }]
  const topics = [{ name: 'plain', numPartitions: -1, replicationFactor: -1, assignments }]
  await cluster.send(createTopics, 7, { topics, timeoutMs: 10_000 }, node)
}

async function readCommitted(cluster: TieredCluster): Promise<string[]> {
  const values: string[] = []
  for (let from = 0; from < cluster.leader.lastStableOffset;) {
    const { records, abortedTransactions } = await cluster.fetch(from, READ_COMMITTED)
    values.push(...committedRecords(records!, abortedTransactions ?? []).map(each => String(each.value).trim()))
    for (const at of batchesOf(records!)) from = lastOffset(records!, at) + 1
  }
  return values
}

test('a leader that needs the store serves nothing until it has its end, and delays no other partition', async t => {
  const { cluster, first, second } = await twoReplicas(t)
  second.kill()
  await cluster.produce(8)
  await cluster.uploadedTo(8)
  first.kill()
  second.wipe()
  cluster.store.faults.down = 'hangs'
  await elect(cluster, second)
  await createPlain(cluster, second)
  const errorOf = (topic: string): number => second.services!.partitions.locate(topic, null, 0).errorCode
  await cluster.until('the other partition', () => errorOf('plain') === ErrorCode.NONE)
  await cluster.world.run(12_000)
  t.strictSame([errorOf(TOPIC), cluster.world.heard.get('leadership-delayed')], [ErrorCode.NOT_LEADER_OR_FOLLOWER, 1])
  cluster.store.heal()
  await cluster.until('the leadership', () => cluster.leaderNode === second)
  await cluster.produce(1, 'new')
  t.strictSame(await cluster.consume(), [...valuesOf(0, 8), 'new8'])
})

test('if the end of the remote log is lost for good, turning tiering off lets the leader go on', longOnly, async t => {
  const { cluster, first, second } = await twoReplicas(t)
  second.kill()
  await cluster.produce(4)
  await cluster.uploadedTo(4)
  first.kill()
  for (const key of cluster.store.keys(cluster.folder)) cluster.store.objects.delete(key)
  await elect(cluster, second)
  await cluster.until('the failure', () => cluster.world.heard.has('leadership-delayed'))
  const off = { 'remote.storage.enable': 'false', 'remote.log.delete.on.disable': 'true' }
  const configs = Object.entries(off).map(([name, value]) => ({ name, configOperation: 0, value }))
  const resources = [{ resourceType: ResourceType.TOPIC, resourceName: TOPIC, configs }]
  await cluster.send(incrementalAlterConfigs, 1, { resources }, second)
  await cluster.until('the leadership', () => cluster.leaderNode === second)
  await cluster.produce(1)
  t.strictSame(await cluster.consume(), valuesOf(0, 3))
})

test('a response of the store that comes after the next election changes nothing', longOnly, async t => {
  const { cluster, first, second } = await twoReplicas(t)
  const { world, store } = cluster
  second.kill()
  await cluster.produce(8)
  await cluster.uploadedTo(8)
  first.kill()
  const held = store.hold((kind, key) => kind === 'get' && key.endsWith('.index'))
  await elect(cluster, second)
  await world.until(held.reached, 60_000)
  world.network.isolate(second.host)
  await elect(cluster, first)
  world.network.healAll()
  await cluster.until('the new role', () => cluster.replicaOn(second).isFollower)
  held.release()
  await cluster.until('the return', () => cluster.leaderNode === first && cluster.leader.leadership?.isr.size === 2)
  t.strictSame([world.heard.get('leader-began-from-store'), await cluster.consume()], [undefined, valuesOf(0, 10)])
})

test('lost markers are appended with their old results, again if the leader dies before they are committed', async t => {
  const { cluster, first, second } = await twoReplicas(t)
  second.kill()
  const producers = [true, false].map((commits, index) => ({ producerId: 7 + index, producerEpoch: 0, commits }))
  for (const { commits, ...producer } of producers) {
    await cluster.produce(1, commits ? 'committed' : 'aborted', { ...producer, transactional: true })
  }
  await cluster.produce(1)
  for (const each of producers) cluster.leader.append(buildMarker({ ...each, coordinatorEpoch: 3 }, cluster.nowMs))
  await cluster.uploadedTo(4)
  first.kill()
  first.wipe()
  for (const [index, node] of [second, first].entries()) {
    await elect(cluster, node)
    await cluster.until('the leadership', () => cluster.leaderNode === node)
    const { leader } = cluster
    t.strictSame([leader.logEndOffset, cluster.world.heard.get('lost-markers-appended')], [6, index + 1])
    t.strictSame(await readCommitted(cluster), ['v0', 'v1', 'committed2'])
    const { abortedTransactions } = await cluster.fetch(4, READ_COMMITTED)
    t.strictSame(abortedTransactions, [{ producerId: 8, firstOffset: 3 }], 'the markers say the same as the store')
    if (node === second) node.kill()
  }
  await cluster.produce(1, 'later', { producerId: 8, producerEpoch: 0, transactional: true })
  cluster.leader.append(buildMarker({ ...producers[1]!, commits: true, coordinatorEpoch: 3 }, cluster.nowMs))
  await cluster.produce(8)
  await cluster.until('the deletion', () => cluster.leader.log.localStartOffset >= 8)
  t.strictSame(await readCommitted(cluster), ['v0', 'v1', 'committed2', 'later6', ...valuesOf(8, 16)])
})

test('a partition that is opened on its first use is prepared too, and a failed preparation is repeated', async t => {
  const cluster = await TieredCluster.start(t)
  const { partitions } = cluster.services
  const runs: string[] = []
  partitions.prepareLeaders({
    isNeeded: ({ topicPartition, logEndOffset }) => topicPartition.topic === 'plain' && logEndOffset === 0,
    async run({ partition, change }) {
      if (runs.push(String(partition)) > 1) await change(log => log.truncateFullyAndStartAt(5))
    }
  })
  await createPlain(cluster, cluster.leaderNode!)
  const locate = () => partitions.locate('plain', null, 0)
  t.strictSame([runs.length, locate().errorCode], [0, ErrorCode.NOT_LEADER_OR_FOLLOWER])
  await cluster.until('the leadership', () => locate().partition !== null)
  t.strictSame([runs, locate().partition?.highWatermark], [['plain-0', 'plain-0'], 5])
})
