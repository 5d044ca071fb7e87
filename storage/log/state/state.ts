// The state of one partition's log. The functions that append, read, truncate and so on take this state as their first
// parameter. Only code in storage/ uses the state. Other code calls the methods of Log.
import { NO_REMOTE_LOG, type RemoteLog } from '../../../protocol/cluster/remote-log.ts'
import type { Offset } from '../../../protocol/types.ts'
import type { ProducerFiles, ProducerSnapshots } from '../producers/producer-snapshots.ts'
import type { ProducerStates } from '../producers/producers.ts'
import type { LogConfig } from '../segments/config.ts'
import type { LeaderEpochs } from '../segments/epochs.ts'
import { partitionName } from '../segments/partition-name.ts'
import { Segments } from '../segments/segments.ts'
import { LogWriter, type WriterOptions } from '../write/writer.ts'
import { Damage } from './damage.ts'
import { Gaps } from './gaps.ts'
import type { LogOptions } from './options.ts'
import { ReadPlaces } from './read-places.ts'
import { RecentAppends } from './recent-appends.ts'
import type { Recovered } from './recovery.ts'
import { Removals } from './removals.ts'
import { LogTail } from './tail-cache.ts'

/** Progress of the checkpoints (storage/log/checkpoint.ts). */
export interface CheckpointState {
  running: Promise<Offset> | null
  /** The checkpoint after the running one. It covers what was appended since the running checkpoint began. */
  next: Promise<Offset> | null
  /** Bytes appended since the last checkpoint began. */
  bytes: number
  /** In a tiered log, the producer state at each roll since the last checkpoint began. */
  atRolls: Map<Offset, ProducerFiles> | null
}

/** Progress of the truncations (storage/log/truncation.ts). */
export interface TruncationState {
  /** Appends are not allowed while a truncation is running. */
  isRunning: boolean
  /** Number of completed truncations. While a truncation runs, the catalog caps the offsets that it writes to the
   *  checkpoint files at the truncation's target. The catalog lifts the cap when this number changes. */
  count: number
  /** Resolves when the last truncation has ended, successfully or not. */
  last: Promise<void>
  /** Resolves when compaction and retention have finished renaming segments. A truncation waits for this. */
  replacing: Promise<unknown>
}

/** The events that the writer reports. */
export type LogEvents = Pick<WriterOptions, 'onPublished' | 'onAccepted' | 'onFailed'>

export class LogState {
  /** Replaced when the log moves to another log directory. */
  options: LogOptions
  /** True if recovery had to check batches, because the log was not closed cleanly. */
  readonly wasWalked: boolean
  /** Number of bytes that recovery removed from the end of the log. */
  readonly truncatedBytes: number
  readonly quarantined: Recovered['quarantined']
  readonly rebuiltFiles: Recovered['rebuiltFiles']
  readonly gapsEnd: Recovered['gapsEnd']
  config: LogConfig
  /** The current directory. After the log was removed, it differs from the directory in the options. */
  directory: string
  logStartOffset: Offset
  /** The log start offset in the checkpoint file, while it is lower than the first segment and the records in between
   *  may be in the object store (storage/log/tiers.ts). Otherwise null. */
  recordedStart: Offset | null
  remote: RemoteLog = NO_REMOTE_LOG
  /** The offset that the next record gets. */
  logEndOffset: Offset
  /** Everything below this offset is durable: the log, its indexes, its epochs and a producer snapshot. So recovery
   *  starts here. */
  recoveryPoint: Offset
  keepsTombstones = false
  readonly segments: Segments
  readonly damage: Damage
  readonly gaps: Gaps
  readonly removals: Removals
  readonly epochs: LeaderEpochs
  readonly producers: ProducerStates
  readonly snapshots: ProducerSnapshots
  readonly tail: LogTail
  readonly writer: LogWriter
  readonly places = new ReadPlaces()
  readonly recentAppends = new RecentAppends()
  readonly checkpoint: CheckpointState = { running: null, next: null, bytes: 0, atRolls: null }
  readonly truncation: TruncationState = {
    isRunning: false,
    count: 0,
    last: Promise.resolve(),
    replacing: Promise.resolve()
  }

  constructor(o: LogOptions, recovered: Recovered, events: LogEvents) {
    this.options = o
    this.wasWalked = recovered.wasWalked
    this.truncatedBytes = recovered.truncatedBytes
    this.quarantined = recovered.quarantined
    this.rebuiltFiles = recovered.rebuiltFiles
    this.gapsEnd = recovered.gapsEnd
    this.config = o.config
    this.directory = o.directory
    this.logStartOffset = recovered.logStartOffset
    this.recordedStart = o.logStartOffset < recovered.logStartOffset ? o.logStartOffset : null
    this.logEndOffset = recovered.endOffset
    this.recoveryPoint = recovered.recoveryPoint
    this.segments = new Segments(recovered.segments, o.segmentLimit)
    this.damage = new Damage(this.segments)
    this.gaps = new Gaps(this.segments, o.isForeign ? recovered.endOffset : (o.cleanerPoint ?? 0))
    this.removals = new Removals(recovered.endOffset, o.cleanerPoint ?? 0)
    this.epochs = recovered.epochs
    this.producers = recovered.producers
    this.snapshots = recovered.snapshots
    this.tail = new LogTail(o.tailCache)
    this.writer = new LogWriter(
      {
        files: o.files,
        openFiles: o.openFiles,
        clock: o.clock,
        policy: o.policy,
        isUrgent: o.isUrgent ?? false,
        log: this,
        name: () => partitionName(o.topicPartition),
        ...events
      },
      recovered.endOffset,
      { make: o.make ?? null, recovered: recovered.unsynced }
    )
    if (recovered.isDirectoryDirty) this.writer.created()
  }

  get localStartOffset(): Offset {
    return Math.max(this.logStartOffset, this.segments.first.baseOffset)
  }

  /** With the flush policy group-commit, everything below this offset is synced. With the policy page-cache, the data
   *  is written but may not be synced. */
  get syncedEndOffset(): Offset {
    return this.writer.publishedEnd
  }

  /** Everything below this offset is written, and also synced if flush.messages requires this. A write with acks=1
   *  waits for this offset. */
  get writtenEndOffset(): Offset {
    return this.writer.acceptedEnd
  }

  /** Everything below this offset is synced, whatever the flush policy is. */
  get durableEndOffset(): Offset {
    return this.writer.durableEnd
  }

  /** Whether the batches that are read from the files are checked. */
  get checksReads(): boolean {
    return this.options.settings?.checksReads ?? true
  }

  get isOffline(): boolean {
    return this.writer.failure !== null
  }

  /** True while the log's directory does not exist: nothing was appended yet, or the first batches are waiting for the
   *  directory to be created. Also true while writes are paused for a move to another log directory. */
  get isUnmade(): boolean {
    return this.writer.isUnmade
  }
}
