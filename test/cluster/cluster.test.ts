// Three broker processes form a cluster although their directories were not formatted. They keep all acknowledged
// records in three cases: one process is killed, all are stopped cleanly, all are killed. They refuse a directory that
// belongs to another node or cluster.

import { readFileSync, renameSync, writeFileSync } from 'node:fs'
import { type Test, test } from 'tap'
import { format } from '../../broker/startup/format.ts'
import { connect } from '../../clients/connection.ts'
import type { LocalCluster } from '../../clients/launch/processes/cluster.ts'
import { layOutAnywhere, reserveRange } from '../../clients/launch/processes/layout.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { produce } from '../../protocol/messages/produce.ts'
import { buildBatch } from '../../protocol/records/builder.ts'
import { violationsOf } from '../../scripts/harness/ledger.ts'
import { longOnly } from '../form.ts'
import { temporaryDirectory } from '../harness/directories.ts'
import { until } from '../harness/waiting.ts'
import { withSlashes } from '../systems.ts'
import { kafkaOf, leaderOf, local, over } from './local.ts'

const TOPIC = 'orders'
const PARTITIONS = 6
const CLUSTER_ID = '5L6g3nShT-eMCtK--X86sw'
/** These tests wait until sessions of six seconds have expired. */
const LONG = { timeout: 180_000 }

/** Starts a kafkajs producer, which sends until `end` is called, and a consumer group, which reads everything. */
async function traffic(cluster: LocalCluster, groupId: string) {
  const kafka = kafkaOf(cluster)
  const producer = kafka.producer({ idempotent: true, maxInFlightRequests: 1 })
  const consumer = kafka.consumer({ groupId, heartbeatInterval: 500, sessionTimeout: 10_000, maxWaitTimeInMs: 100 })
  const acked = new Map<string, string>()
  const read = new Map<string, string>()
  const wrong: string[] = []
  const mayBeTwice = new Set<string>()
  let isStopping = false
  let count = 0
  await Promise.all([producer.connect(), consumer.connect()])
  await consumer.subscribe({ topic: TOPIC, fromBeginning: true })
  await consumer.run({
    eachMessage: async ({ partition, message }) => {
      const place = `${partition}@${message.offset}`
      const value = String(message.value)
      const before = read.get(place)
      if (before !== undefined && before !== value) wrong.push(`${place}: ${before}, then ${value}`)
      read.set(place, value)
    }
  })
  const sending = (async () => {
    while (!isStopping) {
      const partition = count % PARTITIONS
      const value = `${groupId}-${count++}`
      const [answer] = await producer.send({ topic: TOPIC, acks: -1, messages: [{ partition, value }] })
      acked.set(value, `${partition}@${answer?.baseOffset}`)
    }
  })()
  return {
    acked,
    /** A graceful shutdown may store a send of stock kafkajs twice. */
    throughShutdown: async (stop: () => Promise<unknown>) => {
      const first = count - 1
      await stop()
      for (let number = first; number < count; number++) mayBeTwice.add(`${groupId}-${number}`)
    },
    /** Waits until this many more records are acknowledged. */
    goesOn: async (more = 30) => {
      const from = acked.size
      await until(async () => acked.size >= from + more, 'more records to be acknowledged')
    },
    /** Stops the producer and waits until everything is read. Returns the differences between the acknowledged and the
     *  read records. */
    end: async (): Promise<string[]> => {
      isStopping = true
      await sending
      const ledger = { log: read, acknowledged: [...acked].map(([value, position]) => ({ value, position })) }
      await until(async () => violationsOf(ledger, 'lost').length === 0, 'everything to be read').catch(() => {})
      await Promise.all([producer.disconnect(), consumer.disconnect()])
      const isExcused = (value = '') => !value.startsWith(groupId) || mayBeTwice.delete(value)
      const violations = violationsOf(ledger).filter(({ kind, value }) => kind !== 'duplicated' || !isExcused(value))
      return [...violations.map(each => each.text), ...wrong]
    }
  }
}

async function createTopic(cluster: LocalCluster): Promise<void> {
  const admin = kafkaOf(cluster).admin()
  await admin.connect()
  await admin.createTopics({ topics: [{ topic: TOPIC, numPartitions: PARTITIONS }], waitForLeaders: true })
  await admin.disconnect()
}

/** Waits until all replicas are in sync. */
async function heals(cluster: LocalCluster): Promise<void> {
  await cluster.whole(30_000)
  const isWhole = async () => {
    const view = await cluster.view()
    return view?.partitions.every(each => each.leaderId >= 0 && each.isr.length === each.replicas.length) === true
  }
  await until(isWhole, 'all copies to be in sync')
}

async function kill(cluster: LocalCluster, ...nodeIds: number[]): Promise<void> {
  await Promise.all(nodeIds.map(each => cluster.process(each).kill()))
}

async function restart(cluster: LocalCluster, ...nodeIds: number[]): Promise<void> {
  await Promise.all(nodeIds.map(each => cluster.process(each).start()))
  await heals(cluster)
}

/** Sends a record for each partition to one node, with acks=all. Returns the error codes. */
async function errorsOfWrites(cluster: LocalCluster, nodeId: number): Promise<number[]> {
  const { host, port } = cluster.layout.find(each => each.nodeId === nodeId)!
  const connection = await connect(host, port)
  const records = buildBatch({ records: [{ timestamp: Date.now(), key: null, value: Buffer.from('single') }] })
  const partitionData = Array.from({ length: PARTITIONS }, (_, index) => ({ index, records }))
  const topicData = [{ name: TOPIC, partitionData }]
  const { responses } = await connection.send(produce, 9, { acks: -1, timeoutMs: 1000, topicData })
  connection.destroy()
  return responses[0]!.partitionResponses.map(each => each.errorCode)
}

/** Returns the leader of each partition. */
const partitionsOf = (cluster: LocalCluster): Promise<number>[] =>
  Array.from({ length: PARTITIONS }, (_, partition) => leaderOf(cluster, TOPIC, partition))

test('kafkajs loses no acknowledged record while the processes of a three-node cluster fail', LONG, async t => {
  const { cluster, lines } = await local(t, { directory: temporaryDirectory() })
  await cluster.start()
  await createTopic(cluster)
  const view = await cluster.view()
  t.strictSame(view?.brokers, [1, 2, 3])
  const orders = view?.partitions.filter(each => each.topic === TOPIC) ?? []
  t.equal(orders.length, PARTITIONS)
  t.ok(orders.every(each => each.replicas.length === 3))
  t.equal(new Set(orders.map(each => each.leaderId)).size, 3, 'each node leads partitions')
  await heals(cluster)
  const load = await traffic(cluster, 'billing')
  await load.goesOn()

  await t.test('producing continues after kill -9 of a node that is not the controller', LONG, async t => {
    const controller = await cluster.controller()
    const victim = [1, 2, 3].find(each => each !== controller) as number
    await kill(cluster, victim)
    await load.goesOn()
    t.not(await leaderOf(cluster, TOPIC, 0), victim)
    await restart(cluster, victim)
  })

  await t.test(
    'after kill -9 of the controller another node becomes the controller',
    { ...LONG, ...longOnly },
    async t => {
      const controller = (await cluster.controller()) as number
      await kill(cluster, controller)
      await load.goesOn()
      const next = await cluster.controller()
      t.not(next, controller)
      t.ok(next !== null)
      await restart(cluster, controller)
    }
  )

  await t.test(
    'producing continues while a node is paused beyond its session timeout',
    { ...LONG, ...longOnly },
    async t => {
      const controller = await cluster.controller()
      const victim = [1, 2, 3].find(each => each !== controller) as number
      cluster.process(victim).pause()
      await until(
        async () => (await cluster.view())?.brokers.includes(victim) === false,
        'the paused node to be fenced'
      )
      // kafkajs would keep asking the paused broker, which does not answer. So this client gets only the addresses of the
      // other brokers.
      const others = [1, 2, 3].filter(each => each !== victim)
      await until(
        async () => (await Promise.all(partitionsOf(cluster))).every(each => others.includes(each)),
        'leaders'
      )
      const producer = kafkaOf(cluster, 'late', others).producer()
      await producer.connect()
      const messages = Array.from({ length: PARTITIONS }, (_, partition) => ({ partition, value: `late-${partition}` }))
      t.equal((await producer.send({ topic: TOPIC, acks: -1, messages })).length, PARTITIONS)
      await producer.disconnect()
      cluster.process(victim).resume()
      await heals(cluster)
      await load.goesOn(10)
      t.pass('the resumed node takes part without a restart')
    }
  )

  await t.test(
    'with two of three nodes down no record is acknowledged, and producing continues when one is back',
    { ...LONG, ...longOnly },
    async t => {
      await kill(cluster, 1, 2)
      const before = load.acked.size
      t.notOk((await errorsOfWrites(cluster, 3)).includes(ErrorCode.NONE), 'the remaining node refuses or times out')
      // A record may still be acknowledged if it had reached two replicas before the nodes were killed.
      t.ok(load.acked.size <= before + PARTITIONS, `${load.acked.size - before} further records acknowledged`)
      await restart(cluster, 1, 2)
      await load.goesOn()
    }
  )

  await t.test(
    'producing continues while all nodes are restarted, one after the other',
    { ...LONG, ...longOnly },
    async t => {
      const expired = () => [...lines.values()].flat().filter(line => line.includes('broker-session-expired')).length
      const before = expired()
      for (const nodeId of [1, 2, 3]) {
        await load.throughShutdown(() => cluster.process(nodeId).stop())
        await load.goesOn(10)
        await restart(cluster, nodeId)
      }
      t.equal(expired(), before, 'no session has expired')
    }
  )

  await t.test('after all nodes were killed together, every acknowledged record exists exactly once', LONG, async t => {
    await kill(cluster, 1, 2, 3)
    await restart(cluster, 1, 2, 3)
    await load.goesOn()
    t.pass('the cluster serves clients again')
  })

  await load.goesOn(200)
  t.strictSame(
    (await load.end()).slice(0, 20),
    [],
    'every acknowledged record is there, and only a shutdown has repeated any'
  )
  t.ok(load.acked.size > 200, `${load.acked.size} records acknowledged`)
  const failures = [...lines.values()].flat().filter(line => /"level":"(error|fatal)"/.test(line))
  t.strictSame(failures.slice(0, 20), [], 'no node has logged an error')
  // The directory of the test cannot be removed while the nodes write to it.
  await cluster.kill()
})

test('a stopped cluster starts again with the same records', { ...LONG, ...longOnly }, async t => {
  const directory = temporaryDirectory()
  const first = await local(t, { directory })
  await first.cluster.start()
  await createTopic(first.cluster)
  const producer = kafkaOf(first.cluster).producer()
  await producer.connect()
  await producer.send({ topic: TOPIC, acks: -1, messages: [{ partition: 0, value: 'kept' }] })
  await producer.disconnect()
  await first.cluster.stop()
  const logged = [...first.lines.values()].flat().join('\n')
  t.notMatch(logged, 'controlled-shutdown-failed', 'no node waits until its time for a controlled shutdown is over')
  for (const node of first.cluster.layout) {
    t.match(readFileSync(`${node.directory}/moldau-clean-shutdown`, 'utf8'), /brokerEpoch/, `node ${node.nodeId}`)
  }
  const second = over(t, await layOutAnywhere({ directory, brokers: 3 }))
  await second.cluster.start()
  const consumer = kafkaOf(second.cluster).consumer({ groupId: 'g', maxWaitTimeInMs: 100 })
  await consumer.connect()
  await consumer.subscribe({ topic: TOPIC, fromBeginning: true })
  const value = await new Promise(resolve => {
    void consumer.run({ eachMessage: async ({ message }) => resolve(String(message.value)) })
  })
  t.equal(value, 'kept')
  await consumer.disconnect()
  await second.cluster.stop()
})

/** Writes settings files for three nodes on one machine, like those in Kafka's quick start. */
function asKafkaWrites(t: Test, directory: string, port: number) {
  const voters = [1, 2, 3].map(id => `${id}@127.0.0.1:${port + 99 + id}`).join(',')
  const nodes = [1, 2, 3].map(nodeId => ({
    nodeId,
    host: '127.0.0.1',
    port: port + nodeId - 1,
    controllerPort: port + 99 + nodeId,
    directory: `${directory}/data-${nodeId}`,
    file: `${directory}/${nodeId}.properties`,
    text: `process.roles=broker,controller
node.id=${nodeId}
controller.quorum.voters=${voters}
listeners=PLAINTEXT://127.0.0.1:${port + nodeId - 1},CONTROLLER://127.0.0.1:${port + 99 + nodeId}
advertised.listeners=PLAINTEXT://127.0.0.1:${port + nodeId - 1}
controller.listener.names=CONTROLLER
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT
log.dirs=${withSlashes(directory)}/data-${nodeId}
offsets.topic.replication.factor=3
transaction.state.log.replication.factor=3
transaction.state.log.min.isr=2
share.coordinator.state.topic.replication.factor=3
share.coordinator.state.topic.min.isr=2
group.initial.rebalance.delay.ms=0
`
  }))
  for (const { file, text } of nodes) writeFileSync(file, text)
  return over(t, nodes)
}

test("three nodes with Kafka's settings files form a cluster, and refuse another node's directory", {
  ...LONG,
  ...longOnly
}, async t => {
  const directory = temporaryDirectory()
  const port = await reserveRange(3)
  const first = asKafkaWrites(t, directory, port)
  await first.cluster.start()
  t.strictSame((await first.cluster.view())?.brokers, [1, 2, 3])
  const metas = first.cluster.layout.map(node => readFileSync(`${node.directory}/meta.properties`, 'utf8'))
  const clusterIds = metas.map(text => /^cluster\.id=(\S+)$/m.exec(text)?.[1])
  t.match(clusterIds[0], /^[\w-]{22}$/)
  t.equal(new Set(clusterIds).size, 1, 'all nodes have the same cluster id')
  await first.cluster.stop()

  // Swaps the directories of two nodes.
  renameSync(`${directory}/data-1`, `${directory}/data-x`)
  renameSync(`${directory}/data-2`, `${directory}/data-1`)
  renameSync(`${directory}/data-x`, `${directory}/data-2`)
  const swapped = asKafkaWrites(t, directory, port)
  await t.rejects(swapped.cluster.process(1).start(), { message: /it belongs to node 2, this is node 1 \(node\.id\)/ })
  await swapped.cluster.kill()

  // Node 3 belongs to another cluster now. It reports the mismatch as soon as it learns the cluster id of the other
  // nodes.
  renameSync(`${directory}/data-1`, `${directory}/data-x`)
  renameSync(`${directory}/data-2`, `${directory}/data-1`)
  renameSync(`${directory}/data-x`, `${directory}/data-2`)
  const file = `${directory}/data-3/meta.properties`
  writeFileSync(file, readFileSync(file, 'utf8').replace(/^cluster\.id=.*$/m, 'cluster.id=AnotherClusterAltogeth'))
  const stranger = asKafkaWrites(t, directory, port)
  const two = [1, 2].map(nodeId => stranger.cluster.process(nodeId).start())
  await t.rejects(stranger.cluster.process(3).start(), { message: /belongs to cluster AnotherClusterAltogeth/ })
  await t.resolves(Promise.all(two), 'the other two nodes start without it')
})

test('nodes whose directories were formatted with the same cluster id form that cluster at once', {
  ...LONG,
  ...longOnly
}, async t => {
  const directory = temporaryDirectory()
  const port = await reserveRange(3)
  const { cluster } = asKafkaWrites(t, directory, port)
  for (const { file } of cluster.layout) {
    const text = readFileSync(file, 'utf8')
    await format({ file: { path: file, text }, clusterId: CLUSTER_ID, ignoreFormatted: false, standalone: false })
  }
  await cluster.start()
  const admin = kafkaOf(cluster).admin()
  await admin.connect()
  t.equal((await admin.describeCluster()).clusterId, CLUSTER_ID)
  await admin.disconnect()
  await cluster.stop()
})
