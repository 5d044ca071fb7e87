// Computes how much counters have grown during the last one to two minutes. Used for metrics that Kafka computes over a
// time window. The window advances at most once a minute, so additional readers of /metrics do not shorten it.

const WINDOW_MS = 60_000

export class Recent {
  #since: readonly number[] = []
  #next: { readonly atMs: number; readonly counts: readonly number[] } | null = null

  /**
   * Returns by how much each of these counts has grown during the last one to two minutes. If the process has not run
   * that long, returns the growth since the process started.
   */
  growth(counts: readonly number[], nowMs: number): number[] {
    if (this.#next === null || nowMs - this.#next.atMs >= WINDOW_MS) {
      this.#since = this.#next?.counts ?? []
      this.#next = { atMs: nowMs, counts: [...counts] }
    }
    return counts.map((count, index) => count - (this.#since[index] ?? 0))
  }
}

/**
 * Estimates a quantile of a histogram of durations, by interpolation within one bucket. `share` is from 0 to 1.
 * `counts` has one element more than `boundsMs`: the last element counts all longer durations. Null if all counts are
 * 0.
 */
export function quantile(share: number, boundsMs: readonly number[], counts: readonly number[]): number | null {
  const total = counts.reduce((sum, count) => sum + count, 0)
  const rank = share * total
  let below = 0
  for (const [bucket, count] of counts.entries()) {
    if (count > 0 && below + count >= rank) {
      const from = boundsMs[bucket - 1] ?? 0
      const to = boundsMs[bucket] ?? from
      return from + ((to - from) * (rank - below)) / count
    }
    below += count
  }
  return null
}
