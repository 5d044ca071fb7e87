// How far a copy is behind its source in time: since when it has not had all that the source had.
import type { Offset, TimestampMs } from '../../../protocol/types.ts'

interface Sample {
  readonly atMs: TimestampMs
  readonly endOffset: Offset
}

/** Beyond this, every second sample is dropped. */
const SAMPLES_MAX = 128
/** A fetch waits at the source for a part of this, so a copy is known to be complete only that recently. */
const RECENT_MS = 2000

export class Lag {
  #samples: Sample[] = []
  #completeMs: TimestampMs

  /** `completeMs` is an estimate, for the time until the copy first catches up. */
  constructor(completeMs: TimestampMs) {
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
  completeMsAt(ownEnd: Offset): TimestampMs {
    return this.#samples.findLast(each => each.endOffset <= ownEnd)?.atMs ?? this.#completeMs
  }

  msAt(nowMs: TimestampMs, ownEnd: Offset): number {
    this.#reach(ownEnd)
    const ms = Math.max(0, nowMs - this.#completeMs)
    return this.#samples.length === 0 && ms < RECENT_MS ? 0 : ms
  }

  #reach(ownEnd: Offset): void {
    while (this.#samples[0] !== undefined && this.#samples[0].endOffset <= ownEnd)
      this.#completeMs = this.#samples.shift()!.atMs
  }
}
