// A connection's queue of requests that may have large responses (Fetch). The requests run one at a time.
import type { MemoryBudget } from './memory/budget.ts'
import { ResponseReservation } from './memory/responses.ts'
import type { Answer, DeferredRequest, Slot } from './slot.ts'

interface Waiting {
  readonly slot: Slot
  readonly request: DeferredRequest
}

export class DeferredQueue {
  readonly #budget: MemoryBudget
  readonly #onBegun: (slot: Slot, response: Answer) => void
  readonly #waiting: Waiting[] = []
  /** True while a request is in progress. */
  #isBusy = false

  constructor(budget: MemoryBudget, onBegun: (slot: Slot, response: Answer) => void) {
    this.#budget = budget
    this.#onBegun = onBegun
  }

  get isEmpty(): boolean {
    return this.#waiting.length === 0
  }

  add(slot: Slot, request: DeferredRequest): void {
    this.#waiting.push({ slot, request })
  }

  /** Starts the next request. Does nothing until `finished` has been called for the previous request. `hasRead`: whether
   *  the peer is known to read its responses. */
  beginNext(hasRead: boolean): void {
    if (this.#isBusy || this.isEmpty) return
    this.#isBusy = true
    const { slot, request } = this.#waiting.shift() as Waiting
    slot.lease = new ResponseReservation(this.#budget.answers[request.reader], hasRead)
    let response: Answer
    try {
      response = request.begin(slot.lease)
    } catch (error) {
      response = Promise.reject(error)
    }
    this.#onBegun(slot, response)
  }

  finished(): void {
    this.#isBusy = false
  }

  /** Removes the requests that have not begun, and returns their slots. */
  clear(): Slot[] {
    return this.#waiting.splice(0).map(({ slot }) => slot)
  }
}
