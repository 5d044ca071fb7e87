// All partitions of this broker. Follows the committed metadata: creates logs, begins and ends leaderships, deletes
// topics. Changes are applied in order. A topic is ready once its logs on this broker are open.

import { INTERNAL_TOPICS } from '../../protocol/constants.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { isFailedAssertion, MoldauError } from '../../protocol/failure.ts'
import { type LeaderEpoch, type Uuid, ZERO_UUID } from '../../protocol/types.ts'
import type { MetadataDelta } from '../../replication/metadata/delta.ts'
import type { MetadataImage } from '../../replication/metadata/image.ts'
import type { MetadataCache } from '../../replication/metadata/metadata-cache.ts'
import { minIsrOf } from '../../replication/metadata/min-isr.ts'
import { NO_LEADER, type Topic } from '../../replication/metadata/partition.ts'
import {
  existsOrIsSoftDeleted,
  havePurgesChanged,
  haveSoftDeletedTopicsChanged,
  noLongerSoftDeleted
} from '../../replication/metadata/soft-deleted-topics.ts'
import type { Catalogs } from '../../storage/catalog/catalogs.ts'
import type { BrokerConfig } from '../config/config.ts'
import type { Clock, Timer } from '../runtime/clock.ts'
import { Deadlines } from '../runtime/deadlines.ts'
import type { Logger } from '../runtime/logger.ts'
import { inSlices } from '../runtime/slices.ts'
import { ClientAppends } from './client-appends.ts'
import { DamagedLogs, type Sickness } from './damaged-logs.ts'
import { ReplicaDirectories } from './directories/directories.ts'
import { DirectoryMoves } from './directories/directory-moves.ts'
import type { DirectoryChannel } from './directories/directory-reports.ts'
import { ReplicaFetchers, type ReplicationOptions } from './fetchers/replica-fetchers.ts'
import { FullIsrMark } from './full-isr-mark.ts'
import type { Located } from './located.ts'
import { OpenPartitions, type PartitionSize, type RetentionGuard } from './open-partitions.ts'
import { OutdatedLogs } from './outdated-logs.ts'
import { IsrUpdates } from './partition/isr-updates.ts'
import type { Partition, ReplicaStore } from './partition/partition.ts'
import { eligibleBrokers } from './partition/roles.ts'
import { type Preparation, Preparations } from './preparations.ts'
import { ReadHolds } from './read-holds.ts'
import { ReplicaLifecycle } from './replica-lifecycle.ts'
import { RoleChanges, type RoleListener } from './role-changes.ts'
import { SoftDeletedReplicas } from './soft-deleted-replicas.ts'
import { allPartitions, updateAllAtOnce, updateFewAtOnce } from './updates.ts'

export type { Located }

export function isInternalTopic(topic: string): boolean {
  return INTERNAL_TOPICS.has(topic)
}

/** How long a response about a new topic waits until the controller has recorded the directories of its replicas. */
const ASSIGNED_MS = 1000

export interface PartitionsOptions {
  readonly nodeId: number
  /** If omitted, this broker fetches from no other broker and sends no AlterPartition requests. */
  readonly replication?: ReplicationOptions
  readonly catalog: Catalogs
  readonly directoryChannel?: DirectoryChannel
  readonly metadata: MetadataCache
  readonly config: BrokerConfig
  readonly clock: Clock
  readonly logger: Logger
  /** Called when an invariant of replication is violated. */
  readonly onFatal?: (reason: MoldauError) => void
}

export class Partitions {
  readonly deadlines: Deadlines
  readonly readHolds: ReadHolds
  readonly appends: ClientAppends
  readonly directories: ReplicaDirectories
  readonly moves: DirectoryMoves
  /** The time by which leaders measure the lag of followers. */
  readonly lagMs: () => number
  readonly #options: PartitionsOptions
  readonly #open: OpenPartitions
  readonly #damaged: DamagedLogs
  readonly #outdated: OutdatedLogs
  readonly #softDeleted: SoftDeletedReplicas
  readonly #roles: RoleChanges
  readonly #preparations: Preparations
  readonly #lifecycle: ReplicaLifecycle
  #work: Promise<void> = Promise.resolve()
  #stopped = false
  readonly #fetchers: ReplicaFetchers | null = null
  readonly #isrUpdates: IsrUpdates | null = null
  #ticking: Timer | null = null
  /** False until this process has registered. Until then, the metadata describes the broker's previous process. */
  #isRegistered = false
  /** True once the metadata contains this process's registration. Only then may this process lead and follow. */
  #hasEntered = false
  #isHandingOver = false

  constructor(options: PartitionsOptions) {
    this.#options = options
    this.deadlines = new Deadlines(options.clock)
    this.appends = new ClientAppends(options.clock)
    const { nodeId, config, clock, logger, replication } = options
    if (replication) {
      this.#fetchers = new ReplicaFetchers({ nodeId, config, clock, logger, ...replication })
      this.#isrUpdates = new IsrUpdates({ nodeId, clock, logger, ...replication })
      this.#tick()
    }
    this.lagMs = replication?.lagMs ?? (() => clock.monotonicMs())
    const withOpen = { ...options, openPartition: (topicId: Uuid, index: number) => this.get(topicId, index) }
    this.#damaged = new DamagedLogs(withOpen)
    this.#outdated = new OutdatedLogs(options)
    this.#softDeleted = new SoftDeletedReplicas(withOpen)
    this.directories = new ReplicaDirectories(withOpen)
    this.moves = new DirectoryMoves(withOpen, this.directories)
    const homeOf = (topic: Topic, index: number) => this.directories.homeOf(topic, index)
    const onFailedAssertion = (error: unknown): void => this.#assertionFailed(error)
    const mayHaveSoftDeletedLog = (topic: Topic, index: number) => this.#softDeleted.mayHaveLog(topic, index)
    this.readHolds = new ReadHolds(options.clock)
    this.#open = new OpenPartitions({
      ...options,
      homeOf,
      mayHaveSoftDeletedLog,
      lagMs: this.lagMs,
      onFailedAssertion,
      onOutdated: partition => {
        this.#outdated.add(partition)
        this.#enqueue(() => this.#placeAgain(partition))
      },
      isrUpdates: this.#isrUpdates
    })
    this.#preparations = new Preparations({
      clock,
      logger,
      isToLead: (partition, leaderEpoch) => this.#isToLead(partition, leaderEpoch),
      onPrepared: partition => this.#enqueue(() => this.#placeAgain(partition))
    })
    const { parts, directory } = options.catalog.members[0]!
    this.#roles = new RoleChanges({
      fullIsr: new FullIsrMark(parts.files, directory, nodeId),
      preparations: this.#preparations,
      metadata: options.metadata,
      clock,
      config,
      logger,
      fetchers: this.#fetchers,
      isrUpdates: this.#isrUpdates,
      isStopped: () => this.#stopped
    })
    this.#lifecycle = this.#newLifecycle()
    options.metadata.onChange((image, delta) => {
      // The topic settings are applied first, because the handling of in-sync sets depends on min.insync.replicas.
      this.#open.configureTopics(delta)
      this.#softDeleted.noteDeletions(delta)
      this.#enqueue(() => this.#follow(image, delta))
    })
    options.config.onChange(() => this.#open.configureAll())
    options.catalog.onFailure(() => this.#directoryFailed())
  }

  #newLifecycle(): ReplicaLifecycle {
    return new ReplicaLifecycle({
      ...this.#options,
      open: this.#open,
      damaged: this.#damaged,
      outdated: this.#outdated,
      softDeleted: this.#softDeleted,
      roles: this.#roles,
      directories: this.directories,
      moves: this.moves,
      hasEntered: () => this.#hasEntered,
      assignRole: (partition, topic, registered) => this.#assignRole(partition, topic, registered),
      onDirectoriesRemoved: () => this.#placeUnblocked()
    })
  }

  /** Tells the listener which partitions of a coordinator's topic this broker leads or follows: now, and after each
   *  change. */
  onRolesIn(topic: string, listener: RoleListener): void {
    this.#roles.listen(topic, listener, this.all())
  }

  /** Adds work that has to be done on a log before this broker leads it. */
  prepareLeaders(preparation: Preparation): void {
    this.#preparations.add(preparation)
  }

  get preparationFailure(): string | null {
    return this.#preparations.failure
  }

  /** True for a partition of this broker that has no log yet, because nobody has used it. */
  isUnused(topic: Topic, index: number): boolean {
    const isAbsent =
      !this.#damaged.isRefused(topic.name, index) &&
      this.#options.catalog.online.length === this.#options.catalog.members.length
    return isAbsent && this.#open.mayWait(topic, index)
  }

  guardRetention(guard: RetentionGuard): void {
    this.#open.retentionGuard = guard
  }

  useStore(store: ReplicaStore): void {
    this.#roles.store = store
  }

  /** Not queued behind metadata changes, which may wait for a disk. */
  degradedChanged(degraded: ReadonlySet<number>): void {
    this.#roles.degraded = degraded
    for (const partition of this.all()) partition.degradedChanged(degraded)
  }

  get isHandingOver(): boolean {
    return this.#isHandingOver
  }

  /** Called before a controlled shutdown. A successor with fewer than min.insync.replicas cannot advance the high
   *  watermark (KIP-966), and would hide the acknowledged records above the one that it was told. */
  beginHandOver(): void {
    this.#isHandingOver = true
    for (const partition of this.all()) partition.followers.endWaits()
  }

  /** Called while the disk is late. An earlier change of the metadata may be waiting for it, and requests must not wait
   *  meanwhile for a leader that has been replaced. */
  endLostLeaderships(): void {
    const { metadata, nodeId } = this.#options
    for (const partition of this.all()) {
      if (!partition.isLeader) continue
      const registered = metadata.image.topicsById.get(partition.topicId)?.partitions[
        partition.topicPartition.partition
      ]
      if (registered === undefined || registered.leader === nodeId) continue
      this.#roles.resign(partition, registered.leaderEpoch, registered.leader)
    }
  }

  #isToLead(partition: Partition, leaderEpoch: LeaderEpoch): boolean {
    const { metadata, nodeId } = this.#options
    const { topicId, topicPartition } = partition
    const registered = metadata.image.topicsById.get(topicId)?.partitions[topicPartition.partition]
    const isOpen = !this.#stopped && this.get(topicId, topicPartition.partition) === partition
    return isOpen && registered?.leader === nodeId && registered.leaderEpoch === leaderEpoch
  }

  async #placeAgain({ topicId, topicPartition }: Partition): Promise<void> {
    const topic = this.#options.metadata.image.topicsById.get(topicId)
    if (topic && !this.#stopped) await this.#lifecycle.update(topic, topicPartition.partition)
  }

  /** The open partitions. */
  all(): Generator<Partition> {
    return this.#open.all()
  }

  /** An open partition. */
  get(topicId: Uuid, index: number): Partition | undefined {
    return this.#open.get(topicId, index)
  }

  /** All replicas of this broker, with their sizes. */
  sizes(): Generator<PartitionSize> {
    return this.#open.sizes()
  }

  /** Called when the metadata is current, before the registration. Resolves when all logs are open. */
  async openLogs(): Promise<void> {
    this.#enqueue(() => this.#softDeleted.caughtUp())
    await this.softDeletedLogsClosed()
    const undecided = await this.directories.caughtUp()
    const removed = this.#lifecycle.takePostponedRemovals()
    this.#enqueue(() => this.#placeAll([...undecided, ...removed]))
    await this.#applied()
    await this.directories.quarantineStrays(topic => this.#softDeleted.awaitsDeletion(topic, null))
    await this.#softDeleted.erasePurged()
    this.#placeUnblocked()
    await this.#applied()
  }

  get sickness(): Sickness {
    const { fullLogDirs, unreadableReplicas } = this.#damaged.sicknessIn(this.#options.metadata.image)
    return { fullLogDirs, unreadableReplicas: [...this.#outdated.report(), ...unreadableReplicas] }
  }

  /** Called when directories were removed. A partition whose name differs only in case may have waited for that. */
  #placeUnblocked(): void {
    const unblocked = this.#damaged.takeUnblocked(this.#options.metadata.image)
    if (unblocked.length > 0 && !this.#stopped) this.#enqueue(() => this.#placeAll(unblocked))
  }

  /** Called after the registration. Resolves when the metadata names the right directory for every replica. Until then
   *  the broker must stay fenced; otherwise the controller could elect a replica that has lost its records. */
  async reportDirectories(): Promise<void> {
    this.directories.reports.start()
    while (!this.directories.isAgreed) await this.settled()
    await this.moves.resume()
  }

  #directoryFailed(): void {
    for (const partition of this.all()) {
      if (!partition.log.isOffline) continue
      partition.storageFailed()
      this.#roles.resign(partition, partition.leaderEpoch, NO_LEADER)
      this.#roles.dropped(partition.topicPartition.topic, partition.topicPartition.partition)
    }
    this.#enqueue(() => this.#placeAll(allPartitions(this.#options.metadata.image)))
  }

  /** Called when this process has registered. From now on, leaderships that the metadata gives to this broker belong to
   *  this process, not to the broker's previous process. */
  allowLeading(): void {
    this.#isRegistered = true
    this.#enqueue(() => this.#enter())
  }

  /** Begins to lead and follow partitions as soon as the metadata contains this process's registration. Earlier
   *  metadata refers to the previous process of this broker. This process must not lead in the leader epochs of the
   *  previous process (storage/README.md, rule 1). */
  async #enter(): Promise<void> {
    const { replication, metadata } = this.#options
    if (this.#hasEntered || !this.#isRegistered) return
    const brokerEpoch = replication?.brokerEpoch() ?? 0
    if (replication && (brokerEpoch < 0 || metadata.endOffset <= brokerEpoch)) return
    this.#hasEntered = true
    if (replication) await this.#placeAll(allPartitions(metadata.image))
  }

  #placeAll(targets: Iterable<[Topic, number]>): Promise<void> {
    const updateEach = this.directories.isCaughtUp ? updateAllAtOnce : updateFewAtOnce
    return updateEach(this.#options.clock, targets, ([topic, index]) => {
      this.directories.review(topic, index)
      return this.#open.mayWait(topic, index) ? undefined : this.#lifecycle.update(topic, index)
    })
  }

  /** Checks for lagging followers twice per replica.lag.time.max.ms (ReplicaManager.scala, isr-expiration). */
  #tick(): void {
    const { clock, config } = this.#options
    this.#ticking = clock.after(config.get('replica.lag.time.max.ms') / 2, () => {
      for (const partition of this.all()) partition.tick()
      this.#outdated.deleteOldLogs()
      this.#tick()
    })
  }

  /** Resolves when all metadata received so far is applied. */
  async settled(): Promise<void> {
    await this.#applied()
    if (this.directories.isAgreed) return
    await this.directories.agreed(ASSIGNED_MS)
    await this.#applied()
  }

  /** Like `settled`, and the logs of deleted topics are closed. That syncs each of them, so no deletion waits for it. */
  async softDeletedLogsClosed(): Promise<void> {
    await this.#applied()
    await this.#softDeleted.allClosed()
  }

  async #applied(): Promise<void> {
    await this.#work
    await this.#lifecycle.removals
  }

  /** Looks up a partition by topic name or by topic id. Either `name` or `topicId` is null. */
  locate(name: string | null, topicId: Uuid | null, index: number): Located {
    const { image } = this.#options.metadata
    const topic = topicId === null ? image.topicsByName.get(name ?? '') : image.topicsById.get(topicId)
    if (topic === undefined) {
      const errorCode = topicId === null ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION : ErrorCode.UNKNOWN_TOPIC_ID
      return { errorCode, partition: null, topic: name ?? '', leaderId: -1, leaderEpoch: -1 }
    }
    const registered = topic.partitions[index]
    if (registered === undefined) {
      return {
        errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
        partition: null,
        topic: topic.name,
        leaderId: -1,
        leaderEpoch: -1
      }
    }
    const { leader: leaderId, leaderEpoch } = registered
    const partition = this.get(topic.topicId, index) ?? this.#begin(topic, index)
    const isOffline = this.isOffline(topic, index, partition)
    if (partition?.isLeader && !isOffline) {
      return { errorCode: ErrorCode.NONE, topic: topic.name, partition, leaderId, leaderEpoch: partition.leaderEpoch }
    }
    const errorCode = isOffline ? ErrorCode.KAFKA_STORAGE_ERROR : ErrorCode.NOT_LEADER_OR_FOLLOWER
    return { errorCode, partition: null, topic: topic.name, leaderId, leaderEpoch }
  }

  /** Whether the replica has no usable log. If the metadata directory has failed, all replicas count as offline: this
   *  broker gets no more metadata, so other brokers may already lead partitions that this broker still considers its
   *  own. */
  isOffline(topic: Topic, index: number, open: Partition | undefined): boolean {
    if (this.#options.catalog.isOffline) return true
    if (open) return open.log.isOffline
    if (this.#damaged.isRefused(topic.name, index) || this.#damaged.isBlocked(topic.name, index)) return true
    return this.directories.isOffline(topic, index)
  }

  /** Opens a partition on its first use, if the metadata names this broker as the leader. */
  #begin(topic: Topic, index: number): Partition | undefined {
    const registered = topic.partitions[index]
    const { nodeId } = this.#options
    const mayLead = registered?.leader === nodeId && (this.#hasEntered || this.#mayLeadAlone())
    const partition = mayLead && !this.#stopped ? this.#open.begin(topic, index) : null
    if (partition === null || registered === undefined) return undefined
    this.#roles.leadIfPrepared(partition, registered)
    return partition
  }

  /** Like `locate`, for requests with a topic name or a topic id. If the id is the zero uuid, the name is used. */
  locateTarget(name: string | null, topicId: Uuid, index: number): Located {
    return topicId === ZERO_UUID && name !== null ? this.locate(name, null, index) : this.locate(null, topicId, index)
  }

  /** Called when the node has lost its metadata directory or its last log directory. All waiting requests are
   *  answered. */
  storageFailed(): void {
    for (const partition of this.all()) partition.storageFailed()
  }

  /** Ends all leaderships and answers waiting requests at once. */
  async stop(): Promise<void> {
    this.#stopped = true
    this.#ticking?.cancel()
    await this.#applied()
    this.directories.stop()
    this.#fetchers?.stop()
    this.#isrUpdates?.stop()
    for (const partition of this.all()) this.#roles.resign(partition, partition.leaderEpoch, -1)
    for (const partition of this.all()) await partition.settled
  }

  #enqueue(work: () => Promise<void>): void {
    this.#work = this.#work.then(work).catch(error => {
      if (isFailedAssertion(error)) this.#assertionFailed(error)
      else this.#options.logger.error({ err: error }, 'metadata-change-failed')
    })
  }

  #assertionFailed(error: unknown): void {
    this.#options.logger.error({ err: error }, 'invariant-violated')
    this.#options.onFatal?.(new MoldauError('ERR_CLOSED', `replication: ${error}`, { cause: error }))
  }

  async #follow(image: MetadataImage, delta: MetadataDelta): Promise<void> {
    if (this.#stopped) return
    if (delta.deletedTopics.size > 0 || haveSoftDeletedTopicsChanged(delta)) await this.#followDeletions(delta)
    if (havePurgesChanged(delta) && this.#softDeleted.isCaughtUp)
      this.#lifecycle.trackRemovals([this.#lifecycle.removals.then(() => this.#softDeleted.erasePurged())])
    await this.#placeAll(
      (function* () {
        for (const [topicId, indexes] of delta.partitions) {
          const topic = image.topicsById.get(topicId)
          for (const index of indexes) if (topic !== undefined) yield [topic, index]
        }
      })()
    )
    // Whether a damaged log fetches depends on min.insync.replicas.
    const unreadable = delta.configs.length > 0 ? this.#damaged.unreadableIn(image) : []
    if (unreadable.length > 0) await this.#placeAll(unreadable)
    this.#outdated.deleteOldLogs()
    if (delta.brokers.size > 0) await this.#eligibleChanged()
    if (delta.brokers.size > 0) this.#fetchers?.brokersChanged(delta.brokers)
    await this.#enter()
  }

  async #followDeletions(delta: MetadataDelta): Promise<void> {
    await this.#softDeleted.keepUnopened()
    for (const topic of delta.deletedTopics.values()) await this.#lifecycle.deleteTopic(topic)
    this.#softDeleted.eraseUnneeded()
    const { image } = this.#options.metadata
    const ended = [
      ...delta.deletedTopics.values(),
      ...noLongerSoftDeleted(image, delta).map(topicId => ({ name: '', topicId }))
    ]
    const gone = ended.filter(each => !existsOrIsSoftDeleted(image, each.topicId))
    this.#roles.deleted(gone)
    if (gone.length > 0) for (const { parts } of this.#options.catalog.online) parts.journal?.erase()
  }

  #assignRole(partition: Partition, topic: Topic, registered: Topic['partitions'][number]): Promise<void> | undefined {
    if (this.#stopped) return
    const { nodeId, replication } = this.#options
    const index = partition.topicPartition.partition
    const { leader, leaderEpoch } = registered
    // Ignore a stale change: the partition already has a newer leader epoch, from later metadata or from a controller
    // response.
    if (leaderEpoch < partition.leaderEpoch) return
    partition.log.keepsTombstones = registered.replicas.some(id => !registered.isr.includes(id))
    if (this.#hasEntered && leader !== NO_LEADER && registered.isr.includes(nodeId)) partition.wasInSync = true
    const { metadata } = this.#options
    const minIsr = minIsrOf(
      metadata.image,
      metadata.topicConfigs(topic.name),
      registered,
      partition.log.config.minInsyncReplicas
    )
    const waits = this.#damaged.awaitsReplacement(topic, index, minIsr)
    if (!this.#hasEntered && !this.#mayLeadAlone()) this.#roles.resign(partition, leaderEpoch, leader)
    else if (leader === nodeId) return this.#roles.lead(partition, registered)
    else if (leader === NO_LEADER || !replication || waits) this.#roles.resign(partition, leaderEpoch, leader)
    else return this.#roles.follow(partition, registered)
    return undefined
  }

  #mayLeadAlone(): boolean {
    return this.#isRegistered && !this.#options.replication
  }

  async #eligibleChanged(): Promise<void> {
    const { clock, metadata } = this.#options
    await inSlices(clock, this.all(), partition => {
      if (partition.isLeader) partition.brokersChanged(eligibleBrokers(metadata.image))
    })
  }
}
