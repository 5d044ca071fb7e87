// Tracks the log directory of each replica of this broker. Applies the decisions of planDirectory
// (replication/metadata/replica-directory.ts): chooses directories for new replicas and reports them to the controller.
import { LOST_DIRECTORY } from '../../../protocol/constants.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import type { TopicPartition, Uuid } from '../../../protocol/types.ts'
import { LEVEL_WITH_DIRECTORIES } from '../../../replication/controller/partitions/partition-change.ts'
import type { MetadataCache } from '../../../replication/metadata/metadata-cache.ts'
import { directoryOf, NO_LEADER, type Topic } from '../../../replication/metadata/partition.ts'
import {
  type DirectoryPlan,
  isMissing,
  isUnassigned,
  planDirectory
} from '../../../replication/metadata/replica-directory.ts'
import type { Catalog } from '../../../storage/catalog/catalog.ts'
import type { Catalogs } from '../../../storage/catalog/catalogs.ts'
import { parseDirectoryName, partitionName } from '../../../storage/catalog/directory/partition-names.ts'
import { TopicCounts } from '../../../storage/catalog/topic-counts.ts'
import type { BrokerConfig } from '../../config/config.ts'
import { isCordonedDirectory } from '../../config/directories.ts'
import type { Partition } from '../partition/partition.ts'
import { DirectoryReports, type DirectoryReportsOptions, replicaKey } from './directory-reports.ts'

export interface ReplicaDirectoriesOptions extends DirectoryReportsOptions {
  readonly catalog: Catalogs
  readonly metadata: MetadataCache
  readonly config: BrokerConfig
  readonly openPartition: (topicId: Uuid, index: number) => Partition | undefined
}

/** The replica counts of the directories are cached for (number of replicas / REPLICAS_PER_MS) milliseconds. The time
 *  grows with the number of replicas, because counting more replicas takes longer. */
const REPLICAS_PER_MS = 20

type Replica = readonly [topic: Topic, index: number, assigned: Uuid]

export class ReplicaDirectories {
  readonly reports: DirectoryReports
  /** The target directory of each replica move whose copy has caught up. The metadata must name that directory while
   *  the copy replaces the log. */
  readonly switching = new Map<Partition, Catalog>()
  readonly #o: ReplicaDirectoriesOptions
  readonly #known: readonly Uuid[]
  /** The only log directory, if log.dirs lists just one. */
  readonly #only: Catalog | undefined
  /** Directories that had replicas at startup according to the metadata, but that this process has not opened. */
  readonly #missing = new Set<Uuid>()
  /** Directory assignments that were reported to the controller but are not in the metadata yet. */
  readonly #awaited = new Map<string, Uuid>()
  readonly #onAgreed = new Set<() => void>()
  /** Directories that AlterReplicaLogDirs has named for replicas that do not exist yet. */
  readonly #preferred = new Map<string, Catalog>()
  /** Topics with a replica whose opening was postponed until the metadata has caught up. */
  readonly #postponed = new Set<Uuid>()
  readonly #lost: TopicCounts
  #counts = new Map<Uuid, number>()
  #recountAtMs = 0
  #isCaughtUp = false
  /** True if the node has one directory and its previous registration does not list that directory. The controller then
   *  assigns all replicas to that directory and treats them as empty (decideReturn in
   *  replication/controller/brokers/brokers.ts). */
  #isReplaced = false

  constructor(o: ReplicaDirectoriesOptions) {
    const { members, unopened } = o.catalog
    this.#o = o
    this.reports = new DirectoryReports(o)
    this.#known = members.map(each => each.directoryId)
    this.#only = members.length + unopened.size === 1 ? members[0] : undefined
    this.#lost = new TopicCounts(o.clock, data => o.logger.error(data, 'replicas-lost'))
  }

  /** The directory ids for BrokerRegistration. Missing directories are included, and the first heartbeat reports them
   *  as offline. If a missing directory were left out, the controller would treat its replicas as empty, although the
   *  disk may only be unmounted. */
  get registered(): Uuid[] {
    return [...this.#known, ...this.#missing]
  }

  get offline(): Uuid[] {
    const { members, isOffline } = this.#o.catalog
    return [...members.filter(each => isOffline || each.isOffline).map(each => each.directoryId), ...this.#missing]
  }

  get cordoned(): Uuid[] {
    const { catalog, config } = this.#o
    return catalog.online.filter(each => isCordonedDirectory(config, each.directory)).map(each => each.directoryId)
  }

  /** Called when the metadata has caught up. Returns the replicas whose directory has to be determined again. */
  async caughtUp(): Promise<[Topic, number][]> {
    const { catalog, metadata, nodeId } = this.#o
    const only = this.#only
    if (only === undefined && metadata.image.metadataVersion < LEVEL_WITH_DIRECTORIES) {
      throw new MoldauError('ERR_CONFIG', 'log.dirs: multiple log directories need metadata.version 3.7-IV2 or later')
    }
    const before = metadata.image.brokers.get(nodeId)?.logDirs ?? []
    this.#isReplaced = only === catalog.ofMetadata && !before.includes(only.directoryId)
    const undecided: [Topic, number][] = []
    for (const [topic, index, assigned] of this.#replicas()) {
      const isHome = assigned === only?.directoryId && only.futures.size === 0
      if (!isHome || this.#postponed.has(topic.topicId)) undecided.push([topic, index])
      if (isHome) continue
      if (!this.#isReplaced && isMissing(assigned, this.#known)) this.#missing.add(assigned)
      await this.#quarantineOlderTopics([topic, index, assigned])
    }
    this.#isCaughtUp = true
    return undecided
  }

  /** Quarantines files left by a deleted topic of the same name, so that those files are not mistaken for this replica's
   *  files. */
  async #quarantineOlderTopics([topic, partition, assigned]: Replica): Promise<void> {
    const topicPartition = { topic: topic.name, partition }
    const name = partitionName(topicPartition)
    for (const member of this.#o.catalog.online) {
      if (member.directoryId === assigned || !member.holdsUnopened(name)) continue
      // Errors can be ignored here: the catalog itself reports failed removals. It also reports unreadable files when
      // it opens a log.
      const topicId = await member.topicIdOf(name).catch(() => null)
      if (topicId !== null && topicId !== topic.topicId) await member.remove(topicPartition, 'stray').catch(() => {})
    }
  }

  /** Renames the partition directories that no replica uses. Skips the directories of offline replicas, which may still
   *  be needed. */
  quarantineStrays(isToBeKept: (topic: string) => boolean): Promise<void> {
    const { catalog, metadata } = this.#o
    return catalog.quarantineStrays(name => {
      const found = parseDirectoryName(name) as TopicPartition
      const topic = metadata.image.topicsByName.get(found.topic)
      if (isToBeKept(found.topic)) return true
      return topic !== undefined && this.isOffline(topic, found.partition)
    })
  }

  /** The catalog of a replica. Undefined if this broker has no such replica, or if its directory is not determined. */
  homeOf(topic: Topic, index: number): Catalog | undefined {
    const plan = this.#plan(topic, index)
    if (plan === null && !this.#isCaughtUp) this.#postponed.add(topic.topicId)
    return plan?.kind === 'use' ? this.#o.catalog.members[this.#known.indexOf(plan.directory)] : undefined
  }

  /** Whether the replica's files may be opened as those of this topic. Until the metadata has caught up, it may be
   *  older than the files, which may then belong to a later topic of the same name and must not be quarantined. */
  async mayOpen(topic: Topic, partition: number): Promise<boolean> {
    const member = this.homeOf(topic, partition)
    const name = partitionName({ topic: topic.name, partition })
    if ((await member?.topicIdOf(name).catch(() => null)) === topic.topicId) return true
    this.#postponed.add(topic.topicId)
    return false
  }

  get isCaughtUp(): boolean {
    return this.#isCaughtUp
  }

  isOffline(topic: Topic, index: number): boolean {
    return this.#plan(topic, index)?.kind === 'offline'
  }

  /** Called for each changed partition. Reports the directory of the replica to the controller if the metadata names a
   *  different directory. */
  review(topic: Topic, index: number): void {
    if (!this.#isCaughtUp) return
    const assigned = this.#assigned(topic, index)
    const wanted = this.#wanted(topic, index)
    const isImplied = this.#impliesDirectory && wanted === this.#only?.directoryId && assigned !== LOST_DIRECTORY
    if (wanted === null || wanted === assigned || (isImplied && !this.#isLeftBehind(topic, index))) {
      this.#agree(topic.topicId, index)
      return
    }
    const key = replicaKey(topic.topicId, index)
    if (wanted === LOST_DIRECTORY && this.#awaited.get(key) !== wanted)
      this.#lost.add(topic.name, { directoryId: assigned })
    this.#awaited.set(key, wanted)
    void this.reports.report(topic.topicId, index, wanted)
  }

  prefer(topicId: Uuid, index: number, member: Catalog): void {
    if (this.#only === undefined) this.#preferred.set(replicaKey(topicId, index), member)
  }

  forgetTopic(topicId: Uuid, partitionCount: number): void {
    for (let index = 0; index < partitionCount; index++) {
      this.#preferred.delete(replicaKey(topicId, index))
      this.#agree(topicId, index)
    }
  }

  get isAgreed(): boolean {
    return this.#awaited.size === 0
  }

  /** Resolves when the metadata shows all reported directories, or after `limitMs`. */
  agreed(limitMs: number): Promise<void> {
    return new Promise(resolve => {
      const done = (): void => {
        limit.cancel()
        this.#onAgreed.delete(done)
        resolve()
      }
      const limit = this.#o.clock.after(limitMs, done)
      this.#onAgreed.add(done)
    })
  }

  stop(): void {
    this.reports.stop()
    this.#lost.flush()
    this.#awaited.clear()
    for (const done of this.#onAgreed) done()
  }

  /** True if the metadata need not name the directory of a replica. There are two cases. The only log directory also
   *  contains the metadata log, so the replica cannot be lost without the metadata. Or this metadata.version does not
   *  record directories. */
  get #impliesDirectory(): boolean {
    const { catalog, metadata } = this.#o
    return this.#only === catalog.ofMetadata || metadata.image.metadataVersion < LEVEL_WITH_DIRECTORIES
  }

  /** True if the metadata still names a directory that this broker has lost. Kafka's controller does not correct that at
   *  the registration, and elects no replica there. The replica is empty, so unless it is the only one, it is reported
   *  only while another broker leads. */
  #isLeftBehind(topic: Topic, index: number): boolean {
    const { metadata, nodeId } = this.#o
    const assigned = this.#assigned(topic, index)
    const partition = topic.partitions[index]
    if (assigned === null || partition === undefined || !isMissing(assigned, this.#known)) return false
    const isRegistered = metadata.image.brokers.get(nodeId)?.logDirs.some(id => this.#known.includes(id)) === true
    return isRegistered && (partition.replicas.length === 1 || partition.leader !== NO_LEADER)
  }

  #agree(topicId: Uuid, index: number): void {
    if (this.#awaited.size === 0) return
    this.#awaited.delete(replicaKey(topicId, index))
    if (this.isAgreed) for (const done of this.#onAgreed) done()
  }

  #wanted(topic: Topic, index: number): Uuid | null {
    const plan = this.#plan(topic, index)
    if (plan === null) return null
    if (plan.kind === 'choose') return this.#choose(replicaKey(topic.topicId, index))
    return plan.kind === 'use' ? plan.directory : plan.report
  }

  /** Null if this broker has no such replica, or if the metadata is too old to decide. */
  #plan(topic: Topic, index: number): DirectoryPlan | null {
    const { catalog, nodeId, openPartition } = this.#o
    const assigned = this.#assigned(topic, index)
    if (assigned === null) return null
    const only = this.#only
    const isImplied = isUnassigned(assigned) ? this.#impliesDirectory : this.#isReplaced && assigned !== LOST_DIRECTORY
    const isHome = isImplied || (assigned === only?.directoryId && only.futures.size === 0)
    // Before the metadata has caught up, also require that the replica's files are in this directory. Stale metadata
    // may not show that the replica moved to another directory, which has since been removed from log.dirs.
    if (
      only &&
      isHome &&
      (this.#isCaughtUp || only.holdsUnopened(partitionName({ topic: topic.name, partition: index })))
    ) {
      return { kind: 'use', directory: only.directoryId }
    }
    const name = partitionName({ topic: topic.name, partition: index })
    const partition = openPartition(topic.topicId, index)
    const leader = topic.partitions[index]?.leader
    const { online } = catalog
    const holders = online.filter(each => each.holdsUnopened(name)).map(each => each.directoryId)
    const isCertain = holders.length === 1 && holders[0] === assigned && catalog.offlineCount === 0
    if (!this.#isCaughtUp && !isCertain) return null
    return planDirectory({
      assigned,
      known: this.#known,
      online: online.map(each => each.directoryId),
      hasUnopened: catalog.unopened.size > 0,
      open: partition ? (this.switching.get(partition) ?? catalog.memberOf(partition.log)).directoryId : null,
      holders,
      hasFuture: online.some(each => each.directoryId === assigned && each.futures.has(name)),
      hasOtherLeader: leader !== NO_LEADER && leader !== nodeId
    })
  }

  /** Chooses the directory with the fewest replicas. Cordoned and full directories are a last resort. */
  #choose(key: string): Uuid | null {
    const { catalog, config } = this.#o
    const { online } = catalog
    const earlier = online.find(each => each.directoryId === this.#awaited.get(key))
    if (earlier) return earlier.directoryId
    if (this.#counts.size === 0 || (this.isAgreed && this.#o.clock.monotonicMs() >= this.#recountAtMs)) this.#count()
    const countOf = (member: Catalog): number => this.#counts.get(member.directoryId) ?? 0
    const isAvoided = (member: Catalog): boolean =>
      member.diskSpace.wasLow || isCordonedDirectory(config, member.directory)
    online.sort((a, b) => Number(isAvoided(a)) - Number(isAvoided(b)) || countOf(a) - countOf(b))
    const chosen = online.find(each => each === this.#preferred.get(key)) ?? online[0]
    this.#preferred.delete(key)
    if (chosen) this.#counts.set(chosen.directoryId, countOf(chosen) + 1)
    return chosen?.directoryId ?? null
  }

  #count(): void {
    this.#counts = new Map()
    for (const [, , assigned] of this.#replicas()) this.#counts.set(assigned, (this.#counts.get(assigned) ?? 0) + 1)
    const total = [...this.#counts.values()].reduce((sum, count) => sum + count, 0)
    this.#recountAtMs = this.#o.clock.monotonicMs() + Math.floor(total / REPLICAS_PER_MS)
  }

  #assigned(topic: Topic, index: number): Uuid | null {
    const registered = topic.partitions[index]
    return registered?.replicas.includes(this.#o.nodeId) ? directoryOf(registered, this.#o.nodeId) : null
  }

  *#replicas(): Generator<Replica> {
    for (const topic of this.#o.metadata.image.topicsById.values()) {
      for (const index of topic.partitions.keys()) {
        const assigned = this.#assigned(topic, index)
        if (assigned !== null) yield [topic, index, assigned]
      }
    }
  }
}
