// One segment of a log: a file of record batches starting at a base offset, its indexes, and its timestamps
// (LogSegment.java). An append updates only this object. Soon afterwards the log's writer writes the bytes to the file.
// Until then, `sizeInBytes` is larger than `writtenBytes`.
import assert from 'node:assert/strict'
import { BATCH_HEADER_BYTES, maxTimestamp } from '../../../protocol/records/batch.ts'
import type { Offset, TimestampMs } from '../../../protocol/types.ts'
import { allSynced, type Files } from '../../files/files.ts'
import { CLOSED, type OpenFile } from '../../files/open-files.ts'
import { AbortedIndex, type AbortedTransaction } from './aborted-index.ts'
import type { LogConfig } from './config.ts'
import { type FileStage, filePath } from './file-names.ts'
import type { IndexFile } from './index-file.ts'
import { OFFSET_ENTRY_BYTES, OffsetIndex } from './offset-index.ts'
import { TIME_ENTRY_BYTES, type TimeEntry, TimeIndex } from './time-index.ts'

const UNKNOWN = -1
/** Placeholder for the last entry of a time index that is damaged. No batch has this offset, so verification of the
 *  entry always fails, and the segment's largest timestamp is not trusted. */
const LOST: TimeEntry = { timestamp: UNKNOWN, offset: -1 }
/** Positions in the offset index are int32. */
const SEGMENT_BYTES_MAX = 2 ** 31 - 1

/** What `shouldRoll` needs to know about the next batch. */
export interface NextBatch {
  readonly size: number
  readonly last: Offset
  readonly maxTimestamp: TimestampMs
  readonly nowMs: TimestampMs
}

export class Segment {
  readonly baseOffset: Offset
  readonly file: OpenFile
  readonly offsetIndex: OffsetIndex
  readonly timeIndex: TimeIndex
  /** Null if the segment has no file of aborted transactions. */
  abortedIndex: AbortedIndex | null = null
  readonly #files: Files
  /** When the segment was created; for a segment found at startup, the modification time of its file. If the records
   *  have no timestamps, segment.ms counts from this time. */
  readonly createdMs: TimestampMs
  /** Time of the last append. Records without timestamps count as written at this time. */
  writtenMs: TimestampMs
  /** A random time that is subtracted from segment.ms, so that partitions with the same age do not all start a new
   *  segment at once. */
  readonly rollJitterMs: number
  sizeInBytes: number
  writtenBytes: number
  /** In a log that uses the journal: where the bytes begin that no sync has covered, or -1 if there are none. */
  unsyncedFrom = -1
  /** Largest timestamp of the first batch, from which segment.ms counts. Null until it is read from the file. */
  #rollTimestamp: TimestampMs | null
  /** True until the largest timestamp is verified for retention by age (../cleaner/trusted-timestamp.ts). */
  isAgeDoubtful = false
  #maxTimestamp: TimestampMs | null
  #maxTimestampOffset: Offset
  #unverifiedNewest: TimeEntry | null = null
  #bytesSinceIndexEntry = 0

  constructor(
    files: Files,
    directory: string,
    baseOffset: Offset,
    o: { sizeInBytes: number; createdMs: TimestampMs; rollJitterMs: number }
  ) {
    this.#files = files
    this.baseOffset = baseOffset
    this.offsetIndex = new OffsetIndex(files, filePath(directory, baseOffset, 'index'), baseOffset)
    this.timeIndex = new TimeIndex(files, filePath(directory, baseOffset, 'timeindex'), baseOffset)
    this.file = {
      path: filePath(directory, baseOffset, 'log'),
      fd: CLOSED,
      pins: 0,
      usedIn: 0,
      wasEvicted: false,
      older: null,
      newer: null,
      onIdle: () => this.unloadIndexes()
    }
    this.sizeInBytes = o.sizeInBytes
    this.writtenBytes = o.sizeInBytes
    this.createdMs = o.createdMs
    this.writtenMs = o.createdMs
    this.rollJitterMs = o.rollJitterMs
    this.#rollTimestamp = o.sizeInBytes === 0 ? UNKNOWN : null
    this.#maxTimestamp = o.sizeInBytes === 0 ? UNKNOWN : null
    this.#maxTimestampOffset = baseOffset
  }

  /** Largest timestamp of all records, -1 if there is none. Loads the time index if necessary. */
  get maxTimestamp(): TimestampMs {
    if (this.#maxTimestamp === null) this.#loadMaxTimestamp()
    return this.#maxTimestamp as TimestampMs
  }

  /** Last offset of the first batch with the largest timestamp. */
  get maxTimestampOffset(): Offset {
    if (this.#maxTimestamp === null) this.#loadMaxTimestamp()
    return this.#maxTimestampOffset
  }

  #loadMaxTimestamp(): void {
    const last = this.timeIndex.last()
    const isVerified = this.timeIndex.isVerified(this.timeIndex.count - 1)
    this.#unverifiedNewest = this.timeIndex.isBroken ? LOST : isVerified ? null : last
    this.#maxTimestamp = last.timestamp
    this.#maxTimestampOffset = last.offset
  }

  /** The time index entry with the largest timestamp, if it still has to be verified against the log file
   *  (trusted-time-entry.ts). Otherwise null. */
  get unverifiedNewest(): TimeEntry | null {
    if (this.#maxTimestamp === null) this.#loadMaxTimestamp()
    return this.#unverifiedNewest
  }

  newestVerified(entry: TimeEntry): void {
    if (this.#unverifiedNewest === entry) this.#unverifiedNewest = null
  }

  /** Sets the largest timestamp. Called after it was found by reading the records. */
  correctTimestamp({ timestamp, offset }: { timestamp: TimestampMs; offset: Offset }): void {
    this.#maxTimestamp = timestamp
    this.#maxTimestampOffset = offset
    this.#unverifiedNewest = null
  }

  /** The timestamp that retention compares with the current time (LogSegment.largestTimestamp). */
  get largestTimestamp(): TimestampMs {
    return this.maxTimestamp >= 0 ? this.maxTimestamp : this.writtenMs
  }

  /** Updates the size and the timestamps for one appended batch. Adds an index entry after every
   *  index.interval.bytes. */
  note(last: Offset, timestamp: TimestampMs, size: number, indexIntervalBytes: number): void {
    if (this.sizeInBytes === 0) this.#rollTimestamp = timestamp
    if (timestamp > this.maxTimestamp) {
      this.#maxTimestamp = timestamp
      this.#maxTimestampOffset = last
    }
    if (this.#bytesSinceIndexEntry > indexIntervalBytes) {
      this.offsetIndex.append(last, this.sizeInBytes)
      this.timeIndex.append(this.maxTimestamp, this.#maxTimestampOffset)
      this.#bytesSinceIndexEntry = 0
    }
    this.#bytesSinceIndexEntry += size
    this.sizeInBytes += size
  }

  noteAborted(aborted: AbortedTransaction): void {
    if (this.abortedIndex === null) this.attachAbortedIndex().reset()
    this.abortedIndex?.append(aborted)
  }

  /** Creates this segment's index of aborted transactions, with the same directory and stage suffix as the log file. */
  attachAbortedIndex(): AbortedIndex {
    const path = this.file.path.replace(/\.log(?=(\.\w+)?$)/, '.txnindex')
    this.abortedIndex = new AbortedIndex(this.#files, path, this.baseOffset)
    return this.abortedIndex
  }

  /** Whether the next batch belongs in a new segment (LogSegment.shouldRoll). */
  shouldRoll(o: NextBatch, config: LogConfig): boolean {
    if (this.sizeInBytes > Math.min(config.segmentBytes, SEGMENT_BYTES_MAX) - o.size) return true
    if (!this.offsetIndex.canHold(o.last)) return true
    if (this.sizeInBytes === 0) return false
    // The active segment is never compacted, so it must be rolled within max.compaction.lag.ms (KIP-354).
    const segmentMs = config.compacts ? Math.min(config.segmentMs, config.maxCompactionLagMs) : config.segmentMs
    if (this.#waitedMs(o.maxTimestamp, o.nowMs) > segmentMs - this.rollJitterMs) return true
    if (!this.offsetIndex.isLoaded || this.abortedIndex?.isLoaded === false) this.loadIndexes()
    return (
      this.offsetIndex.count >= Math.floor(config.segmentIndexBytes / OFFSET_ENTRY_BYTES) ||
      this.timeIndex.count >= Math.floor(config.segmentIndexBytes / TIME_ENTRY_BYTES) - 1
    )
  }

  /** The age of the segment for segment.ms: the difference between the timestamps of its first and its newest records.
   *  The wall clock is not used. So if old records are copied to another topic, the copy gets the same segment
   *  boundaries. If the records have no timestamps, the age is the time since the segment was created. */
  #waitedMs(newest: TimestampMs, nowMs: TimestampMs): number {
    return this.firstTimestamp >= 0 ? newest - this.firstTimestamp : nowMs - this.createdMs
  }

  /** Largest timestamp of the first batch; -1 if that batch has no timestamp or the segment is empty. */
  get firstTimestamp(): TimestampMs {
    this.#rollTimestamp ??= this.#readFirstTimestamp()
    return this.#rollTimestamp
  }

  #readFirstTimestamp(): TimestampMs {
    const fd = this.#files.open(this.file.path, 'read')
    try {
      const header = Buffer.alloc(BATCH_HEADER_BYTES)
      return this.#files.readSync(fd, header, 0) === BATCH_HEADER_BYTES ? maxTimestamp(header, 0) : UNKNOWN
    } finally {
      this.#files.close(fd, true)
    }
  }

  /** Called when the segment gets no more batches. Adds the largest timestamp as the last entry of the time index. */
  seal(): void {
    // If the largest timestamp was never loaded, it is already the last entry of the index.
    if (this.#maxTimestamp === null || this.#maxTimestamp < 0) return
    this.timeIndex.append(this.#maxTimestamp, this.#maxTimestampOffset)
  }

  loadIndexes(): void {
    if (!this.offsetIndex.isLoaded) this.offsetIndex.load()
    if (!this.timeIndex.isLoaded) this.timeIndex.load()
    if (this.abortedIndex?.isLoaded === false) this.abortedIndex.load()
  }

  /** Empties the offset index and the time index, for a new file or before the segment's batches are read again. */
  resetIndexes(): void {
    this.offsetIndex.reset()
    this.timeIndex.reset()
    this.#forget()
  }

  /** Truncates the segment to its first `size` bytes, which must contain only batches below `offset`. The segment's
   *  largest timestamp is then taken from the last remaining entry of the time index. */
  truncate(offset: Offset, size: number): void {
    assert(size <= this.sizeInBytes)
    this.loadIndexes()
    this.offsetIndex.truncateTo(offset)
    this.timeIndex.truncateTo(offset)
    this.sizeInBytes = size
    this.writtenBytes = size
    this.#forget()
  }

  /** Resets the segment to zero bytes, with empty indexes. */
  restart(): void {
    this.sizeInBytes = 0
    this.writtenBytes = 0
    this.resetIndexes()
  }

  #forget(): void {
    this.#bytesSinceIndexEntry = 0
    this.#maxTimestamp = null
    if (this.sizeInBytes === 0) this.#rollTimestamp = UNKNOWN
  }

  /** Updates the largest timestamp for a batch that is already counted in `sizeInBytes`. */
  noteTimestamp(last: Offset, timestamp: TimestampMs): void {
    if (timestamp <= this.maxTimestamp) return
    this.#maxTimestamp = timestamp
    this.#maxTimestampOffset = last
  }

  get indexes(): IndexFile[] {
    const { offsetIndex, timeIndex, abortedIndex } = this
    return abortedIndex ? [offsetIndex, timeIndex, abortedIndex] : [offsetIndex, timeIndex]
  }

  /** False if a checkpoint has to write or sync an index. */
  get areIndexesDurable(): boolean {
    const { offsetIndex, timeIndex, abortedIndex } = this
    if (abortedIndex?.isDurable === false) return false
    return offsetIndex.isDurable && timeIndex.isDurable
  }

  writeIndexes(): void {
    this.offsetIndex.write()
    this.timeIndex.write()
    this.abortedIndex?.write()
  }

  async syncIndexes(urgent: boolean): Promise<void> {
    await allSynced([this.offsetIndex.sync(urgent), this.timeIndex.sync(urgent)])
    if (this.abortedIndex) await this.abortedIndex.sync(urgent)
  }

  unloadIndexes(): void {
    this.offsetIndex.unload()
    this.timeIndex.unload()
    this.abortedIndex?.unload()
  }

  /** Called when the directory or the files were renamed. Open descriptors remain valid. */
  moveTo(directory: string, stage: FileStage | null = null): void {
    this.file.path = filePath(directory, this.baseOffset, 'log', stage)
    this.offsetIndex.path = filePath(directory, this.baseOffset, 'index', stage)
    this.timeIndex.path = filePath(directory, this.baseOffset, 'timeindex', stage)
    if (this.abortedIndex) this.abortedIndex.path = filePath(directory, this.baseOffset, 'txnindex', stage)
  }
}
