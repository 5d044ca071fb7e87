// The transactions of `moldau/kafkajs`, with and without KIP-890.
// Runs alone: its brokers stop when the last test of the process has ended.

import type { Producer } from 'kafkajs'
import tap, { type Test, test } from 'tap'
import { Latch } from '../../../clients/cluster/waiting.ts'
import { connect } from '../../../clients/connection.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { describeTransactions } from '../../../protocol/messages/describe-transactions.ts'
import { leaveGroup } from '../../../protocol/messages/leave-group.ts'
import { startBroker } from '../../harness/brokers.ts'
import { eventually } from '../../harness/waiting.ts'
import { nextEvent, numbers, protocolError, Stage, spread } from './stage.ts'

const broker = await startBroker()
const raw = await connect('127.0.0.1', broker.port)
tap.teardown(() => raw.close().then(() => broker.stop()))
tap.afterEach(() => broker.faults.clear())
const FENCED = protocolError('INVALID_PRODUCER_EPOCH')

async function prepare(t: Test, version: number) {
  const stage = await new Stage(t, broker).create()
  const { topic } = stage
  stage.hidesTransactionVersion = version === 1
  const instance = () => stage.producer({ transactionalId: topic, transactionTimeout: 900_000 })
  const record = (value: string) => ({ topic, messages: spread([value]) })
  const offsets = (offset: string) => ({
    consumerGroupId: topic,
    topics: [{ topic, partitions: [{ partition: 0, offset }] }]
  })
  const write = async (producer: Producer, value: string): Promise<void> => {
    const transaction = await producer.transaction()
    await transaction.send(record(value))
    await transaction.commit()
  }
  /** The committed values, once they include `last`. */
  const readUpTo = async (last: string): Promise<string[]> => {
    const consumer = await stage.consumer({ groupId: `${topic}-reader` })
    await consumer.subscribe({ topic, fromBeginning: true })
    await consumer.run(stage)
    return await stage.handledWith([last])
  }
  return { stage, topic, producer: await instance(), instance, record, offsets, write, readUpTo }
}

type Scene = Awaited<ReturnType<typeof prepare>>

function inBothProtocols(name: string, run: (t: Test, scene: Scene, version: number) => Promise<void>): void {
  for (const version of [1, 2])
    test(`version ${version}: ${name}`, async t => run(t, await prepare(t, version), version))
}

inBothProtocols('each request is repeated, and the commit waits for the calls', async (t, scene, version) => {
  const { stage, producer, record, offsets, readUpTo } = scene
  const requests = new Set<string>()
  producer.on('producer.network.request', ({ payload }) => requests.add(payload.apiName))
  for (const api of ['AddOffsetsToTxn', 'TxnOffsetCommit'] as const) broker.faults.fail(api, 'NOT_COORDINATOR')
  stage.loseResponse('EndTxn')
  const transaction = await producer.transaction()
  await Promise.all([transaction.sendOffsets(offsets('1')), transaction.send(record('0')), transaction.commit()])
  await scene.write(producer, '1')
  t.strictSame([await readUpTo('1'), await stage.committed()], [numbers(2), ['1']])
  t.equal(requests.has('AddPartitionsToTxn'), version === 1)
})

inBothProtocols(
  'after a failed send, only an abort is possible',
  async (t, { stage, producer, record, write, readUpTo }) => {
    for (const isStored of [true, false]) {
      const refuse = () => broker.faults.fail('Produce', 'POLICY_VIOLATION')
      const transaction = await producer.transaction()
      await transaction.send(record('0'))
      if (isStored) stage.loseResponse('Produce', 0, refuse)
      else refuse()
      await t.rejects(transaction.send(record('1')), protocolError('POLICY_VIOLATION'))
      await t.rejects(transaction.commit(), /must be aborted/)
      await transaction.abort()
    }
    await write(producer, '2')
    t.strictSame(await readUpTo('2'), ['2'])
  }
)

inBothProtocols('an abort covers offsets that are still being sent', async (t, { stage, producer, offsets, write }) => {
  const transaction = await producer.transaction()
  broker.faults.fail('TxnOffsetCommit', 'NOT_COORDINATOR', { times: 3 })
  await Promise.all([transaction.sendOffsets(offsets('7')), transaction.abort()])
  for (const each of numbers(2)) await write(producer, each)
  t.strictSame(await stage.committed(), ['-1'])
})

inBothProtocols('a late copy of a commit does not end the next transaction', async (t, scene) => {
  const { stage, producer, record, write, readUpTo } = scene
  const copy = new Promise<Buffer>(resolve => stage.atNext('EndTxn', (_, bytes) => resolve(bytes)))
  stage.loseResponse('EndTxn')
  await write(producer, '0')
  const transaction = await producer.transaction()
  await transaction.send(record('1'))
  await raw.exchange(await copy)
  await transaction.abort()
  await write(producer, '2')
  t.strictSame(await readUpTo('2'), ['0', '2'])
})

inBothProtocols('a producer that must renew its epoch stays fenced, and spares its successor', async (t, scene) => {
  const { producer, instance, record, write, readUpTo } = scene
  broker.faults.fail('EndTxn', 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED')
  await t.rejects(write(producer, '0'))
  const successor = await (await instance()).transaction()
  await successor.send(record('1'))
  for (const each of numbers(2, 2)) await t.rejects(write(producer, each), FENCED)
  await successor.commit()
  t.strictSame(await readUpTo('1'), ['1'])
})

/** An id does not expire while its markers are being written. */
async function expire(transactionalId: string): Promise<void> {
  const errorCode = async () => {
    await broker.advance(8 * 24 * 3_600_000)
    return (await raw.send(describeTransactions, 0, { transactionalIds: [transactionalId] })).transactionStates[0]!
      .errorCode
  }
  await eventually(errorCode, code => code === ErrorCode.TRANSACTIONAL_ID_NOT_FOUND)
}

inBothProtocols('each transaction commits, although its id has expired before it', async (t, scene) => {
  const { stage, producer, record, offsets, write, readUpTo } = scene
  await write(producer, '0')
  await expire(scene.topic)
  stage.loseResponse('Produce')
  await write(producer, '1')
  const transaction = await producer.transaction()
  await expire(scene.topic)
  await Promise.all([
    transaction.sendOffsets(offsets('1')),
    transaction.send(record('2')),
    transaction.send(record('3')),
    transaction.commit()
  ])
  t.strictSame(await stage.committed(), ['1'])
  t.strictSame((await readUpTo('3')).slice(-2), ['2', '3'])
})

inBothProtocols('a producer whose id has expired does not take it from a successor', async (t, scene) => {
  const { producer, instance, record, write, readUpTo } = scene
  await write(producer, '0')
  await expire(scene.topic)
  const successor = await (await instance()).transaction()
  await successor.send(record('1'))
  await t.rejects(write(producer, '2'), FENCED)
  await successor.commit()
  t.strictSame((await readUpTo('1')).at(-1), '1')
})

inBothProtocols(
  'a member that its group has removed cannot send offsets',
  async (t, { stage, topic, producer, offsets }) => {
    const consumer = await stage.consumer()
    const joined = nextEvent<{ memberId: string }>(consumer, 'consumer.group_join')
    const finished = new Latch()
    await consumer.run({ autoCommit: false, eachMessage: each => stage.eachMessage(each).then(() => finished.opened) })
    await broker.produce(topic, ['0'])
    await stage.handledWith(['0'])
    await raw.send(leaveGroup, 0, { groupId: topic, memberId: (await joined).memberId })
    const transaction = await producer.transaction()
    await t.rejects(transaction.sendOffsets(offsets('1')), protocolError('UNKNOWN_MEMBER_ID'))
    await t.rejects(transaction.commit(), /must be aborted/)
    await transaction.abort()
    finished.open()
  }
)

for (const ending of ['commit', 'successor']) {
  inBothProtocols(`a new member waits for open offsets, until the ${ending}`, async (t, scene) => {
    const { stage, topic, producer, instance, offsets } = scene
    await broker.produce(topic, numbers(2))
    const transaction = await producer.transaction()
    await transaction.sendOffsets(offsets('1'))
    // A standby must leave the id of its idle instance alone.
    const relay = await stage.producer({ transactionalId: `${topic}-relay` })
    await (await relay.transaction()).commit()
    await stage.producer({ transactionalId: `${topic}-relay` })
    if (ending === 'successor') await instance()
    const consumer = await stage.consumer()
    await consumer.subscribe({ topic, fromBeginning: true })
    await consumer.run(stage)
    if (ending === 'commit') await transaction.commit()
    t.strictSame(await stage.handledWith(['1']), ending === 'commit' ? ['1'] : numbers(2))
    await scene.write(relay, '2')
  })
}

inBothProtocols(
  'after an abort and a seek, the offsets are uncommitted again',
  async (t, { stage, topic, producer }) => {
    const consumer = await stage.consumer()
    const sent: unknown[] = []
    const repeated = new Latch()
    await consumer.run({
      autoCommit: false,
      async eachBatch({ resolveOffset, uncommittedOffsets }) {
        resolveOffset('0')
        if (sent.push(uncommittedOffsets()) > 1) return repeated.open()
        const transaction = await producer.transaction()
        await transaction.sendOffsets({ consumerGroupId: topic, ...uncommittedOffsets() })
        await transaction.abort()
        consumer.seek({ topic, partition: 0, offset: '0' })
      }
    })
    await Promise.all([broker.produce(topic, ['0']), repeated.opened])
    t.strictSame(sent[1], sent[0])
  }
)

test('an abort does not take the epoch of a successor with the older protocol', async t => {
  const { stage, producer, instance, record, write, readUpTo } = await prepare(t, 2)
  await write(producer, '0')
  stage.hidesTransactionVersion = true
  const successor = await instance()
  const aborted = await successor.transaction()
  await aborted.send(record('1'))
  await aborted.abort()
  const stale = await producer.transaction()
  await t.rejects(stale.send(record('2')), FENCED)
  await t.rejects(stale.abort(), FENCED)
  await write(successor, '3')
  t.strictSame(await readUpTo('3'), ['0', '3'])
})

test('an automatic commit does not undo the transaction of a running handler', async t => {
  const { stage, topic, producer } = await prepare(t, 2)
  const other = `${topic}-other`
  await stage.create(1, other)
  await broker.produce(topic, spread(['0']))
  const consumer = await stage.consumer()
  const finish = new Latch()
  await consumer.subscribe({ topics: [topic, other], fromBeginning: true })
  const committed = nextEvent<{ topics: { topic: string }[] }>(consumer, 'consumer.commit_offsets')
  await consumer.run({
    partitionsConsumedConcurrently: 2,
    async eachMessage(payload) {
      if (payload.topic === other) return
      const transaction = await producer.transaction()
      const topics = [{ topic, partitions: [{ partition: 0, offset: '1' }] }]
      await transaction.sendOffsets({ consumerGroupId: topic, topics })
      await transaction.commit()
      await broker.produce(other, spread(['1']))
      await finish.opened
    }
  })
  const { topics } = await committed
  finish.open()
  t.strictSame(
    topics.map(each => each.topic),
    [other]
  )
})
