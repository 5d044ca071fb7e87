// Ways to wait: for a condition, and for work that several requests can share.
import type { Clock } from './clock.ts'

export class Conditions {
  readonly #clock: Clock
  readonly #waiting = new Set<() => void>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Resolves with false if `holds` is still false after `limitMs`. */
  until(holds: () => boolean, limitMs: number): Promise<boolean> {
    if (holds()) return Promise.resolve(true)
    return new Promise(resolve => {
      const end = (result: boolean): void => {
        timer.cancel()
        this.#waiting.delete(check)
        resolve(result)
      }
      const check = (): void => {
        if (holds()) end(true)
      }
      const timer = this.#clock.after(limitMs, () => end(false))
      this.#waiting.add(check)
    })
  }

  changed(): void {
    for (const check of this.#waiting) check()
  }
}

/** Each call gets the result of a run that began after the call. The calls during one run share the next. */
export function sharedRuns<T>(run: () => Promise<T>): () => Promise<T> {
  let previous: Promise<unknown> = Promise.resolve()
  let next: Promise<T> | null = null
  return () => {
    if (next !== null) return next
    const started = previous.then(() => {
      next = null
      return run()
    })
    next = started
    previous = started.catch(() => {})
    return started
  }
}
