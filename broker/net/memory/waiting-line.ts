// The order in which requests or responses get memory. In the order of arrival alone, a client would wait behind every
// slow client that came before it, and a client's speed is known only after it has had memory. So three kinds of
// waiters take turns: the oldest one whose connection was fast before, the newest one, and the oldest one. The turn of
// the oldest guarantees that every waiter gets memory in the end.

export interface Waiter {
  readonly bytes: number
  readonly sinceMs: number
  /** Whether the connection's previous large transfer was fast. */
  readonly wasFast: boolean
}

/** A waiter that has waited this long is overdue: connections may be closed for it. */
const OVERDUE_MS = 150
/** Larger transfers take longer anyway, so their waiters are overdue later. */
const OVERDUE_BYTES_PER_MS = 16 * 1024

export function overdueMs({ bytes }: Waiter): number {
  return OVERDUE_MS + bytes / OVERDUE_BYTES_PER_MS
}

export class WaitingLine<W extends Waiter> {
  /** Oldest first. */
  readonly all: W[] = []
  readonly #fast = new Set<W>()
  #turn = 0
  #isServing = false

  /** The waiter whose turn it is. */
  get next(): W | undefined {
    if (this.#turn === 2) return this.all[0]
    return (this.#turn === 0 ? this.#fast.values().next().value : undefined) ?? this.all.at(-1)
  }

  add(waiter: W): void {
    this.all.push(waiter)
    if (waiter.wasFast) this.#fast.add(waiter)
  }

  delete(waiter: W): void {
    const index = this.all.indexOf(waiter)
    if (index >= 0) this.all.splice(index, 1)
    this.#fast.delete(waiter)
  }

  /** Calls `grant` for the waiters in turn, as long as they fit. `grant` may free memory and so call this method again.
   *  The inner call returns at once and the outer loop continues, because deep recursion could overflow the stack. */
  serve(fits: (waiter: W) => boolean, grant: (waiter: W) => void): void {
    if (this.#isServing) return
    this.#isServing = true
    try {
      for (let waiter = this.next; waiter !== undefined && fits(waiter); waiter = this.next) {
        this.delete(waiter)
        this.#turn = (this.#turn + 1) % 3
        grant(waiter)
      }
    } finally {
      this.#isServing = false
    }
  }
}
