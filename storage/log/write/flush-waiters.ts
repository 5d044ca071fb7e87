// The calls of `flush` that wait for a sync of a log's segments. The sync rounds are numbered, because a round that is
// already running does not cover what was written after it began.
import type { MoldauError } from '../../../protocol/failure.ts'
import type { Offset } from '../../../protocol/types.ts'

interface Waiter {
  readonly round: number
  /** The round must reach this offset. */
  readonly end: Offset
  readonly resolve: (durableEnd: Offset) => void
  readonly reject: (error: MoldauError) => void
}

export class FlushWaiters {
  #waiters: Waiter[] = []
  #round = 0

  get isEmpty(): boolean {
    return this.#waiters.length === 0
  }

  /** Whether a round that begins now and reaches `end` would end a wait. */
  areServedBy(end: Offset): boolean {
    return this.#waiters.length > 0 && this.#waiters[0]!.end <= end
  }

  /** Resolves with the end offset of the first round that reaches `end`, from the running round or the next one on. */
  wait(round: 'running' | 'next', end: Offset): Promise<Offset> {
    return new Promise((resolve, reject) => {
      this.#waiters.push({ round: round === 'next' ? this.#round + 1 : this.#round, end, resolve, reject })
    })
  }

  roundBegan(): void {
    this.#round++
  }

  roundEnded(durableEnd: Offset): void {
    if (this.isEmpty) return
    const waiters = this.#waiters
    const isServed = ({ round, end }: Waiter): boolean => round <= this.#round && end <= durableEnd
    this.#waiters = waiters.filter(waiter => !isServed(waiter))
    for (const waiter of waiters) if (isServed(waiter)) waiter.resolve(durableEnd)
  }

  rejectAll(error: MoldauError): void {
    for (const waiter of this.#waiters.splice(0)) waiter.reject(error)
  }
}
