// Limits how many asynchronous tasks run at the same time: `Limiter` for tasks that arrive one by one, and
// `severalAtOnce` for the items of a list.
import type { StorageClock } from './storage-clock.ts'

/** With a clock, tasks start for this long in one turn of the event loop. */
const TURN_MS = 4

export interface LimiterOptions {
  /** Makes the limiter yield to the event loop regularly, for tasks that may never wait for I/O. */
  readonly clock?: Pick<StorageClock, 'monotonicMs' | 'endOfTurn'>
  /** Only an urgent task may take the last place, unless the limit is 1. */
  readonly keepsOneForUrgent?: boolean
}

export interface TaskOptions {
  /** Urgent tasks start before the others. Asked again whenever a task could start. */
  readonly isUrgent?: () => boolean
  /** A task that is aborted before it starts is not run, and rejects with the signal's reason. */
  readonly signal?: AbortSignal
}

interface Waiter {
  readonly isUrgent: TaskOptions['isUrgent']
  readonly start: () => void
}

/** Tasks that have to wait start in order of arrival. A task may start before `run` has returned. */
export class Limiter {
  readonly #limit: () => number
  readonly #o: LimiterOptions
  readonly #waiters: Waiter[] = []
  /** The waiters that have `isUrgent`. Without any, a long queue is not searched for each start. */
  #mayBeUrgent = 0
  #running = 0
  #turnBeganMs: number | null = null
  #nextTurn: Promise<void> | null = null

  /** A function serves for a limit that can change. */
  constructor(limit: number | (() => number), options: LimiterOptions = {}) {
    this.#limit = typeof limit === 'number' ? () => limit : limit
    this.#o = options
  }

  get waiting(): number {
    return this.#waiters.length
  }

  get isIdle(): boolean {
    return this.#running === 0 && this.#waiters.length === 0
  }

  async run<T>(work: () => Promise<T>, task?: TaskOptions): Promise<T> {
    task?.signal?.throwIfAborted()
    // With a kept place, urgency decides whether a task may start, and only the queue asks for that.
    const needsQueue = this.#o.keepsOneForUrgent || this.#waiters.length > 0
    if (!needsQueue && this.#hasPlace(false)) this.#running++
    else await this.#wait(task)
    try {
      while (this.#isTurnOver()) await this.#nextTurn
      return await work()
    } finally {
      this.#running--
      this.startWaiting()
    }
  }

  /** The owner of a waiting task calls this when the task has become urgent. */
  startWaiting(): void {
    while (this.#waiters.length > 0 && this.#hasPlace(true)) {
      const urgent = this.#mayBeUrgent === 0 ? -1 : this.#waiters.findIndex(each => each.isUrgent?.())
      if (urgent < 0 && !this.#hasPlace(false)) return
      this.#running++
      this.#remove(Math.max(0, urgent)).start()
    }
  }

  #hasPlace(isUrgent: boolean): boolean {
    const kept = this.#o.keepsOneForUrgent && !isUrgent && this.#running > 0 ? 1 : 0
    return this.#running + kept < this.#limit()
  }

  #wait({ isUrgent, signal }: TaskOptions = {}): Promise<void> {
    return new Promise((resolve, reject) => {
      const giveUp = (): void => {
        this.#remove(this.#waiters.indexOf(waiter))
        reject(signal?.reason)
      }
      const start = (): void => {
        signal?.removeEventListener('abort', giveUp)
        resolve()
      }
      const waiter = { isUrgent, start }
      signal?.addEventListener('abort', giveUp, { once: true })
      this.#waiters.push(waiter)
      if (isUrgent !== undefined) this.#mayBeUrgent++
      this.startWaiting()
    })
  }

  #remove(index: number): Waiter {
    const waiter = (index === 0 ? this.#waiters.shift() : this.#waiters.splice(index, 1)[0]) as Waiter
    if (waiter.isUrgent !== undefined) this.#mayBeUrgent--
    return waiter
  }

  #isTurnOver(): boolean {
    const { clock } = this.#o
    if (clock === undefined) return false
    const nowMs = clock.monotonicMs()
    if (this.#turnBeganMs !== null) return nowMs - this.#turnBeganMs > TURN_MS
    this.#turnBeganMs = nowMs
    this.#nextTurn = new Promise(resolve => {
      clock.endOfTurn(() => {
        this.#turnBeganMs = null
        resolve()
      })
    })
    return false
  }
}

/** Returns the results in the order of the items. After a failure no further item is begun, and the promise rejects when
 *  those under way have ended. `rejectsAtOnce` does not wait for them, which suits work that only reads. */
export async function severalAtOnce<T, R>(
  limit: number,
  items: readonly T[],
  work: (item: T) => Promise<R>,
  { rejectsAtOnce = false } = {}
): Promise<R[]> {
  const results: R[] = []
  const failures: unknown[] = []
  let next = 0
  // A queue would hold a promise for each item, and a list can have a hundred thousand.
  const workOn = async (): Promise<void> => {
    while (next < items.length && failures.length === 0) {
      const index = next++
      try {
        results[index] = await work(items[index]!)
      } catch (error) {
        failures.push(error)
        if (rejectsAtOnce) throw error
      }
    }
  }
  await Promise.all(Array.from({ length: Math.min(limit, items.length) }, workOn))
  if (failures.length > 0) throw failures[0]
  return results
}
