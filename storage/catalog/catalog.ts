// All logs of one log directory. Opens, creates, renames and deletes them, and writes their offsets to checkpoint files
// (directory/catalog-files.ts). Invariants: in these files, the recovery point and the synced end of a log are never ahead of the
// log; the offsets of a removed log are deleted before a new log gets the same name. The first failed write or sync
// takes the whole directory offline.

import path from 'node:path'
import { METADATA_TOPIC } from '../../protocol/constants.ts'
import { isFailure, MoldauError } from '../../protocol/failure.ts'
import type { Offset, TopicPartition, Uuid } from '../../protocol/types.ts'
import type { Cleaner } from '../cleaner/cleaner.ts'
import type { DiskSpace } from '../files/disk-space.ts'
import { isOutOfSpace } from '../files/files.ts'
import { Limiter } from '../files/limiter.ts'
import { Turns } from '../files/turns.ts'
import { checkpoint, isWrittenDown } from '../log/checkpoint.ts'
import { discard, remove, shutDown } from '../log/close.ts'
import type { Log } from '../log/log.ts'
import type { LogConfig } from '../log/segments/config.ts'
import { pathIn } from '../log/segments/file-names.ts'
import type { ClosedLog } from '../log/state/closed-log.ts'
import type { CatalogOptions } from './catalog-options.ts'
import { type CatalogParts, catalogParts } from './catalog-parts.ts'
import { withMetadataAdvice } from './damaged-metadata.ts'
import { endUse } from './directory/in-use.ts'
import { type LogDirectory, markCleanShutdown } from './directory/log-directory.ts'
import { holdsLog } from './directory/ownership.ts'
import {
  type DirectoryFate,
  fateName,
  parseDirectoryName,
  partitionName,
  SUPERSEDED_LOG,
  takeStock
} from './directory/partition-names.ts'
import type { ShortLogs } from './directory/short-logs.ts'
import { writeShutdownRecord } from './directory/shutdown-record.ts'
import { SnapshotCache } from './directory/snapshot-cache.ts'
import { Spellings } from './directory/spellings.ts'
import { readTopicId } from './directory/topic-id.ts'
import { asFailure } from './directory-failure.ts'
import { type FoundDirectory, loadDirectory } from './directory-loading.ts'

export type { CatalogOptions, CatalogSettings } from './catalog-options.ts'

/** Number of logs opened or closed concurrently: enough to keep the disk busy, without blocking the event loop. */
const AT_ONCE = 16

export class Catalog {
  readonly #o: CatalogOptions
  readonly #home: LogDirectory
  readonly parts: CatalogParts
  /** For each partition that is being moved to this directory, the path of the copy of its log (future-log.ts). */
  readonly futures: Map<string, string>
  /** Partition directories found at startup whose logs are not open yet. */
  readonly #unclaimed: Set<string>
  /** Directories that an earlier run renamed to `*-delete`. They are removed once the broker knows its partitions. */
  readonly #leftovers: string[]
  /** Logs that could not be opened, with the error. Their files are left unchanged. */
  readonly #refused = new Map<string, unknown>()
  /** Logs that this broker needs and has not opened yet, for example because no descriptor was free. */
  readonly #wanted = new Set<string>()
  /** Soft-deleted logs that have their names again, and are not open yet. No clean shutdown has covered them. */
  readonly #unrecovered = new Set<string>()
  /** Logs that this process or an earlier one has closed without a checkpoint, and that are not open. */
  readonly #closedLogs: Map<string, ClosedLog>
  readonly #shortLogs: ShortLogs
  readonly spellings: Spellings
  /** Serializes operations on the same partition directory. */
  readonly #turns = new Turns()
  readonly #slots: Limiter
  /** For the logs of deleted topics, which must not delay the opening of others. */
  readonly #closings: Limiter
  #isClosing = false
  /** The topic ids that were read from directories whose logs are not open yet. A start asks for each twice. */
  readonly #topicIds = new Map<string, Uuid>()
  readonly snapshots: SnapshotCache
  readonly diskSpace: DiskSpace
  /** The broker epoch of the previous process if that process was shut down cleanly (KIP-966), otherwise null. */
  readonly cleanShutdown: { readonly brokerEpoch: number } | null
  /** True if a sync failed in an earlier process, and the affected logs were not copied to new files before this
   *  start. */
  readonly hadSuspects: boolean
  /** True if logs may lack records after a lost journal or a cut into damage (directory/short-logs.ts). */
  readonly hadShortLogs: boolean
  /** True if no earlier process has stored a log here. */
  readonly wasUnused: boolean
  /** The names of the logs that superseded.ts has quarantined. */
  readonly supersededLogs: Set<string>

  /** Locks the directory, creates it if missing, and loads the checkpoint files. Opens no logs. */
  static async open(o: CatalogOptions): Promise<Catalog> {
    const catalog = new Catalog(o, await loadDirectory(o))
    await catalog.diskSpace.check()
    return catalog
  }

  private constructor(o: CatalogOptions, found: FoundDirectory) {
    const { home, suspects, checkpoints, reserveFile } = found
    this.#o = o
    this.#slots = new Limiter(AT_ONCE, { clock: o.clock })
    this.#closings = new Limiter(AT_ONCE, { clock: o.clock })
    this.#home = home
    this.wasUnused = found.wasUnused
    this.supersededLogs = new Set(found.names.filter(name => SUPERSEDED_LOG.test(name)))
    this.#shortLogs = found.shortLogs
    this.hadShortLogs = !found.shortLogs.isEmpty
    this.hadSuspects = suspects.all.length > 0
    this.cleanShutdown = this.hadSuspects ? null : found.cleanShutdown
    for (const suspect of suspects.all) o.onEvent('error', 'log-suspect', { ...suspect })
    const wasStopped = this.cleanShutdown !== null
    const loaded = {
      directory: home.path,
      directoryId: home.directoryId,
      checkpoints,
      suspects,
      shortLogs: found.shortLogs,
      reserveFile,
      wasStopped
    }
    this.parts = catalogParts(o, loaded, found.names)
    this.diskSpace = this.parts.diskSpace
    this.snapshots = new SnapshotCache(
      home.store,
      fn => o.clock.endOfTurn(fn),
      error => o.onEvent('warn', 'snapshot-cache-failed', { err: error })
    )
    const { partitions, doomed, futures } = takeStock(found.names)
    this.#closedLogs = new Map([...found.closedLogs].filter(([name]) => partitions.has(name)))
    this.#unclaimed = partitions
    this.#leftovers = doomed.map(name => path.join(home.path, name))
    this.futures = new Map([...futures].map(([partition, name]) => [partition, path.join(home.path, name)]))
    this.spellings = new Spellings(
      {
        ignoresCase: found.ignoresCase,
        isInUse: name => this.parts.logs.has(name) || this.holdsUnopened(name) || this.futures.has(name),
        onBlocked: (name, error) =>
          o.onEvent('error', 'log-name-taken', { directory: home.path, partition: name, err: error })
      },
      [...futures.keys(), ...partitions]
    )
    checkpoints.retain(partitions)
    if (!wasStopped && !this.wasUnused)
      o.onEvent('warn', 'unclean-start', { directory: home.path, logs: partitions.size })
    this.parts.housekeeping.start()
  }

  get directory(): string {
    return this.#home.path
  }

  get directoryId(): Uuid {
    return this.#home.directoryId
  }

  /** Null until the cluster id is known. */
  get clusterId(): Uuid | null {
    return this.#home.meta?.clusterId ?? null
  }

  /** Durably records the cluster id. Rejects with ERR_WRONG_DIRECTORY if the directory belongs to another cluster. */
  adoptClusterId(clusterId: Uuid): Promise<void> {
    return this.#home.adopt(clusterId)
  }

  /** True if this start created the directory. */
  get isNew(): boolean {
    return this.#home.isNew
  }

  get isOffline(): boolean {
    return this.parts.failure.error !== null
  }

  get(topicPartition: TopicPartition): Log | undefined {
    return this.parts.logs.get(partitionName(topicPartition))
  }

  /** The log cleaner, which compacts the logs of this directory. */
  get cleaner(): Cleaner {
    return this.parts.housekeeping.cleaner
  }

  /** Applies retention immediately, in addition to the periodic checks (log.retention.check.interval.ms). */
  deleteOldSegments(): Promise<void> {
    return this.parts.housekeeping.deleteOldSegments()
  }

  all(): Iterable<Log> {
    return this.parts.logs.values()
  }

  /** The logs that could not be opened, with the error. */
  refusals(): ReadonlyMap<string, unknown> {
    return this.#refused
  }

  async volume(): Promise<{ totalBytes: number; usableBytes: number; device?: string }> {
    const { freeBytes, ...rest } = await this.#o.files
      .diskUsage(this.directory)
      .catch(() => ({ totalBytes: -1, freeBytes: -1 }))
    return { ...rest, usableBytes: freeBytes }
  }

  /** The last recorded high watermark of the partition, 0 if none is recorded. */
  highWatermarkOf(topicPartition: TopicPartition): Offset {
    return this.parts.checkpoints.highWatermarkOf(partitionName(topicPartition))
  }

  recordHighWatermark(name: string, highWatermark: Offset): void {
    this.parts.checkpoints.recordHighWatermark(name, highWatermark)
  }

  /** Returns the log of a partition that the metadata assigns to this broker. A log of an older topic with the same
   *  name is first renamed to `-stray`. A null topic id accepts any log. If opening fails with ERR_LOG_CORRUPT or an
   *  unexpected error, only this log is unavailable, and its directory keeps its name. `isOnlyReplica`: no other
   *  broker has records that this log may have lost. */
  getOrCreate(
    topicPartition: TopicPartition,
    topicId: Uuid | null,
    config: LogConfig,
    isOnlyReplica = false
  ): Promise<Log> {
    const name = partitionName(topicPartition)
    return this.#inTurn(name, async () => {
      const open = this.parts.logs.get(name)
      if (open && (topicId === null || open.state.options.topicId === topicId)) return open
      this.#wanted.add(name)
      this.#checkOpen()
      if (this.#refused.has(name)) throw this.#refused.get(name)
      const conflict = this.spellings.take(name)
      if (conflict !== null) throw conflict
      if (topicId !== null && this.parts.softDeleted.has(topicId, topicPartition.partition))
        await this.#bringBack(topicPartition, topicId)
      return await this.#slots.run(() => this.#openOrCreate(topicPartition, topicId, config, isOnlyReplica))
    })
  }

  /** Whether anything exists under this name: an open log, a directory, or a recorded offset. */
  has(topicPartition: TopicPartition): boolean {
    const name = partitionName(topicPartition)
    if (this.parts.logs.has(name) || this.#unclaimed.has(name) || this.#refused.has(name)) return true
    if (this.#turns.isBusy(this.spellings.keyOf(name))) return true
    return this.parts.suspects.has(name) || this.parts.checkpoints.knows(name)
  }

  /** Whether this log directory contains the partition's directory, and the partition's log is not open. */
  holdsUnopened(name: string): boolean {
    return this.#unclaimed.has(name) || this.#refused.has(name)
  }

  get unopenedNames(): string[] {
    return [...this.#unclaimed, ...this.#refused.keys()]
  }

  owns(log: Log): boolean {
    return log.state.options.diskSpace === this.diskSpace
  }

  /** Called when an open log has moved to another catalog. The log's old files stay until `remove` is called. */
  release(name: string): void {
    this.parts.logs.delete(name)
    this.#unclaimed.add(name)
    this.parts.checkpoints.retain([name])
  }

  /** Takes all logs of the failed directory offline and closes their files. */
  abandon(error: MoldauError): void {
    void this.parts.housekeeping.stop()
    for (const log of this.all()) {
      if (!this.owns(log)) continue
      log.state.writer.fail(error, 'write')
      void discard(log.state)
    }
    void this.parts.journal?.close(false)
  }

  /** Like getOrCreate, but synchronous. Returns null if the partition already has data, or if no log can be opened. */
  begin(topicPartition: TopicPartition, topicId: Uuid, config: LogConfig): Log | null {
    if (this.parts.failure.error !== null || this.#isClosing || this.has(topicPartition)) return null
    if (this.spellings.take(partitionName(topicPartition)) !== null) return null
    const log = this.parts.opener.openUnmade(topicPartition, topicId, config)
    this.parts.logs.set(partitionName(topicPartition), log)
    return log
  }

  /** Takes the log out of service immediately. The files of a deleted log are deleted after file.delete.delay.ms, or
   *  at once if space is low. The files of a stray log are kept. Does nothing if there is no log. `onRenamed` is called
   *  as soon as a crash cannot bring the log back. */
  remove(
    topicPartition: TopicPartition,
    fate: DirectoryFate = 'delete',
    onRenamed?: (path: string) => void
  ): Promise<void> {
    const name = partitionName(topicPartition)
    return this.#inTurn(name, async () => {
      this.#checkOpen()
      this.#wanted.delete(name)
      const delayMs = this.parts.logs.get(name)?.config.fileDeleteDelayMs ?? this.#o.settings.fileDeleteDelayMs
      const renamed = await this.#retire(topicPartition, fate, onRenamed)
      this.spellings.forget(name)
      if (renamed === null || fate !== 'delete') return
      this.parts.deletions.schedule(renamed, this.diskSpace.isLow ? 0 : delayMs)
    })
  }

  /** Closes the open log of a deleted topic and frees its name. `getOrCreate` with this topic id brings the log back,
   *  under any name. A disk without room for that deletes it. */
  keep(topicPartition: TopicPartition, topicId: Uuid): Promise<void> {
    const name = partitionName(topicPartition)
    return this.#inTurn(name, async () => {
      this.#checkOpen()
      const { logs, checkpoints, softDeleted, failure, deletions } = this.parts
      const log = logs.get(name)
      if (log?.state.options.topicId !== topicId) return
      // A crash before the rename must find the log's offsets.
      this.#wanted.add(name)
      checkpoints.retain([name])
      logs.delete(name)
      let isSoftDeleted: boolean
      try {
        isSoftDeleted = await this.#closings.run(() => softDeleted.take(log, topicId))
        await checkpoints.syncDirectory()
        if (isSoftDeleted) await checkpoints.forgetTogether(name, logs)
      } catch (error) {
        void discard(log.state)
        await failure.lose(asFailure(error))
        throw error
      }
      this.#wanted.delete(name)
      this.#unclaimed.add(name)
      const renamed = await this.#retire(topicPartition, 'delete')
      this.spellings.forget(name)
      if (!isSoftDeleted && renamed !== null) deletions.schedule(renamed, 0)
    })
  }

  /** Call this when all partitions of this broker are known from the metadata. Directories that none of these
   *  partitions uses belong to deleted topics; they are renamed to `-stray` and kept, as in Kafka (LogManager.loadLog).
   *  Directories already marked for deletion are deleted. */
  async quarantineStrays(isNeeded: (name: string) => boolean = () => false): Promise<void> {
    for (const leftover of this.#leftovers.splice(0)) this.parts.deletions.schedule(leftover, 0)
    for (const name of [...this.#unclaimed]) {
      const stray = parseDirectoryName(name) as TopicPartition
      if (stray.topic === METADATA_TOPIC || isNeeded(name)) continue
      if (!(await holdsLog(this.parts.files, path.join(this.directory, name)))) continue
      await this.#inTurn(name, async () => {
        this.#checkOpen()
        if (this.#unclaimed.has(name) && !this.#wanted.has(name)) await this.#retire(stray, 'stray')
      })
    }
    this.parts.checkpoints.release(
      name => this.parts.logs.has(name) || this.holdsUnopened(name) || this.#wanted.has(name)
    )
    try {
      await this.parts.checkpoints.adoptForeign(this.parts.logs)
      await this.#shortLogs.save()
    } catch (error) {
      await this.parts.failure.ofWork(error)
    }
  }

  #inTurn<T>(name: string, work: () => Promise<T>): Promise<T> {
    return this.#turns.run(this.spellings.keyOf(name), work)
  }

  /** Syncs and closes all logs, writes the checkpoint files, marks the shutdown as clean, and releases the lock. */
  async close(o: { brokerEpoch: number }): Promise<void> {
    if (this.#isClosing) return
    this.#isClosing = true
    await this.parts.housekeeping.stop()
    await this.parts.deletions.stop()
    this.parts.reports.flush()
    await this.#turns.settled()
    try {
      if (this.parts.failure.error === null) await this.#closeLogs()
      if (this.parts.failure.error === null) await this.parts.journal?.close(true)
      // If this process has never registered with the controller, the previous broker epoch is still valid.
      const brokerEpoch = o.brokerEpoch >= 0 ? o.brokerEpoch : (this.cleanShutdown?.brokerEpoch ?? -1)
      if (this.parts.failure.error === null) await this.#recordStop(brokerEpoch)
      if (this.parts.failure.error === null) await this.diskSpace.keepReserveFile({ isStopping: true })
    } finally {
      await this.parts.journal?.close(false)
      // If a sync has failed, wait until the failure is recorded on disk for the next startup.
      await this.parts.failure.settled()
      await this.snapshots.close()
    }
  }

  /** Writes the checkpoint files and the clean-shutdown file, as far as the disk has room, and lets other programs use
   *  the directory. All records are synced by now. */
  async #recordStop(brokerEpoch: number): Promise<void> {
    const { checkpoints, logs, suspects, failure } = this.parts
    const isClean = this.#mayCallItClean()
    try {
      await checkpoints.writeAll(logs)
      await this.#shortLogs.save()
      // Kafka and the next start would trust the indexes of a log for whose checkpoint there was no room.
      const areWrittenDown = [...logs].every(
        ([name, log]) => log.recoveryPoint === log.logEndOffset || this.#closedLogs.has(name)
      )
      if (isClean && areWrittenDown) await this.#markClean(brokerEpoch)
    } catch (error) {
      if (!isOutOfSpace(error)) throw error
      await failure.ofWork(error)
    }
    // The next start has to know what this process knew about the logs that it could not check.
    const unchecked = [...this.#unclaimed, ...this.#refused.keys()]
    const isNothingKnown =
      suspects.all.length === 0 && this.#shortLogs.isEmpty && unchecked.every(name => checkpoints.isForeign(name))
    if (isClean || isNothingKnown) await endUse(this.#o.files, this.directory)
  }

  #markClean(brokerEpoch: number): Promise<void> {
    const { files, checkpoints } = this.parts
    const logs = [...this.#closedLogs]
    if (logs.length === 0) return markCleanShutdown(files, this.directory, brokerEpoch)
    return writeShutdownRecord(files, this.directory, { brokerEpoch, generations: checkpoints.generations, logs })
  }

  /** Whether the shutdown may be marked as clean. After a clean shutdown, the next start assumes that each log ends at
   *  its recovery point. This is correct only if this process has opened every log, or if the previous shutdown was
   *  clean too. */
  #mayCallItClean(): boolean {
    const unseen = [...this.#unclaimed].filter(name => parseDirectoryName(name)?.topic !== METADATA_TOPIC)
    const allWereSeen = (this.cleanShutdown !== null && this.#unrecovered.size === 0) || unseen.length === 0
    return this.#refused.size === 0 && this.parts.suspects.all.length === 0 && allWereSeen
  }

  async #closeLogs(): Promise<void> {
    await this.diskSpace.check()
    const [first, second] = [...this.all()].filter(log => !isWrittenDown(log.state))
    // Every run appends to the metadata log. That alone should not make Kafka recover the directory.
    if (first?.topicPartition.topic === METADATA_TOPIC && !second && !first.isOffline) await checkpoint(first.state)
    const close = async (log: Log): Promise<void> => {
      const closed = await shutDown(log.state)
      if (closed !== null) this.#closedLogs.set(log.name, closed)
    }
    const closing = [...this.all()].map(log => this.#slots.run(() => close(log)))
    for (const each of await Promise.allSettled(closing)) if (each.status === 'rejected') throw each.reason
  }

  async #openOrCreate(
    topicPartition: TopicPartition,
    topicId: Uuid | null,
    config: LogConfig,
    isOnlyReplica: boolean
  ): Promise<Log> {
    const name = partitionName(topicPartition)
    const isMetadata = topicPartition.topic === METADATA_TOPIC
    try {
      const known = this.#unclaimed.has(name) || this.parts.logs.has(name) ? await this.topicIdOf(name) : undefined
      const owner = known === null ? this.parts.checkpoints.syncedTopicIdOf(name) : known
      const isNew = owner === undefined || (topicId !== null && owner !== null && owner !== topicId)
      if (isMetadata && !known) await this.#forgetRemovedMetadata(name)
      if (isOnlyReplica && (!isNew || known === undefined)) this.#shortLogs.checkComplete(name)
      if (isNew) {
        this.parts.checkpoints.checkNothingLost(name, topicId, known)
        if (owner) await this.#retire(topicPartition, 'stray')
        await this.parts.checkpoints.forget(name, this.parts.logs)
      }
      // The quorum state is stored in the directory of the metadata log, so that directory is created immediately.
      const isUnmade = isNew && topicId !== null && !isMetadata
      if (!isUnmade && (isNew || !known)) await this.parts.opener.make(name, topicId)
      const log = isUnmade
        ? this.parts.opener.openUnmade(topicPartition, topicId, config)
        : await this.parts.opener.open(topicPartition, topicId ?? known ?? null, config, {
            isNew: isNew || this.#unrecovered.has(name),
            isOnlyReplica,
            closed: this.#closedLogs.get(name)
          })
      this.parts.logs.set(name, log)
      this.#closedLogs.delete(name)
      this.#unrecovered.delete(name)
      this.#unclaimed.delete(name)
      this.#topicIds.delete(name)
      this.#wanted.delete(name)
      this.#shortLogs.forget(name)
      await this.parts.suspects.clear(name)
      return log
    } catch (error) {
      await this.#openingFailed(name, error)
      throw isMetadata ? withMetadataAdvice(error, path.join(this.directory, name)) : error
    }
  }

  async #openingFailed(name: string, error: unknown): Promise<void> {
    if (isFailure(error, 'ERR_LOG_CORRUPT') || !isFailure(error)) this.refuse(name, asFailure(error))
    else if (isFailure(error, 'ERR_STORAGE') || isFailure(error, 'ERR_NO_SPACE')) await this.parts.failure.lose(error)
  }

  /** Runs outside of the slots, so that all partitions of a topic share the writes of the checkpoint files. */
  async #bringBack(topicPartition: TopicPartition, topicId: Uuid): Promise<void> {
    const name = partitionName(topicPartition)
    try {
      if (this.#unclaimed.has(name) || this.parts.logs.has(name)) {
        if ((await this.topicIdOf(name)) === topicId) return
        await this.#retire(topicPartition, 'stray')
      }
      await this.parts.softDeleted.bringBack(topicPartition, topicId)
    } catch (error) {
      await this.#openingFailed(name, error)
      throw error
    }
    this.#unclaimed.add(name)
    this.#unrecovered.add(name)
  }

  /** Lets the metadata log begin empty if its directory was moved away (damaged-metadata.ts). The directory may exist
   *  again by now, because it has the lock. */
  async #forgetRemovedMetadata(name: string): Promise<void> {
    const { checkpoints, logs, files } = this.parts
    if (!checkpoints.knows(name) || !(await this.#o.mayRefetchMetadata?.())) return
    const names = this.#unclaimed.has(name) ? await files.readdir(path.join(this.directory, name)) : []
    if (!names.some(each => /\.(log|checkpoint)$/.test(each))) await checkpoints.forget(name, logs)
  }

  /** Marks a log as unusable: its files are left unchanged, and this process will not open it. */
  refuse(name: string, error: MoldauError): void {
    this.#refused.set(name, error)
    this.#unclaimed.delete(name)
    this.#o.onEvent('error', 'log-corrupt', { directory: path.join(this.directory, name), err: error })
  }

  /** The topic id of the partition's log, or null if the partition has no partition.metadata with a topic id. */
  async topicIdOf(name: string): Promise<Uuid | null> {
    const open = this.parts.logs.get(name)
    if (open) return open.state.options.topicId
    const topicId = this.#topicIds.get(name) ?? (await readTopicId(this.#o.files, pathIn(this.directory, name)))
    if (topicId !== null && this.#unclaimed.has(name)) this.#topicIds.set(name, topicId)
    return topicId
  }

  /** A unique path for an out-of-service directory of the partition (`-delete`, `-stray` or `-future`). */
  pathFor(topicPartition: TopicPartition, fate: DirectoryFate): string {
    const uniqueHex = Buffer.from(this.#o.random.uuid(), 'base64url').toString('hex')
    return path.join(this.directory, fateName(topicPartition, fate, uniqueHex))
  }

  /** Renames a partition's directory to take it out of service. Returns the new path, or null if there is no
   *  directory. */
  async #retire(
    topicPartition: TopicPartition,
    fate: DirectoryFate,
    onRenamed?: (path: string) => void
  ): Promise<string | null> {
    const name = partitionName(topicPartition)
    const log = this.parts.logs.get(name)
    if (!log && !this.#unclaimed.has(name) && !this.#refused.has(name)) return null
    const directory = path.join(this.directory, name)
    const renamed = this.pathFor(topicPartition, fate)
    this.parts.logs.delete(name)
    this.#unclaimed.delete(name)
    this.#topicIds.delete(name)
    this.#refused.delete(name)
    this.#closedLogs.delete(name)
    this.parts.unreadable.forget(name)
    this.#shortLogs.forget(name)
    try {
      if (log) await remove(log.state, renamed)
      if (log?.state.isUnmade) return null
      else if (await this.#o.files.stat(directory)) this.#o.files.rename(directory, renamed)
      await this.parts.checkpoints.syncDirectory()
      onRenamed?.(renamed)
      await this.parts.checkpoints.forget(name, this.parts.logs)
      await this.parts.suspects.clear(name)
      await this.#shortLogs.save()
    } catch (error) {
      await this.parts.failure.lose(asFailure(error))
      throw error
    }
    if (fate === 'stray') this.parts.reports.quarantine(renamed)
    return renamed
  }

  #checkOpen(): void {
    const { error } = this.parts.failure
    if (error !== null) throw new MoldauError('ERR_LOG_OFFLINE', error.message, { cause: error })
    if (this.#isClosing) throw new MoldauError('ERR_CLOSED', 'the log directory is closing')
  }
}
