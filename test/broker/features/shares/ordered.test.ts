// Order by key, pausing and the memory limit, with raw requests to a broker.
import { type Test, test } from 'tap'
import { cutBatch } from '../../../../broker/features/shares/cut-batch.ts'
import { keysIn } from '../../../../broker/features/shares/keys.ts'
import { AcknowledgeType } from '../../../../broker/features/shares/window/acknowledge.ts'
import { sharePieces } from '../../../../broker/metrics/shares.ts'
import { produce } from '../../../../protocol/messages/produce.ts'
import { CODECS, type Codec, hasRightCrc } from '../../../../protocol/records/batch.ts'
import { buildBatch } from '../../../../protocol/records/builder.ts'
import { decodeRecords } from '../../../../protocol/records/records.ts'
import { shows } from '../../../harness/shows.ts'
import { eventually } from '../../../harness/waiting.ts'
import { LONG, queueOf } from './fixture.ts'

const { ACCEPT, RELEASE, REJECT } = AcknowledgeType
const ORDER = 'moldau.share.order'

function batchOf(keys: readonly (string | null)[], timestamp = 0, compression: Codec = 'none'): Buffer {
  const records = keys.map(key => ({
    timestamp,
    key: key === null ? null : Buffer.from(key),
    value: Buffer.alloc(200)
  }))
  return buildBatch({ records, compression })
}

async function orderedQueueOf(t: Test, settings: Record<string, string> = {}) {
  const queue = await queueOf(t, { [ORDER]: 'key', ...settings })
  const put = (keys: readonly (string | null)[]) => {
    const partitionData = [{ index: 0, records: batchOf(keys, queue.world.clock.nowMs()) }]
    return queue.admin.send(produce, 9, { acks: -1, timeoutMs: 10_000, topicData: [{ name: 'jobs', partitionData }] })
  }
  return { ...queue, put, one: await queue.worker('one') }
}

test('a key has one record out at a time, and a response has only the acquired records', async t => {
  const { one, worker, put, view, untilWaiting } = await orderedQueueOf(t)
  const long = 'x'.repeat(100)
  await put([`${long}a`, `${long}a`, `${long}b`, null, null])
  const { records } = (await one.fetch(LONG)).responses[0]!.partitions[0]!
  t.strictSame(
    Array.from(decodeRecords(records!, 0), each => each.offset),
    [0, 2, 3, 4]
  )
  await one.acknowledge(0, 0, RELEASE)
  t.equal(await one.take(), '0-0#2')
  shows(t, await view(), { blocked: 1, blockedKeys: [{ isTruncated: true, offset: 0, backlog: 1, state: 'acquired' }] })
  const next = (await worker('two')).take(LONG)
  await untilWaiting(1)
  await one.acknowledge(0, 0, REJECT)
  t.equal(await next, '1-1#1')
  shows(t, await view(), { discards: [{ count: 1, offset: 0 }] })
})

test('one response has heads that are far apart, and parked records are stored', async t => {
  const { one, put, view, persister, key } = await orderedQueueOf(t)
  for (const name of 'aaaab') await put(Array(500).fill(name))
  t.equal(await one.take({ ...LONG, maxRecords: 1 }), '0-0#1')
  await eventually(view, each => each.blocked === 2498)
  await one.acknowledge(0, 0, ACCEPT)
  t.equal(await one.take({ maxRecords: 2 }), '1-1#1 2000-2000#1')
  const { startOffset, stateBatches, pages } = await persister.read(key, 0)
  t.strictSame([startOffset, stateBatches, pages?.length], [1, [], 2])
})

test('without order, a few redelivered records do not bring their whole batches', async t => {
  const { one, put } = await orderedQueueOf(t, { [ORDER]: 'none' })
  await put(Array(100).fill(null))
  t.equal(await one.take(), '0-99#1')
  await one.acknowledge(7, 8, RELEASE)
  const { records } = (await one.fetch(LONG)).responses[0]!.partitions[0]!
  t.strictSame(
    Array.from(decodeRecords(records!, 0), each => each.offset),
    [7, 8]
  )
})

test('switching order on ends the locks, and a member can refuse unordered records', async t => {
  const { one, put, set } = await orderedQueueOf(t, { [ORDER]: 'none' })
  await put([...'aaa'])
  shows(t, await one.fetch({ requiresOrder: true, wantsRules: true }), {
    responses: [],
    groupRules: [{ isOrdered: false }]
  })
  t.equal(await one.take(), '0-2#1')
  await one.acknowledge(1, 1, ACCEPT)
  await set(ORDER, 'key')
  t.equal(await one.take(LONG), '0-0#1')
  await set(ORDER, null)
  t.equal(await one.take(LONG), '2-2#1')
})

test('a paused queue takes acknowledgements, and delivers when it is resumed', async t => {
  const { worker, add, set, view, shares, untilWaiting } = await queueOf(t)
  const one = await worker('one')
  await add(1)
  await one.take()
  await set('moldau.share.paused', 'true')
  t.equal(await one.acknowledge(0, 0, RELEASE), 'NONE')
  const next = one.take(LONG)
  await untilWaiting(1)
  shows(t, await view(), { stall: 'paused', waiting: 1 })
  t.match([...sharePieces({ shares })].join(''), /^moldau_share_stalled_seconds.*reason="paused"/m)
  await set('moldau.share.paused', null)
  t.equal(await next, '0-0#2')
})

test('a paused partition without workers is loaded, and stays loaded', async t => {
  const { world, worker, add, set, shares } = await queueOf(t)
  const one = await worker('one')
  await add(1)
  await one.take()
  await one.acknowledge(0, 0, RELEASE)
  const stallsAfter = async (minutes: number) => {
    for (let minute = 0; minute < minutes; minute++) world.clock.advance(60_000)
    return Array.from(shares.partitions.all(), each => each.stall?.reason)
  }
  t.strictSame(await stallsAfter(11), [])
  await set('moldau.share.paused', 'true')
  await eventually(
    () => stallsAfter(1),
    each => each.includes('paused')
  )
  t.strictSame(await stallsAfter(12), ['paused'])
})

test('at the memory limit, a large window keeps its locks and takes no further records', async t => {
  const { one, put, view, shares } = await orderedQueueOf(t)
  const limit = shares.parts.limits['share-partitions']
  await put(Array.from({ length: 400 }, (_, index) => `${index}`))
  t.equal(await one.take(LONG), '0-399#1')
  limit.usedBytes += limit.maxBytes
  await put(['a'])
  shows(t, await view(), { stall: 'memory', stallOffset: 0 })
  t.equal(await one.acknowledge(0, 399, ACCEPT), 'NONE')
  t.equal(await one.take(LONG), '400-400#1')
})

test('a batch is cut with every codec, and a corrupt one is neither cut nor scanned', async t => {
  const acquired = [1, 7].map(offset => ({ firstOffset: offset, lastOffset: offset, deliveryCount: 1 }))
  for (const codec of CODECS) {
    const whole = batchOf([...'abcdefghijklmnop'], 0, codec)
    const cut = cutBatch(whole, acquired)
    t.strictSame(
      [hasRightCrc(cut, 0), Array.from(decodeRecords(cut, 0), each => String(each.key))],
      [true, ['b', 'h']],
      codec
    )
    whole[whole.length - 5]! ^= 1
    t.equal(cutBatch(whole, acquired), whole)
    t.throws(() => keysIn([whole], 0, null), { code: 'ERR_CORRUPT_BATCH' })
  }
})

test('without order, the first delivery of a small part of a batch is cut too', async t => {
  const { one, put } = await orderedQueueOf(t, { [ORDER]: 'none' })
  await put(Array(500).fill(null))
  const { records } = (await one.fetch({ ...LONG, shareAcquireMode: 1, maxRecords: 2 })).responses[0]!.partitions[0]!
  t.equal([...decodeRecords(records!, 0)].length, 2)
})
