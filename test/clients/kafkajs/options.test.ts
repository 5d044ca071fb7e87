// How `moldau/kafkajs` reads its options, and what it gives to an assigner.
import type { KafkaConfig, PartitionAssigner } from 'kafkajs'
import { test } from 'tap'
import { LOGIN_SEED, Scene, TOKEN, TOPIC } from './simulated.ts'

const unset = (...names: string[]) => Object.fromEntries(names.map(name => [name, Number.NaN]))
/** Like an object of a class with getters, the result has no own property. */
const inherited = <T extends object>(options: T): T => Object.create(options)

test('NaN means that an option is not set', t =>
  Scene.play(async scene => {
    const retry = unset('retries', 'initialRetryTime', 'maxRetryTime', 'multiplier', 'factor')
    const kafka = scene.kafka({ retry, ...unset('requestTimeout', 'connectionTimeout', 'authenticationTimeout') })
    const sizes = unset('maxBytes', 'maxBytesPerPartition', 'minBytes', 'maxBufferedBytes', 'maxBatchRecords')
    const times = unset('sessionTimeout', 'rebalanceTimeout', 'heartbeatInterval', 'maxWaitTimeInMs', 'metadataMaxAge')
    const { handled } = await scene.read(kafka, { ...sizes, ...times })
    const producer = kafka.producer({ transactionalId: 'relay', ...unset('transactionTimeout', 'deliveryTimeout') })
    await producer.connect()
    const transaction = await producer.transaction()
    await transaction.send({ topic: TOPIC, messages: [{ value: 'x' }], ...unset('timeout') })
    await transaction.commit()
    t.ok(await kafka.admin().createTopics({ topics: [{ topic: 'other' }], ...unset('timeout') }))
    await scene.pause(1000)
    t.strictSame(handled, ['x'])
  }))

test('a client id that is no text is refused at once', t =>
  Scene.play(async scene => {
    t.throws(() => scene.kafka({ clientId: 4711 as never }).producer(), /clientId must be a string, but is 4711/)
  }))

test('options can be inherited', t =>
  Scene.play(async scene => {
    const sasl = { mechanism: 'oauthbearer' as const, oauthBearerProvider: async () => ({ value: TOKEN }) }
    const kafka = scene.kafkaOf(inherited<KafkaConfig>({ ...scene.defaults, brokers: [LOGIN_SEED], sasl }))
    await scene.write(3)
    t.ok(kafka.producer(inherited({ idempotent: true })).isIdempotent())
    t.throws(() => kafka.consumer(inherited({ groupId: 'service', handlerTimeout: -1 })), /handlerTimeout/)
    const sizes: number[] = []
    for await (const batch of kafka.replay(inherited({ topic: TOPIC, batches: true as const })))
      sizes.push(batch.messages.length)
    t.strictSame(sizes, [3])
    await scene.world.node(1).stop()
    const admin = kafka.admin(inherited({ retry: inherited({ retries: 0 }) }))
    t.equal(await scene.outcomeAfter(1000, admin.listTopics()), 'rejected')
  }))

test("an assigner's cluster has the committed offsets of its client", t =>
  Scene.play(async scene => {
    const kafka = scene.kafka()
    await scene.write(3)
    await scene.read(kafka)
    await scene.pause(1000)
    let offset: unknown
    const assigner: PartitionAssigner = ({ cluster }) => {
      offset = Reflect.get(cluster, 'committedOffsets')({ groupId: 'service' })[TOPIC][0]
      return undefined as never
    }
    kafka.consumer({ groupId: 'other', partitionAssigners: [assigner] })
    t.equal(offset, '3')
  }))
