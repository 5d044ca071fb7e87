// Clocks whose time the test controls. TestClock runs callbacks synchronously, so that a test can stop between any two
// steps. SimulatedClock also waits for the promises that follow from each timer.
import type { Clock } from '../../broker/runtime/clock.ts'
import type { TimestampMs } from '../../protocol/types.ts'

/** A clock that the test controls. `advance` moves the time, and `endTurn` runs the functions passed to `endOfTurn`. */
export class TestClock implements Clock {
  ms: number
  #turn: (() => void)[] = []
  #timers: { at: number; fn: () => void }[] = []

  constructor(ms = 1_700_000_000_000) {
    this.ms = ms
  }

  nowMs(): number {
    return this.ms
  }

  monotonicMs(): number {
    return this.ms
  }

  endOfTurn(fn: () => void): void {
    this.#turn.push(fn)
  }

  after(ms: number, fn: () => void): { cancel(): void } {
    const timer = { at: this.ms + ms, fn }
    this.#timers.push(timer)
    return {
      cancel: () => {
        this.#timers = this.#timers.filter(other => other !== timer)
      }
    }
  }

  get timerCount(): number {
    return this.#timers.length
  }

  get hasFutureTimer(): boolean {
    return this.#timers.some(timer => timer.at > this.ms)
  }

  /** Returns the number of functions that it has run. */
  endTurn(): number {
    const due = this.#turn.splice(0)
    for (const fn of due) fn()
    return due.length
  }

  /** Called when the simulated process has ended. Pending callbacks and timers never run. */
  forget(): void {
    this.#turn = []
    this.#timers = []
  }

  advance(ms: number): void {
    this.ms += ms
    const due = this.#timers.filter(timer => timer.at <= this.ms)
    this.#timers = this.#timers.filter(timer => timer.at > this.ms)
    for (const timer of due) timer.fn()
  }
}

/** The test controls the time: timers run only when it advances the clock. `endOfTurn` works as usual. */
export class RealTurnsClock extends TestClock {
  override endOfTurn(fn: () => void): void {
    setImmediate(fn)
  }
}

export const WALL_AT_START: TimestampMs = 1_800_000_000_000

interface Timer {
  readonly atMs: number
  readonly order: number
  readonly fn: () => void
}

/** A simulated clock. Time only advances in `advance`, and timers only fire in `advance` and `settle`. */
export class SimulatedClock {
  #nowMs = 0
  #stalledMs = 0
  #order = 0
  #timers: Timer[] = []
  #turn: (() => void)[] = []
  readonly nowMs = (): TimestampMs => WALL_AT_START + this.#nowMs
  readonly monotonicMs = (): number => this.#nowMs
  readonly awakeMs = (): number => this.#nowMs - this.#stalledMs

  after(ms: number, fn: () => void): { cancel(): void } {
    const timer = { atMs: this.#nowMs + ms, order: ++this.#order, fn }
    this.#timers.push(timer)
    return {
      cancel: () => {
        this.#timers = this.#timers.filter(each => each !== timer)
      }
    }
  }

  endOfTurn(fn: () => void): void {
    this.#turn.push(fn)
  }

  get timerCount(): number {
    return this.#timers.length
  }

  /** Runs all timers that are due, and everything that follows from them. */
  async settle(): Promise<void> {
    do {
      for (const fn of this.#turn.splice(0)) fn()
      await new Promise<void>(resolve => setImmediate(resolve))
      const next = this.#next()
      if (next && next.atMs <= this.#nowMs) this.#fire(next)
    } while (this.#turn.length > 0 || (this.#next()?.atMs ?? Infinity) <= this.#nowMs)
  }

  async advance(ms: number): Promise<void> {
    const untilMs = this.#nowMs + ms
    await this.settle()
    for (let next = this.#next(); next && next.atMs <= untilMs; next = this.#next()) {
      this.#nowMs = Math.max(this.#nowMs, next.atMs)
      this.#fire(next)
      await this.settle()
    }
    this.#nowMs = untilMs
  }

  /** Simulates a paused process: time advances, but no code runs. */
  stall(ms: number): void {
    this.#nowMs += ms
    this.#stalledMs += ms
  }

  #next(): Timer | undefined {
    let first: Timer | undefined
    for (const timer of this.#timers) {
      if (!first || timer.atMs < first.atMs || (timer.atMs === first.atMs && timer.order < first.order)) first = timer
    }
    return first
  }

  #fire(timer: Timer): void {
    this.#timers = this.#timers.filter(each => each !== timer)
    timer.fn()
  }
}
