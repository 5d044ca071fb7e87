// The parts of the fetch path that need no broker: buffers, decoding, sessions and the memory limit.

import assert from 'node:assert/strict'
import * as fc from 'fast-check'
import { test } from 'tap'
import { flatten, keyOf } from '../../../clients/cluster/by-topic.ts'
import { PartitionBuffer } from '../../../clients/cluster/fetch/partition-buffer.ts'
import { planFetch, type Target } from '../../../clients/cluster/fetch/plan.ts'
import { FetchSession } from '../../../clients/cluster/fetch/session.ts'
import { read } from '../../../clients/kafkajs/decoding/read.ts'
import { kafkajsErrorOf } from '../../../clients/kafkajs/errors.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'

const ALL = { maxBytes: Number.POSITIVE_INFINITY, maxMessages: Number.POSITIVE_INFINITY }
const SIZES = { minBytes: 1, maxBytes: 10_000, maxBytesPerPartition: 1000, fillsResponses: false, maxWaitMs: 5000 }
const budgetOf = (memoryBytes: number, linkBytes = 0) => ({
  memoryBytes,
  linkBytes,
  responseBytes: Number.POSITIVE_INFINITY,
  waitMs: 500
})

/** A batch of four offsets, of which compaction has left these. */
const batchAt = (baseOffset: number, deltas = [0, 1, 2, 3], bytes = 1): Buffer =>
  buildBatch({
    baseOffset,
    lastOffsetDelta: 3,
    records: deltas.map(offsetDelta => ({ offsetDelta, timestamp: 1, key: null, value: Buffer.alloc(bytes) }))
  })

function bufferOf(partition: number, ...batches: Buffer[]): PartitionBuffer {
  const buffer = new PartitionBuffer({ topic: 'orders', partition })
  buffer.moveTo(0)
  buffer.append(Buffer.concat(batches), null)
  return buffer
}

const targetsOf = (...buffers: PartitionBuffer[]): Map<string, Target> =>
  new Map(buffers.map(buffer => [buffer.key, { buffer, failures: 0, isBackingOff: false, omittedSinceMs: undefined }]))

test('after any fetches and moves, a read returns exactly the records from the position on', async t => {
  const logs = fc.array(fc.subarray([0, 1, 2, 3]), { minLength: 8, maxLength: 8 })
  const steps = fc.array(
    fc.record({ bytes: fc.nat(300), seek: fc.option(fc.nat(31), { freq: 2 }), maxMessages: fc.nat(6) })
  )
  const property = fc.property(logs, steps, async (log, moves) => {
    const batches = log.map((deltas, index) => batchAt(4 * index, deltas))
    const offsets = log.flatMap((deltas, index) => deltas.map(delta => 4 * index + delta))
    const buffer = bufferOf(0)
    let position = 0
    for (const { bytes, seek, maxMessages } of moves) {
      position = seek ?? position
      buffer.moveTo(position)
      buffer.append(Buffer.concat(batches.slice(Math.floor(buffer.fetchOffset! / 4))).subarray(0, bytes), null)
      const { messages, endOffset } = await read(buffer, position, { ...ALL, maxMessages })
      assert.deepEqual(
        messages.map(each => Number(each.offset)),
        offsets.filter(each => each >= position && each < endOffset)
      )
      assert.equal(endOffset > position, buffer.bytes > 0)
      assert.equal(buffer.failure, undefined)
      position = endOffset
    }
  })
  await t.resolves(fc.assert(property, { seed: 1 }))
})

test('the batches before a corrupt one are delivered', async t => {
  const buffer = bufferOf(0, batchAt(0), batchAt(4).fill(7, 65, 66), batchAt(8))
  t.equal((await read(buffer, 0, ALL)).endOffset, 4)
  t.match(kafkajsErrorOf(buffer.failure), { type: 'CORRUPT_MESSAGE', message: /offset 4 of topic orders, partition 0/ })
})

test('a log may begin with messages of format 0', async t => {
  const legacy = Buffer.from('0000000000000003 0000000f 00000000 00 00 ffffffff 00000001 61'.replaceAll(' ', ''), 'hex')
  const { messages } = await read(bufferOf(0, legacy, batchAt(4, [0])), 0, ALL)
  t.strictSame(
    messages.map(each => `${each.offset}:${each.value}`),
    ['3:a', '4:\0']
  )
})

test("a broker that applies a session's requests has exactly the wanted partitions", async t => {
  const place = fc.record({ topic: fc.constantFrom('a', 'b'), partition: fc.nat(2), fetchOffset: fc.nat(1) })
  const requests = fc.array(fc.tuple(fc.array(place), fc.constantFrom('kept', 'kept', 'lost', 'sessionless')))
  const property = fc.property(requests, steps => {
    const session = new FetchSession()
    const stored = new Map<string, object>()
    let epoch = 0
    for (const [places, outcome] of steps) {
      const wanted = new Map(places.map(each => [keyOf(each), { ...each, partitionMaxBytes: 1 }]))
      const { sessionEpoch, topics, forgottenTopicsData } = session.fieldsFor(wanted)
      assert.equal(sessionEpoch, epoch)
      if (sessionEpoch === 0) stored.clear()
      for (const each of flatten(topics)) stored.set(keyOf(each), each)
      for (const { topic, partitions } of forgottenTopicsData)
        for (const partition of partitions) stored.delete(keyOf({ topic, partition }))
      assert.deepEqual(stored, wanted)
      if (outcome === 'lost') session.reset()
      else session.confirm(wanted, outcome === 'kept' ? 7 : 0)
      epoch = outcome === 'kept' ? epoch + 1 : 0
    }
  })
  await t.resolves(fc.assert(property, { seed: 1 }))
})

test('a request stays within the free memory, which a partition in its handler does not reduce', async t => {
  const full = bufferOf(0, batchAt(0, [0], 2000))
  const targets = targetsOf(full, bufferOf(1))
  t.equal(planFetch(targets, SIZES, budgetOf(5000), 0)?.maxBytes, 5000 - full.bytes)
  t.equal(planFetch(targets, SIZES, budgetOf(2200), 0), undefined)
  full.isInUse = true
  t.strictSame([...planFetch(targets, SIZES, budgetOf(3000), 0)!.wanted.keys()], ['orders:1'])
})

test('partitions that are behind share a response, within the memory and the bandwidth', async t => {
  const sizes = { ...SIZES, fillsResponses: true }
  const behind = (partition: number) => Object.assign(bufferOf(partition), { readableEnd: 100 })
  const targets = targetsOf(behind(0), behind(1), bufferOf(2))
  const limitsOf = (memoryBytes: number, linkBytes: number) =>
    Array.from(
      planFetch(targets, sizes, budgetOf(memoryBytes, linkBytes), 0)!.wanted.values(),
      each => each.partitionMaxBytes
    )
  t.strictSame(limitsOf(50_000, 50_000), [5000, 5000, 1000])
  t.strictSame(limitsOf(8000, 50_000), [3000, 3000, 1000])
  t.strictSame(limitsOf(50_000, 4000), [2000, 2000, 1000])
  t.strictSame(limitsOf(50_000, 0), [1000, 1000, 1000])
})

test('a partition whose records were dropped gets no backlog until it has read as much', async t => {
  const buffer = Object.assign(bufferOf(0, batchAt(0)), { readableEnd: 100 })
  t.ok(buffer.hasBacklog)
  buffer.clear()
  buffer.append(batchAt(0), null)
  t.notOk(buffer.hasBacklog)
  buffer.moveTo(4)
  t.ok(buffer.hasBacklog)
})

test('a backlog that waits for its turn stops no other partition', async t => {
  const targets = targetsOf(bufferOf(0, batchAt(0, [0], 7400)), bufferOf(1))
  t.ok(planFetch(targets, SIZES, budgetOf(10_000), 0)?.wanted.has('orders:1'))
})

test('the backlog of a slow handler counts towards the memory, and stops no other partition', async t => {
  const slow = Object.assign(bufferOf(0, batchAt(0, [0], 9000)), { isInUse: true })
  const maxBytesOf = (memoryBytes: number) =>
    planFetch(targetsOf(slow, bufferOf(1)), SIZES, budgetOf(memoryBytes), 0)?.maxBytes
  t.equal(maxBytesOf(12_000), 12_000 - (slow.bytes - 2 * SIZES.maxBytesPerPartition))
  t.equal(maxBytesOf(4000), 1000)
})

test('a request waits briefly while an omitted partition may soon be wanted again', async t => {
  const targets = targetsOf(Object.assign(bufferOf(0), { isSuspended: true }), bufferOf(1))
  t.strictSame(
    [0, 100, 60_000].map(nowMs => planFetch(targets, SIZES, budgetOf(5000), nowMs)?.maxWaitMs),
    [2, 50, 500]
  )
  t.equal(planFetch(targets, { ...SIZES, minBytes: 100 }, budgetOf(5000), 60_000)?.maxWaitMs, 5000)
})
