// Limits the memory used by request bodies. The broker's main thread buffers each whole body before it passes the body
// to the console's thread.

/** The maximum size of one body. */
export const BODY_BYTES = 32 * 1024 * 1024
const USER_BYTES = 2 * BODY_BYTES
const ALL_BYTES = 6 * BODY_BYTES

export class BodyBudget {
  readonly #bytesOf = new Map<string, number>()
  #bytes = 0

  /** Reserves memory for a body, and returns a function that releases it. Returns null if the limit for this user or
   *  the total limit would be exceeded. */
  reserve(principal: string, bytes: number): (() => void) | null {
    if (this.#bytes + bytes > ALL_BYTES || (this.#bytesOf.get(principal) ?? 0) + bytes > USER_BYTES) return null
    this.#add(principal, bytes)
    return () => this.#add(principal, -bytes)
  }

  #add(principal: string, bytes: number): void {
    const own = (this.#bytesOf.get(principal) ?? 0) + bytes
    this.#bytes += bytes
    if (own === 0) this.#bytesOf.delete(principal)
    else this.#bytesOf.set(principal, own)
  }
}
