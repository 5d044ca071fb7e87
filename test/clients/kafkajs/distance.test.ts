// The round trips that `moldau/kafkajs` needs for a distant broker, and its limits there. The time is simulated.

import { randomBytes } from 'node:crypto'
import { CompressionTypes } from 'kafkajs'
import { test } from 'tap'
import { connect } from '../../../clients/connection.ts'
import type { ConsumerConfig, ProducerConfig } from '../../../clients/kafkajs/types.ts'
import { BROKER_PORT, hostOf } from '../../../clients/simulate/world/layout.ts'
import { alterClientQuotas } from '../../../protocol/messages/alter-client-quotas.ts'
import { DistantLink } from './distant-socket.ts'
import { Scene, TOPIC } from './simulated.ts'

const TRIP_MS = 100
const LIST_OFFSETS = 2
const MIB = 1024 * 1024
const ONE = { topic: TOPIC, messages: [{ partition: 0, key: 'key', value: 'x' }] }
const LARGE = { topic: TOPIC, messages: [{ partition: 0, value: Buffer.alloc(100_000) }] }

function behindLink(scene: Scene, bytesPerMs = Number.POSITIVE_INFINITY, tripMs = TRIP_MS) {
  const link = new DistantLink({ tripMs, bytesPerMs, pause: ms => scene.pause(ms), nowMs: () => scene.nowMs })
  const kafka = scene.kafka({ socketFactory: link.around(scene.defaults.socketFactory!) })
  return { link, kafka }
}

async function tripsOf(scene: Scene, work: () => Promise<unknown>): Promise<number> {
  const startMs = scene.nowMs
  await work()
  return (scene.nowMs - startMs) / TRIP_MS
}

async function producerOf(kafka: ReturnType<Scene['kafka']>, config: ProducerConfig) {
  const producer = kafka.producer(config)
  await producer.connect()
  await producer.send(ONE)
  return {
    ...producer,
    burst: (count: number) => Promise.all(Array.from({ length: count }, () => producer.send(LARGE)))
  }
}

async function fill(scene: Scene, count: number, partition = 0): Promise<void> {
  const producer = scene.kafka().producer()
  await producer.connect()
  for (let left = count; left > 0; left--)
    await producer.send({ topic: TOPIC, messages: [{ ...LARGE.messages[0]!, partition }] })
}

/** Returns the sizes of the batches. */
async function readAll(kafka: ReturnType<Scene['kafka']>, count: number, config: Partial<ConsumerConfig> = {}) {
  const consumer = kafka.consumer({ groupId: 'reader', ...config })
  const sizes: number[] = []
  await consumer.connect()
  await consumer.subscribe({ topic: TOPIC, fromBeginning: true })
  await new Promise<void>(resolve => {
    void consumer.run({
      async eachBatch({ batch }) {
        sizes.push(batch.messages.length)
        if (Number(batch.lastOffset()) === count - 1) resolve()
      }
    })
  })
  return sizes
}

for (const idempotent of [false, true]) {
  test(`a burst of 10 MB needs at most four round trips, with idempotent: ${idempotent}`, t =>
    Scene.play(async scene => {
      const { kafka, link } = behindLink(scene)
      const { burst } = await producerOf(kafka, { idempotent })
      t.ok((await tripsOf(scene, () => burst(100))) <= 4)
      t.equal(link.mostInFlight > 5, !idempotent, 'a leader remembers five batches of a producer')
    }))

  test(`the sends of a busy producer wait for a part of a round trip, with idempotent: ${idempotent}`, t =>
    Scene.play(async scene => {
      const { send } = await producerOf(behindLink(scene).kafka, { idempotent })
      const sends: Promise<number>[] = []
      for (; sends.length < 1000; await scene.pause(2)) sends.push(tripsOf(scene, () => send(ONE)))
      const settled = (await Promise.all(sends)).slice(500)
      t.ok(settled.reduce((sum, each) => sum + each) / settled.length < 1.2)
    }))

  test(`a burst causes no timeout at 10 KB/s, with idempotent: ${idempotent}`, t =>
    Scene.play(async scene => {
      const { burst } = await producerOf(behindLink(scene, 10).kafka, { idempotent })
      await burst(30)
      t.strictSame(scene.logs, [])
    }))
}

test('compressible records do not make a slow link seem fast', t =>
  Scene.play(async scene => {
    const { send } = await producerOf(behindLink(scene, 25).kafka, { idempotent: true })
    const values = Array.from({ length: 170 }, (_, at) => (at < 70 ? Buffer.alloc(30_000) : randomBytes(30_000)))
    const compression = CompressionTypes.Snappy
    await Promise.all(values.map(value => send({ topic: TOPIC, compression, messages: [{ partition: 0, value }] })))
    t.strictSame(scene.logs, [])
  }))

test('an invalid record fails alone, although the batch behind it exceeds the limit of a request', t =>
  Scene.play(
    async scene => {
      const { send } = await producerOf(behindLink(scene).kafka, { idempotent: true })
      const sendOne = (key: string | null) =>
        send({ topic: TOPIC, messages: [{ partition: 0, key, value: Buffer.alloc(15_000) }] })
      const outcomes = await Promise.allSettled(
        Array.from({ length: 300 }, (_, at) => sendOne(at === 45 ? null : 'key'))
      )
      t.strictSame(
        outcomes.flatMap((each, at) => (each.status === 'rejected' ? at : [])),
        [45]
      )
    },
    { 'socket.request.max.bytes': 500_000, 'log.cleanup.policy': 'compact' }
  ))

test('a topic that is created again does not store a batch ahead of its predecessor', t =>
  Scene.play(async scene => {
    const admin = scene.kafka().admin()
    const { send } = await producerOf(behindLink(scene).kafka, { idempotent: true, allowAutoTopicCreation: false })
    const sends: Promise<unknown>[] = []
    for (; sends.length < 100; await scene.pause(5)) sends.push(send(ONE).then(() => undefined, String))
    await admin.deleteTopics({ topics: [TOPIC] })
    await scene.pause(25)
    await admin.createTopics({ topics: [{ topic: TOPIC, numPartitions: 2 }], waitForLeaders: false })
    t.strictSame((await Promise.all(sends)).filter(Boolean), [])
  }))

test('maxInFlightRequests stays a limit', t =>
  Scene.play(async scene => {
    for (const maxInFlightRequests of [1, 3]) {
      const { kafka, link } = behindLink(scene)
      await (await producerOf(kafka, { maxInFlightRequests })).burst(30)
      t.equal(link.mostInFlight, maxInFlightRequests)
    }
  }))

test('a consumer gets its first record within ten round trips, and a replay within seven', t =>
  Scene.play(async scene => {
    await fill(scene, 1)
    const { kafka } = behindLink(scene)
    // The first group creates the topic of the offsets.
    await readAll(scene.kafka(), 1, { groupId: 'first' })
    t.ok((await tripsOf(scene, () => readAll(kafka, 1))) < 10)
    t.ok((await tripsOf(scene, () => kafka.replay({ topic: TOPIC }).next())) < 7)
  }))

test('a reader that is behind fills its responses, and its handler gets batches of the usual size', t =>
  Scene.play(async scene => {
    await fill(scene, 150)
    const consuming = behindLink(scene)
    t.equal(Math.max(...(await readAll(consuming.kafka, 150))), 10)
    t.equal(Math.ceil(consuming.link.largestResponseBytes / MIB - 0.01), 10)
    const replaying = behindLink(scene)
    for await (const _ of replaying.kafka.replay({ topic: TOPIC, to: 40 }));
    t.equal(Math.round(replaying.link.largestResponseBytes / 1e6), 3, 'it does not fetch far beyond its range')
  }))

test('a near broker is asked for responses of the usual size', t =>
  Scene.play(async scene => {
    await fill(scene, 60)
    const { kafka, link } = behindLink(scene, Number.POSITIVE_INFINITY, 0)
    await readAll(kafka, 60)
    t.equal(Math.round(link.largestResponseBytes / MIB), 1)
  }))

test('limits that the application sets stay hard', t =>
  Scene.play(async scene => {
    await fill(scene, 60)
    for (const option of ['maxBytesPerPartition', 'maxBytes', 'maxBufferedBytes']) {
      const { kafka, link } = behindLink(scene)
      await readAll(kafka, 60, { groupId: option, [option]: 2 * MIB })
      t.ok(link.largestResponseBytes < 2 * MIB + 1000, option)
    }
  }))

test('a replay whose lookups are answered out of order reports no open transaction', t =>
  Scene.play(async scene => {
    const { send } = await producerOf(scene.kafka(), {})
    let lookups = 0
    // Only the first lookup, which asks for the end, is repeated.
    scene.rewrites = request => {
      if (request.readInt16BE(4) === LIST_OFFSETS && lookups++ === 0) request.write('_', request.indexOf(TOPIC))
    }
    const first = scene.kafka().replay({ topic: TOPIC, openTransactions: 'stop' }).next()
    while ((await scene.outcomeAfter(1, first)) === 'open') await send(ONE)
    t.notOk(scene.hasLogged(/open transaction/))
  }))

test('a backlog causes no timeout at 50 KB/s', t =>
  Scene.play(async scene => {
    await fill(scene, 40)
    await readAll(behindLink(scene, 50).kafka, 40)
    t.strictSame(scene.logs, [])
  }))

test('a response does not time out while it arrives', t =>
  Scene.play(async scene => {
    const producer = scene.kafka().producer()
    await producer.connect()
    await producer.send({ topic: TOPIC, messages: Array(10).fill(LARGE.messages[0]) })
    t.strictSame(await readAll(behindLink(scene, 10).kafka, 10), [10])
    t.strictSame(scene.logs, [])
  }))

test('a reader pauses for seconds, not for a whole large response, when its link becomes slow', t =>
  Scene.play(async scene => {
    await fill(scene, 200)
    const { kafka, link } = behindLink(scene, 10_000)
    let lastMs = scene.nowMs
    let longestMs = 0
    for await (const _ of kafka.replay({ topic: TOPIC })) {
      link.options.bytesPerMs = 50
      longestMs = Math.max(longestMs, scene.nowMs - lastMs)
      lastMs = scene.nowMs
    }
    t.ok(longestMs < 11_000, `${longestMs} ms of simulated time`)
    t.strictSame(scene.logs, [])
  }))

test('an import is stored once if its link becomes 200 times slower', t =>
  Scene.play(async scene => {
    const { kafka, link } = behindLink(scene, 5000)
    const { burst } = await producerOf(kafka, {})
    await burst(50)
    link.options.bytesPerMs = 25
    await burst(70)
    t.equal((await scene.kafka().admin().fetchTopicOffsets(TOPIC)).find(each => each.partition === 0)?.high, '121')
  }))

test('a record that takes longer than the timeout to send is sent once', t =>
  Scene.play(async scene => {
    const { send } = await producerOf(behindLink(scene, 15).kafka, { idempotent: false })
    await send({ topic: TOPIC, messages: [{ partition: 0, value: Buffer.alloc(900_000) }] })
    t.strictSame(scene.logs, [])
  }))

for (const idempotent of [false, true]) {
  test(`no request times out during the pause of a quota, with idempotent: ${idempotent}`, t =>
    Scene.play(async scene => {
      const { burst } = await producerOf(behindLink(scene).kafka, { idempotent })
      const entries = [
        {
          entity: [{ entityType: 'client-id', entityName: null }],
          ops: [{ key: 'producer_byte_rate', value: 3000, remove: false }]
        }
      ]
      const connection = await connect(hostOf(1), BROKER_PORT, { network: scene.world.client('operator').network })
      await connection.send(alterClientQuotas, 1, { entries })
      await scene.pause(500)
      t.ok((await tripsOf(scene, () => burst(8))) * TRIP_MS > 60_000, 'the quota applies')
      t.strictSame(scene.logs, [])
    }))
}

test('one invalid record among 5,000 is found with few requests', t =>
  Scene.play(
    async scene => {
      const { send } = await producerOf(scene.kafka(), {})
      let requests = 0
      scene.rewrites = () => requests++
      const sends = Array.from({ length: 5000 }, (_, at) =>
        send({ topic: TOPIC, messages: [{ partition: 0, key: at === 1234 ? null : 'key', value: 'x' }] })
      )
      const outcomes = await Promise.allSettled(sends)
      t.strictSame(
        outcomes.flatMap((each, at) => (each.status === 'rejected' ? at : [])),
        [1234]
      )
      t.ok(requests < 50, `${requests} requests`)
    },
    { 'log.cleanup.policy': 'compact' }
  ))

test('a send to an added partition needs no retry', t =>
  Scene.play(async scene => {
    const { send } = await producerOf(scene.kafka(), { retry: { retries: 0 } })
    await scene
      .kafka()
      .admin()
      .createPartitions({ topicPartitions: [{ topic: TOPIC, count: 3 }] })
    t.equal((await send({ topic: TOPIC, messages: [{ partition: 2, value: 'x' }] }))[0]?.partition, 2)
  }))

test('a consumer that gets each record alone commits many at once, and the last one without a further record', t =>
  Scene.play(async scene => {
    const { send } = await producerOf(scene.kafka(), {})
    const { consumer, handled } = await scene.read(scene.kafka())
    let commits = 0
    consumer.on('consumer.commit_offsets', () => commits++)
    for (let sent = 0; sent < 200; sent++) await Promise.all([send(ONE), scene.pause(5)])
    await scene.pause(60)
    const [stored] = await scene
      .kafka()
      .admin()
      .fetchOffsets({ groupId: 'service', topics: [TOPIC] })
    t.strictSame([handled.length, stored!.partitions.find(each => each.partition === 0)!.offset], [201, '201'])
    t.ok(commits < 30, `${commits} commits`)
  }))
