// Decides what follows when a handler fails. Attempts are counted for each record, and the errors are those of kafkajs.
import { type Failure, kafkajs } from '../../internals.ts'
import type { Settings } from '../settings.ts'

/** kafkajs takes these for bugs that no retry can fix. */
const PROGRAMMING_ERRORS = ['RangeError', 'ReferenceError', 'SyntaxError', 'TypeError']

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
  const { retries, initialRetryTime, multiplier, factor, maxRetryTime } = settings.handlerRetry
  const retryCount = attempts - 1
  const jitter = 1 + factor * (2 * Math.random() - 1)
  const retryTime = Math.ceil(Math.min(initialRetryTime * multiplier ** retryCount * jitter, maxRetryTime))
  const retry = { action: 'retry', pauseMs: retryTime } as const
  if (settings.deadLetter) return attempts < settings.deadLetter.attempts ? retry : { action: 'dead-letter' }
  if (error.name === 'KafkaJSNotImplemented') return { action: 'crash', error }
  if (error.retriable === false || PROGRAMMING_ERRORS.includes(error.name))
    return { action: 'crash', error: nonRetriable(error) }
  if (retryCount < retries) return retry
  return { action: 'crash', error: new kafkajs.KafkaJSNumberOfRetriesExceeded(error, { retryCount, retryTime }) }
}

export function nonRetriable(error: Failure): Failure {
  return Object.assign(new kafkajs.KafkaJSNonRetriableError(error), { cause: error.cause ?? error })
}
