// A benchmark row for the latency of a producer while a consumer reads old records of many partitions.
import { encodeRequest } from '../../../protocol/frame.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { type Lane, LanePool, paced } from '../client/pace.ts'
import { Pipe } from '../client/pipe.ts'
import { ClusterAdmin } from '../client/preparation.ts'
import { batchOf, produceFrame } from '../client/request.ts'
import type { Outcome, Scene, Stage } from '../workload.ts'
import { FETCH_VERSION, fill, recordBytesOf } from './fetch.ts'
import { in64k, ProduceLane, single } from './produce.ts'

const MIB = 1 << 20
/** The Java client and librdkafka ask for up to 50 MiB in a fetch, and for 1 MiB of each partition. */
const PARTITIONS = 32
const PARTITION_BYTES = 8 * MIB
/** That makes 200 MB/s, which is about what one Node.js process consumes. */
const FETCHES_PER_SECOND = 6
const WRITES_PER_SECOND = 500
const KEEP_BYTES = 512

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

  const check: Lane['check'] = (head, size, tally) => {
    if (size < Math.max(MIB / 2, recordBytesOf(head)) * indexes.length)
      throw new Error(`a fetch gave only ${size} bytes`)
    tally.bytes += size
  }
  const turn = { next: 0 }
  const reads = new LanePool(() => ({ pipe: consumer, next: () => [fetchFrame], check }))
  const writes = new LanePool(() => new ProduceLane(producer, produceFrames, single, turn))

  const measure = async (seconds: number): Promise<Outcome> => {
    const [{ bytes, wireBytes }, written] = await Promise.all([
      paced([reads], FETCHES_PER_SECOND, seconds),
      paced([writes], WRITES_PER_SECOND, seconds)
    ])
    return { ...written, bytes, wireBytes }
  }
  const close = async (): Promise<void> => {
    for (const pipe of [producer, consumer]) pipe.close()
    await cluster.deleteTopics([topic])
    cluster.close()
  }
  return { measure, close }
}
