// A broker stops while kafkajs produces and consumes.

import net from 'node:net'
import { setImmediate } from 'node:timers/promises'
import type { ISocketFactory } from 'kafkajs'
import { test } from 'tap'
import { StoppingBrokers } from '../../../../broker/features/kafkajs/stop/stopping-brokers.ts'
import { CONSUMER_OFFSETS } from '../../../../protocol/constants.ts'
import { findCoordinator } from '../../../../protocol/messages/find-coordinator.ts'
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

test('a broker holds back responses for a stopping one of the previous release, and makes no producer refresh', async t => {
  const brokers = await Brokers.start(t)
  await brokers.create('orders', [[2, 3, 1]])
  const connection = await brokers.open(2)
  const writer = await brokers.open(2)
  const find = async () => (await connection.send(findCoordinator, 2, SHOP)).nodeId
  await until(async () => (await find()) > 0, 'a coordinator')
  await brokers.cluster.node(1).stop()
  await until(() => brokers.services(2).metadata.image.brokers.get(1)?.fenced, 'the absence')
  const { kafkajs } = brokers.services(2)
  // The test decides when the hold ends.
  const clock = new SimulatedClock()
  Object.assign(kafkajs, { stopping: new StoppingBrokers(clock) })
  const notify = (holdsResponses: boolean) => {
    const notice = { brokerId: 1, holdsResponses, isPortClosed: true, throttledProducers: [] }
    kafkajs.stopping.noticed(notice)
    return clock.settle()
  }
  await notify(true)
  const written = write(writer, 'orders', 'a', { producerId: 7, producerEpoch: 0, baseSequence: 0 })
  let isAnswered = false
  void written.then(() => (isAnswered = true))
  await until(() => brokers.logEnd(3, 'orders') === 1, 'the write')
  t.strictSame([(await find()) > 0, isAnswered], [true, false])
  await Promise.all([notify(false), written])
  t.equal(await find(), -1)
})

test('a send that a quota holds back is stored', async t => {
  const brokers = await Brokers.start(t)
  await brokers.create('orders', SPREAD)
  await brokers.limit('limited', 1000)
  const producer = stockKafka(t, brokers.cluster, { clientId: 'limited' }).producer()
  await producer.connect()
  await producer.send({ topic: 'orders', messages: [{ partition: 0, key: Buffer.alloc(24_000), value: 'large' }] })
  await Promise.all([
    producer.send({ topic: 'orders', messages: toEach('a') }),
    brokers.cluster.restart(brokers.gatewayOf('limited'))
  ])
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

test('every record of a producer with acks=0 is stored, and in order', async t => {
  const brokers = await Brokers.start(t)
  await brokers.create('orders', SPREAD)
  const producer = stockKafka(t, brokers.cluster, { clientId: 'unawaiting' }).producer()
  await producer.connect()
  await producer.send({ topic: 'orders', messages: toEach('first') })
  const gateway = brokers.cluster.node(brokers.gatewayOf('unawaiting'))
  const sent = ['first']
  const stop = gateway.stop()
  while (gateway.state !== 'down') {
    sent.push(`${sent.length}`)
    await producer.send({ topic: 'orders', acks: 0, messages: toEach(sent.at(-1)!) })
    await setImmediate()
  }
  await stop
  await producer.send({ topic: 'orders', messages: toEach('last') })
  const expected = [...sent, 'last'].map(name => `${name}-0`)
  await until(async () => (await brokers.values('orders')).length >= 3 * expected.length, 'the records')
  const stored = await brokers.values('orders')
  t.strictSame(
    stored.filter(each => each.endsWith('-0')),
    expected
  )
})
