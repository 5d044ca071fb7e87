// Handles many deadlines with a single timer. Deadlines with the same duration expire in the order in which they were
// set. So there is a linked list for each duration, and the timer is set for the earliest deadline of all lists. Most
// waiting requests (Produce, Fetch) are answered before their timeout. Their deadlines are then cancelled and removed
// from the list completely, which keeps garbage collection cheap.
import type { Clock, Timer } from './clock.ts'

/** A deadline that can be passed to `cancel`. */
export interface Deadline {
  /** The expiry time, in units of `granularityMs`. */
  readonly due: number
}

class Entry implements Deadline {
  readonly due: number
  readonly expire: () => void
  before: Entry
  after: Entry

  constructor(due: number, expire: () => void) {
    this.due = due
    this.expire = expire
    this.before = this.after = this
  }

  /** Adds the entry at the end of the linked list that `head` belongs to. */
  join(head: Entry): void {
    this.before = head.before
    this.after = head
    head.before.after = this
    head.before = this
  }

  leave(): void {
    this.before.after = this.after
    this.after.before = this.before
    this.before = this.after = this
  }
}

/** Empty lists are deleted only when there are this many lists, because the same durations are usually needed again
 *  soon. */
const LENGTHS_KEPT = 64
/** Number of deadlines that may expire in one turn of the event loop. Further deadlines expire in later turns. With
 *  many consumers, thousands of deadlines may be due at the same time. */
const EXPIRED_MAX = 128

export class Deadlines {
  readonly #clock: Clock
  readonly #granularityMs: number
  /** For each duration in milliseconds, the head of a linked list of deadlines, earliest first. */
  readonly #lengths = new Map<number, Entry>()
  #lengthsKept = LENGTHS_KEPT
  #timer: Timer | null = null
  #timerDue = Number.POSITIVE_INFINITY

  /** A deadline never expires early. It expires up to `granularityMs` plus one millisecond late, or even later if very
   *  many deadlines are due. */
  constructor(clock: Clock, granularityMs = 5) {
    this.#clock = clock
    this.#granularityMs = granularityMs
  }

  add(afterMs: number, expire: () => void): Deadline {
    const lengthMs = Math.ceil(Math.max(0, afterMs))
    const entry = new Entry(Math.ceil((this.#clock.monotonicMs() + lengthMs) / this.#granularityMs), expire)
    entry.join(this.#lengths.get(lengthMs) ?? this.#newLength(lengthMs))
    if (entry.due < this.#timerDue) this.#arm(entry.due)
    return entry
  }

  /** Cancels a deadline. Has no effect on a deadline that was already cancelled. */
  cancel(deadline: Deadline): void {
    ;(deadline as Entry).leave()
  }

  /** Cancels all deadlines and the timer. */
  clear(): void {
    this.#lengths.clear()
    this.#timer?.cancel()
    this.#timerDue = Number.POSITIVE_INFINITY
  }

  #newLength(lengthMs: number): Entry {
    if (this.#lengths.size >= this.#lengthsKept) {
      for (const [key, head] of this.#lengths) if (head.after === head) this.#lengths.delete(key)
      this.#lengthsKept = Math.max(LENGTHS_KEPT, 2 * this.#lengths.size)
    }
    const head = new Entry(Number.POSITIVE_INFINITY, () => {})
    this.#lengths.set(lengthMs, head)
    return head
  }

  #arm(due: number): void {
    this.#timer?.cancel()
    this.#timerDue = due
    const waitMs = Math.max(0, due * this.#granularityMs - this.#clock.monotonicMs())
    this.#timer = this.#clock.after(waitMs, () => this.#expire())
  }

  #expire(): void {
    this.#timerDue = Number.POSITIVE_INFINITY
    const now = Math.floor(this.#clock.monotonicMs() / this.#granularityMs)
    let left = EXPIRED_MAX
    for (const head of this.#lengths.values()) {
      for (let first = head.after; first.due <= now && left > 0; first = head.after) {
        first.leave()
        first.expire()
        left--
      }
    }
    let earliest = Number.POSITIVE_INFINITY
    for (const head of this.#lengths.values()) if (head.after.due < earliest) earliest = head.after.due
    if (earliest < this.#timerDue) this.#arm(earliest)
  }
}
