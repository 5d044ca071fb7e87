// Requests that must be answered soon even while nodes are down. They use connections of their own, because a broker
// answers the requests of a connection in order, and one that waits for a missing controller would delay all others.
import { ErrorCode } from '../../../../protocol/errors.ts'
import { isFailure, MoldauError } from '../../../../protocol/failure.ts'
import { type Remote, ResponseError } from '../../../remote/remote.ts'
import type { ClusterAccess } from './cluster.ts'

/** For a request to one broker. */
export const OF_ONE_BROKER = { timeoutMs: 3000 }
const LIMIT_MS = 8000

export function requireDescribe(cluster: ClusterAccess): void {
  if (!cluster.mayDescribeCluster) throw new ResponseError(ErrorCode.CLUSTER_AUTHORIZATION_FAILED, 'the cluster')
}

/** Rejects with the message `late` if `work` takes too long. */
export async function promptly<T>(
  cluster: ClusterAccess,
  late: string,
  work: (remote: Remote) => Promise<T>,
  limitMs = LIMIT_MS
): Promise<T> {
  requireDescribe(cluster)
  const remote = await cluster.another()
  let timer: NodeJS.Timeout | undefined
  const limit = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new MoldauError('ERR_TIMEOUT', late)), limitMs)
  })
  // Closing again after the work has ended also closes the connections that its retries have opened.
  const working = work(remote).finally(() => remote.close())
  try {
    return await Promise.race([working, limit])
  } finally {
    clearTimeout(timer)
    remote.close()
  }
}

export function nullIfFailed(error: unknown): null {
  if (isFailure(error)) return null
  throw error
}
