// What the responses of one broker show about the link to it. A distant broker needs more bytes in flight than a near one,
// and a link with little bandwidth needs smaller requests.
import { TransferSize } from '../transfer-size.ts'
import { SHARED_BYTES } from './partition-queue.ts'

/** A request that is written cannot be dropped at its deadline, and other requests wait behind it. So the bytes in flight
 *  are limited to what the link carries in this many of its shortest round trips. */
const WINDOW_ROUND_TRIPS = 64
/** And to this many times the size of a transfer. */
const WINDOW_TRANSFERS = 3
/** The socket has a copy of each request. */
const MAX_WINDOW_BYTES = 16 * 1024 * 1024
/** 64 kbit/s. */
const SLOWEST_BYTES_PER_MS = 8

export class Link {
  readonly size: TransferSize
  /** The time from the start of the latest request to its response. */
  latencyMs = 0
  readonly #timeoutMs: number
  #shortestMs = Number.POSITIVE_INFINITY
  #acknowledgedBytes = 0

  constructor(timeoutMs: number) {
    this.size = new TransferSize(SHARED_BYTES, timeoutMs)
    this.#timeoutMs = timeoutMs
  }

  get windowBytes(): number {
    const { bytes, targetMs } = this.size
    return Math.min(
      bytes * Math.min(WINDOW_TRANSFERS, (this.#shortestMs * WINDOW_ROUND_TRIPS) / targetMs),
      MAX_WINDOW_BYTES
    )
  }

  /** The time to add to the timeout of a request that is larger than the link is known to carry. The operating system
   *  takes megabytes at once, and does not report their progress: at 25 KB/s, a record of 900 KB is followed by 36 s of
   *  silence. */
  transferMsOf(bytes: number): number {
    const slowestMs = bytes / SLOWEST_BYTES_PER_MS
    // The size shrinks no further than this, whatever the link carries: at 60 KB/s, 250 KB miss every timeout of 4 s.
    const mayMissTimeout = this.size.limitBytes === SHARED_BYTES && slowestMs > this.#timeoutMs
    return bytes > this.size.bytes || mayMissTimeout ? slowestMs : 0
  }

  /** Called at the start of a request. The result must be called at its end, with the bytes that were acknowledged. */
  measure(): (bytes: number) => void {
    const startMs = performance.now()
    const earlierBytes = this.#acknowledgedBytes
    return bytes => {
      if (bytes === 0) return
      this.#acknowledgedBytes += bytes
      this.latencyMs = Math.max(performance.now() - startMs, 0.1)
      this.#shortestMs = Math.min(this.#shortestMs, this.latencyMs)
      this.size.noteTransfer(this.#acknowledgedBytes - earlierBytes, this.latencyMs)
    }
  }
}
