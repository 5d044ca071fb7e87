// The sequence numbers of an idempotent producer in one partition, and when several of its batches may be in flight.
//
// A leader refuses a batch whose predecessor it lacks, so a batch may follow another without waiting for its response. After
// any failure, the batches that have stamps are repeated one at a time, each with its stamp unless it is certainly not stored.
// The numbers before a batch in doubt go only to records that were ahead of it, so they never reach into its own.
import { sequenceAfter } from '../../../protocol/records/batch.ts'
import { keyOf, type Place } from '../by-topic.ts'
import type { Batch, Stamp } from './batch.ts'
import type { Identity } from './producer-id.ts'

/** A leader accepts any sequence number from a producer that it does not know, and would store a batch whose predecessor
 *  it has refused (KAFKA-15591). An acknowledgement counts for this long as proof that it knows the producer. */
const KNOWN_MS = 5000

interface Numbers {
  /** The number after the last batch that is stored. */
  next: number
  /** The first numbers of the batches that may be stored. */
  readonly inDoubt: Set<number>
}

/** By partition. They belong to the identity, which can pass from one producer to the next. */
const numbersByIdentity = new WeakMap<Identity, Map<string, Numbers>>()

export class Sequences {
  readonly #key: string
  #stored: { readonly order: number; readonly identity: Identity; readonly ms: number } | undefined
  /** The stamp of a batch that follows those in flight. Undefined if none may. */
  #following: Stamp | undefined

  constructor(place: Place) {
    this.#key = keyOf(place)
  }

  #numbersOf(identity: Identity): Numbers {
    if (!numbersByIdentity.has(identity)) numbersByIdentity.set(identity, new Map())
    const byPartition = numbersByIdentity.get(identity)!
    if (!byPartition.has(this.#key)) byPartition.set(this.#key, { next: 0, inDoubt: new Set() })
    return byPartition.get(this.#key)!
  }

  mayFollow(batch: Batch): boolean {
    if (this.#following === undefined || batch.identity !== undefined) return false
    return this.#following.identity === this.#stored?.identity && performance.now() < this.#stored.ms + KNOWN_MS
  }

  /** True if the partition has stored a later batch. Only its own stamp can then show that this one is stored too. */
  isOvertaken(batch: Batch): boolean {
    return batch.order < (this.#stored?.order ?? 0)
  }

  /** True if records before this batch were refused for good, so that no leader can have reached its stamp. */
  isBehindGap(batch: Batch): boolean {
    const { next, inDoubt } = this.#numbersOf(batch.stamp!.identity)
    return batch.stamp!.sequence !== next && !inDoubt.has(next) && !this.isOvertaken(batch)
  }

  /** Returns false if the batch must wait until those in flight have ended. */
  stamp(batch: Batch, identity: Identity): boolean {
    const isRepeated = batch.identity !== undefined
    const following = this.#following
    this.#following = undefined
    if (batch.isFollower && following?.identity !== identity) return false
    // A piece takes the place of the whole, so that the leader refuses it if it has the whole.
    const first = batch.whole?.stamp ?? { identity, sequence: this.#numbersOf(identity).next }
    batch.stamp ??= batch.isFollower ? following! : first
    if (!isRepeated) this.#following = { identity, sequence: sequenceAfter(batch.stamp.sequence, batch.recordCount) }
    return true
  }

  noteFailure({ stamp, isInDoubt }: Batch): void {
    if (isInDoubt) this.#numbersOf(stamp!.identity).inDoubt.add(stamp!.sequence)
    this.#following = undefined
  }

  noteStored(batch: Batch): void {
    const { identity, sequence } = batch.stamp!
    const numbers = this.#numbersOf(identity)
    numbers.inDoubt.delete(sequence)
    if (this.isOvertaken(batch)) return
    numbers.next = sequenceAfter(sequence, batch.recordCount)
    this.#stored = { order: batch.order, identity, ms: performance.now() }
  }
}
