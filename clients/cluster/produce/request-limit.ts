// How many bytes of different sends one Produce request may combine. A broker does not announce its
// socket.request.max.bytes, and closes the connection of a larger request.

/** Azure Event Hubs has the lowest known default, 1,046,528 bytes. */
const DEFAULT_BYTES = 1_000_000
const SMALLEST_BYTES = 16 * 1024
/** The connections may have been closed for another reason. */
const LOWERED_MS = 300_000

export class RequestLimit {
  #acceptedBytes = SMALLEST_BYTES
  #lowered: { bytes: number; untilMs: number } | undefined

  get bytes(): number {
    if (this.#lowered !== undefined && performance.now() > this.#lowered.untilMs) this.#lowered = undefined
    return this.#lowered?.bytes ?? DEFAULT_BYTES
  }

  noteAccepted(bytes: number): void {
    this.#acceptedBytes = Math.max(this.#acceptedBytes, bytes)
  }

  /** For a request whose records have lost their connection repeatedly. */
  noteClosed(bytes: number): void {
    if (bytes <= this.#acceptedBytes) return
    const lower = Math.min(this.bytes, Math.max(this.#acceptedBytes, bytes / 2))
    this.#lowered = { bytes: lower, untilMs: performance.now() + LOWERED_MS }
  }
}
