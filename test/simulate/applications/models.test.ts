// The links, quotas and clocks with which the generated applications are slowed down and judged.
import { test } from 'tap'
import {
  decodeRequest,
  decodeResponse,
  encodeRequest,
  encodeResponse,
  parseRequestHeader
} from '../../../protocol/frame.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { coveredMs } from './checks/faults.ts'
import { Transfer } from './checks/transfer.ts'
import { retriesMsOf } from './plan/times.ts'
import { Exchanges } from './process/exchanges.ts'
import { FetchRate, KafkaQuota } from './process/kafka-quota.ts'
import { Lane, Link } from './process/link.ts'

const VERSION = 12
const requestOf = (id: number): Buffer =>
  Buffer.concat(
    encodeRequest(fetch, VERSION, id, 'shop', { maxWaitMs: 500, minBytes: 1, maxBytes: 10_000_000, topics: [] })
  )

function responseOf(id: number, bytes: number): Buffer {
  const partitions = [{ partitionIndex: 0, errorCode: 0, highWatermark: 1, records: Buffer.alloc(bytes) }]
  return Buffer.concat(encodeResponse(fetch, VERSION, id, { responses: [{ topic: 'orders', partitions }] }))
}

test('the connections of a link share its bandwidth, and a close follows the last byte', async t => {
  const timers: { atMs: number; run(): void }[] = []
  let nowMs = 0
  const link = new Link({
    nowMs: () => nowMs,
    after: (ms, run) => timers.push({ atMs: nowMs + ms, run }),
    isCut: () => false
  })
  const closedMs: number[] = []
  link.bytesPerSecond = 1000
  for (const bytes of [3000, 1000]) {
    const lane = new Lane(link, () => {})
    lane.push(Buffer.alloc(bytes))
    lane.push(() => closedMs.push(nowMs))
  }
  for (const { atMs, run } of timers) {
    nowMs = atMs
    run()
  }
  t.strictSame(closedMs, [2000, 3800])
})

test("by Kafka's rule, a fetch that would exceed the quota gets no records and a pause", async t => {
  const mutes: number[] = []
  const quota = new KafkaQuota(new FetchRate(1000, () => 0), ms => mutes.push(ms))
  const exchange = (id: number, bytes: number) => {
    const asked = quota.toBroker(requestOf(id)).subarray(4)
    const { maxBytes } = decodeRequest(fetch, VERSION, asked, parseRequestHeader(asked).position)
    const { body } = decodeResponse(fetch, VERSION, quota.toClient(responseOf(id, bytes)).subarray(4))
    return { maxBytes, topics: body.responses.length, isPaused: body.throttleTimeMs > 0 }
  }
  t.strictSame(exchange(1, 6000), { maxBytes: 10_000, topics: 1, isPaused: false })
  t.strictSame(exchange(2, 6000), { maxBytes: 10_000, topics: 0, isPaused: true })
  t.strictSame(exchange(3, 3000), { maxBytes: 10_000, topics: 1, isPaused: false }, 'withheld records do not count')
  t.strictSame(mutes, [2 * responseOf(1, 6000).subarray(4).length - 10_000])
})

test('each request and response is noticed once, however the bytes are divided', async t => {
  for (const length of [1, 7, 1000]) {
    const exchanges = new Exchanges()
    const seen: string[] = []
    const note = (moment: string, api: string): number => seen.push(`${moment} ${api}`)
    const requests = Buffer.concat([requestOf(1), requestOf(2)])
    const responses = Buffer.concat([responseOf(1, 50), responseOf(2, 0)])
    for (let at = 0; at < requests.length; at += length) exchanges.written(requests.subarray(at, at + length), note)
    for (let at = 0; at < responses.length; at += length) exchanges.received(responses.subarray(at, at + length), note)
    t.strictSame(seen, ['request Fetch', 'request Fetch', 'response Fetch', 'response Fetch'])
  }
})

test('a slow link excuses twice the time that the stored bytes need', async t => {
  const transfer = new Transfer()
  transfer.pass(0, Number.POSITIVE_INFINITY, 1_000_000)
  t.equal(transfer.isExcused, false)
  transfer.pass(39_000, 50_000, 1_000_000)
  t.equal(transfer.isExcused, true)
  transfer.pass(1000, 50_000, 1_000_000)
  t.equal(transfer.isExcused, false)
})

test('faults that overlap count once', async t => {
  const periods = [
    { fromMs: 90, toMs: Number.POSITIVE_INFINITY },
    { fromMs: 0, toMs: 30 },
    { fromMs: 20, toMs: 25 },
    { fromMs: 25, toMs: 40 }
  ]
  t.equal(coveredMs(periods, 10, 100), 40)
})

test("a producer's NaN leaves the client's retries in effect", async t => {
  const producer = { options: { retry: { retries: Number.NaN } }, topic: 'orders', everyMs: 1000 }
  t.equal(retriesMsOf({ client: { retry: { retries: 0 } }, producer }, 'producer'), 0)
})
