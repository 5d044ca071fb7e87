// Limits the time that one kind of synchronous work takes in a turn of the event loop, however many callers it has.
import type { Clock } from './clock.ts'

export class TurnBudget {
  readonly #clock: Clock
  readonly #turnMs: number
  readonly #waiting = new Set<() => void>()
  #spentMs = 0
  #isRenewalDue = false

  constructor(clock: Clock, turnMs: number) {
    this.#clock = clock
    this.#turnMs = turnMs
  }

  get isSpent(): boolean {
    return this.#spentMs >= this.#turnMs
  }

  /** Runs `work` at once, and counts its time. */
  spend<T>(work: () => T): T {
    const beganMs = this.#clock.monotonicMs()
    try {
      return work()
    } finally {
      this.#spentMs += this.#clock.monotonicMs() - beganMs
      if (this.#spentMs > 0 && !this.#isRenewalDue) void this.#renew()
    }
  }

  /** Runs `work` in the first turn that has time left, in order of arrival. */
  run<T>(work: () => T): Promise<T> {
    const start = async (): Promise<T> => this.spend(work)
    return this.isSpent ? new Promise(resolve => this.#waiting.add(() => resolve(start()))) : start()
  }

  async #renew(): Promise<void> {
    this.#isRenewalDue = true
    await new Promise<void>(resolve => this.#clock.endOfTurn(resolve))
    this.#isRenewalDue = false
    this.#spentMs = 0
    for (const start of this.#waiting) {
      if (this.isSpent) return
      this.#waiting.delete(start)
      start()
    }
  }
}
