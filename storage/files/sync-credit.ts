// Decides whether a sync may block the event loop. Passing a sync to the thread pool wakes two threads, which costs more
// processor time than a quick disk's sync itself. But a blocked loop serves nobody, so only syncs that were quick earn
// the right to block. Invariant: in total the loop is blocked for at most twice QUICK_MS for each sync, plus one slow sync.

/** A blocking sync pays for its time beyond this. A quicker sync earns what it lacks of twice this time: on a machine
 *  whose processors are busy, many syncs of a quick disk seem slow, because their thread waits for a processor. */
export const QUICK_MS = 1
/** A few syncs have to be quick before the first one blocks. */
const FIRST_DEBT_MS = 6
/** A quick past pays for the outliers of a busy machine, but not for a disk that has become slow. */
const CREDIT_MS_MAX = 100
/** After a stall of the disk, thousands of syncs have to be quick again. */
const DEBT_MS_MAX = 5000

function creditFor(ms: number): number {
  return ms < QUICK_MS ? 2 * QUICK_MS - ms : QUICK_MS - ms
}

export class SyncCredit {
  #creditMs = -FIRST_DEBT_MS

  get mayBlock(): boolean {
    return this.#creditMs > 0
  }

  blocked(ms: number): void {
    this.#add(creditFor(ms))
  }

  /** A slow sync in the thread pool costs nothing, because its time includes the wait for a busy event loop. */
  ranInPool(ms: number): void {
    this.#add(Math.max(0, creditFor(ms)))
  }

  #add(ms: number): void {
    this.#creditMs = Math.max(-DEBT_MS_MAX, Math.min(this.#creditMs + ms, CREDIT_MS_MAX))
  }
}
