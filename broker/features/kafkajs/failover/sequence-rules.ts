// What happens to an idempotent batch of kafkajs whose sequence numbers do not follow those of its last batch. Pure.
//
// After a failed request, kafkajs gives its sequence numbers to the next batch, although the request may be stored. For
// example, A is stored with number 5, but its response is lost. B then arrives with number 5, and is no duplicate.
import assert from 'node:assert/strict'
import * as batches from '../../../../protocol/records/batch.ts'
import { RecordCursor } from '../../../../protocol/records/records.ts'
import { hasSequences, type ProducerBatch, type ProducerState } from '../../../../storage/log/log.ts'
import { RETRY_PAUSE_MS } from '../clients/defaults.ts'
import { PATIENCE_MS } from '../clients/order-rules.ts'

/** For this long, the batch that is missing before a gap may still arrive through a former leader. */
export const GAP_MS = PATIENCE_MS
/** A timestamp that is further from the broker's clock is taken for one that the application has chosen. The attempts
 *  of a send can wait for minutes in a broker that hangs. */
const SEND_TIME_MS = 15 * 60_000
const SEQUENCES = 2 ** 31

/** The connection of a batch. Later connections have higher ids. */
export interface Route {
  readonly id: number
  readonly isForwarded: boolean
}

/** A batch that repeats none of its producer's. */
export interface NewBatch {
  readonly sequence: number
  readonly timestamp: number
  readonly route: Route
  /** The route of the producer's last batch, if this broker has appended that. */
  readonly lastRoute: Route | undefined
  /** For how long batches on this route have been refused, without any append of the producer. */
  readonly refusedForMs: number
  /** Its sequence numbers are those of a batch in a transaction that has ended, so it may be a late copy of that. */
  readonly isOfEndedTransaction: boolean
}

/** After 'ask-again', a producer that still waits repeats the batch, whereas nobody repeats a delayed request. */
export type Action = 'append' | 'await-gap' | 'ask-again'

/** `known` are the producer's last batches, oldest first. */
export function actionFor(batch: NewBatch, known: readonly ProducerBatch[]): Action {
  const oldest = known[0]
  const newest = known.at(-1)
  assert(oldest !== undefined && newest !== undefined, 'a producer without batches has no sequence to continue')
  const { sequence, route, lastRoute = route, refusedForMs } = batch
  if (known.every(each => isAfter(sequence, each.lastSequence + 1)))
    return refusedForMs < GAP_MS ? 'await-gap' : 'append'
  // Only the requests of one connection are sure to arrive in their order.
  const isOlderRoute = route.isForwarded ? route.id !== lastRoute.id : !lastRoute.isForwarded && route.id < lastRoute.id
  const isOlderBatch = batch.timestamp < newest.timestamp || isAfter(oldest.lastSequence - oldest.offsetDelta, sequence)
  const mayBeDelayed = isOlderRoute || isOlderBatch || batch.isOfEndedTransaction
  return mayBeDelayed && refusedForMs < RETRY_PAUSE_MS ? 'ask-again' : 'append'
}

/** The stored batches that `batch` may repeat, newest first. Only those of its own transaction count. For example, A is
 *  stored with number 5, its send fails, and the transaction is aborted. The next one sends A with number 5 again, and
 *  needs its own copy. */
export function possibleOriginals(
  batch: Buffer,
  producer: Pick<ProducerState, 'batches' | 'currentTxnFirstOffset'>
): ProducerBatch[] {
  const first = batches.baseSequence(batch, 0)
  const sameNumbers = producer.batches
    .filter(each => hasSequences(each, first, batches.lastSequence(batch, 0)))
    .reverse()
  if (!batches.isTransactional(batch, 0)) return sameNumbers
  const start = producer.currentTxnFirstOffset
  return start < 0 ? [] : sameNumbers.filter(each => each.lastOffset >= start)
}

/** Sequence numbers wrap around. */
function isAfter(sequence: number, other: number): boolean {
  const distance = (sequence - other + SEQUENCES) % SEQUENCES
  return distance > 0 && distance < SEQUENCES / 2
}

/** Whether `batch` can be another attempt to send `stored`. In each attempt, kafkajs and Sarama give the current time
 *  to the records that have no timestamp. So timestamps may differ in that way, and in no other. */
export function hasSameRecords(stored: Buffer, batch: Buffer, nowMs: number): boolean {
  if (batches.recordCount(stored, 0) !== batches.recordCount(batch, 0)) return false
  const hasCreateTime = batches.timestampTypeOf(stored, 0) === 'CreateTime'
  const first = new RecordCursor(stored, 0)
  const second = new RecordCursor(batch, 0)
  while (first.next() && second.next()) {
    if (first.payload.compare(second.payload, second.bodyAt, second.end, first.bodyAt, first.end) !== 0) return false
    const firstMs = batches.baseTimestamp(stored, 0) + first.timestampDelta
    const secondMs = batches.baseTimestamp(batch, 0) + second.timestampDelta
    if (firstMs === secondMs || !hasCreateTime) continue
    if (firstMs > secondMs || Math.abs(nowMs - secondMs) >= SEND_TIME_MS) return false
  }
  return true
}
