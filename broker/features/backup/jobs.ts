// Work that a command has asked for, and that takes longer than a request may. The command repeats its request until the
// work is done. Work whose command is gone is stopped, and a broker that does not know the id begins anew.
import { MoldauError } from '../../../protocol/failure.ts'
import type { Clock, Timer } from '../../runtime/clock.ts'

const ANSWER_WITHIN_MS = 500
const ABANDONED_MS = 20_000
const JOBS_MAX = 8

export interface Job {
  /** Throws ERR_CLOSED if the work is to stop. */
  check(): void
  /** Like `check`, and shows the text to the user. */
  reached(progress: string): void
}

export type JobState =
  { readonly isDone: false; readonly progress: string } | { readonly isDone: true; readonly result: unknown }

class Running implements Job {
  progress = ''
  isStopped = false
  limit: Timer | null = null
  outcome: { readonly result: unknown } | { readonly error: unknown } | null = null
  wake = (): void => {}

  check(): void {
    if (this.isStopped) throw new MoldauError('ERR_CLOSED', 'the work was stopped')
  }

  reached(progress: string): void {
    this.check()
    this.progress = progress
  }
}

export class Jobs {
  readonly #clock: Clock
  readonly #jobsMax: number
  readonly #running = new Map<string, Running>()

  constructor(clock: Clock, jobsMax = JOBS_MAX) {
    this.#jobsMax = jobsMax
    this.#clock = clock
  }

  /** Rejects with the failure of the work. */
  async ask(id: string, work: (job: Job) => Promise<unknown>): Promise<JobState> {
    const job = this.#running.get(id) ?? this.#begin(id, work)
    job.limit?.cancel()
    job.limit = this.#clock.after(ABANDONED_MS, () => this.stop(id))
    if (job.outcome === null) {
      await new Promise<void>(resolve => {
        const timer = this.#clock.after(ANSWER_WITHIN_MS, resolve)
        job.wake = () => {
          timer.cancel()
          resolve()
        }
      })
    }
    const { outcome, progress } = job
    if (outcome === null) return { isDone: false, progress }
    if (this.#running.get(id) === job) this.stop(id)
    if ('error' in outcome) throw outcome.error
    return { isDone: true, result: outcome.result }
  }

  has(id: string): boolean {
    return this.#running.has(id)
  }

  stop(id: string): void {
    const job = this.#running.get(id)
    if (job === undefined) return
    this.#running.delete(id)
    job.isStopped = true
    job.limit?.cancel()
    job.wake()
  }

  stopAll(): void {
    for (const id of [...this.#running.keys()]) this.stop(id)
  }

  #begin(id: string, work: (job: Job) => Promise<unknown>): Running {
    if (this.#running.size >= this.#jobsMax)
      throw new MoldauError(
        'ERR_LIMIT',
        `this broker is already busy with ${this.#jobsMax} backups, restores and verifications`
      )
    const job = new Running()
    this.#running.set(id, job)
    const end = (outcome: Running['outcome']): void => {
      job.outcome = outcome
      job.wake()
    }
    work(job).then(
      result => end({ result }),
      error => end({ error })
    )
    return job
  }
}
