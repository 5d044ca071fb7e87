// A clock that a test can move forward. Retention, the sessions of group members and the expiry of offsets use this
// clock. Brokers detect the failure of other brokers with the system's clock, so moving this clock causes no such
// failures.

import { parseAge } from '../../../broker/config/units.ts'
import { type Clock, systemClock, type Timer } from '../../../broker/runtime/clock.ts'

interface Waiting {
  readonly dueMs: number
  readonly fn: () => void
  timer: Timer
}

export class MovingClock implements Clock {
  readonly #waiting = new Set<Waiting>()
  #aheadMs = 0

  nowMs(): number {
    return systemClock.nowMs() + this.#aheadMs
  }

  monotonicMs(): number {
    return systemClock.monotonicMs() + this.#aheadMs
  }

  after(ms: number, fn: () => void): Timer {
    const waiting: Waiting = { dueMs: this.monotonicMs() + ms, fn, timer: { cancel() {} } }
    waiting.timer = systemClock.after(ms, () => this.#run(waiting))
    this.#waiting.add(waiting)
    return {
      cancel: () => {
        waiting.timer.cancel()
        this.#waiting.delete(waiting)
      }
    }
  }

  endOfTurn(fn: () => void): void {
    systemClock.endOfTurn(fn)
  }

  /** Moves the clock forward, and runs the timers that are due at the new time, in order. Each timer runs once, as on a
   *  machine that wakes from suspend. */
  advance(ms: number): void {
    this.#aheadMs += ms
    const nowMs = this.monotonicMs()
    const sooner = [...this.#waiting].sort((a, b) => a.dueMs - b.dueMs)
    for (const waiting of sooner) {
      if (!this.#waiting.has(waiting)) continue
      waiting.timer.cancel()
      if (waiting.dueMs <= nowMs) this.#run(waiting)
      else waiting.timer = systemClock.after(waiting.dueMs - nowMs, () => this.#run(waiting))
    }
  }

  #run(waiting: Waiting): void {
    this.#waiting.delete(waiting)
    waiting.fn()
  }
}

/** Returns the milliseconds of a duration such as 8d or 1h30m. A number is already in milliseconds. */
export function durationOf(time: string | number): number {
  const ms = typeof time === 'number' ? time : parseAge(time)
  if (ms === null || !(ms >= 0)) throw new RangeError(`'${time}' is not a duration; write '8d', '30s' or milliseconds`)
  return ms
}
