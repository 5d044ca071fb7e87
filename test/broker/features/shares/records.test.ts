// Which records of a log a share group gets: start offsets, resets, transactions, deleted records and delays.
import { test } from 'tap'
import { BatchSelector } from '../../../../broker/features/shares/batches.ts'
import { AcknowledgeType } from '../../../../broker/features/shares/window/acknowledge.ts'
import { Acquisition } from '../../../../broker/features/shares/window/acquire.ts'
import { ErrorCode } from '../../../../protocol/errors.ts'
import { deleteRecords } from '../../../../protocol/messages/delete-records.ts'
import { CODECS } from '../../../../protocol/records/batch.ts'
import { buildBatch } from '../../../../protocol/records/builder.ts'
import { TestProducer } from '../../../harness/producer.ts'
import { shows } from '../../../harness/shows.ts'
import { eventually } from '../../../harness/waiting.ts'
import { LONG, queueOf } from './fixture.ts'
import { Model, textOf } from './model.ts'

const { ACCEPT, RELEASE, RENEW } = AcknowledgeType
const unavailable = async () => ({ errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE, errorMessage: null })

test('share.auto.offset.reset determines the start offset, which is stored at the first fetch', async t => {
  const { world, worker, add, persister, key, set, view } = await queueOf(t)
  await world.produce('jobs', [{ value: 'old', timestamp: world.clock.nowMs() - 91_000 }])
  await world.produce('jobs', [{ value: 'newer', timestamp: world.clock.nowMs() - 89_000 }])
  await add(1)
  const cases = [
    ['latest', 3, ''],
    ['earliest', 0, '0-2#1'],
    ['by_duration:PT1M30.5S', 1, '1-2#1']
  ] as const
  for (const [index, [reset, startOffset, acquired]] of cases.entries()) {
    await set('share.auto.offset.reset', reset)
    await persister.initialize(key, { stateEpoch: 2 + index, startOffset: -1 })
    t.equal((await view()).startOffset, -1)
    t.equal(await (await worker(reset)).take(), acquired)
    shows(t, await persister.summary(key), { startOffset })
  }
  await persister.initialize(key, { stateEpoch: 9, startOffset: -1 })
  persister.write = unavailable
  t.equal(await (await worker('a')).take(), '', 'nothing is delivered until the start offset is stored')
})

test('after an offset reset or a group deletion, the leader discards its in-memory delivery state', async t => {
  const { world, worker, add, persister, key, shares } = await queueOf(t)
  const a = await worker('a')
  const b = await worker('b')
  const c = await worker('c')
  await add(5)
  await a.take()
  await persister.initialize(key, { stateEpoch: 2, startOffset: 0 })
  t.equal(await b.take(), '0-4#1')
  await b.acknowledge(1, 4, ACCEPT)
  await persister.delete(key)
  await persister.initialize(key, { stateEpoch: 2, startOffset: 0 })
  t.equal(await c.take(), '0-4#1', 'a new group with the same epoch and start offset')
  await persister.initialize(key, { stateEpoch: 3, startOffset: 2 })
  world.clock.advance(1000)
  t.equal(await c.take(), '2-4#1', 'a session that was idle during the reset')
  await persister.delete(key)
  t.equal(await c.acknowledge(0, 4, ACCEPT), 'NOT_LEADER_OR_FOLLOWER')
  t.equal(await c.take(), 'UNKNOWN_TOPIC_OR_PARTITION')
  t.strictSame([...shares.partitions.all()], [])
})

test('while the share coordinator is down, acknowledgements fail retriably and new sessions get no error', async t => {
  const { worker, add, persister, view } = await queueOf(t)
  const a = await worker('a')
  const b = await worker('b')
  await add(2)
  await a.take()
  await add(1)
  const { read, write } = persister
  Object.assign(persister, { read: unavailable, write: unavailable })
  t.equal(await a.acknowledge(0, 1, ACCEPT), 'COORDINATOR_NOT_AVAILABLE')
  t.equal(await b.take(), '')
  Object.assign(persister, { read, write })
  shows(t, await view(), { acquired: 2, accepted: 0 })
  t.equal(await a.acknowledge(0, 1, ACCEPT), 'NONE')
  t.equal(await b.take(), '2-2#1')
})

test('an acknowledgement below the start offset succeeds only after that start offset has been stored', async t => {
  const { worker, add, persister, view } = await queueOf(t, { 'share.delivery.count.limit': '2' })
  const a = await worker('a')
  const again = await worker('a')
  await add(1)
  await a.take()
  t.equal(await a.take(a.acknowledging(0, 0, RELEASE)), '0-0#2')
  persister.write = unavailable
  await a.fetch({ shareSessionEpoch: -1 })
  await eventually(view, each => each.exhausted === 1)
  await again.take()
  t.equal(await again.acknowledge(0, 0, ACCEPT), 'COORDINATOR_NOT_AVAILABLE')
})

test('transaction markers are never delivered, and by default neither are open and aborted transactions', async t => {
  const { admin, worker, set, persister, key } = await queueOf(t, {}, 'transaction.state.log.num.partitions=1')
  const a = await worker('a')
  const producer = new TestProducer(admin, 'writer', 2)
  await producer.init()
  await producer.write('jobs', 'aborted')
  await producer.finish(false)
  await producer.write('jobs', 'committed')
  t.equal(await a.take(), '')
  await producer.finish(true)
  t.equal(await a.take(), '2-2#1')
  await a.acknowledge(2, 2, ACCEPT)
  shows(t, await persister.summary(key), { startOffset: 4 })
  await set('share.isolation.level', 'read_uncommitted')
  await persister.initialize(key, { stateEpoch: 2, startOffset: 0 })
  t.equal(await (await worker('b')).take(), '0-0#1 2-2#1')
})

test('empty batches and offsets removed by compaction count as finished without being delivered', async t => {
  const { window, rules, time } = new Model(0)
  const records = [{ timestamp: 0, key: null, value: null }]
  const batches = [
    buildBatch({ baseOffset: 5, lastOffsetDelta: 2, records }),
    buildBatch({ baseOffset: 8, lastOffsetDelta: 3, records: [] }),
    buildBatch({ baseOffset: 20, records })
  ]
  const acquisition = new Acquisition(
    window,
    0,
    { memberId: 'a', maxRecords: 9, isStrict: false, isFirst: true },
    rules,
    time
  )
  const selection = new BatchSelector({ warn() {} }).select([Buffer.concat(batches)], acquisition, null, {
    readsHeaders: false,
    cuts: 'small parts'
  })
  t.strictSame(selection.records, [batches[0], batches[2]])
  t.equal(textOf(acquisition.ranges), '5-7#1 20-20#1')
  t.strictSame(
    [0, 8, 21].map(offset => window.ranges.from(offset).first),
    [5, 20, 21]
  )
})

test('deleted records are not delivered, but a deleted record that is locked can still be acknowledged', async t => {
  const { admin, worker, add, view } = await queueOf(t)
  const a = await worker('a')
  await add(3)
  await a.take()
  await a.acknowledge(0, 0, RELEASE)
  await add(5)
  await admin.send(deleteRecords, 2, {
    timeoutMs: 10_000,
    topics: [{ name: 'jobs', partitions: [{ partitionIndex: 0, offset: 6 }] }]
  })
  t.equal(await a.acknowledge(1, 1, ACCEPT), 'NONE')
  t.equal(await a.take(a.acknowledging(2, 2, RELEASE)), '6-7#1')
  shows(t, await view(), { startOffset: 6, accepted: 1 })
})

test('the not-before header delays a record with every compression codec; a malformed header is ignored', async t => {
  const { world, worker, view } = await queueOf(t, { 'moldau.share.not.before.enable': 'true' })
  const a = await worker('a')
  for (const [index, compression] of CODECS.entries()) {
    const dueMs = world.clock.nowMs() + 3000
    const values = [
      String(dueMs),
      new Date(dueMs).toISOString(),
      '1',
      'tomorrow',
      null,
      '2999-01-01T00:00:00',
      '9'.repeat(30)
    ]
    const records = values.map(text => ({
      timestamp: dueMs,
      key: null,
      value: null,
      headers: [{ key: 'moldau.not.before', value: text === null ? null : Buffer.from(text) }]
    }))
    await world.produceBatch('jobs', buildBatch({ compression, records }))
    const first = index * values.length
    t.equal(await a.take(), `${first + 2}-${first + 6}#1`)
    shows(t, await view(), { delayed: 2, nextDueMs: dueMs })
    world.clock.advance(2999)
    t.equal(await a.take(), '')
    world.clock.advance(1)
    t.equal(await a.take(LONG), `${first}-${first + 1}#1`)
  }
  t.equal(world.lines.filter(each => each.msg === 'not-before-header-malformed').length, 1)
})

test('an idle share partition is evicted from memory, and its retry pause still applies after reloading', async t => {
  const { world, worker, add, shares } = await queueOf(t, { 'moldau.share.retry.backoff.ms': '900000' })
  const a = await worker('a')
  await add(1)
  await a.take()
  await a.acknowledge(0, 0, RELEASE)
  for (let minute = 0; minute < 11; minute++) world.clock.advance(60_000)
  t.strictSame([...shares.partitions.all()], [])
  t.equal(await a.take(), '')
  world.clock.advance(240_000)
  t.equal(await a.take(LONG), '0-0#2')
})

test('broker and group settings limit record locks, lock renewals, retry pauses and delivery attempts', async t => {
  const { world, worker, add, set, view } = await queueOf(
    t,
    { 'share.renew.acknowledge.enable': 'false' },
    'group.share.record.lock.duration.ms=15000',
    'group.share.partition.max.record.locks=100',
    'group.share.delivery.count.limit=2'
  )
  const a = await worker('a')
  t.equal((await a.fetch()).acquisitionLockTimeoutMs, 15_000)
  await add(150)
  t.equal(await a.take({ shareAcquireMode: 1 }), '0-99#1')
  t.equal(await a.acknowledge(0, 0, RENEW, { isRenewAck: true }), 'INVALID_RECORD_STATE')
  await set('moldau.share.retry.backoff.ms', '5000')
  await set('moldau.share.retry.backoff.max.ms', '1000')
  await a.acknowledge(0, 99, RELEASE)
  world.clock.advance(1000)
  t.equal(await a.take({ shareAcquireMode: 1 }), '0-0#2', 'a last attempt is delivered alone')
  await a.acknowledge(0, 0, RELEASE)
  shows(t, await view(), { exhausted: 1, startOffset: 1 })
})

test('the leader logs a warning if the start offset of a share group is above the log end offset', async t => {
  const { world, worker, add, persister, key } = await queueOf(t)
  await add(3)
  await persister.initialize(key, { stateEpoch: 2, startOffset: 10 })
  t.equal(await (await worker('a')).take(), '')
  const warnings = world.lines.filter(each => each.msg === 'share-offset-beyond-log')
  shows(t, warnings, [{ startOffset: 10, logEndOffset: 3 }])
})
