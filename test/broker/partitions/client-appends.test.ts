// If a batch takes long to decompress, another thread validates the batch, and the event loop continues. The order
// within a partition is kept.

import { test } from 'tap'
import { appendNow } from '../../../broker/partitions/client-appends.ts'
import { EARLIEST, LATEST } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { hasRightCrc, timestampTypeOf } from '../../../protocol/records/batch.ts'
import { type BatchDraft, buildBatch } from '../../../protocol/records/builder.ts'
import { decodeRecords } from '../../../protocol/records/records.ts'
import { shows } from '../../harness/shows.ts'
import { until } from '../../harness/waiting.ts'
import { type TestBroker, worldOf } from '../broker-fixture.ts'

const MIB = 1024 * 1024

/** A batch with one record that compresses well. */
function batchOf(world: TestBroker, size: number, draft: Partial<BatchDraft> = {}): Buffer {
  const records = [{ timestamp: world.clock.nowMs(), key: null, value: Buffer.alloc(size, 'x') }]
  return buildBatch({ compression: 'gzip', records, ...draft })
}

const to = (topic: string, records: Buffer, acks = -1) => ({
  acks,
  timeoutMs: 10_000,
  topicData: [{ name: topic, partitionData: [{ index: 0, records }] }]
})

test("a producer's large and small batches are appended in order", async t => {
  const world = await worldOf(t)
  await world.create('a', { 'message.timestamp.type': 'LogAppendTime' })
  const client = await world.connect()
  const sizes = [10, 5 * MIB, 20, 8 * MIB, 30]
  const sent = sizes.map((size, index) => {
    const producer = { producerId: 7, producerEpoch: 0, baseSequence: index }
    return client.send(produce, 9, to('a', batchOf(world, size, producer)))
  })
  const offsets = (await Promise.all(sent)).map(response => response.responses[0]?.partitionResponses[0])
  shows(
    t,
    offsets,
    sizes.map((_, baseOffset) => ({ errorCode: 0, baseOffset }))
  )
  const { records } = await world.fetch('a', 1, { partitionMaxBytes: 1 })
  const [record] = decodeRecords(records as Buffer, 0)
  t.equal(record?.value?.length, 5 * MIB, 'the large record is stored unchanged')
  t.strictSame([timestampTypeOf(records as Buffer, 0), hasRightCrc(records as Buffer, 0)], ['LogAppendTime', true])
})

test('a large batch does not delay other partitions', async t => {
  const world = await worldOf(t)
  for (const topic of ['a', 'b']) await world.create(topic)
  const [a, b] = ['a', 'b'].map(topic => world.broker.services.partitions.locate(topic, null, 0).partition!)
  const sent = { clock: world.clock, sender: null, append: appendNow, check: null }
  const appends = [
    world.broker.services.partitions.appends.append({ ...sent, partition: a!, records: batchOf(world, 5 * MIB) }),
    world.broker.services.partitions.appends.append({ ...sent, partition: b!, records: batchOf(world, 10) })
  ]
  t.strictSame([a!.logEndOffset, b!.logEndOffset], [0, 1])
  await Promise.all(appends)
  t.equal(a!.logEndOffset, 1)
})

test('a large invalid batch is refused with the same error as a small invalid batch', async t => {
  const world = await worldOf(t)
  await world.create('a', { 'max.decompressed.message.bytes': String(4 * MIB) })
  t.equal((await world.produceBatch('a', batchOf(world, 5 * MIB))).errorCode, ErrorCode.INVALID_RECORD)
  const late = batchOf(world, 3 * MIB, { records: [{ timestamp: 2 ** 50, key: null, value: Buffer.alloc(3 * MIB) }] })
  const response = await world.produceBatch('a', late)
  shows(t, response, { errorCode: ErrorCode.INVALID_TIMESTAMP, recordErrors: [{ batchIndex: 0 }] })
  t.equal(await world.offset('a', LATEST), await world.offset('a', EARLIEST))
})

test('a batch with acks=0 is appended without a response, and a refused batch closes the connection', async t => {
  const world = await worldOf(t)
  await world.create('a')
  const client = await world.connect()
  client.sendOneWay(produce, 9, to('a', batchOf(world, 3 * MIB), 0))
  await until(async () => (await world.offset('a', LATEST)) === 1, 'the batch is appended')
  const late = { records: [{ timestamp: 2 ** 50, key: null, value: Buffer.alloc(3 * MIB) }] }
  client.sendOneWay(produce, 9, to('a', batchOf(world, 0, late), 0))
  await t.rejects(client.send(produce, 9, to('a', batchOf(world, 10))), 'the connection is closed')
})

test('large uncompressed batches for a topic with compression.type=zstd are stored compressed', async t => {
  const world = await worldOf(t)
  await world.create('a', { 'compression.type': 'zstd', 'max.message.bytes': String(8 * MIB) })
  shows(t, await world.produceBatch('a', batchOf(world, 4 * MIB, { compression: 'none' })), {
    errorCode: 0,
    baseOffset: 0
  })
  const { records } = await world.fetch('a', 0)
  t.ok((records as Buffer).length < MIB)
})
