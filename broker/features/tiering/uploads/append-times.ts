// Remembers roughly when the offsets of a log were appended. The timestamps of records cannot tell, because producers
// choose them.
import type { Offset, TimestampMs } from '../../../../protocol/types.ts'

const MARKS_MAX = 128

export class AppendTimes {
  /** Records from `offset` on were appended at `ms` or later. Oldest first. */
  #marks: { readonly offset: Offset; readonly ms: TimestampMs }[]

  /** `earliestMs` applies to the records that exist already. */
  constructor(earliestMs: TimestampMs) {
    this.#marks = [{ offset: -1, ms: earliestMs }]
  }

  note(logEndOffset: Offset, nowMs: TimestampMs): void {
    if (this.#marks.at(-1)?.offset === logEndOffset) this.#marks.pop()
    if (this.#marks.length === MARKS_MAX) this.#marks = this.#marks.filter((_, index) => index % 2 === 0)
    this.#marks.push({ offset: logEndOffset, ms: nowMs })
  }

  /** Never later than the true time. Forgets the offsets below `offset`. */
  earliestOf(offset: Offset): TimestampMs {
    const index = this.#marks.findLastIndex(mark => mark.offset <= offset)
    this.#marks.splice(0, index)
    return this.#marks[0]!.ms
  }
}
