// The round trips of the commands and the queue at their start, and the batches that the writer has in flight.

import { type Test, test } from 'tap'
import { Latch } from '../../../clients/cluster/waiting.ts'
import { alterSettings, ofTopic } from '../../../clients/operations/requests/configs.ts'
import { readSpans } from '../../../clients/operations/requests/reader.ts'
import { type Recipient, RecordSender } from '../../../clients/operations/requests/record-sender.ts'
import type { Remote } from '../../../clients/operations/requests/remote.ts'
import { spansOf } from '../../../clients/operations/requests/spans.ts'
import { topicsOf } from '../../../clients/operations/requests/topics.ts'
import { RecordWriter } from '../../../clients/operations/requests/writer.ts'
import { prepareGroup } from '../../../clients/queue/preparation.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { apiVersions } from '../../../protocol/messages/api-versions.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { initProducerId } from '../../../protocol/messages/init-producer-id.ts'
import { metadata } from '../../../protocol/messages/metadata.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { TcpProxy } from '../../../scripts/harness/proxy.ts'
import { brokerWith, run } from '../commands/command-process.ts'
import { QUEUE_SETTINGS } from '../queue/stage.ts'
import { interceptAtLeaders } from './interception.ts'

const ORDERS = { topic: 'orders', partition: 0 }
const RECORDS = Array.from({ length: 21 }, (_, index) => index)
const LIMIT_BYTES = 2000

type Method = (...args: unknown[]) => Promise<unknown>

function intercept(remote: Remote, method: keyof Remote, around: (send: () => Promise<unknown>) => Promise<unknown>) {
  const original = (remote[method] as Method).bind(remote)
  Object.assign(remote, { [method]: (...args: unknown[]) => around(() => original(...args)) })
}

/** Counts the longest chain of requests of which each was sent after the response to the previous one. */
function countTrips(remote: Remote): { trips: number } {
  const counter = { trips: 0 }
  const count = <T>(send: () => Promise<T>): Promise<T> => {
    const trip = counter.trips + 1
    return send().finally(() => {
      counter.trips = Math.max(counter.trips, trip)
    })
  }
  for (const method of ['any', 'to', 'metadata', 'toCoordinator'] as const) intercept(remote, method, count)
  interceptAtLeaders(remote, fetch, count)
  return counter
}

async function stored(remote: Remote, topic = 'orders'): Promise<number[]> {
  await topicsOf(remote, [topic])
  const { spans } = await spansOf(remote, [{ topic, partition: 0 }], { from: { kind: 'start' } })
  const values: number[] = []
  for await (const { records } of readSpans(remote, spans)) values.push(...records.map(each => Number(each.value)))
  return values
}

/** Each record is a batch. The record `large` exceeds the limit of the topic orders. */
async function writing(t: Test, large = -1) {
  const { remote } = await brokerWith(t, { orders: 1, other: 1 })
  await alterSettings(remote, ofTopic('orders'), [{ name: 'max.message.bytes', value: String(LIMIT_BYTES) }], [])
  const client = await remote.another()
  t.teardown(() => client.close())
  const writer = await RecordWriter.open(client, { batchBytes: 1 })
  const records = RECORDS.map(origin => {
    const value = Buffer.from(String(origin).padEnd(origin === large ? LIMIT_BYTES : 0))
    return { topic: 'orders', key: null, value, origin }
  })
  const writeAll = async (): Promise<void> => {
    for (const each of records) await writer.write(each, each.origin)
    await writer.flush()
  }
  return { remote, client, writer, records, writeAll }
}

test('a range is read with one request for metadata after the one that has found the partitions', async t => {
  const { remote, writeAll } = await writing(t)
  await writeAll()
  const counter = countTrips(remote)
  t.strictSame(await stored(remote), RECORDS)
  t.equal(counter.trips, 5, 'partitions, bounds, stable end, check of the leaders, fetch')
})

test('a range is looked up with new metadata if the latest lacks its partitions', async t => {
  const { remote } = await brokerWith(t, { orders: 1, other: 1 })
  await topicsOf(remote, ['other'])
  t.equal((await spansOf(remote, [ORDERS], { from: { kind: 'start' } })).spans[0]?.log?.leaderEpoch, 0)
})

test('a worker of an existing group prepares in two round trips', async t => {
  const { remote } = await brokerWith(t, { orders: 1 }, { settings: QUEUE_SETTINGS })
  const prepare = () => prepareGroup(remote, ['orders'], { group: 'billing' }, t.error)
  await prepare()
  const counter = countTrips(remote)
  await prepare()
  t.equal(counter.trips, 2)
})

for (const [args, second] of [
  [['produce', 'orders'], initProducerId],
  [['replay', 'orders', '--from', 'start', '--into', 'other', '--dry-run'], metadata]
] as const) {
  test(`${args[0]} sends its first two requests together`, async t => {
    const { broker } = await brokerWith(t, { orders: 1, other: 1 })
    const keys: number[] = []
    const requests = (frame: Buffer): Buffer => {
      keys.push(frame.readInt16BE(4))
      proxy.update()
      return frame
    }
    // Requests to the leader go to its advertised address, and do not pass here.
    const proxy: TcpProxy = new TcpProxy({
      target: { host: '127.0.0.1', port: broker.port },
      isHeld: direction => direction === 'responses' && keys.length === 2,
      newRewriters: () => ({ requests, responses: frame => frame })
    })
    t.teardown(() => proxy.close())
    const { code } = await run({ bootstrap: `127.0.0.1:${await proxy.listen()}` }, args, 'hello\n')
    const check = args[0] === 'replay' ? [metadata.key] : []
    t.strictSame({ code, keys }, { code: 0, keys: [apiVersions.key, metadata.key, second.key, ...check] })
  })
}

test('the writer sends the first batch alone, and then has five in flight', async t => {
  const { remote, client, writeAll } = await writing(t)
  const inFlightAtSend: number[] = []
  const filled = new Latch()
  let inFlight = 0
  interceptAtLeaders(client, produce, send => {
    inFlightAtSend.push(++inFlight)
    if (inFlight === 5) filled.open()
    const response = inFlightAtSend.length === 1 ? send() : send().finally(() => filled.opened)
    return response.finally(() => inFlight--)
  })
  await writeAll()
  t.strictSame(inFlightAtSend.slice(0, 6), [1, 1, 2, 3, 4, 5])
  t.strictSame([inFlightAtSend.length, Math.max(...inFlightAtSend)], [RECORDS.length, 5])
  t.strictSame(await stored(remote), RECORDS)
})

for (const lost of ['request', 'response'] as const) {
  test(`records are stored once and in order if a ${lost} among those in flight is lost`, async t => {
    const { remote, client, writer, writeAll } = await writing(t)
    let count = 0
    interceptAtLeaders(client, produce, async send => {
      if (![3, 4, 8, 15, 22].includes(++count)) return await send()
      if (lost === 'response') await send()
      throw new MoldauError('ERR_DISCONNECTED', 'lost')
    })
    await writeAll()
    t.strictSame([writer.acknowledged, await stored(remote)], [RECORDS.length, RECORDS])
  })
}

for (const large of [0, 7]) {
  test(`nothing is stored after record ${large}, which is too large`, async t => {
    const { remote, writer, writeAll } = await writing(t, large)
    t.equal(await writeAll().catch(error => error.origin), large)
    t.strictSame([writer.acknowledged, await stored(remote)], [large, RECORDS.slice(0, large)])
  })

  test(`only record ${large} is left out if the caller allows that`, async t => {
    const refused: unknown[] = []
    const { remote, client, records } = await writing(t, large)
    const sender = await RecordSender.open(client, { batchBytes: 1, skipsTooLarge: true })
    let requests = 0
    interceptAtLeaders(client, produce, send => send().finally(() => requests++))
    const [topic] = await topicsOf(client, ['orders'])
    const recipient: Recipient = { onStored() {}, onRefused: (_error, _topic, { origin }) => refused.push(origin) }
    for (const each of records) sender.collect(each, topic!.partitions.length, recipient, each.origin)
    sender.send()
    await sender.producer.idle()
    t.ok(requests <= RECORDS.length + 5, 'only the batches in flight are repeated')
    t.strictSame([refused, await stored(remote)], [[large], RECORDS.toSpliced(large, 1)])
  })

  test(`record ${large} keeps its place if it fits only with its other headers`, async t => {
    const { remote, writer, records } = await writing(t)
    const headers = [{ key: 'origin', value: Buffer.alloc(LIMIT_BYTES) }]
    for (const each of records)
      await writer.write(each.origin === large ? { ...each, headers, fallbackHeaders: [] } : each)
    await writer.flush()
    t.strictSame([writer.acknowledged, await stored(remote)], [RECORDS.length, RECORDS])
  })
}

test('records are sent together again after one was refused', async t => {
  const { client, records } = await writing(t, 7)
  const sender = await RecordSender.open(client, { skipsTooLarge: true })
  const sendCountOf = async (sent: typeof records): Promise<number> => {
    const before = sender.sendCount
    for (const each of sent) sender.collect(each, 1, recipient)
    sender.send()
    while (!sender.producer.sends.isEmpty) await sender.producer.idle()
    return sender.sendCount - before
  }
  const recipient: Recipient = { onStored() {}, onRefused() {} }
  t.strictSame([await sendCountOf(records), await sendCountOf(records.slice(0, 5))], [1 + RECORDS.length, 1])
})

test('batches in flight are counted after another partition has failed', async t => {
  const { remote, writer } = await writing(t)
  writer.learnTopics(await topicsOf(remote, ['orders', 'other']))
  for (const index of RECORDS) {
    await writer.write({ topic: 'other', key: null, value: Buffer.from(String(index)) })
    if (index === 0) await writer.write({ topic: 'orders', key: null, value: Buffer.alloc(LIMIT_BYTES) })
  }
  await t.rejects(writer.flush(), /topic orders: a record of/)
  t.strictSame(await stored(remote, 'other'), RECORDS.slice(0, writer.acknowledged))
})
