// What a stopping broker does with a write of kafkajs. Pure. Timing decides only when a producer gets an error, and never
// whether its records are stored.
import assert from 'node:assert/strict'
import { ErrorCode, isRetriable } from '../../../../protocol/errors.ts'

/** kafkajs refreshes its metadata after this error. It then repeats the request, or drops it and resolves the send. */
const REFRESH = ErrorCode.NOT_LEADER_OR_FOLLOWER
/** kafkajs does not retry this error, so the send rejects. */
export const REJECT = ErrorCode.BROKER_NOT_AVAILABLE

export interface WriteFacts {
  readonly expectsResponse: boolean
  readonly isTransactional: boolean
  /** This broker has closed its side of the connection. */
  readonly isEnded: boolean
  readonly mustRefresh: boolean
  /** The producer has more sends queued than it can make before the port closes. */
  readonly hasBacklog: boolean
}

export type WriteAction = 'serve' | 'store-and-refuse' | 'reject' | 'fence'

/** A transactional batch cannot be stored without its sequence numbers, which kafkajs reuses after an error. So its
 *  transaction must fail: by the response, or else by a new producer epoch. */
export function actionFor(facts: WriteFacts): WriteAction {
  if (!facts.expectsResponse) return 'serve'
  if (facts.isEnded) return facts.isTransactional ? 'fence' : 'store-and-refuse'
  if (facts.hasBacklog) return 'reject'
  if (!facts.mustRefresh) return 'serve'
  return facts.isTransactional ? 'reject' : 'store-and-refuse'
}

/** The error for 'store-and-refuse', from the results of the request's batches. */
export function refusalAfter(errorCodes: readonly number[]): number {
  const failures = errorCodes.filter(code => code !== ErrorCode.NONE)
  const refusal = failures.length === 0 ? REFRESH : (failures.find(code => !isRetriable(code)) ?? REJECT)
  assert(failures.length === 0 || !isRetriable(refusal), 'kafkajs may drop only a request that is stored')
  return refusal
}
