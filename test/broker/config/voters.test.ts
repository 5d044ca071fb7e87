// Tests how the quorum voters are configured. The list of voters must contain an address at which this node listens. A
// node whose settings name another controller joins that controller's cluster.
import { hostname } from 'node:os'
import { test } from 'tap'
import { loadConfig } from '../../../broker/config/config.ts'
import { shows } from '../../harness/shows.ts'

/** The settings file of one node in Kafka's quick start for three nodes on one machine. */
const NODE_OF_THREE = (id: number) => `process.roles=broker,controller
node.id=${id}
controller.quorum.voters=1@127.0.0.1:19192,2@127.0.0.1:19193,3@127.0.0.1:19194
listeners=PLAINTEXT://127.0.0.1:${19091 + id},CONTROLLER://127.0.0.1:${19191 + id}
advertised.listeners=PLAINTEXT://127.0.0.1:${19091 + id}
controller.listener.names=CONTROLLER
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT
log.dirs=/data/data-${id}
offsets.topic.replication.factor=3
transaction.state.log.replication.factor=3
transaction.state.log.min.isr=2
share.coordinator.state.topic.replication.factor=3
share.coordinator.state.topic.min.isr=2
group.initial.rebalance.delay.ms=0`

test('the settings files of three Kafka nodes work for three moldau nodes', async t => {
  for (const id of [1, 2, 3]) {
    const { config, warnings } = loadConfig({ file: { path: `${id}.properties`, text: NODE_OF_THREE(id) } })
    t.strictSame(
      warnings.filter(each => !/transaction\.state|share\.coordinator/.test(each)),
      [],
      'the only warnings are for features that this broker does not have'
    )
    t.equal(config.nodeId, id)
    t.strictSame(config.voters, [
      { nodeId: 1, host: '127.0.0.1', port: 19192 },
      { nodeId: 2, host: '127.0.0.1', port: 19193 },
      { nodeId: 3, host: '127.0.0.1', port: 19194 }
    ])
    t.equal(config.interBrokerListener, 'PLAINTEXT')
  }
  t.strictSame(loadConfig().config.voters, [], 'without the setting there are no other voters')
  t.equal(loadConfig().config.get('broker.heartbeat.interval.ms'), 500)
  t.equal(loadConfig().config.get('broker.session.timeout.ms'), 6000)
})

test('controller.quorum.voters is parsed, and must list this node at an address where it listens', async t => {
  const load = (voters: string, ...more: string[]) => {
    const controller = [
      'listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093',
      'controller.listener.names=CONTROLLER',
      'node.id=1'
    ]
    return loadConfig({ set: [...controller, `controller.quorum.voters=${voters}`, ...more] }).config.voters
  }
  t.strictSame(load('1@[::1]:9093, 2@b.example:1'), [
    { nodeId: 1, host: '::1', port: 9093 },
    { nodeId: 2, host: 'b.example', port: 1 }
  ])
  t.equal(load('1@outside:19093,2@b:1').length, 2, "the port in the voters' list may differ from the local one")
  t.equal(load('1@anything:0').length, 1, 'with a single voter its address is not checked')
  const refusals: [string, RegExp][] = [
    ['a:1', /'a:1' must be id@host:port/],
    ['1@a:65536,2@b:1', /'1@a:65536' must be id@host:port/],
    ['1@a:1,1@b:1', /node 1 is listed twice/],
    ['1@a:1,2@a:1', /nodes 1 and 2 have the same address/],
    ['2@a:1', /must contain this node, whose node\.id is 1/],
    ['2@a:1,3@b:1', /must contain this node, whose node\.id is 1/],
    ['1@localhost:9093,2@b:0', /cannot connect to b:0/],
    ['1@0.0.0.0:9093,2@b:1', /cannot connect to 0\.0\.0\.0:9093/],
    [
      '1@localhost:9193,2@b:1',
      /the list has node 1 at localhost:9193, but its controller listens on CONTROLLER:\/\/localhost:9093/
    ]
  ]
  for (const [voters, message] of refusals) t.throws(() => load(voters), { code: 'ERR_CONFIG', message }, voters)
  const two = ['node.id=1', 'controller.quorum.voters=1@a:9093,2@b:9093']
  const nameless = { code: 'ERR_CONFIG', message: /node\.id must be set on each of them/ }
  t.throws(() => loadConfig({ set: two.slice(1) }), nameless, 'the default node.id is refused in a cluster')
  t.throws(() => loadConfig({ file: { path: 's', text: two[1]! } }), nameless)
  t.throws(() => loadConfig({ set: two }), { message: /needs a listener named in controller\.listener\.names/ })
  const free = ['listeners=PLAINTEXT://:0,C://:0', 'controller.listener.names=C']
  t.throws(() => loadConfig({ set: [...two, ...free] }), { message: /but its controller listens on C:\/\/:0/ })
})

/** The lines about nodes and listeners in config/server.properties of Kafka 4.3. */
const KAFKAS_OWN = `process.roles=broker,controller
node.id=1
controller.quorum.bootstrap.servers=localhost:9093
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
inter.broker.listener.name=PLAINTEXT
advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL
log.dirs=/tmp/kraft-combined-logs
offsets.topic.replication.factor=1`

test("a node joins an existing quorum if its bootstrap servers include another node's controller", async t => {
  const own = loadConfig({ file: { path: 's', text: KAFKAS_OWN } })
  t.strictSame(
    [own.config.voters, own.warnings],
    [[], []],
    'the settings file of a single Apache Kafka node works without changes'
  )
  const load = (servers: string, ...set: string[]) => {
    const text = KAFKAS_OWN.replace('localhost:9093\nlisteners', `${servers}\nlisteners`)
    return loadConfig({ file: { path: 's', text }, set }).config.hasOtherNodes
  }
  const told = 'advertised.listeners=PLAINTEXT://a:9092,CONTROLLER://One.example.org:19093'
  for (const good of ['', '127.0.0.1:9093', '[::1]:9093', 'LOCALHOST:9093', `${hostname()}:9093`]) {
    t.equal(load(good), false, good)
  }
  t.equal(load('one.example.org:19093', told), false, 'the bootstrap server is the advertised address')
  t.equal(load('one.example.org:9093', told), false)
  t.equal(
    load('inside:9093', 'listeners=PLAINTEXT://:9092,CONTROLLER://inside:9093'),
    false,
    'the bootstrap server is the address of the controller listener'
  )
  t.equal(
    load('host1:9093', 'controller.quorum.voters=1@host0:9093'),
    false,
    'controller.quorum.voters takes precedence'
  )
  const elsewhere: [string, ...string[]][] = [
    ['host1.example.org:9093'],
    ['localhost:9094'],
    ['localhost:9092'],
    ['one.example.org:9092', told],
    ['a:9092', told],
    ['localhost:9093,localhost:9094'],
    ['localhost:0', 'listeners=PLAINTEXT://:0,CONTROLLER://:0']
  ]
  for (const [servers, ...set] of elsewhere) t.equal(load(servers, ...set), true, servers)
  const besideVoters = () => load('1@a:9093', 'controller.quorum.voters=1@a:9093')
  t.throws(besideVoters, { code: 'ERR_CONFIG', message: /'1@a:9093' must be host:port/ })
  t.throws(() => load('localhost'), { code: 'ERR_CONFIG', message: /'localhost' must be host:port/ })
})

test('a broker-only node needs a node id and a controller listener name, and cannot be a voter', async t => {
  const broker = ['process.roles=broker', 'controller.quorum.bootstrap.servers=a:9093']
  const named = ['node.id=2', 'controller.listener.names=C']
  const { config } = loadConfig({ set: [...broker, ...named] })
  shows(t, config, { isController: false, outgoingListener: { name: 'C', protocol: 'PLAINTEXT' } })
  t.equal(config.get('offsets.topic.replication.factor'), 3)
  const refusals: [string[], RegExp][] = [
    [[], /node\.id must be set/],
    [['node.id=2'], /controller\.listener\.names must be set/],
    [[...named, 'controller.quorum.voters=2@a:9093'], /it contains this node/],
    [[...named, 'listeners=PLAINTEXT://:1,C://:2'], /C is in controller\.listener\.names/]
  ]
  for (const [set, message] of refusals) t.throws(() => loadConfig({ set: [...broker, ...set] }), { message })
})

test('a voter may be listed at another port of its host, if it advertises that port', async t => {
  const set = [
    'node.id=1',
    'process.roles=controller',
    'controller.quorum.voters=1@localhost:9193,2@other:9093',
    'controller.listener.names=CONTROLLER',
    'listeners=CONTROLLER://localhost:9093'
  ]
  const advertising = (port: number) =>
    loadConfig({ set: [...set, `advertised.listeners=CONTROLLER://localhost:${port}`] })
  t.doesNotThrow(() => advertising(9193))
  t.throws(() => advertising(9293), { message: /but its controller listens on/ })
})
