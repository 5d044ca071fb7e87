// How far a copy is behind its source in time: since when it has not had all that the source had.
import type { Offset, TimestampMs } from '../../../../protocol/types.ts'

interface Sample {
  readonly atMs: TimestampMs
  readonly endOffset: Offset
}

/** Beyond this, every second sample is dropped. */
const SAMPLES_MAX = 128
/** A fetch waits at the source for a part of this, so a copy is known to be complete only that recently. */
const RECENT_MS = 3000

/** By how much the clock of a producer may be ahead. */
const SKEW_MS = 1000
/** A backlog hides a clock that is ahead. Kafka accepts this much by default (message.timestamp.after.max.ms). */
const HIDDEN_SKEW_MS = 3_600_000
/** The share of delete.retention.ms that is given up for that at most, so that a restart does not stop a copy. */
const HIDDEN_SKEW_SHARE = 0.1

/** For a new leader, which knows only when the last batch was copied, and its timestamp. A timestamp that is missing or
 *  lies in the future does not tell how far the copy was behind. */
export function lagAtStart(appendedMs: TimestampMs, timestamp: TimestampMs): Lag {
  const isTelling = timestamp > 0 && timestamp <= appendedMs + SKEW_MS
  return new Lag(isTelling ? Math.min(appendedMs, timestamp) : appendedMs, isTelling)
}

export class Lag {
  #samples: Sample[] = []
  #completeMs: TimestampMs
  readonly #isReliable: boolean
  #isEstimate = true

  /** `completeMs` is an estimate, for the time until the copy first catches up. */
  constructor(completeMs: TimestampMs, isReliable = true) {
    this.#isReliable = isReliable
    this.#completeMs = completeMs
  }

  /** The source has ended at `endOffset` at this time. */
  heard(endOffset: Offset, atMs: TimestampMs, ownEnd: Offset): void {
    this.#reach(ownEnd)
    if (this.#samples.at(-1)?.endOffset === endOffset) this.#samples.pop()
    if (this.#samples.length >= SAMPLES_MAX) this.#samples = this.#samples.filter((_, at) => at % 2 === 0)
    this.#samples.push({ atMs, endOffset })
  }

  /** The source had nothing beyond `ownEnd` at this time. */
  completeMsAt(ownEnd: Offset, tombstoneMs: number): TimestampMs {
    const reached = this.#samples.findLast(each => each.endOffset <= ownEnd)
    if (reached !== undefined) return reached.atMs
    if (!this.#isEstimate) return this.#completeMs
    return this.#isReliable ? this.#completeMs - Math.min(HIDDEN_SKEW_MS, HIDDEN_SKEW_SHARE * tombstoneMs) : 0
  }

  msAt(nowMs: TimestampMs, ownEnd: Offset): number {
    this.#reach(ownEnd)
    const ms = Math.max(0, nowMs - this.#completeMs)
    return this.#samples.length === 0 && ms < RECENT_MS ? 0 : ms
  }

  #reach(ownEnd: Offset): void {
    while (this.#samples[0] !== undefined && this.#samples[0].endOffset <= ownEnd) {
      this.#completeMs = this.#samples.shift()!.atMs
      this.#isEstimate = false
    }
  }
}
