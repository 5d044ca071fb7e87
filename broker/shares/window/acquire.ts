// Decides where a share partition reads next, and which of the records that were read a member acquires.
import type { Offset, TimestampMs } from '../../../protocol/types.ts'
import { delayByHeader, RANGES_MAX } from './delays.ts'
import { type Acquired, type Rules, type Time, UNDELIVERED, type Waiting } from './status.ts'
import { NEVER, type Window } from './window.ts'

/**
 * The maximum number of records that are delivered but not finished. The limit bounds memory, because each of these
 * records may need its own range and its own stored batch.
 */
export const DELIVERED_MAX = 10_000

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
  readonly notBefore: ReadonlyMap<Offset, TimestampMs> | null
}

export interface AcquiredRange {
  readonly firstOffset: Offset
  lastOffset: Offset
  readonly deliveryCount: number
}

/** How many more records may be locked. */
function freeLocks(window: Window, rules: Rules): number {
  return window.isExtended(rules) ? rules.maxLocks - window.summary.acquired : NEVER
}

/** Records at or after this offset must wait for their first delivery, because a limit of the window is reached. */
function firstDeliveryEnd(window: Window, rules: Rules): Offset {
  if (window.summary.delivered >= DELIVERED_MAX) return 0
  if (!window.isExtended(rules)) return window.summary.firstActive + rules.maxLocks
  return window.ranges.length < RANGES_MAX ? NEVER : window.endOffset
}

/** The first offset that a member can acquire, or NEVER if a limit is reached. */
export function nextOffset(window: Window, rules: Rules): Offset {
  if (freeLocks(window, rules) <= 0) return NEVER
  const { firstUndelivered, firstToRedeliver } = window.summary
  return Math.min(firstToRedeliver, firstUndelivered < firstDeliveryEnd(window, rules) ? firstUndelivered : NEVER)
}

/**
 * The maximum number of records in a delivery that contains this record, or NEVER for no limit. Records that have
 * failed repeatedly are delivered in smaller and smaller groups, so that a record that crashes its consumer does not
 * use up the delivery attempts of other records.
 */
export function isolationLimit({ deliveryCount, deliverySize }: Waiting, { deliveryLimit }: Rules): number {
  if (deliveryCount < Math.max(2, Math.ceil(deliveryLimit / 2))) return NEVER
  return deliveryCount >= deliveryLimit - 1 ? 1 : Math.max(1, Math.floor(deliverySize / 2))
}

/** Acquires records for one member from consecutive batches. Nothing else may change the window meanwhile. */
export class Acquisition {
  readonly ranges: AcquiredRange[] = []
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
    this.#firstDeliveriesLeft = DELIVERED_MAX - window.summary.delivered
    this.#maxRecords = Math.min(demand.maxRecords, freeLocks(window, rules))
  }

  get isComplete(): boolean {
    return this.#isStopped || this.count >= this.#maxRecords
  }

  /** Skips the offsets up to and including `last`. The caller has found no record to deliver at these offsets. */
  skipTo(last: Offset): void {
    if (last < this.#offset) return
    this.#window.skip(this.#offset, last)
    this.#offset = last + 1
  }

  /** Returns true if records of the batch were acquired. */
  offer(batch: OfferedBatch): boolean {
    const before = this.count
    this.skipTo(batch.first - 1)
    while (!this.#isStopped && this.#offset <= batch.last) {
      const range = this.#window.rangeFrom(this.#offset)
      const last = Math.min(range.last, batch.last)
      if (range.first > this.#offset) this.#offset = range.first
      else if (range.status === UNDELIVERED) this.#deliverFirstTime(batch, last)
      else if (range.status.kind === 'waiting') this.#redeliver(range.status, last)
      else this.#offset = last + 1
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
      this.#isStopped = !delayByHeader(this.#window, { offset, notBeforeMs, bytes }, nowMs)
    } else {
      let size = Math.min(last - offset + 1, this.#firstDeliveriesLeft, this.#recordsLeft())
      if (this.#demand.isStrict) size = Math.min(size, this.#firstDeliveryEnd - offset)
      if (batch.notBefore !== null) size = countDue(batch.notBefore, offset, size, nowMs)
      this.#firstDeliveriesLeft -= size
      this.#lock(size, 1)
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
    this.#lock(Math.min(last - this.#offset + 1, this.#recordsLeft()), deliveryCount)
  }

  /** How many more records of the current batch may be acquired. */
  #recordsLeft(): number {
    return this.#demand.isStrict || this.isIsolated ? this.#maxRecords - this.count : NEVER
  }

  #lock(size: number, deliveryCount: number): void {
    if (size <= 0) {
      this.#isStopped = true
      return
    }
    const firstOffset = this.#offset
    const lastOffset = firstOffset + size - 1
    this.#window.set(firstOffset, lastOffset, this.#locks.get(deliveryCount) ?? this.#newLock(deliveryCount))
    const previous = this.ranges.at(-1)
    if (previous?.deliveryCount === deliveryCount && previous.lastOffset + 1 === firstOffset) {
      previous.lastOffset = lastOffset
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
function countDue(notBefore: ReadonlyMap<Offset, TimestampMs>, first: Offset, max: number, nowMs: TimestampMs): number {
  let count = 0
  while (count < max && (notBefore.get(first + count) ?? 0) <= nowMs) count++
  return count
}
