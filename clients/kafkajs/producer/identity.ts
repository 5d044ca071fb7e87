// The id and epoch of an idempotent producer.

import { ErrorCode } from '../../../protocol/errors.ts'
import { initProducerId } from '../../../protocol/messages/init-producer-id.ts'
import { withBigint } from '../../cluster/bigints.ts'
import { ResponseError } from '../../cluster/errors.ts'
import { Shared } from '../../cluster/waiting.ts'
import type { Place } from '../by-topic.ts'
import type { Cluster } from '../cluster.ts'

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
  /** The identity under which new batches for these partitions are written. */
  writingTo(places: Place[]): Promise<Identity>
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

/** Outside of transactions, any broker gives a new id. */
export function renewedIdentities(cluster: Cluster): Identities {
  const renewal = new Shared<null, Identity>()
  let current: Identity | undefined
  const renew = async (): Promise<Identity> => {
    current = await cluster.brokers.askAny(async connection => {
      const request = { transactionalId: null, transactionTimeoutMs: TRANSACTION_TIMEOUT_MS }
      const { errorCode, producerId, producerEpoch } = await connection.send(INIT_PRODUCER_ID, request, { upTo: 4 })
      if (errorCode !== ErrorCode.NONE) throw new ResponseError(errorCode, 'producer id')
      return { producerId, producerEpoch }
    })
    return current
  }
  return {
    writingTo: async () => current ?? renewal.run(null, renew),
    retire(identity) {
      if (identity === current) current = undefined
    }
  }
}
