// The sequence numbers of an idempotent producer in one partition, and when several of its batches may be in flight.
//
// A leader refuses a batch whose predecessor it lacks, so a batch may follow another without waiting for its response. After
// any failure, the batches are repeated one at a time, each with its numbers unless it is certainly not stored.
//
// A (0-9) is refused, and B (10-19) times out. B may be stored, so it keeps its numbers. The retry of A has at most ten
// records, so it ends before 10: the numbers before a batch in doubt go only to records that were ahead of it.
import { sequenceAfter } from '../../../protocol/records/batch.ts'
import type { TopicPartition } from '../../../protocol/types.ts'
import { keyOf } from '../by-topic.ts'
import type { Batch, ProducerSequence } from './batch.ts'
import type { ProducerIdAndEpoch } from './producer-id.ts'

/** A leader accepts any sequence number from a producer that it does not know, and would store a batch whose predecessor
 *  it has refused (KAFKA-15591). For example, it refuses A (0-9) for lack of replicas, stores B (10-19), and then
 *  refuses A for ever. An acknowledgement counts for this long as proof that it knows the producer. */
const KNOWN_MS = 5000

interface Numbers {
  /** The number after the last batch that is stored. */
  next: number
  /** The first numbers of the batches that may be stored. */
  readonly inDoubt: Set<number>
}

/** By partition. They belong to the producer id, which can pass from one producer to the next. */
const numbersByProducerId = new WeakMap<ProducerIdAndEpoch, Map<string, Numbers>>()

export class Sequences {
  readonly #key: string
  #stored: { readonly order: number; readonly idAndEpoch: ProducerIdAndEpoch; readonly ms: number } | undefined
  /** The sequence of a batch that follows those in flight. Undefined if none may. */
  #following: ProducerSequence | undefined

  constructor(place: TopicPartition) {
    this.#key = keyOf(place)
  }

  #numbersOf(idAndEpoch: ProducerIdAndEpoch): Numbers {
    if (!numbersByProducerId.has(idAndEpoch)) numbersByProducerId.set(idAndEpoch, new Map())
    const byPartition = numbersByProducerId.get(idAndEpoch)!
    if (!byPartition.has(this.#key)) byPartition.set(this.#key, { next: 0, inDoubt: new Set() })
    return byPartition.get(this.#key)!
  }

  mayFollow(batch: Batch): boolean {
    if (this.#following === undefined || batch.idAndEpoch !== undefined) return false
    return this.#following.idAndEpoch === this.#stored?.idAndEpoch && performance.now() < this.#stored.ms + KNOWN_MS
  }

  /** True if the partition has stored a later batch. Only its own sequence can then show that this one is stored too. */
  isOvertaken(batch: Batch): boolean {
    return batch.order < (this.#stored?.order ?? 0)
  }

  /** True if records before this batch were refused for good, so that no leader can have reached its sequence. */
  isBehindGap(batch: Batch): boolean {
    const { next, inDoubt } = this.#numbersOf(batch.sequence!.idAndEpoch)
    return batch.sequence!.baseSequence !== next && !inDoubt.has(next) && !this.isOvertaken(batch)
  }

  /** Returns false if the batch must wait until those in flight have ended. */
  assign(batch: Batch, idAndEpoch: ProducerIdAndEpoch): boolean {
    const isRepeated = batch.idAndEpoch !== undefined
    const following = this.#following
    this.#following = undefined
    if (batch.isPipelined && following?.idAndEpoch !== idAndEpoch) return false
    // A piece takes the place of the whole, so that the leader refuses it if it has the whole.
    const first = batch.whole?.sequence ?? { idAndEpoch, baseSequence: this.#numbersOf(idAndEpoch).next }
    batch.sequence ??= batch.isPipelined ? following! : first
    if (!isRepeated)
      this.#following = { idAndEpoch, baseSequence: sequenceAfter(batch.sequence.baseSequence, batch.recordCount) }
    return true
  }

  noteFailure({ sequence, isInDoubt }: Batch): void {
    if (isInDoubt) this.#numbersOf(sequence!.idAndEpoch).inDoubt.add(sequence!.baseSequence)
    this.#following = undefined
  }

  noteStored(batch: Batch): void {
    const { idAndEpoch, baseSequence } = batch.sequence!
    const numbers = this.#numbersOf(idAndEpoch)
    numbers.inDoubt.delete(baseSequence)
    if (this.isOvertaken(batch)) return
    numbers.next = sequenceAfter(baseSequence, batch.recordCount)
    this.#stored = { order: batch.order, idAndEpoch, ms: performance.now() }
  }
}
