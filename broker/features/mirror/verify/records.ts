// Compares what a consumer with read_committed gets from the two sides of a partition. Each side compacts at its own times,
// so in a compacted topic a record may be missing if the source has a later one for its key.
import { hash } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import {
  BATCH_HEADER_BYTES,
  baseOffset,
  baseTimestamp,
  lastOffset,
  maxTimestamp,
  recordCount
} from '../../../../protocol/records/batch.ts'
import { decodeRecords, type LogRecord } from '../../../../protocol/records/records.ts'
import type { Offset } from '../../../../protocol/types.ts'

export interface Side {
  /** The log start offset and the last stable offset; as they were a moment ago, unless `isFresh`. */
  bounds(isFresh: boolean): Promise<readonly [Offset, Offset]>
  /** The committed batches with records, of those that overlap these offsets. */
  batches(from: Offset, upto: Offset): AsyncGenerator<Buffer, void>
}

export interface Sides {
  readonly compacts: boolean
  /** With `compacts`: a record without a key still has to be on both sides. */
  readonly keepsKeyless?: boolean
  readonly here: Side
  readonly there: Side
}

export interface Pair extends Sides {
  readonly name: string
  /** The source's high watermark, heard after its first bounds, has been reached here. */
  hasCaughtUp(): boolean
  /** Whether the source's retention lets it delete all records before this offset. */
  hasExpired(offset: Offset): Promise<boolean>
}

const FAULTS = { missing: 'missing here', extra: 'only here', changed: 'not the same' } as const
type Fault = keyof typeof FAULTS

/** A difference in a compacted topic, unless a later record or a compaction ends it. */
interface Suspect {
  readonly fault: Fault
  readonly offset: Offset
  /** Where the value is that the other side does not end with. */
  readonly side: Side
  readonly valueOffset: Offset
}

/** The source may compact again while its later records are read. */
const LATER_READS = 3
/** Bounds the memory, at about 150 MB for values and as much for tombstones. */
const OPEN_KEYS_MAX = 1_000_000
const LONG_KEY_BYTES = 32

export async function compareRecords(
  pair: Pair,
  isQuick: boolean
): Promise<{ differences: string[]; records: number }> {
  const [[start, end], [sourceStart, sourceEnd]] = await Promise.all([
    pair.here.bounds(false),
    pair.there.bounds(false)
  ])
  const comparison = new Comparison(pair)
  if (!isQuick) await comparison.run(Math.max(start, sourceStart), Math.min(end, sourceEnd))
  const { differences, records } = comparison
  // Each side deletes whole segments, which end at other offsets.
  if (start > sourceStart && !(await pair.hasExpired(start)) && start > (await pair.there.bounds(true))[0])
    differences.unshift(`the offsets ${sourceStart} to ${start - 1} are deleted only here`)
  if (pair.hasCaughtUp()) {
    const [, stable] = await pair.here.bounds(true)
    if (stable >= sourceStart && stable < sourceEnd)
      differences.push(`the transaction at offset ${stable} is open only here, and holds up its consumers`)
  }
  return { differences, records }
}

/** Compares only the records between two offsets. If it is not complete, the one difference says why. */
export async function compareRange(
  sides: Sides,
  from: Offset,
  upto: Offset
): Promise<{ differences: string[]; records: number; isComplete: boolean }> {
  const comparison = new Comparison(sides)
  await comparison.run(from, upto)
  const { differences, records, isComplete } = comparison
  return { differences, records, isComplete }
}

class Comparison {
  records = 0
  readonly #pair: Sides
  readonly #faults = new Map<Fault, { count: number; first: Offset; last: Offset }>()
  /** The keys whose last record so far is on one side only. */
  readonly #open = new Map<string, Suspect>()
  /** The same for tombstones, which matter only if the other side still has a value. */
  readonly #tombstones = new Map<string, Omit<Suspect, 'valueOffset'>>()
  #givenUpAt: Offset | null = null

  constructor(pair: Sides) {
    this.#pair = pair
  }

  get isComplete(): boolean {
    return this.#givenUpAt === null
  }

  get differences(): string[] {
    if (this.#givenUpAt !== null)
      return [
        `more than ${OPEN_KEYS_MAX} keys differ up to offset ${this.#givenUpAt}; try again when both sides have been compacted`
      ]
    return Array.from(this.#faults, ([fault, { count, first }]) =>
      count === 1
        ? `the record at offset ${first} is ${FAULTS[fault]}`
        : `${count} records from offset ${first} on are ${FAULTS[fault]}`
    )
  }

  async run(from: Offset, upto: Offset): Promise<void> {
    const { here, there } = this.#pair
    await this.#compare(here.batches(from, upto), there.batches(from, upto), from)
    if (this.#givenUpAt !== null) return
    await this.#findDeletedValues(from, upto)
    for (const side of [here, there]) await this.#dropReplaced(side, upto)
    for (const side of [here, there]) await this.#noteRemaining(side)
    if (this.#faults.size === 0) return
    // Retention may have overtaken the reading.
    const start = Math.max((await here.bounds(true))[0], (await there.bounds(true))[0])
    for (const [fault, { last }] of this.#faults) if (last < start) this.#faults.delete(fault)
  }

  get #hasSuspects(): boolean {
    return this.#open.size + this.#tombstones.size > 0
  }

  /** Reads the copy again, since the keys that both sides have would not fit into memory. */
  async #findDeletedValues(from: Offset, upto: Offset): Promise<void> {
    if (this.#tombstones.size === 0) return
    for (const key of this.#open.keys()) this.#tombstones.delete(key)
    for await (const batch of this.#pair.here.batches(from, upto)) {
      for (const record of decodeRecords(batch, 0, { fromOffset: from })) {
        const key = keyOf(record)
        const tombstone = this.#tombstones.get(key)
        if (tombstone === undefined || record.offset >= tombstone.offset) continue
        if (record.value === null) this.#open.delete(key)
        else this.#open.set(key, { ...tombstone, valueOffset: record.offset })
      }
    }
  }

  async #dropReplaced(side: Side, from: Offset): Promise<void> {
    for (let reads = 0, next = from; reads < LATER_READS && this.#open.size > 0; reads++) {
      const [, end] = await side.bounds(true)
      for await (const batch of side.batches(next, end)) {
        for (const each of decodeRecords(batch, 0)) this.#open.delete(keyOf(each))
        if (this.#open.size === 0) return
      }
      next = Math.max(next, end)
    }
  }

  /** A value and its tombstone may both have gone since the value was read. */
  async #noteRemaining(side: Side): Promise<void> {
    const suspects = [...this.#open.values()]
      .filter(each => each.side === side)
      .sort((a, b) => a.valueOffset - b.valueOffset)
    if (suspects.length === 0) return
    const byOffset = new Map(suspects.map(each => [each.valueOffset, each]))
    for await (const batch of side.batches(suspects[0]!.valueOffset, suspects.at(-1)!.valueOffset + 1)) {
      for (const { offset } of decodeRecords(batch, 0)) {
        const suspect = byOffset.get(offset)
        if (suspect) this.#note(suspect.fault, suspect.offset)
      }
    }
  }

  async #compare(here: AsyncGenerator<Buffer, void>, there: AsyncGenerator<Buffer, void>, from: Offset): Promise<void> {
    let own = (await here.next()).value
    let other = (await there.next()).value
    while (own || other) {
      const offset = Math.min(own ? lastOffset(own, 0) : Infinity, other ? lastOffset(other, 0) : Infinity)
      const [a = null, b = null] = [own, other].map(each => (each && lastOffset(each, 0) === offset ? each : null))
      if (a && b && !this.#hasSuspects && baseOffset(a, 0) >= from && haveSameRecords(a, b))
        this.records += recordCount(a, 0)
      else this.#compareOneByOne(recordsIn(a, from), recordsIn(b, from))
      if (this.#open.size > OPEN_KEYS_MAX) {
        this.#givenUpAt = offset
        return
      }
      if (a) own = (await here.next()).value
      if (b) other = (await there.next()).value
    }
  }

  #compareOneByOne(here: ReadonlyMap<Offset, LogRecord>, there: ReadonlyMap<Offset, LogRecord>): void {
    for (const offset of [...new Set([...here.keys(), ...there.keys()])].sort((a, b) => a - b)) {
      const own = here.get(offset)
      const other = there.get(offset)
      const record = (own ?? other)!
      const fault = own ? 'extra' : 'missing'
      this.records++
      const key = keyOf(record)
      this.#tombstones.delete(key)
      if (own && other) {
        this.#open.delete(key)
        if (!isDeepStrictEqual(contentOf(own), contentOf(other))) this.#note('changed', offset)
      } else if (!this.#pair.compacts) this.#note(fault, offset)
      // Compaction also removes records without a key.
      else if (record.key !== null) this.#suspect(key, fault, record)
      else if (this.#pair.keepsKeyless) this.#note(fault, offset)
    }
  }

  #suspect(key: string, fault: Fault, { offset, value }: LogRecord): void {
    const { here, there } = this.#pair
    const isHere = fault === 'extra'
    if (value !== null) {
      this.#open.set(key, { fault, offset, side: isHere ? here : there, valueOffset: offset })
      return
    }
    // A tombstone deletes nothing on the side that lacks it.
    const deletesOwn = this.#open.get(key)?.fault === fault
    if (deletesOwn) this.#open.delete(key)
    if (!(deletesOwn && isHere) && this.#tombstones.size < OPEN_KEYS_MAX)
      this.#tombstones.set(key, { fault, offset, side: isHere ? there : here })
  }

  #note(fault: Fault, offset: Offset): void {
    const { count = 0, first = offset, last = offset } = this.#faults.get(fault) ?? {}
    this.#faults.set(fault, { count: count + 1, first: Math.min(first, offset), last: Math.max(last, offset) })
  }
}

function haveSameRecords(a: Buffer, b: Buffer): boolean {
  const hasSameHeader = [baseOffset, baseTimestamp, maxTimestamp].every(field => field(a, 0) === field(b, 0))
  return hasSameHeader && a.subarray(BATCH_HEADER_BYTES).equals(b.subarray(BATCH_HEADER_BYTES))
}

function recordsIn(batch: Buffer | null, fromOffset: Offset): Map<Offset, LogRecord> {
  return new Map(batch && Array.from(decodeRecords(batch, 0, { fromOffset }), each => [each.offset, each]))
}

function contentOf({ timestamp, key, value, headers }: LogRecord): unknown[] {
  return [timestamp, key, value, headers]
}

function keyOf({ key }: LogRecord): string {
  if (key === null) return ''
  return key.length < LONG_KEY_BYTES ? `=${key.toString('latin1')}` : hash('sha256', key, 'base64')
}
