// Compaction of transactions, without I/O (CleanedTransactionMetadata.java). Committed records are compacted like
// non-transactional records, and aborted records are removed. A marker and its entry in the index of aborted
// transactions are kept if this compaction has seen any batch of the transaction. Empty batches count, and so do
// batches that this compaction removes.
import {
  baseOffset,
  isControl,
  isTransactional,
  producerId,
  recordCount,
  sizeInBytes
} from '../../protocol/records/batch.ts'
import type { AbortedTransaction } from '../log/segments/aborted-index.ts'
import { type CompactionRules, compactBatch, compactMarker, emptied, type Steps } from './compaction.ts'

export interface FoundBatch {
  readonly buffer: Buffer
  readonly at: number
  /** The aborted transaction to which the batch belongs. */
  readonly aborted: AbortedTransaction | null
}

export interface Remains {
  readonly batch: Buffer | null
  /** An entry for the index of the compacted segment. */
  readonly aborted: AbortedTransaction | null
}

/** Tracks transactions during one compaction of a log. The caller must pass all batches in order, beginning with the
 *  first segment. */
export class TransactionCompaction {
  readonly #rules: CompactionRules
  /** The producers with a batch since their last marker. */
  readonly #withBatches = new Set<number>()
  /** The offset of the last marker that was removed, or -1. */
  removedMarkerOffset = -1

  constructor(rules: CompactionRules) {
    this.#rules = rules
  }

  *compact({ buffer, at, aborted }: FoundBatch, keepsEmpty: boolean): Steps<Remains> {
    const rules = this.#rules
    if (!isTransactional(buffer, at))
      return { batch: yield* compactBatch(buffer, at, rules, keepsEmpty), aborted: null }
    const original = buffer.subarray(at, at + sizeInBytes(buffer, at))
    // The last segment may extend beyond the range being compacted. Transactions may still be open there, so batches
    // beyond the range are kept unchanged.
    const isBeyond = baseOffset(buffer, at) > rules.map.latestOffset
    if (isControl(buffer, at)) {
      const hasBatches = recordCount(buffer, at) > 0 && this.#withBatches.delete(producerId(buffer, at))
      if (hasBatches || isBeyond) return { batch: original, aborted }
      const batch = yield* compactMarker(buffer, at, rules, keepsEmpty)
      if (batch === null || recordCount(batch, 0) === 0) this.removedMarkerOffset = baseOffset(buffer, at)
      return { batch, aborted: null }
    }
    this.#withBatches.add(producerId(buffer, at))
    if (isBeyond) return { batch: original, aborted: null }
    if (aborted === null) return { batch: yield* compactBatch(buffer, at, rules, keepsEmpty), aborted: null }
    return { batch: keepsEmpty ? emptied(buffer, at) : null, aborted: null }
  }
}
