// The transactions of one log that limit its last stable offset: those without a marker, and those whose marker is not
// below the high watermark yet (ProducerStateManager.java).
import type { Offset } from '../../protocol/types.ts'

interface Ended {
  readonly firstOffset: Offset
  readonly markerOffset: Offset
}

export class OpenTransactions {
  /** The first offset of each transaction without a marker, in ascending order. */
  readonly #open = new Set<Offset>()
  /** Transactions that have a marker, sorted by both first offset and marker offset. A transaction nested inside
   *  another one is omitted, because the outer one already limits the last stable offset. */
  readonly #ended: Ended[] = []

  /** The first offset of the earliest transaction without a marker. */
  get firstUndecidedOffset(): Offset | undefined {
    return this.#open.size === 0 ? undefined : this.#open.values().next().value
  }

  /** Transactions must be added in the order of their first offsets. */
  begin(firstOffset: Offset): void {
    this.#open.add(firstOffset)
  }

  end(firstOffset: Offset, markerOffset: Offset): void {
    this.#open.delete(firstOffset)
    while ((this.#ended.at(-1)?.firstOffset ?? -1) > firstOffset) this.#ended.pop()
    this.#ended.push({ firstOffset, markerOffset })
  }

  /** Returns the last stable offset, and forgets the transactions that have ended below the high watermark. */
  stableOffset(highWatermark: Offset): Offset {
    const ended = this.#ended
    let count = 0
    while (count < ended.length && (ended[count] as Ended).markerOffset < highWatermark) count++
    if (count > 0) ended.splice(0, count)
    return Math.min(highWatermark, this.firstUndecidedOffset ?? highWatermark, ended[0]?.firstOffset ?? highWatermark)
  }
}
