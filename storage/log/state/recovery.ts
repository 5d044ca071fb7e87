// Recovers a log at startup (LogLoader.java). After a clean shutdown, recovery reads only file names and sizes, the
// epochs, one producer snapshot and their checksums. For an empty log, file names and sizes are enough. After a crash, recovery checks
// every batch beyond the recovery point and rebuilds indexes, epochs and producer state from there. The log ends before
// the first invalid batch. If that batch is beyond the synced end in the checkpoint file, the batch is an incomplete
// write (a torn tail) and is truncated. If the batch is below the synced end, the log is corrupt: the log is not
// opened, and nothing is changed. Valid batches that follow the log end are quarantined, never deleted. The checked data
// counts as durable only after a sync, either here or later by the log's writer, unless the log ends as recorded.
import path from 'node:path'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import { baseOffset, partitionLeaderEpoch, sizeInBytes } from '../../../protocol/records/batch.ts'
import type { Offset } from '../../../protocol/types.ts'
import { allSynced, isOutOfSpace, syncFile } from '../../files/files.ts'
import { ProducerSnapshots } from '../producers/producer-snapshots.ts'
import { ProducerStates } from '../producers/producers.ts'
import { LeaderEpochs } from '../segments/epochs.ts'
import { EPOCHS_FILE, fileName, parseFileName, pathIn } from '../segments/file-names.ts'
import { Segment } from '../segments/segment.ts'
import { rewriteSegment, syncSegment } from '../segments/segment-files.ts'
import type { RecoveredUnsynced } from '../write/writer.ts'
import { CHECKSUMS_FILE, contradictsEpochs, decodeChecksums, type LogChecksums } from './checksums.ts'
import { type ClosedLog, isAsClosed } from './closed-log.ts'
import { findSegments } from './found-segments.ts'
import { HeaderOrder } from './header-order.ts'
import { settleLeftovers } from './leftovers.ts'
import type { LogOptions } from './options.ts'
import { quarantineSegment, quarantineTail } from './quarantine.ts'
import { RecoveredProducers } from './recovered-producers.ts'
import { walkSegment } from './walk.ts'

/** Recovery is followed by a checkpoint if it has checked more bytes than this. Checking a few bytes again at the next
 *  startup is cheap, whereas a checkpoint for each of a thousand partitions would delay this startup. */
export const CHEAP_TO_WALK_BYTES = 256 * 1024
const NO_FILES: readonly string[] = []

export interface Recovered {
  readonly segments: Segment[]
  readonly logStartOffset: Offset
  readonly endOffset: Offset
  readonly epochs: LeaderEpochs
  readonly producers: ProducerStates
  readonly snapshots: ProducerSnapshots
  readonly recoveryPoint: Offset
  /** False if no batch had to be checked. */
  readonly wasWalked: boolean
  /** The directory may have unsynced entries and must be synced before new data counts as durable. */
  readonly isDirectoryDirty: boolean
  /** Data that was checked and left unchanged, but is not synced yet. Until the sync, only data below the recovery
   *  point counts as durable. */
  readonly unsynced: RecoveredUnsynced | null
  /** True if recovery did enough work that a checkpoint should follow, so that the next startup need not repeat it. */
  readonly needsCheckpoint: boolean
  /** Size of the torn tail that was removed. */
  readonly truncatedBytes: number
  /** The names of the files with valid batches that were removed from the log. */
  readonly quarantined: readonly string[]
  /** The names of the damaged files that were rebuilt from the batches. */
  readonly rebuiltFiles: readonly string[]
  /** True if the checksums of the log's files do not cover all that is below its recovery point. */
  readonly lacksChecksums: boolean
  /** Where the last gap between checked segments ends; 0 if there is none. */
  readonly gapsEnd: Offset
}

/** Gets the names of a log's files before recovery changes any, and may refuse the log. `isMarkedNew`: `syncTopicId`
 *  has not run for it. */
export type FilesCheck = (names: readonly string[]) => Promise<{ isMarkedNew: boolean }>

export async function recover(o: LogOptions, checkFiles?: FilesCheck, closed?: ClosedLog): Promise<Recovered> {
  const found = await o.files.readdir(o.directory).catch(error => makeIfMissing(o, error))
  const checked = await checkFiles?.(found)
  const names = await settleLeftovers(o.files, o.directory, found)
  if (checked?.isMarkedNew && mayBeUnsynced(o, found)) return await recoverNew(o, names)
  if (closed === undefined) return await run(new Recovery(o, names))
  if (!o.cleanShutdown || o.syncedEnd !== closed.endOffset || !isAsClosed(o.files, o.directory, closed))
    return await run(new Recovery({ ...o, cleanShutdown: false }, names))
  // The files are those of a checkpoint at the log end. They may still be only in the page cache, so the recovery point
  // stays until the next checkpoint has synced them.
  const recovered = await run(new Recovery({ ...o, recoveryPoint: closed.endOffset }, names, true))
  for (const index of recovered.segments.at(-1)!.indexes) {
    for (const [name, from] of closed.tails) if (index.path.endsWith(name)) index.noteUnsynced(from)
  }
  return { ...recovered, recoveryPoint: o.recoveryPoint }
}

/** Whether nothing shows that the first segment was ever synced. Other programs leave the mark of a new log in place. */
function mayBeUnsynced(o: LogOptions, names: readonly string[]): boolean {
  if (o.isForeign || o.syncedEnd || o.recoveryPoint > 0 || o.logStartOffset > 0) return false
  return !names.includes(EPOCHS_FILE) && !names.includes(fileName(0, 'log', 'deleted'))
}

/** A power loss can take any segment of a new log and leave later ones. That is a torn tail, and must not pass for
 *  retention or compaction. */
async function recoverNew(o: LogOptions, names: readonly string[]): Promise<Recovered> {
  const first = fileName(0, 'log')
  if (!names.includes(first)) await syncFile(o.files, pathIn(o.directory, first))
  return await run(new Recovery({ ...o, syncedEnd: 0 }, [...names, first]))
}

async function run(recovery: Recovery): Promise<Recovered> {
  try {
    return await recovery.run()
  } catch (error) {
    recovery.letGo()
    throw error
  }
}

/** Called when the log's directory could not be listed. Returns the names in the new directory. */
async function makeIfMissing({ files, directory }: LogOptions, error: unknown): Promise<string[]> {
  if ((await files.stat(directory)) !== null) throw error
  await files.mkdir(directory)
  // Also sync the parent directory. Otherwise a crash could lose the log's directory, and with it the whole log.
  await files.syncDirectory(path.dirname(directory))
  return []
}

/** The result for a log that is not on the disk yet (LogOptions.make). Does no I/O. */
export function nothingYet(o: LogOptions): Recovered {
  const size = { sizeInBytes: 0, createdMs: o.clock.nowMs(), rollJitterMs: 0 }
  const segment = new Segment(o.files, o.directory, 0, size)
  segment.resetIndexes()
  return {
    segments: [segment],
    logStartOffset: 0,
    endOffset: 0,
    epochs: new LeaderEpochs(),
    producers: new ProducerStates(o),
    snapshots: new ProducerSnapshots(o.files, () => o.directory, []),
    recoveryPoint: 0,
    wasWalked: false,
    isDirectoryDirty: false,
    unsynced: null,
    needsCheckpoint: false,
    truncatedBytes: 0,
    quarantined: NO_FILES,
    rebuiltFiles: NO_FILES,
    lacksChecksums: false,
    gapsEnd: 0
  }
}

class Recovery {
  readonly #o: LogOptions
  readonly #names: Set<string>
  #segments: Segment[] = []
  #withoutIndexes: ReadonlySet<Segment> = new Set()
  readonly #snapshots: ProducerSnapshots
  #epochs = new LeaderEpochs()
  readonly #producers: RecoveredProducers
  /** False if the epochs file is missing or invalid. The epochs must then be rebuilt from all batches. */
  #hasEpochs = false
  #wasWalked = false
  #isDirectoryDirty = false
  #unsynced: RecoveredUnsynced | null = null
  #walkedBytes = 0
  /** True if recovery did more than check a single valid segment. */
  #isChanged = false
  #truncatedBytes = 0
  #quarantined = NO_FILES
  #gapsEnd: Offset = 0
  #checksums: LogChecksums | null = null
  #hasUncheckedSegments = false
  #rebuiltFiles = NO_FILES
  /** True if the log was closed without a checkpoint, and its files are verified (closed-log.ts). */
  readonly #isAsClosed: boolean

  constructor(o: LogOptions, names: string[], isAsClosed = false) {
    this.#isAsClosed = isAsClosed
    this.#o = o
    this.#names = new Set(names)
    const snapshots: Offset[] = []
    for (const name of names) {
      const parsed = parseFileName(name)
      if (parsed?.kind === 'snapshot') snapshots.push(parsed.baseOffset)
    }
    this.#snapshots = new ProducerSnapshots(o.files, () => o.directory, snapshots)
    this.#producers = new RecoveredProducers(this.#snapshots, o)
  }

  async run(): Promise<Recovered> {
    const { logStartOffset, files, directory } = this.#o
    if (this.#names.has(CHECKSUMS_FILE))
      this.#checksums = decodeChecksums(files.readFileSync(pathIn(directory, CHECKSUMS_FILE)))
    const found = await findSegments(this.#o, this.#names, this.#checksums)
    if (found.damagedFiles.length > 0) this.#rebuiltFiles = found.damagedFiles
    this.#hasUncheckedSegments = found.lacksChecksums
    this.#segments = found.segments
    this.#withoutIndexes = found.withoutIndexes
    await this.#loadEpochs()
    if (this.#segments.length === 0) {
      this.#checkEnd(logStartOffset)
      return await this.#begin(logStartOffset)
    }
    this.#checkNoneEmptied()
    if (this.#checksums !== null) this.#applyChecksums(this.#checksums)
    const endOffset = (await this.#endOfCleanLog()) ?? (await this.#endOfEmptyLog()) ?? (await this.#walk())
    if (endOffset < logStartOffset) return await this.#begin(logStartOffset)
    // No batch confirms an epoch that begins at the log end.
    this.#epochs.truncateFromEnd(endOffset)
    return this.#result(endOffset)
  }

  /** Closes all files and releases the memory of the indexes, since the log may never be used. */
  letGo(): void {
    for (const segment of this.#segments) {
      this.#o.openFiles.close(segment.file, true)
      segment.unloadIndexes()
    }
  }

  #result(endOffset: Offset): Recovered {
    const first = this.#segments[0]!
    for (const segment of this.#segments) segment.isAgeDoubtful = segment.sizeInBytes > 0
    return {
      segments: this.#segments,
      logStartOffset: Math.max(this.#o.logStartOffset, first.baseOffset),
      endOffset,
      epochs: this.#epochs,
      producers: this.#producers.states,
      snapshots: this.#snapshots,
      recoveryPoint: Math.min(this.#o.recoveryPoint, endOffset),
      wasWalked: this.#wasWalked,
      isDirectoryDirty: this.#isDirectoryDirty,
      unsynced: this.#unsynced,
      needsCheckpoint:
        this.#rebuiltFiles.length > 0 ||
        (this.#wasWalked && (this.#isChanged || this.#walkedBytes > CHEAP_TO_WALK_BYTES)),
      rebuiltFiles: this.#rebuiltFiles,
      lacksChecksums: this.#hasUncheckedSegments || (this.#checksums?.recoveryPoint ?? 0) < this.#o.recoveryPoint,
      truncatedBytes: this.#truncatedBytes,
      quarantined: this.#quarantined,
      gapsEnd: this.#gapsEnd
    }
  }

  async #loadEpochs(): Promise<void> {
    if (this.#isAsClosed) {
      for (const { epoch, startOffset } of this.#checksums?.epochs ?? []) this.#epochs.assign(epoch, startOffset)
      this.#hasEpochs = this.#checksums !== null
      return
    }
    if (!this.#names.has(EPOCHS_FILE)) return
    const bytes = await this.#o.files.readFile(pathIn(this.#o.directory, EPOCHS_FILE))
    try {
      if (bytes) this.#epochs = LeaderEpochs.parse(bytes.toString('utf8'))
      this.#hasEpochs = bytes !== null
    } catch (error) {
      if (!isFailure(error, 'ERR_MALFORMED')) throw error
      this.#discardEpochs()
    }
  }

  #discardEpochs(): void {
    this.#epochs = new LeaderEpochs()
    this.#hasEpochs = false
    this.#rebuiltFiles = [...this.#rebuiltFiles, EPOCHS_FILE]
  }

  #applyChecksums({ recoveryPoint, epochs, snapshotCrc }: LogChecksums): void {
    const first = this.#segments[0]!.baseOffset
    const localStart = Math.max(first, this.#o.logStartOffset)
    const upto = Math.min(recoveryPoint, this.#o.recoveryPoint)
    if (this.#hasEpochs && contradictsEpochs(epochs, this.#epochs, { localStart, upto })) this.#discardEpochs()
    // The checksum may be the outdated one, so it counts only against a snapshot that can be rebuilt in full.
    const canRebuild = first === 0 || this.#snapshots.offsets.some(offset => first <= offset && offset < recoveryPoint)
    if (canRebuild) this.#snapshots.expect(recoveryPoint, snapshotCrc)
  }

  /** Creates a log without batches: one empty segment at `offset`. */
  async #begin(offset: Offset): Promise<Recovered> {
    const { files, directory, clock } = this.#o
    this.#unsynced = null
    for (const segment of this.#segments) this.#keep(await quarantineSegment(this.#o, segment))
    await this.#snapshots.deleteAbove(-1)
    this.#epochs = new LeaderEpochs()
    this.#producers.clear()
    const size = { sizeInBytes: 0, createdMs: clock.nowMs(), rollJitterMs: 0 }
    const segment = new Segment(files, directory, offset, size)
    segment.resetIndexes()
    await allSynced([syncFile(files, segment.file.path), files.syncDirectory(directory)])
    this.#segments = [segment]
    return this.#result(offset)
  }

  /** Returns the recovery point if the log was shut down cleanly and all its files are complete, otherwise null. */
  async #endOfCleanLog(): Promise<Offset | null> {
    const { cleanShutdown, isSuspect, recoveryPoint } = this.#o
    const active = this.#segments[this.#segments.length - 1]!
    if (!cleanShutdown || isSuspect || !this.#hasEpochs || recoveryPoint < active.baseOffset) return null
    if (recoveryPoint > active.baseOffset !== active.sizeInBytes > 0) return null
    const { baseOffset, sizeInBytes } = this.#o.activeWas ?? active
    if (baseOffset !== active.baseOffset || sizeInBytes !== active.sizeInBytes) return null
    if (this.#segments.some(segment => !this.#hasIndexes(segment))) return null
    if (recoveryPoint < (this.#o.syncedEnd ?? 0)) return null
    // A later snapshot shows that the recovery point is outdated.
    if (recoveryPoint < (this.#snapshots.offsets.at(-1) ?? 0)) return null
    return (await this.#producers.load(recoveryPoint)) ? recoveryPoint : null
  }

  /** Returns the end of the log if it has a single, empty segment, otherwise null. An empty log has no torn tail, even
   *  after a crash. */
  async #endOfEmptyLog(): Promise<Offset | null> {
    const [only, second] = this.#segments as [Segment, Segment?]
    if (second || only.sizeInBytes > 0 || this.#o.isSuspect) return null
    const end = only.baseOffset
    this.#checkEnd(end)
    this.#epochs.truncateFromEnd(end)
    only.abortedIndex?.reset()
    await this.#snapshots.deleteAbove(end)
    if (this.#snapshots.offsets.includes(end)) await this.#producers.load(end)
    if (this.#names.has(fileName(end, 'index')) || this.#names.has(fileName(end, 'timeindex'))) only.resetIndexes()
    this.#isDirectoryDirty = true
    return end
  }

  #hasIndexes(segment: Segment): boolean {
    return !this.#withoutIndexes.has(segment)
  }

  /** Checks all batches from the recovery point, or from an older offset with a readable producer snapshot. Returns the
   *  log end offset. */
  async #walk(): Promise<Offset> {
    this.#wasWalked = true
    const from = await this.#walkStart()
    this.#epochs.truncateFromEnd(from)
    // If a segment begins exactly at `from`, the previous segment is checked too, because its file may still end with
    // zeros.
    const start = Math.max(
      0,
      this.#segments.findLastIndex(segment => segment.baseOffset < from)
    )
    const indexedEnd = this.#o.isForeign ? from : Math.max(from, this.#o.recoveryPoint)
    const truncations = new Map<Segment, number>()
    let end = this.#segments[start]!.baseOffset
    let count = start
    for (; count < this.#segments.length; count++) {
      const segment = this.#segments[count]!
      if (count > start) {
        if (segment.baseOffset !== end && !this.#mayHaveHole(segment.baseOffset, end, truncations)) break
        if (segment.baseOffset !== end) this.#gapsEnd = segment.baseOffset
        this.#producers.segmentBegins(segment.baseOffset)
      }
      const fileSize = segment.sizeInBytes
      const walk = await walkSegment(
        this.#o,
        segment,
        this.#hasIndexes(segment) ? { from, indexedEnd } : { from: 0, indexedEnd: 0 },
        this.#orderOf(count),
        (buffer, at, last) => {
          this.#walkedBytes += sizeInBytes(buffer, at)
          if (last < from) return
          this.#epochs.assign(partitionLeaderEpoch(buffer, at), baseOffset(buffer, at))
          this.#producers.update(segment, buffer, at)
        }
      )
      end = Math.max(segment.baseOffset, walk)
      if (segment.sizeInBytes < fileSize) truncations.set(segment, fileSize)
    }
    this.#producers.reach(end)
    this.#checkEnd(end)
    // A rebuilt time index still lacks its last entry, the segment's largest timestamp. `seal` adds it.
    for (const segment of this.#segments.slice(start, -1)) segment.seal()
    const rebuilt = this.#segments.slice(start, count).filter(segment => this.#mustReplaceTimeIndex(segment))
    const isIntact = truncations.size === 0 && count === this.#segments.length && rebuilt.length === 0
    if (isIntact && this.#isWrittenDown(from, end)) return this.#leave(end)
    this.#isChanged = this.#o.isSuspect === true || !isIntact || count > start + 1
    await this.#cut(count, truncations)
    await this.#snapshots.deleteAbove(from)
    await this.#syncRebuiltAborts()
    try {
      for (const segment of rebuilt) await segment.timeIndex.replace()
      await this.#producers.writeSnapshots()
    } catch (error) {
      // A full disk must not prevent a start. The next checkpoint writes the indexes and a snapshot.
      if (!isOutOfSpace(error)) throw error
    }
    if (this.#o.syncsLater && !this.#isChanged && end > this.#o.recoveryPoint) return this.#handOver(end)
    await this.#settle(this.#segments.slice(start))
    return end
  }

  /** The next recovery may resume at an entry of the offset index, and then takes the largest timestamp before it from
   *  the time index. If a checkpoint rewrote that file in place, a power loss could leave it without its last entries. */
  #mustReplaceTimeIndex({ timeIndex, offsetIndex }: Segment): boolean {
    return timeIndex.isRebuilt && offsetIndex.count > 0 && offsetIndex.entry(0).offset < this.#o.recoveryPoint
  }

  /** Null for a foreign log, in which the recorded offsets prove nothing. */
  #orderOf(index: number): HeaderOrder | null {
    const { isForeign, recoveryPoint, syncedEnd, logStartOffset } = this.#o
    const next = this.#segments[index + 1]
    const truncatedTo = next?.sizeInBytes ? undefined : logStartOffset
    return isForeign ? null : new HeaderOrder({ recoveryPoint, syncedEnd, nextSegment: next?.baseOffset, truncatedTo })
  }

  /** Syncs the rebuilt indexes of aborted transactions. This must precede the writing of new producer snapshots: the
   *  next recovery would begin at a new snapshot, and would not rebuild the indexes of earlier segments. */
  async #syncRebuiltAborts(): Promise<void> {
    for (const segment of this.#segments) {
      if (this.#hasIndexes(segment) || segment.abortedIndex === null) continue
      await this.#o.files.syncDirectory(this.#o.directory)
      segment.abortedIndex.write()
      await segment.abortedIndex.sync()
    }
  }

  /** Leaves the sync to the log's writer. With ten thousand partitions, startup would otherwise wait for twenty
   *  thousand syncs. */
  #handOver(end: Offset): Offset {
    const { recoveryPoint, logStartOffset, syncedEnd = 0 } = this.#o
    this.#isDirectoryDirty = true
    if (this.#endsAsRecorded(end)) {
      this.letGo()
      return end
    }
    const from = Math.min(end, Math.max(recoveryPoint, logStartOffset))
    this.#unsynced = {
      segments: this.#segments.slice(-1),
      from,
      durableEnd: Math.min(end, Math.max(recoveryPoint, syncedEnd))
    }
    // The files stay open, because the writer will sync them.
    for (const segment of this.#segments) segment.unloadIndexes()
    return end
  }

  /** Whether the log is exactly as it was when its synced end was recorded. Its records were then durable in the segment,
   *  or in the journal, whose replay has synced the segment. The size tells this from a truncation that is not synced. */
  #endsAsRecorded(end: Offset): boolean {
    const { syncedEnd, activeWas } = this.#o
    const { baseOffset, sizeInBytes } = this.#segments.at(-1)!
    return end === syncedEnd && activeWas?.baseOffset === baseOffset && activeWas.sizeInBytes === sizeInBytes
  }

  /** Whether the log ends at the recovery point, so that everything in it is synced. This is true for most idle
   *  partitions. */
  #isWrittenDown(from: Offset, end: Offset): boolean {
    const { recoveryPoint, isSuspect } = this.#o
    if (isSuspect || !this.#hasEpochs || end !== recoveryPoint || from !== recoveryPoint) return false
    return this.#snapshots.offsets.includes(from) && !this.#hasShrunk()
  }

  /** The previous process may then have ended during a truncation, which a power failure could still undo. */
  #hasShrunk(): boolean {
    const { activeWas } = this.#o
    if (!activeWas) return false
    const { baseOffset, sizeInBytes } = this.#segments.at(-1)!
    return baseOffset === activeWas.baseOffset ? sizeInBytes < activeWas.sizeInBytes : baseOffset < activeWas.baseOffset
  }

  /** Ends the recovery without further work. The directory still needs a sync, because a file created shortly before
   *  the crash may lack a durable directory entry. */
  #leave(end: Offset): Offset {
    this.#wasWalked = false
    this.#isDirectoryDirty = true
    this.letGo()
    return end
  }

  /** The offset at which to start checking: the recovery point, or an earlier offset with a readable producer snapshot.
   *  If the index of a segment is missing, the check starts at that segment or earlier. */
  async #walkStart(): Promise<Offset> {
    const first = this.#segments[0]!.baseOffset
    const bound = Math.max(first, this.#o.recoveryPoint)
    const broken = this.#segments.find(segment => !this.#hasIndexes(segment))
    const known = this.#hasEpochs ? this.#snapshots.atOrBelow(Math.min(bound, broken?.baseOffset ?? bound)) : []
    for (const offset of known) {
      if (offset >= first && (await this.#producers.load(offset))) return offset
    }
    if (first > 0) await this.#producers.loadLater(first)
    return first
  }

  /** Whether a segment may begin at `base` although the previous segment's batches end at `end`. A gap is accepted
   *  below the recovery point, and where synced records were compacted. In a compacted log it is also accepted below the recorded synced end, because compaction
   *  leaves gaps; a compacted log written by Kafka has no recorded synced end, so gaps are accepted at any offset. So
   *  they are in a foreign log, as Kafka accepts them, unless records that moldau has synced are missing from a log
   *  that is not compacted. Any other gap means a torn tail, and so does a gap after a segment that recovery has to
   *  truncate (`truncations`). */
  #mayHaveHole(base: Offset, end: Offset, truncations: Map<Segment, number>): boolean {
    if (base < end || truncations.size > 0) return false
    const { recoveryPoint, syncedEnd = Number.POSITIVE_INFINITY, config } = this.#o
    if (this.#o.isForeign && (config.compacts || end >= (this.#o.syncedEnd ?? 0))) return true
    if (base <= Math.min(this.#o.cleanerPoint ?? 0, this.#o.syncedEnd ?? 0)) return true
    return base <= recoveryPoint || (config.compacts && base <= syncedEnd)
  }

  /** Throws if a segment other than the last one is empty, because moldau never rolls an empty segment. Kafka's cleaner
   *  does leave empty segments, but only where it has compacted. */
  #checkNoneEmptied(): void {
    const { config, recoveryPoint, cleanerPoint = 0 } = this.#o
    if (config.compacts) return
    for (const [index, { sizeInBytes, file }] of this.#segments.entries()) {
      const next = this.#segments[index + 1]
      if (sizeInBytes > 0 || !next || next.baseOffset > recoveryPoint || next.baseOffset <= cleanerPoint) continue
      throw new MoldauError(
        'ERR_LOG_CORRUPT',
        `${file.path} is empty, but everything below ${recoveryPoint} was fsynced`
      )
    }
  }

  #checkEnd(end: Offset): void {
    const bound = Math.max(this.#o.syncedEnd ?? 0, this.#o.recoveryPoint)
    if (end >= bound) return
    const { topic, partition } = this.#o.topicPartition
    throw new MoldauError(
      'ERR_LOG_CORRUPT',
      `${topic}-${partition}: valid batches end at offset ${end}, but everything below ${bound} was fsynced`
    )
  }

  /** Truncates the torn segments after their last valid batch and removes the segments after the log end. */
  async #cut(count: number, truncations: Map<Segment, number>): Promise<void> {
    const { files, openFiles } = this.#o
    for (const segment of this.#segments.splice(count)) {
      this.#truncatedBytes += segment.sizeInBytes
      this.#keep(await quarantineSegment(this.#o, segment))
    }
    for (const [segment, fileSize] of truncations) {
      this.#truncatedBytes += fileSize - segment.sizeInBytes
      this.#keep(await quarantineTail(this.#o, segment))
      files.ftruncate(openFiles.use(segment.file), segment.sizeInBytes)
    }
  }

  #keep(file: string | null): void {
    if (file !== null) this.#quarantined = [...this.#quarantined, path.basename(file)]
  }

  /** Syncs all checked files and the directory. Indexes, epochs and producers become durable with the next checkpoint.
   *  Until then the recovery point does not advance. */
  async #settle(walked: Segment[]): Promise<void> {
    const { files, directory, isSuspect } = this.#o
    for (const segment of walked) {
      if (isSuspect) await rewriteSegment(this.#o, segment)
    }
    try {
      await Promise.all([...walked.map(segment => syncSegment(this.#o, segment)), files.syncDirectory(directory)])
    } catch (error) {
      // Reported as a failed sync, so that the next startup does not trust the page cache, which may contain data that
      // is not on the disk (rule 5 in storage/README.md).
      const failure = isFailure(error) ? error : new MoldauError('ERR_STORAGE', 'sync failed', { cause: error })
      this.#o.onFailure({ error: failure, operation: 'sync', durableEndOffset: this.#o.recoveryPoint })
      throw failure
    }
    this.letGo()
  }
}
