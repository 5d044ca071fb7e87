// The unfinished records of one share partition, as ascending ranges of offsets. An offset that is in no range is
// finished or parked, and needs no memory. The last range has no end, and contains all future records.

import type { Discards } from '../../../../protocol/cluster/share-state.ts'
import type { Offset } from '../../../../protocol/types.ts'
import { KeyOrder } from './key-order.ts'
import { LastErrors } from './last-errors.ts'
import type { ParkedKey } from './page-format.ts'
import { Pages } from './pages.ts'
import { CHUNK_RANGES, RangeList, type Wanted } from './range-list.ts'
import { isUnlocked, NEVER, type Range, type RecordEvent, type Status } from './status.ts'
import type { Summary } from './summary.ts'

export class Window {
  readonly totals: Record<RecordEvent, number> = {
    accepted: 0,
    released: 0,
    rejected: 0,
    expired: 0,
    exhausted: 0,
    deadLettered: 0,
    discarded: 0
  }
  readonly pages = new Pages()
  readonly lastErrors = new LastErrors()
  /** Null if the records are not ordered by key. */
  order: KeyOrder | null = null
  discards: Discards | undefined
  /** An upper bound on the delivery counts of all stored batches. */
  highestDeliveryCount = 0
  /** Why dead letters cannot be written, or null. */
  deadLetterFault: string | null = null
  /** Set while the broker has no memory for more ranges in this window. */
  lacksMemory = false
  /** How far the wall clock was ahead of the monotonic one at the latest check of the delays. */
  clockOffsetMs = Number.NEGATIVE_INFINITY
  /** With order: the lowest offset that was skipped since the latest write began. */
  skippedFrom: Offset = NEVER
  readonly #ranges: RangeList

  constructor(startOffset: Offset, chunkRanges = CHUNK_RANGES) {
    this.#ranges = new RangeList(startOffset, this.pages, chunkRanges)
  }

  get ranges(): Pick<RangeList, 'count' | 'from' | 'find' | 'pack'> {
    return this.#ranges
  }

  /** The number of ranges without the open-ended one. */
  get trackedRanges(): number {
    return this.#ranges.count - 1
  }

  /** All earlier records are finished. */
  get startOffset(): Offset {
    return Math.min(this.#ranges.first, this.order?.parked.firstOffset ?? NEVER)
  }

  /** The start of the last, open-ended range. No record from this offset on has been delivered or delayed. */
  get endOffset(): Offset {
    return this.#ranges.lastRange.first
  }

  get summary(): Summary {
    return this.#ranges.summary
  }

  /** An estimate of its memory. */
  get bytes(): number {
    return this.#ranges.bytes + this.lastErrors.bytes + (this.order?.bytes ?? 0)
  }

  /** Must be called before the first delivery. */
  orderByKey(parkedKeys: readonly ParkedKey[]): void {
    this.order = new KeyOrder(this.#ranges, this.pages, parkedKeys)
  }

  /** Changes offsets that are all in one range. The status null finishes them. */
  set(first: Offset, last: Offset, status: Status | null): void {
    this.#ranges.set(first, last, status)
    if (status === null) {
      this.lastErrors.remove(first, last)
      this.order?.finished(first, last)
    }
  }

  /** Gives each range of the wanted chunks the status that `next` returns. The status null finishes the range. */
  update(wanted: Wanted, next: (range: Readonly<Range>) => Status | null): void {
    const changes: { first: Offset; last: Offset; status: Status | null }[] = []
    this.visit(wanted, range => {
      const status = next(range)
      if (status !== range.status) changes.push({ first: range.first, last: range.last, status })
    })
    for (const { first, last, status } of changes) this.set(first, last, status)
  }

  /** Visits the ranges of the wanted chunks in order. `visit` must not change the window. */
  visit(wanted: Wanted, visit: (range: Readonly<Range>) => void): void {
    this.#ranges.find(wanted, range => {
      visit(range)
      return false
    })
  }

  /** Calls `visit` for each unfinished part of the offsets from `first` to `last`. `visit` may change that part. */
  forEachPart(first: Offset, last: Offset, visit: (first: Offset, last: Offset, status: Status) => void): void {
    for (let offset = first; offset <= last;) {
      const range = this.#ranges.from(offset)
      if (range.first > last) return
      const partLast = Math.min(last, range.last)
      visit(Math.max(offset, range.first), partLast, range.status)
      offset = partLast + 1
    }
  }

  /**
   * Finishes offsets that have no record to deliver. Locked records stay until their lock ends. Returns their number.
   * With order, the next write includes them: the next leader's log may still have a record that compaction has removed
   * here, which must not follow a finished record of its key.
   */
  skip(from: Offset, to: Offset): number {
    let skipped = 0
    this.forEachPart(from, to, (first, last, status) => {
      if (!isUnlocked(status)) return
      this.set(first, last, null)
      if (this.order !== null) this.skippedFrom = Math.min(this.skippedFrom, first)
      skipped += last - first + 1
    })
    return skipped
  }

  /** Like `skip`, for all records that retention has deleted. The number is an estimate if some were parked. */
  skipBefore(logStartOffset: Offset): number {
    if (this.order !== null) this.skippedFrom = Math.min(this.skippedFrom, this.startOffset)
    return this.skip(this.startOffset, logStartOffset - 1) + (this.order?.skipParkedBefore(logStartOffset) ?? 0)
  }
}
