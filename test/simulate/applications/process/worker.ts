// The `queue()` of a process: it adds jobs, and runs them in a handler or a loop.

import { ignore } from '../../../../clients/cluster/waiting.ts'
import type * as Queues from '../../../../clients/queue/index.ts'
import { BROKER_PORT } from '../../../../clients/simulate/world/layout.ts'
import type { Jobs } from '../checks/jobs.ts'
import { JOBS, type Options, type Working } from '../plan/plan.ts'
import { numberOr } from '../plan/times.ts'
import type { Instance } from './instance.ts'
import { optionsOf } from './option-values.ts'
import { nameOf, padded } from './values.ts'

/** The manual's defaults. */
const WRITE_MS = 60_000
const REQUEST_MS = 10_000
const STOP_MS = 10_000
const SOON_MS = 5000

export class Worker {
  readonly queue: Queues.Queue
  readonly #instance: Instance
  readonly #part: Working
  readonly #jobs: Jobs
  #count = 0
  #addedMs = 0
  #runningCount = 0
  #ranMs = 0
  #isConnected = false
  readonly #openCalls = new Set<{ readonly startedMs: number }>()
  #working: Promise<void> = Promise.resolve()

  constructor(instance: Instance, part: Working) {
    const { machine, site, supervisor, stopping } = instance
    this.#instance = instance
    this.#part = part
    this.#jobs = supervisor.jobs!
    const own = {
      group: supervisor.name,
      bootstrap: site.world.nodes.map(({ host }) => `${host}:${BROKER_PORT}`),
      onWarning: ({ message }: Error) => {
        machine.log({ message })
        if (!machine.isDead) this.#jobs.warned(message)
      }
    }
    const given = part.options?.signal ? { ...part.options, signal: stopping.signal } : part.options
    this.queue = (machine.load('moldau/queue') as typeof Queues).queue(JOBS, optionsOf(instance, 'worker', given, own))
    // The worker and the writer have their own connections.
    machine.clientCount += 2
  }

  start(): void {
    const instance = this.#instance
    const { machine, site } = instance
    const work = () => (this.#part.hasLoop ? this.#loop() : this.queue.run(job => this.#run(job)))
    // Workers that start at the same moment can fail to change the group's settings.
    const expectation = { progressMs: () => site.nowMs, mayFail: () => !instance.supervisor.hasOneProcess }
    this.#working = machine.call('queue.run', expectation, work).catch(() => instance.exit('its worker has failed'))
    if (this.#part.addsEveryMs !== undefined) void this.#keepAdding(this.#part.addsEveryMs)
  }

  async #keepAdding(everyMs: number): Promise<void> {
    const instance = this.#instance
    while (!instance.isStopping && !instance.site.isEnding) {
      await this.add(1)
      await instance.machine.wait(everyMs)
    }
  }

  async add(count: number, given: Options = {}): Promise<void> {
    const { machine, site } = this.#instance
    const { at, delayMs, ...options } = given
    const time = at ? { at: machine.host.clock.nowMs() + SOON_MS } : { delayMs: delayMs as number | undefined }
    const sizes = site.sizes.draw(count, this.#part.largeOneIn, machine.host.random, site.nowMs)
    const jobs = sizes.map(bytes => ({ ...options, ...time, value: padded(`${machine.name}#${this.#count++}`, bytes) }))
    machine.transfer.add(sizes.reduce((sum, each) => sum + each, 0))
    for (const { value } of jobs) this.#jobs.adding(nameOf(value), at ? SOON_MS : Number(delayMs ?? 0))
    const write = (): Promise<unknown> =>
      count === 1 ? this.queue.add(jobs[0]!.value, { ...options, ...time }) : this.queue.addAll(jobs)
    // Without a connection, a call fails at once if no broker responds.
    // It also fails together with an earlier call.
    const call = { startedMs: site.nowMs }
    this.#openCalls.add(call)
    const retriesMs = () => (this.#isConnected ? WRITE_MS - call.startedMs + [...this.#openCalls][0]!.startedMs : 0)
    // A call waits for the write before its own.
    const expectation = { limitMs: () => 2 * (WRITE_MS + 2 * REQUEST_MS), retriesMs, deadlineMs: WRITE_MS }
    try {
      await machine.call('queue.add', expectation, write)
      this.#isConnected = true
      if (this.#part.options?.from !== 'end' && !machine.hasMistake)
        for (const { value } of jobs) this.#jobs.added(nameOf(value))
    } catch {
      // The jobs may or may not be stored.
      this.#isConnected = false
    }
    this.#openCalls.delete(call)
    this.#addedMs = site.nowMs
  }

  async #loop(): Promise<void> {
    for await (const job of this.queue) {
      const settled = this.#run(job)
        .then(
          () => job.accept(),
          error => job.release(error)
        )
        .catch(ignore)
      if (this.#part.options?.concurrency === undefined) await settled
    }
  }

  async #run(job: Queues.Job): Promise<void> {
    this.#runningCount++
    try {
      await this.#work(job)
    } finally {
      this.#runningCount--
      this.#ranMs = this.#instance.site.nowMs
    }
  }

  async #work(job: Queues.Job): Promise<void> {
    const instance = this.#instance
    const { machine, site } = instance
    const value = nameOf(job.value)
    const { throwsOneIn } = this.#part.handler ?? {}
    const choice = throwsOneIn === undefined || site.isEnding ? -1 : machine.host.random.below(2 * throwsOneIn)
    if (machine.isDead) await machine.wait(0)
    site.trace(`${machine.name} runs ${value}, attempt ${job.deliveryCount}`)
    this.#jobs.started(value, job)
    await instance.perform('handler')
    if (choice === 0) return await job.release({ delayMs: SOON_MS, usesAttempt: false })
    await instance.work('handler', this.#part.handler)
    if (machine.isDead) return
    if (choice !== 1) return this.#jobs.finished(value)
    this.#jobs.rejected(value)
    await job.reject('the address is unknown')
  }

  async shutDown(): Promise<void> {
    const { machine } = this.#instance
    const waitMs = numberOr(this.#part.options?.stopTimeoutMs, STOP_MS)
    // Without the option, the time counts from the end of the last job.
    const isPatient = this.#part.options?.stopTimeoutMs === undefined
    const jobsMs = (): number => (this.#runningCount > 0 ? this.#instance.site.nowMs : this.#ranMs)
    const progressMs = (): number => Math.max(this.#addedMs, isPatient ? jobsMs() : 0)
    const limitMs = (startedMs: number) =>
      machine.isCalmSince(startedMs) ? waitMs + REQUEST_MS : waitMs + 3 * WRITE_MS
    await machine.call('queue.close', { limitMs, progressMs }, () => this.queue.close()).catch(ignore)
    await this.#working
  }
}
