// Tells whether a batch was appended in the last second. Two marks stand for all batches, so the answer is yes for every
// batch of the last half second, and for none that is older than a second.
import type { Offset, TimestampMs } from '../../../protocol/types.ts'

const RECENT_MS = 1000

export class RecentAppends {
  // A mark says that all batches from its offset on were appended at its time or later. A truncation leaves that true.
  #offset: Offset = Infinity
  #sinceMs: TimestampMs = -Infinity
  #earlierOffset: Offset = Infinity
  #earlierSinceMs: TimestampMs = -Infinity

  /** Called before each append, with the log end offset. */
  note(offset: Offset, nowMs: TimestampMs): void {
    if (Math.abs(nowMs - this.#sinceMs) < RECENT_MS / 2) return
    this.#earlierOffset = this.#offset
    this.#earlierSinceMs = this.#sinceMs
    this.#offset = offset
    this.#sinceMs = nowMs
  }

  has(offset: Offset, nowMs: TimestampMs): boolean {
    if (offset >= this.#offset) return Math.abs(nowMs - this.#sinceMs) < RECENT_MS
    return offset >= this.#earlierOffset && Math.abs(nowMs - this.#earlierSinceMs) < RECENT_MS
  }
}
