// Asks which operations on the cluster the user is allowed.
import { AclOperation } from '../../../protocol/acls.ts'
import { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import type { Requests } from '../../cluster/requests.ts'

/** Unlike a denied request, this one is neither logged nor counted by the broker. */
export async function isAllowedOnCluster(
  remote: Pick<Requests, 'any'>,
  operation: keyof typeof AclOperation
): Promise<boolean> {
  const response = await remote.any(describeCluster, { includeClusterAuthorizedOperations: true })
  return (response.clusterAuthorizedOperations & (1 << AclOperation[operation])) !== 0
}
