// A histogram of durations. Adding one takes some nanoseconds and allocates no memory.

export class Times {
  /** Number of durations in each bucket. The last bucket counts the durations above all bounds. */
  readonly counts: number[]
  count = 0
  totalMs = 0
  readonly #boundsMs: readonly number[]

  /** `boundsMs` has the upper bounds of the buckets, in ascending order. */
  constructor(boundsMs: readonly number[]) {
    this.#boundsMs = boundsMs
    this.counts = new Array(boundsMs.length + 1).fill(0)
  }

  add(ms: number): void {
    const boundsMs = this.#boundsMs
    let bucket = 0
    while (bucket < boundsMs.length && ms > boundsMs[bucket]!) bucket++
    this.counts[bucket] = this.counts[bucket]! + 1
    this.count++
    this.totalMs += ms
  }

  /** `other` must have the same bounds. */
  addAll(other: Times): void {
    for (let bucket = 0; bucket < this.counts.length; bucket++) {
      this.counts[bucket] = this.counts[bucket]! + other.counts[bucket]!
    }
    this.count += other.count
    this.totalMs += other.totalMs
  }
}
