// Appends batches of clients to a partition. Nearly all batches are validated and appended at once. If a batch takes
// long to decompress, another thread validates it, and a check of its schemas may have to wait too. Later batches for
// the same partition wait for that batch, so that a producer's batches stay in order.
import { ErrorCode } from '../../protocol/errors.ts'
import { MoldauError } from '../../protocol/failure.ts'
import { expiryMs } from '../../storage/files/storage-clock.ts'
import type { AppendResult } from '../../storage/log/log.ts'
import { type Refusal, type ValidBatch, validateQuickly } from '../../storage/log/write/validate.ts'
import type { Clock } from '../runtime/clock.ts'
import type { Partition } from './partition/partition.ts'
import { validateInThread, validationMs } from './validation-thread.ts'

/** For each partition with waiting batches, a promise that resolves after the last of those batches. */
const waiting = new Map<Partition, Promise<unknown>>()

/** The bytes of the waiting batches that have a check. They can outlive their requests, so they need a limit of their
 *  own. The first batch of a partition is always let in. */
let checkedBytes = 0
export const CHECKED_BYTES_MAX = 64 * 1024 * 1024

/** Appends a batch that has been validated. If the result is a promise, the function has copied the batch. */
export type AppendValid = (partition: Partition, batch: Buffer) => AppendResult | Promise<AppendResult>

export function appendNow(partition: Partition, batch: Buffer): AppendResult {
  return partition.appendAsLeader(batch, 'client', true)
}

/** A further check of a batch that has been validated. Null accepts the batch. */
export interface BatchCheck {
  now(partition: Partition, batch: Buffer, decompressed: ValidBatch['decompressed']): Refusal | null | 'later'
  /** The batch has an ArrayBuffer that is little larger, and does not change. */
  later(partition: Partition, batch: Buffer): Promise<Refusal | null>
  /** The retriable error for a batch that is not checked. */
  postponed(partition: Partition, batch: Buffer, reason: string): Refusal
}

/** Throws or rejects with the errors of `Partition.appendAsLeader`. If the result is a promise, the caller may reuse
 *  the memory of `records` at once, because the batch was copied. */
export function appendFromClient(
  partition: Partition,
  records: Buffer,
  clock: Clock,
  append: AppendValid = appendNow,
  check: BatchCheck | null = null
): AppendResult | Promise<AppendResult> {
  if (waiting.size === 0 || !waiting.has(partition)) {
    const valid = validateQuickly(records, partition.log.config, validationMs(partition.log.config, clock))
    if (valid !== 'long-work') {
      if (valid.kind === 'refused') return refusalOf(valid, clock)
      const verdict = check === null ? null : check.now(partition, valid.batch, valid.decompressed)
      if (verdict !== 'later') return verdict ?? append(partition, valid.batch)
      // Copied, because the memory of the request is reused after its handler has returned.
      return inTurn(partition, valid.batch.length, appendChecked(partition, Buffer.from(valid.batch), append, check!))
    }
  } else if (check !== null && checkedBytes + records.length > CHECKED_BYTES_MAX) {
    return check.postponed(partition, records, 'too many batches are waiting for their check')
  }
  const result = appendInTurn(partition, Buffer.from(records), clock, append, check, waiting.get(partition))
  return inTurn(partition, check === null ? 0 : records.length, result)
}

/** A broker that has not heard another clock since its start may be the one that is wrong, so the producer is to retry. */
function refusalOf(refusal: Refusal, clock: Clock): Refusal {
  if (refusal.errorCode !== ErrorCode.INVALID_TIMESTAMP || expiryMs(clock) !== 0) return refusal
  const errorMessage = 'the timestamps do not fit the clock of this broker, which it has not compared with others yet'
  return { ...refusal, errorCode: ErrorCode.NOT_ENOUGH_REPLICAS, errorMessage, recordErrors: [] }
}

/** Makes later batches for the partition wait for `result`. */
function inTurn(partition: Partition, bytes: number, result: Promise<AppendResult>): Promise<AppendResult> {
  const over = result.then(forget, forget)
  function forget(): void {
    checkedBytes -= bytes
    if (waiting.get(partition) === over) waiting.delete(partition)
  }
  checkedBytes += bytes
  waiting.set(partition, over)
  return result
}

async function appendInTurn(
  partition: Partition,
  records: Buffer,
  clock: Clock,
  append: AppendValid,
  check: BatchCheck | null,
  before: Promise<unknown> | undefined
): Promise<AppendResult> {
  await before
  checkLeader(partition)
  let valid = validateQuickly(records, partition.log.config, validationMs(partition.log.config, clock))
  if (valid === 'long-work') {
    valid = await validateInThread(records, partition.log.config, clock)
    checkLeader(partition)
  }
  if (valid.kind === 'refused') return refusalOf(valid, clock)
  const verdict = check === null ? null : check.now(partition, valid.batch, valid.decompressed)
  if (verdict === 'later') return appendChecked(partition, valid.batch, append, check!)
  return verdict ?? append(partition, valid.batch)
}

async function appendChecked(
  partition: Partition,
  batch: Buffer,
  append: AppendValid,
  check: BatchCheck
): Promise<AppendResult> {
  const refusal = await check.later(partition, batch)
  checkLeader(partition)
  return refusal ?? append(partition, batch)
}

/** Throws if this broker no longer leads the partition. The leader may have changed while the batch waited. */
function checkLeader(partition: Partition): void {
  if (!partition.isLeader)
    throw new MoldauError('ERR_NOT_LEADER', `this broker is no longer the leader of ${partition}`)
}
