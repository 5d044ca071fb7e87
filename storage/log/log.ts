// The log of one partition, as the rest of the broker uses it. Appended batches get their offsets immediately. Soon
// afterwards they are written together, and one sync covers them all (group commit). Reads get their data from the tail
// cache or the segment files. Invariants: (1) A Log object never assigns the same offset to two different batches,
// because a failed write or sync takes the log offline permanently. (2) An end offset is reported as synced only when
// all data below it is synced. (3) Readers get only whole batches.
import type { RemoteLog } from '../../protocol/cluster/remote-log.ts'
import { isFailedAssertion, type MoldauError } from '../../protocol/failure.ts'
import type { Holds } from '../../protocol/memory-pool.ts'
import type { TimeRange } from '../../protocol/records/time-bounds.ts'
import type { LeaderEpoch, Offset, TimestampMs, TopicPartition } from '../../protocol/types.ts'
import { type AppendOptions, type AppendResult, appendAsFollower, appendAsLeader } from './append.ts'
import { checkpoint } from './checkpoint.ts'
import { close } from './close.ts'
import {
  adoptDeletedTime,
  type DeletedTime,
  deletedTimeOf,
  deletedTimestamps,
  mayHaveDeleted,
  newestBelow
} from './deleted-times.ts'
import type { ProducerStates } from './producers/producers.ts'
import { AbortFinder, abortedBetween, abortedIn, type Fetched, lastStableOffset } from './read/committed-read.ts'
import { bytesBetween, isSegmentBehind, maxTimestampOffset, offsetForTimestamp, read } from './read/reader.ts'
import { isLargeRead, readBatchSpan, readSpan, type SpanOptions, type SpanRead } from './read/span-read.ts'
import { offsetsOutside, type SkippedRange } from './read/time-ranges.ts'
import type { TimestampOffset } from './read/times.ts'
import { advanceLogStartOffset, deleteOldSegments, oldestSegment } from './retention.ts'
import type { AbortedTransaction } from './segments/aborted-index.ts'
import type { LogConfig } from './segments/config.ts'
import type { EpochEntry, LeaderEpochs } from './segments/epochs.ts'
import { partitionName } from './segments/partition-name.ts'
import type { ClosedLog } from './state/closed-log.ts'
import { readForConsumer } from './state/consumer-read.ts'
import type { DamagedRange } from './state/damage.ts'
import type { LogFailure, LogOptions } from './state/options.ts'
import type { ReadOptions, ReadResult } from './state/read-result.ts'
import { type FilesCheck, nothingYet, type Recovered, recover } from './state/recovery.ts'
import type { Removals } from './state/removals.ts'
import { LogState } from './state/state.ts'
import { adoptEpochs, continues, firstStoredOffset, lacksEpochs, noteRemote, type RemoteEnd } from './tiers.ts'
import { Truncation } from './truncation.ts'
import { writeChecksums } from './write-checksums.ts'

export type { AppendResult } from './append.ts'
export { type DeletedTime, newestAcceptedAt } from './deleted-times.ts'
export { hasSequences, type ProducerBatch, type ProducerState } from './producers/producers.ts'
export { AbortFinder, inOrderOfRecords } from './read/committed-read.ts'
export type { SpanRead } from './read/span-read.ts'
export type { SkippedRange } from './read/time-ranges.ts'
export type { TimestampOffset } from './read/times.ts'
export type { AbortedTransaction } from './segments/aborted-index.ts'
export { type DamagedRange, damageOf } from './state/damage.ts'
export type { LogFailure, LogOptions, SharedStorage } from './state/options.ts'
export type { ReadOptions, ReadResult } from './state/read-result.ts'
export type { RemoteEnd } from './tiers.ts'

/** The part of the producer state that code outside of storage/ may use. Only appends change the state. */
type Producers = Pick<
  ProducerStates,
  'size' | 'check' | 'get' | 'all' | 'unpacked' | 'checkMarker' | 'firstUndecidedOffset'
>

type OffsetListener = (endOffset: Offset) => void

export class Log {
  /** Private to storage/, whose functions take this state as their first parameter. Other code uses the methods of this
   *  class, and so does not depend on where the records are stored. test/tidy.test.ts has the rule. */
  readonly state: LogState
  /** The name of the partition. Cached, because building and hashing the string for each append would be slow. */
  readonly name: string
  /** False while this broker does not lead the partition. Records then do not expire by age. */
  isLed = true
  /** Called when retention has removed segments, which may have moved the log start offset. */
  onRetention: (() => void) | null = null
  /** Can delay retention: see `deletableEnd`. */
  retentionGuard: ((end: Offset, retry: () => void) => Offset) | null = null
  readonly #truncation: Truncation
  #syncedListeners: OffsetListener[] = []
  readonly #writtenListeners: OffsetListener[] = []

  /** Opens an existing log. If the log ends below the synced end offset recorded in the checkpoint file, throws
   *  ERR_LOG_CORRUPT and leaves its files unchanged. */
  static async open(o: LogOptions, checkFiles?: FilesCheck, closed?: ClosedLog): Promise<Log> {
    const recovered = await recover(o, checkFiles, closed)
    const log = new Log(o, recovered)
    log.state.checkpoint.bytes = closed?.appendedBytes ?? 0
    if (recovered.needsCheckpoint) await checkpoint(log.state)
    else if (recovered.lacksChecksums) writeChecksums(log.state)
    return log
  }

  /** Creates a log without disk access. Its directory is created before its first batch (LogOptions.make). */
  static openUnmade(o: LogOptions & Required<Pick<LogOptions, 'make'>>): Log {
    return new Log(o, nothingYet(o))
  }

  private constructor(o: LogOptions, recovered: Recovered) {
    this.name = partitionName(o.topicPartition)
    this.state = new LogState(o, recovered, {
      onPublished: end => tellAll(this.#syncedListeners, end),
      onAccepted: end => tellAll(this.#writtenListeners, end),
      onFailed: (error, operation) => this.#failed(error, operation)
    })
    this.#truncation = new Truncation(this.state)
  }

  get topicPartition(): TopicPartition {
    return this.state.options.topicPartition
  }

  get config(): LogConfig {
    return this.state.config
  }

  /** New settings apply to the next append, roll or retention check. */
  set config(config: LogConfig) {
    if (this.state.config.compacts) this.state.gaps.expectedUpto = this.logEndOffset
    this.state.config = config
  }

  /** While true, compaction removes no tombstone and no marker. A replica that missed one would have to copy the whole
   *  log again. */
  set keepsTombstones(keeps: boolean) {
    this.state.keepsTombstones = keeps
  }

  get removals(): Removals {
    return this.state.removals
  }

  get epochs(): LeaderEpochs {
    return this.state.epochs
  }

  get producers(): Producers {
    return this.state.producers
  }

  /** The current directory. It changes when the log is moved or removed. */
  get directory(): string {
    return this.state.directory
  }

  get sizeInBytes(): number {
    return this.state.segments.sizeInBytes
  }

  get logStartOffset(): Offset {
    return this.state.logStartOffset
  }

  /** The first offset that can be read from this disk. Only in a tiered log can it be above the log start offset. */
  get localStartOffset(): Offset {
    return this.state.localStartOffset
  }

  /** The part of the log that is in the object store, according to the metadata. */
  get remote(): RemoteLog {
    return this.state.remote
  }

  /** Until `confirmLogStart`, this can move the log start offset in both directions. */
  set remote(remote: RemoteLog) {
    noteRemote(this.state, remote)
  }

  /** Called when `remote` is at least as new as all that an earlier process knew. */
  confirmLogStart(): void {
    this.state.recordedStart = null
  }

  /** The offset from which the two tiers together have all records. The leader raises the log start offset to it. */
  get firstStoredOffset(): Offset {
    return firstStoredOffset(this.state)
  }

  /** Whether the log reaches the end of the remote log, and has the same records as far as its epochs tell. */
  continues(remote: RemoteLog): boolean {
    return continues(this.state, remote)
  }

  /** Whether the epochs of some records that are only in the store are unknown. */
  get lacksEpochs(): boolean {
    return lacksEpochs(this.state)
  }

  /** Takes the epochs below `upto` from the index of a remote segment. Returns false if the log is being truncated. */
  adoptEpochs(epochs: readonly EpochEntry[], upto: Offset): boolean {
    return adoptEpochs(this.state, epochs, upto)
  }

  /** The offset that the next record gets. */
  get logEndOffset(): Offset {
    return this.state.logEndOffset
  }

  /** With the flush policy group-commit, everything below this offset is synced. With the policy page-cache, the data
   *  is written but may not be synced. */
  get syncedEndOffset(): Offset {
    return this.state.syncedEndOffset
  }

  /** Everything below this offset is written, and also synced if flush.messages requires this. A write with acks=1
   *  waits for this offset. */
  get writtenEndOffset(): Offset {
    return this.state.writtenEndOffset
  }

  /** Everything below this offset is synced, whatever the flush policy is. */
  get durableEndOffset(): Offset {
    return this.state.durableEndOffset
  }

  /** After a crash, recovery checks the batches from this offset on. */
  get recoveryPoint(): Offset {
    return this.state.recoveryPoint
  }

  /** After a restart, the modification time of the last segment's file. */
  get lastAppendMs(): TimestampMs {
    return this.state.segments.active.writtenMs
  }

  get isOffline(): boolean {
    return this.state.isOffline
  }

  /** The ranges that are known to be damaged, in the order of their offsets. */
  get damagedRanges(): readonly DamagedRange[] {
    return this.state.damage.ranges
  }

  /** For damage that only a new copy of the whole log can mend. */
  reportUnreadable(error: MoldauError): void {
    this.state.options.onReadFailure?.(error)
  }

  /** The gaps between segments that stop readers, because records may be lost there. */
  get gaps(): readonly DamagedRange[] {
    return this.state.gaps.ranges
  }

  /** True while the free space of the log's directory is below the reserve. */
  get isDiskSpaceLow(): boolean {
    return this.state.options.diskSpace.isLow
  }

  /** See `DiskSpace.hasRoom`. */
  hasDiskRoom(bytes: number): boolean {
    return this.state.options.diskSpace.hasRoom?.(bytes) ?? true
  }

  /** See `DiskSpace.spareBytes`. */
  get spareDiskBytes(): number {
    return this.state.options.diskSpace.spareBytes ?? Number.POSITIVE_INFINITY
  }

  /** Counts bytes that a follower is about to append against the free space of the log's directory. */
  noteDiskUse(bytes: number): void {
    this.state.options.diskSpace.note?.(bytes)
  }

  /** Calls the listener after each group commit, or after each write with the flush policy page-cache. Returns a
   *  function that removes the listener. */
  onSynced(listener: OffsetListener): () => void {
    this.#syncedListeners.push(listener)
    return () => {
      this.#syncedListeners = this.#syncedListeners.filter(other => other !== listener)
    }
  }

  onWritten(listener: OffsetListener): void {
    this.#writtenListeners.push(listener)
  }

  #failed(error: MoldauError, operation: LogFailure['operation']): void {
    const { options, tail, durableEndOffset } = this.state
    tail.clear()
    options.onFailure({ error, operation, durableEndOffset })
  }

  appendAsLeader(records: Buffer, o: AppendOptions): AppendResult {
    try {
      return appendAsLeader(this.state, records, o)
    } catch (error) {
      this.#appendFailed(error)
      throw error
    }
  }

  appendAsFollower(records: Buffer, leaderEpoch: LeaderEpoch, isChecked = false): void {
    try {
      appendAsFollower(this.state, records, leaderEpoch, isChecked)
    } catch (error) {
      this.#appendFailed(error)
      throw error
    }
  }

  /** A failed assertion may leave a batch half appended, so it counts as a failed write. */
  #appendFailed(error: unknown): void {
    if (isFailedAssertion(error)) this.state.writer.fail(error, 'write')
  }

  /** Returns whole batches, beginning with the batch that contains `from`. Throws ERR_LOG_OFFLINE, or
   *  ERR_OUT_OF_RANGE, also below the local start offset, or ERR_LOG_CORRUPT if that batch is damaged (`damageOf`). */
  read(from: Offset, o: ReadOptions): ReadResult | Promise<ReadResult> {
    return read(this.state, from, o)
  }

  /** Like `read`, but skips the leading batches in which compaction has left no record at or after `from`. */
  readForConsumer(from: Offset, o: ReadOptions): ReadResult | Promise<ReadResult> {
    return readForConsumer(this, from, o)
  }

  /** A quick estimate of whether `readSpan` is worth trying. */
  isLargeRead(from: Offset, upto: Offset, maxBytes: number): boolean {
    return isLargeRead(this.state, from, upto, maxBytes)
  }

  /** Returns whole batches as a range of a file, or null if the caller must use `read`. */
  readSpan(from: Offset, o: SpanOptions): SpanRead | null {
    return readSpan(this.state, from, o)
  }

  /** Returns the batch that contains `from` as a range of a file, for a response that has no memory for the batch. */
  readBatchSpan(
    from: Offset,
    o: { readonly holds: Holds; readonly isDirect: boolean }
  ): (SpanRead & { readonly header: Buffer }) | null {
    return readBatchSpan(this.state, from, o)
  }

  /** Whether `from` is in an older segment than `upto`. */
  isSegmentBehind(from: Offset, upto: Offset): boolean {
    return isSegmentBehind(this.state, from, upto)
  }

  /** Estimates the number of bytes between two offsets of the same segment. Counting stops at `enough`. */
  bytesBetween(from: Offset, upto: Offset, enough: number): number {
    return bytesBetween(this.state, from, upto, enough)
  }

  /** Finds the first record below `upto` whose timestamp is at least `timestamp`. */
  offsetForTimestamp(timestamp: TimestampMs, upto: Offset): Promise<TimestampOffset | null> {
    return offsetForTimestamp(this.state, timestamp, upto)
  }

  /** Finds the first record with the largest timestamp. Returns null if that record is not below `upto`. */
  maxTimestampOffset(upto: Offset): Promise<TimestampOffset | null> {
    return maxTimestampOffset(this.state, upto)
  }

  /** Ascending local ranges without a data record in `range`. Reads segments until `isOver` returns true. */
  offsetsOutside(range: TimeRange, isOver: () => boolean): Promise<SkippedRange[]> {
    return offsetsOutside(this.state, range, isOver)
  }

  /** False only if no record below the log start offset had a timestamp of at least `since`. */
  mayHaveDeleted(since: TimestampMs): Promise<boolean> {
    return mayHaveDeleted(this.state, since)
  }

  deletedTimestamps(since: TimestampMs): Promise<TimestampMs[]> {
    return deletedTimestamps(this.state, since)
  }

  /** A timestamp that no record below `offset` has exceeded, including the deleted ones. */
  deletedTime(): DeletedTime | null {
    return deletedTimeOf(this.state)
  }

  adoptDeletedTime(ofLeader: DeletedTime): void {
    adoptDeletedTime(this.state, ofLeader)
  }

  newestBelow(offset: Offset): TimestampMs {
    return newestBelow(this.state, offset)
  }

  lastStableOffset(highWatermark: Offset): Offset {
    return lastStableOffset(this.state, highWatermark)
  }

  /** Frees the state of the transactions whose markers are below the high watermark. */
  forgetEndedTransactions(highWatermark: Offset): void {
    this.state.producers.stableOffset(highWatermark)
  }

  /** The aborted transactions for the response to a fetch at `from`. */
  abortedIn(from: Offset, fetched: Readonly<Fetched>): AbortedTransaction[] {
    return abortedIn(this.state, from, fetched)
  }

  /** Returns a finder for the aborted batches from `from` to `upto`. Throws ERR_LOG_CORRUPT if an index is damaged. */
  abortFinder(from: Offset, upto: Offset): AbortFinder {
    return new AbortFinder(abortedBetween(this.state, from, upto))
  }

  /** Hides the records below `to` from readers. The new log start offset survives a crash after `recordLogStart`. */
  advanceLogStartOffset(to: Offset): void {
    advanceLogStartOffset(this.state, to)
  }

  /** Durably writes the log start offset to its checkpoint file. Returns undefined if the log has no such file. */
  recordLogStart(): Promise<void> | undefined {
    return this.state.options.recordLogStart?.()
  }

  /** Removes the oldest segments by log start offset, size and age, and returns how many were removed. */
  deleteOldSegments(highWatermark: Offset, nowMs: TimestampMs, expiryMs = nowMs): number {
    const retry = () => this.deleteOldSegments(highWatermark, nowMs, expiryMs)
    const count = deleteOldSegments(this.state, highWatermark, nowMs, expiryMs, end => this.deletableEnd(end, retry))
    if (count > 0) this.onRetention?.()
    return count
  }

  /** How far retention may move the log start offset towards `end`. `retry` may be called when more is allowed. Nothing
   *  is held back on a disk that is short of space. */
  deletableEnd(end: Offset, retry: () => void): Offset {
    if (this.retentionGuard === null || end <= this.logStartOffset || this.state.options.diskSpace.wasLow) return end
    return this.retentionGuard(end, retry)
  }

  /** The segment that retention deletes next; null if the log has no records. */
  oldestSegment(): { bytes: number; largestTimestamp: TimestampMs } | null {
    return oldestSegment(this.state)
  }

  /** Truncates the log to at most `offset`, removing whole batches, and rebuilds the producer state. The truncation is
   *  durable when the promise resolves. Until then, nothing may be appended. Returns the new log end offset. With
   *  `quarantines`, the removed batches are kept outside of the log (storage/catalog/truncated-records.ts). */
  truncateTo(offset: Offset, quarantines = false, isUncommitted = false): Promise<Offset> {
    return this.#truncation.truncateTo(offset, quarantines, isUncommitted)
  }

  /** Deletes all records. The log then begins and ends at `offset`. */
  truncateFullyAndStartAt(offset: Offset): Promise<Offset> {
    return this.#truncation.truncateFullyAndStartAt(offset)
  }

  /** Deletes all records. The log then ends where the remote log ends, and has its epochs and producers. */
  beginAt(end: RemoteEnd): Promise<Offset> {
    return this.#truncation.beginAt(end)
  }

  /** Resolves with the durable end offset when everything appended so far is synced. */
  flush(): Promise<Offset> {
    return this.state.writer.flush()
  }

  /** Syncs the data that recovery has checked, unless it is synced already. Never rejects. */
  syncRecovered(): Promise<void> {
    return this.state.writer.syncRecovered()
  }

  /** Waits for a running truncation, makes everything durable and closes all files. Returns the recovery point. */
  close(): Promise<Offset> {
    return close(this.state)
  }
}

function tellAll(listeners: readonly OffsetListener[], end: Offset): void {
  for (const listener of listeners) listener(end)
}
