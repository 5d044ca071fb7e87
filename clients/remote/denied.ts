// Recognizes responses which say that the user lacks a right.
import { ErrorCode } from '../../protocol/errors.ts'
import { ResponseError } from './remote.ts'

const DENIALS: readonly number[] = [
  ErrorCode.TOPIC_AUTHORIZATION_FAILED,
  ErrorCode.GROUP_AUTHORIZATION_FAILED,
  ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
  ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
]

export function isDenied(error: unknown): boolean {
  return error instanceof ResponseError && DENIALS.includes(error.errorCode)
}

/** For a part of a result that can be left out. Resolves with `otherwise` if the user lacks the right to that part. */
export async function unlessDenied<T, U>(part: Promise<T>, otherwise: U): Promise<T | U> {
  try {
    return await part
  } catch (error) {
    if (isDenied(error)) return otherwise
    throw error
  }
}
