// The program of the thread of check-thread.ts. It answers the jobs in their order. A bug ends the thread.
import { parentPort } from 'node:worker_threads'
import { systemClock } from '../../../runtime/clock.ts'
import { type Job, Jobs } from './jobs.ts'

const jobs = new Jobs(systemClock)
let last: Promise<void> = Promise.resolve()

parentPort?.on('message', (job: Job) => {
  last = last.then(async () => parentPort?.postMessage(await jobs.run(job)))
})
