// Transactions through the requests of a real broker, with both protocols.
import { test } from 'tap'
import { connect } from '../../../clients/connection.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { deleteGroups } from '../../../protocol/messages/delete-groups.ts'
import { deleteTopics } from '../../../protocol/messages/delete-topics.ts'
import { joinGroup } from '../../../protocol/messages/join-group.ts'
import { listOffsets } from '../../../protocol/messages/list-offsets.ts'
import { listTransactions } from '../../../protocol/messages/list-transactions.ts'
import { offsetCommit } from '../../../protocol/messages/offset-commit.ts'
import { startBroker } from '../../harness/brokers.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { eventually } from '../../harness/waiting.ts'
import { committedIn, producerOn, worldWithTopics } from './fixture.ts'

for (const version of [0, 2] as const) {
  test(`transaction version ${version}: a commit makes records and offsets visible, an abort does not`, async t => {
    const world = await worldWithTopics(t)
    await world.set(2, 'b', 'compression.type', 'gzip')
    const producer = await producerOn(world, 'billing', version)
    const written = [
      await producer.write('a', 'one'),
      await producer.write('b', 'two'),
      await producer.commitOffset('g', 'a', 5)
    ]
    t.strictSame(written, ['NONE', 'NONE', 'NONE'])
    await world.produce('a', [{ value: 'plain' }])
    t.strictSame([await committedIn(producer, 'a'), await committedIn(producer, 'b')], [[], []])
    const topics = [{ name: 'a', partitions: [{ partitionIndex: 0, timestamp: -1 }] }]
    const latest = await producer.client.send(listOffsets, 7, { replicaId: -1, isolationLevel: 1, topics })
    t.strictSame([latest.topics[0]?.partitions[0]?.offset, await world.offset('a', -1)], [0, 2])
    t.strictSame(
      [await producer.offsetOf('g', 'a', true), await producer.offsetOf('g', 'a', false)],
      ['UNSTABLE_OFFSET_COMMIT', -1]
    )
    const waiting = committedIn({ client: await world.connect() }, 'b', 60_000)
    t.equal(await producer.endTxn(true), 'NONE')
    t.equal(await producer.write('a', 'aborted'), 'NONE', 'the next transaction can begin at once')
    t.strictSame(await waiting, ['two'], 'the marker wakes a waiting consumer')
    t.equal(await producer.commitOffset('g', 'a', 9), 'NONE')
    await producer.finish(false)
    t.strictSame(await committedIn(producer, 'a'), ['one', 'plain'])
    t.equal(await producer.offsetOf('g', 'a', true), 5)
    t.equal(producer.identity.producerEpoch, version === 2 ? 2 : 0)
  })

  test(`transaction version ${version}: a new producer fences the old one and aborts its transaction`, async t => {
    const world = await worldWithTopics(t)
    const old = await producerOn(world, 'billing', version)
    await old.write('a', 'old')
    const successor = await producerOn(world, 'billing', version)
    t.equal(await successor.write('a', 'new'), 'NONE')
    const writes = [await old.produce('a', 'x'), await old.produce('b', 'x'), await old.commitOffset('g', 'a', 1)]
    t.strictSame(
      [...writes, await old.addPartitionsToTxn('a', [0], 1), await old.endTxn(true, 1)],
      Array(5).fill('INVALID_PRODUCER_EPOCH')
    )
    t.strictSame(
      [await old.addPartitionsToTxn('a'), await old.endTxn(true), await old.endTxn(false)],
      Array(3).fill('PRODUCER_FENCED')
    )
    await successor.finish(true)
    t.strictSame(await committedIn(successor, 'a'), ['new'])
  })
}

test('a write is refused unless its partition is in the ongoing transaction', async t => {
  const world = await worldWithTopics(t)
  const producer = await producerOn(world, 'billing', 0)
  t.equal(await producer.addPartitionsToTxn('a', [0, 7]), 'OPERATION_NOT_ATTEMPTED,UNKNOWN_TOPIC_OR_PARTITION')
  t.equal(await producer.produce('a', 'x', { sequence: 0 }), 'INVALID_TXN_STATE')
  t.equal(await producer.produce('a', 'x', { sequence: 0, version: 11 }), 'TRANSACTION_ABORTABLE')
  await producer.addPartitionsToTxn('a')
  t.equal(
    await producer.produce('a', 'x', { sequence: 1 }),
    'OUT_OF_ORDER_SEQUENCE_NUMBER',
    'no batch overtakes a refused one'
  )
  const inFlight = [0, 1, 2].map(sequence => producer.produce('a', `r${sequence}`, { sequence }))
  t.strictSame(await Promise.all(inFlight), ['NONE', 'NONE', 'NONE'])
  const outside = await world.produce('a', [{ value: 'x' }], { ...producer.identity, baseSequence: 3 })
  t.equal(outside.errorCode, ErrorCode.INVALID_TXN_STATE)
  await producer.finish(true)
  t.equal(await producer.produce('a', 'late'), 'INVALID_TXN_STATE')
  t.strictSame(await committedIn(producer, 'a'), ['r0', 'r1', 'r2'])
})

test('a transactional offset commit is fenced by member id, generation and group instance id', async t => {
  const world = await worldWithTopics(t)
  const producer = await producerOn(world, 'billing', 2)
  t.equal(
    await producer.commitOffset('g', 'a', 1, { generationIdOrMemberEpoch: 1, memberId: 'm' }),
    'ILLEGAL_GENERATION'
  )
  const protocols = [{ name: 'range', metadata: Buffer.alloc(0) }]
  const request = { groupId: 'g', groupInstanceId: 'i', sessionTimeoutMs: 600_000, protocolType: 'other', protocols }
  const { memberId, generationId } = await world.passing(producer.client.send(joinGroup, 5, request))
  const commit = (changes: object) =>
    producer.commitOffset('g', 'a', 1, { memberId, generationIdOrMemberEpoch: generationId, ...changes })
  t.equal(await commit({ generationIdOrMemberEpoch: generationId + 1 }), 'ILLEGAL_GENERATION')
  t.equal(await commit({ memberId: 'other' }), 'UNKNOWN_MEMBER_ID')
  t.equal(await commit({ memberId: 'other', groupInstanceId: 'i' }), 'FENCED_INSTANCE_ID')
  t.equal(await commit({}), 'NONE')
  t.equal(await producer.commitOffset('g', 'a', 1), 'NONE', 'a producer that names no member is not checked')
})

test('a later offset commit or a deletion of the group overrides a pending transactional offset commit', async t => {
  const world = await worldWithTopics(t)
  const first = await producerOn(world, 'first', 2)
  const second = await producerOn(world, 'second', 2)
  for (const group of ['plain', 'deleted', 'both']) await first.commitOffset(group, 'a', 1)
  const topics = [{ name: 'a', partitions: [{ partitionIndex: 0, committedOffset: 2 }] }]
  await first.client.send(offsetCommit, 8, { groupId: 'plain', topics })
  await first.client.send(deleteGroups, 2, { groupsNames: ['deleted'] })
  await second.commitOffset('both', 'a', 3)
  await second.finish(true)
  await first.finish(true)
  t.strictSame(
    await Promise.all(['plain', 'deleted', 'both'].map(group => first.offsetOf(group, 'a', true))),
    [2, -1, 3]
  )
})

test('a transaction can be committed even after one of its topics was deleted', async t => {
  const world = await worldWithTopics(t)
  const producer = await producerOn(world, 'billing', 2)
  for (const topic of ['a', 'b']) await producer.write(topic, 'x')
  await producer.client.send(deleteTopics, 5, { topicNames: ['b'], timeoutMs: 30_000 })
  await producer.finish(true)
  t.strictSame(await committedIn(producer, 'a'), ['x'])
})

test('no transaction marker is appended before the coordinator has synced its commit or abort decision', async t => {
  const world = await worldWithTopics(t)
  const producer = await producerOn(world, 'billing', 2)
  await producer.write('a', 'x')
  const endOf = (topic: string) => world.broker.services.partitions.locate(topic, null, 0).partition?.logEndOffset
  const release = world.holdSyncs()
  const finished = producer.finish(true)
  await eventually(
    () => world.metadata([]),
    () => endOf('__transaction_state') === 3
  )
  await world.metadata([])
  t.equal(endOf('a'), 1)
  release()
  await finished
  t.equal(endOf('a'), 2)
})

test('after a restart, an open transaction continues, and the records of an aborted one stay hidden', async t => {
  const dataDirectory = temporaryDirectory()
  let broker = await startBroker({ dataDirectory, topics: ['a:1'] })
  t.teardown(() => broker.stop())
  const open = () => connect('127.0.0.1', broker.port)
  const producer = await producerOn({ connect: open }, 'billing', 2, 600_000)
  await producer.write('a', 'aborted')
  await producer.finish(false)
  await producer.write('a', 'before')
  await producer.commitOffset('g', 'a', 4)
  await broker.stop()
  broker = await startBroker({ dataDirectory })
  producer.client = await open()
  await producer.reach('Ongoing')
  t.strictSame(
    [await committedIn(producer, 'a'), await producer.offsetOf('g', 'a', true)],
    [[], 'UNSTABLE_OFFSET_COMMIT']
  )
  t.equal(await producer.write('a', 'after'), 'NONE')
  await producer.finish(true)
  t.strictSame([await committedIn(producer, 'a'), await producer.offsetOf('g', 'a', true)], [['before', 'after'], 4])
  t.strictSame(
    (await broker.records('a')).map(each => each.text),
    ['before', 'after']
  )
  await t.resolves(broker.caughtUp('g'), 'a group need not commit the offset after the last marker')
})

test('ListTransactions filters by state, producer id, duration and pattern', async t => {
  const world = await worldWithTopics(t)
  const idle = await producerOn(world, 'shop-1', 2)
  const busy = await producerOn(world, 'shop-22', 2)
  await busy.write('a', 'x')
  world.clock.advance(500)
  const list = async (request: object) =>
    (await idle.client.send(listTransactions, 2, request)).transactionStates.map(each => each.transactionalId)
  t.strictSame(await list({}), ['shop-1', 'shop-22'])
  t.strictSame(await list({ stateFilters: ['Ongoing'], durationFilter: 499 }), ['shop-22'])
  t.strictSame(await list({ stateFilters: ['Ongoing'], durationFilter: 500 }), [])
  t.strictSame(await list({ stateFilters: ['Lost'] }), [])
  t.strictSame(await list({ producerIdFilters: [idle.identity.producerId] }), ['shop-1'])
  t.strictSame(
    await list({ transactionalIdPattern: '(?i)SHOP-\\d' }),
    ['shop-1'],
    'the pattern must match the whole id'
  )
  world.broker.services.transactions.resignPartition(0)
  const { errorCode } = await idle.client.send(listTransactions, 2, {})
  t.equal(errorCode, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, 'a broker that cannot list all its ids returns an error')
})
