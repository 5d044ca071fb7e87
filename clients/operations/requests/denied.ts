// Recognizes responses which say that the user lacks a permission.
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
