// The traffic of this broker during the last hour, for the console's charts. Traffic comes only with requests, so the
// first request of each interval ends the interval before it. No timer runs, and intervals without traffic take no
// memory.

export const INTERVAL_MS = 10_000
export const HISTORY_MS = 3_600_000

export interface TrafficCounts {
  readonly recordsIn: number
  readonly bytesIn: number
  readonly bytesOut: number
  /** The histogram of the durations of Produce requests. */
  readonly produceCounts: number[]
}

const NONE: TrafficCounts = { recordsIn: 0, bytesIn: 0, bytesOut: 0, produceCounts: [] }

export class TrafficHistory {
  readonly #totals: () => TrafficCounts
  readonly #intervals: { readonly startMs: number; readonly counts: TrafficCounts }[] = []
  #before = NONE
  #endMs = Number.NEGATIVE_INFINITY

  /** `totals` returns a copy of the counters since the start. */
  constructor(totals: () => TrafficCounts) {
    this.#totals = totals
  }

  /** Called before each request is counted, with the monotonic time. */
  advance(nowMs: number): void {
    if (nowMs >= this.#endMs) this.#endInterval(nowMs)
  }

  /** Returns the ended intervals that had traffic, the oldest first. Ages are used instead of times, because the clocks
   *  of brokers may differ. */
  intervals(nowMs: number): (TrafficCounts & { readonly ageMs: number })[] {
    this.advance(nowMs)
    return this.#intervals.map(({ startMs, counts }) => ({ ageMs: Math.round(nowMs - startMs), ...counts }))
  }

  #endInterval(nowMs: number): void {
    const before = this.#before
    const totals = this.#totals()
    const counts = {
      recordsIn: totals.recordsIn - before.recordsIn,
      bytesIn: totals.bytesIn - before.bytesIn,
      bytesOut: totals.bytesOut - before.bytesOut,
      produceCounts: totals.produceCounts.map((count, bucket) => count - (before.produceCounts[bucket] ?? 0))
    }
    if (counts.bytesIn > 0 || counts.bytesOut > 0) this.#intervals.push({ startMs: this.#endMs - INTERVAL_MS, counts })
    this.#before = totals
    this.#endMs = (Math.floor(nowMs / INTERVAL_MS) + 1) * INTERVAL_MS
    while (nowMs - (this.#intervals[0]?.startMs ?? nowMs) > HISTORY_MS) this.#intervals.shift()
  }
}
