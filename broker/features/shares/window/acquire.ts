// Decides where a share partition reads next, and which of the records that were read a member acquires.
import type { Offset, TimestampMs } from '../../../../protocol/types.ts'
import { delayByHeader } from './delays.ts'
import { firstDeliveryEnd } from './limits.ts'
import type { DueTimes } from './not-before.ts'
import { type Acquired, NEVER, type Range, type Rules, type Time, UNDELIVERED, type Waiting } from './status.ts'
import type { Window } from './window.ts'

/** A larger batch is divided even if the member accepts whole batches. */
export const ACQUIRED_MAX = 10_000

export interface Demand {
  readonly memberId: string
  readonly maxRecords: number
  /** True in record_limit mode (KIP-1206). `maxRecords` is then a hard limit, even in the middle of a batch. */
  readonly isStrict: boolean
  /** False if the response already has records of another partition. */
  readonly isFirst: boolean
}

export interface OfferedBatch {
  readonly first: Offset
  readonly last: Offset
  readonly bytes: number
  /** The times in the not-before headers, by offset. */
  readonly notBefore: DueTimes | null
}

export interface AcquiredRange {
  readonly firstOffset: Offset
  lastOffset: Offset
  readonly deliveryCount: number
}

/** How many more records may be locked. */
function freeLocks(window: Window, rules: Rules): number {
  return rules.isPaused ? 0 : rules.maxLocks - window.summary.acquired
}

/** The first offset from `from` on that a member can acquire, or NEVER if a limit is reached. */
export function nextOffset(window: Window, rules: Rules, from: Offset = 0): Offset {
  if (freeLocks(window, rules) <= 0) return NEVER
  const end = firstDeliveryEnd(window, rules)
  const { firstUndelivered, firstToRedeliver } = window.summary
  let offset = Math.min(firstToRedeliver, firstUndelivered < end ? firstUndelivered : NEVER)
  if (offset < from) {
    const range = window.ranges.find(
      each => each.firstToRedeliver !== NEVER || each.firstUndelivered < end,
      ({ first, status }) => (status === UNDELIVERED ? Math.max(first, from) < end : status.kind === 'waiting'),
      from
    )
    offset = Math.max(from, range?.first ?? NEVER)
  }
  return offset < (window.order?.scanEnd ?? NEVER) ? offset : NEVER
}

/** With a limit of 1,000, a record would otherwise crash 500 consumers before its neighbours are delivered without it. */
const SHARED_FAILURES_MAX = 5

/**
 * The maximum number of records in a delivery that contains this record, or NEVER for no limit. Records that have
 * failed repeatedly are delivered in smaller and smaller groups, so that a record that crashes its consumer does not
 * use up the delivery attempts of other records.
 */
export function isolationLimit({ deliveryCount, deliverySize }: Waiting, { deliveryLimit }: Rules): number {
  if (deliverySize === 0) return NEVER
  if (deliveryCount >= deliveryLimit - 1) return 1
  const isEarly = deliveryCount < Math.min(Math.ceil(deliveryLimit / 2), SHARED_FAILURES_MAX)
  return isEarly ? NEVER : Math.max(1, Math.floor(deliverySize / 2))
}

/** Undoes an acquisition whose records the member has not seen. No write is needed, because locks are not stored. */
export function withdraw(window: Window, memberId: string, previous: readonly Range<Waiting>[]): void {
  for (const range of previous) {
    window.forEachPart(range.first, range.last, (first, last, status) => {
      const isSameLock =
        status.kind === 'acquired' &&
        status.memberId === memberId &&
        status.deliveryCount === range.status.deliveryCount + 1
      if (isSameLock) window.set(first, last, range.status)
    })
  }
}

/** Acquires records for one member from consecutive batches. Nothing else may change the window meanwhile. */
export class Acquisition {
  readonly ranges: AcquiredRange[] = []
  /** The acquired records with the status that they had before. */
  readonly previous: Range<Waiting>[] = []
  count = 0
  /** True if the records must not be delivered together with any others. */
  isIsolated = false
  readonly #window: Window
  readonly #demand: Demand
  readonly #rules: Rules
  readonly #time: Time
  readonly #firstDeliveryEnd: Offset
  /** The status of the acquired records, by delivery count. */
  readonly #locks = new Map<number, Acquired>()
  #firstDeliveriesLeft: number
  #maxRecords: number
  /** All earlier offsets have been examined. */
  #offset: Offset
  #isStopped = false

  constructor(window: Window, from: Offset, demand: Demand, rules: Rules, time: Time) {
    this.#window = window
    this.#offset = from
    this.#demand = demand
    this.#rules = rules
    this.#time = time
    this.#firstDeliveryEnd = firstDeliveryEnd(window, rules)
    this.#firstDeliveriesLeft = Math.min(ACQUIRED_MAX, rules.maxTracked - window.summary.delivered)
    this.#maxRecords = Math.min(demand.maxRecords, freeLocks(window, rules))
  }

  get isComplete(): boolean {
    return this.#isStopped || this.count >= this.#maxRecords
  }

  /** The acquired ranges that end at or after the offset. */
  rangesFrom(offset: Offset): AcquiredRange[] {
    return this.ranges.slice(this.ranges.findLastIndex(each => each.lastOffset < offset) + 1)
  }

  /** Whether a record that has not been examined, up to and including `last`, may be available. */
  mayAcquireUpTo(last: Offset): boolean {
    return this.#nextAvailable(this.#offset) <= last
  }

  /** Leaves packed chunks without available records unopened. The last range is always available. */
  #nextAvailable(from: Offset): Offset {
    const range = this.#window.ranges.find(
      each => each.firstAvailable !== NEVER,
      each => each.status.kind === 'waiting',
      from
    )
    return Math.max(from, range!.first)
  }

  /** Skips the offsets up to and including `last`. The caller has found no record to deliver at these offsets. */
  skipTo(last: Offset): void {
    if (last < this.#offset) return
    this.#window.skip(this.#offset, last)
    this.#offset = last + 1
  }

  /** Returns true if records of the batch were acquired. The caller has skipped any gap before it. */
  offer(batch: OfferedBatch): boolean {
    const before = this.count
    const scanEnd = this.#window.order?.scanEnd ?? NEVER
    while (!this.#isStopped && this.#offset <= batch.last) {
      const range = this.#window.ranges.from(this.#offset)
      const last = Math.min(range.last, batch.last, scanEnd - 1)
      if (this.#offset >= scanEnd) this.#isStopped = true
      else if (range.first > this.#offset) this.#offset = range.first
      else if (range.status === UNDELIVERED) this.#deliverFirstTime(batch, last)
      else if (range.status.kind === 'waiting') this.#redeliver(range.status, last)
      else this.#offset = Math.min(this.#nextAvailable(last + 1), batch.last + 1, scanEnd)
    }
    for (const lock of this.#locks.values()) lock.deliverySize = this.count
    return this.count > before
  }

  #deliverFirstTime(batch: OfferedBatch, last: Offset): void {
    const { nowMs } = this.#time
    const offset = this.#offset
    const notBeforeMs = batch.notBefore?.get(offset) ?? 0
    if (this.isIsolated || offset >= this.#firstDeliveryEnd) {
      this.#isStopped = true
    } else if (notBeforeMs > nowMs) {
      const bytes = batch.bytes / (batch.last - batch.first + 1)
      this.#isStopped = !delayByHeader(this.#window, { offset, notBeforeMs, bytes }, this.#rules, nowMs)
    } else {
      let size = Math.min(last - offset + 1, this.#firstDeliveriesLeft, this.#recordsLeft())
      if (batch.notBefore !== null) size = countDue(batch.notBefore, offset, size, nowMs)
      this.#firstDeliveriesLeft -= size
      this.#lock(size, UNDELIVERED)
    }
  }

  #redeliver(status: Waiting, last: Offset): void {
    const deliveryCount = status.deliveryCount + 1
    const limit = isolationLimit(status, this.#rules)
    if (limit !== NEVER && this.count === 0 && this.#demand.isFirst) {
      this.isIsolated = true
      this.#maxRecords = Math.min(this.#maxRecords, limit)
    } else if (this.isIsolated ? !this.#locks.has(deliveryCount) : limit !== NEVER) {
      this.#isStopped = true
      return
    }
    this.#lock(Math.min(last - this.#offset + 1, this.#recordsLeft()), status)
  }

  /** How many more records of the current batch may be acquired. */
  #recordsLeft(): number {
    const isStrict = this.#demand.isStrict || this.isIsolated || this.#window.order !== null
    return isStrict ? this.#maxRecords - this.count : NEVER
  }

  #lock(size: number, status: Waiting): void {
    if (size <= 0) {
      this.#isStopped = true
      return
    }
    const firstOffset = this.#offset
    const lastOffset = firstOffset + size - 1
    const deliveryCount = status.deliveryCount + 1
    this.previous.push({ first: firstOffset, last: lastOffset, status })
    this.#window.set(firstOffset, lastOffset, this.#locks.get(deliveryCount) ?? this.#newLock(deliveryCount))
    const latest = this.ranges.at(-1)
    if (latest?.deliveryCount === deliveryCount && latest.lastOffset + 1 === firstOffset) {
      latest.lastOffset = lastOffset
    } else this.ranges.push({ firstOffset, lastOffset, deliveryCount })
    this.count += size
    this.#offset += size
  }

  #newLock(deliveryCount: number): Acquired {
    const sinceMs = this.#time.monotonicMs
    const lockEndMs = sinceMs + this.#rules.lockMs
    const { memberId } = this.#demand
    const lock: Acquired = { kind: 'acquired', deliveryCount, deliverySize: 0, memberId, sinceMs, lockEndMs }
    this.#locks.set(deliveryCount, lock)
    this.#window.highestDeliveryCount = Math.max(this.#window.highestDeliveryCount, deliveryCount)
    return lock
  }
}

/** The number of consecutive due records from `first` on, up to `max`. */
function countDue(notBefore: DueTimes, first: Offset, max: number, nowMs: TimestampMs): number {
  let count = 0
  while (count < max && (notBefore.get(first + count) ?? 0) <= nowMs) count++
  return count
}
