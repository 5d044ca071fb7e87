// The calls of `flush` that wait for a sync of a log's segments. The sync rounds are numbered, because a round that is
// already running does not cover what was written after it began.
import type { MoldauError } from '../../../protocol/failure.ts'
import type { Offset } from '../../../protocol/types.ts'

interface Waiter {
  readonly round: number
  readonly resolve: (durableEnd: Offset) => void
  readonly reject: (error: MoldauError) => void
}

export class FlushWaiters {
  #waiters: Waiter[] = []
  #round = 0

  get isEmpty(): boolean {
    return this.#waiters.length === 0
  }

  /** Resolves with the durable end offset when the running round has ended, or the next one. */
  wait(round: 'running' | 'next'): Promise<Offset> {
    return new Promise((resolve, reject) => {
      this.#waiters.push({ round: round === 'next' ? this.#round + 1 : this.#round, resolve, reject })
    })
  }

  roundBegan(): void {
    this.#round++
  }

  roundEnded(durableEnd: Offset): void {
    if (this.isEmpty) return
    const waiters = this.#waiters
    this.#waiters = waiters.filter(waiter => waiter.round > this.#round)
    for (const waiter of waiters) if (waiter.round <= this.#round) waiter.resolve(durableEnd)
  }

  rejectAll(error: MoldauError): void {
    for (const waiter of this.#waiters.splice(0)) waiter.reject(error)
  }
}
