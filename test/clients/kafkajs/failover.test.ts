// `moldau/kafkajs` on three brokers, of which one dies, freezes or hands a partition over.
// Runs alone: its brokers stop when the last test of the process has ended.
import tap, { test } from 'tap'
import { startCluster } from '../../harness/brokers.ts'
import { eventually } from '../../harness/waiting.ts'
import { numbers, Stage, sorted, spread } from './stage.ts'

const cluster = await startCluster({
  settings: {
    'offsets.topic.num.partitions': 1,
    'transaction.state.log.num.partitions': 1,
    'unclean.leader.election.interval.ms': 500
  }
})
tap.teardown(() => cluster.stop())

const partitionsOf = async ({ admin }: Stage, ...topics: string[]) =>
  (await admin.fetchTopicMetadata({ topics })).topics.flatMap(each => each.partitions)
const allInSync = (stage: Stage) =>
  eventually(
    () => partitionsOf(stage),
    all => all.every(each => each.isr.length === each.replicas.length)
  )

test('a silent seed is passed over', async t => {
  const stage = new Stage(t, cluster)
  stage.silent.add(cluster.node(1).port)
  await t.resolves(stage.producer({ idempotent: true }))
})

for (const [fault, recovery] of [
  ['kill', 'restart'],
  ['pause', 'resume']
] as const) {
  test(`${fault} of a leader and coordinator: each record is handled once and in order, without a join`, async t => {
    const stage = await new Stage(t, cluster).create(6)
    await stage.member({ sessionTimeout: 1_000_000 })
    const { put } = await stage.producer({ idempotent: true })
    await put(numbers(6), 6)
    const { leader } = (await partitionsOf(stage, '__consumer_offsets'))[0]!
    await cluster[fault](leader)
    await Promise.all(numbers(9, 1).map(each => put(numbers(6, 6 * Number(each)), 6)))
    t.strictSame(await stage.handledWith(numbers(60)), numbers(60))
    const first = stage.handled.filter(each => Number(each) % 6 === 0)
    t.strictSame([first, stage.joins], [sorted(first), 1])
    await cluster[recovery](leader)
    await allInSync(stage)
  })
}

test('a transaction outlasts its coordinator', async t => {
  const stage = await new Stage(t, cluster).create(3)
  const { topic } = stage
  await stage.member()
  const transaction = await (await stage.producer({ transactionalId: topic })).transaction()
  await transaction.send({ topic, messages: spread(numbers(6), 3) })
  const { leader } = (await partitionsOf(stage, '__transaction_state'))[0]!
  stage.atNext('EndTxn', () => {
    stage.silent.add(cluster.node(leader).port)
    void cluster.kill(leader)
  })
  await transaction.commit()
  t.strictSame(await stage.handledWith(numbers(6)), numbers(6))
  stage.silent.clear()
  await cluster.restart(leader)
  await allInSync(stage)
})

async function moveTo(stage: Stage, nodeId: number): Promise<void> {
  const admin = cluster.kafka().admin()
  await admin.alterPartitionReassignments({
    topics: [{ topic: stage.topic, partitionAssignment: [{ partition: 0, replicas: [nodeId] }] }]
  })
  await eventually(
    () => admin.listPartitionReassignments({}),
    open => open.topics.length === 0
  )
  await admin.disconnect()
}

async function onFirstBroker(stage: Stage): Promise<Stage> {
  const replicaAssignment = [{ partition: 0, replicas: [1] }]
  await stage.admin.createTopics({ topics: [{ topic: stage.topic, replicaAssignment }], waitForLeaders: false })
  await stage.stored()
  return stage
}

test('a silent leader is left when its partition moves, although it stays in the cluster', async t => {
  const stage = await onFirstBroker(new Stage(t, cluster))
  const { put } = await stage.producer()
  await put(['0'])
  stage.silent.add(cluster.node(1).port)
  await Promise.all([put(['1']), moveTo(stage, 2)])
  t.strictSame(await stage.stored(), numbers(2))
})

test('a partition that moves during its handler is not handled a second time', async t => {
  const stage = await onFirstBroker(new Stage(t, cluster))
  const consumer = await stage.consumer({ metadataMaxAge: 100 })
  const duringMove = async (): Promise<void> => {
    await moveTo(stage, 2)
    let updates = 0
    await new Promise(resolve =>
      consumer.on(
        'consumer.network.request',
        each => each.payload.apiName === 'Metadata' && ++updates === 3 && resolve(null)
      )
    )
  }
  await consumer.run({
    partitionsConsumedConcurrently: 2,
    async eachMessage(payload) {
      if (stage.handled.length === 0) await duringMove()
      await stage.eachMessage(payload)
    }
  })
  await cluster.produce(stage.topic, numbers(2))
  await stage.handledWith(['1'])
  await cluster.produce(stage.topic, ['2'])
  t.strictSame(await stage.handledWith(['2']), numbers(3))
})

test('after an unclean election, a paused and a restarted consumer continue where the log was truncated', async t => {
  const stage = new Stage(t, cluster)
  const { topic } = stage
  const configEntries = [
    { name: 'unclean.leader.election.enable', value: 'true' },
    { name: 'min.insync.replicas', value: '1' }
  ]
  await stage.admin.createTopics({
    topics: [{ topic, configEntries, replicaAssignment: [{ partition: 0, replicas: [2, 3] }] }]
  })
  const paused = await stage.member({ sessionTimeout: 1_000_000 })
  const stopped = await stage.member({ groupId: 'restarted' })
  const { put } = await stage.producer()
  const countOf = (value: string): number => stage.handled.filter(each => each === value).length
  await put(['0'])
  await cluster.kill(3)
  await put(['1', '2'])
  await stage.until(() => countOf('2') >= 2)
  paused.pause([{ topic }])
  await stopped.disconnect()
  await cluster.kill(2)
  await cluster.restart(3)
  await put(['3', '4', '5'])
  await cluster.restart(2)
  paused.resume([{ topic }])
  await stage.member({ groupId: 'restarted' })
  await stage.until(() => countOf('5') >= 2)
  t.strictSame(['3', '4'].map(countOf), [2, 2])
  t.strictSame(
    stage.logs.filter(each => /truncated/.test(each.message)).map(each => each.resetTo),
    ['1', '1']
  )
})
