// The checkpoint files of a log directory: recovery points, log start offsets, high watermarks, synced ends and cleaner
// offsets of all logs. The synced end of a log is the offset below which all of its data is synced. The recovery points
// and synced ends in the files are never higher than the actual values. To ensure this, the entries are lowered durably
// before a log is truncated, and removed before another log gets the same name.
//
// Kafka keeps all of these files up to date, except the first segments and the synced ends. A synced end without an active
// segment marks a foreign log: one that another program may have written last, and that moldau has not checked since.

import path from 'node:path'
import { METADATA_TOPIC } from '../../../protocol/constants.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import type { Offset, TopicPartition, Uuid } from '../../../protocol/types.ts'
import type { Files } from '../../files/files.ts'
import type { Log } from '../../log/log.ts'
import type { ClosedLog } from '../../log/state/closed-log.ts'
import type { ActiveSegment, LogOptions } from '../../log/state/options.ts'
import {
  CLEANER_POINTS,
  differInOneBit,
  FIRST_SEGMENTS,
  HIGH_WATERMARKS,
  LOG_START_COPY,
  LOG_START_OFFSETS,
  type OffsetEntry,
  RECOVERY_POINTS,
  SYNCED_ENDS
} from './checkpoints.ts'
import { FirstSegments } from './first-segments.ts'
import { byName, type NamedEntries, OffsetCheckpoint, type OnDamaged } from './offset-checkpoint.ts'
import { parseDirectoryName, partitionName } from './partition-names.ts'

type Logs = ReadonlyMap<string, Log>

/** While a log is being truncated, the offsets in its checkpoint entries are capped at this limit. The log itself still
 *  reports higher offsets until the truncation is complete. */
interface Cap {
  readonly to: Offset
  /** How many truncations of the log had been completed when this truncation began. */
  readonly truncations: number
  /** The active segment before the truncation. */
  readonly active: ActiveSegment
}

/** What the files record about a closed log, all of which is synced. */
export interface LogOffsets {
  readonly startOffset: Offset
  readonly cleanerPoint: Offset
  readonly recoveryPoint: Offset
  readonly highWatermark: Offset
  readonly endOffset: Offset
  readonly active: NonNullable<OffsetEntry['active']>
}

export class CatalogFiles {
  readonly firstSegments: FirstSegments
  readonly #files: Files
  readonly #directory: string
  readonly #recoveryPoints: OffsetCheckpoint
  readonly #logStartOffsets: OffsetCheckpoint
  readonly #highWatermarks: OffsetCheckpoint
  readonly #syncedEnds: OffsetCheckpoint
  readonly #cleanerPoints: OffsetCheckpoint
  /** High watermarks that have changed since the file was last written. */
  readonly #newHighWatermarks = new Map<string, Offset>()
  /** Names of logs that are not open. Their offsets stay in the files. */
  readonly #retained = new Set<string>()
  readonly #caps = new Map<string, Cap>()
  /** The entries that `adopt` is writing, by the name of the log. */
  readonly #adopted = new Map<string, ReadonlyMap<OffsetCheckpoint, OffsetEntry>>()
  #directorySync: Promise<void> = Promise.resolve()
  #nextDirectorySync: Promise<void> | null = null
  #jointWrite: Promise<void> = Promise.resolve()
  #nextJointWrite: Promise<void> | null = null
  #nextLogStartOffsets: Promise<void> | null = null

  constructor(files: Files, directory: string, checkpoints: OffsetCheckpoint[]) {
    this.#files = files
    this.#directory = directory
    const [recoveryPoints, logStartOffsets, highWatermarks, syncedEnds, cleanerPoints, firstSegments] = checkpoints as [
      OffsetCheckpoint,
      OffsetCheckpoint,
      OffsetCheckpoint,
      OffsetCheckpoint,
      OffsetCheckpoint,
      OffsetCheckpoint
    ]
    this.#recoveryPoints = recoveryPoints
    this.#logStartOffsets = logStartOffsets
    this.#highWatermarks = highWatermarks
    this.#syncedEnds = syncedEnds
    this.#cleanerPoints = cleanerPoints
    this.firstSegments = new FirstSegments(files, directory, firstSegments, this.#retained)
    // Keep the recorded synced ends: if a log's directory is missing, its synced end is the only evidence that the log
    // existed.
    this.retain(syncedEnds.names())
  }

  static async load(files: Files, directory: string, onDamaged: OnDamaged): Promise<CatalogFiles> {
    const load = (name: string) => OffsetCheckpoint.load(files, path.join(directory, name), onDamaged)
    const names = [RECOVERY_POINTS, LOG_START_OFFSETS, HIGH_WATERMARKS, SYNCED_ENDS, CLEANER_POINTS, FIRST_SEGMENTS]
    const loaded = new CatalogFiles(files, directory, await Promise.all(names.map(load)))
    const copy = path.join(directory, LOG_START_COPY)
    await loaded.#logStartOffsets.useCopy(copy, loaded.#recoveryPoints.wasForeign, onDamaged)
    return loaded
  }

  /** Called at a start, for the files that may otherwise not be written for a long time. */
  async repair(): Promise<void> {
    await this.#logStartOffsets.repair()
    await this.#cleanerPoints.repair()
  }

  /** Changes when any program writes or deletes one of these files. Kafka writes the high watermarks as soon as it has
   *  replicas, the recovery points for a truncation or a deletion, and the cleaner points for a compaction. */
  get generations(): string {
    const files = [this.#recoveryPoints, this.#highWatermarks, this.#syncedEnds, this.#cleanerPoints]
    return files.map(file => file.generation).join()
  }

  /** Keeps the offsets of these logs in the files, even if the logs are not opened. */
  retain(names: Iterable<string>): void {
    for (const name of names) this.#retained.add(name)
  }

  /** Removes the offsets of unneeded logs from the files. Called when all partitions of this broker are known. */
  release(isNeeded: (name: string) => boolean): void {
    for (const name of this.#retained) if (!isNeeded(name)) this.#retained.delete(name)
  }

  /** Called at a start. Another program may have truncated, compacted or removed any log, unless `hasCrashed` says that
   *  moldau was the last to use the directory. So each synced end is believed only as far as Kafka's own files confirm
   *  it. `found` are the partition directories. */
  async doubt(
    found: Iterable<string>,
    o: { wasStopped: boolean; hasCrashed: boolean; closedLogs: ReadonlyMap<string, ClosedLog> }
  ): Promise<void> {
    // moldau compacts only below the synced end that it has recorded.
    const isCompactedByOther = (name: string): boolean =>
      (this.#cleanerPoints.get(name) ?? 0) > (this.#syncedEnds.get(name) ?? 0)
    if (o.hasCrashed && ![...this.#cleanerPoints.names()].some(isCompactedByOther)) return
    const names = new Set([...this.#syncedEnds.names(), ...found])
    const doubted = (name: string): OffsetEntry | undefined => {
      const entry = this.#syncedEnds.entry(name)
      const end = entry?.offset ?? 0
      const recoveryPoint = this.#recoveryPoints.get(name) ?? 0
      if (o.hasCrashed && !isCompactedByOther(name)) return entry
      if (o.wasStopped && entry && end <= (o.closedLogs.get(name)?.endOffset ?? recoveryPoint)) return entry
      const { topic, partition } = entry ?? (parseDirectoryName(name) as TopicPartition)
      const offset = Math.min(end, Math.max(recoveryPoint, this.highWatermarkOf(name)))
      return { topic, partition, offset, ...(entry?.topicId ? { topicId: entry.topicId } : {}) }
    }
    await this.#syncedEnds.update(() => byName([...names].flatMap(name => doubted(name) ?? [])))
  }

  isForeign(name: string): boolean {
    const entry = this.#syncedEnds.entry(name)
    return entry !== undefined && entry.active === undefined
  }

  /** Records that the open logs are not foreign. Called before they get records, so that recovery takes a gap that a
   *  crash leaves among these records for a torn tail. */
  async adoptForeign(logs: Logs): Promise<void> {
    if (![...logs.keys()].some(name => this.isForeign(name))) return
    await this.writeRecoveryPoints(logs)
    await this.writeSyncedEnds(logs)
  }

  /** Lowers the synced ends of logs that are not open to their recovery points. Called when the records between the two
   *  may be lost with the journal, so that the logs can be opened once the loss is accepted (short-logs.ts). */
  async discountJournal(names: readonly string[]): Promise<void> {
    const short = new Set(names)
    const discounted = (name: string): OffsetEntry => {
      const entry = this.#syncedEnds.entry(name) as OffsetEntry
      return short.has(name) ? { ...entry, offset: Math.min(entry.offset, this.#recoveryPoints.get(name) ?? 0) } : entry
    }
    await this.#syncedEnds.update(() => byName([...this.#syncedEnds.names()].map(discounted)))
  }

  recordedOf(
    name: string,
    topicId: Uuid | null
  ): Required<
    Pick<LogOptions, 'recoveryPoint' | 'logStartOffset' | 'cleanerPoint' | 'syncedEnd' | 'activeWas' | 'isForeign'>
  > {
    const syncedEnd = this.#syncedEnds.entry(name)
    const isOfThisLog = syncedEnd && (syncedEnd.topicId === undefined || syncedEnd.topicId === topicId)
    // Another program has created the topic again, and may have ended before it replaced the old recovery point.
    const isOfOldTopic = !isOfThisLog && this.isForeign(name)
    return {
      recoveryPoint: isOfOldTopic ? 0 : (this.#recoveryPoints.get(name) ?? 0),
      cleanerPoint: this.#cleanerPoints.get(name) ?? 0,
      logStartOffset: this.#logStartOffsets.get(name) ?? 0,
      isForeign: this.isForeign(name) && !name.startsWith(`${METADATA_TOPIC}-`),
      syncedEnd: isOfThisLog ? syncedEnd.offset : undefined,
      activeWas: isOfThisLog ? syncedEnd.active : undefined
    }
  }

  /** Called before a new log is created. Throws if the checkpoint files show that this partition of the same topic
   *  already had synced records, because a new log would assign the same offsets again. This happens if the old log's
   *  directory is missing, or if its partition.metadata is damaged and names another topic. */
  checkNothingLost(name: string, topicId: Uuid | null, found: Uuid | null | undefined): void {
    const entry = this.#syncedEnds.entry(name)
    const end = topicId !== null && entry?.topicId === topicId ? entry.offset : 0
    const isMetadata = name.startsWith(`${METADATA_TOPIC}-`) && found
    const isDamaged = found && topicId !== null && differInOneBit(found, topicId)
    if (end === 0 && !isMetadata && !isDamaged) return
    const what = found ? `partition.metadata names topic ${found}, not ${topicId}` : 'the directory is missing'
    throw new MoldauError(
      'ERR_LOG_CORRUPT',
      `${name}: ${what}, but ${end > 0 ? `all records below offset ${end}` : 'records'} were fsynced`
    )
  }

  /** The topic whose records moldau has synced under this name, for a directory that has lost its partition.metadata. */
  syncedTopicIdOf(name: string): Uuid | null {
    const entry = this.#syncedEnds.entry(name)
    return entry?.active && entry.offset > 0 ? (entry.topicId ?? null) : null
  }

  /** Whether the files hold an offset under this name that could be mistaken for an offset of a new log. */
  knows(name: string): boolean {
    const files = [this.#recoveryPoints, this.#logStartOffsets, this.#highWatermarks, this.#syncedEnds]
    return [...files, this.#cleanerPoints].some(file => file.mayName(name))
  }

  highWatermarkOf(name: string): Offset {
    return this.#newHighWatermarks.get(name) ?? this.#highWatermarks.get(name) ?? 0
  }

  recordHighWatermark(name: string, offset: Offset): void {
    this.#newHighWatermarks.set(name, offset)
  }

  /** A cheap check whether any high watermark has changed since the last write. */
  get hasNewHighWatermarks(): boolean {
    return this.#newHighWatermarks.size > 0
  }

  async writeRecoveryPoints(logs: Logs): Promise<void> {
    await this.#recoveryPoints.update(() =>
      this.#collect(this.#recoveryPoints, logs, log => this.#capped(log, log.state.recoveryPoint))
    )
  }

  /** Writes the log start offsets. They are durable when the promise resolves. Concurrent calls share one write,
   *  because DeleteRecords may name thousands of partitions. */
  writeLogStartOffsets(logs: Logs): Promise<void> {
    this.#nextLogStartOffsets ??= this.#logStartOffsets.update(() => {
      this.#nextLogStartOffsets = null
      const startOf = (log: Log): Offset => this.#capped(log, log.state.recordedStart ?? log.logStartOffset)
      return this.#collect(this.#logStartOffsets, logs, startOf, { omitsZero: true })
    })
    return this.#nextLogStartOffsets
  }

  async writeHighWatermarks(logs: Logs): Promise<void> {
    let written: [string, Offset][] = []
    await this.#highWatermarks.update(() => {
      written = [...this.#newHighWatermarks]
      return this.#collect(this.#highWatermarks, logs, (_log, name) => this.highWatermarkOf(name))
    })
    // Until the write has ended, `#highWatermarks` has the offsets of the write before it.
    for (const [name, offset] of written) {
      if (this.#newHighWatermarks.get(name) === offset) this.#newHighWatermarks.delete(name)
    }
  }

  async writeSyncedEnds(logs: Logs): Promise<void> {
    await this.#syncedEnds.update(() => {
      const entries = this.#collect(this.#syncedEnds, logs, log => this.#capped(log, log.state.writer.durableEnd))
      for (const [name, { topic, partition, offset }] of entries) {
        const log = logs.get(name)
        const topicId = log?.state.options.topicId
        if (!log || !topicId) continue
        // The log stays foreign until the recovery point in the file has passed the gaps that recovery has accepted.
        const gapsEnd = Math.min(log.state.gapsEnd, log.logEndOffset)
        const staysForeign = gapsEnd > 0 && this.isForeign(name) && (this.#recoveryPoints.get(name) ?? 0) < gapsEnd
        if (staysForeign) entries.set(name, { topic, partition, offset: 0 })
        else entries.set(name, { topic, partition, offset, topicId, active: this.#activeOf(log) })
      }
      return entries
    })
  }

  /** The active segment to record with the synced end. Recovery does not sync a log that matches both, so the size after
   *  a truncation is recorded only when it is durable. Unsynced recovered data may stem from such a truncation. */
  #activeOf({ name, state }: Log): ActiveSegment {
    const cap = this.#caps.get(name)
    if (cap?.truncations === state.truncation.count) return cap.active
    if (state.writer.isRecoveredUnsynced && state.options.activeWas) return state.options.activeWas
    const { baseOffset, sizeInBytes } = state.segments.active
    return { baseOffset, sizeInBytes }
  }

  /** The offset up to which the log was compacted last. */
  cleanerPointOf(name: string): Offset | undefined {
    return this.#cleanerPoints.get(name)
  }

  async recordCleanerPoint(cleaned: Log, offset: Offset, logs: Logs): Promise<void> {
    await this.#cleanerPoints.update(() => this.#cleaned(logs, log => (log === cleaned ? offset : undefined)))
  }

  #cleaned(logs: Logs, newOf: (log: Log) => Offset | undefined): NamedEntries {
    const offsetOf = (log: Log, name: string): Offset => newOf(log) ?? this.cleanerPointOf(name) ?? 0
    return this.#collect(this.#cleanerPoints, logs, offsetOf, { omitsZero: true })
  }

  async writeAll(logs: Logs): Promise<void> {
    await this.firstSegments.write(logs)
    await this.writeLogStartOffsets(logs)
    await this.writeHighWatermarks(logs)
    await this.writeSyncedEnds(logs)
    await this.writeRecoveryPoints(logs)
  }

  /** Lowers the log's offsets in the checkpoint files, before the log is truncated to `to`. The high watermark and the
   *  log start offset need lowering only after an unclean leader election. A recorded log start offset above the log
   *  end offset would make the next recovery delete the whole log. */
  async lower(name: string, to: Offset, logs: Logs): Promise<void> {
    const log = logs.get(name)
    if (log) this.#caps.set(name, { to, truncations: log.state.truncation.count, active: this.#activeOf(log) })
    if (log && this.highWatermarkOf(name) > to) {
      this.recordHighWatermark(name, to)
      await this.writeHighWatermarks(logs)
    }
    // Recovery must know if `to` is the log start offset (../../log/state/header-order.ts).
    if (log && log.logStartOffset >= to) await this.writeLogStartOffsets(logs)
    await this.writeSyncedEnds(logs)
    await this.writeRecoveryPoints(logs)
  }

  /** Removes all offsets of a log from the files, before another log gets the same name. */
  async forget(name: string, logs: Logs): Promise<void> {
    this.#retained.delete(name)
    this.#newHighWatermarks.delete(name)
    this.#caps.delete(name)
    // If no file has an offset for this log, nothing needs to be written.
    const files = [this.#recoveryPoints, this.#logStartOffsets, this.#highWatermarks, this.#syncedEnds]
    if (files.some(file => file.mayName(name))) await this.writeAll(logs)
    if (this.#cleanerPoints.mayName(name)) await this.#cleanerPoints.update(() => this.#cleaned(logs, () => undefined))
  }

  /** Durably records the offsets of a closed log that is about to get this name. */
  async adopt({ topic, partition }: TopicPartition, topicId: Uuid, offsets: LogOffsets, logs: Logs): Promise<void> {
    const name = partitionName({ topic, partition })
    const at = (offset: Offset): OffsetEntry => ({ topic, partition, offset })
    this.#retained.add(name)
    this.#adopted.set(
      name,
      new Map([
        [this.#logStartOffsets, at(offsets.startOffset)],
        [this.#cleanerPoints, at(offsets.cleanerPoint)],
        [this.#recoveryPoints, at(offsets.recoveryPoint)],
        [this.#highWatermarks, at(offsets.highWatermark)],
        [this.#syncedEnds, { ...at(offsets.endOffset), topicId, active: offsets.active }]
      ])
    )
    try {
      await this.#writeTogether(logs)
    } finally {
      this.#adopted.delete(name)
    }
  }

  /** Like `forget`, for many logs that end one after the other. */
  async forgetTogether(name: string, logs: Logs): Promise<void> {
    this.#retained.delete(name)
    if (this.knows(name)) await this.#writeTogether(logs)
    await this.forget(name, logs)
  }

  /** Concurrent calls share one write, because a topic may have thousands of partitions. */
  #writeTogether(logs: Logs): Promise<void> {
    if (this.#nextJointWrite !== null) return this.#nextJointWrite
    const written = this.#jointWrite.then(async () => {
      this.#nextJointWrite = null
      await this.writeAll(logs)
      await this.#cleanerPoints.update(() => this.#cleaned(logs, () => undefined))
    })
    this.#nextJointWrite = written
    this.#jointWrite = written.catch(() => {})
    return written
  }

  /** Syncs the log directory, so that created and renamed entries in it are durable. Concurrent calls share one sync,
   *  but never join a sync that is already running, because that sync may not cover the caller's changes. */
  syncDirectory(): Promise<void> {
    this.#nextDirectorySync ??= this.#directorySync.then(() => {
      this.#nextDirectorySync = null
      const synced = this.#files.syncDirectory(this.#directory)
      this.#directorySync = synced.catch(() => {})
      return synced
    })
    return this.#nextDirectorySync
  }

  #collect(
    file: OffsetCheckpoint,
    logs: Logs,
    offsetOf: (log: Log, name: string) => Offset,
    { omitsZero = false } = {}
  ): NamedEntries {
    const entries: NamedEntries = new Map()
    for (const [name, log] of logs) {
      // Skip logs that are not on disk yet. `isUnmade` alone is not enough to identify these logs, because the flag is
      // also true while writes are paused for a move to another log directory.
      if (log.state.isUnmade && log.state.durableEndOffset === 0) continue
      const { topic, partition } = log.topicPartition
      const offset = offsetOf(log, name)
      if (offset > 0 || !omitsZero) entries.set(name, { topic, partition, offset })
    }
    for (const name of this.#retained) {
      const entry = logs.has(name) ? undefined : (this.#adopted.get(name)?.get(file) ?? file.entry(name))
      if (entry && (entry.offset > 0 || !omitsZero)) entries.set(name, entry)
    }
    return entries
  }

  /** Caps an offset at the target of the log's running truncation, if a truncation is running. The end of the
   *  truncation is detected by the count of completed truncations. The log end offset cannot be used for this, because
   *  appends can raise it to its old value again. */
  #capped(log: Log, offset: Offset): Offset {
    const { name } = log
    const cap = this.#caps.get(name)
    if (!cap) return offset
    if (log.state.truncation.count !== cap.truncations) this.#caps.delete(name)
    else return Math.min(offset, cap.to)
    return offset
  }
}
