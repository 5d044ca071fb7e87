// The id and epoch of an idempotent producer.

import { initProducerId } from '../../../protocol/messages/init-producer-id.ts'
import { withBigint } from '../bigints.ts'
import type { Place } from '../by-topic.ts'

export const INIT_PRODUCER_ID = withBigint(initProducerId, 'producerId')
/** The default of kafkajs. */
export const TRANSACTION_TIMEOUT_MS = 60_000

/** Sequence numbers begin at 0 with each new object. */
export interface Identity {
  readonly producerId: bigint
  readonly producerEpoch: number
  /** 2: a write adds its partition to the transaction, and each commit changes the epoch (KIP-890). */
  readonly transactionVersion?: 1 | 2
}

/** Where an idempotent producer gets its id. */
export interface Identities {
  readonly transactionalId?: string
  /** True if a send that can have no identity is rejected. */
  readonly isRequired: boolean
  /** False if new batches with these `acks` are written without an identity. */
  appliesTo(acks: number): boolean
  /** Starts to get the identity while a send waits for metadata. */
  prepare?(): void
  /** The identity under which new batches for these partitions are written. Undefined if the broker refuses one. */
  writingTo(places: Place[]): Promise<Identity | undefined>
  /** The next sequence number of a partition is not known. A guess could make the leader drop new records as duplicates. */
  retire(identity: Identity, cause: Error): void
  /** A request with this identity got no response, and may still arrive. */
  noteLost?(identity: Identity): void
  /** A leader has acknowledged a batch. */
  noteStored?(identity: Identity): void
  /** True if the error says that the identity has expired, and the write can be repeated under the next one. */
  replaceIfExpired?(identity: Identity, error: Error): boolean
  /** Called before a send is rejected. */
  noteRejected?(cause: Error): void
}
