// Options of the catalog: the log directory and its identity, settings, and callbacks for events.

import type { MoldauError } from '../../protocol/failure.ts'
import type { MemoryLimit } from '../../protocol/memory-limit.ts'
import type { BrokerId, Uuid } from '../../protocol/types.ts'
import type { CleanerEvent, CleanerOptions, CleanerSettings } from '../cleaner/cleaner.ts'
import { shareDescriptors } from '../files/descriptors.ts'
import type { Files } from '../files/files.ts'
import { OpenFiles } from '../files/open-files.ts'
import type { StorageClock } from '../files/storage-clock.ts'
import { type ProducerLimits, ProducerMemory } from '../log/producers/producer-memory.ts'
import { TailCache } from '../log/state/tail-cache.ts'
import type { FlushPolicy } from '../log/write/writer.ts'
import type { OpenKeyStore } from './directory/snapshot-cache.ts'

/** The catalog reads each setting again at every use. Pass getters for settings that may change while the broker
 *  runs. */
export interface CatalogSettings {
  /** producer.id.expiration.ms */
  readonly producerIdExpirationMs: number
  /** producer.id.expiration.check.interval.ms */
  readonly producerIdExpirationCheckIntervalMs: number
  /** log.retention.check.interval.ms */
  readonly retentionCheckIntervalMs: number
  /** log.initial.task.delay.ms */
  readonly initialTaskDelayMs: number
  /** log.flush.offset.checkpoint.interval.ms */
  readonly flushOffsetCheckpointIntervalMs: number
  /** log.flush.start.offset.checkpoint.interval.ms */
  readonly flushStartOffsetCheckpointIntervalMs: number
  /** replica.high.watermark.checkpoint.interval.ms */
  readonly highWatermarkCheckpointIntervalMs: number
  /** log.segment.delete.delay.ms */
  readonly fileDeleteDelayMs: number
  /** moldau.disk.reserve.bytes; -1: the default. */
  readonly diskReserveBytes: number
  /** moldau.log.check.reads; absent: true. */
  readonly checksReads?: boolean
  readonly cleaner: CleanerSettings
}

export type CatalogEvent =
  | CleanerEvent
  | 'unclean-start'
  | 'journal-restored'
  | 'journal-entries-skipped'
  | 'journal-set-aside'
  | 'superseded-logs-set-aside'
  | 'journal-lost'
  | 'torn-tail-cut'
  | 'records-set-aside'
  | 'log-files-rebuilt'
  | 'cut-records-kept'
  | 'cut-records-not-kept'
  | 'cut-records-deleted'
  | 'log-name-taken'
  | 'checkpoint-postponed'
  | 'log-corrupt'
  | 'log-read-failed'
  | 'log-damaged'
  | 'log-deleted'
  | 'log-delete-failed'
  | 'log-set-aside'
  | 'log-suspect'
  | 'checkpoint-damaged'
  | 'snapshot-cache-failed'
  | 'disk-filling'
  | 'disk-low'
  | 'disk-recovered'
  | 'log-directory-offline'
  | 'too-many-open-files'

export interface CatalogOptions extends Pick<CleanerOptions, 'withCodec'> {
  readonly files: Files
  readonly directory: string
  readonly nodeId: BrokerId
  /** moldau.cluster.id; null: use the id in the directory, or generate one. */
  readonly clusterId: string | null
  /** True if the cluster has several nodes. In that case a new directory has no cluster id until `adoptClusterId` is
   *  called. */
  readonly isOneOfSeveral?: boolean
  /** Whether the quorum would notice that the metadata log was removed, and fetch it before this node votes. */
  readonly mayRefetchMetadata?: () => Promise<boolean>
  readonly clock: StorageClock
  readonly random: { uuid(): Uuid; below(limit: number): number }
  readonly policy: FlushPolicy
  readonly settings: CatalogSettings
  readonly tailCacheBytes: number
  /** Absent: producer states have no limit. */
  readonly producerLimits?: ProducerLimits
  /** Absent: the number of segments has no limit. */
  readonly segmentLimit?: MemoryLimit
  /** moldau.log.journal.bytes; 0 or absent: no journal is written. */
  readonly journalBytes?: number
  /** How much of the journal a replay keeps in memory. Only tests set it. */
  readonly replayBytes?: number
  /** Whether the journal's syncs may block the event loop while the disk is quick. */
  readonly mayBlockOnSync?: boolean
  readonly openFilesMax?: number
  /** Set if several catalogs share the limits on open files and cached bytes. */
  readonly caches?: Caches
  /** True if the metadata log is in another directory. */
  readonly isWithoutMetadata?: boolean
  readonly bootstrapCheckpoint: () => Uint8Array
  /** Directories outside of the log directory, preferably on other disks. The file that lists logs with a failed sync
   *  is also written to these directories, in case the failed disk refuses the write (directory/suspects.ts). */
  readonly markPlaces?: readonly string[]
  readonly openKeyStore?: OpenKeyStore
  readonly onEvent: (level: 'info' | 'warn' | 'error', event: CatalogEvent, data: object) => void
  /** Called once when the log directory has failed. If a sync failed, the log has already been marked as suspect
   *  (directory/suspects.ts). */
  readonly onOffline: (error: MoldauError) => void
}

export interface Caches {
  readonly openFiles: OpenFiles
  readonly tailCache: TailCache
  readonly producerMemory: ProducerMemory
  readonly segmentLimit: MemoryLimit | undefined
}

export function cachesOf(o: CatalogOptions): Caches {
  const { files, clock, openFilesMax, tailCacheBytes, producerLimits, segmentLimit } = o
  const limit = openFilesMax ?? shareDescriptors(files.descriptorsMax ?? Number.POSITIVE_INFINITY).logFiles
  return {
    openFiles: new OpenFiles(files, limit),
    tailCache: new TailCache(tailCacheBytes, clock),
    producerMemory: new ProducerMemory(clock, producerLimits),
    segmentLimit
  }
}
