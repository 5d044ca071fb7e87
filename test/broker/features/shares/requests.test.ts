// ShareFetch and ShareAcknowledge on a broker: sessions, waiting, fairness and limits.
import { test } from 'tap'
import { readFinished, storeFinished } from '../../../../broker/features/shares/state/finished-ranges.ts'
import { AcknowledgeType } from '../../../../broker/features/shares/window/acknowledge.ts'
import { ErrorCode } from '../../../../protocol/errors.ts'
import { deleteTopics } from '../../../../protocol/messages/delete-topics.ts'
import { updateFeatures } from '../../../../protocol/messages/update-features.ts'
import { shows } from '../../../harness/shows.ts'
import { eventually, until } from '../../../harness/waiting.ts'
import { setQuotas } from '../../quotas/fixture.ts'
import { LONG, queueOf } from './fixture.ts'

const { ACCEPT, RELEASE, RENEW } = AcknowledgeType
const ONE = { maxRecords: 1, shareAcquireMode: 1 }

test('records can be acquired, acknowledged and renewed, and are redelivered when their lock expires', async t => {
  const { world, worker, add, view } = await queueOf(
    t,
    { 'share.record.lock.duration.ms': '20000' },
    'broker.session.timeout.ms=60000'
  )
  const a = await worker('a')
  const b = await worker('b')
  // Advances the clock in small steps. A larger step would count as a pause of the process, and pauses do not count
  // towards the lock duration.
  const advance = (ms: number): void => {
    for (let passed = 0; passed < ms; passed += 50) world.clock.advance(50)
  }
  await add(4)
  const stored = (await world.fetch('jobs', 0)).records
  await add(1)
  const first = await a.fetch({ maxRecords: 1 }, 1)
  t.equal(first.acquisitionLockTimeoutMs, 20_000)
  t.strictSame(first.responses[0]?.partitions[0]?.records, stored, 'only the acquired batch is sent')
  t.equal(await a.take(a.acknowledging(0, 0, RELEASE)), '0-0#2 4-4#1')
  t.equal(await a.acknowledge(0, 1, ACCEPT), 'NONE')
  t.strictSame((await b.fetch()).responses, [])
  shows(t, (await b.fetch(b.acknowledging(2, 2, ACCEPT))).responses[0]?.partitions, [
    { errorCode: 0, acknowledgeErrorCode: ErrorCode.INVALID_RECORD_STATE }
  ])
  advance(15_000)
  t.equal(await a.acknowledge(2, 2, RENEW), 'INVALID_REQUEST')
  t.equal(await a.take({ ...a.acknowledging(2, 2, RENEW), isRenewAck: true, maxRecords: 0, maxBytes: 0 }), '')
  shows(t, await view(), {
    startOffset: 2,
    acquired: 3,
    accepted: 2,
    released: 1,
    ranges: [
      { memberId: 'a', lastOffset: 2, lockLeftMs: 20_000 },
      { memberId: 'a', lastOffset: 3, lockLeftMs: 5000 },
      { memberId: 'a', lastOffset: 4, lockLeftMs: 5000 }
    ]
  })
  advance(5000)
  t.equal(await b.take(LONG), '3-4#2')
})

test('a share request is refused if it is malformed, has a wrong epoch, or exceeds the session limit', async t => {
  const { world, worker, shares } = await queueOf(t, {}, 'group.share.max.share.sessions=1', 'group.share.max.size=1')
  const a = await worker('a')
  const b = await worker('b')
  const unknown = [{ partitions: Array.from({ length: 1001 }, (_, partitionIndex) => ({ partitionIndex })) }]
  const malformed = [
    { groupId: null },
    { memberId: '' },
    { memberId: 'x'.repeat(37) },
    { shareAcquireMode: 2 },
    { isRenewAck: true },
    { topics: unknown },
    a.acknowledging(0, 0, ACCEPT)
  ]
  for (const each of malformed) t.equal(await a.take({ ...each, shareSessionEpoch: 0 }), 'INVALID_REQUEST')
  t.equal(await a.take(), 'SHARE_SESSION_NOT_FOUND')
  t.equal(await a.take({ shareSessionEpoch: 0 }), '')
  t.equal(await a.take({ shareSessionEpoch: 2 }), 'INVALID_SHARE_SESSION_EPOCH')
  t.equal(await a.acknowledge(0, 0, ACCEPT, { shareSessionEpoch: 0 }), 'INVALID_SHARE_SESSION_EPOCH')
  t.equal(await a.take({ shareSessionEpoch: 0 }), '', 'a session can be replaced at the limit')
  const refused = b.take({ maxWaitMs: 500 })
  await until(() => shares.sessions.refused === 1, 'the refusal')
  world.clock.advance(500)
  t.equal(await refused, 'SHARE_SESSION_LIMIT_REACHED')
})

test('locks are released when a share session or its current connection closes, not an older connection', async t => {
  const { worker, add } = await queueOf(t)
  const a = await worker('a')
  const again = await worker('a')
  const b = await worker('b')
  const c = await worker('c')
  await add(3)
  t.equal(await a.take(), '0-2#1')
  t.equal(await again.take(), '')
  await a.client.close()
  t.equal(await again.acknowledge(0, 0, ACCEPT, { shareSessionEpoch: -1 }), 'NONE')
  t.equal(await b.take(LONG), '1-2#2')
  await b.client.close()
  t.equal(await c.take(LONG), '1-2#3')
})

test('waiting members get records in arrival order, and partitions are served round-robin', async t => {
  const { world, shares, worker, add, untilWaiting, key } = await queueOf(t)
  const waiting: Promise<string>[] = []
  for (const name of ['a', 'b', 'c']) await untilWaiting(waiting.push((await worker(name)).take({ ...LONG, ...ONE })))
  await add(1)
  await add(10)
  t.strictSame(await Promise.all(waiting), ['0-0#1', '1-1#1', '2-2#1'])
  const both = await worker('both')
  both.partitions = [0, 1]
  await add(10, 1)
  const next = async (more = {}) => (await both.fetch({ ...ONE, ...more })).responses[0]?.partitions[0]?.partitionIndex
  await shares.partitions.describe(key.groupId, world.broker.services.partitions.get(key.topicId, 1)!)
  await eventually(next, index => index === 1)
  t.strictSame([await next(), await next(), await next()], [0, 1, 0])
  t.equal(await next({ forgottenTopicsData: [{ topicId: key.topicId, partitions: [1] }] }), 0)
})

test("a pending ShareFetch ends on enough data, a timeout, the member's next request, or topic deletion", async t => {
  const { world, worker, add, untilWaiting, admin, shares } = await queueOf(t)
  const a = await worker('a')
  const after = async (request: object, event: () => unknown): Promise<string> => {
    const result = a.take(request)
    await untilWaiting(1)
    await event()
    return await result
  }
  await add(1)
  t.equal(await after({ ...LONG, minBytes: 500 }, () => add(5)), '0-5#1')
  await add(1)
  t.equal(await after({ maxWaitMs: 100, minBytes: 500 }, () => world.clock.advance(110)), '6-6#1')
  t.equal(await after(LONG, () => a.acknowledge(0, 6, ACCEPT)), '')
  t.equal(
    await after(LONG, () => admin.send(deleteTopics, 5, { topicNames: ['jobs'], timeoutMs: 10_000 })),
    'UNKNOWN_TOPIC_ID'
  )
  t.strictSame([...shares.partitions.all()], [])
})

test('byte limits and the consumer quota apply before records are locked', async t => {
  const { world, worker, add, admin, view } = await queueOf(t)
  const a = await worker('a')
  const b = await worker('b')
  for (let batch = 0; batch < 3; batch++) await add(100)
  t.equal(await a.take({ maxBytes: 0 }), '')
  t.equal(await a.take({ maxBytes: 1 }), '0-99#1')
  await setQuotas(admin, { 'client-id': null }, { consumer_byte_rate: 100 })
  t.ok((await a.fetch()).throttleTimeMs > 0)
  t.equal(await b.take(LONG), '')
  shows(t, await view(), { acquired: 200, waiting: 100 })
  t.equal(world.broker.memory.answers.consumer.usedBytes, 0)
  await setQuotas(admin, { 'client-id': null }, { consumer_byte_rate: null })
})

test('lowering share.version to 0 closes the share sessions, and further share requests are refused', async t => {
  const { worker, admin, shares } = await queueOf(t)
  const a = await worker('a')
  await a.take()
  const featureUpdates = [{ feature: 'share.version', maxVersionLevel: 0, upgradeType: 2 }]
  t.equal((await admin.send(updateFeatures, 2, { featureUpdates })).errorCode, 0)
  t.equal(shares.sessions.size, 0)
  t.equal(await a.take(), 'UNSUPPORTED_VERSION')
  t.equal(await a.acknowledge(0, 0, ACCEPT), 'UNSUPPORTED_VERSION')
})

test('while one fetch reads records from the disk, a second fetch does not read them too', async t => {
  const { worker, add, shares, untilWaiting } = await queueOf(t)
  const a = await worker('a')
  const b = await worker('b')
  const waiting = [a.take(LONG), b.take(LONG)]
  await untilWaiting(2)
  const { log } = [...shares.partitions.all()][0]!.partition
  const read = log.read.bind(log)
  const offsets: number[] = []
  log.read = async (from, options) => {
    offsets.push(from)
    await new Promise(setImmediate)
    return read(from, options)
  }
  await add(1)
  const first = await Promise.race(waiting)
  await add(1)
  t.strictSame([first, (await Promise.all(waiting)).sort()], ['0-0#1', ['0-0#1', '1-1#1']])
  t.strictSame(offsets, [0, 1])
})

test('a leader that has loaded a reset state notices the finished ranges that follow the reset', async t => {
  const { add, view, worker, persister, key } = await queueOf(t)
  await add(4)
  await view()
  await storeFinished(persister, key, [{ from: 1, to: 3 }])
  t.equal(await (await worker('a')).take(), '0-0#1 3-3#1')
})

test('finished ranges are stored although a new leader loads the state meanwhile', async t => {
  const { add, view, persister, key } = await queueOf(t)
  await add(4)
  await view()
  const summary = persister.summary.bind(persister)
  persister.summary = async each => {
    const stored = await summary(each)
    await persister.read(each, 7)
    return stored
  }
  t.equal((await storeFinished(persister, key, [{ from: 1, to: 3 }])).errorCode, ErrorCode.NONE)
  t.strictSame((await readFinished(persister, key, 7)).finished, [{ from: 1, to: 3 }])
})
