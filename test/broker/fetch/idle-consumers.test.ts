// Tests that the fetches of a consumer's session skip idle partitions, and that no event of such a partition is missed.
import { type Test, test } from 'tap'
import { errorName } from '../../../protocol/errors.ts'
import { deleteRecords } from '../../../protocol/messages/delete-records.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import type { RequestDraft } from '../../../protocol/schema.ts'
import { worldOf } from '../broker-fixture.ts'

const BATCH = buildBatch({ records: [{ timestamp: 1_700_000_000_000, key: null, value: Buffer.from('v') }] })
const PARTITIONS = [0, 1, 2, 3]
const SKIPPED = 3

/** A consumer that has read the one record of each partition, and has fetched once more. */
async function caughtUp(t: Test) {
  const world = await worldOf(t)
  await world.create('t', {}, PARTITIONS.length)
  const producer = await world.client()
  const consumer = await world.client()
  const { services } = world.broker
  const append = (index: number) =>
    producer.send(produce, 9, {
      acks: -1,
      timeoutMs: 5000,
      topicData: [{ name: 't', partitionData: [{ index, records: BATCH }] }]
    })
  const session = { sessionId: 0, sessionEpoch: 0 }
  /** For each partition in the response: its number, its error, its log start offset and its number of batches. */
  const next = async (moved: readonly [number, number][] = [], more: RequestDraft<typeof fetch> = {}) => {
    const partitions = moved.map(([partition, fetchOffset]) => ({
      partition,
      fetchOffset,
      partitionMaxBytes: BATCH.length
    }))
    const topics = moved.length === 0 ? [] : [{ topic: 't', partitions }]
    const request = { replicaId: -1, maxWaitMs: 0, minBytes: 1, maxBytes: 1 << 20, topics, ...session, ...more }
    const response = await consumer.send(fetch, 12, request)
    session.sessionId = response.sessionId
    session.sessionEpoch++
    return response.responses
      .flatMap(each => each.partitions)
      .map(each => [
        each.partitionIndex,
        errorName(each.errorCode),
        each.logStartOffset,
        (each.records?.length ?? 0) / BATCH.length
      ])
  }
  for (const index of PARTITIONS) await append(index)
  await next(PARTITIONS.map(index => [index, 1]))
  await next()
  const waitersOf = (index: number): number => services.partitions.locate('t', null, index).partition!.consumers.size
  const reads = (): number => services.measures.topic('t').fetchRequests
  return { world, producer, append, next, waitersOf, reads }
}

test('a fetch reads only the busy partition, and all partitions after a change of the metadata', async t => {
  const { world, append, next, reads } = await caughtUp(t)
  await append(1)
  const before = reads()
  t.strictSame(await next(), [[1, 'NONE', 0, 1]])
  t.equal(reads() - before, 1)
  await world.create('other', {}, 1)
  await next([[1, 2]])
  t.equal(reads() - before, 1 + PARTITIONS.length)
})

test('an append to a skipped partition wakes the waiting fetch', async t => {
  const { append, next, waitersOf, reads } = await caughtUp(t)
  const before = reads()
  const waiting = next([], { maxWaitMs: 600_000 })
  await append(SKIPPED)
  t.strictSame(await waiting, [[SKIPPED, 'NONE', 0, 1]])
  t.ok(reads() - before <= 2)
  t.equal(waitersOf(SKIPPED), 0)
})

test('a seek and a new log start offset in a skipped partition reach the consumer with its next fetch', async t => {
  const { producer, next } = await caughtUp(t)
  t.strictSame(await next([[SKIPPED, 0]]), [[SKIPPED, 'NONE', 0, 1]])
  const topics = [{ name: 't', partitions: [{ partitionIndex: 2, offset: 1 }] }]
  await producer.send(deleteRecords, 2, { topics, timeoutMs: 5000 })
  t.strictSame(await next([[SKIPPED, 1]]), [[2, 'NONE', 1, 0]])
})

test('partitions are served in the order of the session, not in the order in which they got records', async t => {
  const { append, next } = await caughtUp(t)
  for (const index of [3, 1]) await append(index)
  t.strictSame(
    (await next()).map(([index]) => index),
    [1, 3]
  )
})

test('a forgotten partition and a closed session keep no watcher', async t => {
  const { append, next, waitersOf } = await caughtUp(t)
  await next([], { forgottenTopicsData: [{ topic: 't', partitions: [SKIPPED] }] })
  t.strictSame(PARTITIONS.map(waitersOf), [1, 1, 1, 0])
  await append(SKIPPED)
  t.strictSame(await next(), [])
  await next([], { sessionEpoch: -1 })
  t.strictSame(PARTITIONS.map(waitersOf), [0, 0, 0, 0])
})
