// Checks responses to clients. When a batch is acknowledged at an offset, the committed batch there is the one that was
// sent. A fetch returns committed batches in order and unchanged. Committed group offsets decrease only by a seek.
import { ErrorCode } from '../../../protocol/errors.ts'
import { BATCH_HEADER_BYTES, batchesOf, checkBatch } from '../../../protocol/records/batch.ts'
import type { Offset } from '../../../protocol/types.ts'
import { demand, Violation } from '../world/violation.ts'
import type { History, Send } from './replicas/history.ts'
import type { Ledger } from './replicas/ledger.ts'
import { fingerprintAt, rowAt, shown } from './replicas/rows.ts'

/** Checks a produce response that has no error. */
export function checkAck(ledger: Ledger, send: Send, offset: Offset): void {
  const row = ledger.at(offset)
  demand(
    row !== undefined && row.base === offset && row.fingerprint === send.fingerprint && row.count === send.count,
    'acked-is-committed',
    () =>
      `${ledger.name}: ${send.writer} got offset ${offset} for ${send.count} records; ` +
      (row ? `the committed batch there is ${shown(row)}` : `everything below ${ledger.end} is committed`)
  )
}

/** Checks a produce response with an error. An idempotent producer never gets an out-of-order error for a batch whose
 *  predecessors are all acknowledged. There is one exception, as in Kafka: a former leader may return this error before
 *  it learns of the new leader, because it lacks the batches that the new leader has acknowledged. */
export function checkRefusal(ledger: Ledger, send: Send, errorCode: number, nodeId: number): void {
  demand(
    errorCode !== ErrorCode.INVALID_TIMESTAMP,
    'timestamps',
    () => `${ledger.name}: node ${nodeId} has refused the timestamps of ${send.writer}, whose clock is right`
  )
  const isLost =
    errorCode === ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER ||
    errorCode === ErrorCode.DUPLICATE_SEQUENCE_NUMBER ||
    errorCode === ErrorCode.UNKNOWN_PRODUCER_ID
  demand(
    !isLost || send.producerId < 0 || ledger.leaders.get(ledger.newestEpoch)?.nodeId !== nodeId,
    'sequence-known',
    () => `${ledger.name}: ${send.writer}, sequence ${send.sequence}: error ${errorCode}`
  )
}

/** Checks that InitProducerId never returns the same id twice. */
export function checkProducerId(
  history: History,
  writer: string,
  { producerId, producerEpoch }: { readonly producerId: number; readonly producerEpoch: number }
): void {
  const other = history.producerIds.get(producerId)
  demand(
    other === undefined && producerId >= 0 && producerEpoch === 0,
    'producer-ids',
    () => `${writer} got producer id ${producerId}, epoch ${producerEpoch}${other ? `; so was ${other}` : ''}`
  )
  history.producerIds.set(producerId, writer)
}

/** Checks the records of a fetch response, and returns the next fetch offset. `highWatermark` is the high watermark in
 *  the response. */
export function checkFetched(
  ledger: Ledger,
  reader: string,
  from: Offset,
  records: Buffer,
  highWatermark: Offset
): Offset {
  demand(
    highWatermark <= ledger.end,
    'reads-committed',
    () =>
      `${reader}: ${ledger.name} has high watermark ${highWatermark} in a response, but is committed up to ${ledger.end}`
  )
  let next = from
  for (const at of batchesOf(records)) {
    if (records.length - at < BATCH_HEADER_BYTES) break
    next = checkBatchRead(ledger, reader, next, records, at)
  }
  return next
}

function checkBatchRead(ledger: Ledger, reader: string, next: Offset, records: Buffer, at: number): Offset {
  try {
    checkBatch(records, at)
  } catch (error) {
    throw new Violation('reads-committed', `${reader}: ${ledger.name} at ${next}: ${(error as Error).message}`)
  }
  const found = rowAt(records, at)
  const committed = ledger.at(next)
  demand(
    committed !== undefined &&
      committed.base === found.base &&
      committed.last === found.last &&
      committed.fingerprint === fingerprintAt(records, at),
    'reads-committed',
    () =>
      `${reader}: ${ledger.name} at ${next} gave ${shown(found)}; committed is ` +
      (committed ? shown(committed) : `everything below ${ledger.end}`)
  )
  return found.last + 1
}

/** What is known about the committed offset of one group in one partition. */
export class Position {
  /** The largest offset that was acknowledged or returned so far. No later response may contain a lower offset. */
  atLeast: Offset = -1
  /** Every offset that a client tried to commit. */
  readonly tried: Set<Offset>
  /** The offset to which a seek has moved the group. It is reset to null once a member has resumed from it. */
  movedTo: Offset | null = null
  /** The offset of a seek that was sent but is not acknowledged. The coordinator may already have stored it. */
  seekingTo: Offset | null = null

  constructor(tried: Iterable<Offset> = []) {
    this.tried = new Set(tried)
  }
}

/** Checks the offset from which a member resumes. After a seek, the partition's first owner must resume from the seek's
 *  offset, because the coordinator refuses commits from the members that the seek has removed. */
export function checkContinued(name: string, position: Position, told: Offset): void {
  const { movedTo } = position
  demand(
    movedTo === null || told === movedTo,
    'group-offsets',
    () => `${name}: a member resumed at offset ${told}, although the group was moved to ${movedTo}`
  )
  position.movedTo = null
}

/** Checks the committed offset in a response. `since` is the value of `atLeast` when the request was sent. */
export function checkPosition(name: string, position: Position, since: Offset, told: Offset): void {
  if (told === position.seekingTo) return
  demand(told >= since, 'group-offsets', () => `${name}: ${since} was committed, but a response has ${told}`)
  demand(
    told === -1 || position.tried.has(told),
    'group-offsets',
    () => `${name}: a response has ${told}, which was never committed`
  )
  position.atLeast = Math.max(position.atLeast, told)
}
