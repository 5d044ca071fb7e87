// All log directories of a node, each with its own catalog (KIP-858). When a directory fails, only its own logs go
// offline. The node must stop if the metadata directory fails, or if all directories for partitions have failed.
import path from 'node:path'
import { isFailure, type MoldauError } from '../../protocol/failure.ts'
import type { TopicPartition, Uuid } from '../../protocol/types.ts'
import type { Log } from '../log/log.ts'
import { Catalog } from './catalog.ts'
import { type CatalogOptions, cachesOf } from './catalog-options.ts'
import { checkDirectories, type DirectorySet, otherDirectories } from './directory/directory-set.ts'
import type { DirectoryFate } from './directory/partition-names.ts'
import type { SnapshotCache } from './directory/snapshot-cache.ts'

/** `onOffline` is called only when the node cannot continue. */
export type CatalogsOptions = CatalogOptions & DirectorySet

export class Catalogs {
  /** The catalog that contains the metadata log. */
  readonly ofMetadata: Catalog
  /** The catalogs that store partitions. The list includes catalogs that have failed since startup. */
  readonly members: Catalog[] = []
  /** The directories that could not be opened at the start, with the error. Their ids are unknown. */
  readonly unopened = new Map<string, MoldauError>()
  readonly #o: CatalogsOptions
  readonly #all: Catalog[]
  readonly #failureListeners: ((failed: Catalog) => void)[] = []
  #hasReportedOffline = false
  #isClosing = false

  static async open(given: CatalogsOptions): Promise<Catalogs> {
    const others = otherDirectories(given)
    const clusterId = await checkDirectories(given)
    // A disk that hangs in a blocking sync would stop the work of the other directories too.
    const mayBlockOnSync = given.mayBlockOnSync === true && others.length === 0
    const o = { ...given, clusterId, caches: cachesOf(given), mayBlockOnSync }
    const first = await Catalog.open({ ...o, onOffline: error => catalogs.#reportOffline(error) })
    const catalogs: Catalogs = new Catalogs(o, first)
    try {
      for (const directory of others) await catalogs.#openOther(directory)
      if (catalogs.members.length === 0) throw [...catalogs.unopened.values()][0]
      return catalogs
    } catch (error) {
      await catalogs.close({ brokerEpoch: -1 })
      throw error
    }
  }

  private constructor(o: CatalogsOptions, ofMetadata: Catalog) {
    this.#o = o
    this.ofMetadata = ofMetadata
    this.#all = [ofMetadata]
    const holdsPartitions = o.logDirectories?.some(each => path.resolve(each) === ofMetadata.directory) ?? true
    if (holdsPartitions) this.members.push(ofMetadata)
  }

  async #openOther(directory: string): Promise<void> {
    const o = this.#o
    try {
      const member: Catalog = await Catalog.open({
        ...o,
        directory,
        isWithoutMetadata: true,
        clusterId: this.clusterId ?? o.clusterId,
        markPlaces: [this.directory, ...(o.markPlaces ?? [])],
        onOffline: error => this.#failed(member, error)
      })
      this.#all.push(member)
      this.members.push(member)
    } catch (error) {
      if (!isFailure(error) || (error.code !== 'ERR_STORAGE' && error.code !== 'ERR_NO_SPACE')) throw error
      this.unopened.set(directory, error)
      o.onEvent('error', 'log-directory-offline', { directory, err: error })
    }
  }

  #failed(member: Catalog, error: MoldauError): void {
    if (this.isOffline) {
      this.#reportOffline(error)
      return
    }
    member.abandon(error)
    for (const listener of this.#failureListeners) listener(member)
  }

  #reportOffline(error: MoldauError): void {
    if (this.#hasReportedOffline) return
    this.#hasReportedOffline = true
    this.#o.onOffline(error)
  }

  /** Calls the listener when a directory has failed and the node continues without it. */
  onFailure(listener: (failed: Catalog) => void): void {
    this.#failureListeners.push(listener)
  }

  /** The metadata directory. */
  get directory(): string {
    return this.ofMetadata.directory
  }

  get directoryId(): Uuid {
    return this.ofMetadata.directoryId
  }

  /** Null until the cluster id is known. */
  get clusterId(): Uuid | null {
    return this.ofMetadata.clusterId
  }

  get snapshots(): SnapshotCache {
    return this.ofMetadata.snapshots
  }

  /** Writes the cluster id of the metadata directory durably to the other directories. Must be called before partitions
   *  are created in those directories. */
  async shareClusterId(): Promise<void> {
    const { clusterId } = this
    if (clusterId !== null) for (const each of this.online) await each.adoptClusterId(clusterId)
  }

  /** Brings the reserve files to the size for this number of partitions. Never rejects. */
  async reserveFor(partitionCount: number): Promise<void> {
    for (const { parts, isOffline } of this.#all) {
      if (parts.reserveFile === null || isOffline || this.#isClosing) continue
      parts.reserveFile.partitionCount = partitionCount
      await parts.diskSpace.keepReserveFile()
    }
  }

  /** True if the node cannot continue. */
  get isOffline(): boolean {
    return this.ofMetadata.isOffline || this.members.every(hasFailed)
  }

  /** The catalogs that can hold partitions and are still online. */
  get online(): Catalog[] {
    return this.members.filter(each => !each.isOffline)
  }

  get offlineCount(): number {
    return this.unopened.size + this.#all.filter(hasFailed).length
  }

  /** The broker epoch of the last clean shutdown, or null unless every directory with partitions was closed cleanly. A
   *  separate metadata directory is not checked, because Kafka writes no clean-shutdown file there. */
  get cleanShutdown(): Catalog['cleanShutdown'] {
    const epochs = this.members.flatMap(each => each.cleanShutdown?.brokerEpoch ?? [])
    const isClean = epochs.length > 0 && this.members.every(each => each.cleanShutdown !== null || each.wasUnused)
    return isClean ? { brokerEpoch: Math.max(...epochs) } : null
  }

  /** True if a failed sync or a lost journal may have cost acknowledged records. */
  get mayLackRecords(): boolean {
    return this.#all.some(each => each.hadSuspects || each.hadShortLogs)
  }

  /** The catalog that contains the open log of a partition. */
  memberOf(log: Log): Catalog {
    return this.members.find(each => each.owns(log)) as Catalog
  }

  get(topicPartition: TopicPartition): Log | undefined {
    return this.#all.map(each => each.get(topicPartition)).find(log => log !== undefined)
  }

  *all(): Generator<Log> {
    for (const each of this.#all) yield* each.all()
  }

  has(topicPartition: TopicPartition): boolean {
    return this.members.some(each => each.has(topicPartition))
  }

  /** The logs that could not be opened, with the error. */
  refusals(): ReadonlyMap<string, unknown> {
    return new Map(this.online.flatMap(each => [...each.refusals()]))
  }

  async remove(topicPartition: TopicPartition, fate: DirectoryFate = 'delete'): Promise<void> {
    await Promise.all(this.online.map(each => each.remove(topicPartition, fate)))
  }

  async deleteOldSegments(): Promise<void> {
    for (const each of this.online) await each.deleteOldSegments()
  }

  async quarantineStrays(isNeeded: (name: string) => boolean): Promise<void> {
    for (const each of this.online) {
      await each.quarantineStrays(isNeeded).catch(error => {
        if (this.isOffline || !each.isOffline) throw error
      })
    }
  }

  /** Closes all directories, even if closing one of them fails. */
  async close(o: { brokerEpoch: number }): Promise<void> {
    this.#isClosing = true
    const results = await Promise.allSettled(this.#all.map(each => each.close(o)))
    for (const each of results) if (each.status === 'rejected') throw each.reason
  }
}

function hasFailed(catalog: Catalog): boolean {
  return catalog.isOffline
}
