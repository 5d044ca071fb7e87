// The role of this broker in one partition according to the committed metadata.
import type { BrokerId, LeaderEpoch, Offset } from '../../../protocol/types.ts'
import { isActive } from '../../../replication/controller/decision.ts'
import type { MetadataImage } from '../../../replication/metadata/image.ts'
import { type Partition, RECOVERING } from '../../../replication/metadata/partition.ts'

/** The metadata of a partition that this broker leads. */
export interface LeaderRole {
  readonly leaderEpoch: LeaderEpoch
  readonly partitionEpoch: number
  readonly replicas: readonly number[]
  readonly isr: readonly number[]
  readonly eligible: ReadonlyMap<number, number>
  readonly replicaLagTimeMaxMs: number
  /** The upper bound of the effective min.insync.replicas. */
  readonly minIsrMax: number
  /** True if this broker was elected without being in sync (LeaderRecoveryState). */
  readonly isRecovering?: boolean
}

/** The metadata of a partition that this broker follows. */
export interface FollowerRole {
  readonly leaderId: BrokerId
  readonly leaderEpoch: LeaderEpoch
  /** The leader epoch that the last unclean election began, or -1. */
  readonly uncleanEpoch?: LeaderEpoch
  /** Truncated records of earlier epochs are reported as a possible loss. At most `uncleanEpoch`. */
  readonly lossEpoch?: LeaderEpoch
  readonly restoredEnd?: Offset
}

export function leaderRole(registered: Partition, image: MetadataImage, replicaLagTimeMaxMs: number): LeaderRole {
  const { leaderEpoch, partitionEpoch, replicas, isr, leaderRecoveryState } = registered
  const isRecovering = leaderRecoveryState === RECOVERING
  const eligible = eligibleBrokers(image)
  const minIsrMax = minIsrMaxOf(registered)
  return { leaderEpoch, partitionEpoch, replicas, isr, eligible, replicaLagTimeMaxMs, minIsrMax, isRecovering }
}

/** The upper bound of the effective min.insync.replicas: the number of replicas, not counting replicas that a
 *  reassignment is adding. If added replicas counted, a partition with one replica and min.insync.replicas=2 would
 *  refuse writes during its whole reassignment. Added replicas do count while the partition has eligible leader
 *  replicas, because an eligible leader replica must have every committed record (KIP-966). */
function minIsrMaxOf({ replicas, addingReplicas, elr }: Partition): number {
  return replicas.length - (elr.length === 0 ? addingReplicas.length : 0)
}

/** Caches the result of `eligibleBrokers` for each image, so that all partitions share one computation. */
const given = new WeakMap<MetadataImage, ReadonlyMap<number, number>>()

/** The brokers that may be in an in-sync set, with their broker epochs: registered, not fenced, and not shutting down
 *  (KIP-903). */
export function eligibleBrokers(image: MetadataImage): ReadonlyMap<number, number> {
  const before = given.get(image)
  if (before !== undefined && isCurrent(before, image)) return before
  const brokers = [...image.brokers.values()].filter(isActive)
  const eligible = new Map(brokers.map(each => [each.brokerId, each.brokerEpoch]))
  given.set(image, eligible)
  return eligible
}

function isCurrent(eligible: ReadonlyMap<number, number>, image: MetadataImage): boolean {
  let count = 0
  for (const broker of image.brokers.values()) {
    if (!isActive(broker)) continue
    if (eligible.get(broker.brokerId) !== broker.brokerEpoch) return false
    count++
  }
  return count === eligible.size
}
