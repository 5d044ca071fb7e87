// The topic and the group of one row. A round writes a backlog, and measures a new worker from its first job to its last.
import { readFileSync } from 'node:fs'
import stock, { type Message } from 'kafkajs'
import { pause } from '../../../clients/cluster/pause.ts'
import { Latch } from '../../../clients/cluster/waiting.ts'
import { Kafka } from '../../../clients/kafkajs/index.ts'
import { queue } from '../../../clients/queue/index.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { Meter } from '../node-clients/meter.ts'
import type { Nodes } from '../workload.ts'
import { CONCURRENCY, FAILING, HOUR_MS, ordinaryJob, type Row } from './rows.ts'

const JOBS_PER_SEND = 100
const IDLE_GAP_MS_MAX = 100

export interface Round {
  readonly perSecond: number
  readonly brokerCpuMicros: number
  /** All bytes that the worker has received, divided by the size of the jobs in the log. */
  readonly sentPerByte: number
  /** From `add()` to the handler. */
  readonly p50Ms: number
}

/** Includes a few kilobytes per round that do not come from sockets. */
const bytesRead = (): number => Number(/rchar: (\d+)/.exec(readFileSync('/proc/self/io', 'latin1'))![1])

function logBytesPerJob(): number {
  const records = Array.from({ length: JOBS_PER_SEND }, ordinaryJob).map(({ key, value }) => {
    return { timestamp: 0, key: Buffer.from(key!), value: Buffer.from(value!) }
  })
  return buildBatch({ records }).length / JOBS_PER_SEND
}

export class Run {
  readonly rounds: Round[] = []
  readonly row: Row
  readonly #nodes: Nodes
  /** Also the id of the group. */
  readonly #topic: string
  readonly #config: stock.KafkaConfig & { brokers: string[] }

  constructor(nodes: Nodes, row: Row) {
    this.row = row
    this.#nodes = nodes
    this.#topic = row.name
    this.#config = {
      brokers: nodes.places.map(({ host, port }) => `${host}:${port}`),
      logLevel: stock.logLevel.NOTHING
    }
  }

  async prepare(): Promise<void> {
    const admin = new Kafka(this.#config).admin()
    const replicas = (await admin.describeCluster()).brokers.map(each => each.nodeId).sort((a, b) => a - b)
    const replicaAssignment = replicas
      .slice(0, this.row.idleLeaders ?? 1)
      .map((leader, partition) => ({ partition, replicas: [leader, ...replicas.filter(each => each !== leader)] }))
    await admin.createTopics({
      topics: [{ topic: this.#topic, replicaAssignment }],
      waitForLeaders: false
    })
    await admin.disconnect()
    if (this.row.unfinished === undefined) return
    const { count, run, job } = this.row.unfinished
    await this.#write(count + count / run, index => (index % (run + 1) < run ? job() : ordinaryJob()))
    await this.#work(count / run)
  }

  async round(): Promise<Round> {
    if (this.row.idleLeaders !== undefined) return await this.#trickle()
    await this.#write(this.row.jobsPerRound, ordinaryJob)
    return await this.#work(this.row.jobsPerRound)
  }

  async #write(count: number, jobAt: (index: number) => Message): Promise<void> {
    const producer = new Kafka(this.#config).producer({ idempotent: true })
    await producer.connect()
    for (let sent = 0; sent < count; sent += JOBS_PER_SEND) {
      const messages = Array.from({ length: Math.min(JOBS_PER_SEND, count - sent) }, (_, index) => jobAt(sent + index))
      await producer.send({ topic: this.#topic, messages })
    }
    await producer.disconnect()
  }

  async #work(jobs: number): Promise<Round> {
    const { reader, handlerMs } = this.row
    const meter = new Meter(this.#nodes.pids())
    const finished = new Latch()
    let stop: (() => void) | undefined
    const handle = async (): Promise<void> => {
      stop ??= meter.start()
      if (handlerMs > 0) await pause(handlerMs)
      if (++meter.records !== jobs) return
      stop()
      finished.open()
    }
    const readBefore = bytesRead()
    await (reader === 'consumer' ? this.#consume(handle, finished) : this.#runQueue(handle, finished))
    const received = bytesRead() - readBefore
    return { ...meter.round(), sentPerByte: received / jobs / logBytesPerJob(), p50Ms: Number.NaN }
  }

  async #trickle(): Promise<Round> {
    const jobs = queue(this.#topic, { group: this.#topic, bootstrap: this.#config.brokers })
    const meter = new Meter(this.#nodes.pids())
    let handled = new Latch()
    const running = jobs.run(() => handled.open())
    const msOfJob = async (): Promise<number> => {
      handled = new Latch()
      const startMs = performance.now()
      const added = jobs.add('job', { key: ordinaryJob().key })
      const [ms] = await Promise.all([handled.opened.then(() => performance.now() - startMs), added])
      return ms
    }
    // The first job waits until the worker has joined its group.
    await msOfJob()
    const stop = meter.start()
    for (; meter.records < this.row.jobsPerRound; meter.records++) {
      // Random, so that the jobs are not in step with any timer of the worker.
      await pause(Math.random() * IDLE_GAP_MS_MAX)
      meter.sends.record(await msOfJob())
    }
    stop()
    await Promise.all([jobs.close(), running])
    return { ...meter.round(), sentPerByte: Number.NaN, p50Ms: meter.sends.at(0.5) }
  }

  async #consume(eachMessage: () => Promise<void>, finished: Latch): Promise<void> {
    const consumer = new stock.Kafka(this.#config).consumer({ groupId: this.#topic, maxWaitTimeInMs: 100 })
    await consumer.subscribe({ topic: this.#topic, fromBeginning: true })
    await consumer.run({ eachMessage })
    await finished.opened
    await consumer.disconnect()
  }

  async #runQueue(handle: () => Promise<void>, finished: Latch): Promise<void> {
    const isOrdered = this.row.reader === 'ordered'
    const options = { group: this.#topic, bootstrap: this.#config.brokers, concurrency: CONCURRENCY }
    const worker = queue(this.#topic, isOrdered ? { ...options, order: 'key' } : options)
    const latest = new Map<string, number>()
    let unordered = 0
    void finished.opened.then(() => worker.close())
    await worker.run(async job => {
      if (job.text === FAILING) return await job.release({ delayMs: HOUR_MS })
      await handle()
      if (job.offset < (latest.get(String(job.key)) ?? 0)) unordered++
      latest.set(String(job.key), job.offset)
    })
    if (isOrdered && unordered > 0) throw new Error(`${unordered} jobs were handled out of order`)
  }
}
