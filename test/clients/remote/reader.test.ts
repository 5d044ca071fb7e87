// Tests reading ranges of offsets: compaction, damage, changes of the topic, and the sizes of the fetches.
import { type Test, test } from 'tap'
import { hasRecords, type ReadRecords, readSpans } from '../../../clients/operations/requests/reader.ts'
import { RecordWriter } from '../../../clients/operations/requests/writer.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { createPartitions } from '../../../protocol/messages/create-partitions.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { deleteTopics } from '../../../protocol/messages/delete-topics.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { shows } from '../../harness/shows.ts'
import { brokerWith } from '../commands/command-process.ts'
import { interceptAtLeaders } from './interception.ts'

const MIB = 2 ** 20
/** Four of these fit into 1 MiB. */
const LARGE = Buffer.alloc(MIB / 4 - 100)
const ORDERS = { topic: 'orders', partition: 0 }

async function topicWith(t: Test, count: number, value = Buffer.from('pay 100')) {
  const { remote } = await brokerWith(t, { orders: 1 })
  const write = async (records: number, partition = 0): Promise<void> => {
    const writer = await RecordWriter.open(remote, { batchBytes: 1 })
    for (let left = records; left > 0; left--) await writer.write({ topic: 'orders', partition, key: null, value })
    await writer.flush()
  }
  await write(count)
  const reader = await remote.another({ apiTimeoutMs: 0 })
  t.teardown(() => reader.close())
  /** Replaces fields in the responses to the next fetches. */
  const respond = (...changes: object[]): void =>
    interceptAtLeaders(reader, fetch, async send => {
      const response = await send()
      Object.assign(response.responses[0]!.partitions[0]!, changes.shift())
      return response
    })
  return { remote, reader, write, respond }
}

const batchAt = (baseOffset: number): Buffer =>
  buildBatch({ baseOffset, records: [{ timestamp: 0, key: null, value: Buffer.from('pay 100') }] })

test('the reader finishes even if compaction has removed the last offsets of the requested range', async t => {
  const { reader, respond } = await topicWith(t, 10)
  respond({ records: batchAt(9) })
  shows(t, await readSpans(reader, [{ ...ORDERS, from: 3, to: 4 }]).next(), { done: true })
})

test('the reader yields the records before a wrong checksum, and then names the offsets', async t => {
  const { reader, respond } = await topicWith(t, 2)
  const damaged = batchAt(1)
  damaged.write('9', damaged.indexOf('100'))
  respond({ records: Buffer.concat([batchAt(0), damaged]) })
  const reading = readSpans(reader, [{ ...ORDERS, from: 0, to: 2 }])
  shows(t, (await reading.next()).value, { nextOffset: 1 })
  await t.rejects(reading.next(), /partition 0: broker \d has sent a corrupt batch for offset 1\..* at offset 2$/)
})

test('the reader yields the records before damage that the broker reports, and then names the offsets', async t => {
  const { reader, respond } = await topicWith(t, 2)
  const damage = { errorCode: ErrorCode.KAFKA_STORAGE_ERROR, records: null, damageStartOffset: 1, damageEndOffset: 2 }
  respond({ records: batchAt(0) }, damage)
  const reading = readSpans(reader, [{ ...ORDERS, from: 0, to: 2 }])
  shows(t, (await reading.next()).value, { nextOffset: 1 })
  await t.rejects(reading.next(), /offsets 1 to 1 are corrupt on broker \d.*give\.up\.damaged=orders:0@1-1\/[\w-]{8}$/)
})

test('the reader fetches again if a response ends within its first batch', async t => {
  const { reader, respond } = await topicWith(t, 1)
  respond({ records: batchAt(0).subarray(0, 30) })
  t.ok(await hasRecords(reader, { ...ORDERS, from: 0, to: 1 }))
})

test('a reader without an end fails if the metadata shows that its permissions are gone', async t => {
  const { reader } = await topicWith(t, 1)
  const reading = readSpans(reader, [{ ...ORDERS, from: 0, to: null }])
  await reading.next()
  const latest = reader.cluster.latest!
  const topics = latest.topics.map(each => ({
    ...each,
    errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED,
    partitions: []
  }))
  reader.cluster.refresh = async () => {}
  reader.cluster.accept({ ...latest, topics })
  await t.rejects(reading.next(), /lacks the permission READ on the topic/)
})

test('a range fails when its time for retries is up, and a span without an end outlasts the outage', async t => {
  const { reader } = await topicWith(t, 1)
  let failures = 4
  interceptAtLeaders(reader, fetch, send =>
    failures-- > 0 ? Promise.reject(new MoldauError('ERR_DISCONNECTED', 'lost')) : send()
  )
  await t.rejects(hasRecords(reader, { ...ORDERS, from: 0, to: 1 }), { code: 'ERR_DISCONNECTED' })
  t.ok(await hasRecords(reader, { ...ORDERS, from: 0, to: null }))
})

test('a reader without an end finds added partitions, and fails if the topic is created again', async t => {
  const { remote, reader, write } = await topicWith(t, 1)
  const reading = readSpans(reader, [{ ...ORDERS, from: 0, to: null }], { readsAddedPartitions: true })
  await reading.next()
  await remote.any(createPartitions, { topics: [{ name: 'orders', count: 2, assignments: null }], timeoutMs: 10_000 })
  await write(1, 1)
  reader.cluster.expireMetadata()
  shows(t, (await reading.next()).value, { partition: 1, nextOffset: 1 })
  await remote.any(deleteTopics, { topicNames: ['orders'], timeoutMs: 10_000 }, { upTo: 5 })
  const topics = [{ name: 'orders', numPartitions: 2, replicationFactor: 1 }]
  await remote.any(createTopics, { topics, timeoutMs: 10_000 })
  await write(3)
  await t.rejects(reading.next(), /topic orders was deleted or replaced while it was read/)
})

test('a reader that is behind fetches more, but little beyond its range or the records that are taken', async t => {
  const { reader } = await topicWith(t, 80, LARGE)
  const limits: number[] = []
  interceptAtLeaders(reader, fetch, (send, { topics }) => {
    limits.push(Math.round(topics[0]!.partitions[0]!.partitionMaxBytes / MIB))
    return send()
  })
  await reader.metadata([])
  Object.assign(await reader.cluster.connectionTo(reader.cluster.latest!.brokers[0]!.nodeId, 'fetch'), {
    roundTripMs: 100
  })
  await hasRecords(reader, { ...ORDERS, from: 0, to: 80 })
  t.strictSame(limits.splice(0), [1, 1])
  const parts: ReadRecords[] = []
  for await (const each of readSpans(reader, [{ ...ORDERS, from: 0, to: 40 }])) parts.push(each)
  t.ok(Math.max(...limits) > 1 && limits.reduce((sum, each) => sum + each) <= 11, `${limits}`)
  t.strictSame(
    parts.flatMap(({ records }) => records.map(each => each.offset)),
    [...Array(40).keys()]
  )
  const isWrong = ({ records, nextOffset }: ReadRecords) =>
    records.length > 4 || Math.min(nextOffset, 40) !== records.at(-1)!.offset + 1
  t.equal(parts.filter(isWrong).length, 0, 'the caller gets 1 MiB at a time, with the offset after it')
})
