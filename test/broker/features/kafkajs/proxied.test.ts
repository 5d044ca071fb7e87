// Producers behind a proxy, which notice a stop only in the middle of a send.

import { join } from 'node:path'
import kafkajs, { type Kafka } from 'kafkajs'
import { type Test, test } from 'tap'
import type { RunningBroker } from '../../../../clients/index.ts'
import { TcpProxy } from '../../../../scripts/harness/proxy.ts'
import { startBroker } from '../../../harness/brokers.ts'
import { temporaryDirectory } from '../../../harness/directories.ts'
import { freePorts } from '../../../harness/ports.ts'
import { SPREAD, toEach, valuesOf } from './fixture.ts'

const HOST = '127.0.0.1'

/** Accepts connections also while the broker's port is closed, and then ends them. */
function startProxy(t: Test, port: number): Promise<number> {
  const proxy = new TcpProxy({ target: { host: HOST, port } })
  t.teardown(() => proxy.close())
  return proxy.listen()
}

/** Three brokers with the topic 'orders'. */
async function startBehindProxies(t: Test): Promise<{ brokers: RunningBroker[]; kafka: Kafka }> {
  const ports = await freePorts(9)
  const forClients = ports.slice(0, 3)
  const forBrokers = ports.slice(3, 6)
  const controllers = ports.slice(6)
  const addresses = await Promise.all(forClients.map(async port => `${HOST}:${await startProxy(t, port)}`))
  const directory = temporaryDirectory()
  const starting = addresses.map((address, index) => {
    const inner = `INNER://${HOST}:${forBrokers[index]}`
    const settings = {
      'node.id': index + 1,
      'controller.quorum.voters': controllers.map((port, at) => `${at + 1}@${HOST}:${port}`).join(),
      listeners: `OUTER://${HOST}:${forClients[index]},${inner},CONTROLLER://${HOST}:${controllers[index]}`,
      'advertised.listeners': `OUTER://${address},${inner}`,
      'listener.security.protocol.map': 'OUTER:PLAINTEXT,INNER:PLAINTEXT,CONTROLLER:PLAINTEXT',
      'inter.broker.listener.name': 'INNER',
      'controller.listener.names': 'CONTROLLER'
    }
    return startBroker({ dataDirectory: join(directory, String(index)), settings })
  })
  const brokers = await Promise.all(starting)
  t.teardown(async () => {
    await Promise.all(brokers.map(each => each.stop()))
  })
  const kafka = new kafkajs.Kafka({ brokers: addresses.slice(1), logLevel: 0, connectionTimeout: 30_000 })
  const admin = kafka.admin()
  const replicaAssignment = SPREAD.map((replicas, partition) => ({ partition, replicas }))
  await admin.createTopics({ topics: [{ topic: 'orders', replicaAssignment }] }).finally(() => admin.disconnect())
  return { brokers, kafka }
}

test('producers behind a proxy that send during a stop lose nothing', async t => {
  const { brokers, kafka } = await startBehindProxies(t)
  const configs = { plain: {}, idempotent: { idempotent: true } }
  const confirmed: string[] = []
  const senders = Object.entries(configs).map(([name, config]) => {
    const producer = kafka.producer(config)
    t.teardown(() => producer.disconnect())
    const connected = producer.connect()
    let count = 0
    return async () => {
      const round = `${name}${count++}`
      await connected
      await producer.send({ topic: 'orders', messages: toEach(round) })
      confirmed.push(...valuesOf(round))
    }
  })
  await Promise.all(senders.map(send => send()))
  let hasStopped = false
  const loops = senders.map(async send => {
    while (!hasStopped) await send()
    await send()
  })
  await brokers[0]!.stop()
  hasStopped = true
  await Promise.all(loops)
  const stored = new Set((await brokers[1]!.records('orders')).map(each => String(each.value)))
  t.strictSame(
    confirmed.filter(each => !stored.has(each)),
    []
  )
})

test('producers behind a proxy that start after a stop store records without keys whole and once', async t => {
  const { brokers, kafka } = await startBehindProxies(t)
  await brokers[0]!.stop()
  const configs = { plain: {}, idempotent: { idempotent: true } }
  const expected: string[] = []
  for (const [name, config] of Object.entries(configs)) {
    const producer = kafka.producer(config)
    t.teardown(() => producer.disconnect())
    await producer.connect()
    for (let round = 0; round < 3; round++) {
      const values = Array.from({ length: 10 }, (_, index) => `${name}-${round}-${index}`)
      await producer.send({ topic: 'orders', messages: values.map(value => ({ value })) })
      expected.push(...values)
    }
  }
  const stored = await brokers[1]!.records('orders')
  t.strictSame(stored.map(each => String(each.value)).sort(), expected.sort())
})
