// Opens logs for the catalog. Passes three things to each log: the components that all logs share, the offsets of the
// log from the checkpoint files, and callbacks for failures. A log without data on the disk is opened without disk
// access. Its directory is created durably, with its topic id, before the first batch is written (LogOptions.make).
// If no batch is ever written, the directory is never created.

import path from 'node:path'
import { METADATA_TOPIC } from '../../protocol/constants.ts'
import type { MoldauError } from '../../protocol/failure.ts'
import type { Offset, TopicPartition, Uuid } from '../../protocol/types.ts'
import { Limiter } from '../files/limiter.ts'
import { Log, type LogFailure, type SharedStorage } from '../log/log.ts'
import type { LogConfig } from '../log/segments/config.ts'
import { pathIn } from '../log/segments/file-names.ts'
import type { ClosedLog } from '../log/state/closed-log.ts'
import type { DamagedRange } from '../log/state/damage.ts'
import type { LogOptions } from '../log/state/options.ts'
import type { CatalogFiles } from './directory/catalog-files.ts'
import { partitionName } from './directory/partition-names.ts'
import type { Suspects } from './directory/suspects.ts'
import { hasMark, restoreTopicId, syncTopicId, writeTopicId } from './directory/topic-id.ts'
import { NewDirectories } from './new-directories.ts'

/** Number of recovered logs that are synced concurrently. Each log uses up to two threads, and some threads must remain
 *  free for appends and for the metadata log. */
const SYNCED_AT_ONCE = 6

export interface LogOpenerOptions {
  readonly directory: string
  readonly storage: SharedStorage
  readonly checkpoints: CatalogFiles
  readonly logs: ReadonlyMap<string, Log>
  readonly suspects: Suspects
  /** True if the previous process was shut down cleanly. */
  readonly wasStopped: boolean
  readonly producerIdExpirationMs: () => number
  readonly onFailure: (topicPartition: TopicPartition, failure: LogFailure) => void
  readonly onReadFailure: (name: string, error: MoldauError) => void
  readonly onDamage: (topicPartition: TopicPartition, range: DamagedRange) => void
  readonly onGap: (topicPartition: TopicPartition) => boolean
  readonly onRecoveryPoint: () => void
  readonly onTornTail: (data: object) => void
  readonly onRebuilt: (data: object) => void
  readonly onQuarantined: (data: object) => void
  readonly recordLogStart: () => Promise<void>
  readonly recordFirstSegment: () => Promise<void>
  readonly recordLoss: LogOptions['recordLoss']
  readonly beforeTruncation: (name: string, to: Offset) => Promise<void>
  readonly beginQuarantine: NonNullable<LogOptions['beginQuarantine']>
}

export class LogOpener {
  readonly #o: LogOpenerOptions
  readonly #newDirectories: NewDirectories
  readonly #syncs: Limiter

  constructor(o: LogOpenerOptions) {
    this.#o = o
    this.#syncs = new Limiter(SYNCED_AT_ONCE, { clock: o.storage.clock })
    this.#newDirectories = new NewDirectories(o.storage, () => o.checkpoints.syncDirectory())
  }

  /** Opens a log whose directory exists. */
  async open(
    topicPartition: TopicPartition,
    topicId: Uuid | null,
    config: LogConfig,
    { isNew, isOnlyReplica, closed }: { isNew: boolean; isOnlyReplica: boolean; closed: ClosedLog | undefined }
  ): Promise<Log> {
    const { checkpoints, logs } = this.#o
    const options = this.optionsOf(topicPartition, topicId, config, isNew)
    const checkFiles = async (names: readonly string[]): Promise<{ isMarkedNew: boolean }> => {
      await checkpoints.firstSegments.check(options, names, isOnlyReplica, logs)
      const isMarkedNew = topicId !== null && hasMark(topicId, names)
      if (isMarkedNew) await restoreTopicId(options.files, options.directory, topicId)
      return { isMarkedNew }
    }
    const log = await Log.open(options, checkFiles, closed)
    const { directory, logEndOffset, truncatedBytes, quarantined, rebuiltFiles } = log.state
    if (rebuiltFiles.length > 0) this.#o.onRebuilt({ directory, files: rebuiltFiles })
    if (quarantined.length > 0) this.#o.onQuarantined({ directory, logEndOffset, files: quarantined })
    if (truncatedBytes > 0) this.#o.onTornTail({ directory, logEndOffset, truncatedBytes })
    if (log.state.writer.isRecoveredUnsynced) void this.#syncs.run(() => log.state.writer.syncRecovered())
    return log
  }

  /** Opens a log without any data on the disk. */
  openUnmade(topicPartition: TopicPartition, topicId: Uuid, config: LogConfig): Log {
    const name = partitionName(topicPartition)
    const make = () => this.#newDirectories.make(pathIn(this.#o.directory, name), topicId)
    // The spread comes last, so that V8 gives the options of all logs the same hidden class.
    return Log.openUnmade({ make, ...this.optionsOf(topicPartition, topicId, config, true) })
  }

  /** Durably creates a partition's directory and its partition.metadata. The parent directory is synced concurrently. It
   *  is harmless if a crash leaves only the directory. */
  async make(name: string, topicId: Uuid | null): Promise<void> {
    const { storage, checkpoints } = this.#o
    const { files } = storage
    const directory = path.join(this.#o.directory, name)
    await files.mkdir(directory)
    const named = topicId === null ? null : writeTopicId(files, directory, topicId)
    await Promise.all([named, checkpoints.syncDirectory()])
  }

  optionsOf(topicPartition: TopicPartition, topicId: Uuid | null, config: LogConfig, isNew: boolean): LogOptions {
    const o = this.#o
    const { storage, checkpoints, suspects, wasStopped } = o
    const name = partitionName(topicPartition)
    // Metadata counts as committed only when it is synced. So the flush policy for records does not apply to the
    // metadata log.
    const isMetadata = topicPartition.topic === METADATA_TOPIC
    const { files, openFiles, tailCache, clock, random, diskSpace } = storage
    const recorded = checkpoints.recordedOf(name, topicId)
    // The fields are listed one by one, because object spreads cost five times as much, and a start creates ten
    // thousand of these objects.
    return {
      files,
      openFiles,
      tailCache,
      producerMemory: storage.producerMemory,
      settings: storage.settings,
      // Snapshots bound the metadata log, which can delete only whole segments.
      segmentLimit: isMetadata ? undefined : storage.segmentLimit,
      clock,
      random,
      diskSpace,
      policy: isMetadata ? 'group-commit' : storage.policy,
      journal: isMetadata ? undefined : storage.journal,
      recoveryPoint: recorded.recoveryPoint,
      cleanerPoint: recorded.cleanerPoint,
      logStartOffset: recorded.logStartOffset,
      isForeign: recorded.isForeign,
      syncedEnd: recorded.syncedEnd,
      activeWas: recorded.activeWas,
      directory: pathIn(o.directory, name),
      topicPartition,
      topicId,
      config,
      producerIdExpirationMs: o.producerIdExpirationMs(),
      cleanShutdown: wasStopped && !isNew,
      isSuspect: suspects.has(name),
      isUrgent: isMetadata,
      syncsLater: !isMetadata,
      onFailure: failure => o.onFailure(topicPartition, failure),
      onReadFailure: error => o.onReadFailure(name, error),
      onDamage: range => o.onDamage(topicPartition, range),
      onGap: isMetadata ? undefined : () => o.onGap(topicPartition),
      onRecoveryPoint: o.onRecoveryPoint,
      recordLogStart: o.recordLogStart,
      recordFirstSegment: o.recordFirstSegment,
      recordLoss: isMetadata ? undefined : o.recordLoss,
      beginQuarantine: o.beginQuarantine,
      syncTopicId,
      beforeTruncation: to => o.beforeTruncation(name, to)
    }
  }
}
