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
} from '../../../protocol/records/batch.ts'
import { decodeRecords, type LogRecord } from '../../../protocol/records/records.ts'
import type { Offset } from '../../../protocol/types.ts'

export interface Side {
  /** The log start offset and the last stable offset; as they were a moment ago, unless `isFresh`. */
  bounds(isFresh: boolean): Promise<readonly [Offset, Offset]>
  /** The committed batches with records, of those that overlap these offsets. */
  batches(from: Offset, upto: Offset): AsyncGenerator<Buffer, void>
}

export interface Pair {
  readonly name: string
  readonly compacts: boolean
  readonly here: Side
  readonly there: Side
}

const FAULTS = { missing: 'missing here', extra: 'only here', changed: 'not the same' } as const
type Fault = keyof typeof FAULTS

/** The source may compact again while its later records are read. */
const LATER_READS = 3
/** Bounds the memory, at about 100 MB. */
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
  const deleted = start > sourceStart && start > (await pair.there.bounds(true))[0]
  const ofStart = deleted ? [`the offsets ${sourceStart} to ${start - 1} are deleted only here`] : []
  return { differences: [...ofStart, ...comparison.differences], records: comparison.records }
}

class Comparison {
  records = 0
  readonly #pair: Pair
  readonly #faults = new Map<Fault, { count: number; first: Offset; last: Offset }>()
  /** The keys whose last record so far is on one side only. */
  readonly #open = new Map<string, readonly [Fault, Offset]>()
  #givenUpAt: Offset | null = null

  constructor(pair: Pair) {
    this.#pair = pair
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
    for (let reads = 0, next = upto; reads < LATER_READS && this.#open.size > 0; reads++) {
      const [, end] = await there.bounds(true)
      for await (const batch of there.batches(next, end))
        for (const each of decodeRecords(batch, 0)) this.#open.delete(keyOf(each))
      next = end
    }
    for (const [fault, offset] of this.#open.values()) this.#note(fault, offset)
    if (this.#faults.size === 0) return
    // Retention may have overtaken the reading.
    const start = Math.max((await here.bounds(true))[0], (await there.bounds(true))[0])
    for (const [fault, { last }] of this.#faults) if (last < start) this.#faults.delete(fault)
  }

  async #compare(here: AsyncGenerator<Buffer, void>, there: AsyncGenerator<Buffer, void>, from: Offset): Promise<void> {
    let own = (await here.next()).value
    let other = (await there.next()).value
    while (own || other) {
      const offset = Math.min(own ? lastOffset(own, 0) : Infinity, other ? lastOffset(other, 0) : Infinity)
      const [a = null, b = null] = [own, other].map(each => (each && lastOffset(each, 0) === offset ? each : null))
      if (a && b && this.#open.size === 0 && baseOffset(a, 0) >= from && haveSameRecords(a, b))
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
      // A tombstone deletes nothing on the side that lacks it.
      if ((own && other) || this.#open.get(key)?.[0] === fault) this.#open.delete(key)
      if (own && other) {
        if (!isDeepStrictEqual(contentOf(own), contentOf(other))) this.#note('changed', offset)
      } else if (!this.#pair.compacts) this.#note(fault, offset)
      // Compaction also removes old tombstones, and records without a key.
      else if (record.value !== null && record.key !== null) this.#open.set(key, [fault, offset])
    }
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
