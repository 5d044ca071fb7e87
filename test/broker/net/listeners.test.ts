// Tests which addresses a client gets. A client gets the address of the listener to which it has connected. If a single
// broker has no configured host name, the client gets the address to which it has connected. A controller listener
// serves only requests for controllers, and its ApiVersions response lists only those requests.
import { test } from 'tap'
import { endpointOf } from '../../../broker/handlers/base/endpoints.ts'
import type { Services } from '../../../broker/handlers/base/services.ts'
import { gatewayIn } from '../../../broker/net/host-gateway.ts'
import { connect } from '../../../clients/connection.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { apiVersions } from '../../../protocol/messages/api-versions.ts'
import { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import { describeQuorum } from '../../../protocol/messages/describe-quorum.ts'
import { findCoordinator } from '../../../protocol/messages/find-coordinator.ts'
import { metadata } from '../../../protocol/messages/metadata.ts'
import { shows } from '../../harness/shows.ts'
import { until } from '../../harness/waiting.ts'
import { type TestBroker, worldOf } from '../broker-fixture.ts'

const portOf = (world: TestBroker, name: string): number =>
  world.broker.listeners.find(each => each.name === name)?.port ?? 0

/** Connects to the broker at `host`. Returns all responses that contain the address of a broker. */
async function told(host: string, port: number) {
  const client = await connect(host, port)
  try {
    const { brokers } = await client.send(metadata, 12, { topics: [] })
    const cluster = await client.send(describeCluster, 1, {})
    await client.send(metadata, 12, { topics: [{ name: '__consumer_offsets' }], allowAutoTopicCreation: true })
    const { coordinators } = await client.send(findCoordinator, 4, { keyType: 0, coordinatorKeys: ['g'] })
    return [brokers[0], cluster.brokers[0], coordinators[0]].map(each => `${each?.host} ${each?.port}`)
  } finally {
    await client.close()
  }
}

test('a single broker without a host name returns the IPv4 or IPv6 address that the client connected to', async t => {
  const world = await worldOf(t, 'listeners=PLAINTEXT://:0')
  const port = portOf(world, 'PLAINTEXT')
  // macOS has only one IPv4 loopback address.
  for (const host of ['127.0.0.1', '::1', ...(process.platform === 'darwin' ? [] : ['127.0.0.2'])]) {
    t.strictSame(await told(host, port), Array(3).fill(`${host} ${port}`))
  }
})

test('all nodes of a cluster return the same addresses, even if only one broker is registered', t => {
  const endPoints = [{ name: 'PLAINTEXT', host: 'one.example.org', port: 9092 }]
  const brokers = new Map([[1, { brokerId: 1, fenced: false, rack: null, endPoints }]])
  const here = { listenerName: 'PLAINTEXT', clientHost: '10.0.0.1', localAddress: '10.0.0.9', localPort: 9999 }
  const told = (nodeId: number, voters: number) => {
    const config = {
      get: () => '1',
      hasOtherNodes: voters > 1,
      advertisedListeners: [{ name: 'PLAINTEXT', host: null }]
    }
    return endpointOf(1, here, { nodeId, config, metadata: { image: { brokers } } } as unknown as Services)?.host
  }
  t.equal(told(1, 3), 'one.example.org')
  t.equal(told(2, 3), 'one.example.org', 'a node that is not registered returns the registered address too')
  t.equal(told(1, 1), '10.0.0.9')
  t.equal(told(1, 0), '10.0.0.9')
  t.end()
})

test('a broker in a container advertises localhost to the host, and its own address to other containers', t => {
  const endPoints = [{ name: 'PLAINTEXT', host: 'a1b2c3', port: 9092 }]
  const image = { brokers: new Map([[1, { brokerId: 1, fenced: false, rack: null, endPoints }]]) }
  const told = (clientHost: string, published: number) => {
    const client = { listenerName: 'PLAINTEXT', clientHost, localAddress: '172.17.0.2', localPort: 9092 }
    const config = { voters: [], advertisedListeners: [{ name: 'PLAINTEXT', host: null, port: published }] }
    const services = { nodeId: 1, config, metadata: { image }, hostGateway: '172.17.0.1' } as unknown as Services
    const found = endpointOf(1, client, services)
    return `${found?.host}:${found?.port}`
  }
  t.equal(told('172.17.0.1', 0), 'localhost:9092')
  t.equal(told('172.17.0.1', 19092), 'localhost:19092')
  t.equal(told('172.17.0.3', 19092), '172.17.0.2:9092')
  const routes = 'Iface\tDestination\tGateway\neth0\t00000000\t010011AC\t0003\neth0\t000011AC\t00000000\n'
  t.equal(gatewayIn(routes), '172.17.0.1')
  t.equal(gatewayIn('Iface\tDestination\tGateway\n'), null)
  t.end()
})

test('a listener at localhost accepts connections at both loopback addresses', async t => {
  const world = await worldOf(t, 'listeners=PLAINTEXT://localhost:0')
  const port = portOf(world, 'PLAINTEXT')
  for (const host of ['127.0.0.1', '::1']) t.strictSame(await told(host, port), Array(3).fill(`localhost ${port}`))
})

test('each listener returns its own advertised address', async t => {
  const world = await worldOf(
    t,
    'listeners=INSIDE://127.0.0.1:0,OUTSIDE://127.0.0.1:0',
    'listener.security.protocol.map=INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT',
    'inter.broker.listener.name=INSIDE',
    'advertised.listeners=INSIDE://10.0.0.1:0,OUTSIDE://broker.example.org:39092'
  )
  const inside = portOf(world, 'INSIDE')
  const outside = portOf(world, 'OUTSIDE')
  t.strictSame(await told('127.0.0.1', inside), Array(3).fill(`10.0.0.1 ${inside}`))
  t.strictSame(await told('127.0.0.1', outside), Array(3).fill('broker.example.org 39092'))
})

test('a controller listener accepts only the APIs of controllers', async t => {
  const world = await worldOf(
    t,
    'listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0',
    'listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT',
    'controller.listener.names=CONTROLLER'
  )
  const endPoint = world.broker.services.metadata.image.controllers.get(1)?.endPoints[0]
  const port = endPoint?.port ?? 0
  shows(t, endPoint, { name: 'CONTROLLER', host: '127.0.0.1' })
  const client = await connect('127.0.0.1', port)
  const { apiKeys } = await client.send(apiVersions, 3, { clientSoftwareName: 'test', clientSoftwareVersion: '1' })
  const keys = new Set(apiKeys.map(each => each.apiKey))
  t.ok(keys.has(describeQuorum.key) && keys.has(describeCluster.key))
  t.notOk(keys.has(metadata.key) || keys.has(findCoordinator.key))
  shows(t, await client.send(describeCluster, 1, { endpointType: 2 }), {
    errorCode: 0,
    endpointType: 2,
    clusterId: world.broker.clusterId,
    controllerId: 1,
    brokers: [{ brokerId: 1, host: '127.0.0.1', port }]
  })
  const wrong = await client.send(describeCluster, 1, { endpointType: 1 })
  t.equal(wrong.errorCode, ErrorCode.MISMATCHED_ENDPOINT_TYPE)
  const other = await (await world.client()).send(describeCluster, 1, { endpointType: 2 })
  t.equal(other.errorCode, ErrorCode.MISMATCHED_ENDPOINT_TYPE, 'a broker listener does not describe controllers')
  await t.rejects(client.send(metadata, 12, { topics: [] }), { code: 'ERR_DISCONNECTED' })
  await until(() => world.lines.at(-1)?.msg === 'connection-ended', 'a line')
  shows(t, world.lines.at(-1), { reason: 'API key 3 is not supported on this listener' })
})

test('DescribeCluster returns the advertised address of a controller', async t => {
  const world = await worldOf(
    t,
    'listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://:0',
    'listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT',
    'controller.listener.names=CONTROLLER',
    'advertised.listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://one.example.org:0'
  )
  const port = world.broker.services.metadata.image.controllers.get(1)?.endPoints[0]?.port ?? 0
  const client = await connect('127.0.0.1', port)
  const cluster = await client.send(describeCluster, 1, { endpointType: 2 })
  shows(t, cluster.brokers, [{ brokerId: 1, host: 'one.example.org', port }])
  const topics = [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }]
  const quorum = await client.send(describeQuorum, 2, { topics })
  shows(t, quorum.nodes, [{ nodeId: 1, listeners: [{ name: 'CONTROLLER', host: 'one.example.org', port }] }])
  await client.close()
  t.strictSame(
    await told('127.0.0.1', portOf(world, 'PLAINTEXT')),
    Array(3).fill(`127.0.0.1 ${portOf(world, 'PLAINTEXT')}`)
  )
})
