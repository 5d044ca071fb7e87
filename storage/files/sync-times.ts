// How long the syncs of this process take, including their wait for a thread.

/** The upper bounds of the histogram. */
export const SYNC_BUCKETS_MS = [0.25, 0.5, 1, 2.5, 5, 10, 25, 50, 100, 250, 1000, 5000] as const

interface PendingSync {
  readonly fromMs: number
}

export class SyncTimes {
  /** The last element counts the syncs above the last bound. */
  readonly counts: number[] = Array(SYNC_BUCKETS_MS.length + 1).fill(0)
  totalMs = 0
  readonly #monotonicMs: () => number
  /** The oldest first. */
  readonly #pending = new Set<PendingSync>()

  constructor(monotonicMs: () => number) {
    this.#monotonicMs = monotonicMs
  }

  /** 0 if no sync is pending. */
  get oldestPendingMs(): number {
    for (const { fromMs } of this.#pending) return this.#monotonicMs() - fromMs
    return 0
  }

  begin(): PendingSync {
    const sync = { fromMs: this.#monotonicMs() }
    this.#pending.add(sync)
    return sync
  }

  /** Returns the duration. */
  end(sync: PendingSync): number {
    this.#pending.delete(sync)
    return this.add(this.#monotonicMs() - sync.fromMs)
  }

  add(ms: number): number {
    let index = 0
    while (index < SYNC_BUCKETS_MS.length && ms > SYNC_BUCKETS_MS[index]!) index++
    this.counts[index]!++
    this.totalMs += ms
    return ms
  }
}
