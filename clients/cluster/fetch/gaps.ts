// Limits the fetches from one partition to about the bytes before the next part that its reader skips.
import type { Offset } from '../../../protocol/types.ts'
import type { Gap } from '../../operations/ranges.ts'

const FIRST_BYTES = 4096
const GROWTH = 8

export class FetchSize {
  #bytesPerOffset = 0
  #leastBytes = FIRST_BYTES

  before(gaps: readonly Gap[], offset: Offset): number {
    const next = gaps.find(each => each.to > offset)
    return this.between(offset, next?.from ?? Number.POSITIVE_INFINITY)
  }

  between(from: Offset, to: Offset): number {
    if (to === Number.POSITIVE_INFINITY) return to
    return Math.max(this.#leastBytes, Math.ceil((to - from) * this.#bytesPerOffset) + FIRST_BYTES)
  }

  /** Only one partition of a response gets a batch above its limit (KIP-74), so the limit grows while nothing arrives. */
  noteResponse(bytes: number, offsets: number): void {
    if (offsets > 0) this.#bytesPerOffset = bytes / offsets
    else this.#leastBytes *= GROWTH
  }
}
