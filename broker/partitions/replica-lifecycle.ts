// Opens, replaces, quarantines and deletes the logs of this broker's replicas, as replica-actions.ts decides.

import type { Uuid } from '../../protocol/types.ts'
import type { MetadataCache } from '../../replication/metadata/metadata-cache.ts'
import { NO_LEADER, type Partition as Registered, type Topic } from '../../replication/metadata/partition.ts'
import type { Catalogs } from '../../storage/catalog/catalogs.ts'
import type { Logger } from '../runtime/logger.ts'
import type { DamagedLogs } from './damaged-logs.ts'
import type { ReplicaDirectories } from './directories/directories.ts'
import type { DirectoryMoves } from './directories/directory-moves.ts'
import type { OpenPartitions } from './open-partitions.ts'
import type { OutdatedLogs } from './outdated-logs.ts'
import type { Partition } from './partition/partition.ts'
import { actionAfterDeletion, actionFor, type ReplicaFacts, type Step } from './replica-actions.ts'
import type { RoleChanges } from './role-changes.ts'
import type { SoftDeletedReplicas } from './soft-deleted-replicas.ts'

export interface ReplicaLifecycleOptions {
  readonly nodeId: number
  readonly catalog: Catalogs
  readonly metadata: MetadataCache
  readonly logger: Logger
  readonly open: OpenPartitions
  readonly damaged: DamagedLogs
  readonly outdated: OutdatedLogs
  readonly softDeleted: SoftDeletedReplicas
  readonly roles: RoleChanges
  readonly directories: ReplicaDirectories
  readonly moves: DirectoryMoves
  readonly hasEntered: () => boolean
  readonly assignRole: (partition: Partition, topic: Topic, registered: Registered) => Promise<void> | undefined
  readonly onDirectoriesRemoved: () => void
}

export class ReplicaLifecycle {
  readonly #options: ReplicaLifecycleOptions
  readonly #postponedRemovals: [topicId: Uuid, index: number][] = []
  #removals: Promise<unknown> = Promise.resolve()

  constructor(options: ReplicaLifecycleOptions) {
    this.#options = options
  }

  /** Resolves when the removals of files that have begun so far are finished. */
  get removals(): Promise<unknown> {
    return this.#removals
  }

  /** Removals run in the background, so that leader changes are not delayed. Creating a log with the same name waits. */
  trackRemovals(removals: readonly Promise<void>[]): void {
    const { logger, onDirectoriesRemoved } = this.#options
    this.#removals = Promise.all([this.#removals, ...removals]).then(onDirectoriesRemoved, error =>
      logger.error({ err: error }, 'metadata-change-failed')
    )
  }

  /** The replicas that the metadata took from this broker before it had caught up. */
  takePostponedRemovals(): [Topic, number][] {
    return this.#postponedRemovals.splice(0).flatMap(([topicId, index]): [Topic, number][] => {
      const topic = this.#options.metadata.image.topicsById.get(topicId)
      return topic ? [[topic, index]] : []
    })
  }

  /** Brings a replica into line with this description of its topic. Returns no promise if nothing has to be waited for,
   *  because the loss of a broker changes every partition. */
  update(topic: Topic, index: number): Promise<void> | undefined {
    return this.#act(topic, index, null)
  }

  /** The metadata can change while a log is being opened. The role is that of `registered`, which assigned the replica to
   *  this broker; the later change gets its own update. */
  #act(
    topic: Topic,
    index: number,
    previous: Step | null,
    registered = topic.partitions[index]
  ): Promise<void> | undefined {
    const { open, softDeleted, directories, catalog, assignRole } = this.#options
    const partition = open.get(topic.topicId, index)
    const action = actionFor(this.#factsOf(topic, index, partition), previous)
    const next = (step: Step) => this.#act(topic, index, step, registered)
    switch (action) {
      case 'await-closing':
        return softDeleted.closing(topic.topicId)!.then(() => this.#act(topic, index, action))
      case 'release-name':
        this.trackRemovals([catalog.remove({ topic: topic.name, partition: index })])
        return next(action)
      case 'check-topic-id':
        return directories.mayOpen(topic, index).then(may => (may ? next(action) : undefined))
      case 'open':
        return open.open(topic, index).then(() => next(action))
      case 'assign-role':
        return assignRole(partition!, topic, registered!)
      case 'replace':
        return this.#replace(topic, index, partition, registered!)
      case 'postpone-removal':
        this.#postponedRemovals.push([topic.topicId, index])
        return undefined
      case 'set-aside':
        return catalog.remove({ topic: topic.name, partition: index }, 'stray')
      case 'delete':
        return this.#delete(topic, index, partition!)
      case 'none':
        return undefined
    }
  }

  #factsOf(topic: Topic, index: number, partition: Partition | undefined): ReplicaFacts {
    const { nodeId, directories, softDeleted, damaged, outdated, hasEntered } = this.#options
    const replicas = topic.partitions[index]?.replicas
    const isHere = replicas?.includes(nodeId) === true
    return {
      assignment: isHere ? 'here' : replicas ? 'elsewhere' : 'unknown',
      isCaughtUp: directories.isCaughtUp,
      hasEntered: hasEntered(),
      isClosing: softDeleted.closing(topic.topicId) !== undefined,
      isOpeningForbidden: softDeleted.forbidsOpening(topic),
      isOpen: partition !== undefined,
      isRefused: damaged.isRefused(topic.name, index),
      isBlocked: damaged.isBlocked(topic.name, index),
      isReplaceable:
        isHere &&
        (damaged.isReplaceable(topic, index) || (partition !== undefined && outdated.isReplaceable(partition, topic)))
    }
  }

  /** Keeps the old files under another name, and opens an empty log, which is then fetched from the leader. */
  async #replace(topic: Topic, index: number, old: Partition | undefined, registered: Registered): Promise<void> {
    const { roles, open, outdated, damaged, assignRole } = this.#options
    const isOutdated = old?.following?.status === 'outdated'
    if (old) {
      roles.resign(old, old.leaderEpoch, old.leaderId)
      open.drop(topic.topicId, index)
      await this.#released(old)
    }
    if (isOutdated) await outdated.quarantine(old)
    else await damaged.quarantine(topic, index)
    const empty = await open.open(topic, index)
    if (empty !== null) await assignRole(empty, topic, registered)
  }

  async #delete(topic: Topic, index: number, partition: Partition): Promise<void> {
    const { roles, open, catalog } = this.#options
    const { leaderEpoch, leader } = topic.partitions[index]!
    roles.resign(partition, leaderEpoch, leader)
    open.drop(topic.topicId, index)
    roles.dropped(topic.name, index)
    await this.#released(partition)
    this.trackRemovals([catalog.remove(partition.topicPartition)])
  }

  async deleteTopic(topic: Topic): Promise<void> {
    const { open, directories, roles, softDeleted, damaged, catalog, metadata, onDirectoriesRemoved } = this.#options
    const { topicId, name } = topic
    const partitions = open.of(topicId) ?? new Map<number, Partition>()
    open.dropTopic(topicId)
    directories.forgetTopic(topicId, topic.partitions.length)
    for (const [index, partition] of partitions) {
      roles.resign(partition, partition.leaderEpoch, NO_LEADER)
      roles.dropped(name, index)
    }
    for (const partition of partitions.values()) await this.#released(partition)
    const softDeletion = softDeleted.keep(topic, [...partitions.values()])
    void softDeletion?.then(onDirectoriesRemoved)
    const removals: Promise<void>[] = []
    for (const partition of topic.partitions.keys()) {
      const action = actionAfterDeletion({
        isSoftDeleted: softDeletion !== null,
        isUndeleted: metadata.image.topicsById.get(topicId)?.name === name,
        isCaughtUp: softDeleted.isCaughtUp,
        wasOpen: partitions.has(partition),
        isUnusable: damaged.isRefused(name, partition) || damaged.isBlocked(name, partition)
      })
      if (action === 'delete') removals.push(catalog.remove({ topic: name, partition }))
      if (action === 'set-aside') removals.push(catalog.remove({ topic: name, partition }, 'stray'))
    }
    this.trackRemovals(removals)
  }

  /** Resolves when the log of a dropped partition is no longer being truncated or moved. */
  async #released(partition: Partition): Promise<void> {
    await partition.settled
    await this.#options.moves.forget(partition)
  }
}
