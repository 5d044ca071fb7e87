// A limit on one kind of thing that clients can make a broker remember or build. The code that owns the things counts
// them here, and decides what happens at the limit. broker/limits/limits.ts has all limits of a broker.

export class MemoryLimit {
  /** In bytes, estimated. */
  usedBytes = 0
  /** How often something was refused or evicted because of this limit. */
  reachedCount = 0
  readonly #maxBytes: () => number
  readonly #onReached: (reason: string) => void

  constructor(maxBytes: () => number = () => Number.POSITIVE_INFINITY, onReached: (reason: string) => void = () => {}) {
    this.#maxBytes = maxBytes
    this.#onReached = onReached
  }

  get maxBytes(): number {
    return this.#maxBytes()
  }

  /** Whether `bytes` more stay within `fraction` of the limit. What does not grow always fits. */
  fits(bytes: number, fraction = 1): boolean {
    return bytes <= 0 || this.usedBytes + bytes <= this.maxBytes * fraction
  }

  /** Counts and reports a refusal or an eviction. Returns `reason`, which is also the message for the client. */
  reached(reason: string): string {
    this.reachedCount++
    this.#onReached(reason)
    return reason
  }
}

/** The end of a refusal's message. */
export const NEEDS_MORE_MEMORY = 'or give the broker a larger heap (docs/reference/limits.md)'
