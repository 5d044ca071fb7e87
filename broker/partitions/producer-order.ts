// Keeps the order of an idempotent producer whose batch must be sent again. A log takes any sequence number from a
// producer that it does not know yet, so the next batch could be appended first. From a producer that it knows, it
// refuses the next batch with an error that is fatal for some clients.
import { ErrorCode } from '../../protocol/errors.ts'
import { baseSequence, producerEpoch, producerId } from '../../protocol/records/batch.ts'
import type { Partition } from './partition/partition.ts'

/** A producer that gives up a batch takes another epoch. This time is for one that does not. */
const RETRY_MS = 30_000
const PRODUCERS_MAX = 50_000

export class ProducerOrder {
  /** By partition, producer and epoch. The oldest comes first. */
  readonly #awaited = new Map<string, { readonly sequence: number; readonly untilMs: number }>()

  get isEmpty(): boolean {
    return this.#awaited.size === 0
  }

  /** The batch got a retriable error. */
  awaitRetry(partition: Partition, batch: Buffer, nowMs: number): void {
    if (producerId(batch, 0) < 0) return
    const key = keyOf(partition, batch)
    const sequence = Math.min(baseSequence(batch, 0), this.#awaited.get(key)?.sequence ?? Infinity)
    this.#awaited.delete(key)
    this.#awaited.set(key, { sequence, untilMs: nowMs + RETRY_MS })
    if (this.#awaited.size > PRODUCERS_MAX) this.#awaited.delete(this.#awaited.keys().next().value!)
  }

  /** True if an earlier batch of the producer has yet to come again. */
  isEarly(partition: Partition, batch: Buffer, arrivedMs: number): boolean {
    const awaited = this.#awaited.get(keyOf(partition, batch))
    if (awaited === undefined || awaited.untilMs <= arrivedMs) return false
    const { producers } = partition.log
    if (producers.get(producerId(batch, 0)) === undefined) return baseSequence(batch, 0) > awaited.sequence
    // The log decides, because it may have the awaited batch from another attempt or from another leader.
    const verdict = producers.check(batch, 0, 'client')
    const isOutOfOrder = verdict.kind === 'refused' && verdict.errorCode === ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER
    return isOutOfOrder && baseSequence(batch, 0) > awaited.sequence
  }

  /** The batch was refused for good, so the producer has to learn of the gap. */
  giveUp(partition: Partition, batch: Buffer): void {
    this.#awaited.delete(keyOf(partition, batch))
  }

  /** No batch that has arrived before `nowMs` may still be waiting. */
  expire(nowMs: number): void {
    for (const [key, { untilMs }] of this.#awaited) {
      if (untilMs > nowMs) return
      this.#awaited.delete(key)
    }
  }
}

const keyOf = (partition: Partition, batch: Buffer): string =>
  `${partition} ${producerId(batch, 0)} ${producerEpoch(batch, 0)}`
