// The process of one member. It reports each call of its handler to its parent.
import { createRequire } from 'node:module'
import { pause } from '../../../clients/cluster/pause.ts'
import { CONSUMERS, type Membership } from './consumers.ts'
import type { Call } from './figures.ts'

export interface Task extends Membership {
  readonly api: keyof typeof CONSUMERS
  readonly entry: string
}

const HANDLER_MS = 10
const task: Task = JSON.parse(process.argv[2]!)
let nextHandlerMs = HANDLER_MS

async function handle(partition: number, offset: number): Promise<void> {
  const startMs = Date.now()
  const work = pause(nextHandlerMs)
  nextHandlerMs = HANDLER_MS
  await work
  const call: Call = { pid: process.pid, partition, offset, startMs, endMs: Date.now() }
  await new Promise(resolve => process.send!(call, resolve))
}

const started = CONSUMERS[task.api](createRequire(import.meta.url)(task.entry), task, handle)
process.on('message', (ms: number) => {
  nextHandlerMs = ms
})
process.once('disconnect', () => process.exit(1))
process.once('SIGTERM', async () => {
  const stop = await started
  await stop()
  process.exit(0)
})
