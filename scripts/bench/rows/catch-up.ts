// A benchmark row for the latency of a producer while a consumer reads old records of many partitions.
import { setTimeout as pause } from 'node:timers/promises'
import { encodeRequest } from '../../../protocol/frame.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { Pipe } from '../client/pipe.ts'
import { ClusterAdmin } from '../client/preparation.ts'
import { batchOf, produceFrame } from '../client/request.ts'
import { Histogram } from '../histogram.ts'
import type { Outcome, Scene, Stage } from '../workload.ts'
import { FETCH_VERSION, fill, recordBytesOf } from './fetch.ts'
import { checkProduced, in64k, single } from './produce.ts'

const MIB = 1 << 20
/** The Java client and librdkafka ask for up to 50 MiB in a fetch, and for 1 MiB of each partition. */
const PARTITIONS = 32
const PARTITION_BYTES = 8 * MIB
/** That makes 200 MB/s, which is about what one Node.js process consumes. */
const FETCH_EVERY_MS = 160
const PRODUCE_EVERY_MS = 2
const KEEP_BYTES = 512

function exchange(pipe: Pipe, frame: Buffer): Promise<{ head: Buffer; size: number }> {
  return new Promise(resolve => pipe.send([frame], (head, size) => resolve({ head: Buffer.from(head), size })))
}

/** Starts a request at each interval, whether or not the earlier ones have ended. */
async function every(
  intervalMs: number,
  seconds: number,
  request: (index: number, dueMs: number) => Promise<void>
): Promise<void> {
  const startedMs = performance.now()
  const requests: Promise<void>[] = []
  while (requests.length * intervalMs < seconds * 1000) {
    // A timer can fire a millisecond early.
    const dueMs = Math.min(performance.now(), startedMs + requests.length * intervalMs)
    requests.push(request(requests.length, dueMs))
    const waitMs = startedMs + requests.length * intervalMs - performance.now()
    if (waitMs > 0) await pause(waitMs)
  }
  await Promise.all(requests)
}

/** The producer appends to all partitions in turn, so moldau remembers none of its checks. */
export async function setUpCatchUp(scene: Scene): Promise<Stage> {
  const cluster = await ClusterAdmin.open(scene.bootstrap)
  const { name: topic, leaders } = await cluster.createTopic(PARTITIONS, scene.configs)
  const [producer, consumer] = await Promise.all([Pipe.open(leaders[0]!), Pipe.open(leaders[0]!, KEEP_BYTES)])
  const indexes = [...leaders.keys()].filter(index => leaders[index] === leaders[0])
  const filling = { topic, batch: batchOf(in64k), recordsPerBatch: in64k.recordsPerBatch, bytes: PARTITION_BYTES }
  for (const partition of indexes) await fill(producer, { ...filling, partition })
  const partitions = indexes.map(partition => ({ partition, fetchOffset: 0, partitionMaxBytes: MIB }))
  const fetchFrame = Buffer.concat(encodeRequest(fetch, FETCH_VERSION, 0, 'bench', { topics: [{ topic, partitions }] }))
  const produceFrames = indexes.map(partition => produceFrame(topic, [partition], -1, batchOf(single)))

  const measure = async (seconds: number): Promise<Outcome> => {
    const latency = new Histogram()
    const startedMs = performance.now()
    let bytes = 0
    const read = async (): Promise<void> => {
      const { head, size } = await exchange(consumer, fetchFrame)
      if (size < Math.max(MIB / 2, recordBytesOf(head)) * indexes.length)
        throw new Error(`a fetch gave only ${size} bytes`)
      bytes += size
    }
    const write = async (index: number, dueMs: number): Promise<void> => {
      checkProduced((await exchange(producer, produceFrames[index % produceFrames.length]!)).head)
      latency.record(performance.now() - dueMs)
    }
    await Promise.all([every(FETCH_EVERY_MS, seconds, read), every(PRODUCE_EVERY_MS, seconds, write)])
    const counts = { requests: latency.count, records: latency.count, bytes, wireBytes: bytes }
    return { ...counts, seconds: (performance.now() - startedMs) / 1000, latency }
  }
  const close = async (): Promise<void> => {
    for (const pipe of [producer, consumer]) pipe.close()
    await cluster.deleteTopics([topic])
    cluster.close()
  }
  return { measure, close }
}
