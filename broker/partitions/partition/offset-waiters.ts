// Requests that wait for an offset of a partition. A request waits until its offset is reached by the high watermark,
// the low watermark or the end of the written records.

import { ErrorCode } from '../../../protocol/errors.ts'
import type { Offset } from '../../../protocol/types.ts'

export interface Waiter {
  /** Called once: with NONE when the offset is reached, or with the error that ends the wait. */
  done(errorCode: number): void
}

interface Entry {
  readonly offset: Offset
  readonly waiter: Waiter
  previous: Entry | null
  next: Entry | null
}

/** A linked list in ascending order of the offsets. It is usually empty or has one entry, and arrays would have to be
 *  allocated and grown for each request. */
export class OffsetWaiters {
  #first: Entry | null = null
  #last: Entry | null = null

  get isEmpty(): boolean {
    return this.#first === null
  }

  /** Searches for the insertion point from the end, because requests usually arrive in the order of their offsets. Only
   *  a duplicate batch has an earlier offset. */
  add(offset: Offset, waiter: Waiter): void {
    let previous = this.#last
    while (previous !== null && previous.offset > offset) previous = previous.previous
    const entry = { offset, waiter, previous, next: previous === null ? this.#first : previous.next }
    if (previous === null) this.#first = entry
    else previous.next = entry
    if (entry.next === null) this.#last = entry
    else entry.next.previous = entry
  }

  /** Calls back all requests that wait for this offset or a lower one. */
  release(reached: Offset): void {
    this.#tell(reached, ErrorCode.NONE)
  }

  fail(errorCode: number): void {
    this.#tell(Number.POSITIVE_INFINITY, errorCode)
  }

  /** The entries are removed before the first callback, because a callback may add or release waiters. */
  #tell(upto: Offset, errorCode: number): void {
    const first = this.#first
    let kept = first
    while (kept !== null && kept.offset <= upto) kept = kept.next
    if (kept === first) return
    this.#first = kept
    if (kept === null) this.#last = null
    else kept.previous = null
    for (let entry = first; entry !== kept && entry !== null; entry = entry.next) entry.waiter.done(errorCode)
  }
}
