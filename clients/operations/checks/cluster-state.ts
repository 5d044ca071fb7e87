// The brokers of a cluster as a client sees them, with their addresses, leaderships and disks.
import { ErrorCode } from '../../../protocol/errors.ts'
import { ignoreFailure } from '../../../protocol/failure.ts'
import { describeLogDirs } from '../../../protocol/messages/describe-log-dirs.ts'
import type { BrokerId } from '../../../protocol/types.ts'
import type { Remote } from '../requests/remote.ts'
import { type TopicInfo, topicsOf } from '../requests/topics.ts'
import { type Condition, isOut, type NodeState, type Nodes } from './conditions.ts'

export interface BrokerState {
  readonly id: BrokerId
  readonly address: string
  readonly state: 'running' | 'fenced' | 'not reachable from here'
  /** More exact than `state`. */
  readonly condition: Condition
  readonly isController: boolean
  readonly leaders: number
  readonly replicas: number
  /** Null if the broker does not respond, or the user may not describe the cluster. */
  readonly bytes: number | null
  readonly freeBytes: number | null
}

export interface ClusterState {
  readonly clusterId: string
  /** If false, the `leaders` of the brokers are those from before the outage. */
  readonly hasController: boolean
  readonly brokers: readonly BrokerState[]
  readonly topics: number
  readonly partitions: number
  /** Null without a controller, because nothing records a failed replica or leader then. */
  readonly outOfSync: number | null
  readonly withoutLeader: number | null
  /** Partitions that the metadata give to a leader that is down or does not respond. */
  readonly withLeaderDown: number
}

const BROKER_TIMEOUT_MS = 5000

export async function clusterState(reader: Remote, state: Nodes): Promise<ClusterState> {
  const { clusterId, nodes, hasController } = state
  const topics = await topicsOf(reader, null)
  const partitions = topics.flatMap(each => each.partitions)
  const replicas = replicasByBroker(topics)
  const brokers = await Promise.all(
    nodes
      .filter(each => each.isBroker)
      .map(async node => ({
        ...brokerOf(node),
        leaders: partitions.filter(each => each.leader === node.id).length,
        replicas: replicas.get(node.id) ?? 0,
        ...(node.isReachable && !node.isFenced && (await diskOf(reader, node.id)))
      }))
  )
  const out = new Set(nodes.filter(isOut).map(each => each.id))
  return {
    clusterId,
    hasController,
    brokers,
    topics: topics.filter(each => !each.isInternal).length,
    partitions: partitions.length,
    outOfSync: hasController ? partitions.filter(each => each.isr.length < each.replicas.length).length : null,
    withoutLeader: hasController ? partitions.filter(each => each.leader < 0).length : null,
    withLeaderDown: partitions.filter(each => out.has(each.leader)).length
  }
}

/** What a survey alone says about a broker. */
export function brokerOf({ id, address, condition, isFenced, isReachable, isController }: NodeState): BrokerState {
  const state = isFenced ? 'fenced' : isReachable ? 'running' : 'not reachable from here'
  return {
    id,
    address: address ?? '',
    state,
    condition,
    isController,
    leaders: 0,
    replicas: 0,
    bytes: null,
    freeBytes: null
  }
}

function replicasByBroker(topics: readonly TopicInfo[]): ReadonlyMap<BrokerId, number> {
  const counts = new Map<BrokerId, number>()
  for (const { partitions } of topics) {
    for (const { replicas } of partitions) for (const id of replicas) counts.set(id, (counts.get(id) ?? 0) + 1)
  }
  return counts
}

async function diskOf(remote: Remote, nodeId: BrokerId): Promise<Pick<BrokerState, 'bytes' | 'freeBytes'> | null> {
  const request = remote.to(nodeId, describeLogDirs, { topics: null }, { timeoutMs: BROKER_TIMEOUT_MS })
  const response = await request.catch(ignoreFailure)
  if (response?.errorCode !== ErrorCode.NONE) return null
  const { results } = response
  const sizes = results.flatMap(({ topics }) => topics.flatMap(({ partitions }) => partitions))
  return {
    bytes: sizes.reduce((sum, each) => sum + each.partitionSize, 0),
    freeBytes: results.reduce((sum, each) => sum + Math.max(0, each.usableBytes), 0)
  }
}
