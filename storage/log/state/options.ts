// Options for opening a log: its directory and settings, its state according to the checkpoint files, and the
// components that all logs share.
import type { MoldauError } from '../../../protocol/failure.ts'
import type { MemoryLimit } from '../../../protocol/memory-limit.ts'
import type { Offset, TopicPartition, Uuid } from '../../../protocol/types.ts'
import type { Files } from '../../files/files.ts'
import type { OpenFiles } from '../../files/open-files.ts'
import type { StorageClock } from '../../files/storage-clock.ts'
import type { Journal } from '../../journal/journal.ts'
import type { ProducerMemory } from '../producers/producer-memory.ts'
import type { LogConfig } from '../segments/config.ts'
import type { Segment } from '../segments/segment.ts'
import type { FailedOperation, FlushPolicy } from '../write/writer.ts'
import type { DamagedRange } from './damage.ts'
import type { TailCache } from './tail-cache.ts'

/** Components shared by all logs of a broker. */
export interface SharedStorage {
  readonly files: Files
  readonly openFiles: OpenFiles
  readonly tailCache: TailCache
  readonly producerMemory?: ProducerMemory | undefined
  /** Absent: the number of segments has no limit. */
  readonly segmentLimit?: MemoryLimit | undefined
  readonly clock: StorageClock
  readonly random: { below(limit: number): number }
  readonly policy: FlushPolicy
  /** Read at every use. Absent: reads are checked. */
  readonly settings?: { readonly checksReads?: boolean } | undefined
  /** Makes small appends durable for all logs of the directory together. Without it, each log syncs its segments. */
  readonly journal?: Journal | undefined
  /** `isLow` is true while free space is below the reserve. Records from clients are then refused. */
  readonly diskSpace: {
    readonly wasLow?: boolean
    readonly isLow: boolean
    readonly spareBytes?: number
    note?(bytes: number): void
    beginWrite?(bytes: number): void
    endWrite?(bytes: number): void
    hasRoom?(bytes: number): boolean
    takeRoom?(bytes: number): boolean
  }
}

/** Takes the bytes that a truncation removes. */
export interface QuarantineWriter {
  /** Copies the segment from `position` on, where the records from `offset` on begin. */
  copy(segment: Segment, position: number, offset: Offset): Promise<void>
  /** Takes the file of a segment that has left the log. */
  move(segment: Segment): Promise<void>
  finish(): Promise<void>
}

/** A failed write or sync that has taken the log offline. Each failure is reported once. */
export interface LogFailure {
  readonly error: MoldauError
  readonly operation: FailedOperation
  /** The offset up to which the log was synced when it failed. After a failed sync, data beyond this offset may be
   *  missing on disk even if it can still be read from the page cache (rule 5 in storage/README.md). */
  readonly durableEndOffset: Offset
}

/** Base offset and size of the active segment. If they have not changed since a clean shutdown, the segment need not be
 *  read. */
export interface ActiveSegment {
  readonly baseOffset: Offset
  readonly sizeInBytes: number
}

export interface LogOptions extends SharedStorage {
  readonly directory: string
  readonly topicPartition: TopicPartition
  readonly topicId: Uuid | null
  readonly config: LogConfig
  /** producer.id.expiration.ms */
  readonly producerIdExpirationMs: number
  /** Everything below this offset is durable: the log, its indexes, its epochs and a producer snapshot. 0 if
   *  unknown. */
  readonly recoveryPoint: Offset
  readonly logStartOffset: Offset
  /** The offset up to which the log was compacted, even if its cleanup.policy has changed since. */
  readonly cleanerPoint?: Offset
  /** True if the broker was shut down cleanly. The recovery point is then the log end offset. */
  readonly cleanShutdown: boolean
  /** Called by each checkpoint, to make durable what `make` has left unsynced. */
  readonly syncTopicId?: (files: Files, log: { readonly directory: string }, topicId: Uuid) => Promise<void>
  /** The offset up to which the log was synced, according to the checkpoint file; more may have been synced since. If
   *  the log ends below this offset, it has lost synced records and counts as corrupt. */
  readonly syncedEnd?: Offset | undefined
  /** The active segment as recorded in the checkpoint file. If the segment on disk differs from these values after a
   *  clean shutdown, another program has modified the log. */
  readonly activeWas?: ActiveSegment | undefined
  /** True if another program may have written the log last. Gaps between its segments are then no sign of a crash. */
  readonly isForeign?: boolean
  /** True if a sync of this log failed in the previous process. The page cache may contain data that is not on the
   *  disk, so recovery copies everything beyond the recovery point to new files. */
  readonly isSuspect?: boolean
  /** True: the log opens without a sync of the data that recovery has checked. That data does not count as synced until
   *  a flush or an append has synced it. False: recovery syncs the data before the log opens. */
  readonly syncsLater?: boolean
  /** True if syncs of this log run before those of other logs (metadata log). */
  readonly isUrgent?: boolean
  /** With the flush policy group-commit, a checkpoint also starts after this number of appended bytes (default 64 MiB),
   *  in addition to the periodic checkpoints. */
  readonly checkpointBytes?: number
  /** Set only for a log that is not on disk yet (an "unmade" log). Durably creates the log's directory and first file.
   *  Called before the first batch is written, so a log without appends uses no disk space. */
  readonly make?: () => Promise<void>
  readonly onFailure: (failure: LogFailure) => void
  /** Called once for each damaged range that is found. */
  readonly onDamage?: (range: DamagedRange) => void
  /** Called when a reader has met a gap between segments (gaps.ts). Returns false if nobody will decide about it, and the
   *  reader is to skip it. */
  readonly onGap?: (() => boolean) | undefined
  /** Called when a read has failed for another reason than a damaged range. The log stays online. */
  readonly onReadFailure?: (error: MoldauError) => void
  /** Called when the recovery point has advanced outside of a periodic checkpoint. The listener should soon write the
   *  new value to the checkpoint file. */
  readonly onRecoveryPoint?: (recoveryPoint: Offset) => void
  /** Durably writes the current log start offset to its checkpoint file. Without this, deleted records could reappear
   *  after a crash. */
  readonly recordLogStart?: () => Promise<void>
  /** Durably records which segment is the first, or during a truncation that this is unknown. Called before the files of
   *  an earlier first segment are deleted, so that the next start does not take them for lost. */
  readonly recordFirstSegment?: () => Promise<void>
  /** Durably records that the log is about to lose records that may be committed. */
  readonly recordLoss?: ((topicPartition: TopicPartition) => Promise<void>) | undefined
  /** Lowers the recovery point and the synced end in the checkpoint files to `to`. Must not resolve before the lower
   *  values are durable. */
  readonly beforeTruncation?: (to: Offset) => Promise<void>
  /** Called before a truncation whose records are to be kept. */
  readonly beginQuarantine?: (
    topicPartition: TopicPartition,
    from: Offset,
    upto: Offset,
    isUncommitted: boolean
  ) => QuarantineWriter
}
