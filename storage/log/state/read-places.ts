// Caches the file positions at which recent disk reads of a log began and ended. A fetch that continues from one of
// these positions needs no index lookup.
import type { Offset } from '../../../protocol/types.ts'
import type { Segment } from '../segments/segment.ts'
import type { ReadResult } from './read-result.ts'

/** Enough for 16 clients that read old records at the same time, with two positions each. */
const PLACES_MAX = 32

/** The position of a batch in a segment file. */
export interface Place {
  readonly segment: Segment
  readonly position: number
}

export interface DiskRead {
  readonly result: ReadResult
  /** Position of the next batch after the result; null if nothing was read. */
  readonly next: Place | null
}

export class ReadPlaces {
  /** Incremented at the beginning and at the end of each truncation. If the number has changed during a read, the
   *  result of the read is invalid. */
  generation = 0
  /** Oldest first. */
  #places: Map<Offset, Place> | null = null

  invalidate(): void {
    this.generation++
    this.#places = null
  }

  get(offset: Offset): Place | undefined {
    return this.#places?.get(offset)
  }

  /** Stores where the read ended and where it began. The beginning is needed too: a fetch that has found too few bytes
   *  waits, and then reads the same range again. */
  note(from: Offset, { result, next }: DiskRead): void {
    if (next === null) return
    this.#places ??= new Map()
    const { segment, position } = next
    this.#note(this.#places, from, { segment, position: position - result.sizeInBytes })
    this.#note(this.#places, result.endOffset, next)
  }

  #note(places: Map<Offset, Place>, offset: Offset, place: Place): void {
    places.delete(offset)
    places.set(offset, place)
    if (places.size <= PLACES_MAX) return
    const [oldest] = places.keys()
    places.delete(oldest as Offset)
  }
}
