// Requests that wait for an offset of a partition. A request waits until its offset is reached by the high watermark,
// the low watermark or the end of the written records.

import { ErrorCode } from '../../protocol/errors.ts'
import type { Offset } from '../../protocol/types.ts'

export interface Waiter {
  /** Called once: with NONE when the offset is reached, or with the error that ends the wait. */
  done(errorCode: number): void
}

export class OffsetWaiters {
  /** The offsets that requests wait for, in ascending order. The request for each offset has the same index in
   *  `#waiters`. */
  #offsets: Offset[] = []
  #waiters: Waiter[] = []

  get isEmpty(): boolean {
    return this.#waiters.length === 0
  }

  /** Searches for the insertion point from the end, because requests usually arrive in the order of their offsets. Only
   *  a duplicate batch has an earlier offset. */
  add(offset: Offset, waiter: Waiter): void {
    const offsets = this.#offsets
    let at = offsets.length
    while (at > 0 && (offsets[at - 1] as Offset) > offset) at--
    if (at === offsets.length) {
      offsets.push(offset)
      this.#waiters.push(waiter)
    } else {
      offsets.splice(at, 0, offset)
      this.#waiters.splice(at, 0, waiter)
    }
  }

  /** Calls back all requests that wait for this offset or a lower one. */
  release(reached: Offset): void {
    const offsets = this.#offsets
    let count = 0
    while (count < offsets.length && (offsets[count] as Offset) <= reached) count++
    if (count > 0) this.#tell(count, ErrorCode.NONE)
  }

  fail(errorCode: number): void {
    this.#tell(this.#waiters.length, errorCode)
  }

  /** Calls back the first `count` requests. A callback may add new waiters. */
  #tell(count: number, errorCode: number): void {
    let told = this.#waiters
    if (count === told.length) {
      this.#waiters = []
      this.#offsets = []
    } else {
      told = told.splice(0, count)
      this.#offsets.splice(0, count)
    }
    for (const waiter of told) waiter.done(errorCode)
  }
}
