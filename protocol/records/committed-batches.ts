// Selects the batches of a Fetch response that an application sees: no control batches, and none of an aborted
// transaction (KIP-98).
import type { Offset } from '../types.ts'
import { isControl, isTransactional, lastOffset, producerId } from './batch.ts'

export interface AbortedTransaction {
  readonly producerId: number
  readonly firstOffset: Offset
}

export class CommittedBatches {
  /** The transactions that have not begun yet, the earliest last. */
  readonly #ahead: AbortedTransaction[]
  readonly #abortedProducers = new Set<number>()

  constructor(aborted: readonly AbortedTransaction[] | null) {
    this.#ahead = (aborted ?? []).toSorted((one, other) => other.firstOffset - one.firstOffset)
  }

  /** Must be called for every batch of the partition's response, in order. */
  includes(buffer: Buffer, position: number): boolean {
    while (this.#ahead.length > 0 && this.#ahead.at(-1)!.firstOffset <= lastOffset(buffer, position)) {
      this.#abortedProducers.add(this.#ahead.pop()!.producerId)
    }
    if (isControl(buffer, position)) {
      // This marker ends the aborted transaction. Later records of the same producer may be committed.
      this.#abortedProducers.delete(producerId(buffer, position))
      return false
    }
    return !isTransactional(buffer, position) || !this.#abortedProducers.has(producerId(buffer, position))
  }
}
