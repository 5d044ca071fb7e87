// A cluster of three brokers in one process loses nothing while kafkajs produces and one broker or all brokers are
// killed, paused or disconnected. Records that only a minority of the brokers has are not acknowledged.
import { existsSync } from 'node:fs'
import { Kafka, logLevel } from 'kafkajs'
import { test } from 'tap'
import { becomesInSync } from '../../clients/launch/processes/in-sync.ts'
import { Watch } from '../../clients/launch/processes/watch.ts'
import { longOnly } from '../form.ts'
import { startCluster } from '../harness/brokers.ts'
import { temporaryDirectory } from '../harness/directories.ts'
import { until } from '../harness/waiting.ts'

const TOPIC = 'orders'

function kafkaOf(brokers: string[]): Kafka {
  return new Kafka({
    clientId: 'test',
    brokers,
    logLevel: logLevel.NOTHING,
    connectionTimeout: 1000,
    requestTimeout: 2000,
    retry: { initialRetryTime: 20, maxRetryTime: 200, retries: 100 }
  })
}

test('no acknowledged record is lost while nodes are killed, paused and isolated', {
  timeout: 120_000,
  ...longOnly
}, async t => {
  const startedAt = performance.now()
  const cluster = await startCluster({ settings: { 'broker.session.timeout.ms': 2000 } })
  t.comment(`ready after ${Math.round(performance.now() - startedAt)} ms`)
  t.teardown(() => cluster.stop())
  const watch = new Watch()
  t.teardown(() => watch.close())
  const place = (nodeId: number) => ({ nodeId, host: '127.0.0.1', port: cluster.node(nodeId).port })
  const view = async (nodeId: number) => await watch.view(place(nodeId))
  const kafka = kafkaOf(cluster.bootstrap.split(','))
  const admin = kafka.admin()
  await admin.connect()
  await admin.createTopics({ topics: [{ topic: TOPIC, numPartitions: 3 }], waitForLeaders: true })
  await admin.disconnect()
  const producer = kafka.producer()
  await producer.connect()
  const acked: string[] = []
  const send = async (value: string, by = producer) => {
    // Each call sends to only one partition. If a call has several partitions and some of them fail, kafkajs repeats
    // the call, but skips all brokers that have already answered. If a failed partition has moved to such a broker,
    // kafkajs does not send its record again, and still reports success.
    await Promise.all([0, 1, 2].map(partition => by.send({ topic: TOPIC, acks: -1, messages: [{ partition, value }] })))
    acked.push(value)
  }
  const heals = async () => {
    for (const { nodeId } of cluster.nodes) {
      const isWhole = async () =>
        (await view(nodeId))?.partitions.every(each => each.leaderId > 0 && each.isr.length === 3) === true
      await until(isWhole, `node ${nodeId} to see all copies in sync`)
    }
  }
  await send('first')
  await cluster.kill(1)
  await send('while 1 is dead')
  await cluster.restart(1)
  await heals()

  cluster.pause(2)
  const held = send('while 2 is held')
  await until(async () => (await view(1))?.brokers.includes(2) === false, 'node 2 to be fenced')
  // kafkajs keeps waiting for the paused broker, and learns of the new leader only when that broker continues.
  cluster.resume(2)
  await held
  await heals()

  const ofThree = (await view(3))?.partitions.find(each => each.leaderId === 3)?.partition ?? -1
  cluster.partition([1, 2], [3])
  const gone = async () =>
    (await view(1))?.brokers.includes(3) === false && (await view(2))?.brokers.includes(3) === false
  await until(gone, 'nodes 1 and 2 to work without node 3')
  const lonely = new Kafka({ brokers: [cluster.node(3).bootstrap], logLevel: logLevel.NOTHING, retry: { retries: 0 } })
  const alone = lonely.producer({ retry: { retries: 0 } })
  await alone.connect()
  await t.rejects(
    alone.send({ topic: TOPIC, acks: -1, timeout: 500, messages: [{ partition: ofThree, value: 'never' }] })
  )
  await alone.disconnect()
  // Only the connections between brokers are cut. Broker 3 still claims to lead its partitions, but brokers 1 and 2
  // name a new leader. So this producer uses only brokers 1 and 2.
  const majority = kafkaOf([1, 2].map(id => cluster.node(id).bootstrap)).producer()
  await majority.connect()
  await send('while 3 is cut off', majority)
  await majority.disconnect()
  cluster.heal()
  await heals()
  await send('last')
  await producer.disconnect()

  const consumer = kafka.consumer({ groupId: 'g', maxWaitTimeInMs: 100 })
  await consumer.connect()
  await consumer.subscribe({ topic: TOPIC, fromBeginning: true })
  const read = new Map<number, Set<string>>([0, 1, 2].map(partition => [partition, new Set<string>()]))
  await consumer.run({
    eachMessage: async ({ partition, message }) => void read.get(partition)?.add(String(message.value))
  })
  const isRead = async () => [...read.values()].every(values => values.has('last'))
  await until(isRead, 'everything to be read').catch(error => t.fail(error.message))
  await consumer.disconnect()
  for (const [partition, values] of read)
    t.strictSame([...values], acked, `the acknowledged records of partition ${partition}`)
  const directory = cluster.node(1).dataDirectory
  const stoppingAt = performance.now()
  await cluster.stop()
  t.comment(`stopped after ${Math.round(performance.now() - stoppingAt)} ms`)
  t.notOk(existsSync(directory))
})

test('once kill() of the controller node has resolved, the other nodes no longer advertise that node', async t => {
  const cluster = await startCluster()
  t.teardown(() => cluster.stop())
  const named = () => cluster.nodes.flatMap(({ broker }) => broker?.services.controller.activeControllerId ?? [])
  const controller = Math.max(...named())
  await cluster.kill(controller)
  t.notOk(named().includes(controller))
})

test('startCluster() on existing data resolves when all replicas are in sync again', async t => {
  const dataDirectory = temporaryDirectory()
  const first = await startCluster({ dataDirectory, topics: [`${TOPIC}:3`] })
  // One after the other, so that the nodes leave the in-sync replicas.
  for (const node of first.nodes) await node.stop()
  await first.stop()
  const second = await startCluster({ dataDirectory })
  const sizes = second.nodes.map(({ broker }) =>
    [...(broker?.services.metadata.image.topicsById.values() ?? [])].flatMap(topic =>
      topic.partitions.map(each => each.isr.length)
    )
  )
  await second.stop()
  t.strictSame(sizes.flat(), Array(9).fill(3))
})

test('the wait for replicas needs the answer of every node, and ends at its limit', async t => {
  const whole = [{ replicas: [1, 2], isr: [2, 1] }]
  const behind = [...whole, { replicas: [1, 2], isr: [1] }]
  const answers = [
    [whole, behind],
    [null, whole],
    [whole, whole]
  ]
  t.equal(await becomesInSync(() => answers.shift() ?? []), true)
  t.equal(answers.length, 0)
  t.equal(await becomesInSync(() => [behind], 0), false)
})
