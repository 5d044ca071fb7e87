// Rate-limits log lines that clients can trigger at will, to one line per key per minute.
import type { Clock } from './clock.ts'

const QUIET_MS = 60_000
/** Maximum number of tracked keys. This bounds both the memory and the number of lines per minute. */
const KEYS_MAX = 1000

export class QuietPeriods {
  readonly #clock: Pick<Clock, 'monotonicMs'>
  /** The end of each key's quiet period, earliest first. */
  readonly #endsMs = new Map<string, number>()

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock
  }

  /** Returns true at most once a minute for each key. */
  mayLog(key: string): boolean {
    const nowMs = this.#clock.monotonicMs()
    for (const [each, endMs] of this.#endsMs) {
      if (endMs > nowMs) break
      this.#endsMs.delete(each)
    }
    if (this.#endsMs.has(key) || this.#endsMs.size >= KEYS_MAX) return false
    this.#endsMs.set(key, nowMs + QUIET_MS)
    return true
  }
}
