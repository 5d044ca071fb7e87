// Schedules asynchronous tasks. `Slots` runs a limited number of tasks at a time. `Turns` runs tasks of the same name
// one after another.
import type { StorageClock } from './storage-clock.ts'

/** When `Slots` has been starting tasks for this long, it yields to the event loop before it starts the next one. */
const TURN_MS = 4

/** Runs a limited number of tasks at a time. Further tasks wait, and start in order of arrival. Yields to the event
 *  loop regularly, even if the tasks themselves never wait for I/O. */
export class Slots {
  #free: number
  readonly #waiting: (() => void)[] = []
  readonly #clock: StorageClock
  #turnBeganMs: number | null = null
  #nextTurn: Promise<void> = Promise.resolve()

  constructor(count: number, clock: StorageClock) {
    this.#free = count
    this.#clock = clock
  }

  async run<T>(work: () => Promise<T>): Promise<T> {
    if (this.#free > 0) this.#free--
    else await new Promise<void>(resolve => this.#waiting.push(resolve))
    try {
      while (this.#isTurnOver()) await this.#nextTurn
      return await work()
    } finally {
      const next = this.#waiting.shift()
      if (next) next()
      else this.#free++
    }
  }

  #isTurnOver(): boolean {
    const nowMs = this.#clock.monotonicMs()
    if (this.#turnBeganMs !== null) return nowMs - this.#turnBeganMs > TURN_MS
    this.#turnBeganMs = nowMs
    this.#nextTurn = new Promise(resolve => {
      this.#clock.endOfTurn(() => {
        this.#turnBeganMs = null
        resolve()
      })
    })
    return false
  }
}

/** Runs tasks of the same name one after another, whether they succeed or fail. Tasks of different names are
 *  independent. */
export class Turns {
  readonly #last = new Map<string, Promise<unknown>>()

  run<T>(name: string, work: () => Promise<T>): Promise<T> {
    const before = this.#last.get(name)
    const done = before ? before.then(work, work) : work()
    this.#last.set(name, done)
    const forget = () => {
      if (this.#last.get(name) === done) this.#last.delete(name)
    }
    done.then(forget, forget)
    return done
  }

  isBusy(name: string): boolean {
    return this.#last.has(name)
  }

  /** Resolves when all tasks submitted so far have ended. */
  async settled(): Promise<void> {
    await Promise.allSettled(this.#last.values())
  }
}
