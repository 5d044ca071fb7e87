// Requests that must be answered soon even while nodes are down. They use connections of their own, because a broker
// answers the requests of a connection in order, and one that waits for a missing controller would delay all others.
import { setTimeout as pause } from 'node:timers/promises'
import { ErrorCode } from '../../../../protocol/errors.ts'
import { MoldauError } from '../../../../protocol/failure.ts'
import type { Nodes } from '../../../operations/checks/conditions.ts'
import { type Remote, ResponseError } from '../../../operations/requests/remote.ts'
import type { ClusterAccess } from './cluster.ts'

export const NO_CONTROLLER = 'the quorum has no leader: a majority of the voters is missing, or an election is running'
const LIMIT_MS = 15_000
const WITHOUT_CONTROLLER_MS = 500

export function requireDescribe(cluster: ClusterAccess): void {
  if (!cluster.mayDescribeCluster) throw new ResponseError(ErrorCode.CLUSTER_AUTHORIZATION_FAILED, 'the cluster')
}

/** Runs `work` with a client that asks a broker with current metadata. Rejects if that takes longer than `limitMs`, or
 *  soon if it needs a controller and the cluster has none. */
export async function promptly<T>(
  cluster: ClusterAccess,
  { needsController = false, limitMs = LIMIT_MS },
  work: (remote: Remote, nodes: Nodes) => Promise<T>
): Promise<T> {
  requireDescribe(cluster)
  const nodes = await cluster.nodes.get()
  const ended = new AbortController()
  const remote = await (await cluster.remote()).another({ addresses: [nodes.informed], signal: ended.signal })
  // The request is sent even so, because a controller may have been elected since the survey.
  const lacksController = needsController && !nodes.hasController
  const late = async (): Promise<never> => {
    await pause(lacksController ? WITHOUT_CONTROLLER_MS : limitMs, null, { signal: ended.signal })
    throw new MoldauError(
      'ERR_TIMEOUT',
      lacksController ? NO_CONTROLLER : 'the controller or a broker does not respond in time'
    )
  }
  try {
    return await Promise.race([work(remote, nodes), late()])
  } finally {
    ended.abort()
    remote.close()
  }
}
