// queue(): the records of topics as jobs, for a loop or for a handler. The worker is loaded at the first use, so that
// an application that only adds jobs does not pay for it.

import { type Mark, markerOfCaller } from '../cluster/awaiters.ts'
import { JobWriter } from './adding/job-writer.ts'
import { recordOf, recordsOf } from './adding/new-job.ts'
import { brokerNowMs } from './broker-clocks.ts'
import type { Job, Queue } from './job.ts'
import { checkArguments, type QueueOptions, usageError, workerOptionsOf } from './options.ts'
import type { Worker } from './worker.ts'

/** Reads topics as a member of a share group (KIP-932), from moldau or from Apache Kafka 4.2 or later. Connects when the
 *  loop or `run` begins, or a job is added. Throws ERR_USAGE for arguments that cannot be used.
 *
 *  @example for await (const job of queue('orders', { group: 'billing' })) await job.accept() */
export function queue(topics: string | readonly string[], options: QueueOptions = {}): Queue {
  checkArguments(topics, options)
  const names = [...new Set([topics].flat())]
  const writer = new JobWriter(options)
  const now = (): number => brokerNowMs(options)
  let worker: Promise<Worker> | null = null
  let isUsed = false
  const load = (): Promise<Worker> => {
    const complete = workerOptionsOf(options)
    worker ??= import('./worker.ts').then(({ Worker }) => new Worker(names, complete))
    return worker
  }
  const use = (): Promise<Worker> => {
    if (isUsed)
      throw usageError('a queue can be used for only one loop or one run(); call queue() again for another worker')
    const loaded = load()
    isUsed = true
    return loaded
  }
  async function* jobsOf(loop: Mark): AsyncGenerator<Job, void, undefined> {
    yield* (await use()).jobs(loop)
  }
  return {
    [Symbol.asyncIterator]() {
      return jobsOf(markerOfCaller())
    },
    async run(handler) {
      if (typeof handler !== 'function') throw usageError('run() needs a function that handles one job')
      await (await use()).run(handler)
    },
    async add(value, jobOptions = {}) {
      return (await writer.add([recordOf(value, jobOptions, names, now)]))[0]!
    },
    async addAll(jobs) {
      return await writer.add(recordsOf(jobs, names, now))
    },
    async close() {
      if (options.group !== undefined) await (await load()).close()
      await writer.close()
    }
  }
}
