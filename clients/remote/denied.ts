// Finds out whether the user lacks a permission: from a response, or by asking.
import { AclOperation } from '../../protocol/acls.ts'
import { describeCluster } from '../../protocol/messages/describe-cluster.ts'
import { DENIED_RESOURCES, ResponseError } from '../cluster/errors.ts'
import type { Requests } from '../cluster/requests.ts'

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

/** Unlike a denied request, this one is neither logged nor counted by the broker. */
export async function isAllowedOnCluster(
  remote: Pick<Requests, 'any'>,
  operation: keyof typeof AclOperation
): Promise<boolean> {
  const response = await remote.any(describeCluster, { includeClusterAuthorizedOperations: true })
  return (response.clusterAuthorizedOperations & (1 << AclOperation[operation])) !== 0
}
