// What the calls share whose result is an Outcome: how their work ends, and how the audit log reads that.
import { type Outcome, type PackedOutcome, packOutcome } from '../../../protocol/calls/outcome.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import type { RequestContext } from '../../net/request-context.ts'
import type { Part } from './call.ts'

export const REFUSALS = ['ERR_USAGE', 'ERR_CONFIG', 'ERR_UNKNOWN_NAME', 'ERR_UNSUPPORTED_VERSION', 'ERR_REQUEST_FAILED']

/** Runs the work only on a broker listener. A MoldauError becomes the failure of the outcome. */
export async function runOnBroker(
  { listener }: RequestContext,
  work: () => Promise<Partial<Outcome<unknown>>>
): Promise<PackedOutcome> {
  try {
    if (listener !== 'broker') throw new MoldauError('ERR_USAGE', 'this is a controller; connect to a broker')
    return packOutcome(await work())
  } catch (error) {
    if (!isFailure(error)) throw error
    return packOutcome({ failure: error.code, message: error.message })
  }
}

/** Returns null if the call was refused, or if another call of the request was carried out instead. */
export function codeOfCall(
  { errorCode }: Part,
  result: { readonly failure?: string | null | undefined } | undefined,
  isRefusal: (failure: string) => boolean
): number | null {
  if (result === undefined) return errorCode === ErrorCode.UNKNOWN_SERVER_ERROR ? errorCode : null
  if (!result.failure) return ErrorCode.NONE
  if (isRefusal(result.failure)) return null
  return result.failure === 'ERR_TIMEOUT' ? ErrorCode.REQUEST_TIMED_OUT : ErrorCode.UNKNOWN_SERVER_ERROR
}

/** None if the text is not JSON. */
export function fieldsIn(json = ''): Record<string, unknown> {
  try {
    return { ...JSON.parse(json) }
  } catch {
    return {}
  }
}
