// The checks of the exactly-once chain at the end of a soak. A consumer with read_committed must find each offset of the
// input once and in order, in the same partition of each output. No transaction may stay open.

import { pause } from '../../clients/cluster/pause.ts'
import type { LocalCluster } from '../../clients/launch/processes/cluster.ts'
import { committedBatchesOf } from '../../clients/simulate/models/committed-reader.ts'
import { fetch } from '../../protocol/messages/fetch.ts'
import { listTransactions } from '../../protocol/messages/list-transactions.ts'
import type { Offset } from '../../protocol/types.ts'
import type { Chain } from './chain.ts'
import { withNode } from './check.ts'

/** How long to wait for open transactions to end. It exceeds the programs' transaction timeout plus the interval at
 *  which the coordinator checks for timeouts. */
const END_LIMIT_MS = 60_000
const CATCH_UP_LIMIT_MS = 180_000

/** What was read from one partition of an output. */
export interface Output {
  readonly topic: string
  readonly partition: number
  /** The number of records in that partition of the input. */
  readonly inputs: number
  /** The delivered values. A value from a transaction that was aborted on purpose is NaN. */
  readonly values: number[]
  position: Offset
  highWatermark: Offset
}

export interface ChainVerdict {
  readonly line: string
  readonly wrong: readonly string[]
}

/** Lets the chain process the rest of its input, stops it, and checks the outputs. */
export async function finishChain(
  cluster: LocalCluster,
  chain: Chain,
  inputCounts: readonly number[]
): Promise<ChainVerdict> {
  const outputs = chain.outputs.flatMap(topic =>
    inputCounts.map((inputs, partition): Output => {
      return { topic, partition, inputs, values: [], position: 0, highWatermark: Number.POSITIVE_INFINITY }
    })
  )
  let open: string[] = []
  const readUntil = async (limitMs: number, isDone: (output: Output) => boolean): Promise<void> => {
    const untilMs = performance.now() + limitMs
    do {
      await pause(500)
      open = await openTransactions(cluster)
      for (const output of outputs) await readOn(cluster, output)
    } while (!outputs.every(isDone) && performance.now() < untilMs)
  }
  await readUntil(CATCH_UP_LIMIT_MS, ({ values, inputs }) => (values.at(-1) ?? -1) === inputs - 1)
  chain.stop()
  await readUntil(END_LIMIT_MS, ({ position, highWatermark }) => open.length === 0 && position >= highWatermark)
  return checkChain(outputs, open)
}

/** `open` describes the transactions that are not complete according to their coordinators. */
export function checkChain(outputs: readonly Output[], open: readonly string[]): ChainVerdict {
  const totals = { lost: 0, doubled: 0, stuck: open.length, reordered: 0, 'aborted but delivered': 0 }
  const wrong = open.map(each => `stuck: ${each}`)
  for (const { topic, partition, inputs, values, position, highWatermark } of outputs) {
    const reported = new Set<string>()
    const note = (kind: keyof typeof totals, what: string): void => {
      totals[kind]++
      if (!reported.has(kind)) wrong.push(`${kind}: ${topic}-${partition}, first at ${what}`)
      reported.add(kind)
    }
    const seen = new Set<number>()
    let previous = -1
    for (const [index, value] of values.entries()) {
      if (!(value >= 0 && value < inputs)) note('aborted but delivered', `record ${index}`)
      else if (seen.has(value)) note('doubled', `input ${value}`)
      else if (value < previous) note('reordered', `input ${value}`)
      seen.add(value)
      previous = value
    }
    for (let input = 0; input < inputs; input++) if (!seen.has(input)) note('lost', `input ${input} of ${inputs}`)
    if (position < highWatermark) note('stuck', `offset ${position}, below the high watermark ${highWatermark}`)
  }
  const records = outputs.reduce((sum, { values }) => sum + values.length, 0)
  const counts = Object.entries(totals).map(([kind, count]) => `${count} ${kind}`)
  return { line: `${records} records in the outputs: ${counts.join(', ')}`, wrong }
}

/** Reads up to the last stable offset. After an error, the high watermark counts as unknown. */
async function readOn(cluster: LocalCluster, output: Output): Promise<void> {
  const { topic, partition } = output
  const view = await cluster.view()
  const leaderId = view?.partitions.find(each => each.topic === topic && each.partition === partition)?.leaderId ?? -1
  output.highWatermark = Number.POSITIVE_INFINITY
  if (leaderId < 0) return
  await withNode(cluster, leaderId, async connection => {
    for (let fetchOffset = -1; fetchOffset < output.position;) {
      fetchOffset = output.position
      const topics = [{ topic, partitions: [{ partition, fetchOffset, partitionMaxBytes: 1 << 20 }] }]
      const request = { maxWaitMs: 0, minBytes: 0, isolationLevel: 1, sessionId: 0, sessionEpoch: -1, topics }
      const fetched = (await connection.send(fetch, 11, request)).responses[0]?.partitions[0]
      if (fetched?.errorCode !== 0) return
      output.highWatermark = fetched.highWatermark
      for (const { next, isDelivered, records } of committedBatchesOf(fetched)) {
        if (isDelivered) for (const { value } of records) output.values.push(Number(String(value)))
        output.position = next
      }
    }
  })
}

async function openTransactions(cluster: LocalCluster): Promise<string[]> {
  const request = { stateFilters: ['Ongoing', 'PrepareCommit', 'PrepareAbort'], producerIdFilters: [] }
  const open: string[] = []
  for (const { nodeId } of cluster.layout) {
    const listed = await withNode(cluster, nodeId, each => each.send(listTransactions, 0, request))
    if (listed.errorCode !== 0) open.push(`node ${nodeId} answers ListTransactions with error ${listed.errorCode}`)
    for (const each of listed.transactionStates) open.push(`${each.transactionalId} is ${each.transactionState}`)
  }
  return open
}
