// What the coordinator knows about one transactional id (TransactionMetadata.java), and its record in
// __transaction_state (TransactionLog.java). A value never changes; each decision creates a new value.
import { decodeTransactionRecord, encodeTransactionRecord } from '../../protocol/cluster/transaction-log.ts'
import { isFailure } from '../../protocol/failure.ts'
import type { TimestampMs } from '../../protocol/types.ts'

/**
 * The transaction states, indexed by their number in the log. The last two are never stored: Kafka uses these two
 * states only in memory, and moldau does not use them at all.
 */
export const STATES = [
  'Empty',
  'Ongoing',
  'PrepareCommit',
  'PrepareAbort',
  'CompleteCommit',
  'CompleteAbort',
  'Dead',
  'PrepareEpochFence'
] as const
export type TransactionState = (typeof STATES)[number]

/** The indexes of partitions, by topic name. */
export type PartitionSet = ReadonlyMap<string, ReadonlySet<number>>
export const NO_PARTITIONS: PartitionSet = new Map()

export interface Producer {
  readonly producerId: number
  readonly producerEpoch: number
}

export interface Transaction extends Producer {
  readonly state: TransactionState
  /** The producer id whose epochs ran out, or -1. The id is kept to recognise a retried request that still has this
   *  id. */
  readonly previousProducerId: number
  /** The producer id that replaces the current id when the markers are written, or -1. */
  readonly nextProducerId: number
  /**
   * The producer's previous epoch, or -1. An InitProducerId request with this epoch is a retry. Unlike Apache Kafka,
   * moldau stores it: a coordinator that crashes between raising epoch 5 to 6 and responding gets the retry with 5
   * after its restart, and would fence the only producer.
   */
  readonly lastEpoch: number
  readonly timeoutMs: number
  readonly partitions: PartitionSet
  /** The time at which the first partition was added, or -1. */
  readonly startMs: TimestampMs
  readonly updatedMs: TimestampMs
  /** The transaction version of the request that made this change: 0 or 2. */
  readonly clientVersion: number
}

export interface TransactionRecord {
  readonly id: string
  /** Null removes the id. */
  readonly value: Transaction | null
}

/** Whether the result is decided, and markers are being written. */
export function isPrepared({ state }: Transaction): boolean {
  return state === 'PrepareCommit' || state === 'PrepareAbort'
}

/** Whether a transaction has begun and not all its markers are written. */
export function isOpen(transaction: Transaction): boolean {
  return transaction.state === 'Ongoing' || isPrepared(transaction)
}

/** `level` is the finalised transaction.version. */
export function encodeRecord({ id, value }: TransactionRecord, level: number): { key: Buffer; value: Buffer | null } {
  return encodeTransactionRecord({
    type: 'TransactionLog',
    key: { transactionalId: id },
    version: level >= 1 ? 1 : 0,
    value: value && {
      producerId: value.producerId,
      previousProducerId: value.previousProducerId,
      nextProducerId: value.nextProducerId,
      producerEpoch: value.producerEpoch,
      transactionTimeoutMs: value.timeoutMs,
      transactionStatus: STATES.indexOf(value.state),
      transactionPartitions:
        value.state === 'Empty'
          ? null
          : Array.from(value.partitions, ([topic, all]) => ({ topic, partitionIds: [...all] })),
      transactionLastUpdateTimestampMs: value.updatedMs,
      transactionStartTimestampMs: value.startMs,
      clientTransactionVersion: value.clientVersion,
      lastEpoch: value.lastEpoch
    }
  })
}

/** Returns null for a record that this broker cannot read. */
export function decodeRecord(key: Buffer, bytes: Buffer | null): TransactionRecord | null {
  const record = decodeOrNull(key, bytes)
  if (record === null) return null
  const id = record.key.transactionalId
  const stored = record.value
  if (stored === null) return { id, value: null }
  const state = STATES[stored.transactionStatus]
  if (state === undefined) return null
  const topics = stored.transactionPartitions ?? []
  const value: Transaction = {
    producerId: stored.producerId,
    producerEpoch: stored.producerEpoch,
    state,
    previousProducerId: stored.previousProducerId,
    nextProducerId: stored.nextProducerId,
    lastEpoch: stored.lastEpoch,
    timeoutMs: stored.transactionTimeoutMs,
    partitions:
      topics.length === 0 ? NO_PARTITIONS : new Map(topics.map(each => [each.topic, new Set(each.partitionIds)])),
    startMs: stored.transactionStartTimestampMs,
    updatedMs: stored.transactionLastUpdateTimestampMs,
    clientVersion: stored.clientTransactionVersion
  }
  return { id, value }
}

function decodeOrNull(key: Buffer, value: Buffer | null): ReturnType<typeof decodeTransactionRecord> {
  try {
    return decodeTransactionRecord(key, value)
  } catch (error) {
    if (isFailure(error)) return null
    throw error
  }
}
