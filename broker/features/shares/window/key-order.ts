// The unfinished records of each key. Only the first, the key's head, can be delivered. The next few are listed and have
// the status `blocked`. Further ones are parked, and are read from the log again when the list runs out.
import assert from 'node:assert/strict'
import type { Offset } from '../../../../protocol/types.ts'
import type { ParkedKey } from './page-format.ts'
import type { Pages } from './pages.ts'
import { ParkedKeys } from './parked-keys.ts'
import type { RangeList } from './range-list.ts'
import { BLOCKED, hasHistory, isUnlocked, NEVER, type Rules, type Status, UNDELIVERED } from './status.ts'

/** A shorter list is refilled, so that the next record is ready when the head is finished. */
const LISTED_MIN = 2
/** Every key may list this many records, even if long lists have used up their share of the limit. */
const LISTED_ALWAYS = 4
// Fractions of the limit on tracked records.
const SHARE_OF_ONE_LIST = 1 / 2000
const SHARE_OF_LONG_LISTS = 1 / 5
const SHARE_OF_PARKED_KEYS = 1 / 25
// Estimates of memory.
const KEY_BYTES = 180
const LISTED_BYTES = 50

interface KeyList {
  readonly key: string
  /** Ascending, and not empty. */
  readonly offsets: Offset[]
}

export class KeyOrder {
  readonly parked: ParkedKeys
  /** The keys of the records below this offset are known. Later records must not be delivered. */
  scanEnd: Offset
  readonly #ranges: RangeList
  readonly #lists = new Map<string, KeyList>()
  readonly #listOf = new Map<Offset, KeyList>()
  /** The parked keys whose lists are too short. */
  readonly #toRefill = new Set<string>()
  /** Earlier records may have been delivered without order. A backlog that began there could include finished ones. */
  readonly #parksFrom: Offset
  /** The statuses of blocked records that were delivered without order. */
  readonly #earlierStatus = new Map<Offset, Status>()

  constructor(ranges: RangeList, pages: Pages, parkedKeys: readonly ParkedKey[]) {
    assert(ranges.summary.acquired + ranges.summary.changing === 0, 'a locked record may not be a head')
    this.#ranges = ranges
    this.scanEnd = ranges.first
    this.#parksFrom = ranges.lastRange.first
    this.parked = new ParkedKeys(pages)
    for (const each of parkedKeys) this.#park(each)
  }

  get lists(): Iterable<KeyList> {
    return this.#lists.values()
  }

  get listedRecords(): number {
    return this.#listOf.size
  }

  get bytes(): number {
    return (this.#lists.size + this.parked.byKey.size) * KEY_BYTES + this.#listOf.size * LISTED_BYTES
  }

  /** The first parked offset that has to be read again, or NEVER. */
  get refillOffset(): Offset {
    let offset = NEVER
    for (const key of this.#toRefill) offset = Math.min(offset, this.parked.byKey.get(key)!.first)
    // Before that, earlier records of the key may still be unlisted.
    return offset < this.scanEnd ? offset : NEVER
  }

  /** Takes an unfinished record at `scanEnd`. */
  add(offset: Offset, key: string, status: Status, rules: Rules): void {
    const parked = this.parked.byKey.get(key)
    const isParked = parked ? offset >= parked.first : !this.hasRoom(key, rules) && this.#mayPark(offset, rules)
    if (isParked && isUnlocked(status)) {
      this.#ranges.set(offset, offset, null)
      this.#park({ key, first: offset, last: offset, count: 1 })
    } else if (!isParked && !this.#list(offset, key) && isUnlocked(status)) {
      if (hasHistory(status)) this.#earlierStatus.set(offset, status)
      this.#ranges.set(offset, offset, BLOCKED)
    }
  }

  /** Lists the first parked record of a key. */
  unpark(offset: Offset, key: string): void {
    // After an unclean election, the offset can belong to another record than the one that was parked.
    const isInWindow = this.#ranges.from(offset).first <= offset
    if (!isInWindow) this.#ranges.set(offset, offset, this.#list(offset, key) ? UNDELIVERED : BLOCKED)
    this.advanceParked(key, offset + 1, 1)
  }

  advanceParked(key: string, first: Offset, count: number): void {
    this.parked.advance(key, first, count)
    this.#checkRefill(key)
  }

  hasRoom(key: string, { maxTracked }: Rules): boolean {
    const length = this.#lists.get(key)?.offsets.length ?? 0
    if (length >= Math.max(LISTED_MIN, maxTracked * SHARE_OF_ONE_LIST)) return false
    return length < LISTED_ALWAYS || this.#listOf.size < maxTracked * SHARE_OF_LONG_LISTS
  }

  /** Called when the offsets have left the window, that is, after their outcome is stored. */
  finished(first: Offset, last: Offset): void {
    for (let offset = first; offset <= last && offset < this.scanEnd; offset++) {
      const list = this.#listOf.get(offset)
      if (list === undefined) continue
      const { key, offsets } = list
      this.#listOf.delete(offset)
      this.#earlierStatus.delete(offset)
      offsets.splice(offsets.indexOf(offset), 1)
      if (offsets.length === 0) this.#lists.delete(key)
      else this.#unblock(offsets[0]!)
      this.#checkRefill(key)
    }
  }

  /** Returns an estimate of the number of records. */
  skipParkedBefore(offset: Offset): number {
    const before = this.parked.records
    if (this.parked.firstOffset >= offset) return 0
    for (const { key, first, last, count } of this.parked.byKey.values()) {
      if (first < offset) this.advanceParked(key, offset, Math.ceil((count * (offset - first)) / (last + 1 - first)))
    }
    return before - this.parked.records
  }

  /** Makes all blocked records available. */
  end(): void {
    assert(this.parked.byKey.size === 0, 'parked records would be lost')
    for (const offset of this.#listOf.keys()) this.#unblock(offset)
  }

  #mayPark(offset: Offset, { isOrdered, storesPages, maxTracked }: Rules): boolean {
    const hasRoom = this.parked.byKey.size < maxTracked * SHARE_OF_PARKED_KEYS
    return isOrdered && storesPages && hasRoom && offset >= this.#parksFrom
  }

  #park(records: ParkedKey): void {
    this.parked.add(records)
    this.#checkRefill(records.key)
  }

  /** Returns whether the record is the head. */
  #list(offset: Offset, key: string): boolean {
    let list = this.#lists.get(key)
    if (list === undefined) {
      list = { key, offsets: [offset] }
      this.#lists.set(key, list)
    } else {
      assert(offset > list.offsets.at(-1)!, 'the records of a key are listed in order')
      list.offsets.push(offset)
    }
    this.#listOf.set(offset, list)
    this.#checkRefill(key)
    return list.offsets.length === 1
  }

  #unblock(offset: Offset): void {
    const { first, status } = this.#ranges.from(offset)
    if (first <= offset && status === BLOCKED)
      this.#ranges.set(offset, offset, this.#earlierStatus.get(offset) ?? UNDELIVERED)
  }

  #checkRefill(key: string): void {
    if (this.parked.byKey.has(key) && (this.#lists.get(key)?.offsets.length ?? 0) < LISTED_MIN) this.#toRefill.add(key)
    else this.#toRefill.delete(key)
  }
}
