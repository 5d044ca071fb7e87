// Decides what follows when a handler fails. Attempts are counted for each record, and the errors are those of kafkajs.

import type { Failure } from '../../errors.ts'
import { isRetriable, nonRetriable } from '../../errors.ts'
import { kafkajs } from '../../hooks/stock.ts'
import { retryTimeOf } from '../../retry-policy.ts'
import type { Settings } from '../settings.ts'

export type Decision =
  | { readonly action: 'retry'; readonly pauseMs: number }
  | { readonly action: 'crash'; readonly error: Failure }
  | { readonly action: 'dead-letter' }

/** `attempts` includes the one that has just failed. */
export function decideRetry(
  error: Failure,
  attempts: number,
  settings: Pick<Settings, 'handlerRetry' | 'deadLetter'>
): Decision {
  const retryCount = attempts - 1
  const retryTime = retryTimeOf(settings.handlerRetry, retryCount)
  const retry = { action: 'retry', pauseMs: retryTime } as const
  if (settings.deadLetter) return attempts < settings.deadLetter.attempts ? retry : { action: 'dead-letter' }
  if (error.name === 'KafkaJSNotImplemented') return { action: 'crash', error }
  if (!isRetriable(error)) return { action: 'crash', error: nonRetriable(error) }
  if (retryCount < settings.handlerRetry.retries) return retry
  return { action: 'crash', error: new kafkajs.KafkaJSNumberOfRetriesExceeded(error, { retryCount, retryTime }) }
}
