// The process of one subject's client in one row. It does one step for each message of its parent, and exits at any error.
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { openMoldau } from './moldau.ts'
import { openNats } from './nats.ts'
import { openPgBoss } from './pg-boss.ts'
import { openRedis } from './redis.ts'
import type { Task } from './store.ts'
import { type Figures, workloadOf } from './workloads.ts'

export interface Order {
  readonly step: 'warm-up' | 'round' | 'end'
  /** Of a round. */
  readonly seconds: number
  readonly warmSeconds: number
}

const OPENERS = { moldau: openMoldau, nats: openNats, redis: openRedis, 'pg-boss': openPgBoss }

const task: Task = JSON.parse(process.argv[2]!)
const opened = OPENERS[task.product](task, createRequire(join(task.packages, 'package.json')))
const prepared = opened.then(store => workloadOf(store, task.row))

async function perform({ step, seconds, warmSeconds }: Order): Promise<Figures> {
  const workload = await prepared
  if (step === 'round') return await workload.round(seconds)
  if (step === 'warm-up') {
    const endMs = performance.now() + 1000 * warmSeconds
    while (performance.now() < endMs) await (workload.warmUp?.() ?? workload.round(seconds))
  } else {
    await workload.check?.()
    // The reader of a latency row is still running, and has left little behind.
    if (task.row.kind !== 'latency') await (await opened).remove?.()
  }
  return {}
}

process.once('disconnect', () => process.exit(1))
process.on('message', async (order: Order) => process.send!(await perform(order)))
