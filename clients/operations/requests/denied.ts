// Recognizes responses which say that the user lacks a permission, and does without the parts that are refused.
import { type FailureCode, isFailure } from '../../../protocol/failure.ts'
import { DENIED_RESOURCES, ResponseError } from '../../cluster/errors.ts'

export function isDenied(error: unknown): boolean {
  return error instanceof ResponseError && error.errorCode in DENIED_RESOURCES
}

/** Awaits an optional part of a result. Resolves with `otherwise` if the user lacks the permission to read that part. */
export async function unlessDenied<T, U>(part: Promise<T>, otherwise: U): Promise<T | U> {
  try {
    return await part
  } catch (error) {
    if (isDenied(error)) return otherwise
    throw error
  }
}

/** Like `unlessDenied`, for a failure with this code. */
export function unlessFailure<T, U>(code: FailureCode, part: Promise<T>, otherwise: U): Promise<T | U> {
  return part.catch(error => (isFailure(error, code) ? otherwise : Promise.reject(error)))
}
