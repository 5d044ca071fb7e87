// The partitions for which one pass of a fetch has to wait for the object store.

import type { Waiters } from '../runtime/waiters.ts'
import type { Loading, StoreReads, Wait } from './store-reads.ts'

export class StoreWaits {
  readonly among: Waiters[] = []
  retryMs = Number.POSITIVE_INFINITY
  /** What the response would have of the partitions that are being loaded. */
  #comingBytes = 0
  readonly #reads: StoreReads
  readonly #loadsEnded: number

  constructor(reads: StoreReads) {
    this.#reads = reads
    this.#loadsEnded = reads.loadsEnded
  }

  /** True if a load may have ended while the pass read another partition from the disk. */
  get isOutdated(): boolean {
    return this.#reads.loadsEnded !== this.#loadsEnded
  }

  /** A fetch has one urgent load, so fetches take turns however many partitions they have. It loads no more than its
   *  response has room for. */
  nextLoading(leftBytes: number): Loading {
    if (this.#comingBytes === 0) return 'urgent'
    return this.#comingBytes < leftBytes ? 'if-room' : 'none'
  }

  add({ waiters, retryMs, failure }: Wait, wantedBytes: number): void {
    if (waiters !== null) this.among.push(waiters)
    this.retryMs = Math.min(this.retryMs, retryMs)
    // A partition that cannot be read must not keep the others from being loaded.
    if (waiters !== null && failure === null) this.#comingBytes += Math.max(1, wantedBytes)
  }
}
