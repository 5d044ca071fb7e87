// One share of the memory for requests and responses. Memory is granted in order of arrival. While any connection is
// waiting for memory, connections that hold memory and make no progress are closed.
import type { Clock, Timer } from '../runtime/clock.ts'

/** A connection that holds memory until its peer has sent the rest of a request or read the rest of a response. */
export interface Holder {
  /** Changes whenever the peer sends or reads bytes. If it stays the same between two checks, the peer has stalled. */
  readonly movedBytes: number
  /** Closes the connection. Called if the connection has stalled while other connections wait for memory. */
  abandon(reason: string): void
}

export interface Waiter {
  readonly bytes: number
  readonly granted: () => void
}

/** Memory of one kind, granted in order of arrival. */
export class Share {
  readonly #fits: (bytes: number) => boolean
  readonly #stalls: StallWatch
  usedBytes = 0
  readonly waiting = new Set<Waiter>()
  #isGranting = false

  constructor(stalls: StallWatch, fits: (bytes: number) => boolean) {
    this.#stalls = stalls
    this.#fits = fits
  }

  /** Returns true if the bytes are granted at once. Otherwise returns a waiter, and calls `granted` later unless the
   *  waiter is removed from `waiting`. */
  take(bytes: number, granted: () => void): Waiter | true {
    if (this.waiting.size === 0 && this.#fits(bytes)) {
      this.usedBytes += bytes
      return true
    }
    const waiter = { bytes, granted }
    this.waiting.add(waiter)
    this.#stalls.watch()
    return waiter
  }

  /** Grants memory to the waiters in order. A `granted` callback may free memory and so re-enter this method. The inner
   *  call returns at once and the outer loop continues, because deep recursion could overflow the stack. */
  grant(): void {
    if (this.#isGranting) return
    this.#isGranting = true
    try {
      for (const waiter of this.waiting) {
        if (!this.#fits(waiter.bytes)) return
        this.waiting.delete(waiter)
        this.usedBytes += waiter.bytes
        waiter.granted()
      }
    } finally {
      this.#isGranting = false
    }
  }
}

/** Closes connections that make no progress while other connections wait for memory. */
export class StallWatch {
  readonly #clock: Clock
  readonly #everyMs: number
  readonly #isWaitedFor: () => boolean
  readonly #reason: string
  readonly #holders = new Map<Holder, number>()
  #timer: Timer | null = null
  abandoned = 0

  constructor(clock: Clock, everyMs: number, reason: string, isWaitedFor: () => boolean) {
    this.#clock = clock
    this.#everyMs = everyMs
    this.#reason = reason
    this.#isWaitedFor = isWaitedFor
  }

  add(holder: Holder): void {
    this.#holders.set(holder, -1)
  }

  delete(holder: Holder): void {
    this.#holders.delete(holder)
  }

  /** Called when a connection begins to wait for memory. */
  watch(): void {
    this.#timer ??= this.#clock.after(this.#everyMs, () => this.#look())
  }

  #look(): void {
    this.#timer = null
    if (!this.#isWaitedFor()) {
      for (const holder of this.#holders.keys()) this.#holders.set(holder, -1)
      return
    }
    for (const [holder, before] of this.#holders) {
      const now = holder.movedBytes
      if (now !== before) this.#holders.set(holder, now)
      else {
        this.#holders.delete(holder)
        this.abandoned++
        holder.abandon(this.#reason)
      }
    }
    this.watch()
  }
}
