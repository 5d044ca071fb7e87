// What the responses of one broker show about the link to it. A distant broker needs more bytes in flight than a near one,
// and a link with little bandwidth must not get more than it carries within the timeouts.

/** A request that is written cannot be dropped at its deadline, and other requests wait behind it. So the bytes in flight
 *  are limited to what the link carries in this many of its shortest round trips. */
const WINDOW_ROUND_TRIPS = 64
/** The parts of the timeout that the window and one batch may take at the measured bandwidth. A batch has the wider
 *  margin, because its sends fail if the link gets so slow that it times out. */
const WINDOW_SHARE = 1 / 5
const BATCH_SHARE = 1 / 50
/** The socket has a copy of each request. */
const MAX_WINDOW_BYTES = 16 * 1024 * 1024

export class Link {
  /** The time from the start of the latest request to its response. */
  latencyMs = 0
  readonly #timeoutMs: number
  #shortestMs = Number.POSITIVE_INFINITY
  #acknowledgedBytes = 0
  /** A lower bound. */
  #bytesPerMs = 0

  constructor(timeoutMs: number) {
    this.#timeoutMs = timeoutMs
  }

  get batchBytes(): number {
    return this.#bytesPerMs * this.#timeoutMs * BATCH_SHARE
  }

  get windowBytes(): number {
    const windowMs = Math.min(this.#shortestMs * WINDOW_ROUND_TRIPS, this.#timeoutMs * WINDOW_SHARE)
    return Math.min(this.#bytesPerMs * windowMs, MAX_WINDOW_BYTES)
  }

  /** Called at the start of a request. The result must be called at its end, with the bytes that were acknowledged. */
  measure(): (bytes: number) => void {
    const startMs = performance.now()
    const earlierBytes = this.#acknowledgedBytes
    return bytes => {
      this.#bytesPerMs = 0
      if (bytes === 0) return
      this.#acknowledgedBytes += bytes
      this.latencyMs = Math.max(performance.now() - startMs, 0.1)
      this.#shortestMs = Math.min(this.#shortestMs, this.latencyMs)
      this.#bytesPerMs = (this.#acknowledgedBytes - earlierBytes) / this.latencyMs
    }
  }
}
