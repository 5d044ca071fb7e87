// What a survey has found out about a cluster, and the form of what is concluded from it.
import type { BrokerId, TopicPartition } from '../../../protocol/types.ts'
import type { RemoteSetting } from '../requests/configs.ts'
import type { PartitionInfo } from '../requests/topics.ts'

export interface Cluster {
  readonly clusterId: string
  /** 'other': it has no metadata quorum that a client could see. Only 'kraft' has nodes and topics here. */
  readonly mode: 'kraft' | 'zookeeper' | 'other'
  /** The finalized level of each feature. */
  readonly levels: ReadonlyMap<string, number>
  /** The host names that the brokers advertise. */
  readonly hosts: readonly string[]
  /** Brokers and voters, by id. */
  readonly nodes: readonly Node[]
  readonly topics: readonly Topic[]
  readonly reassignments: readonly TopicPartition[]
  /** What is in use that Kafka lacks, and how to end it. */
  readonly ownFeatures: readonly string[]
  readonly ownsStore: boolean
  /** Without these, a part of the cluster was not seen. */
  readonly lackingPermissions: readonly string[]
}

export interface Node {
  readonly nodeId: BrokerId
  readonly isBroker: boolean
  readonly isVoter: boolean
  readonly isActiveController: boolean
  /** In all its roles. */
  readonly isRunning: boolean
  /** It is a voter that has not caught up with the metadata. */
  readonly isBehind: boolean
  /** Of the last start. Only brokers of moldau tell about other nodes. */
  readonly program: 'kafka' | 'moldau' | 'unknown'
  readonly version: string | null
  /** The highest metadata.version that it supports. */
  readonly newestLevel: number | null
  /** Null unless it is a broker that has answered. */
  readonly directories: Directories | null
  /** Of a Kafka broker: those that do not have their default. */
  readonly settings: readonly Pick<RemoteSetting, 'name' | 'value' | 'source'>[]
}

export interface Directories {
  readonly count: number
  readonly offline: readonly string[]
  /** A replica is being moved from one to another. */
  readonly isMoving: boolean
  readonly topics: readonly string[]
}

export interface Topic {
  readonly name: string
  readonly partitions: readonly PartitionInfo[]
  readonly minInSync: number
  /** Those that the topic sets itself. */
  readonly settings: ReadonlyMap<string, string>
}

export interface Remark {
  readonly text: string
  readonly advice?: string
  /** It does not stand in the way. */
  readonly isWarning?: true
  /** Nothing short of another version or another cluster removes this obstacle. */
  readonly needsMirror?: true
}

export function nodesText(nodes: readonly Pick<Node, 'nodeId'>[], noun = 'node'): string {
  return `${noun}${nodes.length === 1 ? '' : 's'} ${nodes.map(each => each.nodeId).join(', ')}`
}
