// Runs the application's handler for a job, and settles the job when the handler returns, throws or times out.
import type { Clock } from '../../broker/runtime/clock.ts'
import { MoldauError } from '../../protocol/failure.ts'
import { createMarker, type Marker } from '../cluster/awaiters.ts'
import { errorText } from '../cluster/error-text.ts'
import type { Job } from './job.ts'
import type { Delivery } from './lock.ts'
import type { WorkerOptions } from './options.ts'
import { runTraced } from './tracing.ts'

/** How long a job of an ordered queue waits for an earlier handler of its key that has lost its lock or timed out.
 *  Without a limit, a handler that never returns would stop its key forever. */
const STALE_HANDLER_MS = 30_000

interface WorkerParts {
  readonly clock: Clock
  readonly warn: (warning: Error) => void
  /** Resolves when the condition holds or the time is over. `changed` checks the condition again. */
  readonly until: (condition: () => boolean, limitMs: number) => Promise<void>
  readonly changed: () => void
}

export class JobRunner {
  /** The jobs whose handlers have not returned. */
  readonly markers = new Map<Delivery, Marker>()
  readonly #unusedMarkers: Marker[] = []
  readonly #o: WorkerOptions
  readonly #worker: WorkerParts
  /** In an ordered queue, the latest job of each key whose handler has not returned. */
  readonly #runningByKey = new Map<string, Job>()

  constructor(options: WorkerOptions, worker: WorkerParts) {
    this.#o = options
    this.#worker = worker
  }

  /** Resolves when the job's place is free. Its outcome may not be stored yet. */
  async run(delivery: Delivery, handler: (job: Job) => unknown): Promise<void> {
    const { job, lock } = delivery
    const key =
      lock.rules.isOrdered && job.key !== null ? `${job.topic}:${job.partition}:${job.key.toString('latin1')}` : null
    if (key !== null && this.#runningByKey.has(key)) await this.#awaitEarlierHandler(key, delivery)
    if (lock.isValid) {
      if (key !== null) this.#runningByKey.set(key, job)
      const returned = this.#call(delivery, handler).then(() => {
        if (key === null || this.#runningByKey.get(key) !== job) return
        this.#runningByKey.delete(key)
        this.#worker.changed()
      })
      await this.withTimeout(delivery, returned)
    }
    void lock.ended.then(lost => {
      if (lost !== null) this.#worker.warn(lost)
    })
  }

  async #awaitEarlierHandler(key: string, { lock }: Delivery): Promise<void> {
    const isOver = (): boolean => !this.#runningByKey.has(key) || !lock.isOpen
    await this.#worker.until(isOver, STALE_HANDLER_MS)
    if (isOver()) return
    const message = `the job starts although an earlier handler of its key is still running after ${STALE_HANDLER_MS} ms`
    this.#worker.warn(new MoldauError('ERR_TIMEOUT', `${lock.title}: ${message}`))
  }

  async #call(delivery: Delivery, handler: (job: Job) => unknown): Promise<void> {
    const { job, lock } = delivery
    const marker = this.#unusedMarkers.pop() ?? createMarker('queue')
    this.markers.set(delivery, marker)
    try {
      // Inside the span, because a tracer's listener ends the stack trace.
      await runTraced(() => marker(() => handler(job)), job, this.#o.group)
      lock.settle('accept')
    } catch (cause) {
      lock.retry(cause)
      const message = `${lock.title}: the handler failed in delivery ${job.deliveryCount}: ${errorText(cause)}`
      // A lost lock or a timeout has its own warning, and is usually why the handler has failed.
      if (!job.signal.aborted) this.#worker.warn(new Error(message, { cause }))
    }
    this.markers.delete(delivery)
    this.#unusedMarkers.push(marker)
  }

  /** Resolves when `work` has ended or the job has timed out. */
  withTimeout(delivery: Delivery, work: Promise<unknown>): Promise<unknown> {
    const { jobTimeoutMs } = this.#o
    if (jobTimeoutMs === undefined) return work
    return new Promise<void>(resolve => {
      const timer = this.#worker.clock.after(jobTimeoutMs, () => {
        const { job, lock } = delivery
        const reason = `the job timed out after ${jobTimeoutMs} ms`
        const error = new MoldauError('ERR_TIMEOUT', `${lock.title}: ${reason} in delivery ${job.deliveryCount}`)
        lock.retry(reason)
        lock.abort(error)
        this.#worker.warn(error)
        resolve()
      })
      void work.then(() => {
        timer.cancel()
        resolve()
      })
    })
  }
}
