// Measures the latency of a producer with a fixed rate in three phases: alone, beside a greedy producer that has a
// quota, and beside a greedy producer without a quota.
import { once } from 'node:events'
import { join } from 'node:path'
import { Worker } from 'node:worker_threads'
import { alterClientQuotas } from '../../../protocol/messages/alter-client-quotas.ts'
import { Pipe } from '../client/pipe.ts'
import { ask, ClusterAdmin } from '../client/preparation.ts'
import { batchOf, produceFrame } from '../client/request.ts'
import type { Outcome, Scene, Stage } from '../workload.ts'
import type { GreedyOrder } from './greedy-producer.ts'
import { in64k, setUpProduce, untilAccepted } from './produce.ts'

const STEADY = { ...in64k, recordsPerBatch: 1, connections: 1, depth: 1, perSecond: 1000 }
const QUOTA_BYTES = 200_000

export async function setUpGreedy(scene: Scene): Promise<Stage> {
  const steady = await setUpProduce(scene, STEADY)
  const cluster = await ClusterAdmin.open(scene.bootstrap)
  const topic = await cluster.createTopic(1, scene.configs)
  const address = topic.leaders[0]!
  const frameOf = (clientId: string): Buffer => produceFrame(topic.name, [0], -1, batchOf(STEADY), clientId)
  const probe = await Pipe.open(address)
  await untilAccepted(probe, frameOf('unlimited'))
  probe.close()
  let round = 0
  const measure = async (seconds: number): Promise<Outcome> => {
    // Use a new client id in each round, so that every round starts with an unused quota and includes the initial
    // burst.
    const limitedId = `limited-${round++}`
    await setQuota(cluster.pipe, limitedId)
    const alone = await steady.measure(seconds)
    const limited = await beside(steady, seconds, address, frameOf(limitedId))
    const unlimited = await beside(steady, seconds, address, frameOf('unlimited'))
    const extra = {
      ...latenciesOf('alone', alone),
      ...latenciesOf('noQuota', unlimited),
      ...latenciesOf('quota', limited),
      noQuotaGreedyPerSecond: unlimited.greedyPerSecond,
      quotaGreedyPerSecond: limited.greedyPerSecond
    }
    // The broker's CPU time covers all phases and both producers, so a cost per request would mean nothing.
    const uncounted = { requests: Number.NaN, records: Number.NaN, bytes: Number.NaN, wireBytes: Number.NaN }
    return {
      ...uncounted,
      seconds: alone.seconds + limited.seconds + unlimited.seconds,
      latency: limited.latency,
      extra
    }
  }
  const close = async (): Promise<void> => {
    await steady.close()
    await cluster.deleteTopics([topic.name])
    cluster.close()
  }
  return { measure, close }
}

async function setQuota(admin: Pipe, clientId: string): Promise<void> {
  const entity = [{ entityType: 'client-id', entityName: clientId }]
  const ops = [{ key: 'producer_byte_rate', value: QUOTA_BYTES, remove: false }]
  const { entries } = await ask(admin, alterClientQuotas, 1, { entries: [{ entity, ops }] })
  if (entries[0]?.errorCode !== 0) throw new Error(`the quota was not set: error ${entries[0]?.errorCode}`)
}

/** Measures the steady producer while a greedy one sends `frame` again and again. */
async function beside(
  steady: Stage,
  seconds: number,
  address: string,
  frame: Buffer
): Promise<Outcome & { greedyPerSecond: number }> {
  const workerData: GreedyOrder = { address, frame, accepted: new Int32Array(new SharedArrayBuffer(4)) }
  const worker = new Worker(join(import.meta.dirname, 'greedy-producer.js'), { workerData })
  await once(worker, 'message')
  const outcome = await steady.measure(seconds)
  const greedyPerSecond = Atomics.load(workerData.accepted, 0) / outcome.seconds
  await worker.terminate()
  return { ...outcome, greedyPerSecond }
}

function latenciesOf(phase: string, { latency }: Outcome): Record<string, number> {
  return { [`${phase}P50Ms`]: latency?.at(0.5) ?? Number.NaN, [`${phase}P99Ms`]: latency?.at(0.99) ?? Number.NaN }
}
