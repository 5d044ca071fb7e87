// Tests the client that the commands use, with a real broker. Everything that is written is read back unchanged.
import { type Test, test } from 'tap'
import { parseAddresses } from '../../../clients/operations/requests/addresses.ts'
import { readSpans } from '../../../clients/operations/requests/reader.ts'
import { Remote } from '../../../clients/operations/requests/remote.ts'
import { END, offsetsAt, topicsOf } from '../../../clients/operations/requests/topics.ts'
import { RecordWriter } from '../../../clients/operations/requests/writer.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { CODECS } from '../../../protocol/records/batch.ts'
import type { LogRecord } from '../../../protocol/records/records.ts'
import { startBroker } from '../../harness/brokers.ts'

async function remoteFor(t: Test, settings: Record<string, string | number> = {}): Promise<Remote> {
  const broker = await startBroker({ settings })
  const remote = await Remote.connect({ addresses: parseAddresses(broker.bootstrap, 'test'), apiTimeoutMs: 10_000 })
  t.teardown(async () => {
    remote.close()
    await broker.stop()
  })
  return remote
}

async function create(remote: Remote, name: string, numPartitions: number, configs: Record<string, string> = {}) {
  const settings = Object.entries(configs).map(([key, value]) => ({ name: key, value }))
  const topics = [{ name, numPartitions, replicationFactor: 1, configs: settings }]
  const response = await remote.any(createTopics, { topics, timeoutMs: 10_000 })
  if (response.topics[0]?.errorCode !== 0) throw new Error(response.topics[0]?.errorMessage ?? 'not created')
}

async function readAll(remote: Remote, topic: string): Promise<Map<number, LogRecord[]>> {
  const [info] = await topicsOf(remote, [topic])
  const queries = (info?.partitions ?? []).map(({ partition }) => ({ topic, partition, timestamp: END }))
  const ends = await offsetsAt(remote, queries)
  const found = new Map<number, LogRecord[]>()
  const spans = ends.map(({ partition, offset }) => ({ topic, partition, from: 0, to: offset }))
  for await (const { partition, records } of readSpans(remote, spans)) {
    found.set(partition, [...(found.get(partition) ?? []), ...records])
  }
  return found
}

test('records of every kind are read back unchanged with each codec', async t => {
  const remote = await remoteFor(t)
  for (const compression of CODECS) {
    const topic = `kinds-${compression}`
    await create(remote, topic, 1)
    const writer = await RecordWriter.open(remote, { compression })
    const binary = Buffer.from([0, 255, 10, 13, 0xc3])
    const sent = [
      { key: null, value: null, headers: [], timestamp: 1 },
      {
        key: Buffer.alloc(0),
        value: Buffer.alloc(0),
        headers: [{ key: '', value: null }],
        timestamp: 1_700_000_000_000
      },
      {
        key: binary,
        value: binary,
        headers: [
          { key: 'a', value: binary },
          { key: 'a', value: Buffer.from('é') }
        ],
        timestamp: 5
      }
    ]
    for (const record of sent) await writer.write({ topic, ...record })
    await writer.flush()
    t.equal(writer.acknowledged, sent.length)
    const read = (await readAll(remote, topic)).get(0) ?? []
    t.strictSame(
      read.map(({ offset: _, ...record }) => record),
      sent,
      compression
    )
  }
})

test("the writer splits batches above the topic's size limit, and fails for a record that is too large", async t => {
  const remote = await remoteFor(t)
  await create(remote, 'small', 1, { 'max.message.bytes': '2000' })
  const writer = await RecordWriter.open(remote)
  for (let i = 0; i < 100; i++)
    await writer.write({ topic: 'small', key: null, value: Buffer.from(`${i}`.padEnd(300)) })
  await writer.flush()
  const read = (await readAll(remote, 'small')).get(0) ?? []
  t.strictSame(
    read.map(each => Number(each.value)),
    Array.from({ length: 100 }, (_, index) => index),
    'in order'
  )
  await writer.write({ topic: 'small', key: null, value: Buffer.alloc(3000) })
  await t.rejects(writer.flush(), { code: 'ERR_REQUEST_FAILED', message: /topic small: a record of \d+ bytes/ })
})

test('the writer sends a record to the partition of its key, and reports a missing topic or partition', async t => {
  const remote = await remoteFor(t)
  await create(remote, 'orders', 3)
  const writer = await RecordWriter.open(remote)
  for (let i = 0; i < 30; i++) await writer.write({ topic: 'orders', key: Buffer.from(`k${i % 5}`), value: null })
  await writer.flush()
  const partitions = await readAll(remote, 'orders')
  const places = [...partitions].flatMap(([partition, records]) => records.map(each => `${each.key} ${partition}`))
  t.equal(places.length, 30)
  t.equal(new Set(places).size, 5, 'one partition for each key')
  const key = null
  const value = null
  await t.rejects(writer.write({ topic: 'order', key, value }), {
    message: "there is no topic 'order'; did you mean 'orders'?"
  })
  await t.rejects(writer.write({ topic: 'orders', partition: 3, key, value }), { message: /has the partitions 0 to 2/ })
})
