// Repeats the parts of a request that have failed, and chooses the error that the application sees.
import { ErrorCode } from '../../../protocol/errors.ts'
import { isTransient, ResponseError } from '../../cluster/errors.ts'
import type { Requests } from '../../cluster/requests.ts'
import { errorOf, kafkajsErrorOf } from '../errors.ts'
import { ConnectionClosed, kafkajs } from '../hooks/stock.ts'

export interface Outcome {
  readonly errorCode: number
}

export interface Settled<T> {
  readonly outcomes: T[]
  readonly failed: T[]
  /** The error with which the retries have ended, if they were used up. */
  readonly exhausted?: unknown
}

/** The codes that the admin of kafkajs retries, and therefore reports as KafkaJSNumberOfRetriesExceeded. */
const RETRIED_BY_KAFKAJS: readonly number[] = [ErrorCode.NOT_CONTROLLER, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION]
const wrapped = new WeakSet<Error>()

/** Repeats `attempt` while all errors in its outcomes are transient and not in `finalCodes`. It gets the previous
 *  failures, so that it can omit what has succeeded. */
export async function settle<T extends Outcome>(
  requests: Requests,
  finalCodes: readonly number[],
  attempt: (failed: readonly T[] | undefined) => Promise<T[]>
): Promise<Settled<T>> {
  let last: Settled<T> | undefined
  let hasResponse = false
  try {
    return await requests.persist(async () => {
      hasResponse = false
      const outcomes = await attempt(last?.failed)
      const failed = outcomes.filter(each => each.errorCode !== ErrorCode.NONE)
      hasResponse = true
      last = { outcomes, failed }
      const mayPass = failed.every(({ errorCode }) => isTransient(errorCode) && !finalCodes.includes(errorCode))
      if (failed[0] !== undefined && mayPass) throw new ResponseError(failed[0].errorCode, 'admin request')
      return last
    })
  } catch (exhausted) {
    if (last === undefined || !hasResponse) throw exhausted
    return { ...last, exhausted }
  }
}

/** Throws for the first failure. */
export function succeeded<T extends Outcome>({ outcomes, failed, exhausted }: Settled<T>): T[] {
  if (failed[0] !== undefined) throw exhausted ?? errorOf(failed[0].errorCode)
  return outcomes
}

/** Rethrows the error of a request that kafkajs retries for any code. */
export function keepWrapped(error: unknown): never {
  if (error instanceof kafkajs.KafkaJSNumberOfRetriesExceeded) wrapped.add(error)
  throw error
}

/** An error that outlasts the retries has the class with which kafkajs reports it, mostly without retrying. */
export function adminErrorOf(thrown: unknown): Error {
  const error: Error = kafkajsErrorOf(thrown)
  if (!(error instanceof kafkajs.KafkaJSNumberOfRetriesExceeded) || wrapped.has(error)) return error
  const { cause } = error
  if (cause instanceof kafkajs.KafkaJSProtocolError) return RETRIED_BY_KAFKAJS.includes(cause.code) ? error : cause
  return cause instanceof kafkajs.KafkaJSRequestTimeoutError || cause instanceof ConnectionClosed ? cause : error
}

/** For the classes whose constructors kafkajs declares wrongly or not at all. Before version 2.2, kafkajs lacks some. */
export function newError(name: Extract<keyof typeof kafkajs, `KafkaJS${string}`>, ...details: unknown[]): Error {
  return Reflect.construct(kafkajs[name] ?? kafkajs.KafkaJSError, details)
}
