// A producer of kafkajs writes to one broker, and consumers and admins see the true leaders.
import net from 'node:net'
import type { ISocketFactory, Kafka } from 'kafkajs'
import { test } from 'tap'
import { ErrorCode } from '../../../../protocol/errors.ts'
import { metadata } from '../../../../protocol/messages/metadata.ts'
import { produce } from '../../../../protocol/messages/produce.ts'
import { stockKafka } from '../../../harness/stock-kafkajs.ts'
import { until } from '../../../harness/waiting.ts'
import { Brokers, SPREAD, toEach, valuesOf } from './fixture.ts'

const topic = 'orders'

async function sendOnce(kafka: Kafka, name: string, config = {}) {
  const producer = kafka.producer(config)
  await producer.connect()
  await producer.send({ topic, messages: toEach(name) })
  return producer
}

test('producers', async t => {
  const brokers = await Brokers.start(t)
  await brokers.create(topic, SPREAD)
  const named = (clientId: string) => stockKafka(t, brokers.cluster, { clientId })

  await t.test('each kind writes to one broker, whichever answers its refreshes', async t => {
    const configs = {
      plain: {},
      careful: { allowAutoTopicCreation: false },
      idempotent: { idempotent: true, allowAutoTopicCreation: false },
      transactional: { transactionalId: 'shop', allowAutoTopicCreation: false }
    }
    for (const [name, config] of Object.entries(configs)) {
      const producer = named(name).producer({ ...config, metadataMaxAge: 1 })
      await producer.connect()
      for (let count = 0; count < 20; count++) {
        const transaction = 'transactionalId' in config ? await producer.transaction() : null
        await (transaction ?? producer).send({ topic, messages: toEach(name) })
        const topics = [{ topic, partitions: [{ partition: 0, offset: '1' }] }]
        await transaction?.sendOffsets({ consumerGroupId: 'billing', topics })
        await transaction?.commit()
      }
      t.equal(brokers.gatewaysOf(name).length, 1, name)
    }
  })

  await t.test('those with one address and client id spread evenly', async t => {
    await Promise.all(Array.from({ length: 6 }, () => sendOnce(named('replica'), 'a')))
    t.strictSame(brokers.gatewaysOf('replica'), [1, 1, 2, 2, 3, 3])
  })

  await t.test('one writes straight to the only leader of its topic', async t => {
    for (const leader of [1, 2, 3]) {
      await brokers.create(`led-by-${leader}`, [SPREAD[leader - 1]!, SPREAD[leader - 1]!])
      const producer = named(`direct-${leader}`).producer()
      await producer.connect()
      await producer.send({ topic: `led-by-${leader}`, messages: [{ value: 'a' }, { value: 'b' }] })
      t.equal(brokers.gatewayOf(`direct-${leader}`), leader)
    }
  })

  await t.test('one returns to its restarted gateway with its next metadata', async t => {
    const producer = await sendOnce(named('returning'), 'a', { metadataMaxAge: 1 })
    const gateway = brokers.gatewayOf('returning')
    await brokers.cluster.node(gateway).stop()
    await producer.send({ topic, messages: toEach('b') })
    t.not(brokers.gatewayOf('returning'), gateway)
    await brokers.cluster.node(gateway).start()
    await until(async () => {
      await producer.send({ topic, messages: toEach('c') })
      return brokers.gatewaysOf('returning').includes(gateway)
    }, 'the return')
  })
})

test('a request without topics is refused, and the next metadata replaces the broker', async t => {
  const brokers = await Brokers.start(t)
  const connection = await brokers.open(2)
  const { responses } = await connection.send(produce, 7, { acks: -1, topicData: [] })
  t.equal(responses[0]?.partitionResponses[0]?.errorCode, ErrorCode.NOT_LEADER_OR_FOLLOWER)
  const listed = async () =>
    (await connection.send(metadata, 6, { topics: [] })).brokers.map(each => each.nodeId).sort()
  t.strictSame(await listed(), [1, 2, 2, 3])
  t.strictSame(await listed(), [1, 2, 3])
})

test('a producer that has mixed up its seed with its gateway loses nothing', async t => {
  const brokers = await Brokers.start(t)
  await brokers.create(topic, SPREAD)
  await (await sendOnce(stockKafka(t, brokers.cluster, { clientId: 'shop' }), 'a')).disconnect()
  await until(() => [1, 2, 3].every(id => brokers.accepted(id).every(each => each.clientId !== 'shop')), 'the end')
  const kafka = stockKafka(t, brokers.cluster, { clientId: 'shop' })
  const symbol = Object.getOwnPropertySymbols(kafka).find(each => each.description?.endsWith('createCluster'))!
  const internals = kafka as unknown as Record<symbol, (options: object) => object>
  const create = internals[symbol]!
  const { promise, resolve } = Promise.withResolvers<{ brokerPool: { brokers: Record<number, { nodeId: number }> } }>()
  internals[symbol] = options => {
    const cluster = create(options)
    resolve(cluster as Awaited<typeof promise>)
    return cluster
  }
  const producer = await sendOnce(kafka, 'b')
  const gateway = brokers.gatewayOf('shop')
  // This is what the race leaves behind: the object for one broker has the id of another, and is the only one connected.
  const { brokerPool } = await promise
  for (const nodeId of [1, 2, 3].filter(each => each !== gateway)) {
    for (const each of brokers.accepted(nodeId)) if (each.clientId === 'shop' && !each.forwardedFor) await each.drain()
  }
  brokerPool.brokers[gateway]!.nodeId = (gateway % 3) + 1
  await producer.send({ topic, messages: toEach('c') })
  t.strictSame([...new Set(await brokers.values(topic))].sort(), valuesOf('a', 'b', 'c'))
})

test('admins', async t => {
  const brokers = await Brokers.start(t)
  await brokers.create(topic, SPREAD)
  await sendOnce(stockKafka(t, brokers.cluster), 'a')
  const admin = stockKafka(t, brokers.cluster).admin()
  await admin.connect()
  const offsetsOf = async () => (await admin.fetchTopicOffsets(topic)).map(each => `${each.low}-${each.high}`)
  t.strictSame(await offsetsOf(), ['0-1', '0-1', '0-1'])
  await admin.deleteTopicRecords({ topic, partitions: [0, 1, 2].map(partition => ({ partition, offset: '-1' })) })
  t.strictSame(await offsetsOf(), ['1-1', '1-1', '1-1'])
  for (let count = 0; count < 10; count++) {
    const { partitions } = (await admin.fetchTopicMetadata()).topics.find(each => each.name === topic)!
    t.strictSame(partitions.map(each => each.leader).sort(), [1, 2, 3])
  }
})

test('consumers', async t => {
  const brokers = await Brokers.start(t, { 'connections.max.idle.ms': '1500' })
  await brokers.create(topic, [...SPREAD, ...SPREAD, ...SPREAD])

  /** Counts the Fetch requests of a member by broker, and the connections that it opens. */
  async function member(groupId: string, config: object = {}, ofKafka: object = {}) {
    const seen = { fetches: new Map<string, number>(), heartbeats: 0, crashes: 0, connections: 0 }
    const socketFactory: ISocketFactory = ({ host, port, onConnect }) => {
      seen.connections++
      return net.connect(port, host, onConnect)
    }
    const kafka = stockKafka(t, brokers.cluster, { clientId: groupId, socketFactory, ...ofKafka })
    const consumer = kafka.consumer({ groupId, heartbeatInterval: 100, maxWaitTimeInMs: 50, ...config })
    consumer.on(consumer.events.REQUEST, ({ payload }) => {
      if (payload.apiName === 'Fetch') seen.fetches.set(payload.broker, (seen.fetches.get(payload.broker) ?? 0) + 1)
    })
    consumer.on(consumer.events.HEARTBEAT, () => seen.heartbeats++)
    consumer.on(consumer.events.CRASH, () => seen.crashes++)
    await consumer.subscribe({ topic, fromBeginning: true })
    await consumer.run({ eachMessage: async () => {} })
    await until(() => seen.heartbeats > 0, 'a heartbeat')
    return { seen, kafka }
  }

  /** The number of brokers from which the member fetches during its next heartbeats. */
  async function brokerCount({ seen }: Awaited<ReturnType<typeof member>>, heartbeats = 5): Promise<number> {
    const before = seen.heartbeats
    seen.fetches.clear()
    await until(() => seen.heartbeats >= before + heartbeats, 'further heartbeats')
    return seen.fetches.size
  }

  await t.test('the first and the second member fetch from the true leaders', async t => {
    const members = [await member('pair'), await member('pair', { allowAutoTopicCreation: false })]
    for (const each of members) t.strictSame([await brokerCount(each), each.seen.crashes], [3, 0])
  })

  await t.test(
    'a producer with the name and the topic of a member keeps its gateway, and the member its leaders',
    async t => {
      await brokers.cluster.produce(
        topic,
        Array.from({ length: 9 }, (_, partition) => ({ partition, value: 'a' }))
      )
      const { seen, kafka } = await member('both')
      const producer = await sendOnce(kafka, 'b', { metadataMaxAge: 1 })
      const heartbeats = seen.heartbeats
      while (seen.heartbeats < heartbeats + 10) await producer.send({ topic, messages: toEach('c') })
      t.strictSame([brokers.gatewaysOf('both').length, await brokerCount({ seen, kafka })], [1, 3])
    }
  )

  await t.test('a producer that has connected before its namesake keeps its gateway', async t => {
    const kafka = stockKafka(t, brokers.cluster, { clientId: 'early' })
    const first = kafka.producer()
    const again = await sendOnce(kafka, 'a')
    await again.disconnect()
    // The second one asks for no API versions this time, so its connection stays silent.
    await Promise.all([first.connect(), again.connect()])
    const early = await member('early')
    t.equal(await brokerCount(early), 3)
    for (const each of [first, again]) await each.send({ topic, messages: toEach('b') })
    t.equal(brokers.gatewaysOf('early').length, 2)
  })

  await t.test('members whose seed has another name than the advertised one fetch from the true leaders', async t => {
    const seeds = { brokers: [`localhost:${brokers.cluster.node(1).port}`] }
    const members = [await member('alias', {}, seeds), await member('alias', {}, seeds)]
    for (const each of members) t.equal(await brokerCount(each), 3)
  })

  await t.test('a member keeps the true leaders through refreshes on connections that have been idle', async t => {
    const offsets = Array.from({ length: 9 }, (_, partition) => ({ partition, offset: '0' }))
    await brokers.cluster.kafka().admin().setOffsets({ groupId: 'idle', topic, partitions: offsets })
    const idle = await member('idle', { metadataMaxAge: 2000 })
    t.equal(await brokerCount(idle), 3)
    const { connections } = idle.seen
    for (let round = 0; round < 10; round++) t.equal(await brokerCount(idle), 3)
    t.equal(idle.seen.connections, connections)
  })

  await t.test('a further member without retries restarts once', async t => {
    const members = [
      await member('impatient', {}, { retry: { retries: 0 } }),
      await member('impatient', {}, { retry: { retries: 0 } })
    ]
    t.strictSame(
      members.map(each => each.seen.crashes),
      [0, 1]
    )
  })
})
