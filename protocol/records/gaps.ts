// Finds offsets without a record, as compaction leaves them, by the headers of batches.
import type { Offset } from '../types.ts'
import { BATCH_HEADER_BYTES, baseOffset, lastOffset, recordCount, sizeInBytes } from './batch.ts'

/** A lower bound of the first offset from `from` on that the batches skip, or Infinity. Stops at an incomplete batch. */
export function firstGap(batches: Buffer, from: Offset): Offset {
  let next = from
  for (let at = 0; batches.length - at >= BATCH_HEADER_BYTES;) {
    const size = sizeInBytes(batches, at)
    if (size < BATCH_HEADER_BYTES || size > batches.length - at) break
    const base = baseOffset(batches, at)
    const end = lastOffset(batches, at) + 1
    if (base > next || recordCount(batches, at) < end - base) return next
    next = end
    at += size
  }
  return Number.POSITIVE_INFINITY
}
