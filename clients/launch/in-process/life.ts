// One run of a broker in this process. The broker can be killed or paused like a process of its own. All events for the
// broker go through `run`. After a kill, no event reaches the broker, and it sends nothing. Events during a pause are
// kept, and delivered in order afterwards.
import type { Clock } from '../../../broker/runtime/clock.ts'

export class Incarnation {
  #isPaused = false
  #isDead = false
  #held: (() => void)[] = []
  readonly #ends = new Set<() => void>()
  readonly #pauses = new Set<(isPaused: boolean) => void>()

  get isDead(): boolean {
    return this.#isDead
  }

  get isPaused(): boolean {
    return this.#isPaused
  }

  run(fn: () => void): void {
    if (this.#isDead) return
    if (this.#isPaused) this.#held.push(fn)
    else fn()
  }

  pause(): void {
    if (this.#isDead || this.#isPaused) return
    this.#isPaused = true
    for (const tell of this.#pauses) tell(true)
  }

  resume(): void {
    if (!this.#isPaused) return
    this.#isPaused = false
    const held = this.#held
    this.#held = []
    for (const fn of held) this.run(fn)
    for (const tell of this.#pauses) tell(false)
  }

  end(): void {
    if (this.#isDead) return
    this.#isDead = true
    this.#held = []
    for (const fn of [...this.#ends]) fn()
  }

  /** Calls `fn` when this run ends. Returns a function that unsubscribes. */
  onEnd(fn: () => void): () => void {
    this.#ends.add(fn)
    return () => {
      this.#ends.delete(fn)
    }
  }

  onPause(tell: (isPaused: boolean) => void): () => void {
    this.#pauses.add(tell)
    return () => {
      this.#pauses.delete(tell)
    }
  }
}

/** The clock for one run. It also advances while the broker is paused. */
export function clockOf(incarnation: Incarnation, clock: Clock): Clock {
  return {
    nowMs: () => clock.nowMs(),
    monotonicMs: () => clock.monotonicMs(),
    after(ms, fn) {
      let isCancelled = false
      const timer = clock.after(ms, () =>
        incarnation.run(() => {
          if (!isCancelled) fn()
        })
      )
      return {
        cancel: () => {
          isCancelled = true
          timer.cancel()
        }
      }
    },
    endOfTurn: fn => clock.endOfTurn(() => incarnation.run(fn))
  }
}
