// Benchmark rows with share groups. Workers take records from a prefilled topic, and accept all of them. Near the end
// of the topic, they start again as a new group. The workers send no heartbeats, because partition leaders do not check
// the membership.
import { alterShareGroupOffsets } from '../../../protocol/messages/alter-share-group-offsets.ts'
import { shareAcknowledge } from '../../../protocol/messages/share-acknowledge.ts'
import { shareFetch } from '../../../protocol/messages/share-fetch.ts'
import type { Offset, Uuid } from '../../../protocol/types.ts'
import { Pipe } from '../client/pipe.ts'
import { ask, ClusterAdmin, tearDown, untilDone } from '../client/preparation.ts'
import { batchOf } from '../client/request.ts'
import { Histogram } from '../histogram.ts'
import { inBothDurabilities, type Outcome, type Row, type Scene, type Stage } from '../workload.ts'
import { fill } from './fetch.ts'

interface QueueShape {
  readonly workers: number
  readonly partitions: number
  readonly recordsPerBatch: number
  readonly maxRecords: number
  /** If true, ShareAcknowledge is used and timed. Otherwise the next ShareFetch contains the acknowledgements. */
  readonly acknowledgesSeparately?: boolean
}

/** One group's pass through one partition. */
interface Pass {
  readonly groupId: string
  readonly topicId: Uuid
  readonly partitionIndex: number
  readonly endOffset: Offset
  readonly endMs: number
  readonly maxBytes: number
}

interface Tally {
  requests: number
  records: number
  readonly latency: Histogram
}

const RECORD_BYTES = 100
const BATCHES = 20_000
export const ACCEPT_ALL = [1]

export function check(...errorCodes: (number | undefined)[]): void {
  if (errorCodes.some(Boolean)) throw new Error(`a request of a worker failed with the error codes ${errorCodes}`)
}

async function work(pipe: Pipe, memberId: string, pass: Pass, shape: QueueShape, tally: Tally): Promise<void> {
  const { groupId, topicId, partitionIndex, maxBytes } = pass
  const limits = { maxWaitMs: 500, minBytes: 1, maxBytes, maxRecords: shape.maxRecords, batchSize: shape.maxRecords }
  let acquired: { firstOffset: Offset; lastOffset: Offset }[] = []
  const requestOf = (shareSessionEpoch: number) => {
    const acknowledgementBatches = acquired.map(({ firstOffset, lastOffset }) => ({
      firstOffset,
      lastOffset,
      acknowledgeTypes: ACCEPT_ALL
    }))
    for (const each of acquired.splice(0)) tally.records += each.lastOffset - each.firstOffset + 1
    tally.requests++
    return {
      groupId,
      memberId,
      shareSessionEpoch,
      topics: [{ topicId, partitions: [{ partitionIndex, acknowledgementBatches }] }]
    }
  }
  const acknowledge = async (epoch: number): Promise<void> => {
    const response = await ask(pipe, shareAcknowledge, 1, requestOf(epoch))
    check(response.errorCode, response.responses[0]?.partitions[0]?.errorCode)
  }
  let epoch = 0
  let offset = 0
  do {
    let beganMs = performance.now()
    const response = await ask(pipe, shareFetch, 1, Object.assign(requestOf(epoch++), limits))
    const result = response.responses[0]?.partitions[0]
    check(response.errorCode, result?.errorCode, result?.acknowledgeErrorCode)
    acquired = result?.acquiredRecords ?? []
    offset = acquired.at(-1)?.lastOffset ?? offset
    if (shape.acknowledgesSeparately && acquired.length > 0) {
      beganMs = performance.now()
      await acknowledge(epoch++)
    }
    tally.latency.record(performance.now() - beganMs)
  } while (offset < pass.endOffset && performance.now() < pass.endMs)
  await acknowledge(-1)
}

/** Creates a share group that starts at offset 0. Returns the id of the topic. */
export async function createGroup(
  cluster: ClusterAdmin,
  groupId: string,
  topicName: string,
  count: number
): Promise<Uuid> {
  await cluster.coordinator(groupId)
  const partitions = Array.from({ length: count }, (_, partitionIndex) => ({ partitionIndex, startOffset: 0 }))
  return await untilDone(`offsets of ${groupId}`, async () => {
    const { responses } = await ask(cluster.pipe, alterShareGroupOffsets, 0, {
      groupId,
      topics: [{ topicName, partitions }]
    })
    return responses[0]?.partitions.every(each => each.errorCode === 0) ? responses[0].topicId : null
  })
}

async function setUpQueue(scene: Scene, shape: QueueShape): Promise<Stage> {
  const { workers, partitions, recordsPerBatch } = shape
  const cluster = await ClusterAdmin.open(scene.bootstrap)
  const { name: topic } = await cluster.createTopic(partitions, scene.configs)
  const batch = batchOf({ recordBytes: RECORD_BYTES, recordsPerBatch })
  const batches = BATCHES / partitions
  for (let partition = 0; partition < partitions; partition++) {
    await fill(cluster.pipe, { topic, partition, batch, recordsPerBatch, bytes: batches * batch.length })
  }
  // The first group makes the broker create its internal topics.
  await createGroup(cluster, topic, topic, partitions)
  const pipes = await Promise.all(Array.from({ length: workers }, () => Pipe.open(scene.bootstrap)))
  const wire = (): number => pipes.reduce((sum, each) => sum + each.sentBytes + each.receivedBytes, 0)
  // Stop before the last records, so that no worker has to wait at the end of a partition.
  const endOffset = batches * recordsPerBatch - 2 * workers * shape.maxRecords
  // Ask for exactly the size of the wanted records, so that no broker reads more of the log than it delivers.
  const maxBytes = (shape.maxRecords / recordsPerBatch) * batch.length
  let groups = 0
  const measure = async (seconds: number): Promise<Outcome> => {
    const tally: Tally = { requests: 0, records: 0, latency: new Histogram() }
    const wireBefore = wire()
    let workedMs = 0
    while (workedMs < seconds * 1000) {
      const groupId = `${topic}-${groups++}`
      const topicId = await createGroup(cluster, groupId, topic, partitions)
      const beganMs = performance.now()
      const pass = { groupId, topicId, endOffset, maxBytes, endMs: beganMs + seconds * 1000 - workedMs }
      await Promise.all(
        pipes.map((pipe, index) =>
          work(pipe, `worker-${index}`, { ...pass, partitionIndex: index % partitions }, shape, tally)
        )
      )
      workedMs += performance.now() - beganMs
    }
    return { ...tally, seconds: workedMs / 1000, bytes: tally.records * RECORD_BYTES, wireBytes: wire() - wireBefore }
  }
  return { measure, close: () => tearDown(cluster, pipes, [topic]) }
}

const GOAL = { atLeast: { rate: 1.5 }, atMost: { cpu: 0.5 } }
const SHOWN = [
  { name: 'recordsPerSecond', unit: 'records/s' },
  { name: 'p50Ms', unit: 'ms p50' },
  { name: 'p99Ms', unit: 'p99' },
  { name: 'cpuMicrosPerRequest', unit: 'us' }
]
const BATCHED = { recordsPerBatch: 100, maxRecords: 500 }
const SINGLE = { partitions: 1, recordsPerBatch: 1, maxRecords: 1 }

function queueRows(name: string, what: string, shape: QueueShape): Row[] {
  return inBothDurabilities(
    { name, what, group: 'queues', unit: 'records', shows: SHOWN, setUp: scene => setUpQueue(scene, shape) },
    GOAL
  )
}

export const QUEUES: readonly Row[] = [
  ...queueRows('queue-1', 'queue, one worker, 500 records at a time', { ...BATCHED, workers: 1, partitions: 1 }),
  ...queueRows('queue-16', 'queue, 16 workers on 4 partitions, 500 records at a time', {
    ...BATCHED,
    workers: 16,
    partitions: 4
  }),
  ...queueRows('queue-16-single', 'queue, 16 workers on one partition, one record at a time', {
    ...SINGLE,
    workers: 16
  }),
  ...queueRows('queue-ack', 'queue, one worker, latency of the acknowledgement of one record', {
    ...SINGLE,
    workers: 1,
    acknowledgesSeparately: true
  })
]
