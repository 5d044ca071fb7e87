// How a registry finds the leader of its topic. A replaced leader lacks the newest schemas, and would give an id out twice.
import { test } from 'tap'
import { Brokers } from '../../../../../broker/features/schemas/topic/brokers.ts'
import { BROKER_PORT } from '../../../../../clients/simulate/world/layout.ts'
import { SimulatedCluster } from '../../../../../clients/simulate/world/world.ts'

const TOPIC = '_schemas'
const LIMIT_MS = 30_000

test('a node with old metadata learns the leader from a majority of the replicas, or names none', async t => {
  const world = new SimulatedCluster({ seed: 1, brokers: 3 })
  t.teardown(() => world.end())
  await world.start()
  const stale = world.node(1)
  const others = [world.node(2), world.node(3)]
  const assignments = [{ partitionIndex: 0, brokerIds: [1, 2, 3] }]
  const topics = [{ name: TOPIC, numPartitions: -1, replicationFactor: -1, assignments }]
  await world.until(stale.services!.channel.createTopics({ topics, timeoutMs: LIMIT_MS }), LIMIT_MS)
  const leaders = () =>
    world.nodes.map(each => each.services!.metadata.image.topicsByName.get(TOPIC)?.partitions[0]?.leader)
  t.ok(await world.waitFor(() => leaders().join() === '1,1,1', LIMIT_MS))
  for (const { host } of others) {
    world.network.cut(stale.host, host)
    world.network.cut(host, stale.host)
  }
  t.ok(await world.waitFor(() => leaders().join() === '1,2,2', LIMIT_MS))

  const { name, clock, network } = world.client('registry')
  const address = { host: stale.host, port: BROKER_PORT }
  const brokers = new Brokers({ network: () => network, clock, nodeId: 1, address, topic: TOPIC })
  t.equal((await world.until(brokers.leader(), LIMIT_MS))?.nodeId, 2)
  for (const { host } of others) world.network.cut(name, host)
  await t.rejects(world.until(brokers.leader(), LIMIT_MS), { code: 'ERR_DISCONNECTED' })
})

test('a node that was cut off before the topic was created does not say that it is missing', async t => {
  const world = new SimulatedCluster({ seed: 1, brokers: 3 })
  t.teardown(() => world.end())
  await world.start()
  const stale = world.node(1)
  const other = world.node(2)
  const late = world.node(3)
  await world.until(late.stop(), LIMIT_MS)
  t.ok(await world.waitFor(() => stale.services!.metadata.image.brokers.get(3)!.fenced, LIMIT_MS))
  const { name, clock, network } = world.client('registry')
  const address = { host: stale.host, port: BROKER_PORT }
  const brokers = new Brokers({ network: () => network, clock, nodeId: 1, address, topic: TOPIC })
  t.equal(await world.until(brokers.leader(), LIMIT_MS), null)

  for (const { host } of [other, late]) {
    world.network.cut(stale.host, host)
    world.network.cut(host, stale.host)
  }
  await world.start([late])
  const topics = [{ name: TOPIC, numPartitions: 1, replicationFactor: 1 }]
  await world.until(other.services!.channel.createTopics({ topics, timeoutMs: LIMIT_MS }), LIMIT_MS)
  t.ok(await world.waitFor(() => other.services!.metadata.image.topicsByName.has(TOPIC), LIMIT_MS))
  t.ok(await world.until(brokers.leader(), LIMIT_MS), 'the other broker that it knows names the leader')
  world.network.cut(name, other.host)
  await t.rejects(world.until(brokers.leader(), LIMIT_MS), { code: 'ERR_DISCONNECTED' })
})
