// Caches the file positions at which recent disk reads of a log began and ended. A fetch that continues from one of
// these positions needs no index lookup.
import type { Offset } from '../../../protocol/types.ts'
import type { Boundary } from '../segments/batch-check.ts'
import type { Segment } from '../segments/segment.ts'
import type { ReadResult } from './read-result.ts'

/** Enough for 16 clients that read old records at the same time, with two positions each. */
const PLACES_MAX = 32

/** The position of a batch in a segment file. */
export interface Place extends Boundary {
  readonly segment: Segment
}

export interface DiskRead {
  readonly result: ReadResult
  /** The places of the first batch of the result, and of the next one after the result; null if nothing was read. */
  readonly places: { readonly first: Place; readonly next: Place } | null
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
  note(from: Offset, { result, places }: DiskRead): void {
    if (places === null) return
    this.#places ??= new Map()
    this.#note(this.#places, from, places.first)
    this.#note(this.#places, result.endOffset, places.next)
  }

  #note(places: Map<Offset, Place>, offset: Offset, place: Place): void {
    places.delete(offset)
    places.set(offset, place)
    if (places.size <= PLACES_MAX) return
    const [oldest] = places.keys()
    places.delete(oldest as Offset)
  }
}
