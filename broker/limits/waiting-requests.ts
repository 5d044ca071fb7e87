// Limits the heap of decoded requests that wait for their responses. A request takes twenty times more memory after it
// is decoded, so a limit on received bytes is not enough. At the limit, the connection that holds the most is closed.
// So clients with small requests never notice the limit.
import { MoldauError } from '../../protocol/failure.ts'
import { type MemoryLimit, NEEDS_MORE_MEMORY } from '../../protocol/memory-limit.ts'
import { ELEMENT_BYTES } from './limits.ts'

/** Requests with at most this many elements are not counted, because their received bytes are limited well enough. */
export const UNCOUNTED_ELEMENTS = 16
/** A waiting request has no response yet. */
const WAITING_ELEMENT_BYTES = ELEMENT_BYTES / 2

export interface Requester {
  /** Aborted when the connection ends. */
  readonly signal: AbortSignal
  destroy(reason: Error): void
}

export class WaitingRequests {
  readonly #limit: MemoryLimit
  readonly #bytesOf = new Map<Requester, number>()
  readonly #watched = new WeakSet<Requester>()

  constructor(limit: MemoryLimit) {
    this.#limit = limit
  }

  /** Counts a request until the returned function is called or its connection ends. */
  add(connection: Requester, elements: number): () => void {
    if (connection.signal.aborted) return () => {}
    if (!this.#watched.has(connection)) {
      this.#watched.add(connection)
      connection.signal.addEventListener('abort', () => this.#forget(connection))
    }
    const bytes = elements * WAITING_ELEMENT_BYTES
    this.#change(connection, bytes)
    while (this.#limit.usedBytes > this.#limit.maxBytes && this.#bytesOf.size > 0) this.#closeLargest()
    return () => {
      if (this.#bytesOf.has(connection)) this.#change(connection, -bytes)
    }
  }

  #change(connection: Requester, bytes: number): void {
    const own = (this.#bytesOf.get(connection) ?? 0) + bytes
    this.#limit.usedBytes += bytes
    if (own > 0) this.#bytesOf.set(connection, own)
    else this.#bytesOf.delete(connection)
  }

  #forget(connection: Requester): void {
    this.#change(connection, -(this.#bytesOf.get(connection) ?? 0))
  }

  #closeLargest(): void {
    const [largest] = [...this.#bytesOf].reduce((most, each) => (each[1] > most[1] ? each : most))
    this.#forget(largest)
    const reason = `the requests in progress name too many partitions or other items: send smaller requests, ${NEEDS_MORE_MEMORY}`
    largest.destroy(new MoldauError('ERR_LIMIT', this.#limit.reached(reason)))
  }
}
