// How long the syncs of this process take, including their wait for a thread.
import { Times } from '../../protocol/times.ts'

/** The upper bounds of the histogram. */
export const SYNC_BUCKETS_MS = [0.25, 0.5, 1, 2.5, 5, 10, 25, 50, 100, 250, 1000, 5000] as const

interface PendingSync {
  readonly fromMs: number
}

export class SyncTimes extends Times {
  readonly #monotonicMs: () => number
  /** The oldest first. */
  readonly #pending = new Set<PendingSync>()

  constructor(monotonicMs: () => number) {
    super(SYNC_BUCKETS_MS)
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
    const ms = this.#monotonicMs() - sync.fromMs
    this.add(ms)
    return ms
  }
}
