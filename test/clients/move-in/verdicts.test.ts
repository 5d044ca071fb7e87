// What `moldau move-in` concludes from given states of a cluster.
import { test } from 'tap'
import type { Cluster, Node, Topic } from '../../../clients/operations/move-in/cluster.ts'
import { check, status } from '../../../clients/operations/move-in/verdicts.ts'
import { oldestReleaseFor } from '../../../clients/operations/move-in/versions.ts'
import { shows } from '../../harness/shows.ts'

const DIRECTORIES = { count: 1, offline: [], isMoving: false, topics: [] }
const CONTROLLER = { isBroker: false, directories: null }

function node(nodeId: number, changes: Partial<Node> = {}): Node {
  const roles = { isBroker: true, isVoter: true, isActiveController: false }
  const program = { program: 'kafka', version: '4.4', newestLevel: 33 } as const
  return {
    nodeId,
    ...roles,
    isRunning: true,
    isBehind: false,
    ...program,
    directories: DIRECTORIES,
    settings: [],
    ...changes
  }
}

function topic(name: string, replicas: number[], changes: Partial<Topic> = {}, isr = replicas): Topic {
  return {
    name,
    partitions: [{ partition: 0, leader: isr[0] ?? -1, replicas, isr }],
    minInSync: 1,
    settings: new Map(),
    ...changes
  }
}

function cluster(changes: Partial<Cluster> = {}): Cluster {
  const nodes = [node(1, { isActiveController: true }), node(2), node(3)]
  const levels = new Map([['metadata.version', 33]])
  const none = { reassignments: [], ownFeatures: [], ownsStore: false, lackingPermissions: [] }
  return {
    clusterId: 'c',
    mode: 'kraft',
    levels,
    hosts: ['k1'],
    nodes,
    topics: [topic('a', [1, 2, 3])],
    ...none,
    ...changes
  }
}

const texts = (remarks: readonly { text: string }[]): string[] => remarks.map(each => each.text)
const obstaclesOf = (changes: Partial<Cluster>): string[] => texts(check(cluster(changes), '').obstacles)

function withSettings(given: Record<string, string | null>, source = "the broker's file") {
  const file = { 'node.id': '1', 'process.roles': 'broker,controller', listeners: 'PLAINTEXT://k1:9092' }
  const settings = [
    ...Object.entries(file)
      .filter(([name]) => !(name in given))
      .map(([name, value]) => ({ name, value, source: "the broker's file" })),
    ...Object.entries(given).map(([name, value]) => ({ name, value, source }))
  ]
  const found = check(cluster({ nodes: [node(1, { settings }), node(2, { settings }), node(3)] }), '')
  return { obstacles: texts(found.obstacles), warnings: texts(found.warnings) }
}

test('a healthy cluster gets its steps, with the active controller last', async t => {
  const found = check(cluster(), '-b k1:9092')
  shows(t, found, { obstacles: [], warnings: [], way: 'node by node', order: [2, 3, 1] })
  t.match(found.steps[1], /^Node 2 \(broker, controller\): .*'moldau move-in status -b k1:9092 --wait 30m'/)
  t.equal(check(cluster({ nodes: [], lackingPermissions: ['Describe on the cluster'] }), '').way, 'unknown')
  const nodes = [1, 2, 3].map(id => node(id, { program: 'moldau' }))
  shows(t, check(cluster({ nodes, topics: [topic('a', [1])] }), ''), { obstacles: [], way: 'none', steps: [] })
})

test('separate controllers change last, and first on the way back', async t => {
  const nodesOf = (program: Node['program'], ofControllers = program) => [
    node(1, { ...CONTROLLER, program: ofControllers, isActiveController: true }),
    ...[2, 3].map(id => node(id, { ...CONTROLLER, program: ofControllers })),
    ...[4, 5].map(id => node(id, { isVoter: false, program }))
  ]
  t.strictSame(check(cluster({ nodes: nodesOf('kafka', 'unknown'), topics: [] }), '').order, [4, 5, 2, 3, 1])
  t.equal(status(cluster({ nodes: nodesOf('moldau') }), 'kafka').next, 2)
  shows(t, status(cluster({ nodes: nodesOf('kafka', 'unknown') }), 'kafka'), {
    isDone: true,
    warnings: [{ text: 'cannot determine whether Kafka or moldau runs on controllers 1, 2, 3' }]
  })
})

test('what cannot be replaced node by node is sent to the mirror', async t => {
  const cases: [Partial<Cluster>, RegExp][] = [
    [{ mode: 'zookeeper', nodes: [] }, /ZooKeeper mode/],
    [{ mode: 'other', nodes: [] }, /shows no metadata quorum/],
    [{ hosts: ['b-1.shop.c2.kafka.eu-west-1.amazonaws.com'] }, /is a hosted service/],
    [{ nodes: [node(1), node(2), node(3, { version: '3.8', newestLevel: 20 })] }, /^Kafka 3\.8 on node 3 is too old/],
    [{ levels: new Map([['metadata.version', 99]]) }, /metadata\.version at 99/]
  ]
  for (const [changes, text] of cases) {
    const found = check(cluster(changes), '')
    shows(t, found, { way: 'mirror', obstacles: [{ text }] })
    t.match(found.steps[1], /moldau mirror create/)
    shows(t, status(cluster(changes), 'moldau'), { isDone: false, obstacles: [{ text }] })
  }
  t.equal(check(cluster({ hosts: ['ec2-1-2-3-4.eu-west-1.compute.amazonaws.com'] }), '').way, 'node by node')
})

test('a low metadata.version stands in the way of several directories and of separate controllers', async t => {
  const levels = new Map([['metadata.version', 14]])
  t.strictSame(obstaclesOf({ levels }), [])
  const nodes = [node(1, { directories: { ...DIRECTORIES, count: 2 } }), node(2), node(3, CONTROLLER)]
  shows(t, obstaclesOf({ levels, nodes }), [
    /Kafka 3\.6, too low for the multiple log directories of node 1/,
    /separate controllers/
  ])
})

test('what would pause while a node is stopped is an obstacle for check, and a warning about the next node', async t => {
  const topics = [
    topic('alone', [1]),
    topic('tight', [1, 2], { minInSync: 2 }),
    topic('fine', [1, 2, 3], { minInSync: 2 })
  ]
  const nodes = [node(1, { isActiveController: true }), node(2), node(3, { isVoter: false, program: 'moldau' })]
  shows(t, obstaclesOf({ topics, nodes }), [
    /one replica .*: alone$/,
    /all their replicas .*: tight$/,
    /with two voters/
  ])
  shows(t, status(cluster({ topics, nodes }), 'moldau'), {
    next: 2,
    obstacles: [],
    warnings: [{ text: /tight$/ }, { text: /two voters/ }]
  })
})

test('no node may stop, and the move is not done, while anything is out of order', async t => {
  const third = (changes: Partial<Node>) => ({ nodes: [node(1), node(2), node(3, changes)] })
  const cases: [Partial<Cluster>, RegExp][] = [
    [third({ isRunning: false }), /^not running: node 3$/],
    [third({ isBehind: true }), /^behind with the metadata: voter 3$/],
    [third({ directories: { ...DIRECTORIES, offline: ['/d'] } }), /broker 3 has offline log directories: \/d/],
    [third({ directories: { ...DIRECTORIES, isMoving: true } }), /between the directories of broker 3/],
    [{ topics: [topic('a', [1, 2, 3], {}, [1, 2])] }, /not all replicas are in sync: a-0/],
    [{ reassignments: [{ topic: 'a', partition: 0 }] }, /being reassigned: a-0/],
    [{ lackingPermissions: ['Describe on all topics'] }, /lacks the permission Describe on all topics/]
  ]
  for (const [changes, text] of cases) {
    shows(t, obstaclesOf(changes), [text])
    shows(t, status(cluster(changes), 'kafka'), { next: null, isDone: false, obstacles: [{ text }] })
  }
})

test('every setting that moldau refuses is named, once for all brokers', async t => {
  const { obstacles } = withSettings({
    'authorizer.class.name': 'com.example.Authorizer',
    'create.topic.policy.class.name': 'com.example.Policy',
    'listener.name.inner.plain.sasl.server.callback.handler.class': 'com.example.Ldap',
    'group.consumer.assignors': 'com.example.Assignor',
    'ssl.keystore.type': 'PKCS11',
    listeners: 'SASL_PLAINTEXT://k1:9092',
    'security.inter.broker.protocol': 'SASL_PLAINTEXT',
    'sasl.enabled.mechanisms': 'GSSAPI,PLAIN'
  })
  shows(t, obstacles, [
    'brokers 1, 2: authorizer.class.name=com.example.Authorizer',
    /create\.topic\.policy/,
    /com\.example\.Ldap/,
    /com\.example\.Assignor/,
    /PKCS11/,
    'brokers 1, 2: listener SASL_PLAINTEXT offers GSSAPI'
  ])
  shows(t, withSettings({ 'group.coordinator.rebalance.protocols': 'consumer' }).obstacles, [/classic is required/])
})

test('settings that only lose their effect are warnings, and usual ones are not mentioned', async t => {
  const usual = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'replica.selector.class': 'org.apache.kafka.common.replica.RackAwareReplicaSelector',
    'num.io.threads': '16',
    'ssl.keystore.password': null,
    'ssl.keystore.type': 'pkcs12'
  }
  t.strictSame(withSettings(usual), { obstacles: [], warnings: [] })
  shows(t, withSettings({ 'metric.reporters': 'com.example.Reporter', 'my.interceptors': null }), {
    obstacles: [],
    warnings: [/com\.example\.Reporter will have no effect/, /does not know my\.interceptors/]
  })
  shows(t, withSettings({ listeners: 'PLAINTEXT://k1:9092' }, 'this broker').warnings, [
    /listeners: the dynamic value is ignored/
  ])
})

test('Kafka 3.9 gets a warning about old clients, and its early access to new groups is an obstacle', async t => {
  const given = { 'node.id': '1', 'group.coordinator.rebalance.protocols': 'classic,consumer' }
  const settings = Object.entries(given).map(([name, value]) => ({ name, value, source: "the broker's file" }))
  const on = (newestLevel: number) =>
    check(cluster({ nodes: [node(1, { newestLevel, settings }), node(2), node(3)] }), '')
  shows(t, on(21), {
    obstacles: [{ text: /^broker 1: .*early access/ }],
    warnings: [{ text: /older than Kafka 2\.1/ }]
  })
  shows(t, on(25), { obstacles: [], warnings: [] })
})

test('tiered topics and refused values of topics are obstacles', async t => {
  const setting = (name: string, key: string, value: string) =>
    topic(name, [1, 2], { settings: new Map([[key, value]]) })
  const topics = [setting('cold', 'remote.storage.enable', 'true'), setting('odd', 'compression.type', 'brotli')]
  shows(t, obstaclesOf({ topics }), [/^topic odd: compression\.type=brotli/, /tiered topics: cold$/])
})

test("the way back names moldau's own features, and the oldest Kafka that can join", async t => {
  const mixed = cluster({
    nodes: [node(1), node(2, { program: 'moldau' }), node(3)],
    ownFeatures: ['topic a is tiered']
  })
  shows(t, status(mixed, 'kafka'), {
    next: 2,
    obstacles: [{ text: 'topic a is tiered' }],
    warnings: [{ text: /Kafka 4\.4 or later/ }]
  })
  t.match(status({ ...mixed, ownsStore: true }, 'kafka').warnings[1]?.text, /^backups to the object store stop when/)
  shows(t, status(mixed, 'moldau'), { next: 1, obstacles: [] })
  const oldest = (levels: Record<string, number>) => oldestReleaseFor(new Map(Object.entries(levels)))
  t.equal(oldest({ 'metadata.version': 14 }), '3.9')
  t.equal(oldest({ 'metadata.version': 25, 'streams.version': 1 }), '4.2')
})
