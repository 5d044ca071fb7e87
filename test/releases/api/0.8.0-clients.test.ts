// Programs that rely on the client options and defaults introduced in 0.8.0 keep working. The tests share one broker.
import { test } from 'tap'
import type { Job, QueueOptions } from '../../../clients/queue/index.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { freePort } from '../../harness/ports.ts'
import { shows } from '../../harness/shows.ts'
import { until } from '../../harness/waiting.ts'
import { Broker, PASSWORD } from '../broker.ts'
import { produceLabelled, sendMessages, valuesIn } from '../data/labelled.ts'
import { work } from '../data/queues.ts'
import { committedOffsets } from '../data/records.ts'
import { ownKafka, replayedOffsets, runConsumer } from '../own-client.ts'
import { imported } from '../package.ts'
import { eventuallyEquals } from '../retries.ts'

const saslPort = await freePort()
const broker = await Broker.start(temporaryDirectory(), { saslPort })
const { queue } = await imported('moldau/queue')

const callsFor = (group: string, options: Partial<QueueOptions> = {}) =>
  queue('calls', { group, bootstrap: broker.bootstrap, onWarning() {}, ...options })

test('queues: add() creates the topic and returns positions, and a worker needs only Read', async t => {
  const adding = queue('mails', { brokers: async () => [broker.bootstrap] })
  shows(t, await adding.add('a'), { topic: 'mails', partition: 0, offset: 0 })
  shows(t, await adding.addAll([{ value: 'b' }, { value: 'c' }]), [{ offset: 1 }, { offset: 2 }])
  await adding.close()

  await broker.ok('user add worker --password-stdin', PASSWORD)
  await broker.ok('acl allow worker --consumer --topic mails --group post')
  const sasl = { mechanism: 'scram-sha-512', username: 'worker', password: PASSWORD } as const
  const jobs = queue('mails', { group: 'post', brokers: [`127.0.0.1:${saslPort}`], ssl: false, sasl })
  await work(jobs, 3, job => job.text === 'b' && job.reject())
  await eventuallyEquals(t, () => valuesIn(broker, 'dlq.post'), ['b'])
})

test('queues: by default, no aborted job runs, and a release has a backoff', async t => {
  await broker.ok('topic create calls -p 1')
  const producer = await broker.connect(ownKafka(broker).producer({ transactionalId: 'calls' }))
  for (const outcome of ['abort', 'commit'] as const) {
    const transaction = await producer.transaction()
    await transaction.send({ topic: 'calls', messages: [{ value: outcome }] })
    await transaction[outcome]()
  }
  const timesMs: number[] = []
  const seen = await work(callsFor('phone'), 2, job => {
    timesMs.push(Date.now())
    return job.deliveryCount === 1 && job.release()
  })
  t.strictSame(seen, ['2#1', '2#2'])
  t.ok(timesMs[1]! - timesMs[0]! >= 900, 'the second attempt waits')
})

test('queues: attempts beyond the range of Kafka, and no dead letters on request', async t => {
  const fail = (job: Job) => job.release({ delayMs: 0 })
  for (const attempts of [1, 20]) {
    const seen = await work(callsFor(`try-${attempts}`, { attempts }), attempts, fail)
    t.equal(seen.at(-1), `2#${attempts}`)
    await eventuallyEquals(t, () => valuesIn(broker, `dlq.try-${attempts}`), ['commit'])
  }
  await broker.ok('group configure patient --deliveries 32767')

  const warnings: Error[] = []
  await work(callsFor('careless', { deadLetters: false, onWarning: each => warnings.push(each) }), 1, job =>
    job.reject()
  )
  await until(() => warnings.some(each => Reflect.get(each, 'code') === 'ERR_JOB_DISCARDED'))
  t.notMatch(await broker.ok('topic list'), /dlq\.careless/)
})

test('moldau/kafkajs: idempotent sends, patterns that follow new topics, and deadLetter in run()', async t => {
  await broker.ok('topic create shop-old -p 1')
  await sendMessages(broker, 'shop-old', [{ value: 'first' }])
  const plain = await broker.connect(ownKafka(broker).producer({ idempotent: false }))
  await plain.send({ topic: 'shop-old', messages: [{ value: 'plain' }] })
  const hasProducerId: Record<string, boolean> = {}
  const consumer = await runConsumer(
    broker,
    { groupId: 'shops', maxWaitTimeInMs: 200 },
    { topics: [/^shop-/], fromBeginning: true },
    {
      deadLetter: { topic: 'failed', attempts: 1 },
      async eachMessage({ message }) {
        if (`${message.value}` === 'bad') throw new Error('no stock')
        hasProducerId[`${message.value}`] = Reflect.get(message, 'batchContext').producerId !== '-1'
      }
    }
  )
  await until(() => 'plain' in hasProducerId)
  await broker.ok('topic create shop-new -p 1')
  await sendMessages(broker, 'shop-new', [{ value: 'bad' }, { value: 'new' }])
  await until(() => 'new' in hasProducerId)
  await consumer.disconnect()
  t.strictSame(hasProducerId, { first: true, plain: false, new: true })
  t.strictSame(await valuesIn(broker, 'failed'), ['bad'])
  await t.rejects(replayedOffsets(broker, { topic: 'shop-old', from: 99 }), 'a replay from beyond the end')
})

test('moldau/kafkajs: a stop commits only what eachBatch has resolved', async t => {
  await broker.ok('topic create batches -p 1')
  await produceLabelled(broker, 'batches', [0, 1, 2])
  const handling = Promise.withResolvers<void>()
  const consumer = await runConsumer(
    broker,
    { groupId: 'batches', maxWaitTimeInMs: 200 },
    { topic: 'batches', fromBeginning: true },
    {
      async eachBatch({ batch, resolveOffset, isRunning }) {
        resolveOffset(batch.messages[0]!.offset)
        handling.resolve()
        await until(() => !isRunning())
      }
    }
  )
  await handling.promise
  await consumer.disconnect()
  t.strictSame(await committedOffsets(broker, 'batches', 'batches'), [1])
})

test('the test helpers: three replicas by default, caughtUp() for a queue, and unknown options', async t => {
  const { startBroker, startCluster } = await imported('moldau')
  const misspelled: object = { topic: ['orders'] }
  await t.rejects(async () => (await startBroker(misspelled)).stop())

  const cluster = await startCluster({ topics: ['mails'] })
  const admin = cluster.kafka().admin()
  t.teardown(() => admin.disconnect().then(() => cluster.stop()))
  await admin.connect()
  await admin.createTopics({ topics: [{ topic: 'later' }] })
  const replicated = { partitions: [{ replicas: { length: 3 } }] }
  shows(t, await admin.fetchTopicMetadata({ topics: ['mails', 'later'] }), { topics: [replicated, replicated] })
  const later = { type: 2, name: 'later', configNames: ['min.insync.replicas'] }
  const { resources } = await admin.describeConfigs({ resources: [later], includeSynonyms: false })
  shows(t, resources, [{ configEntries: [{ configValue: '2' }] }])

  const mails = queue('mails', { group: 'mailer', bootstrap: cluster.bootstrap })
  const sent: unknown[] = []
  await mails.add('welcome')
  const running = mails.run(job => sent.push(job.text))
  await cluster.caughtUp('mailer').finally(() => mails.close())
  await running
  t.strictSame(sent, ['welcome'])
})

test('the broker stops', () => broker.stop())
