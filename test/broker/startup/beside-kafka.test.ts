// What a starting broker does, or refuses, in a cluster with nodes of Apache Kafka.
import { test } from 'tap'
import { loadConfig } from '../../../broker/config/config.ts'
import { checkTieredTopics } from '../../../broker/features/tiering/access/access.ts'
import { checkSeveralBrokers } from '../../../broker/startup/check-data.ts'
import { SimulatedCluster } from '../../../clients/simulate/world/world.ts'
import { recordAt } from '../../../replication/metadata/records.ts'
import { cluster, idOf, KAFKA_FEATURES, restartAs, withTopic } from '../../replication/controller/cluster.ts'

const OF_CLUSTER = [
  'node.id=1',
  'controller.quorum.voters=1@localhost:9093,2@other:9093',
  'controller.listener.names=CONTROLLER',
  'listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093'
]

test('--brokers is refused while another node runs Kafka', async t => {
  const on = cluster([1, 2])
  const start = (count: number) => () =>
    checkSeveralBrokers(loadConfig({ set: [...OF_CLUSTER, `moldau.brokers=${count}`] }).config, on.image, [1, 2])
  restartAs(on, 1, KAFKA_FEATURES)
  t.doesNotThrow(start(2), 'its own last process does not count')
  restartAs(on, 2, KAFKA_FEATURES)
  t.throws(start(2), { code: 'ERR_CONFIG', message: /^--brokers: .* node 2 runs Apache Kafka/ })
  t.doesNotThrow(start(1))
})

test('a broker does not start beside a topic that Kafka has tiered, even if it names a store', async t => {
  const on = withTopic([1, 2], [1])
  restartAs(on, 2, KAFKA_FEATURES)
  const put = (resourceType: number, resourceName: string, name: string, value: string) =>
    on.image.apply(recordAt(33, 'ConfigRecord', { resourceType, resourceName, name, value }))
  put(2, 'a', 'remote.storage.enable', 'true')
  const start = () => checkTieredTopics(loadConfig({ set: ['moldau.remote.store=s3://bucket'] }).config, on.image)
  t.throws(start, { message: /cannot read what Kafka's plug-in has stored/ })
  put(100, 'cluster', 'owner', '{"claim":"1-a"}')
  t.doesNotThrow(start)
})

async function withReplicatedTopic(settings: Record<string, string> = {}) {
  const world = new SimulatedCluster({ seed: 1, brokers: 3, settings })
  await world.start()
  const topics = [{ name: 'a', numPartitions: 1, replicationFactor: 3 }]
  await world.until(world.node(1).services!.channel.createTopics({ topics, timeoutMs: 5000 }), 5000)
  await world.run(500)
  return { world, active: world.nodes.find(node => node.services!.controller.isActive)!.services! }
}

test("a broker with one directory corrects the lost one that Kafka's controller leaves in the metadata", async t => {
  const { world, active } = await withReplicatedTopic()
  t.teardown(() => world.end())
  const { topicId, partitions } = active.metadata.image.topicsByName.get('a')!
  const before = [...partitions[0]!.directories]
  const directories = before.with(2, idOf('an earlier disk'))
  const records = [recordAt(33, 'PartitionChangeRecord', { topicId, partitionId: 0, directories })]
  await world.until(
    active.controller.decide(() => ({ records, response: null })),
    5000
  )
  await world.run(1000)
  t.strictSame([...active.metadata.image.partition(topicId, 0)!.directories], before)
})

test('a broker that wants to use the object store is told that Kafka is the reason why it cannot', async t => {
  const { world, active } = await withReplicatedTopic()
  t.teardown(() => world.end())
  const kafka = {
    ...active.metadata.image.brokers.get(1)!,
    brokerId: 9,
    fenced: true,
    logDirs: [],
    features: KAFKA_FEATURES
  }
  const records = [recordAt(33, 'RegisterBrokerRecord', kafka)]
  await world.until(
    active.controller.decide(() => ({ records, response: null })),
    5000
  )
  const change = { resource: 'cluster', name: 'owner', value: '{"sequence":1}', expectedSequence: 0, leaderEpoch: -1 }
  const outcome = await world.until(active.tiering.state.commit(change).catch(String), 5000)
  t.match(outcome, /not used until no node runs Apache Kafka/)
})

test('when the last node of Kafka has left, a broker gives back the machine that Kafka has dropped', async t => {
  const { world, active } = await withReplicatedTopic({ 'moldau.machine': 'big' })
  t.teardown(() => world.end())
  const state = () => {
    const { brokers, topicsByName } = active.metadata.image
    return { broker: brokers.get(1)!, partition: topicsByName.get('a')!.partitions[0] }
  }
  const before = state()
  const kafka = { ...before.broker, brokerId: 9, fenced: true, logDirs: [], features: KAFKA_FEATURES }
  const records = [kafka, before.broker].map(each => recordAt(33, 'RegisterBrokerRecord', { ...each, machine: null }))
  await world.until(
    active.controller.decide(() => ({ records, response: null })),
    5000
  )
  await world.run(3000)
  t.equal(state().broker.machine, null)
  await world.until(active.controller.unregisterBroker(9), 5000)
  await world.run(5000)
  t.strictSame(state(), before)
})
