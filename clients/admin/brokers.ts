// The brokers of a cluster as a client sees them, with their addresses, leaderships and disks.
import { ErrorCode } from '../../protocol/errors.ts'
import { isFailure } from '../../protocol/failure.ts'
import { describeCluster } from '../../protocol/messages/describe-cluster.ts'
import { describeLogDirs } from '../../protocol/messages/describe-log-dirs.ts'
import type { BrokerId } from '../../protocol/types.ts'
import { addressText } from '../remote/addresses.ts'
import { metadataQuorum } from '../remote/quorum.ts'
import type { Remote } from '../remote/remote.ts'
import { type TopicInfo, topicsOf } from '../remote/topics.ts'

export interface BrokerState {
  readonly id: BrokerId
  readonly address: string
  readonly state: 'running' | 'fenced' | 'not reachable from here'
  readonly isController: boolean
  readonly leaders: number
  readonly replicas: number
  /** Null if the broker does not respond, or the user may not describe the cluster. */
  readonly bytes: number | null
  readonly freeBytes: number | null
}

export interface ClusterState {
  readonly clusterId: string
  readonly brokers: readonly BrokerState[]
  readonly topics: number
  readonly partitions: number
  readonly outOfSync: number
  readonly withoutLeader: number
}

const BROKER_TIMEOUT_MS = 5000

export async function clusterState(remote: Remote): Promise<ClusterState> {
  const cluster = await remote.any(describeCluster, { includeFencedBrokers: true })
  const topics = await topicsOf(remote, null)
  const controller = await controllerOf(remote, cluster.controllerId)
  const partitions = topics.flatMap(each => each.partitions)
  const replicas = replicasByBroker(topics)
  const brokers = await Promise.all(
    [...cluster.brokers]
      .sort((a, b) => a.brokerId - b.brokerId)
      .map(async ({ brokerId, host, port, isFenced }): Promise<BrokerState> => {
        const disk = isFenced ? null : await diskOf(remote, brokerId)
        return {
          id: brokerId,
          address: addressText({ host, port }),
          state: isFenced ? 'fenced' : disk === null ? 'not reachable from here' : 'running',
          isController: brokerId === controller,
          leaders: partitions.filter(each => each.leader === brokerId).length,
          replicas: replicas.get(brokerId) ?? 0,
          bytes: disk?.bytes ?? null,
          freeBytes: disk?.freeBytes ?? null
        }
      })
  )
  return {
    clusterId: cluster.clusterId,
    brokers,
    topics: topics.filter(each => !each.isInternal).length,
    partitions: partitions.length,
    outOfSync: partitions.filter(each => each.isr.length < each.replicas.length).length,
    withoutLeader: partitions.filter(each => each.leader < 0).length
  }
}

function replicasByBroker(topics: readonly TopicInfo[]): ReadonlyMap<BrokerId, number> {
  const counts = new Map<BrokerId, number>()
  for (const { partitions } of topics) {
    for (const { replicas } of partitions) for (const id of replicas) counts.set(id, (counts.get(id) ?? 0) + 1)
  }
  return counts
}

/** Returns the leader of the metadata quorum, or `otherwise` if the cluster has no metadata quorum or the quorum has no
 *  leader. */
export async function controllerOf(remote: Remote, otherwise: BrokerId): Promise<BrokerId> {
  const quorum = await metadataQuorum(remote)
  return quorum === undefined || quorum.leaderId < 0 ? otherwise : quorum.leaderId
}

async function diskOf(remote: Remote, nodeId: BrokerId): Promise<Pick<BrokerState, 'bytes' | 'freeBytes'> | null> {
  try {
    const { errorCode, results } = await remote.to(
      nodeId,
      describeLogDirs,
      { topics: null },
      { timeoutMs: BROKER_TIMEOUT_MS }
    )
    if (errorCode !== ErrorCode.NONE) return { bytes: null, freeBytes: null }
    const sizes = results.flatMap(({ topics }) => topics.flatMap(({ partitions }) => partitions))
    return {
      bytes: sizes.reduce((sum, each) => sum + each.partitionSize, 0),
      freeBytes: results.reduce((sum, each) => sum + Math.max(0, each.usableBytes), 0)
    }
  } catch (error) {
    if (isFailure(error)) return null
    throw error
  }
}
