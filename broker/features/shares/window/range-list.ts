// Ascending ranges of offsets, in chunks. Each chunk has its own summary and is stored as one page, so the cost of a
// change does not depend on the number of ranges. A chunk that is not in use keeps only its page in memory.
import assert from 'node:assert/strict'
import { firstIndexNotBefore } from '../../../../protocol/search.ts'
import type { Offset } from '../../../../protocol/types.ts'
import { decodePage, encodeRanges } from './page-format.ts'
import type { Page, Pages } from './pages.ts'
import { NEVER, type Range, type Status, UNDELIVERED } from './status.ts'
import { Summary } from './summary.ts'

export const CHUNK_RANGES = 160
/** Chunks are packed when more than this many are open. */
const OPEN_CHUNKS = 32
// Estimates of memory.
const RANGE_BYTES = 150
const PACKED_RANGE_BYTES = 8
const CHUNK_BYTES = 700

/** Whether the ranges with this summary can include one that the caller looks for. */
export type Wanted = (summary: Summary) => boolean

class Chunk implements Page {
  /** Null while the chunk is packed. */
  ranges: Range[] | null
  first: Offset = 0
  last: Offset = 0
  count = 0
  isRecent = true
  #summary: Summary | null = null
  #content: Buffer | null = null

  constructor(ranges: Range[]) {
    this.ranges = ranges
  }

  get summary(): Summary {
    if (this.#summary === null) {
      this.#summary = new Summary()
      for (const range of this.ranges!) this.#summary.add(range)
    }
    return this.#summary
  }

  get content(): Buffer {
    this.#content ??= encodeRanges(this.ranges!)
    return this.#content
  }

  /** A page has no locks, pending changes or errors of workers. */
  pack(): boolean {
    const { acquired, changing, archiving } = this.summary
    if (acquired + changing + archiving > 0 || this.last === NEVER) return false
    this.#content = this.content
    this.ranges = null
    return true
  }

  changed(ranges: Range[]): void {
    this.first = ranges[0]!.first
    this.last = ranges.at(-1)!.last
    this.count = ranges.length
    this.#summary = null
    this.#content = null
  }
}

export class RangeList {
  count = 0
  readonly #pages: Pages
  readonly #chunkRanges: number
  readonly #chunks: Chunk[] = []
  readonly #open = new Set<Chunk>()
  #summary: Summary | null = null
  #packedSummary: Summary | null = null

  /** The last range has no end, and is never removed. */
  constructor(first: Offset, pages: Pages, chunkRanges: number) {
    this.#pages = pages
    this.#chunkRanges = chunkRanges
    this.#add(0, [{ first, last: NEVER, status: UNDELIVERED }])
  }

  get first(): Offset {
    return this.#chunks[0]!.first
  }

  get lastRange(): Readonly<Range> {
    return this.#chunks.at(-1)!.ranges!.at(-1)!
  }

  get bytes(): number {
    let bytes = this.#chunks.length * CHUNK_BYTES + this.count * PACKED_RANGE_BYTES
    for (const { count } of this.#open) bytes += count * RANGE_BYTES
    return bytes
  }

  get summary(): Summary {
    if (this.#chunks.length === 1) return this.#chunks[0]!.summary
    if (this.#summary === null) {
      this.#summary = new Summary()
      this.#summary.merge(this.#summaryOfPacked())
      for (const chunk of this.#open) this.#summary.merge(chunk.summary)
    }
    return this.#summary
  }

  /** The range that contains the offset, or else the next one. */
  from(offset: Offset): Readonly<Range> {
    const ranges = this.#rangesOf(this.#chunks[indexFrom(this.#chunks, offset)]!)
    return ranges[indexFrom(ranges, offset)]!
  }

  /** Visits the ranges of the wanted chunks in order until `matches` returns true. It must not change any. */
  find(wanted: Wanted, matches: (range: Readonly<Range>) => boolean, from: Offset = 0): Readonly<Range> | undefined {
    const isOnlyOpen = this.#open.size < this.#chunks.length && !wanted(this.#summaryOfPacked())
    const chunks = isOnlyOpen ? [...this.#open].sort((a, b) => a.first - b.first) : this.#chunks
    for (let index = indexFrom(chunks, from); index < chunks.length; index++) {
      if (!wanted(chunks[index]!.summary)) continue
      for (const range of this.#rangesOf(chunks[index]!)) if (range.last >= from && matches(range)) return range
    }
    return undefined
  }

  /** Changes offsets that are all in one range, or all in none. The status null removes them. */
  set(first: Offset, last: Offset, status: Status | null): void {
    const at = indexFrom(this.#chunks, first)
    const ranges = this.#rangesOf(this.#chunks[at]!)
    let index = indexFrom(ranges, first)
    const range = ranges[index]!
    if (last >= range.first) {
      assert(range.first <= first && first <= last && last <= range.last, 'offsets must be in one range')
      if (range.first < first) ranges.splice(index++, 0, { first: range.first, last: first - 1, status: range.status })
      if (last < range.last) range.first = last + 1
      else ranges.splice(index, 1)
    }
    if (status !== null) insert(ranges, index, { first, last, status })
    this.#changed(at)
  }

  /** Packs the chunks that have not been used since the previous packing. */
  pack(): void {
    if (this.#open.size <= OPEN_CHUNKS) return
    for (const chunk of this.#open) {
      if (!chunk.isRecent && chunk.pack()) {
        this.#open.delete(chunk)
        this.#packedSummary?.merge(chunk.summary)
      }
      chunk.isRecent = false
    }
  }

  #summaryOfPacked(): Summary {
    if (this.#packedSummary === null) {
      this.#packedSummary = new Summary()
      for (const chunk of this.#chunks) if (chunk.ranges === null) this.#packedSummary.merge(chunk.summary)
    }
    return this.#packedSummary
  }

  #rangesOf(chunk: Chunk): Range[] {
    chunk.isRecent = true
    if (chunk.ranges === null) {
      chunk.ranges = decodePage(chunk.content).ranges
      this.#open.add(chunk)
      this.#packedSummary = null
    }
    return chunk.ranges
  }

  #add(at: number, ranges: Range[]): void {
    const chunk = new Chunk(ranges)
    this.#chunks.splice(at, 0, chunk)
    this.#open.add(chunk)
    this.#changed(at)
  }

  /** Splits a large chunk, and moves a small one into the next, so that all but the last are at least a quarter full. */
  #changed(at: number): void {
    const chunk = this.#chunks[at]!
    const ranges = chunk.ranges!
    this.#summary = null
    this.count -= chunk.count
    if (ranges.length < this.#chunkRanges / 4 && at < this.#chunks.length - 1) {
      this.#chunks.splice(at, 1)
      this.#open.delete(chunk)
      this.#pages.remove(chunk)
      this.#rangesOf(this.#chunks[at]!).unshift(...ranges)
      this.#changed(at)
      return
    }
    if (ranges.length > this.#chunkRanges) this.#add(at + 1, ranges.splice(ranges.length >> 1))
    chunk.changed(ranges)
    this.count += chunk.count
    this.#pages.change(chunk)
  }
}

/** The last entry must end at or after the offset. */
function indexFrom(entries: readonly { readonly last: Offset }[], offset: Offset): number {
  return firstIndexNotBefore(entries.length - 1, index => entries[index]!.last < offset)
}

/** Joins the range with its neighbours if they have the same status. */
function insert(ranges: Range[], index: number, range: Range): void {
  const next = index < ranges.length ? ranges[index] : undefined
  if (next?.status === range.status && next.first === range.last + 1) range.last = ranges.splice(index, 1)[0]!.last
  const previous = index > 0 ? ranges[index - 1] : undefined
  if (previous?.status === range.status && previous.last + 1 === range.first) previous.last = range.last
  else ranges.splice(index, 0, range)
}
