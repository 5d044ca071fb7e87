// The segments of one log, sorted by base offset. There is always at least one. The last one is the active segment,
// which receives all appends. The others count towards a limit that all logs share.
import assert from 'node:assert/strict'
import { type MemoryLimit, NEEDS_MORE_MEMORY } from '../../../protocol/memory-limit.ts'
import { firstIndexNotBefore } from '../../../protocol/search.ts'
import type { Offset } from '../../../protocol/types.ts'
import type { Segment } from './segment.ts'

/** What one segment takes on the heap. */
export const SEGMENT_HEAP_BYTES = 2500
/** At the limit, a log may still have this many segments, so that retention and compaction of most logs go on. */
export const FEW_SEGMENTS = 3
/** At the limit, other logs begin a new segment only after this many bytes. A terabyte of these takes 10 MB of heap. */
const LARGE_SEGMENT_BYTES = 256 * 1024 * 1024
const TOO_MANY = `logs have too many segments: raise segment.ms or segment.bytes, ${NEEDS_MORE_MEMORY}`

export class Segments {
  #sorted: Segment[]
  #limit: MemoryLimit | undefined

  constructor(sorted: Segment[], limit?: MemoryLimit) {
    assert(sorted.length > 0)
    this.#sorted = sorted
    this.#limit = limit
    this.#count(sorted.length - 1)
  }

  #count(segments: number): void {
    if (this.#limit) this.#limit.usedBytes += segments * SEGMENT_HEAP_BYTES
  }

  /** Called when the log is closed. */
  release(): void {
    this.#count(1 - this.count)
    this.#limit = undefined
  }

  /** Called when the settings ask for a new segment before the batch that ends at `last`. Returns true if the active
   *  segment has to take that batch all the same, because memory is short. */
  postponesRoll(last: Offset): boolean {
    const { active } = this
    if (this.#limit?.fits(SEGMENT_HEAP_BYTES) !== false || this.count < FEW_SEGMENTS) return false
    if (active.sizeInBytes >= LARGE_SEGMENT_BYTES || !active.offsetIndex.canHold(last)) return false
    this.#limit.reached(TOO_MANY)
    return true
  }

  get count(): number {
    return this.#sorted.length
  }

  get first(): Segment {
    return this.#sorted[0]!
  }

  get active(): Segment {
    return this.#sorted[this.#sorted.length - 1]!
  }

  get sizeInBytes(): number {
    let size = 0
    for (const segment of this.#sorted) size += segment.sizeInBytes
    return size
  }

  [Symbol.iterator](): Iterator<Segment> {
    return this.#sorted[Symbol.iterator]()
  }

  at(index: number): Segment | undefined {
    return this.#sorted[index]
  }

  /** Undefined also if the segment has left the log. */
  after(segment: Segment): Segment | undefined {
    const index = this.indexOf(segment)
    return index < 0 ? undefined : this.#sorted[index + 1]
  }

  indexOf(segment: Segment): number {
    const index = this.floorIndex(segment.baseOffset)
    return this.#sorted[index] === segment ? index : -1
  }

  /** Index of the last segment that begins at or before `offset`, -1 if there is none. */
  floorIndex(offset: Offset): number {
    const sorted = this.#sorted
    return firstIndexNotBefore(sorted.length, index => sorted[index]!.baseOffset <= offset) - 1
  }

  add(segment: Segment): void {
    assert(segment.baseOffset > this.active.baseOffset)
    this.#sorted.push(segment)
    this.#count(1)
  }

  /** Replaces the `count` segments that begin at `index`, and returns them. */
  replace(index: number, count: number, others: Segment[] = []): Segment[] {
    const removed = this.#sorted.splice(index, count, ...others)
    assert(this.#sorted.length > 0)
    this.#count(others.length - removed.length)
    return removed
  }
}
