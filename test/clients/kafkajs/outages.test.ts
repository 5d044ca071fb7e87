// How often `moldau/kafkajs` tries during an outage, for how long, and what it logs. Long times are simulated.
import { createServer } from 'node:net'
import type { LogEntry } from 'kafkajs'
import { test } from 'tap'
import { Kafka } from '../../../clients/kafkajs/index.ts'
import { startBroker } from '../../harness/brokers.ts'
import { listen } from '../../harness/ports.ts'
import { LOGIN_SEED, Scene, TOKEN, TOPIC } from './simulated.ts'
import { protocolError, Stage } from './stage.ts'

const PRODUCE = 0
const RECORD = { topic: TOPIC, messages: [{ value: 'x' }] }

for (const retry of [{}, { retries: 0 }]) {
  test(`a consumer with ${JSON.stringify(retry)} spares a failing token service, and continues after it`, t =>
    Scene.play(async scene => {
      let isDown = false
      let refusals = 0
      const oauthBearerProvider = async () => {
        if (!isDown) return { value: TOKEN }
        refusals++
        throw new Error('status 429')
      }
      const sasl = { mechanism: 'oauthbearer' as const, oauthBearerProvider }
      const { handled } = await scene.read(scene.kafka({ brokers: [LOGIN_SEED], sasl, retry }), {
        sessionTimeout: 6000
      })
      isDown = true
      for (const each of scene.sockets) each.destroy()
      await scene.pause(60_000)
      t.ok(refusals <= 30, `${refusals} token requests`)
      isDown = false
      await scene.write()
      await scene.pause(7000)
      t.equal(handled.length, 1)
    }))
}

test('a dead broker and its discovery service are asked about once a second, until it returns', t =>
  Scene.play(async scene => {
    let lookups = 0
    const brokers = () => {
      lookups++
      return scene.defaults.brokers as string[]
    }
    const producer = scene.kafka({ brokers, retry: { retries: 20 } }).producer()
    await producer.connect()
    await scene.world.node(1).stop()
    scene.dials = 0
    const sent = producer.send(RECORD)
    const connected = scene
      .kafka({ retry: { retries: 20 } })
      .admin()
      .connect()
    await scene.pause(60_000)
    t.ok(scene.dials <= 2 * 75 && lookups <= 75, `${scene.dials} connections, ${lookups} lookups`)
    await scene.world.node(1).start()
    t.equal(await scene.outcomeAfter(2000, Promise.all([sent, connected])), 'resolved')
  }))

test('an admin follows the retry times that are set, and otherwise outlasts a failover', t =>
  Scene.play(async scene => {
    const settings = [{ maxRetryTime: 300 }, { initialRetryTime: 10 }, { multiplier: 1 }, {}]
    const admins = settings.map(retry => scene.kafka().admin({ retry }))
    await Promise.all(admins.map(each => each.connect()))
    await scene.world.node(1).stop()
    const outcomes = await Promise.all(admins.map(each => scene.outcomeAfter(3000, each.describeCluster())))
    t.strictSame(outcomes, ['rejected', 'rejected', 'rejected', 'open'])
  }))

test('the last retry is a real attempt, although the backoff outlasts the retries', t =>
  Scene.play(async scene => {
    let isDown = true
    const oauthBearerProvider = async () => (isDown ? Promise.reject(new Error('status 503')) : { value: TOKEN })
    const sasl = { mechanism: 'oauthbearer' as const, oauthBearerProvider }
    const connected = scene
      .kafka({ brokers: [LOGIN_SEED], sasl })
      .producer()
      .connect()
    await scene.pause(9000)
    isDown = false
    t.equal(await scene.outcomeAfter(6000, connected), 'resolved')
  }))

test("a token provider's error is a cause of the rejection", t =>
  Scene.play(async scene => {
    const thrown = new Error('status 503')
    const sasl = { mechanism: 'oauthbearer' as const, oauthBearerProvider: () => Promise.reject(thrown) }
    for (const config of [{ brokers: [LOGIN_SEED], sasl }, { brokers: () => Promise.reject(thrown) }]) {
      const error = await scene
        .kafka(config)
        .producer()
        .connect()
        .catch(each => each)
      t.equal(error.cause.cause, thrown)
    }
  }))

test('a coordinator that stays unavailable is logged once', async t => {
  const broker = await startBroker()
  const stage = new Stage(t, broker)
  t.teardown(() => broker.stop())
  broker.faults.fail('FindCoordinator', 'COORDINATOR_NOT_AVAILABLE', { times: 12 })
  await stage.admin.describeGroups(['service'])
  t.equal(stage.logs.filter(each => each.type === 'GROUP_COORDINATOR_NOT_AVAILABLE').length, 1)
})

test('a missing login is logged, and the close of an idle connection is not', t =>
  Scene.play(async scene => {
    const admin = scene.kafka().admin()
    await admin.describeCluster()
    await scene.world.node(1).stop()
    await scene.world.node(1).start()
    t.strictSame(scene.logs, [])
    await t.rejects(
      scene
        .kafka({ brokers: [LOGIN_SEED] })
        .admin()
        .listTopics()
    )
    t.ok(scene.hasLogged(/options ssl and sasl/))
  }))

test('a TLS handshake that the other side ends is logged and reported as such', async t => {
  const server = createServer(socket => socket.once('data', () => socket.end()))
  t.teardown(() => server.close())
  const logs: LogEntry[] = []
  const brokers = [`127.0.0.1:${await listen(server)}`]
  const kafka = new Kafka({ brokers, ssl: true, retry: { retries: 0 }, logCreator: () => entry => logs.push(entry) })
  await t.rejects(kafka.producer().connect(), /TLS/)
  t.match(logs[0]?.log.message, /TLS/)
})

test('disconnect() gives up a silent broker, however many retries are allowed', t =>
  Scene.play(async scene => {
    const kafka = scene.kafka({ retry: { retries: 1000 }, enforceRequestTimeout: false })
    const producer = kafka.producer()
    const transactional = kafka.producer({ transactionalId: 'relay', idempotent: true })
    const admin = kafka.admin()
    const clients = [producer, transactional, admin]
    await Promise.all(clients.map(each => each.connect()))
    await Promise.all([producer.send(RECORD), admin.listGroups()])
    const transaction = await transactional.transaction()
    await transaction.send(RECORD)
    scene.drops = () => true
    const calls = [producer.send(RECORD), transaction.commit(), admin.listGroups()]
    const outcomes = [...calls, ...clients.map(each => each.disconnect())].map(each => scene.outcomeAfter(13_000, each))
    t.strictSame(await Promise.all(outcomes), [...Array(3).fill('rejected'), ...Array(3).fill('resolved')])
    await scene.pause(1000)
    t.equal(scene.sockets.size, 0)
  }))

test('disconnect() waits for a send to a broker that still responds', t =>
  Scene.play(async scene => {
    const producer = scene.kafka().producer()
    await producer.connect()
    scene.drops = apiKey => apiKey === PRODUCE
    const sent = producer.send(RECORD)
    t.equal(await scene.outcomeAfter(20_000, producer.disconnect()), 'open')
    scene.drops = () => false
    await sent
  }))

for (const ending of ['commit', 'abort'] as const) {
  test(`${ending}() after disconnect() leaves no connection`, t =>
    Scene.play(async scene => {
      const producer = scene.kafka().producer({ transactionalId: 'relay', idempotent: true })
      await producer.connect()
      const transaction = await producer.transaction()
      await transaction.send(RECORD)
      await producer.disconnect()
      await transaction[ending]()
      await scene.pause(1000)
      t.equal(scene.sockets.size, 0)
    }))
}

test('a transaction whose id expires after a write does not commit the rest', t =>
  Scene.play(
    async scene => {
      const producer = scene.kafka().producer({ transactionalId: 'relay', idempotent: true, transactionTimeout: 1000 })
      await producer.connect()
      const transaction = await producer.transaction()
      await transaction.send(RECORD)
      await scene.pause(30_000)
      await t.rejects(transaction.send(RECORD), protocolError('INVALID_PRODUCER_ID_MAPPING'))
      await t.rejects(transaction.commit(), /must be aborted/)
      await transaction.abort()
      const next = await producer.transaction()
      await Promise.all([next.send(RECORD), next.commit()])
    },
    { 'transactional.id.expiration.ms': 1000, 'transaction.remove.expired.transaction.cleanup.interval.ms': 1000 }
  ))
