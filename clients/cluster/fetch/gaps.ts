// The parts of a partition that its reader skips, and the size of a fetch that ends before the next one.
import { firstIndexNotBefore } from '../../../protocol/search.ts'
import type { Offset } from '../../../protocol/types.ts'

const FIRST_BYTES = 4096
const GROWTH = 8

export interface Gap {
  readonly from: Offset
  /** Exclusive. */
  readonly to: Offset
}

/** The first offset from `offset` on that is in none of the gaps, which ascend. */
export function afterGap(gaps: readonly Gap[], offset: Offset): Offset {
  const gap = gaps[firstIndexNotBefore(gaps.length, at => gaps[at]!.to <= offset)]
  return gap !== undefined && gap.from <= offset ? gap.to : offset
}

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
