// Limits the objects that handlers build for responses that can be much larger than their requests, such as all offsets
// of a group. A handler asks before it builds each part, and gives a part that does not fit an error code.
import { ErrorCode } from '../../protocol/errors.ts'
import { type MemoryLimit, NEEDS_MORE_MEMORY } from '../../protocol/memory-limit.ts'
import type { Limits } from './limits.ts'

const ENTRY_BYTES = 256
/** A response of this size is never refused because of other responses. */
const SMALL_BYTES = 256 * ENTRY_BYTES

export interface NoRoom {
  readonly errorCode: number
  readonly errorMessage: string
}

/** The entries of one response. */
export class ResponseEntries {
  readonly #limit: MemoryLimit
  readonly #mayWait: boolean
  #bytes = 0
  #refusal: NoRoom | null = null

  /** A response that is encoded at once is garbage before the next one is built. Responses that may wait share the
   *  limit. */
  constructor(limits: Pick<Limits, 'response-entries'>, when: 'at once' | 'may wait') {
    this.#mayWait = when === 'may wait'
    this.#limit = limits['response-entries']
  }

  /** Returns null if `entries` more may be built. After one refusal, all further parts are refused too. */
  take(entries: number): NoRoom | null {
    const bytes = entries * ENTRY_BYTES
    if (this.#refusal !== null) return this.#refusal
    if (this.#bytes + bytes <= SMALL_BYTES || this.#fits(bytes)) {
      this.#bytes += bytes
      return null
    }
    const isTooLarge = this.#bytes + bytes > this.#limit.maxBytes
    this.#refusal = {
      // Only responses about groups wait, so the code for "try again" is that of a coordinator.
      errorCode: isTooLarge ? ErrorCode.POLICY_VIOLATION : ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
      errorMessage: this.#limit.reached(`responses have too many entries: ask for less at a time, ${NEEDS_MORE_MEMORY}`)
    }
    return this.#refusal
  }

  #fits(bytes: number): boolean {
    return this.#bytes + bytes + (this.#mayWait ? this.#limit.usedBytes : 0) <= this.#limit.maxBytes
  }

  /** Counts the entries against other waiting responses until `response` is ready. */
  async during<T>(response: Promise<T>): Promise<T> {
    const bytes = this.#bytes
    this.#limit.usedBytes += bytes
    try {
      return await response
    } finally {
      this.#limit.usedBytes -= bytes
    }
  }
}
