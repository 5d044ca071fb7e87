// The role of this broker in one partition according to the committed metadata.

import type { BrokerId, LeaderEpoch, Offset } from '../../../protocol/types.ts'
import { isActive } from '../../../replication/controller/decision.ts'
import type { MetadataImage } from '../../../replication/metadata/image.ts'
import type { MetadataCache } from '../../../replication/metadata/metadata-cache.ts'
import { minIsrOf } from '../../../replication/metadata/min-isr.ts'
import { type Partition, RECOVERING } from '../../../replication/metadata/partition.ts'

/** The metadata of a partition that this broker leads. */
export interface LeaderRole {
  readonly leaderEpoch: LeaderEpoch
  readonly partitionEpoch: number
  readonly replicas: readonly number[]
  readonly isr: readonly number[]
  readonly eligible: ReadonlyMap<number, number>
  readonly replicaLagTimeMaxMs: number
  /** The effective min.insync.replicas, given the value in the log's settings. */
  readonly minIsrFor: (setting: number) => number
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

export function leaderRole(
  topic: string,
  registered: Partition,
  metadata: Pick<MetadataCache, 'image' | 'topicConfigs'>,
  replicaLagTimeMaxMs: number
): LeaderRole {
  const { leaderEpoch, partitionEpoch, replicas, isr, elr, leaderRecoveryState } = registered
  const isRecovering = leaderRecoveryState === RECOVERING
  const eligible = eligibleBrokers(metadata.image)
  // The default ends without a change of the partition, for example when a node is rolled back. With the in-sync set
  // [1] and the eligible leader replica 2, broker 1 must still not commit alone, or 2 could lead without those records.
  const lowest = elr.length > 0 ? 2 : 1
  const minIsrFor = (setting: number): number => {
    const wanted = minIsrOf(metadata.image, metadata.topicConfigs(topic), registered, setting)
    return Math.min(Math.max(wanted, lowest), minIsrMaxOf(registered))
  }
  return { leaderEpoch, partitionEpoch, replicas, isr, eligible, replicaLagTimeMaxMs, minIsrFor, isRecovering }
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
