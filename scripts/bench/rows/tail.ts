// Benchmark rows with consumers at the end of a log. They measure the time from a record's scheduled send time until
// every consumer has received it. The rows differ in who reads: many consumers, one for each partition, or one
// that also waits for many idle partitions.

import { pause } from '../../../clients/cluster/pause.ts'
import { decodeResponse } from '../../../protocol/frame.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { baseOffset, lastOffset, sizeInBytes } from '../../../protocol/records/batch.ts'
import { threadSecondsOf, threadsOf } from '../accounts.ts'
import { atRate } from '../client/pace.ts'
import { Pipe } from '../client/pipe.ts'
import { ask, ClusterAdmin, type Topic, tearDown, untilDone } from '../client/preparation.ts'
import { batchOf, produceFrame, Slot } from '../client/request.ts'
import { Histogram } from '../histogram.ts'
import { NO_WORK, type Outcome, type Scene, type Stage } from '../workload.ts'
import { FETCH_VERSION, fetchFrame, recordBytesOf } from './fetch.ts'
import { checkProduced, untilAccepted } from './produce.ts'

const RECORD_BYTES = 1024
const MAX_BYTES = 1 << 20
const WAIT_MS = 500
/** A marker for finding the fetch offset in an encoded request: the request is encoded with this offset, and the bytes
 *  are then searched for the marker. */
const PLACE_HOLDER = 0x0a0b0c0d0e0f
const LATE_MS = 10_000
/** Positions in a request that `fetchFrame` has encoded, and in its response. */
const SESSION_ID_AT = 36
const SESSION_EPOCH_AT = 40
const ERROR_CODE_AT = 8
const TOPIC_COUNT_AT = 14

/** A fetch request that is encoded once. Only the offset and the epoch of the fetch session are overwritten. */
class Asking {
  readonly #frame: Buffer
  readonly #at: number
  readonly #sessionId: number
  #sessionEpoch = 0

  constructor(topic: string, partition: number, sessionId = 0) {
    const mark = Buffer.alloc(8)
    mark.writeBigInt64BE(BigInt(PLACE_HOLDER))
    this.#frame = fetchFrame(topic, PLACE_HOLDER, MAX_BYTES, WAIT_MS, partition)
    this.#at = this.#frame.indexOf(mark)
    this.#sessionId = sessionId
    this.#frame.writeInt32BE(sessionId, SESSION_ID_AT)
  }

  from(offset: number): Buffer {
    this.#frame.writeBigInt64BE(BigInt(offset), this.#at)
    if (this.#sessionId !== 0) this.#frame.writeInt32BE(++this.#sessionEpoch, SESSION_EPOCH_AT)
    return this.#frame
  }
}

/** The time at which each record was due to be sent, by offset. */
class Due {
  readonly firstOffset: number
  readonly #ms: number[] = []

  constructor(firstOffset: number) {
    this.firstOffset = firstOffset
  }

  get nextOffset(): number {
    return this.firstOffset + this.#ms.length
  }

  add(ms: number): void {
    this.#ms.push(ms)
  }

  of(offset: number): number {
    return this.#ms[offset - this.firstOffset] ?? Number.NaN
  }
}

/** A consumer at the end of the log. It always has a fetch in flight, and throws if a record is missing or repeated. */
class TailReader {
  readonly #pipe: Pipe
  readonly #asking: Asking
  readonly #slot = new Slot()
  #next: number
  requests = 0
  records = 0
  latency = new Histogram()
  due: Due | null = null
  #isEnded = false

  constructor(pipe: Pipe, asking: Asking, next: number) {
    this.#pipe = pipe
    this.#asking = asking
    this.#next = next
    this.#ask()
  }

  get nextOffset(): number {
    return this.#next
  }

  end(): void {
    this.#isEnded = true
    this.#pipe.close()
  }

  #ask(): void {
    if (this.#isEnded) return
    this.#pipe.send(this.#slot.of(this.#asking.from(this.#next), true), frame => {
      this.#slot.check(frame)
      this.requests++
      // In a fetch session, a response leaves out the partitions that have not changed.
      const isEmpty = frame.readInt16BE(ERROR_CODE_AT) === 0 && frame.readInt32BE(TOPIC_COUNT_AT) === 0
      if (!isEmpty && recordBytesOf(frame) > 0) this.#read(frame)
      this.#ask()
    })
  }

  #read(frame: Buffer): void {
    const now = performance.now()
    const records = decodeResponse(fetch, FETCH_VERSION, frame).body.responses[0]?.partitions[0]?.records
    if (!records) throw new Error('a fetch without records')
    for (let at = 0; at + 12 <= records.length && at + sizeInBytes(records, at) <= records.length;) {
      if (baseOffset(records, at) !== this.#next) {
        throw new Error(`a reader got offset ${baseOffset(records, at)} instead of ${this.#next}`)
      }
      const last = lastOffset(records, at)
      for (; this.#next <= last; this.#next++) {
        this.records++
        if (this.due !== null) this.latency.record(now - this.due.of(this.#next))
      }
      at += sizeInBytes(records, at)
    }
  }
}

/** The producer and the consumers of one partition. */
interface Line {
  readonly writer: Pipe
  readonly frame: Buffer
  readonly readers: readonly TailReader[]
  readonly pipes: readonly Pipe[]
}

/** Returns the id of a new fetch session for all partitions of a topic, of which only the first has records. */
async function openSession(pipe: Pipe, topic: Topic, firstEnd: number): Promise<number> {
  const partitions = topic.leaders.map((_, partition) => ({
    partition,
    fetchOffset: partition === 0 ? firstEnd : 0,
    partitionMaxBytes: MAX_BYTES
  }))
  const body = { maxWaitMs: 0, minBytes: 1, sessionEpoch: 0, topics: [{ topic: topic.name, partitions }] }
  return await untilDone('a fetch session', async () => {
    const { sessionId, responses } = await ask(pipe, fetch, FETCH_VERSION, body)
    return sessionId !== 0 && responses[0]?.partitions.every(each => each.errorCode === 0) ? sessionId : null
  })
}

async function lineOf(topic: Topic, partition: number, readers: number, inSession = false): Promise<Line> {
  const leader = topic.leaders[partition]!
  const writer = await Pipe.open(leader)
  const batch = batchOf({ recordBytes: RECORD_BYTES, recordsPerBatch: 1 })
  const frame = produceFrame(topic.name, [partition], -1, batch)
  const end = (await untilAccepted(writer, frame)) + 1
  const pipes = await Promise.all(Array.from({ length: readers }, () => Pipe.open(leader)))
  const readerOn = async (pipe: Pipe) => {
    const sessionId = inSession ? await openSession(pipe, topic, end) : 0
    return new TailReader(pipe, new Asking(topic.name, partition, sessionId), end)
  }
  return { writer, frame, readers: await Promise.all(pipes.map(readerOn)), pipes }
}

function closeAll(cluster: ClusterAdmin, lines: readonly Line[], topics: readonly Topic[]): Promise<void> {
  for (const reader of lines.flatMap(each => each.readers)) reader.end()
  const writers = lines.map(each => each.writer)
  const names = topics.map(each => each.name)
  return tearDown(cluster, writers, names)
}

/** Produces at a fixed rate, to the lines in turn. Resolves when every consumer has received all records. */
async function flow(lines: readonly Line[], perSecond: number, seconds: number): Promise<Outcome> {
  const dues = lines.map(({ readers }) => {
    const due = new Due(readers[0]!.nextOffset)
    for (const each of readers) Object.assign(each, { due, latency: new Histogram(), requests: 0, records: 0 })
    return due
  })
  const readers = lines.flatMap(each => each.readers)
  const pipes = lines.flatMap(each => each.pipes)
  const wireBefore = pipes.reduce((sum, each) => sum + each.sentBytes + each.receivedBytes, 0)
  const startedMs = performance.now()
  await atRate(perSecond, seconds, (n, dueMs) => {
    const { writer, frame } = lines[n % lines.length]!
    dues[n % lines.length]!.add(dueMs)
    writer.send([frame], answer => checkProduced(answer))
  })
  const endMs = performance.now() + LATE_MS
  while (readers.some(each => each.nextOffset < each.due!.nextOffset)) {
    if (performance.now() > endMs) throw new Error('a reader did not get all records')
    await pause(1)
  }
  const took = (performance.now() - startedMs) / 1000
  const latency = new Histogram()
  for (const each of readers) latency.add(each.latency)
  const records = readers.reduce((sum, each) => sum + each.records, 0)
  return {
    seconds: took,
    requests: readers.reduce((sum, each) => sum + each.requests, 0),
    records,
    bytes: records * RECORD_BYTES,
    wireBytes: pipes.reduce((sum, each) => sum + each.sentBytes + each.receivedBytes, 0) - wireBefore,
    latency
  }
}

export async function setUpFanOut(scene: Scene, shape: { readers: number; perSecond: number }): Promise<Stage> {
  const cluster = await ClusterAdmin.open(scene.bootstrap)
  const topic = await cluster.createTopic(1, scene.configs)
  const lines = [await lineOf(topic, 0, shape.readers)]
  return { measure: seconds => flow(lines, shape.perSecond, seconds), close: () => closeAll(cluster, lines, [topic]) }
}

export async function setUpEndToEnd(scene: Scene, shape: { partitions: number; perSecond: number }): Promise<Stage> {
  const cluster = await ClusterAdmin.open(scene.bootstrap)
  const topic = await cluster.createTopic(shape.partitions, scene.configs, scene.replicas)
  const lines = await Promise.all(topic.leaders.map((_, partition) => lineOf(topic, partition, 1)))
  return { measure: seconds => flow(lines, shape.perSecond, seconds), close: () => closeAll(cluster, lines, [topic]) }
}

/** Compares the broker's CPU time for the same records with two consumers: one whose fetch session has only the busy
 *  partition, and one whose session also has idle partitions. They take turns (A B B A). */
export async function setUpOneBusy(scene: Scene, shape: { partitions: number; perSecond: number }): Promise<Stage> {
  const cluster = await ClusterAdmin.open(scene.bootstrap)
  const topics = [
    await cluster.createTopic(1, scene.configs),
    await cluster.createTopic(shape.partitions, scene.configs)
  ]
  const lines = await Promise.all(topics.map(topic => lineOf(topic, 0, 1, true)))
  const measure = async (wantedSeconds: number): Promise<Outcome> => {
    const [one, many] = lines.map(line => ({ line, cpuSeconds: 0, records: 0 }))
    const startedMs = performance.now()
    for (const side of [one!, many!, many!, one!]) {
      const threads = threadsOf(scene.pids)
      const before = threadSecondsOf(threads)
      side.records += (await flow([side.line], shape.perSecond, wantedSeconds / 4)).records
      side.cpuSeconds += threadSecondsOf(threads) - before
    }
    const [oneMicros, manyMicros] = [one!, many!].map(side => (side.cpuSeconds / side.records) * 1e6) as [
      number,
      number
    ]
    return {
      ...NO_WORK,
      seconds: (performance.now() - startedMs) / 1000,
      records: one!.records + many!.records,
      latency: null,
      extra: { oneMicros, manyMicros, manyByOne: manyMicros / oneMicros }
    }
  }
  return { measure, close: () => closeAll(cluster, lines, topics) }
}
