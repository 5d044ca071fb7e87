// The batches that wait for one partition, in the order of their sends. Sends that wait together share a batch.

import { REMEMBERED_BATCHES } from '../../../protocol/constants.ts'
import type { TopicPartition } from '../../../protocol/types.ts'
import { Batch } from './batch.ts'
import { bytesOf, type ProducerContext, type ProducerRecord } from './context.ts'
import type { PartitionResponse, Send } from './open-sends.ts'
import { Sequences } from './sequences.ts'

export const SHARED_BYTES = 256 * 1024
/** For a backlog behind the batches that may be in flight. It fits the default limits of a request and of a topic. */
const BACKLOG_BYTES = 960_000
/** The sends of a batch exhaust their retries together, so they must be of about the same age. */
const SHARED_MS = 1000

export class PartitionQueue implements TopicPartition {
  readonly topic: string
  readonly partition: number
  readonly sequences: Sequences
  waiting: Batch[] = []
  inFlight = 0
  /** The broker that has the batches in flight. */
  leader: number | undefined
  /** True from a failure until the next attempt. */
  isBackingOff = false
  /** True from a failure until a success. */
  isFailing = false
  readonly #isSequential: boolean
  readonly #isSequenced: (batch: Batch) => boolean
  /** True if the batches in flight have sequence numbers. */
  #isSendingSequenced = false
  #parts = 0
  /** Lowered when the partition rejects a batch as too large. */
  #limitBytes: number
  /** The size of the last batch predicts that of the next, which saves growing its buffer. */
  #lastBytes = 0
  /** The size of the largest batch that the partition has stored. */
  #acceptedBytes = 0
  /** True if the last batch taken may be refused, and some of its sends then be stored in a later attempt. */
  #mayBeSplit = false

  constructor({ topic, partition }: TopicPartition, context: ProducerContext, isSequenced: (batch: Batch) => boolean) {
    this.topic = topic
    this.partition = partition
    this.#isSequential = context.isSequential
    this.#limitBytes = context.maxBatchBytes ?? Number.POSITIVE_INFINITY
    this.#isSequenced = isSequenced
    this.sequences = new Sequences(this)
  }

  #maxInFlightWith(batch: Batch): number {
    if (this.#isSequential) return 1
    return this.#isSequenced(batch) ? REMEMBERED_BATCHES : Number.POSITIVE_INFINITY
  }

  /** The records stay in one batch, so that the partition stores all or none of them. */
  add(send: Send, index: number, records: readonly ProducerRecord[]): void {
    const bytes = bytesOf(records)
    let batch = this.waiting.at(-1)
    if (batch === undefined || !this.#mayShare(batch, send, bytes)) {
      batch = new Batch(send, this.#parts, Math.max(bytes, Math.min(Math.ceil(1.5 * this.#lastBytes), SHARED_BYTES)))
      this.waiting.push(batch)
    }
    batch.append(send, index, records)
    this.#parts++
    this.#lastBytes = batch.bytes
  }

  #mayShare(batch: Batch, send: Send, bytes: number): boolean {
    const sharedBytes = this.waiting.length > this.#maxInFlightWith(batch) ? BACKLOG_BYTES : SHARED_BYTES
    return (
      batch.isOpen &&
      !batch.firstSend.hasEnded &&
      batch.bytes + bytes <= Math.min(sharedBytes, this.#limitBytes) &&
      batch.hasSettings(send.settings) &&
      send.calledMs < batch.firstSend.calledMs + SHARED_MS
    )
  }

  /** Without sequence numbers, a batch overtakes the retries of those in flight. So the two kinds take turns. */
  maySendTo(leader: number | undefined): boolean {
    if (this.waiting.length === 0 || this.isBackingOff) return false
    if (this.inFlight === 0) return true
    const next = this.waiting[0]!
    if (this.inFlight >= this.#maxInFlightWith(next) || this.isFailing || this.leader !== leader) return false
    if (this.#isSequenced(next) !== this.#isSendingSequenced) return false
    return this.#isSendingSequenced ? this.sequences.mayFollow(next) : !this.#mayBeSplit
  }

  /** The first waiting batch, which is divided while it combines sends beyond `maxBytes`. */
  firstWithin(maxBytes: number): Batch {
    for (;;) {
      const batch = this.waiting[0]!
      if (batch.bytes <= Math.min(maxBytes, this.#limitBytes) || !this.mayDivide(batch)) return batch
      this.waiting.splice(0, 1, ...batch.halves())
    }
  }

  mayDivide(batch: Batch): boolean {
    return batch.parts.length > 1 && !batch.isReunited && !this.sequences.isOvertaken(batch)
  }

  take(leader: number | undefined): Batch {
    const batch = this.waiting.shift()!
    batch.isOpen = false
    this.#mayBeSplit = batch.parts.length > 1 && (batch.isSuspect || batch.bytes > this.#acceptedBytes)
    this.#isSendingSequenced = this.#isSequenced(batch)
    batch.isPipelined = this.inFlight++ > 0
    this.leader = leader
    return batch
  }

  putBack(...batches: Batch[]): void {
    const later = this.waiting.findIndex(each => each.order > batches[0]!.order)
    this.waiting.splice(later < 0 ? this.waiting.length : later, 0, ...batches)
  }

  /** For a batch whose records were refused. Repeated halving leaves only the sends at fault to fail. */
  split(batch: Batch, isTooLarge: boolean): void {
    const halves = batch.halves()
    if (isTooLarge) this.#limitBytes = Math.min(this.#limitBytes, batch.bytes / 2)
    for (const each of halves) each.isSuspect = true
    this.putBack(...halves)
  }

  /** The leader has refused the sequence number of a piece, so it may have the whole batch. It recognises only that. */
  reunite(whole: Batch): void {
    const isPiece = (batch: Batch): boolean =>
      batch.whole === whole || (batch.whole !== undefined && isPiece(batch.whole))
    this.waiting = this.waiting.filter(each => !isPiece(each))
    whole.isReunited = true
    this.putBack(whole)
  }

  /** Fails the waiting pieces of a batch that is in doubt. They are dropped when their turn comes. */
  markPiecesLost(error: Error): void {
    for (const each of this.waiting) if (each.whole !== undefined) each.fail(error)
  }

  /** There is no response with acks 0. */
  confirm(batch: Batch, response: PartitionResponse | undefined): void {
    const { parts, bytes, whole } = batch
    let offset = response?.baseOffset ?? -1
    for (const { send, index, records, hasFailed } of parts) {
      if (!hasFailed && response !== undefined) send.onStored?.(index, this.topic, response, offset)
      if (!hasFailed) send.endPart()
      if (offset >= 0) offset += records.length
    }
    if (this.isFailing || whole !== undefined) {
      for (const each of this.waiting) {
        each.failures.count = 0
        each.whole = undefined
      }
    }
    this.isFailing = false
    this.#acceptedBytes = Math.max(this.#acceptedBytes, bytes)
    if (batch.sequence !== undefined) this.sequences.noteStored(batch)
  }
}
