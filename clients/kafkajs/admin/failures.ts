// Repeats the parts of a request that have failed, and chooses the error that the application sees.
import { ErrorCode } from '../../../protocol/errors.ts'
import { isTransient, ResponseError } from '../../cluster/errors.ts'
import type { Requests } from '../../cluster/requests.ts'
import { errorOf, kafkajsErrorOf } from '../errors.ts'
import { kafkajs } from '../hooks/stock.ts'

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

/** A code that outlasts the retries is reported as kafkajs reports it without retries, so that `error.type` names it. */
export function adminErrorOf(thrown: unknown): Error {
  const error: Error = kafkajsErrorOf(thrown)
  if (!(error instanceof kafkajs.KafkaJSNumberOfRetriesExceeded)) return error
  const { cause } = error
  return cause instanceof kafkajs.KafkaJSProtocolError && !RETRIED_BY_KAFKAJS.includes(cause.code) ? cause : error
}

/** For the classes whose constructors kafkajs declares wrongly or not at all. */
export function newError(name: Extract<keyof typeof kafkajs, `KafkaJS${string}`>, ...details: unknown[]): Error {
  return Reflect.construct(kafkajs[name], details)
}
