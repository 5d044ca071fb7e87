// Observes the waits of a snapshot. A step may upload any amount of data, so its deadline applies to the time without progress.
import { MoldauError } from '../../../../protocol/failure.ts'
import type { Clock, Timer } from '../../../runtime/clock.ts'
import type { Job } from '../jobs.ts'

const POLL_MS = 250

/** Calls `poll` regularly until `work` settles. `poll` ends the wait, but not the work, by throwing. A pause of this process
 *  does not count towards `waitedMs`. */
export function polling<T>(
  clock: Pick<Clock, 'after'>,
  work: Promise<T>,
  poll: (waitedMs: number) => void
): Promise<T> {
  return new Promise((resolve, reject) => {
    let timer: Timer | undefined
    const pollAt = (waitedMs: number): void => {
      try {
        poll(waitedMs)
        timer = clock.after(POLL_MS, () => pollAt(waitedMs + POLL_MS))
      } catch (error) {
        reject(error)
      }
    }
    pollAt(0)
    work.finally(() => timer?.cancel()).then(resolve, reject)
  })
}

export interface ProgressLimit {
  readonly clock: Pick<Clock, 'after'>
  readonly limitMs: number
  /** What the work waits for until it reports something else. */
  readonly waitsFor: string
  /** A change of this count is progress too. */
  activity(): number
}

/** The work reports progress with `reached`, whose text names what it waits for next. `job` gets that text. Rejects with
 *  ERR_TIMEOUT after `limitMs` without progress. */
export function whileProgressing<T>(o: ProgressLimit, job: Job, work: (job: Job) => Promise<T>): Promise<T> {
  let { waitsFor } = o
  let reports = 0
  let last = { count: -1, waitedMs: 0 }
  let timeout: MoldauError | null = null
  const check = (): void => {
    if (timeout !== null) throw timeout
    job.check()
  }
  const reached = (next: string): void => {
    check()
    waitsFor = next
    reports++
  }
  return polling(o.clock, work({ check, reached }), waitedMs => {
    const count = reports + o.activity()
    if (count !== last.count) last = { count, waitedMs }
    if (waitedMs - last.waitedMs >= o.limitMs)
      timeout = new MoldauError('ERR_TIMEOUT', `no progress for ${o.limitMs} ms while waiting for ${waitsFor}`)
    check()
    job.reached(waitsFor)
  })
}
