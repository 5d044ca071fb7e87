// Retries delayed fetches after an append. All fetches that were woken in one iteration of the event loop are retried
// together at the end of that iteration. If several fetches ask for the same records, the records are read only once.
import type { Offset } from '../../protocol/types.ts'
import type { Partition } from '../partitions/partition/partition.ts'
import type { Clock } from '../runtime/clock.ts'
import type { Waiting } from '../runtime/waiters.ts'

/** Records that one fetch has read, and that the other fetches of the same iteration can send too. The records are
 *  copied into one buffer. */
export interface SharedRead {
  readonly partition: Partition
  readonly from: Offset
  readonly upto: Offset
  readonly maxBytes: number
  readonly records: readonly Buffer[]
  readonly sizeInBytes: number
  readonly endOffset: Offset
}

/** The fetches that were woken in this iteration of the event loop. Each is retried only once, after all appends of the
 *  iteration. */
export class WokenFetches {
  readonly #clock: Clock
  #due: Waiting[] = []
  /** The result of the previous fetch, which the next fetch of the same iteration may use. Null between iterations. */
  shared: SharedRead | null = null
  /** Whether more than one fetch is retried in this iteration. */
  isShared = false

  constructor(clock: Clock) {
    this.#clock = clock
  }

  add(waiting: Waiting): void {
    if (this.#due.push(waiting) === 1) this.#clock.endOfTurn(() => this.#look())
  }

  #look(): void {
    const due = this.#due
    this.#due = []
    this.isShared = due.length > 1
    for (const each of due) each.look()
    this.isShared = false
    this.shared = null
  }
}
