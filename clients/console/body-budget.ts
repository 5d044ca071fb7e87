// Limits the memory of request bodies, which the broker's main thread receives whole before the console's thread gets
// them.

/** The maximum size of one body. */
export const BODY_BYTES = 32 * 1024 * 1024
const USER_BYTES = 2 * BODY_BYTES
const ALL_BYTES = 6 * BODY_BYTES

export class BodyBudget {
  readonly #bytesOf = new Map<string, number>()
  #bytes = 0

  /** Returns the function that ends the reservation, or null if the user or all users together have no room left. */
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
