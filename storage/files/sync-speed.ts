// Decides whether the disk's syncs are slow: whether a small one typically takes more than a millisecond. On such a disk
// it pays to spend processor time in order to wait less. The disk counts as quick until its syncs show otherwise.
import { QUICK_MS } from './sync-credit.ts'

/** A slow sync adds 1 to the score. The disk becomes slow at this score, and quick again at 0. */
const SLOW_SCORE = 8
/** The score stays within this distance of 0, so a long past outweighs a few outliers, but not a lasting change. */
const SCORE_MAX = 64
/** A quick disk often seems slow on a machine whose processors are busy. A slow disk hardly ever seems quick. */
const QUICK_WEIGHT = 3
/** Any disk is slow while it writes much data, whether for this sync or for others. */
const LOADED_WEIGHT = 1 / 8

/** The time of a larger sync depends on the disk's throughput as much as on its latency. */
export const SMALL_SYNC_BYTES = 32 * 1024

export interface SyncSpeed {
  /** May change at any time, so it may decide only about speed, never about safety. */
  readonly isSlow: boolean
}

export class MeasuredSyncSpeed implements SyncSpeed {
  #score = 0
  #isSlow = false

  get isSlow(): boolean {
    return this.#isSlow
  }

  /** `waitedMs` is the part of `ms` in which the event loop did nothing else. The rest may have passed after the end of
   *  the sync, so it proves nothing. `isLoaded`: the sync was not small, or segments were synced at the same time. */
  add(ms: number, waitedMs: number, isLoaded: boolean): void {
    if (ms < QUICK_MS) this.#score = Math.max(-SCORE_MAX, this.#score - QUICK_WEIGHT)
    else if (waitedMs >= QUICK_MS) this.#score = Math.min(SCORE_MAX, this.#score + (isLoaded ? LOADED_WEIGHT : 1))
    this.#isSlow = this.#isSlow ? this.#score > 0 : this.#score >= SLOW_SCORE
  }
}
