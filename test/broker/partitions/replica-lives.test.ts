// Replicas are created and deleted as the metadata changes. After a restart, a broker does not lead in an epoch of its
// earlier run.

import { test } from 'tap'
import { ErrorCode } from '../../../protocol/errors.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { ZERO_UUID } from '../../../protocol/types.ts'
import { decideAlterPartitionReassignments } from '../../../replication/controller/partitions/reassignments.ts'
import { decideDeleteTopics } from '../../../replication/controller/topics/topics.ts'
import { recordAt } from '../../../replication/metadata/records.ts'
import { seededRandom } from '../../harness/random.ts'
import { shows } from '../../harness/shows.ts'
import { register } from '../../replication/controller/cluster.ts'
import { takeCheckpoint } from '../../storage/log/state-access.ts'
import { type Node, ReplicatingBrokers } from './replication-fixture.ts'
import { clusterOf, isOne } from './replication-story.ts'

test('a broker creates and deletes its replicas as the metadata changes', async t => {
  const cluster = await ReplicatingBrokers.start([1, 2, 3])
  t.teardown(() => cluster.stop())
  await cluster.create('a', [[1, 2]])
  const [one, two, three] = cluster.nodes as [Node, Node, Node]
  await one.produce('1')
  const topics = [{ name: 'a', partitions: [{ partitionIndex: 0, replicas: [1, 3] }] }]
  const { image, rules } = cluster.on
  cluster.decide(
    decideAlterPartitionReassignments(image, { topics, allowReplicationFactorChange: true } as never, rules)
  )
  await cluster.until(() => cluster.registered().replicas.length === 2, 'the reassignment has ended')
  t.strictSame([...cluster.registered().isr].sort(), [1, 3])
  await cluster.settled()
  t.equal(two.partitions.get(one.partition().topicId, 0), undefined)
  t.equal((await two.disk.readdir('/data')).filter(name => name === 'a-0').length, 0)
  await isOne(t, [one, three], 'the same bytes')
  shows(t, await one.produce('2'), { errorCode: 0, baseOffset: 1 })
})

test('a new leader accepts records while the files of deleted partitions still exist', async t => {
  const cluster = await clusterOf(t)
  const [one, two] = cluster.nodes as [Node, Node, Node]
  await cluster.create('b', [[2], [2]])
  for (const index of [0, 1]) shows(t, await two.produce('old', { topic: 'b', index }), { errorCode: 0 })
  two.held.path = '/data'
  const { image, rules } = cluster.on
  cluster.decide(decideDeleteTopics(image, [{ name: 'b', topicId: ZERO_UUID }], rules))
  cluster.fence(1)
  await cluster.until(() => two.partition().isLeader, 'broker 2 leads although its disk is blocked')
  t.ok(one.isUp)
  let isForgotten = false
  const settled = two.partitions.settled().then(() => {
    isForgotten = true
  })
  // The new topic with the same name is created only after the old one has been deleted.
  const created = cluster.create('b', [[2], [2]])
  await cluster.pass(1_000)
  t.notOk(isForgotten)
  two.held.release()
  await Promise.all([settled, created])
  for (const index of [0, 1]) {
    shows(t, await two.produce('new', { topic: 'b', index }), { errorCode: 0, baseOffset: 0 })
  }
  const names = await two.disk.readdir('/data')
  t.equal(names.filter(name => name.endsWith('-delete')).length, 2)
  t.equal(names.filter(name => name.endsWith('-stray')).length, 0)
})

test('a restarted broker does not act as leader in a leader epoch from before the restart', async t => {
  const cluster = await clusterOf(t)
  const [one, two] = cluster.nodes as [Node, Node]
  await one.produce('1')
  await one.crash()
  // The metadata still names this broker as the leader, because the controller has not noticed the restart.
  await one.open()
  t.equal(cluster.registered().leader, 1)
  t.notOk(one.partition().isLeader)
  t.notOk(one.partition().isFollower)
  one.brokerEpoch = cluster.on.endOffset
  one.partitions.allowLeading()
  await one.partitions.settled()
  t.notOk(one.partition().isLeader, 'not a leader before the metadata contains the new registration')
  await one.crash()
  await cluster.restart(1)
  t.notOk(one.partition().isLeader)
  t.equal(cluster.registered().leader, 2)
  await cluster.until(() => cluster.registered().isr.length === 3)
  shows(t, await two.produce('2'), { errorCode: 0, baseOffset: 1 })
})

test('a broker that restarts from a metadata snapshot does not lead in an epoch from before the restart', async t => {
  const cluster = await clusterOf(t)
  const [one] = cluster.nodes as [Node]
  await one.produce('1')
  await one.crash()
  await one.open()
  const epoch = cluster.registered().leaderEpoch
  const reigns: number[] = []
  const partition = one.partition()
  partition.becomeLeader = role => void reigns.push(role.leaderEpoch)
  one.isDeaf = true
  await cluster.create('b', [[1, 2, 3]])
  one.isDeaf = false
  one.hear()
  one.isDeaf = true
  register(cluster.on, 1, { incarnationId: seededRandom(99).uuid() })
  one.metadata.replace(cluster.on.image.copy(), cluster.on.endOffset)
  one.brokerEpoch = cluster.on.image.brokers.get(1)?.brokerEpoch ?? -1
  one.partitions.allowLeading()
  await one.partitions.settled()
  t.notOk(reigns.includes(epoch), 'never a leader in the epoch of the earlier run')
  t.ok(partition.isFollower)
})

test('topic settings that change while a log is being opened apply to that log', async t => {
  const cluster = await ReplicatingBrokers.start([1, 2, 3])
  t.teardown(() => cluster.stop())
  const { ofMetadata: catalog } = cluster.node(2).catalog
  const open = catalog.getOrCreate.bind(catalog)
  catalog.getOrCreate = (...log) => {
    const setting = { resourceType: 2, resourceName: 'a', name: 'min.insync.replicas', value: '3' }
    cluster.decide({ records: [recordAt(cluster.on.image.metadataVersion, 'ConfigRecord', setting)], response: null })
    return open(...log)
  }
  await cluster.create('a', [[1, 2, 3]])
  for (const node of cluster.nodes) t.equal(node.partition().log.config.minInsyncReplicas, 3)
})

test('when a log directory fails, all its logs go offline, for leader and follower replicas alike', async t => {
  const cluster = await clusterOf(t)
  await cluster.create('b', [[1, 2, 3]])
  const one = cluster.nodes[0]!
  shows(t, await one.produce('1', { topic: 'b' }), { errorCode: 0 })
  one.disk.inject({ operation: 'sync', path: '/a-0/', code: 'EIO' })
  shows(t, await one.produce('1'), { errorCode: ErrorCode.KAFKA_STORAGE_ERROR })
  t.notOk(one.partition(0, 'b').log.isOffline)
  for (const topic of ['a', 'b']) {
    shows(t, await one.produce('2', { topic }), { errorCode: ErrorCode.KAFKA_STORAGE_ERROR }, topic)
  }
})

test('a broker that restarts and then becomes leader recognises the last five batches of each producer', async t => {
  const cluster = await clusterOf(t)
  const [one, two, three] = cluster.nodes as [Node, Node, Node]
  const sendAll = async (leader: Node) => {
    const offsets: unknown[] = []
    for (let baseSequence = 0; baseSequence < 5; baseSequence++) {
      const records = [{ timestamp: 1_000, key: null, value: Buffer.from('v') }]
      const batch = buildBatch({ producerId: 5, producerEpoch: 0, baseSequence, records })
      const topicData = [{ name: 'a', partitionData: [{ index: 0, records: batch }] }]
      const { responses } = await leader.ask(produce, 12, { acks: -1, timeoutMs: 30_000, topicData })
      const answer = responses[0]?.partitionResponses[0]
      offsets.push(answer?.errorCode === 0 ? answer.baseOffset : answer?.errorCode)
    }
    return offsets
  }
  const inTime = async <T>(work: Promise<T>): Promise<T> => {
    let isDone = false
    void work.finally(() => {
      isDone = true
    })
    await cluster.until(() => isDone)
    return work
  }
  t.strictSame(await inTime(sendAll(one)), [0, 1, 2, 3, 4])
  for (const node of [two, three]) await takeCheckpoint(node.partition().log)
  await two.crash()
  cluster.fence(2)
  await cluster.restart(2)
  await cluster.until(() => cluster.registered().isr.length === 3)
  await one.crash()
  cluster.fence(1)
  await cluster.until(() => two.partition().isLeader || three.partition().isLeader)
  const [leader, other] = two.partition().isLeader ? [two, three] : [three, two]
  t.strictSame(await inTime(sendAll(leader)), [0, 1, 2, 3, 4], `broker ${leader.id}`)
  await leader.crash()
  cluster.fence(leader.id)
  await cluster.until(() => other.partition().isLeader)
  t.strictSame(await inTime(sendAll(other)), [0, 1, 2, 3, 4], `broker ${other.id}`)
  t.equal(other.partition().logEndOffset, 5)
})
