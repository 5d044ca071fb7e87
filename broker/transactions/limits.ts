// Limits on the memory that clients can use in the transaction coordinator. Kafka has no such limits. The end of a
// transaction is never refused.
import type { Transaction } from './transaction.ts'

/** The key of a record in __transaction_state has an int16 for the length of the id. */
const ID_BYTES_MAX = 32_767

/** Approximate sizes on the heap of V8. A character takes at most two bytes. */
const ID_BYTES = 240
const TOPIC_BYTES = 400
const PARTITION_BYTES = 24
/**
 * New transactional ids may use up to this fraction of the memory limit. The remaining memory is reserved for the
 * transactions of existing ids.
 */
const SHARE_OF_IDS = 0.9

export interface MemoryUse {
  bytes: number
}

export interface Limits {
  /** moldau.transactions.memory.bytes */
  readonly memoryBytes: number
  /** moldau.transaction.max.partitions */
  readonly maxPartitions: number
}

/** An id that fits into a request can still be too long for a record, because invalid UTF-8 becomes longer when it is
 *  decoded. */
export function isIdTooLong(id: string): boolean {
  return Buffer.byteLength(id) > ID_BYTES_MAX
}

export function bytesOf(id: string, transaction: Transaction | null): number {
  if (transaction === null) return 0
  let bytes = ID_BYTES + 2 * id.length
  for (const [topic, { size }] of transaction.partitions) bytes += TOPIC_BYTES + topic.length + size * PARTITION_BYTES
  return bytes
}

/** Returns the reason why the change from `current` to `next` is refused, or null. */
export function exceededLimit(
  id: string,
  current: Transaction | null,
  next: Transaction,
  used: MemoryUse,
  limits: Limits
): string | null {
  if (current !== null && next.state !== 'Ongoing') return null
  let count = 0
  for (const { size } of next.partitions.values()) count += size
  if (count > limits.maxPartitions) {
    return `the transaction would have ${count} partitions; moldau.transaction.max.partitions is ${limits.maxPartitions}`
  }
  const allowed = current === null ? limits.memoryBytes * SHARE_OF_IDS : limits.memoryBytes
  if (used.bytes + bytesOf(id, next) - bytesOf(id, current) <= allowed) return null
  return 'there are too many transactional ids: raise moldau.transactions.memory.bytes or lower transactional.id.expiration.ms'
}
