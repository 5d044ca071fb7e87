// Decides which request failures a worker reports. A leader or coordinator change causes transient failures, which are
// not reported. If a failure persists, its message is reported once.

const REPORTED_AFTER_MS = 3000
/** A series of failures ends after this long without a failure. It is longer than the default request timeout, so that
 *  repeated timeouts count as one series. */
const SERIES_ENDS_AFTER_MS = 15_000
const MESSAGES_MAX = 100

interface Series {
  readonly firstMs: number
  lastMs: number
  isReported: boolean
}

export class LastingFailures {
  readonly #series = new Map<string, Series>()

  /** Counts a failure, and returns true if the worker should report it. `hasLasted` means that the caller has
   *  already repeated the request for some seconds. */
  add(message: string, nowMs: number, hasLasted = false): boolean {
    for (const [key, { lastMs }] of this.#series) if (nowMs - lastMs > SERIES_ENDS_AFTER_MS) this.#series.delete(key)
    const series = this.#series.get(message) ?? { firstMs: nowMs, lastMs: nowMs, isReported: false }
    if (this.#series.size < MESSAGES_MAX) this.#series.set(message, series)
    series.lastMs = nowMs
    if (series.isReported || (!hasLasted && nowMs - series.firstMs < REPORTED_AFTER_MS)) return false
    series.isReported = true
    return true
  }
}
