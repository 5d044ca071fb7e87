// Waiters for an event, such as fetches that wait until a partition has more records. With many consumers, every append
// wakes all of them. Waiting must therefore be cheap: it adds a few entries to sets and allocates no closures.
import type { BrokerId, Offset } from '../../protocol/types.ts'
import type { Clock, Timer } from './clock.ts'

/** A request that waits for one or more events. After the first event, the request no longer waits for any other
 *  event. */
export interface Waiting {
  /** Set if this stands for a follower that has all records, and whose fetches skip the partition. */
  readonly idleFollowerId?: BrokerId
  wake(): void
  /** Like `wake`, but the request is then answered in any case, as if its time limit were reached. */
  endWait(): void
  /** Checks whether the request can be answered now. Called at the end of the turn in which `wake` was called. */
  look(): void
}

/** The waiters for one event. */
export class Waiters {
  /** An empty set is dropped. V8 replaces the table of a set after a few deletions. The old tables of a long-lived set
   *  are freed only by a full collection, and until then they keep their requests alive. */
  #waiting: Set<Waiting> | null = null

  add(waiting: Waiting): void {
    this.#waiting ??= new Set()
    this.#waiting.add(waiting)
  }

  delete(waiting: Waiting): void {
    if (this.#waiting?.delete(waiting) && this.#waiting.size === 0) this.#waiting = null
  }

  get size(): number {
    return this.#waiting?.size ?? 0
  }

  wake(): void {
    if (this.#waiting === null) return
    for (const each of this.#waiting) each.wake()
  }

  /** Wakes all but the idle followers that are in `isr`. */
  wakeOutside(isr: readonly BrokerId[]): void {
    for (const each of this.#waiting ?? []) if (!isr.includes(each.idleFollowerId ?? -1)) each.wake()
  }

  endWaits(): void {
    for (const each of this.#waiting ?? []) each.endWait()
  }
}

/** If at least this many fetches are waiting, a partition wakes its consumers in rounds. */
const CROWD = 8
/** The pause after a round of wake-ups, per woken consumer. The whole pause is capped at REST_MS_MAX. Waking a consumer
 *  takes about 25 us, so the pause is six times as long as the round. */
const REST_MS_EACH = 0.15
const REST_MS_MAX = 5

/** Waiting consumers of one partition. If there are fewer than CROWD, new records wake them at once. Otherwise the
 *  consumers are woken in rounds, and new records collect during the pauses between the rounds. Without these pauses,
 *  each record would cost a request and a response for each consumer. A consumer that has not yet read the records of
 *  the last round is served without waiting. */
export class PacedWaiters extends Waiters {
  readonly #clock: Clock
  #restsUntilMs = 0
  #timer: Timer | null = null
  #end: Offset = 0
  /** The offset up to which consumers could read when the last round began. */
  #toldEnd: Offset = 0

  constructor(clock: Clock) {
    super()
    this.#clock = clock
  }

  /** Called when consumers can read the partition up to `end`. */
  moved(end: Offset): void {
    this.#end = end
    if (this.#restsUntilMs > 0 && this.#clock.monotonicMs() < this.#restsUntilMs) {
      if (this.size > 0) this.#arm()
    } else this.#round()
  }

  /** How long a consumer with fetch offset `from` has to wait for the next round of wake-ups; 0 if it need not wait. */
  restMs(from: Offset): number {
    if (this.#restsUntilMs === 0 || from < this.#toldEnd) return 0
    return Math.max(0, this.#restsUntilMs - this.#clock.monotonicMs())
  }

  /** Adds a consumer to the next round of responses. A timer starts that round even if no record is appended. */
  addResting(waiting: Waiting): void {
    this.add(waiting)
    this.#arm()
  }

  #arm(): void {
    this.#timer ??= this.#clock.after(this.#restsUntilMs - this.#clock.monotonicMs(), () => {
      this.#timer = null
      this.#round()
    })
  }

  #round(): void {
    const { size } = this
    this.#toldEnd = this.#end
    this.#restsUntilMs = size < CROWD ? 0 : this.#clock.monotonicMs() + Math.min(size * REST_MS_EACH, REST_MS_MAX)
    this.wake()
  }
}

const ofSignals = new WeakMap<AbortSignal, Waiters>()

/** Returns the waiters that are woken when the signal is aborted. The signal gets a single listener for all of them. */
export function waitersFor(signal: AbortSignal): Waiters {
  let waiters = ofSignals.get(signal)
  if (waiters === undefined) {
    const made = new Waiters()
    signal.addEventListener('abort', () => made.wake(), { once: true })
    ofSignals.set(signal, made)
    waiters = made
  }
  return waiters
}
