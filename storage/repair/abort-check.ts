// Compares the indexes of aborted transactions with the markers that the scrub reads. This finds damage that is older
// than the checksums of the indexes, as in a log that Kafka or an older release has written.
import { readMarker } from '../../protocol/cluster/marker.ts'
import { baseOffset, isControl, isTransactional, producerId, recordCount } from '../../protocol/records/batch.ts'
import type { Offset } from '../../protocol/types.ts'
import { positionsIn } from '../log/segments/scan.ts'
import type { Segment } from '../log/segments/segment.ts'
import type { Segments } from '../log/segments/segments.ts'

/** Limits the memory for a log with many short-lived producers. */
const PRODUCERS_MAX = 10_000

export class AbortCheck {
  readonly #segments: Segments
  /** By producer id, the first batch with records since its last marker. */
  readonly #open = new Map<number, { readonly offset: Offset; readonly segment: Segment }>()
  /** By producer id, the offset of its last commit marker. */
  readonly #committed = new Map<number, Offset>()

  constructor(segments: Segments) {
    this.#segments = segments
  }

  /** Called when batches were skipped or truncated. */
  forget(): void {
    this.#open.clear()
    this.#committed.clear()
  }

  /** Takes the next batches of the log. Returns false if the index of their segment contradicts a marker. */
  accepts(segment: Segment, batches: Buffer): boolean {
    for (const at of positionsIn(batches)) {
      const producer = producerId(batches, at)
      if (recordCount(batches, at) === 0) {
        // It may stand for damaged batches that were given up, with a marker among them.
        if (producer < 0) this.forget()
      } else if (isControl(batches, at)) {
        if (!this.#acceptsMarker(segment, batches, at)) return false
      } else if (isTransactional(batches, at) && !this.#open.has(producer)) {
        this.#open.set(producer, { offset: baseOffset(batches, at), segment })
      }
    }
    return true
  }

  #acceptsMarker(segment: Segment, batches: Buffer, at: number): boolean {
    const producer = producerId(batches, at)
    const first = this.#open.get(producer)
    const marker = first === undefined ? null : readMarker(batches, at)
    if (first === undefined || marker === null) return true
    this.#open.delete(producer)
    // Compaction may have removed the records since they were read, and the entry with them.
    if (this.#segments.indexOf(first.segment) < 0) return true
    const offset = baseOffset(batches, at)
    const entry = segment.abortedIndex?.endingAt(offset) ?? null
    if (marker.commits) {
      if (this.#committed.size >= PRODUCERS_MAX) this.#committed.clear()
      this.#committed.set(producer, offset)
      return entry === null
    }
    if (entry?.producerId !== producer) return false
    return (this.#committed.get(producer) ?? -1) < entry.firstOffset && entry.firstOffset <= first.offset
  }
}
