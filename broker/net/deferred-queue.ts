// A connection's queue of requests that may have large responses (Fetch). The requests run one at a time, and each
// starts only when there is memory for its response.
import type { MemoryBudget } from '../memory/budget.ts'
import { type ResponseAccount, ResponseReservation } from '../memory/responses.ts'
import type { Answer, DeferredRequest, Slot } from './slot.ts'

interface Waiting {
  readonly slot: Slot
  readonly request: DeferredRequest
}

export class DeferredQueue {
  readonly #budget: MemoryBudget
  readonly #onBegun: (slot: Slot, response: Answer) => void
  readonly #waiting: Waiting[] = []
  /** True while a request is in progress or waits for memory. */
  #isBusy = false
  /** Set while the next request waits for memory. Calling this function ends the wait. */
  #stopWaiting: (() => void) | null = null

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

  /** Starts the next request. Does nothing until `finished` has been called for the previous request. */
  beginNext(): void {
    const next = this.#waiting[0]
    if (this.#isBusy || next === undefined) return
    this.#isBusy = true
    const answers = this.#budget.answers[next.request.reader]
    if (answers.hasRoom) this.#begin(answers)
    else this.#stopWaiting = answers.whenFit(() => this.#begin(answers))
  }

  finished(): void {
    this.#isBusy = false
  }

  /** Removes the requests that have not begun, and returns their slots. */
  clear(): Slot[] {
    this.#stopWaiting?.()
    this.#stopWaiting = null
    return this.#waiting.splice(0).map(({ slot }) => slot)
  }

  #begin(answers: ResponseAccount): void {
    this.#stopWaiting = null
    const { slot, request } = this.#waiting.shift() as Waiting
    slot.lease = new ResponseReservation(answers)
    let response: Answer
    try {
      response = request.begin(slot.lease)
    } catch (error) {
      response = Promise.reject(error)
    }
    this.#onBegun(slot, response)
  }
}
