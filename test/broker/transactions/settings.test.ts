// Tests the effect of each transaction setting and limit on a real broker.
import { test } from 'tap'
import { TestProducer } from '../../harness/producer.ts'
import { shows } from '../../harness/shows.ts'
import { eventually } from '../../harness/waiting.ts'
import { committedIn, producerOn, worldWithTopics } from './fixture.ts'

test('the replication factor of __transaction_state is lowered to fit the cluster, and its minimum ISR is kept', async t => {
  const world = await worldWithTopics(
    t,
    'transaction.state.log.num.partitions=3',
    'transaction.state.log.replication.factor=3',
    'transaction.state.log.min.isr=2',
    'transaction.state.log.segment.bytes=2000000'
  )
  await producerOn(world, 'billing', 2)
  const { topics } = await world.metadata(['__transaction_state'])
  t.strictSame(
    topics[0]?.partitions.map(each => each.replicaNodes),
    [[1], [1], [1]]
  )
  const { partition } = world.broker.services.partitions.locate('__transaction_state', null, 0)
  shows(t, partition?.log.config, { compacts: true, deletes: false, minInsyncReplicas: 2, segmentBytes: 2_000_000 })
})

test('a transaction is aborted after its timeout, and an unused transactional id expires', async t => {
  const world = await worldWithTopics(
    t,
    'transaction.max.timeout.ms=2000',
    'transaction.abort.timed.out.transaction.cleanup.interval.ms=50',
    'transactional.id.expiration.ms=1000',
    'transaction.remove.expired.transaction.cleanup.interval.ms=50'
  )
  const producer = await producerOn(world, 'billing', 0, 2000)
  for (const timeoutMs of [0, 2001]) t.equal(await producer.init(timeoutMs), 'INVALID_TRANSACTION_TIMEOUT')
  await producer.write('a', 'late')
  await world.produce('a', [{ value: 'plain' }])
  // Advances the clock in small steps, because a larger step would count as a pause of the broker's process.
  const pass = async (ms: number): Promise<void> => {
    for (let passed = 0; passed < ms; passed += 25) {
      world.clock.advance(25)
      await producer.state()
    }
  }
  await pass(1950)
  t.equal(await producer.state(), 'Ongoing', 'an id with an open transaction does not expire')
  await pass(200)
  await producer.reach('CompleteAbort')
  t.equal(await producer.endTxn(true), 'PRODUCER_FENCED')
  t.strictSame(await committedIn(producer, 'a'), ['plain'])
  shows(
    t,
    world.lines.filter(({ msg }) => msg === 'transaction-timed-out'),
    [{ transactionalId: 'billing' }]
  )
  await pass(1200)
  await producer.reach('TRANSACTIONAL_ID_NOT_FOUND')
  t.equal(await producer.addPartitionsToTxn('a'), 'INVALID_PRODUCER_ID_MAPPING')
})

test('in transaction version 2, Produce adds partitions to the transaction even if verification is off', async t => {
  const world = await worldWithTopics(t, 'transaction.partition.verification.enable=false')
  const old = await producerOn(world, 'old', 0)
  const current = await producerOn(world, 'current', 2)
  t.strictSame([await old.produce('a', 'x'), await old.state()], ['NONE', 'Empty'])
  t.equal(await current.produce('b', 'x', { sequence: 1 }), 'OUT_OF_ORDER_SEQUENCE_NUMBER')
  t.strictSame([await current.produce('b', 'x', { sequence: 0 }), await current.state()], ['NONE', 'Ongoing'])
})

test('a write that waits too long for the previous transaction gets a retriable error', async t => {
  const world = await worldWithTopics(t, 'add.partitions.to.txn.retry.backoff.max.ms=0')
  const producer = await producerOn(world, 'billing', 0)
  await producer.write('a', 'x')
  const release = world.holdSyncs()
  const finished = producer.finish(true)
  const { transactions } = world.broker.services
  await eventually(
    () => world.metadata([]),
    () => [...transactions.open()][0]?.state === 'PrepareCommit'
  )
  producer.client = await world.connect()
  t.equal(await producer.produce('b', 'x'), 'NOT_ENOUGH_REPLICAS')
  t.equal(await producer.produce('b', 'x', { version: 12 }), 'CONCURRENT_TRANSACTIONS')
  release()
  await finished
})

test('at the memory limit, existing transactional ids work, and new ids are refused with little logging', async t => {
  const world = await worldWithTopics(t, 'moldau.transactions.memory.bytes=73200')
  const longest = await producerOn(world, 'x'.repeat(32_767), 2)
  const begin = (id: string) => new TestProducer(longest.client, id, 2).init()
  const lines = () => world.lines.filter(({ msg }) => msg === 'transaction-refused')
  t.strictSame([await begin('shop-0'), await begin('shop-0')], ['POLICY_VIOLATION', 'POLICY_VIOLATION'])
  shows(t, lines(), [{ level: 'warn', transactionalId: 'shop-0', reason: /moldau.transactions.memory.bytes/ }])
  for (let n = 1; n < 30; n++) await begin(`shop-${n}`)
  t.equal(lines().length, 10)
  t.strictSame([await longest.init(), await longest.write('a', 'x')], ['NONE', 'NONE'])
  await longest.finish(true)
  world.clock.advance(60_000)
  await begin('shop-0')
  shows(t, lines().at(-1), { transactionalId: 'shop-0', linesOmitted: 20 })
})

test('a transaction that has reached the partition limit cannot grow, but can still be committed', async t => {
  const world = await worldWithTopics(t, 'moldau.transaction.max.partitions=1')
  const producer = await producerOn(world, 'billing', 2)
  t.strictSame([await producer.write('a', 'x'), await producer.write('b', 'x')], ['NONE', 'POLICY_VIOLATION'])
  await producer.finish(true)
  t.strictSame(await committedIn(producer, 'a'), ['x'])
})

test('a transaction can be committed while the disk is too full for records', async t => {
  const world = await worldWithTopics(t)
  const producer = await producerOn(world, 'billing', 2)
  await producer.write('a', 'x')
  Object.defineProperty(world.broker.services.catalog.ofMetadata.diskSpace, 'isLow', { value: true })
  t.equal(await producer.write('a', 'refused'), 'KAFKA_STORAGE_ERROR')
  await producer.finish(true)
  t.strictSame(await committedIn(producer, 'a'), ['x'])
})
