// queue(): the records of topics as jobs, for a loop or for a handler. The worker is loaded at the first use, so that
// the entry of the package stays small.

import type { OutgoingRecord } from '../operations/requests/writer.ts'
import type { JobWriter } from './adding/job-writer.ts'
import { recordOf, recordsOf } from './adding/new-job.ts'
import { brokerNowMs } from './broker-clocks.ts'
import type { Job, Queue } from './job.ts'
import { checkArguments, type QueueOptions, usageError } from './options.ts'
import type { Worker } from './worker.ts'

/** Reads topics as a member of a share group (KIP-932), from moldau or from Apache Kafka 4.2 or later. Connects when the
 *  loop or `run` begins, or a job is added. Throws ERR_USAGE for arguments that cannot be used.
 *
 *  @example for await (const job of queue('orders', { group: 'billing' })) await job.accept() */
export function queue(topics: string | readonly string[], options: QueueOptions): Queue {
  checkArguments(topics, options)
  const names = [...new Set([topics].flat())]
  let writer: Promise<JobWriter> | null = null
  let worker: Promise<Worker> | null = null
  let isUsed = false
  const load = (): Promise<Worker> => {
    worker ??= import('./worker.ts').then(({ Worker }) => new Worker(names, options))
    return worker
  }
  const use = (): Promise<Worker> => {
    if (isUsed)
      throw usageError('a queue can be used for only one loop or one run(); call queue() again for another worker')
    isUsed = true
    return load()
  }
  const write = async (records: readonly OutgoingRecord[]): Promise<void> => {
    writer ??= import('./adding/job-writer.ts').then(({ JobWriter }) => new JobWriter(options))
    await (await writer).add(records)
  }
  return {
    async *[Symbol.asyncIterator](): AsyncGenerator<Job, void, undefined> {
      yield* (await use()).jobs()
    },
    async run(handler) {
      if (typeof handler !== 'function') throw usageError('run() needs a function that handles one job')
      await (await use()).run(handler)
    },
    async add(value, jobOptions = {}) {
      await write([recordOf(value, jobOptions, names, brokerNowMs(options))])
    },
    async addAll(jobs) {
      await write(recordsOf(jobs, names, brokerNowMs(options)))
    },
    async close() {
      await (await load()).stop()
      await (await writer)?.close()
    }
  }
}
