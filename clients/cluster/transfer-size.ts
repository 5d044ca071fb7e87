// How many bytes of records one request or response may carry on the link to a broker. It does no I/O.
//
// The size follows what the link has delivered in the target time. With a target of 2 s, 1 MB in 0.1 s allows 20 MB, and
// 20 MB in 10 s allows 4 MB again.

const TARGET_MS = 2000
/** The part of a short timeout that a transfer may take. */
const TIMEOUT_SHARE = 1 / 15

export class TransferSize {
  readonly targetMs: number
  /** What the link is known to deliver in the target time, but at least the least size. */
  bytes: number
  readonly #leastBytes: number
  #hasShrunk = false
  #hasQuota = false

  /** `timeoutMs` is for requests. The bytes of a response restart its timeout. */
  constructor(leastBytes: number, timeoutMs = Number.POSITIVE_INFINITY) {
    this.targetMs = Math.min(TARGET_MS, timeoutMs * TIMEOUT_SHARE)
    this.bytes = this.#leastBytes = leastBytes
  }

  /** A link counts as fast until it has been too slow once, so that a first request needs no measurement. */
  get limitBytes(): number {
    return this.#hasShrunk ? this.bytes : Number.POSITIVE_INFINITY
  }

  /** The broker may have waited on purpose for `waitMs` of the elapsed time. */
  noteTransfer(bytes: number, elapsedMs: number, waitMs = 0): void {
    const fitting = Math.floor((bytes * this.targetMs) / Math.max(elapsedMs, 0.1))
    if (elapsedMs - waitMs > this.targetMs) this.shrink(fitting)
    else this.bytes = Math.max(this.bytes, this.#hasQuota ? Math.min(fitting, 2 * bytes) : fitting)
  }

  /** Apache Kafka responds to a fetch that would exceed a quota with no records and a pause. The link's speed then says
   *  nothing: at 1 MB/s, 1 MB arrives in 50 ms, but a fetch of 10 MB gets only a pause of 9 s. */
  noteThrottle(askedBytes: number): void {
    this.#hasQuota = true
    this.shrink(Math.floor(Math.min(askedBytes, this.bytes) / 2))
  }

  shrink(bytes = 0): void {
    this.#hasShrunk = true
    this.bytes = Math.max(this.#leastBytes, Math.min(this.bytes, bytes))
  }
}
