// The id and epoch of an idempotent producer.

import { initProducerId } from '../../../protocol/messages/init-producer-id.ts'
import type { TopicPartition } from '../../../protocol/types.ts'
import { withBigint } from '../bigints.ts'

export const INIT_PRODUCER_ID = withBigint(initProducerId, 'producerId')
/** The default of kafkajs. */
export const TRANSACTION_TIMEOUT_MS = 60_000

/** Sequence numbers begin at 0 with each new object. */
export interface ProducerIdAndEpoch {
  readonly producerId: bigint
  readonly producerEpoch: number
  /** 2: a write adds its partition to the transaction, and each commit changes the epoch (KIP-890). */
  readonly transactionVersion?: 1 | 2
}

/** Where an idempotent producer gets its id. */
export interface ProducerIdSource {
  readonly transactionalId?: string
  /** True if a send that can have no producer id is rejected. */
  readonly isRequired: boolean
  /** False if new batches with these `acks` are written without a producer id. */
  appliesTo(acks: number): boolean
  /** Starts to get the producer id while a send waits for metadata. */
  prepare?(): void
  /** The producer id under which new batches for these partitions are written. Undefined if the broker refuses one. */
  writingTo(places: TopicPartition[]): Promise<ProducerIdAndEpoch | undefined>
  /** The next sequence number of a partition is not known. A guess could make the leader drop new records as duplicates. */
  retire(idAndEpoch: ProducerIdAndEpoch, cause: Error): void
  /** A request with this producer id got no response, and may still arrive. */
  noteLost?(idAndEpoch: ProducerIdAndEpoch): void
  /** A leader has acknowledged a batch. */
  noteStored?(idAndEpoch: ProducerIdAndEpoch): void
  /** True if the error says that the producer id has expired, and the write can be repeated under the next one. */
  mayReplace(idAndEpoch: ProducerIdAndEpoch, errorCode: unknown): boolean
  replace(idAndEpoch: ProducerIdAndEpoch, cause: Error): void
  /** Called before a send is rejected. */
  noteRejected?(cause: Error): void
}
