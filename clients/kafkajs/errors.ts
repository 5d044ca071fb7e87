// Converts the errors of clients/cluster to the classes of kafkajs. Whether they are retried follows its table.

import { ErrorCode, errorMessage, errorName } from '../../protocol/errors.ts'
import { isFailure, type MoldauError } from '../../protocol/failure.ts'
import type { Api } from '../../protocol/schema.ts'
import { backoffEndsMs } from '../cluster/backoff.ts'
import { UnsupportedApi } from '../cluster/connection.ts'
import type { Meaning } from '../cluster/errors.ts'
import { isLost, isTransient, meaningOf, ResponseError } from '../cluster/errors.ts'
import { CorruptBatch } from '../cluster/fetch/partition-buffer.ts'
import { MissedDeadline } from '../cluster/produce/open-sends.ts'
import { ConnectionFailure, nameOf, type SentRequest } from '../cluster/transport.ts'
import { ERROR_TEXTS } from './hooks/internals.ts'
import { BrokerNotFound, ConnectionClosed, kafkajs } from './hooks/stock.ts'

export interface Failure extends Error {
  readonly type?: string
  readonly code?: number | string
  readonly retriable?: boolean
  readonly retryCount?: number
  readonly retryTime?: number
}

/** kafkajs takes these for bugs that no retry can fix. */
const PROGRAMMING_ERRORS = ['RangeError', 'ReferenceError', 'SyntaxError', 'TypeError']
/** What brokers send instead to the request versions of kafkajs, and what applications therefore test for. */
const OLDER_CODES = new Map<number, number>([
  [ErrorCode.PRODUCER_FENCED, ErrorCode.INVALID_PRODUCER_EPOCH],
  [ErrorCode.TRANSACTION_ABORTABLE, ErrorCode.INVALID_TXN_STATE]
])

export const isRetriable = (error: Failure): boolean =>
  error.retriable !== false && !PROGRAMMING_ERRORS.includes(error.name)

/** Whether the error goes back to one that a later attempt may not get. */
export function hasTransientCause(error: Failure): boolean {
  const causes = new Set([error])
  // A connection is retried whatever the application's callback has thrown.
  for (const each of causes) if (each.cause && each.name !== 'KafkaJSConnectionError') causes.add(each.cause as Failure)
  return error.name === 'KafkaJSNumberOfRetriesExceeded' || [...causes].at(-1)!.retriable === true
}

/** True for an error response with this meaning. */
export const means = (error: Failure | undefined, meaning: Meaning): boolean =>
  error?.type !== undefined && typeof error.code === 'number' && meaningOf(error.code) === meaning

export function errorOf(given: number, message?: string): Failure {
  const code = OLDER_CODES.get(given) ?? given
  const texts = ERROR_TEXTS.find(each => each.code === code) ?? { type: errorName(code), message: errorMessage(code) }
  const details = { ...texts, message: message ?? texts.message, code, retriable: isTransient(code) }
  return new kafkajs.KafkaJSProtocolError(Object.assign(new Error(), details))
}

export function nonRetriable(error: Failure): Failure {
  return Object.assign(new kafkajs.KafkaJSNonRetriableError(error), { cause: error.cause ?? error })
}

/** One failure can reject thousands of sends. */
const conversions = new WeakMap<MoldauError, Failure>()

/** Errors of kafkajs and of the application are returned as they are. */
export function kafkajsErrorOf(error: unknown): Failure {
  if (!isFailure(error))
    return typeof error === 'object' && error !== null ? (error as Failure) : new kafkajs.KafkaJSError(String(error))
  if (!conversions.has(error)) conversions.set(error, convertedFailure(error))
  const converted = conversions.get(error)!
  backoffEndsMs.set(converted, backoffEndsMs.get(error) ?? 0)
  return converted
}

function convertedFailure(failure: MoldauError): Failure {
  const { code, message, cause } = failure
  if (failure instanceof ResponseError) return errorOf(failure.errorCode)
  if (failure instanceof MissedDeadline) return deadlineErrorOf(failure)
  if (code === 'ERR_LIMIT') return new kafkajs.KafkaJSError(message)
  if (failure instanceof ConnectionFailure) return connectionErrorOf(failure)
  if (failure instanceof UnsupportedApi) {
    const { api } = failure
    return new kafkajs.KafkaJSServerDoesNotSupportApiKey(message, { apiKey: api.key, apiName: apiNameOf(api) })
  }
  // transport/ passes the errors for the application through clients/cluster as causes.
  if (cause instanceof kafkajs.KafkaJSError || (code === 'ERR_AUTHENTICATION' && cause)) return cause as Failure
  if (failure instanceof CorruptBatch) return errorOf(ErrorCode.CORRUPT_MESSAGE, message)
  if (isLost(failure)) return new BrokerNotFound(message)
  return new kafkajs.KafkaJSNonRetriableError(code === 'ERR_CLOSED' ? 'The client has disconnected' : message)
}

/** Of the class with which kafkajs ends a send in an outage, so that applications treat both alike. */
function deadlineErrorOf({ timeoutMs, cause }: MissedDeadline): Failure {
  const reason = cause === undefined ? '' : `. The last error was: ${kafkajsErrorOf(cause).message}`
  const timeout = new kafkajs.KafkaJSRequestTimeoutError(
    `The send was not acknowledged within the deliveryTimeout of ${timeoutMs} ms${reason}`
  )
  return new kafkajs.KafkaJSNumberOfRetriesExceeded(timeout, { retryCount: 0, retryTime: 0 })
}

function connectionErrorOf(failure: ConnectionFailure): Failure {
  const { address, stage, request, message, cause } = failure
  const broker = nameOf(address)
  if (request !== undefined) {
    const details = { broker, ...timesOf(request) }
    return new kafkajs.KafkaJSRequestTimeoutError(`Request ${titleOf(request)} timed out`, details as never)
  }
  if (stage === 'closed') return new ConnectionClosed('Closed connection', address)
  const prefixes = { create: 'Failed to connect', login: 'The login has failed' }
  const prefix = stage === 'create' || stage === 'login' ? prefixes[stage] : 'Connection error'
  const text = stage === 'socket' && failure.code === 'ERR_TIMEOUT' ? 'Connection timeout' : `${prefix}: ${message}`
  const error = new kafkajs.KafkaJSConnectionError(text, { broker, code: (cause as Failure)?.code as string })
  if (cause instanceof Error) error.stack += `\n  Caused by: ${cause.stack}`
  // These stages call the application's token provider, plug-in or socket factory.
  return cause !== undefined && (stage === 'create' || stage === 'login') ? Object.assign(error, { cause }) : error
}

export const apiNameOf = ({ name }: Api): string => (name === 'FindCoordinator' ? 'GroupCoordinator' : name)

export const titleOf = ({ api, version }: SentRequest): string =>
  `${apiNameOf(api)}(key: ${api.key}, version: ${version})`

export function timesOf({ correlationId, createdMs, sentMs }: SentRequest) {
  return { correlationId, createdAt: createdMs, sentAt: sentMs, pendingDuration: sentMs - createdMs }
}
