// Repeats a piece of background work, never twice at once, and reports only the first of a series of failures. Its owner
// says when the next round is due.
import { isBug } from '../../protocol/failure.ts'
import type { Clock, Timer } from './clock.ts'

export interface RoundsOptions {
  readonly clock: Pick<Clock, 'after' | 'monotonicMs'>
  work(): Promise<void>
  /** True for an outcome that says nothing about the work, such as one after a stop. `error` is null for a success. */
  ignores?(error: Error | null): boolean
  onFirstFailure(error: Error): void
  /** Called for every bug, in place of `onFirstFailure`. */
  onBug(error: Error): void
  /** Called for the first success after a failure. */
  onResumed?(): void
  /** Called last, after every round. */
  onEnd?(error: Error | null): void
}

export class Rounds {
  readonly #o: RoundsOptions
  #failure: string | null = null
  #isRunning = false
  #round: Promise<void> = Promise.resolve()
  #timer: Timer | null = null
  #dueMs = Number.POSITIVE_INFINITY

  constructor(o: RoundsOptions) {
    this.#o = o
  }

  /** Why the last round has failed; null if it has not. */
  get failure(): string | null {
    return this.#failure
  }

  get isRunning(): boolean {
    return this.#isRunning
  }

  /** Begins a round unless one is under way, and resolves when that has ended. A failure of the work is no rejection. */
  run(): Promise<void> {
    if (!this.#isRunning) this.#round = this.#run()
    return this.#round
  }

  /** Makes a round begin in `delayMs`, or when the one that is under way then has ended. Returns false if one is due
   *  by that time anyway. */
  within(delayMs: number): boolean {
    const dueMs = this.#o.clock.monotonicMs() + delayMs
    if (dueMs >= this.#dueMs) return false
    this.#dueMs = dueMs
    this.#setTimer()
    return true
  }

  /** Forgets the round that is due. One that is under way goes on. */
  cancel(): void {
    this.#timer?.cancel()
    this.#dueMs = Number.POSITIVE_INFINITY
  }

  #setTimer(): void {
    const { clock } = this.#o
    this.#timer?.cancel()
    if (this.#isRunning || this.#dueMs === Number.POSITIVE_INFINITY) return
    this.#timer = clock.after(Math.max(0, this.#dueMs - clock.monotonicMs()), () => void this.run())
  }

  async #run(): Promise<void> {
    this.#isRunning = true
    this.cancel()
    let error: Error | null = null
    try {
      await this.#o.work()
    } catch (thrown) {
      error = thrown instanceof Error ? thrown : new Error(String(thrown))
    }
    this.#isRunning = false
    if (!this.#o.ignores?.(error)) this.#report(error)
    this.#setTimer()
    this.#o.onEnd?.(error)
  }

  #report(error: Error | null): void {
    const hadFailed = this.#failure !== null
    this.#failure = error?.message ?? null
    if (error === null) {
      if (hadFailed) this.#o.onResumed?.()
    } else if (isBug(error)) this.#o.onBug(error)
    else if (!hadFailed) this.#o.onFirstFailure(error)
  }
}
