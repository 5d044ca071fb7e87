// The unfinished records of one share partition, as ascending ranges of offsets. An offset that is in no range is
// finished, so finished records need no memory. The last range has no end, and contains all future records.
import assert from 'node:assert/strict'
import { firstIndexNotBefore } from '../../../protocol/search.ts'
import type { Offset, TimestampMs } from '../../../protocol/types.ts'
import { type RecordEvent, type Rules, type Status, UNDELIVERED } from './status.ts'

export const NEVER = Number.POSITIVE_INFINITY

export interface Range<S extends Status = Status> {
  first: Offset
  last: Offset
  status: S
}

/** Totals and minimums over all ranges. An offset or a time is NEVER if no range provides a value for it. */
export class Summary {
  /** The offset of the first record that is neither finished nor about to be finished by a pending write. */
  firstActive: Offset = NEVER
  firstUndelivered: Offset = NEVER
  firstToRedeliver: Offset = NEVER
  nextLockEndMs = NEVER
  nextDueMs: TimestampMs = NEVER
  /** The number of unfinished records that were delivered at least once. */
  delivered = 0
  acquired = 0
  archiving = 0
  changing = 0

  add({ first, last, status }: Range): void {
    const size = last - first + 1
    if (status.deliveryCount > 0) this.delivered += size
    if (status.kind !== 'changing' || status.to !== null) this.firstActive = Math.min(this.firstActive, first)
    if (status === UNDELIVERED) this.firstUndelivered = Math.min(this.firstUndelivered, first)
    else if (status.kind === 'waiting') this.firstToRedeliver = Math.min(this.firstToRedeliver, first)
    else if (status.kind === 'delayed') this.nextDueMs = Math.min(this.nextDueMs, status.notBeforeMs)
    else this[status.kind] += size
    if (status.kind === 'acquired') this.nextLockEndMs = Math.min(this.nextLockEndMs, status.lockEndMs)
  }
}

export class Window {
  readonly totals: Record<RecordEvent, number> = {
    accepted: 0,
    released: 0,
    rejected: 0,
    expired: 0,
    exhausted: 0,
    deadLettered: 0
  }
  /** An upper bound on the delivery counts of all stored batches. */
  highestDeliveryCount = 0
  /** Why dead letters cannot be written, or null. */
  deadLetterFault: string | null = null
  #ranges: Range[]
  #summary: Summary | null = null

  constructor(startOffset: Offset) {
    this.#ranges = [{ first: startOffset, last: NEVER, status: UNDELIVERED }]
  }

  get ranges(): readonly Readonly<Range>[] {
    return this.#ranges
  }

  /** The first unfinished offset. All earlier records are finished. */
  get startOffset(): Offset {
    return this.#ranges[0]!.first
  }

  /** The start of the last, open-ended range. Nothing is known yet about the records from this offset on. */
  get endOffset(): Offset {
    return this.#ranges.at(-1)!.first
  }

  get summary(): Readonly<Summary> {
    if (this.#summary === null) {
      this.#summary = new Summary()
      for (const range of this.#ranges) this.#summary.add(range)
    }
    return this.#summary
  }

  /**
   * Whether the window may be longer than `maxLocks` offsets. A longer window is allowed if records can be delayed, and
   * while dead letters cannot be written, because a record that stays unfinished for a long time would otherwise block
   * the delivery of later records.
   */
  isExtended(rules: Rules): boolean {
    return rules.backoffMs > 0 || rules.obeysNotBefore || this.deadLetterFault !== null
  }

  /** The range that contains the offset, or the next range if the offset is finished. */
  rangeFrom(offset: Offset): Readonly<Range> {
    return this.#ranges[this.#indexFrom(offset)]!
  }

  /** Changes offsets that are all in one range. The status null finishes them. */
  set(first: Offset, last: Offset, status: Status | null): void {
    const ranges = this.#ranges
    let index = this.#indexFrom(first)
    const range = ranges[index]!
    assert(range.first <= first && first <= last && last <= range.last, 'offsets must be in one range')
    this.#summary = null
    if (range.first < first) ranges.splice(index++, 0, { first: range.first, last: first - 1, status: range.status })
    if (last < range.last) range.first = last + 1
    else ranges.splice(index, 1)
    if (status === null) return
    const previous = index > 0 ? ranges[index - 1] : undefined
    if (previous?.status === status && previous.last + 1 === first) previous.last = last
    else ranges.splice(index, 0, { first, last, status })
  }

  /** Gives each range the status that `next` returns. The status null finishes the range. */
  update(next: (range: Readonly<Range>) => Status | null): void {
    const kept: Range[] = []
    for (const range of this.#ranges) {
      const status = next(range)
      if (status === null) continue
      range.status = status
      const previous = kept.at(-1)
      if (previous?.status === status && previous.last + 1 === range.first) previous.last = range.last
      else kept.push(range)
    }
    this.#ranges = kept
    this.#summary = null
  }

  /** Calls `visit` for each unfinished part of the offsets from `first` to `last`. `visit` may change that part. */
  forEachPart(first: Offset, last: Offset, visit: (first: Offset, last: Offset, status: Status) => void): void {
    for (let offset = first; offset <= last; ) {
      const range = this.rangeFrom(offset)
      if (range.first > last) return
      const partLast = Math.min(last, range.last)
      visit(Math.max(offset, range.first), partLast, range.status)
      offset = partLast + 1
    }
  }

  /**
   * Finishes offsets that have no record to deliver. Locked records stay until their lock ends. Nothing has to be
   * stored, because the next leader will skip the same offsets when it reads its log. Returns their number.
   */
  skip(from: Offset, to: Offset): number {
    let skipped = 0
    this.forEachPart(from, to, (first, last, { kind }) => {
      if (kind !== 'waiting' && kind !== 'delayed') return
      this.set(first, last, null)
      skipped += last - first + 1
    })
    return skipped
  }

  #indexFrom(offset: Offset): number {
    const ranges = this.#ranges
    return firstIndexNotBefore(ranges.length - 1, index => ranges[index]!.last < offset)
  }
}
