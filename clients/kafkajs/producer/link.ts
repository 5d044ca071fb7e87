// What the responses of one broker show about the link to it. A distant broker needs more bytes in flight than a near one,
// and a link with little bandwidth must not get more than it carries within the timeouts.

/** A request that is written cannot be dropped at its deadline, and other requests wait behind it. So the bytes in flight
 *  are limited to what the link carries in this many of its shortest round trips. */
const WINDOW_ROUND_TRIPS = 64
/** The socket has a copy of each request. */
const MAX_WINDOW_BYTES = 16 * 1024 * 1024

export class Link {
  /** The time from the start of the latest request to its response. */
  latencyMs = 0
  readonly #transferMs: number
  #shortestMs = Number.POSITIVE_INFINITY
  #acknowledgedBytes = 0
  /** A lower bound. */
  #bytesPerMs = 0

  /** `transferMs` is how long a transfer may take without the risk of a timeout. */
  constructor(transferMs: number) {
    this.#transferMs = transferMs
  }

  get transferBytes(): number {
    return this.#bytesPerMs * this.#transferMs
  }

  get windowBytes(): number {
    if (this.#bytesPerMs === 0) return 0
    return Math.min(this.transferBytes, this.#bytesPerMs * this.#shortestMs * WINDOW_ROUND_TRIPS, MAX_WINDOW_BYTES)
  }

  /** Called at the start of a request. The result must be called at its end. */
  measure(bytes: number): (isAcknowledged: boolean) => void {
    const startMs = performance.now()
    const earlierBytes = this.#acknowledgedBytes
    return isAcknowledged => {
      this.#bytesPerMs = 0
      if (!isAcknowledged) return
      this.#acknowledgedBytes += bytes
      this.latencyMs = Math.max(performance.now() - startMs, 0.1)
      this.#shortestMs = Math.min(this.#shortestMs, this.latencyMs)
      this.#bytesPerMs = (this.#acknowledgedBytes - earlierBytes) / this.latencyMs
    }
  }
}
