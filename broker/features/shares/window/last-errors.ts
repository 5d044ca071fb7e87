// The latest error that a worker has reported for each unfinished record. The errors only serve people who look at a
// queue, so they are not stored, and their number is limited.
import { WORKER_ERROR_CHARACTERS } from '../../../../protocol/messages/share-acknowledge.ts'
import type { Offset } from '../../../../protocol/types.ts'

/** At the limit, the known records keep their entries, because tools list the oldest records. */
const RECORDS_MAX = 250
const ENTRY_BYTES = 80

const bytesOf = (error: string | undefined): number => (error === undefined ? 0 : ENTRY_BYTES + 2 * error.length)

export class LastErrors {
  /** An estimate of the memory. */
  bytes = 0
  readonly #errors = new Map<Offset, string>()

  set(first: Offset, last: Offset, error: string): void {
    for (let offset = first; offset <= last; offset++) {
      const earlier = this.#errors.get(offset)
      if (earlier === undefined && this.#errors.size >= RECORDS_MAX) return
      // A slice would keep the whole text in memory.
      const kept = Buffer.from(error.slice(0, WORKER_ERROR_CHARACTERS)).toString()
      this.bytes += bytesOf(kept) - bytesOf(earlier)
      this.#errors.set(offset, kept)
    }
  }

  remove(first: Offset, last: Offset): void {
    if (this.#errors.size === 0) return
    for (const offset of first === last ? [first] : this.#errors.keys()) {
      if (offset < first || offset > last) continue
      this.bytes -= bytesOf(this.#errors.get(offset))
      this.#errors.delete(offset)
    }
  }

  list(): { offset: Offset; error: string }[] {
    return Array.from(this.#errors, ([offset, error]) => ({ offset, error }))
  }
}
