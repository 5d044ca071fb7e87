// Gives a partition its role on this broker: leader, follower, or neither. Reports each change to the replica fetchers,
// to IsrUpdates (which sends AlterPartition) and, for partitions of a coordinator's topic, to that coordinator.
import type { BrokerId, LeaderEpoch, Uuid } from '../../protocol/types.ts'
import type { MetadataCache } from '../../replication/metadata/metadata-cache.ts'
import { lossEpochOf, type Topic } from '../../replication/metadata/partition.ts'
import { restoredEndOf } from '../../replication/metadata/store-state.ts'
import type { BrokerConfig } from '../config/config.ts'
import type { Clock } from '../runtime/clock.ts'
import type { Logger } from '../runtime/logger.ts'
import type { ReplicaFetchers } from './fetchers/replica-fetchers.ts'
import type { FullIsrMark } from './full-isr-mark.ts'
import type { IsrUpdates } from './partition/isr-updates.ts'
import type { Partition, ReplicaStore } from './partition/partition.ts'
import { leaderRole } from './partition/roles.ts'
import type { Preparations } from './preparations.ts'
import { writeMissedMarkers } from './undeleted-transactions.ts'

/** Notified when this broker starts or stops leading a partition of a coordinator's topic. */
export interface RoleListener {
  /** Resolves when the coordinator accepts requests for this partition. */
  electPartition(index: number, partition: Partition): Promise<void>
  resignPartition(index: number): void
  /** Called when topics were deleted. Committed offsets for these topics are obsolete. */
  forgetTopics?(topics: readonly { readonly name: string; readonly topicId: Uuid }[]): Promise<void>
  /** Called when this broker follows the partition, possibly in a new leader epoch. A coordinator may apply the
   *  partition's records. */
  followPartition?(index: number, partition: Partition): void
  /** Called when this broker has no replica of the partition any more. */
  dropPartition?(index: number): void
}

export interface RoleChangesOptions {
  readonly metadata: MetadataCache
  readonly config: BrokerConfig
  readonly clock: Clock
  readonly logger: Logger
  /** Null if this broker follows no other broker. */
  readonly fetchers: ReplicaFetchers | null
  /** Null if this broker sends no AlterPartition requests. */
  readonly isrUpdates: IsrUpdates | null
  readonly preparations: Preparations
  readonly fullIsr: FullIsrMark
  readonly isStopped: () => boolean
}

export class RoleChanges {
  store: ReplicaStore | null = null
  /** The brokers that the controller keeps out of in-sync sets. */
  degraded: ReadonlySet<BrokerId> = new Set()
  readonly #o: RoleChangesOptions
  /** The key is the name of a topic. */
  readonly #listeners = new Map<string, RoleListener>()

  constructor(options: RoleChangesOptions) {
    this.#o = options
  }

  /** Notifies the listener of the current roles of the topic's open partitions, and of all later changes. */
  listen(name: string, listener: RoleListener, open: Iterable<Partition>): void {
    this.#listeners.set(name, listener)
    for (const partition of open) {
      const { topic, partition: index } = partition.topicPartition
      if (topic !== name) continue
      if (partition.isLeader) void listener.electPartition(index, partition)
      else if (partition.isFollower) listener.followPartition?.(index, partition)
    }
  }

  async lead(partition: Partition, registered: Topic['partitions'][number]): Promise<void> {
    const wasLeader = partition.isLeader && partition.leaderEpoch === registered.leaderEpoch
    // Stop following before waiting for the truncation in progress. Otherwise another truncation could start during the
    // wait.
    if (partition.isFollower) this.resign(partition, registered.leaderEpoch, registered.leader)
    await partition.settled
    if (partition.log.isOffline) {
      this.resign(partition, registered.leaderEpoch, registered.leader)
      return
    }
    if (!this.leadIfPrepared(partition, registered)) return
    const { topic, partition: index } = partition.topicPartition
    if (wasLeader || !this.#listeners.has(topic)) return
    void partition.log.syncRecovered()
    void this.#listeners.get(topic)?.electPartition(index, partition)
  }

  /** Returns false if the log has to be prepared first. The partition has no role until then. */
  leadIfPrepared(partition: Partition, registered: Topic['partitions'][number]): boolean {
    const { config, metadata, preparations } = this.#o
    this.#o.fullIsr.update(partition.topicPartition, registered)
    const role = leaderRole(partition.topicPartition.topic, registered, metadata, config.get('replica.lag.time.max.ms'))
    const isNew = !partition.isLeader || partition.leaderEpoch !== role.leaderEpoch
    if (isNew && preparations.isNeeded(partition, role)) {
      this.resign(partition, role.leaderEpoch, registered.leader)
      preparations.start(partition, role)
      return false
    }
    partition.becomeLeader(role)
    if (isNew) writeMissedMarkers(partition, metadata.image, this.#o.clock)
    if (this.degraded.size > 0) partition.degradedChanged(this.degraded)
    this.store?.checkEpochs(partition)
    return true
  }

  async follow(partition: Partition, registered: Topic['partitions'][number]): Promise<void> {
    const { leader: leaderId, leaderEpoch, uncleanEpoch } = registered
    const wasFollowing = partition.following
    if (partition.leaderEpoch < leaderEpoch || wasFollowing === null) this.resign(partition, leaderEpoch, leaderId)
    await partition.settled
    if (partition.log.isOffline || this.#o.isStopped()) return
    const { topic, partition: index } = partition.topicPartition
    const restoredEnd = restoredEndOf(this.#o.metadata.image, { topicId: partition.topicId, partition: index })
    this.#o.fullIsr.update(partition.topicPartition, registered)
    const lossEpoch = this.#o.fullIsr.wasFull ? lossEpochOf(registered) : uncleanEpoch
    const following = partition.becomeFollower(
      { leaderId, leaderEpoch, uncleanEpoch, lossEpoch, restoredEnd },
      this.store
    )
    this.store?.checkEpochs(partition)
    this.#o.fetchers?.follow(partition)
    if (following === wasFollowing) return
    this.#listeners.get(topic)?.followPartition?.(index, partition)
  }

  /** Ends the current role of this broker. `leaderId` is the next leader, or -1 if there is none. */
  resign(partition: Partition, leaderEpoch: LeaderEpoch, leaderId: BrokerId): void {
    const wasLeader = partition.isLeader
    this.#o.fetchers?.unfollow(partition)
    partition.resign(leaderEpoch, leaderId)
    const { topic, partition: index } = partition.topicPartition
    if (wasLeader) this.#o.isrUpdates?.withdraw(partition.topicId, index)
    if (wasLeader) this.#listeners.get(topic)?.resignPartition(index)
  }

  /** Called when this broker has no replica of the partition any more. */
  dropped(topic: string, index: number): void {
    this.#o.fullIsr.forget({ topic, partition: index })
    this.#listeners.get(topic)?.dropPartition?.(index)
  }

  /** Called when the topics are gone for good. One that was kept has no name any more. */
  deleted(topics: readonly Pick<Topic, 'name' | 'topicId'>[]): void {
    if (topics.length === 0) return
    const deleted = topics.map(({ name, topicId }) => ({ name, topicId }))
    for (const listener of this.#listeners.values()) {
      listener.forgetTopics?.(deleted).catch(error => {
        this.#o.logger.warn({ err: error, topics: deleted }, 'offsets-of-deleted-topics-kept')
      })
    }
  }
}
