// Appends batches of clients to a partition. Nearly all batches are validated and appended at once. If a batch takes
// long to decompress, another thread validates it. Later batches for the same partition wait for that validation, so
// that a producer's batches stay in order.
import { MoldauError } from '../../protocol/failure.ts'
import type { AppendResult } from '../../storage/log/log.ts'
import { validateQuickly } from '../../storage/log/write/validate.ts'
import type { Clock } from '../runtime/clock.ts'
import type { Partition } from './partition/partition.ts'
import { validateInThread } from './validation-thread.ts'

/** For each partition with waiting batches, a promise that resolves after the last of those batches. */
const waiting = new Map<Partition, Promise<unknown>>()

/** Appends a batch that has been validated. If the result is a promise, the function has copied the batch. */
export type AppendValid = (partition: Partition, batch: Buffer) => AppendResult | Promise<AppendResult>

export function appendNow(partition: Partition, batch: Buffer): AppendResult {
  return partition.appendAsLeader(batch, 'client', true)
}

/** Throws or rejects with the errors of `Partition.appendAsLeader`. If the result is a promise, the caller may reuse
 *  the memory of `records` at once, because the batch was copied. */
export function appendFromClient(
  partition: Partition,
  records: Buffer,
  clock: Clock,
  append: AppendValid = appendNow
): AppendResult | Promise<AppendResult> {
  if (waiting.size === 0 || !waiting.has(partition)) {
    const result = appendQuickly(partition, records, clock, append)
    if (result !== 'long-work') return result
  }
  // Copied, because the memory of the request is reused after its handler has returned.
  const result = appendInTurn(partition, Buffer.from(records), clock, append, waiting.get(partition))
  const over = result.then(forget, forget)
  function forget(): void {
    if (waiting.get(partition) === over) waiting.delete(partition)
  }
  waiting.set(partition, over)
  return result
}

async function appendInTurn(
  partition: Partition,
  records: Buffer,
  clock: Clock,
  append: AppendValid,
  before: Promise<unknown> | undefined
): Promise<AppendResult> {
  await before
  checkLeader(partition)
  const result = appendQuickly(partition, records, clock, append)
  if (result !== 'long-work') return result
  const valid = await validateInThread(records, partition.log.config, clock)
  checkLeader(partition)
  return valid.kind === 'refused' ? valid : append(partition, valid.batch)
}

/** Throws if this broker no longer leads the partition. The leader may have changed while the batch waited. */
function checkLeader(partition: Partition): void {
  if (!partition.isLeader)
    throw new MoldauError('ERR_NOT_LEADER', `this broker is no longer the leader of ${partition}`)
}

function appendQuickly(
  partition: Partition,
  records: Buffer,
  clock: Clock,
  append: AppendValid
): ReturnType<AppendValid> | 'long-work' {
  const valid = validateQuickly(records, partition.log.config, clock.nowMs())
  if (valid === 'long-work' || valid.kind === 'refused') return valid
  return append(partition, valid.batch)
}
