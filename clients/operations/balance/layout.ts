// The planner's input (the current replica assignment and the goal) and its output (the moves).

import { listed } from '../../../protocol/listing.ts'
import { addedBy } from '../../../protocol/move-schedule.ts'
import type { BrokerId, TopicPartition } from '../../../protocol/types.ts'

export interface BrokerFacts {
  readonly id: BrokerId
  readonly rack: string | null
  /** The machine that the broker runs on. Null counts as a machine that no other broker shares. */
  readonly machine: string | null
  readonly isLive: boolean
  /** The space for new replicas; 0 if the broker accepts none. */
  readonly freeBytes: number
  /** True if all its log directories are cordoned. */
  readonly isCordoned?: boolean
  /** The other brokers on the same file system. They share the free space with this broker. */
  readonly sharesSpaceWith?: readonly BrokerId[]
}

export interface PartitionFacts extends TopicPartition {
  /** The preferred leader comes first. */
  readonly replicas: readonly BrokerId[]
  /** -1 if there is no leader. */
  readonly leader: BrokerId
  readonly bytes: number
  /** The load per second that the partition puts on its leader (broker/runtime/load.ts). */
  readonly load: number
  /** The bytes appended per second. This is also the load of each follower. */
  readonly bytesIn: number
  /** Whether nobody has chosen the number of replicas, so that it may fall with the number of machines. */
  readonly followsMachines?: boolean
}

export interface Layout {
  /** Includes every broker that has a replica. */
  readonly brokers: readonly BrokerFacts[]
  readonly partitions: readonly PartitionFacts[]
}

export type Goal =
  /** Partitions with fewer replicas than `replicationFactor` get additional replicas. */
  | { readonly kind: 'balance'; readonly replicationFactor?: number | undefined }
  /** If `replicationFactor` is set, a drained replica is replaced only if the partition would otherwise have fewer
   *  replicas than `replicationFactor`. */
  | { readonly kind: 'drain'; readonly nodes: readonly BrokerId[]; readonly replicationFactor?: number | undefined }
  | { readonly kind: 'replace'; readonly old: BrokerId; readonly replacement: BrokerId }
  /** These partitions get exactly these replicas, the first as their leader. */
  | { readonly kind: 'move'; readonly partitions: readonly TopicPartition[]; readonly replicas: readonly BrokerId[] }

/** If `from` and `to` have the same brokers, only the leader changes. */
export interface Move extends Omit<PartitionFacts, 'replicas' | 'load' | 'followsMachines'> {
  readonly from: readonly BrokerId[]
  readonly to: readonly BrokerId[]
}

export function moveOf(
  { topic, partition, replicas, leader, bytes, bytesIn }: PartitionFacts,
  to: readonly BrokerId[]
): Move {
  return { topic, partition, leader, bytes, bytesIn, from: replicas, to }
}

/** Returns the brokers that must have no replicas when the goal is reached. */
export function leavingOf(goal: Goal): readonly BrokerId[] {
  if (goal.kind === 'balance' || goal.kind === 'move') return []
  return goal.kind === 'drain' ? goal.nodes : [goal.old]
}

/** The number of machines that can have a replica of a partition once the goal is reached. `kept` are its replicas that
 *  stay. A machine without room counts, so that a plan then fails instead of giving up a copy. */
export function machinesFor(brokers: readonly BrokerFacts[], goal: Goal, kept: readonly BrokerId[]): number {
  const leaving = leavingOf(goal)
  const isUsable = ({ id, isLive, isCordoned }: BrokerFacts): boolean =>
    kept.includes(id) || (isLive && !isCordoned && !leaving.includes(id))
  return new Set(brokers.filter(isUsable).map(({ id, machine }) => machine ?? id)).size
}

/** Whether the user has named the replicas, or asked for fewer than the remaining machines could have. */
export function isChoice(goal: Goal, { brokers }: Layout): boolean {
  if (goal.kind !== 'drain') return goal.kind === 'move'
  return goal.replicationFactor !== undefined && goal.replicationFactor < machinesFor(brokers, goal, [])
}

export function bytesToCopy(moves: readonly Move[]): number {
  return moves.reduce((sum, move) => sum + move.bytes * addedBy(move).length, 0)
}

/** Formats a partition for moldau.balance.partitions and for messages. */
export function nameOf({ topic, partition }: TopicPartition): string {
  return `${topic}:${partition}`
}

/** Lists the first few partitions for a message. */
export function namesText(partitions: readonly TopicPartition[]): string {
  return listed(partitions, 5, nameOf)
}
