// A share partition's window of unfinished records, with an in-memory log, clock and stored state. It is for testing
// the rules that need no I/O.
import { combine } from '../../../broker/shares/state/batches.ts'
import type { StateBatch } from '../../../broker/shares/state/persister.ts'
import { acknowledge } from '../../../broker/shares/window/acknowledge.ts'
import { type AcquiredRange, Acquisition, type Demand, nextOffset } from '../../../broker/shares/window/acquire.ts'
import { expire } from '../../../broker/shares/window/expiry.ts'
import type { Rules } from '../../../broker/shares/window/status.ts'
import { beginWrite, type Changes, endWrite, restore } from '../../../broker/shares/window/stored.ts'
import { Window } from '../../../broker/shares/window/window.ts'
import { errorName } from '../../../protocol/errors.ts'

const DEFAULTS: Rules = {
  lockMs: 30_000,
  maxLocks: 2000,
  deliveryLimit: 5,
  allowsRenewal: true,
  hasDeadLetters: false,
  backoffMs: 0,
  backoffMaxMs: 900_000,
  obeysNotBefore: false
}

/** Formats acquired ranges, for example as `0-9#1 12-12#2`. The number after `#` is the delivery count. */
export function textOf(ranges: readonly AcquiredRange[]): string {
  return ranges.map(each => `${each.firstOffset}-${each.lastOffset}#${each.deliveryCount}`).join(' ')
}

export class Model {
  window = new Window(0)
  rules: Rules
  readonly time = { nowMs: 0, monotonicMs: 0 }
  readonly notBefore = new Map<number, number>()
  storedStart = 0
  storedBatches: StateBatch[] = []
  readonly #records: number
  readonly #batchRecords: number

  constructor(records: number, rules: Partial<Rules> = {}, batchRecords = 10) {
    this.#records = records
    this.#batchRecords = batchRecords
    this.rules = { ...DEFAULTS, ...rules }
  }

  acquire(maxRecords: number, more: Partial<Demand> = {}): AcquiredRange[] {
    const { window, rules, time } = this
    const size = this.#batchRecords
    const from = nextOffset(window, rules)
    const demand = { memberId: 'a', maxRecords, isStrict: false, isFirst: true, ...more }
    const acquisition = new Acquisition(window, from, demand, rules, time)
    const notBefore = rules.obeysNotBefore ? this.notBefore : null
    for (let first = Math.floor(from / size) * size; first < this.#records && !acquisition.isComplete; first += size) {
      acquisition.offer({ first, last: first + size - 1, bytes: size * 100, notBefore })
    }
    return acquisition.ranges
  }

  take(maxRecords: number, more: Partial<Demand> = {}): string {
    return textOf(this.acquire(maxRecords, more))
  }

  /** Returns the name of the error code. */
  acknowledge(firstOffset: number, lastOffset: number, types: number | number[], memberId = 'a'): string {
    const batches = [{ firstOffset, lastOffset, acknowledgeTypes: [types].flat() }]
    const result = acknowledge(this.window, { memberId, batches }, this.rules, this.time)
    return typeof result === 'boolean' ? 'NONE' : errorName(result.errorCode)
  }

  /** Acknowledges the ranges, and stores the result. */
  settle(ranges: readonly AcquiredRange[], type: number): void {
    for (const each of ranges) this.acknowledge(each.firstOffset, each.lastOffset, type)
    this.write()
  }

  write(isStored = true, changes: Changes = beginWrite(this.window, this.rules)): Changes {
    if (isStored) {
      this.storedStart = changes.startOffset
      this.storedBatches = combine(this.storedBatches, changes.stateBatches, changes.startOffset)
    }
    endWrite(this.window, isStored)
    return changes
  }

  advance(ms: number): void {
    this.time.nowMs += ms
    this.time.monotonicMs += ms
    expire(this.window, this.rules, this.time)
  }

  changeLeader(): void {
    this.window = restore(this.storedStart, this.storedBatches, this.rules)
  }
}
