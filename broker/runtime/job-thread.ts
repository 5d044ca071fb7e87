// A thread whose program answers each job with one message, in the order of the jobs. It ends when it is idle, stuck or
// has failed, and the next job starts another.
import type { Clock, Timer } from './clock.ts'
import { Thread, type ThreadOptions } from './thread.ts'

export interface JobThreadOptions extends Pick<ThreadOptions<unknown>, 'program' | 'inheritsFlags' | 'heapMb'> {
  readonly clock: Clock
  /** The thread ends after this time without a job. */
  readonly idleMs: number
  /** The thread has failed if it answers none of its jobs in this time. May be infinite. */
  readonly stuckMs: number
  /** Called once for each failure, however many jobs it has left without a result. */
  readonly onFailure?: (error: unknown) => void
}

export class NoResult {
  readonly why: 'not-started' | 'failed' | 'closed'

  constructor(why: NoResult['why']) {
    this.why = why
  }
}

export class JobThread<Job, Result> {
  readonly #o: JobThreadOptions
  readonly #thread: Thread<Job, Result>
  readonly #waiting: ((result: Result | NoResult) => void)[] = []
  #timer: Timer | null = null
  /** When the thread last answered, or got a job while it had none. */
  #activeMs = 0
  #isClosed = false

  constructor(options: JobThreadOptions) {
    this.#o = options
    this.#thread = new Thread({
      ...options,
      onMessage: result => {
        this.#activeMs = options.clock.monotonicMs()
        this.#waiting.shift()?.(result)
      },
      onError: error => this.#fail(error),
      onExit: code => this.#fail(new Error(`the thread has exited with code ${code}`))
    })
  }

  get isRunning(): boolean {
    return this.#thread.isRunning
  }

  /** Never rejects. The whole ArrayBuffer of each buffer in the job is copied. */
  run(job: Job): Promise<Result | NoResult> {
    if (this.#isClosed) return Promise.resolve(new NoResult('closed'))
    if (this.#waiting.length === 0) this.#activeMs = this.#o.clock.monotonicMs()
    try {
      if (!this.#thread.isRunning) this.#start()
      this.#thread.post(job)
    } catch (error) {
      this.#o.onFailure?.(error)
      return Promise.resolve(new NoResult('not-started'))
    }
    return new Promise(resolve => this.#waiting.push(resolve))
  }

  close(): void {
    this.#isClosed = true
    this.#end('closed')
  }

  #start(): void {
    this.#thread.start()
    this.#watch()
  }

  /** Jobs do not reset the timer, because there may be thousands in a second. */
  #watch(): void {
    const { clock, idleMs, stuckMs } = this.#o
    const isIdle = this.#waiting.length === 0
    const leftMs = this.#activeMs + (isIdle ? idleMs : stuckMs) - clock.monotonicMs()
    if (leftMs > 0) this.#timer = clock.after(Math.min(Math.ceil(leftMs), idleMs, stuckMs), () => this.#watch())
    else if (isIdle) this.#thread.abandon()
    else this.#fail(new Error(`no response for ${stuckMs} ms`))
  }

  #fail(error: Error): void {
    this.#o.onFailure?.(error)
    this.#end('failed')
  }

  #end(why: NoResult['why']): void {
    this.#timer?.cancel()
    this.#thread.abandon()
    for (const resolve of this.#waiting.splice(0)) resolve(new NoResult(why))
  }
}
