// A share partition's window of unfinished records, with an in-memory log, clock and stored state. It is for testing
// the rules that need no I/O.
import {
  decodeRecord,
  encodeChange,
  replayed,
  type ShareState,
  updated
} from '../../../../broker/features/shares/state/records.ts'
import { acknowledge } from '../../../../broker/features/shares/window/acknowledge.ts'
import {
  type AcquiredRange,
  Acquisition,
  type Demand,
  nextOffset
} from '../../../../broker/features/shares/window/acquire.ts'
import { expire } from '../../../../broker/features/shares/window/expiry.ts'
import { restore } from '../../../../broker/features/shares/window/restore.ts'
import { enterKeys, refill, type ScannedKeys, scanOffset } from '../../../../broker/features/shares/window/scan.ts'
import type { Rules, WorkerDelays } from '../../../../broker/features/shares/window/status.ts'
import { beginWrite, type Changes, endWrite } from '../../../../broker/features/shares/window/stored.ts'
import type { Window } from '../../../../broker/features/shares/window/window.ts'
import { errorName } from '../../../../protocol/errors.ts'
import { ZERO_UUID } from '../../../../protocol/types.ts'

const DEFAULTS: Rules = {
  lockMs: 30_000,
  maxLocks: 2000,
  deliveryLimit: 5,
  allowsRenewal: true,
  hasDeadLetters: false,
  backoffMs: 0,
  backoffMaxMs: 900_000,
  obeysNotBefore: false,
  maxTracked: 250_000,
  hasOwnBackoff: false,
  isOrdered: false,
  isPaused: false,
  storesPages: true
}

/** Formats acquired ranges, for example as `0-9#1 12-12#2`. The number after `#` is the delivery count. */
export function textOf(ranges: readonly AcquiredRange[]): string {
  return ranges.map(each => `${each.firstOffset}-${each.lastOffset}#${each.deliveryCount}`).join(' ')
}

export class Model {
  window!: Window
  rules: Rules
  readonly time = { nowMs: 0, monotonicMs: 0 }
  readonly notBefore = new Map<number, number>()
  keyOf: (offset: number) => string | null = () => null
  /** The records that compaction has removed from the current leader's log. */
  readonly compacted = new Set<number>()
  stored: ShareState = {
    key: { groupId: 'billing', topicId: ZERO_UUID, partition: 0 },
    snapshot: { epoch: 0, offset: 0, writtenMs: 0 },
    updates: 0,
    stateEpoch: 0,
    leaderEpoch: 0,
    startOffset: 0,
    deliveryCompleteCount: 0,
    stateBatches: []
  }
  scannedRecords = 0
  /** Of the latest acquisition. */
  previous: Acquisition['previous'] = []
  readonly #records: number
  readonly #batchRecords: number
  readonly #chunkRanges: number | undefined
  #version = 0

  constructor(records: number, rules: Partial<Rules> = {}, batchRecords = 10, chunkRanges?: number) {
    this.#records = records
    this.#batchRecords = batchRecords
    this.#chunkRanges = chunkRanges
    this.rules = { ...DEFAULTS, ...rules }
    this.changeLeader()
  }

  /** The size of a snapshot record. */
  get storedBytes(): number {
    return encodeChange({ key: this.stored.key, next: this.stored }).value!.length
  }

  /** Scans and refills until `wanted` records are available, with at most `steps` reads of each kind. */
  scan(wanted: number, steps = Number.POSITIVE_INFINITY): void {
    const { window, rules } = this
    const { order } = window
    for (let step = 0; order !== null && step < steps; step++) {
      const from = scanOffset(window, order, rules, wanted)
      if (from < this.#records) enterKeys(window, order, this.#keysFrom(from), rules)
      if (order.refillOffset < this.#records) refill(window, order, this.#keysFrom(order.refillOffset), rules)
      else if (from >= this.#records) return
    }
  }

  #keysFrom(from: number): ScannedKeys {
    const end = Math.min(this.#records, from + this.#batchRecords)
    const all = Array.from({ length: end - from }, (_, index) => ({
      offset: from + index,
      key: this.keyOf(from + index)
    }))
    this.scannedRecords += all.length
    return { from, end, records: all.filter(each => !this.compacted.has(each.offset)) }
  }

  acquire(maxRecords: number, more: Partial<Demand> = {}, scanSteps?: number): AcquiredRange[] {
    const { window, rules, time } = this
    const size = this.#batchRecords
    this.scan(maxRecords, scanSteps)
    const from = nextOffset(window, rules)
    const demand = { memberId: 'a', maxRecords, isStrict: false, isFirst: true, ...more }
    const acquisition = new Acquisition(window, from, demand, rules, time)
    const notBefore = rules.obeysNotBefore ? this.notBefore : null
    for (let first = Math.floor(from / size) * size; first < this.#records && !acquisition.isComplete; first += size) {
      acquisition.offer({ first, last: first + size - 1, bytes: size * 100, notBefore })
    }
    window.ranges.pack()
    this.previous = acquisition.previous
    return acquisition.ranges
  }

  take(maxRecords: number, more: Partial<Demand> = {}): string {
    return textOf(this.acquire(maxRecords, more))
  }

  /** Returns the name of the error code. */
  acknowledge(
    firstOffset: number,
    lastOffset: number,
    types: number | number[],
    memberId = 'a',
    delays: WorkerDelays = {}
  ): string {
    const batches = [{ firstOffset, lastOffset, acknowledgeTypes: [types].flat(), ...delays }]
    const result = acknowledge(this.window, { memberId, batches }, this.rules, this.time)
    return typeof result === 'boolean' ? 'NONE' : errorName(result.errorCode)
  }

  /** Acknowledges the ranges, and stores the result. */
  settle(ranges: readonly AcquiredRange[], type: number): void {
    for (const each of ranges) this.acknowledge(each.firstOffset, each.lastOffset, type)
    this.write()
  }

  beginWrite(): Changes {
    return beginWrite(this.window, this.rules, ++this.#version, this.time.nowMs)
  }

  /** The coordinator's part of a write. */
  store(changes: Changes): void {
    this.stored = updated(this.stored, { ...changes, leaderEpoch: 0 })
  }

  write(isStored = true, changes: Changes = this.beginWrite()): Changes {
    if (isStored) this.store(changes)
    endWrite(this.window, isStored, this.time.nowMs)
    return changes
  }

  advance(ms: number): void {
    this.time.nowMs += ms
    this.time.monotonicMs += ms
    expire(this.window, this.rules, this.time)
  }

  changeLeader(): void {
    const { key, value } = encodeChange({ key: this.stored.key, next: this.stored })
    this.stored = replayed(null, decodeRecord(key, value)!, 0)!
    this.window = restore(this.stored.startOffset, this.stored, this.rules, this.#chunkRanges)
  }
}
