// Producers that notice a stop only in the middle of a send.

import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import net from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { gunzipSync, gzipSync } from 'node:zlib'
import kafkajs, { type ISocketFactory, type Kafka } from 'kafkajs'
import { type Test, test } from 'tap'
import { connect } from '../../../clients/connection.ts'
import { type RunningBroker, startBroker } from '../../../clients/index.ts'
import { freePorts } from '../../../clients/launch/processes/free-ports.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { metadata } from '../../../protocol/messages/metadata.ts'
import { longOnly } from '../../form.ts'
import { Brokers, becomes, SPREAD, toEach, valuesOf, write } from './fixture.ts'

const HOST = '127.0.0.1'
/** kafkajs repeats a send after this time. */
const REPEAT_MS = 300
const { CompressionCodecs, CompressionTypes } = kafkajs

/** Accepts connections also while the broker's port is closed, and then ends them. */
async function startProxy(t: Test, brokerPort: number): Promise<number> {
  const server = net.createServer(near => {
    const far = net.connect(brokerPort, HOST)
    near.on('error', () => far.destroy())
    far.on('error', () => near.resume().end())
    near.pipe(far).pipe(near)
  })
  t.teardown(() => void server.close())
  await once(server.listen(0, HOST), 'listening')
  return (server.address() as net.AddressInfo).port
}

/** Three brokers with the topic 'orders'. */
async function startBehindProxies(t: Test): Promise<{ brokers: RunningBroker[]; addresses: string[]; kafka: Kafka }> {
  const ports = await freePorts(9)
  const [forClients, forBrokers, controllers] = [ports.slice(0, 3), ports.slice(3, 6), ports.slice(6)]
  const addresses = await Promise.all(forClients.map(async port => `${HOST}:${await startProxy(t, port)}`))
  const directory = mkdtempSync(join(tmpdir(), 'moldau-proxies-'))
  const starting = addresses.map((address, index) => {
    const inner = `INNER://${HOST}:${forBrokers[index]}`
    const settings = {
      'node.id': index + 1,
      'controller.quorum.voters': controllers.map((port, at) => `${at + 1}@${HOST}:${port}`).join(),
      listeners: `OUTER://${HOST}:${forClients[index]},${inner},CONTROLLER://${HOST}:${controllers[index]}`,
      'advertised.listeners': `OUTER://${address},${inner}`,
      'listener.security.protocol.map': 'OUTER:PLAINTEXT,INNER:PLAINTEXT,CONTROLLER:PLAINTEXT',
      'inter.broker.listener.name': 'INNER',
      'controller.listener.names': 'CONTROLLER',
      'transaction.state.log.num.partitions': 1,
      'transaction.state.log.replication.factor': 3
    }
    return startBroker({ dataDirectory: join(directory, String(index)), settings })
  })
  const brokers = await Promise.all(starting)
  t.teardown(async () => {
    await Promise.all(brokers.map(each => each.stop()))
    rmSync(directory, { recursive: true })
  })
  const kafka = new kafkajs.Kafka({ brokers: addresses.slice(1), logLevel: 0, connectionTimeout: 30_000 })
  const admin = kafka.admin()
  const replicaAssignment = SPREAD.map((replicas, partition) => ({ partition, replicas }))
  await admin.createTopics({ topics: [{ topic: 'orders', replicaAssignment }] }).finally(() => admin.disconnect())
  return { brokers, addresses, kafka }
}

test('producers behind a proxy that were silent during a stop store their next sends whole and once', async t => {
  const { brokers, kafka } = await startBehindProxies(t)
  const configs = { plain: {}, idempotent: { idempotent: true }, shop: { idempotent: true, transactionalId: 'shop' } }
  const senders = Object.entries(configs).map(([name, config]) => {
    const producer = kafka.producer(config)
    t.teardown(() => producer.disconnect())
    const connected = producer.connect()
    return async (...rounds: string[]) => {
      await connected
      const transaction = 'transactionalId' in config ? await producer.transaction() : null
      const sender = transaction ?? producer
      await Promise.all(rounds.map(round => sender.send({ topic: 'orders', messages: toEach(`${name}-${round}`) })))
      await transaction?.commit()
    }
  })
  await Promise.all(senders.map(send => send('a')))
  await brokers[0]!.stop()
  await Promise.all(senders.map(send => send('b', 'c')))

  const expected = Object.keys(configs).flatMap(name => valuesOf(`${name}-a`, `${name}-b`, `${name}-c`))
  const stored = async () => (await brokers[1]!.records('orders')).map(each => String(each.value)).sort()
  await becomes('the markers', async () => (await stored()).filter(each => each.startsWith('shop-c')).length > 1)
  await Promise.all(senders.map(send => send('d')))
  await becomes('the last markers', async () => (await stored()).filter(each => each.startsWith('shop-d')).length === 3)
  t.strictSame(
    (await stored()).filter(each => !each.includes('-d-')),
    expected.sort()
  )
})

test('a producer behind a proxy is refused until it has refreshed, at any broker', async t => {
  const { brokers, addresses } = await startBehindProxies(t)
  const open = async (index: number) => {
    const connection = await connect(HOST, Number(addresses[index]!.split(':')[1]), { clientId: 'shop' })
    t.teardown(() => connection.destroy())
    return connection
  }
  const [second, third] = [await open(1), await open(2)]
  const isRefused = async () => (await write(second, 'orders', 'a'))[0] === ErrorCode.NOT_LEADER_OR_FOLLOWER
  t.equal(await isRefused(), false)
  await brokers[0]!.stop()
  await becomes('a refusal', isRefused)
  const untilMs = performance.now() + 2 * REPEAT_MS
  let areAllRefused = true
  while (performance.now() < untilMs) areAllRefused &&= await isRefused()
  t.ok(areAllRefused)
  await third.send(metadata, 6, { topics: [] })
  await becomes('a stored write', async () => !(await isRefused()))
})

test('a send that is being compressed while a broker stops is stored whole and once', async t => {
  const brokers = await Brokers.start(t)
  await brokers.create('orders', SPREAD)
  let compressed: Promise<unknown> = Promise.resolve()
  const usual = CompressionCodecs[CompressionTypes.GZIP]
  t.teardown(() => void Object.assign(CompressionCodecs, { [CompressionTypes.GZIP]: usual }))
  const compress = ({ buffer }: { buffer: Buffer }) => compressed.then(() => gzipSync(buffer))
  CompressionCodecs[CompressionTypes.GZIP] = () => ({ compress, decompress: gunzipSync })
  const producer = brokers.cluster.kafka().producer({ idempotent: true })
  await producer.connect()
  const send = (name: string) =>
    producer.send({ topic: 'orders', compression: CompressionTypes.GZIP, messages: toEach(name) })
  await send('a')
  compressed = brokers.cluster.node(1).stop()
  await send('b')
  t.strictSame((await brokers.values('orders')).sort(), valuesOf('a', 'b'))
})

test('a program that is blocked through a whole restart stores its next send whole and once', longOnly, async t => {
  const brokers = await Brokers.start(t)
  await brokers.create('orders', SPREAD)
  const sockets: net.Socket[] = []
  const socketFactory: ISocketFactory = ({ host, port, onConnect }) => {
    const socket = net.connect({ host, port, allowHalfOpen: true }, onConnect)
    sockets.push(socket)
    return socket
  }
  const producer = brokers.cluster.kafka({ socketFactory }).producer({ idempotent: true })
  await producer.connect()
  await producer.send({ topic: 'orders', messages: toEach('a') })
  const events: (() => void)[] = []
  const unblock = sockets.map(socket => {
    const emit = socket.emit.bind(socket)
    socket.emit = (name: string, ...values: unknown[]) => events.push(() => emit(name, ...values)) > 0
    return () => Object.assign(socket, { emit })
  })
  await brokers.cluster.restart(1)
  const isWritten = new Promise(resolve => setImmediate(resolve))
  const sent = producer.send({ topic: 'orders', messages: toEach('b') })
  await isWritten
  for (const each of [...unblock, ...events]) each()
  await sent
  t.strictSame((await brokers.values('orders')).sort(), valuesOf('a', 'b'))
})

test('a send whose part a quota holds back beyond the stop is rejected', longOnly, async t => {
  const brokers = await Brokers.start(t)
  await brokers.create('orders', SPREAD)
  await brokers.limit('limited', 1000)
  const producer = brokers.cluster.kafka({ clientId: 'limited' }).producer()
  await producer.connect()
  await producer.send({ topic: 'orders', messages: [{ partition: 0, key: Buffer.alloc(60_000), value: 'large' }] })
  await Promise.all([
    t.rejects(producer.send({ topic: 'orders', messages: toEach('a') }), /The broker is not available/),
    brokers.cluster.node(1).stop()
  ])
})
