// Limits the memory of producer states in all logs of a broker, in three steps:
// 1. If the states take too much of the heap, those that were not used recently are packed (packed-producers.ts).
// 2. If the packed states take too much memory, those that were packed long ago are forgotten.
// 3. If there are none of that age, a leader refuses new producers. Forgetting a producer that may still repeat a batch
//    would let a duplicate into the log.
// A follower and a recovery cannot refuse. They forget younger states too, but only well above the limit, so this happens
// only on a broker with less memory than the leader had. A state with an open transaction is never packed or forgotten.
import { PRODUCER_ENTRY_BYTES } from '../../../protocol/cluster/producer-snapshot.ts'
import { ARRAY_ELEMENTS_MAX } from '../../../protocol/limits.ts'
import { MemoryLimit, NEEDS_MORE_MEMORY } from '../../../protocol/memory-limit.ts'

/** The producer states of one log. */
export interface LogProducers {
  readonly size: number
  /** When the oldest packed states were packed. Infinity if there are none. */
  readonly oldestPackedMs: number
  packOlderHalf(nowMs: number): void
  forgetOldest(): void
}

/** One state on the heap, with some of its five batches. */
export const STATE_BYTES = 600
/** Twice the longest default time for which a client repeats a batch (message.timeout.ms of librdkafka). */
export const RETRY_MS = 600_000
/** Packing and each checkpoint visit all states of a log on the heap, without yielding to the event loop. */
const LOG_STATES_MAX = 20_000
const REPLICA_FACTOR = 1.25
/** Kafka cannot read a snapshot with more than ARRAY_ELEMENTS_MAX entries. */
const LOG_PRODUCERS_MAX = ARRAY_ELEMENTS_MAX / REPLICA_FACTOR
/** One round of packing frees about this much. */
const PACKED_AT_ONCE_BYTES = 2000 * STATE_BYTES

export interface ProducerLimits {
  readonly heap: MemoryLimit
  readonly packed: MemoryLimit
}

export class ProducerMemory {
  readonly #heap: MemoryLimit
  readonly #packed: MemoryLimit
  readonly #clock: { monotonicMs(): number }
  /** The logs with states on the heap. The first one is packed next. */
  readonly #unpacked = new Set<LogProducers>()
  readonly #withPacked = new Set<LogProducers>()
  /** If open transactions fill the heap, packing is tried again only when this much is used. */
  #packAgainBytes = 0

  constructor(clock: { monotonicMs(): number }, limits?: ProducerLimits) {
    this.#clock = clock
    this.#heap = limits?.heap ?? new MemoryLimit()
    this.#packed = limits?.packed ?? new MemoryLimit()
  }

  /** Called when a log has `states` more states on the heap, and `packedBytes` more bytes of packed states. */
  changed(states: number, packedBytes: number): void {
    this.#heap.usedBytes += states * STATE_BYTES
    this.#packed.usedBytes += packedBytes
  }

  remove(log: LogProducers): void {
    this.#unpacked.delete(log)
    this.#withPacked.delete(log)
  }

  /** Called before a state is added to the `states` that `log` has on the heap. */
  makeRoom(log: LogProducers, states: number): void {
    if (states > 0 && states % LOG_STATES_MAX === 0) this.#pack(log)
    if (!this.#heap.fits(STATE_BYTES) && this.#heap.usedBytes >= this.#packAgainBytes) this.#packInTurn()
    this.#unpacked.add(log)
    if (this.#forget(log, REPLICA_FACTOR, 0).isForgotten) {
      this.#packed.reached('this replica has forgotten recent producers, because its leader accepts more than fit here')
    }
  }

  /** Returns why a leader must refuse a producer that `log` does not know, or null. */
  refusalOfNew(log: LogProducers): string | null {
    if (!this.#heap.fits(STATE_BYTES, 2)) {
      return this.#heap.reached(`too many transactions are open in too many partitions: end some, ${NEEDS_MORE_MEMORY}`)
    }
    const { fits, isForgotten } = this.#forget(log, 1, RETRY_MS)
    if (isForgotten) this.#packed.reached('idle producers were forgotten before producer.id.expiration.ms')
    if (fits) return null
    return this.#packed.reached(
      `too many new producers have written in the last ${RETRY_MS / 60_000} minutes: reuse producers, ${NEEDS_MORE_MEMORY}`
    )
  }

  #pack(log: LogProducers): void {
    log.packOlderHalf(this.#clock.monotonicMs())
    this.#withPacked.add(log)
  }

  #packInTurn(): void {
    const heap = this.#heap
    const wantedBytes = heap.usedBytes - Math.min(PACKED_AT_ONCE_BYTES, heap.maxBytes / 2)
    for (let left = this.#unpacked.size; left > 0 && heap.usedBytes > wantedBytes; left--) {
      const log = this.#unpacked.values().next().value as LogProducers
      this.#unpacked.delete(log)
      this.#unpacked.add(log)
      this.#pack(log)
    }
    this.#packAgainBytes = heap.usedBytes > wantedBytes ? heap.usedBytes + heap.maxBytes / 16 : 0
  }

  /** Forgets the oldest packed states until `log` and the broker are within `factor` times their limits, but none that
   *  were packed less than `ageMs` ago. */
  #forget(log: LogProducers, factor: number, ageMs: number): { fits: boolean; isForgotten: boolean } {
    for (let isForgotten = false; ; isForgotten = true) {
      const isLogFull = log.size >= LOG_PRODUCERS_MAX * factor
      if (!isLogFull && this.#packed.fits(PRODUCER_ENTRY_BYTES, factor)) return { fits: true, isForgotten }
      let oldest = log
      for (const each of isLogFull ? [] : this.#withPacked) {
        if (each.oldestPackedMs < oldest.oldestPackedMs) oldest = each
      }
      if (this.#clock.monotonicMs() - oldest.oldestPackedMs < ageMs) return { fits: false, isForgotten }
      oldest.forgetOldest()
    }
  }
}
