// Before the first write of a transaction to a partition, the leader makes sure that the coordinator knows the partition
// (KIP-890). Otherwise a late write could begin a transaction that never gets a marker, and the last stable offset would
// never advance again.
import { EPOCH_PER_TRANSACTION, type Marker } from '../../../protocol/cluster/marker.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { NO_SEQUENCE } from '../../../protocol/records/batch.ts'
import type { LeaderEpoch, TopicPartition } from '../../../protocol/types.ts'
import type { Partition } from '../../partitions/partition/partition.ts'
import { isIdTooLong } from '../limits.ts'
import type { Producer } from '../transaction.ts'

export interface Writer extends Producer {
  readonly transactionalId: string
  /** True if the producer has added the partition itself. False if the leader has to add the partition (transaction
   *  version 2). */
  readonly verifyOnly: boolean
}

/**
 * Receives the result of a verification. With NONE, the write is allowed, and the callback must append the batch before
 * returning. Otherwise a marker could be appended first.
 */
export type Verdict = (errorCode: number) => void

export interface VerificationOptions {
  /** transaction.partition.verification.enable */
  isEnabled(): boolean
  /** The leader epoch of the coordinator that `ask` would ask, by this broker's metadata. */
  coordinatorEpochOf(transactionalId: string): LeaderEpoch
  ask(writer: Writer, partition: TopicPartition, done: Verdict): void
}

/** A request to the coordinator, and the writes that wait for the response. The writes are in arrival order. */
interface Pending {
  readonly writer: Writer
  readonly leaderEpoch: LeaderEpoch
  readonly writes: { readonly sequence: number; readonly done: Verdict }[]
}

/**
 * The maximum number of entries in `#refused`. An entry is needed only until its producer has retried the refused
 * batch.
 */
const REFUSED_MAX = 50_000

export class Verification {
  readonly #o: VerificationOptions
  readonly #pending = new WeakMap<Partition, Map<number, Pending>>()
  /** For each producer that has no state in the log: the lowest sequence number of its refused batches. The log accepts
   *  any sequence number from a producer without state, so a later batch could be appended before the retry of the
   *  refused batch (VerificationStateEntry.java). */
  readonly #refused = new Map<string, number>()

  constructor(options: VerificationOptions) {
    this.#o = options
  }

  /** Returns the error code for a write if the coordinator is not needed, otherwise null. */
  check(partition: Partition, writer: Writer): number | null {
    const state = partition.log.producers.get(writer.producerId)
    const asked = this.#pending.get(partition)?.get(writer.producerId)?.writer
    if (writer.producerEpoch < Math.max(0, state?.producerEpoch ?? 0, asked?.producerEpoch ?? 0)) {
      return ErrorCode.INVALID_PRODUCER_EPOCH
    }
    if (asked !== undefined) return null
    const isOpen = state?.producerEpoch === writer.producerEpoch && state.currentTxnFirstOffset >= 0
    if (isOpen || (writer.verifyOnly && !this.#o.isEnabled())) return ErrorCode.NONE
    // If the transactional id is too long to encode, refuse it here. Otherwise the whole request to the coordinator
    // would fail, for the other producers in that request too.
    return isIdTooLong(writer.transactionalId) ? ErrorCode.INVALID_PRODUCER_ID_MAPPING : null
  }

  /** Asks the coordinator after `check` has returned null. `sequence` is NO_SEQUENCE for the offsets of a group. */
  verify(partition: Partition, writer: Writer, sequence: number, done: Verdict): void {
    const all = this.#pending.get(partition) ?? new Map<number, Pending>()
    this.#pending.set(partition, all)
    const earlier = all.get(writer.producerId)
    if (earlier?.writer.producerEpoch === writer.producerEpoch) {
      earlier.writes.push({ sequence, done })
      return
    }
    if (earlier) this.#settle(partition, earlier, ErrorCode.INVALID_PRODUCER_EPOCH)
    const pending = { writer, leaderEpoch: partition.leaderEpoch, writes: [{ sequence, done }] }
    all.set(writer.producerId, pending)
    // A coordinator that was replaced without noticing still approves the transactions that its successor has ended.
    // That does harm only if the marker is already in this log, and then the marker shows the successor's epoch.
    const markedBy = partition.log.producers.get(writer.producerId)?.coordinatorEpoch ?? -1
    if (markedBy > this.#o.coordinatorEpochOf(writer.transactionalId)) {
      this.#settle(partition, pending, ErrorCode.COORDINATOR_NOT_AVAILABLE)
      return
    }
    this.#o.ask(writer, partition.topicPartition, errorCode => {
      if (all.get(writer.producerId) !== pending) return
      // The result is valid only if this broker has been the leader throughout. Otherwise another leader may have
      // appended the transaction's marker meanwhile.
      const hasLed = partition.isLeader && partition.leaderEpoch === pending.leaderEpoch
      const answer = errorCode === ErrorCode.PRODUCER_FENCED ? ErrorCode.INVALID_PRODUCER_EPOCH : errorCode
      this.#settle(partition, pending, hasLed ? answer : ErrorCode.NOT_LEADER_OR_FOLLOWER)
    })
  }

  /**
   * Called before a marker is appended. Fails a pending verification for the transaction that the marker ends, because
   * the coordinator's response would be stale.
   */
  onMarker(partition: Partition, { producerId, producerEpoch, transactionVersion }: Marker): void {
    const pending = this.#pending.get(partition)?.get(producerId)
    if (pending === undefined) return
    const epoch = pending.writer.producerEpoch
    if (epoch < producerEpoch) this.#settle(partition, pending, ErrorCode.INVALID_PRODUCER_EPOCH)
    // In transaction version 2, a write with the marker's epoch belongs to the next transaction, so its verification
    // continues.
    else if (epoch === producerEpoch && transactionVersion < EPOCH_PER_TRANSACTION) {
      if (pending.writer.verifyOnly) this.#settle(partition, pending, ErrorCode.INVALID_TXN_STATE)
      else this.#askAgain(partition, pending)
    }
  }

  /** The markers of Kafka 4.0 and 4.1 do not name their transaction version, so the write may belong to the next
   *  transaction or not. A request that is sent after the marker is valid in both cases. */
  #askAgain(partition: Partition, { writer, writes }: Pending): void {
    this.#pending.get(partition)?.delete(writer.producerId)
    for (const { sequence, done } of writes) this.verify(partition, writer, sequence, done)
  }

  #settle(partition: Partition, { writer, writes }: Pending, errorCode: number): void {
    this.#pending.get(partition)?.delete(writer.producerId)
    for (const { sequence, done } of writes) {
      const isFirst = sequence !== NO_SEQUENCE && !partition.log.producers.get(writer.producerId)
      done(isFirst ? this.#checkFirst(partition, writer, sequence, errorCode) : errorCode)
    }
  }

  #checkFirst(partition: Partition, writer: Writer, sequence: number, errorCode: number): number {
    const key = `${writer.producerId} ${writer.producerEpoch} ${partition}`
    // In transaction version 2, each transaction has a new producer epoch, so its sequence numbers begin at 0.
    const lowest = writer.verifyOnly ? Math.min(sequence, this.#refused.get(key) ?? sequence) : 0
    if (errorCode === ErrorCode.NONE && sequence > lowest) return ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER
    this.#refused.delete(key)
    if (errorCode !== ErrorCode.NONE && writer.verifyOnly) this.#refused.set(key, lowest)
    if (this.#refused.size > REFUSED_MAX) this.#refused.delete(this.#refused.keys().next().value as string)
    return errorCode
  }
}
