// Appends a transactional batch of a Produce request once the transaction is verified. Converts verification errors to
// error codes that are valid in the request's version (ReplicaManager.handleProduceAppend).
import { ErrorCode, errorMessage } from '../../../protocol/errors.ts'
import { baseSequence, producerEpoch, producerId } from '../../../protocol/records/batch.ts'
import type { AppendResult } from '../../../storage/log/log.ts'
import type { AppendValid } from '../../partitions/client-appends.ts'
import type { Verification } from './verification.ts'

/** The first version of Produce that knows TRANSACTION_ABORTABLE. */
const ABORTABLE_SINCE = 11
/** From this version of Produce on, the leader adds the partition to the transaction. */
const ADDS_SINCE = 12
/**
 * Temporary errors of the verification. They are converted to NOT_ENOUGH_REPLICAS, after which every client retries the
 * batch on the same broker.
 */
const TEMPORARY: ReadonlySet<number> = new Set([
  ErrorCode.NETWORK_EXCEPTION,
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.NOT_COORDINATOR,
  // The coordinator does not know a new topic yet.
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.OPERATION_NOT_ATTEMPTED
])

export function appendInTransaction(
  transactionalId: string,
  apiVersion: number,
  verification: Verification,
  append: { readonly now: AppendValid; readonly afterWait: AppendValid }
): AppendValid {
  const verifyOnly = apiVersion < ADDS_SINCE
  return (partition, batch) => {
    const writer = {
      transactionalId,
      producerId: producerId(batch, 0),
      producerEpoch: producerEpoch(batch, 0),
      verifyOnly
    }
    const known = verification.check(partition, writer)
    if (known !== null) return known === ErrorCode.NONE ? append.now(partition, batch) : refusal(known, apiVersion)
    // Copy the batch, because the request's memory is reused after its handler has returned.
    const copy = Buffer.from(batch)
    return new Promise((resolve, reject) => {
      verification.verify(partition, writer, baseSequence(copy, 0), errorCode => {
        try {
          resolve(errorCode === ErrorCode.NONE ? append.afterWait(partition, copy) : refusal(errorCode, apiVersion))
        } catch (error) {
          reject(error)
        }
      })
    })
  }
}

function refusal(cause: number, apiVersion: number): AppendResult {
  const reason = cause === ErrorCode.TRANSACTION_ABORTABLE ? 'the partition was not added to it' : errorMessage(cause)
  const message = `the batch cannot be written in this transaction: ${reason}`
  return { kind: 'refused', errorCode: produceCode(cause, apiVersion), errorMessage: message, recordErrors: [] }
}

function produceCode(cause: number, apiVersion: number): number {
  if (cause === ErrorCode.TRANSACTION_ABORTABLE && apiVersion < ABORTABLE_SINCE) return ErrorCode.INVALID_TXN_STATE
  const isTemporary = TEMPORARY.has(cause) || (cause === ErrorCode.CONCURRENT_TRANSACTIONS && apiVersion < ADDS_SINCE)
  return isTemporary ? ErrorCode.NOT_ENOUGH_REPLICAS : cause
}
