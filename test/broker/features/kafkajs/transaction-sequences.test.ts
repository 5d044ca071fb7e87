// Transactional batches of kafkajs that have the sequence numbers of a stored batch.
import { test } from 'tap'
import { ErrorCode } from '../../../../protocol/errors.ts'
import { addPartitionsToTxn } from '../../../../protocol/messages/add-partitions-to-txn.ts'
import { endTxn } from '../../../../protocol/messages/end-txn.ts'
import { findCoordinator } from '../../../../protocol/messages/find-coordinator.ts'
import { initProducerId } from '../../../../protocol/messages/init-producer-id.ts'
import { produce } from '../../../../protocol/messages/produce.ts'
import { buildBatch } from '../../../../protocol/records/builder.ts'
import { byForm } from '../../../form.ts'
import { eventually, until } from '../../../harness/waiting.ts'
import { Brokers, SPREAD } from './fixture.ts'
import { Scene } from './simulated.ts'

const { NONE, OUT_OF_ORDER_SEQUENCE_NUMBER, REQUEST_TIMED_OUT } = ErrorCode
const SEEDS = byForm({ short: [1], long: [1, 2, 3] })
const succeeds = ({ errorCode }: { errorCode: number }): boolean => errorCode === NONE

/** A producer of a new topic with the name of its transactional id. It writes to the broker `via`. */
async function producerOf(brokers: Brokers, name: string, { version = 7, via = 1 } = {}) {
  await brokers.create(name, [[1, 2, 3]])
  const writer = await brokers.open(via)
  const found = await eventually(
    async () => (await brokers.open(1)).send(findCoordinator, 2, { key: name, keyType: 1 }),
    succeeds
  )
  const coordinator = await brokers.open(found.nodeId)
  const { producerId, producerEpoch } = await eventually(
    () => coordinator.send(initProducerId, 1, { transactionalId: name, transactionTimeoutMs: 600_000 }),
    succeeds
  )
  const log = () => brokers.services(1).partitions.locate(name, null, 0).partition!.log
  const isSettled = (): boolean => log().producers.get(producerId)?.currentTxnFirstOffset === -1
  return {
    log,
    isSettled,
    async begin(): Promise<void> {
      const request = {
        v3AndBelowTransactionalId: name,
        v3AndBelowProducerId: producerId,
        v3AndBelowProducerEpoch: producerEpoch,
        v3AndBelowTopics: [{ name, partitions: [0] }]
      }
      await until(async () => {
        const { resultsByTopicV3AndBelow } = await coordinator.send(addPartitionsToTxn, 1, request)
        return resultsByTopicV3AndBelow[0]?.resultsByPartition[0]?.partitionErrorCode === NONE
      })
    },
    /** Returns the error code and the offset. */
    async send(value: string, baseSequence: number): Promise<number[]> {
      const record = { timestamp: Date.now(), key: null, value: Buffer.from(value) }
      const records = buildBatch({ producerId, producerEpoch, baseSequence, transactional: true, records: [record] })
      const topicData = [{ name, partitionData: [{ index: 0, records }] }]
      const request = { transactionalId: name, acks: -1, timeoutMs: 30_000, topicData }
      const { errorCode, baseOffset } = (await writer.send(produce, version, request)).responses[0]!
        .partitionResponses[0]!
      return [errorCode, baseOffset]
    },
    async end(committed: boolean): Promise<void> {
      await coordinator.send(endTxn, 1, { transactionalId: name, producerId, producerEpoch, committed })
      await until(isSettled, 'the marker')
    }
  }
}

test('reused sequence numbers in transactions', async t => {
  const brokers = await Brokers.start(t)
  const committedValues = (topic: string) =>
    eventually(
      () => brokers.values(topic),
      values => values.length > 0
    )

  for (const via of [1, 2]) {
    await t.test(`another record is stored, and a retry is not, through broker ${via}`, async t => {
      const producer = await producerOf(brokers, `open-${via}`, { via })
      await producer.begin()
      for (const [value, offset] of [
        ['a', 0],
        ['a', 0],
        ['b', 1],
        ['b', 1],
        ['a', 0]
      ] as const)
        t.strictSame(await producer.send(value, 0), [NONE, offset])
      await producer.end(true)
      t.strictSame(await committedValues(`open-${via}`), ['a', 'b'])
    })
  }

  await t.test('the record of an aborted transaction is stored again, if its producer repeats it', async t => {
    const producer = await producerOf(brokers, 'aborted')
    await producer.begin()
    await producer.send('a', 0)
    await producer.end(false)
    await producer.begin()
    t.strictSame(await producer.send('a', 0), [REQUEST_TIMED_OUT, -1], 'this may be a delayed request')
    t.strictSame(
      await eventually(
        () => producer.send('a', 0),
        ([code]) => code === NONE
      ),
      [NONE, 2]
    )
    await producer.end(true)
    t.strictSame(await committedValues('aborted'), ['a'])
  })

  await t.test('a batch is not stored behind a marker that arrives during the comparison', async t => {
    const producer = await producerOf(brokers, 'ended')
    await producer.begin()
    await producer.send('a', 0)
    const log = producer.log()
    const read = log.read.bind(log)
    log.read = async (offset, options) => {
      // Followers ask for more.
      if (options.maxBytes === 1) await producer.end(false)
      return await read(offset, options)
    }
    t.strictSame(await producer.send('b', 0), [REQUEST_TIMED_OUT, -1])
    t.ok(producer.isSettled())
  })

  await t.test('a gap is refused', async t => {
    const producer = await producerOf(brokers, 'gap')
    await producer.begin()
    await producer.send('a', 0)
    t.strictSame(await producer.send('c', 2), [OUT_OF_ORDER_SEQUENCE_NUMBER, -1])
  })

  await t.test('other clients get the responses of Apache Kafka', async t => {
    const producer = await producerOf(brokers, 'java', { version: 9 })
    await producer.begin()
    await producer.send('a', 0)
    t.strictSame(await producer.send('b', 0), [NONE, 0])
  })
})

for (const seed of SEEDS) {
  test(`committed transactions have every record after a simulated kill, with seed ${seed}`, t =>
    Scene.play(seed, SPREAD, async scene => {
      const ids = Array.from({ length: 12 }, (_, n) => `shop-${n}`)
      for (const id of ids) await scene.transact(id, 8)
      await scene.world.run(200)
      scene.world.node(1).kill()
      await scene.world.run(100)
      await scene.finish()
      // A successor aborts what a failed producer has left open.
      for (const transactionalId of ids) await scene.until(scene.kafka().producer({ transactionalId }).connect())
      const reader = await scene.read('audit')
      const unread = (): string[] => [...scene.acknowledged.keys()].filter(each => !reader.handled.has(each))
      // The reader can be held back for as long as the transaction timeout of 60 s.
      for (let seconds = 0; seconds < 90 && unread().length > 0; seconds++) await scene.world.run(1000)
      t.ok(scene.acknowledged.size > 0)
      t.strictSame(unread(), [])
    }))
}
