// Replaces the error code PRODUCER_FENCED for old versions of the transaction APIs, whose clients do not know it
// (KIP-588).
import { ErrorCode } from '../../../protocol/errors.ts'

/** Returns the error code for a request of `apiVersion`. `since` is the first version that knows PRODUCER_FENCED. */
export function withoutFenced(errorCode: number, apiVersion: number, since = 2): number {
  return errorCode === ErrorCode.PRODUCER_FENCED && apiVersion < since ? ErrorCode.INVALID_PRODUCER_EPOCH : errorCode
}
