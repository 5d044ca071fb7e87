// A broker stops while kafkajs produces and consumes.

import net from 'node:net'
import type { ISocketFactory } from 'kafkajs'
import { test } from 'tap'
import { NEVER } from '../../../../broker/features/kafkajs/clients/client.ts'
import type { Notices } from '../../../../broker/features/kafkajs/stop/notices.ts'
import { DepartingProducers, type DepartureParts } from '../../../../broker/features/kafkajs/stop/producers.ts'
import { mayHaveProxy, type Route } from '../../../../broker/features/kafkajs/stop/proxies.ts'
import { StoppingBrokers } from '../../../../broker/features/kafkajs/stop/stopping-brokers.ts'
import { PRODUCERS_UNTIL_MS } from '../../../../broker/features/kafkajs/stop/timeline.ts'
import { Waits } from '../../../../broker/features/kafkajs/stop/waits.ts'
import { CONSUMER_OFFSETS } from '../../../../protocol/constants.ts'
import { findCoordinator } from '../../../../protocol/messages/find-coordinator.ts'
import { metadata } from '../../../../protocol/messages/metadata.ts'
import { SimulatedClock } from '../../../harness/clock.ts'
import { stockKafka } from '../../../harness/stock-kafkajs.ts'
import { until } from '../../../harness/waiting.ts'
import { Brokers, SPREAD, toEach, valuesOf, write } from './fixture.ts'

const SHOP = { key: 'shop', keyType: 1 }

test('producers lose nothing, and a group moves to its new coordinator without a rebalance', async t => {
  const brokers = await Brokers.start(t)
  const { cluster } = brokers
  await brokers.create('orders', SPREAD)
  const member = await brokers.member('orders')
  const confirmed: string[] = []
  let isSending = true
  const configs = { plain: {}, idempotent: { idempotent: true }, shop: { idempotent: true, transactionalId: 'shop' } }
  const loops = Object.entries(configs).map(async ([name, config]) => {
    const producer = stockKafka(t, cluster).producer(config)
    await producer.connect()
    for (let count = 0; isSending; count++) {
      const transaction = 'transactionalId' in config ? await producer.transaction() : null
      await (transaction ?? producer).send({ topic: 'orders', messages: toEach(`${name}${count}`) })
      await transaction?.commit()
      confirmed.push(...valuesOf(`${name}${count}`))
    }
  })
  await until(() => confirmed.includes('shop0-0'), 'a transaction')
  await cluster.restart(brokers.state(CONSUMER_OFFSETS)!.leader)
  isSending = false
  await Promise.all(loops)
  await cluster.produce('orders', toEach('last'))
  await until(() => valuesOf('last').every(each => member.read.includes(each)), 'the last records')

  const read = new Set(member.read)
  t.strictSame(
    confirmed.filter(each => !read.has(each)),
    []
  )
  const { groups } = brokers.services(brokers.state(CONSUMER_OFFSETS)!.leader)
  t.strictSame(
    { joins: member.joins, crashes: member.crashes, history: groups.historyOf('orders') },
    { joins: 2, crashes: 0, history: [] }
  )
})

test('a transactional producer does not ask a stopped broker for its coordinator', async t => {
  const brokers = await Brokers.start(t)
  await brokers.create('orders', SPREAD)
  const stopped = brokers.cluster.node(1)
  let lateConnections = 0
  const socketFactory: ISocketFactory = ({ host, port, onConnect }) => {
    if (port === stopped.port && stopped.state === 'down') lateConnections++
    return net.connect(port, host, onConnect)
  }
  const producer = stockKafka(t, brokers.cluster, { socketFactory }).producer({
    idempotent: true,
    transactionalId: 'shop'
  })
  await producer.connect()
  const names: string[] = []
  const transact = async () => {
    const name = `t${names.length}`
    const transaction = await producer.transaction()
    await transaction.send({ topic: 'orders', messages: toEach(name) })
    await transaction.commit()
    names.push(name)
  }
  await transact()
  const stop = stopped.stop()
  while (stopped.state !== 'down') await transact()
  await stop
  for (let count = 0; count < 10; count++) await transact()
  t.equal(lateConnections, 0)
  await until(async () => (await brokers.values('orders')).length >= 3 * names.length, 'the markers')
  t.strictSame((await brokers.values('orders')).sort(), valuesOf(...names).sort())
})

test('responses are not held back before a transactional producer has had the time to look for its coordinator', async t => {
  const clock = new SimulatedClock()
  const silent = { transactionalId: 'shop', wroteMs: NEVER }
  const parts = { clients: () => [silent], others: { allKnowKafkajs: true } } as unknown as DepartureParts
  const notices = { holdsResponses: false, send: () => new Promise(() => {}) } as unknown as Notices
  const producers = new DepartingProducers(parts, new Waits(clock, clock.monotonicMs() + PRODUCERS_UNTIL_MS), notices)
  void producers.sendOn()
  await clock.advance(1000)
  t.equal(notices.holdsResponses, false)
  await clock.advance(1000)
  t.equal(notices.holdsResponses, true, 'an idle one is not waited for any longer')
})

test('a transactional producer that was silent during a stop is made to refresh, once', async t => {
  const brokers = await Brokers.start(t)
  const connection = await brokers.open(2)
  const find = async () => (await connection.send(findCoordinator, 2, SHOP)).nodeId
  await until(async () => (await find()) > 0, 'a coordinator')
  await brokers.cluster.node(1).stop()
  await until(async () => (await find()) === -1, 'an unknown coordinator')
  t.ok([2, 3].includes(await find()))
})

/** Stops broker 1, and calls `then` when its port has closed. */
function stopWith(brokers: Brokers, then: () => void): Promise<void> {
  const { kafkajs } = brokers.services(1)
  const sendClientsOn = kafkajs.sendClientsOn.bind(kafkajs)
  kafkajs.sendClientsOn = refuseConnections =>
    sendClientsOn(() => {
      refuseConnections()
      then()
    })
  return brokers.cluster.node(1).stop()
}

test('producers that have not written to the stopping broker lose nothing of a send that begins as its port closes', async t => {
  const brokers = await Brokers.start(t)
  await brokers.create('orders', SPREAD)
  await write(await brokers.open(1), 'orders', 'first')
  const kafka = stockKafka(t, brokers.cluster, { brokers: [`127.0.0.1:${brokers.cluster.node(1).port}`] })
  const names = ['a', 'b', 'c', 'd']
  const preparing = names.map(async name => {
    const producer = kafka.producer({ idempotent: true, transactionalId: name })
    await producer.connect()
    const transaction = await producer.transaction()
    await transaction.send({ topic: 'orders', messages: [{ partition: 1, value: name }] })
    return () => transaction.send({ topic: 'orders', messages: toEach(name) }).then(() => transaction.commit())
  })
  const sends = await Promise.all(preparing)
  let sent: Promise<unknown> = Promise.resolve()
  await stopWith(brokers, () => {
    sent = Promise.all(sends.map(send => send()))
  })
  await sent
  // A commit is confirmed before its markers are written, and `values` ends at the first open transaction.
  const replicas = [2, 3].flatMap(nodeId => [...brokers.services(nodeId).partitions.all()])
  await until(
    () => replicas.every(each => !each.isLeader || each.lastStableOffset === each.logEndOffset),
    'the markers'
  )
  t.strictSame((await brokers.values('orders')).sort(), ['first', ...names, ...valuesOf(...names)].sort())
})

test("connections that may be a producer's end before the port closes, although none has written", async t => {
  const brokers = await Brokers.start(t)
  const transactional = await brokers.open(1)
  const unknown = await brokers.open(1)
  await until(async () => (await transactional.send(findCoordinator, 2, SHOP)).nodeId > 0, 'a coordinator')
  await unknown.send(metadata, 6, { topics: [] })
  let haveEnded: boolean[] = []
  await stopWith(brokers, () => {
    haveEnded = [transactional, unknown].map(each => Boolean(each.failure))
  })
  t.strictSame(haveEnded, [true, true])
})

test('a broker that holds back responses makes no transactional producer refresh', async t => {
  const brokers = await Brokers.start(t)
  await brokers.create('orders', [[2, 3, 1]])
  const connection = await brokers.open(2)
  const writer = await brokers.open(2)
  const find = async () => (await connection.send(findCoordinator, 2, SHOP)).nodeId
  await until(async () => (await find()) > 0, 'a coordinator')
  const { kafkajs } = brokers.services(2)
  // The test decides when the hold ends.
  const clock = new SimulatedClock()
  Object.assign(kafkajs, { stopping: new StoppingBrokers(clock) })
  const notify = (holdsResponses: boolean) => {
    const notice = { brokerId: 1, holdsResponses, isPortClosed: true, throttledProducers: [] }
    kafkajs.stopping.noticed(notice)
    kafkajs.staleProducers.noticed(notice)
    return clock.settle()
  }
  await notify(true)
  const written = write(writer, 'orders', 'a', { producerId: 7, producerEpoch: 0, baseSequence: 0 })
  await until(() => brokers.logEnd(2, 'orders') === 1, 'the write')
  t.ok((await find()) > 0)
  await Promise.all([notify(false), written])
  t.equal(await find(), -1)
})

test('the part of a send that a quota holds back is stored', async t => {
  const brokers = await Brokers.start(t)
  await brokers.create('orders', SPREAD)
  await brokers.limit('limited', 1000)
  const producer = stockKafka(t, brokers.cluster, { clientId: 'limited' }).producer()
  await producer.connect()
  await producer.send({ topic: 'orders', messages: [{ partition: 0, key: Buffer.alloc(24_000), value: 'large' }] })
  await Promise.all([producer.send({ topic: 'orders', messages: toEach('a') }), brokers.cluster.restart(1)])
  t.strictSame((await brokers.values('orders')).sort(), [...valuesOf('a'), 'large'])
})

test('an equal record with the next sequence number is stored', async t => {
  const brokers = await Brokers.start(t)
  await brokers.create('equal', [[2, 3, 1]])
  const leader = await brokers.open(2)
  const at = (baseSequence: number) => ({ producerId: 7, baseSequence })
  await write(leader, 'equal', 'b', at(0))
  await write(leader, 'equal', 'b', at(1))
  t.strictSame(await brokers.values('equal'), ['b', 'b'])
})

test('a proxy is suspected where the client has not connected to the advertised address', async t => {
  const direct = {
    protocol: 'PLAINTEXT',
    hostGateway: null,
    remoteAddress: '192.0.2.1',
    localAddress: '192.0.2.7'
  }
  const at = (host: string, port: number, more: Partial<Route> = {}) =>
    mayHaveProxy({ ...direct, localPort: 9092, advertised: { host, port }, ...more })
  t.strictSame(
    [at('kafka-1', 9092), at('192.0.2.7', 9092), at('localhost', 9092, { localAddress: '::1', remoteAddress: '::1' })],
    [false, false, false]
  )
  t.strictSame([at('kafka-1', 19092), at('192.0.2.9', 9092), at('localhost', 9092)], [true, true, true])
  t.equal(at('kafka-1', 9092, { hostGateway: '192.0.2.1' }), true)
  t.equal(at('kafka-1', 9092, { remoteAddress: '127.0.0.6' }), true, 'a sidecar')
  t.equal(at('kafka-1', 19092, { protocol: 'SSL' }), false)
})
