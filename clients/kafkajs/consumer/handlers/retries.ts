// Decides what follows when a handler fails. An error holds up only its partition, unless the application asks for a crash.
// Attempts are counted for each record, and the errors of a crash are those of kafkajs.

import { retryDelay } from '../../../cluster/retry-delay.ts'
import type { Failure } from '../../errors.ts'
import { hasTransientCause, nonRetriable } from '../../errors.ts'
import { kafkajs } from '../../hooks/stock.ts'
import { retryTimeOf } from '../../retry-policy.ts'
import type { Settings } from '../settings.ts'

export type Decision =
  /** The handler gets the first half of the batch at once, which is not counted as an attempt. */
  | { readonly action: 'halve' }
  | { readonly action: 'retry'; readonly pauseMs: number }
  | { readonly action: 'crash'; readonly error: Failure }
  | { readonly action: 'dead-letter' }

export interface Failed {
  readonly error: Failure
  /** Includes the one that has just failed. */
  readonly attempts: number
  /** The number of records that may have caused the error. */
  readonly records: number
  /** Whether this batch, or a larger one with its records, has failed before. */
  readonly isRepeated: boolean
  /** Whether the client has a transactional producer. */
  readonly hasTransactions: boolean
}

type Rules = Pick<Settings, 'handlerRetry' | 'deadLetter'>

/** Without a last attempt to put off, a longer pause would only delay the recovery. */
const ENDLESS = { maxMs: 30_000 }

export function decideRetry({ error, attempts, records, isRepeated, hasTransactions }: Failed, rules: Rules): Decision {
  const { deadLetter, handlerRetry } = rules
  const retry = { action: 'retry', pauseMs: pauseMsAfter(attempts, rules, deadLetter === undefined) } as const
  if (deadLetter) {
    if (records > 1) return { action: 'halve' }
    return attempts < deadLetter.attempts ? retry : { action: 'dead-letter' }
  }
  if (error.name === 'KafkaJSNotImplemented') return { action: 'crash', error }
  // A send that has used up its retries is not retriable either, but the application has not asked for anything. If it
  // was the commit of a transaction, only a restart finds out from the group's offset whether the record is done.
  const mayPass = error instanceof kafkajs.KafkaJSError && hasTransientCause(error) && !hasTransactions
  if (error.retriable === false && !mayPass) return { action: 'crash', error: nonRetriable(error) }
  // Most errors pass by themselves, so the first retry has the same batch, as in kafkajs.
  if (!handlerRetry.endsInCrash) return records > 1 && isRepeated ? { action: 'halve' } : retry
  const retryCount = attempts - 1
  if (retryCount < handlerRetry.backoff.retries) return retry
  const details = { retryCount, retryTime: retry.pauseMs }
  return { action: 'crash', error: new kafkajs.KafkaJSNumberOfRetriesExceeded(error, details) }
}

/** By default the backoff of queues. */
export function pauseMsAfter(attempts: number, { handlerRetry }: Rules, isEndless: boolean): number {
  const { backoff, setsPauses, endsInCrash } = handlerRetry
  if (setsPauses || (endsInCrash && isEndless)) return retryTimeOf(backoff, attempts - 1)
  return retryDelay(isEndless ? ENDLESS : undefined, attempts, Math.random()).ms
}
