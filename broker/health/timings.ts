// The durations of the last few runs of a repeated operation, such as a ping or a sync.
import type { Timing } from '../../protocol/health.ts'

/** A disk or link is judged by this many recent measurements, so that one slow operation decides nothing. */
const KEPT = 10
/** Two quick runs among those kept may be luck. */
const LOW_RANK = 2
/** The fields of a heartbeat have 32 bits. */
const LONGEST_MS = 2 ** 31 - 1

export class Timings {
  readonly #durations: number[] = []

  add(ms: number): void {
    this.#durations.push(ms)
    if (this.#durations.length > KEPT) this.#durations.shift()
  }

  get longestMs(): number {
    return Math.max(0, ...this.#durations)
  }

  /**
   * When all nodes become slow together, `medianMs` rises three runs before `lowMs` does, and falls after it. So the
   * node that notices first, or recovers last, does not look slower than the others. Missing runs count as quick.
   */
  timing(waitMs: number, lessMs = 0): Timing {
    const sorted = [...this.#durations, ...Array<number>(KEPT - this.#durations.length).fill(0)].sort((a, b) => a - b)
    const lowMs = Math.min(sorted[LOW_RANK]!, this.#durations.at(-1) ?? 0)
    return { waitMs: wholeMs(waitMs), lowMs: wholeMs(lowMs - lessMs), medianMs: wholeMs(sorted[KEPT / 2]! - lessMs) }
  }
}

export function wholeMs(ms: number): number {
  return Math.max(0, Math.min(Math.round(ms), LONGEST_MS))
}

/** A pause counts as recent, and can explain a delay, for this long. */
const PEAK_WINDOW_MS = 10_000

/** The longest of the durations that were added in the last ten seconds. */
export class Peak {
  /** Each is shorter and newer than the one before it. */
  #kept: { readonly ms: number; readonly atMs: number }[] = []

  add(ms: number, nowMs: number): void {
    this.#kept = this.#kept.filter(each => each.ms > ms && nowMs - each.atMs < PEAK_WINDOW_MS)
    this.#kept.push({ ms, atMs: nowMs })
  }

  at(nowMs: number): number {
    return this.#kept.find(each => nowMs - each.atMs < PEAK_WINDOW_MS)?.ms ?? 0
  }
}
