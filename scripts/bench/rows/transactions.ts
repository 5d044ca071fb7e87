// Benchmark rows with transactions. One transaction counts as one request.

import { pause } from '../../../clients/cluster/pause.ts'
import { READ_COMMITTED } from '../../../protocol/constants.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { batchesOf, isControl, lastOffset } from '../../../protocol/records/batch.ts'
import type { Offset } from '../../../protocol/types.ts'
import { Pipe } from '../client/pipe.ts'
import { ask, ClusterAdmin, tearDown, untilDone } from '../client/preparation.ts'
import { batchOf } from '../client/request.ts'
import { RECORD_BYTES, succeeded, TransactionalProducer } from '../client/transactional-producer.ts'
import { Histogram } from '../histogram.ts'
import { type Goal, inBothDurabilities, type Outcome, type Row, type Scene, type Stage } from '../workload.ts'

interface CommitShape {
  readonly producers: number
  readonly partitions: number
  readonly recordsPerBatch: number
}

/** The pause between two input records in the read-process-write row. It is long enough for the previous transaction to
 *  complete, on either of the compared brokers. */
const INPUT_PAUSE_MS = 2

/** Runs all the given transactions concurrently, and repeats each one for `seconds`. */
async function repeat(
  transactions: readonly (() => Promise<unknown>)[],
  seconds: number,
  { pipes, recordsEach, pauseMs = 0 }: { pipes: readonly Pipe[]; recordsEach: number; pauseMs?: number }
): Promise<Outcome> {
  const wire = (): number => pipes.reduce((sum, each) => sum + each.sentBytes + each.receivedBytes, 0)
  const wireBefore = wire()
  const latency = new Histogram()
  const startedMs = performance.now()
  let requests = 0
  const loops = transactions.map(async run => {
    for (let beganMs = startedMs; beganMs < startedMs + seconds * 1000; beganMs = performance.now()) {
      await run()
      latency.record(performance.now() - beganMs)
      requests++
      if (pauseMs > 0) await pause(pauseMs)
    }
  })
  await Promise.all(loops)
  const records = requests * recordsEach
  const took = (performance.now() - startedMs) / 1000
  return { seconds: took, requests, records, bytes: records * RECORD_BYTES, wireBytes: wire() - wireBefore, latency }
}

async function setUpCommits(scene: Scene, { producers, partitions, recordsPerBatch }: CommitShape): Promise<Stage> {
  const cluster = await ClusterAdmin.open(scene.bootstrap)
  const { name } = await cluster.createTopic(partitions, scene.configs)
  const all: TransactionalProducer[] = []
  for (let i = 0; i < producers; i++)
    all.push(await TransactionalProducer.open(cluster, `${name}-${i}`, recordsPerBatch))
  const pipes = all.map(each => each.pipe)
  const transactions = all.map(producer => async () => {
    await producer.write(name, partitions)
    await producer.commit()
  })
  return {
    measure: seconds => repeat(transactions, seconds, { pipes, recordsEach: partitions * recordsPerBatch }),
    close: () => tearDown(cluster, pipes, [name])
  }
}

/** Returns a function that waits for the next committed record of partition 0, and resolves with the next offset. */
function readerOf(pipe: Pipe, topic: string): () => Promise<Offset> {
  let fetchOffset = 0
  return async () => {
    for (let hasRecord = false; !hasRecord;) {
      const topics = [{ topic, partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 1 << 20 }] }]
      const request = { maxWaitMs: 500, minBytes: 1, isolationLevel: READ_COMMITTED, topics }
      const result = (await ask(pipe, fetch, 12, request)).responses[0]?.partitions[0]
      if (!succeeded(result?.errorCode) || !result?.records) continue
      for (const at of batchesOf(result.records)) {
        hasRecord ||= !isControl(result.records, at)
        fetchOffset = lastOffset(result.records, at) + 1
      }
    }
    return fetchOffset
  }
}

/** The latency is the time from sending an input record until a consumer with read_committed receives the corresponding
 *  output record. */
async function setUpChain(scene: Scene): Promise<Stage> {
  const cluster = await ClusterAdmin.open(scene.bootstrap)
  const { name: input } = await cluster.createTopic(1, scene.configs)
  const { name: output } = await cluster.createTopic(1, scene.configs)
  await cluster.coordinator(input)
  const producer = await TransactionalProducer.open(cluster, input, 1)
  const inputPipe = await Pipe.open(scene.bootstrap)
  const outputPipe = await Pipe.open(scene.bootstrap)
  const nextInput = readerOf(inputPipe, input)
  const nextOutput = readerOf(outputPipe, output)
  const partitionData = [{ index: 0, records: batchOf({ recordBytes: RECORD_BYTES, recordsPerBatch: 1 }) }]
  const request = { acks: -1, timeoutMs: 30_000, topicData: [{ name: input, partitionData }] }
  const send = async () =>
    succeeded((await ask(cluster.pipe, produce, 9, request)).responses[0]?.partitionResponses[0]?.errorCode)
  const transform = async (): Promise<void> => {
    const offset = await nextInput()
    await producer.write(output, 1)
    await producer.commitOffset(input, input, offset)
    await producer.commit()
  }
  const pipes = [producer.pipe, inputPipe, outputPipe]
  const once = () => Promise.all([nextOutput(), transform(), untilDone('Produce', send)])
  return {
    measure: seconds => repeat([once], seconds, { pipes, recordsEach: 1, pauseMs: INPUT_PAUSE_MS }),
    close: () => tearDown(cluster, pipes, [input, output])
  }
}

const SHOWN = [
  { name: 'requestsPerSecond', unit: '/s' },
  { name: 'p50Ms', unit: 'ms p50' },
  { name: 'cpuMicrosPerRequest', unit: 'us' }
]

function rowsOf(name: string, what: string, goal: Omit<Goal, 'label'>, more: Partial<Row>): Row[] {
  return inBothDurabilities({ name, group: 'transactions', unit: 'requests', what, shows: SHOWN, ...more }, goal)
}

const AT_MOST = { cpu: 0.5, p50: 0.5 }
const commitRows = (name: string, what: string, shape: CommitShape): Row[] =>
  rowsOf(name, what, { atLeast: { rate: 2 }, atMost: AT_MOST }, { setUp: scene => setUpCommits(scene, shape) })

export const TRANSACTIONS: readonly Row[] = [
  ...commitRows('txn-16', 'commits of one record, 16 producers', { producers: 16, partitions: 1, recordsPerBatch: 1 }),
  ...commitRows('txn-1', 'commits of one record, one producer', { producers: 1, partitions: 1, recordsPerBatch: 1 }),
  ...commitRows('txn-10p', 'commits of 100 records over 10 partitions', {
    producers: 1,
    partitions: 10,
    recordsPerBatch: 10
  }),
  ...rowsOf(
    'txn-chain',
    'read-process-write, end to end',
    { atMost: AT_MOST },
    {
      setUp: setUpChain,
      shows: SHOWN.slice(1),
      ratios: { rate: 'p50Ms', cpu: 'cpuMicrosPerRequest' }
    }
  )
]
