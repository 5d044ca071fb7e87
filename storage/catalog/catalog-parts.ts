// Creates and connects the components of one log directory. catalog.ts and future-log.ts use these components.
import path from 'node:path'
import type { MoldauError } from '../../protocol/failure.ts'
import type { TopicPartition, Uuid } from '../../protocol/types.ts'
import { DiskSpace } from '../files/disk-space.ts'
import type { Files } from '../files/files.ts'
import type { ReserveFile } from '../files/reserve-file.ts'
import type { StorageClock } from '../files/storage-clock.ts'
import { Journal } from '../journal/journal.ts'
import type { Log } from '../log/log.ts'
import type { DamagedRange } from '../log/state/damage.ts'
import { type CatalogOptions, cachesOf } from './catalog-options.ts'
import { Deletions } from './deletions.ts'
import type { CatalogFiles } from './directory/catalog-files.ts'
import { parseDirectoryName, partitionName } from './directory/partition-names.ts'
import type { ShortLogs } from './directory/short-logs.ts'
import type { Suspects } from './directory/suspects.ts'
import { asFailure, DirectoryFailure } from './directory-failure.ts'
import { Housekeeping } from './housekeeping.ts'
import { LogOpener } from './log-opener.ts'
import { SoftDeletedLogs } from './soft-deleted-logs.ts'
import { TopicCounts } from './topic-counts.ts'
import { TruncatedRecords } from './truncated-records.ts'
import { UnreadableLogs } from './unreadable-logs.ts'

export interface LoadedDirectory {
  readonly directory: string
  readonly directoryId: Uuid
  /** Null if the file system keeps no reserve files. */
  readonly reserveFile: ReserveFile | null
  readonly checkpoints: CatalogFiles
  readonly suspects: Suspects
  readonly shortLogs: ShortLogs
  /** True if the previous process was shut down cleanly. */
  readonly wasStopped: boolean
}

export interface CatalogParts extends LoadedDirectory {
  readonly files: Files
  /** The open logs, by the names of their directories. */
  readonly logs: Map<string, Log>
  readonly opener: LogOpener
  readonly failure: DirectoryFailure
  readonly deletions: Deletions
  readonly truncatedRecords: TruncatedRecords
  readonly softDeleted: SoftDeletedLogs
  readonly housekeeping: Housekeeping
  readonly reports: LogReports
  readonly unreadable: UnreadableLogs
  readonly diskSpace: DiskSpace
  readonly journal: Journal | undefined
}

/** `names` are the entries of the directory at the start. */
export function catalogParts(o: CatalogOptions, loaded: LoadedDirectory, names: readonly string[]): CatalogParts {
  const { files, clock, random, policy, settings } = o
  const { directory, directoryId, checkpoints, suspects, reserveFile } = loaded
  const logs = new Map<string, Log>()
  const reports = new LogReports(o)
  const unreadable = new UnreadableLogs()
  const failure = new DirectoryFailure({ ...o, directory, suspects })
  const diskSpace = watchedDisk(o, directory, reserveFile)
  const bytes = policy === 'group-commit' ? (o.journalBytes ?? 0) : 0
  const onFailed = (error: unknown): void => void failure.lose(asFailure(error))
  const blockingSyncs = o.mayBlockOnSync ? files.blockingSyncs : undefined
  const ofJournal = { files, directory, directoryId, clock, random, bytes, diskSpace, blockingSyncs, onFailed }
  const journal = bytes > 0 ? new Journal(ofJournal) : undefined
  const caches = o.caches ?? cachesOf(o)
  const housekeeping = new Housekeeping({
    withCodec: o.withCodec,
    diskSpace,
    openFiles: caches.openFiles,
    clock,
    settings,
    files: checkpoints,
    logs: () => logs,
    fail: error => void failure.ofWork(error),
    onEvent: (level, event, data) => o.onEvent(level, event, data)
  })
  const truncatedRecords = new TruncatedRecords({ ...o, openFiles: caches.openFiles, directory, diskSpace, names })
  const opener = new LogOpener({
    ...loaded,
    logs,
    storage: { files, ...caches, clock, random, policy, settings, diskSpace, journal },
    producerIdExpirationMs: () => settings.producerIdExpirationMs,
    onFailure: (topicPartition, cause) => failure.ofLog(topicPartition, cause),
    onReadFailure: (name, error) => {
      unreadable.note(name, error)
      reports.readFailed(path.join(directory, name), error)
    },
    onDamage: (topicPartition, range) => {
      reports.damaged(topicPartition, range)
      unreadable.onDamage(topicPartition)
    },
    onGap: topicPartition => unreadable.onGap(topicPartition),
    onRecoveryPoint: () => housekeeping.recordSoon(),
    onRebuilt: data => o.onEvent('warn', 'log-files-rebuilt', data),
    onQuarantined: data => o.onEvent('warn', 'records-set-aside', data),
    onTornTail: data => o.onEvent('warn', 'torn-tail-cut', data),
    recordLogStart: async () => {
      try {
        await checkpoints.writeLogStartOffsets(logs)
      } catch (error) {
        await failure.ofWork(error)
        throw error
      }
    },
    recordFirstSegment: () => checkpoints.firstSegments.write(logs),
    recordLoss: topicPartition => loaded.shortLogs.add([partitionName(topicPartition)]),
    beforeTruncation: (name, to) => checkpoints.lower(name, to, logs),
    beginQuarantine: (...cut) => truncatedRecords.begin(...cut)
  })
  const deletions = new Deletions(files, clock, (deleted, error) => reports.deleted(deleted, error))
  return {
    ...loaded,
    files,
    logs,
    opener,
    failure,
    deletions,
    truncatedRecords,
    softDeleted: new SoftDeletedLogs({ files, directory, checkpoints, logs, opener, deletions, diskSpace }, names),
    housekeeping,
    reports,
    unreadable,
    diskSpace,
    journal
  }
}

/** Watches the free space of a log directory, using the catalog's settings, and reports changes to the logger. */
export function watchedDisk(
  { files, clock, settings, onEvent }: Pick<CatalogOptions, 'files' | 'clock' | 'settings' | 'onEvent'>,
  directory: string,
  reserveFile: ReserveFile | null
): DiskSpace {
  return new DiskSpace({
    files,
    directory,
    clock,
    reserveFile,
    reserveBytes: () => (settings.diskReserveBytes < 0 ? null : settings.diskReserveBytes),
    onFilling: usage => onEvent('warn', 'disk-filling', { directory, ...usage }),
    onChange: (isLow, usage) =>
      onEvent(isLow ? 'error' : 'info', isLow ? 'disk-low' : 'disk-recovered', { directory, ...usage })
  })
}

const READ_FAILURE_PAUSE_MS = 60_000

/** Logs events about single partitions without flooding the log output. Consumers may read a damaged partition again and
 *  again, and a deleted topic may have thousands of partitions. */
export class LogReports {
  readonly #clock: StorageClock
  readonly #onEvent: CatalogOptions['onEvent']
  /** Time of the last logged failure, by the path of the log or the segment. */
  readonly #readFailures = new Map<string, number>()
  readonly #deleted: TopicCounts
  readonly #notDeleted: TopicCounts
  readonly #quarantined: TopicCounts

  constructor({ clock, onEvent }: Pick<CatalogOptions, 'clock' | 'onEvent'>) {
    this.#clock = clock
    this.#onEvent = onEvent
    this.#deleted = new TopicCounts(clock, data => onEvent('info', 'log-deleted', data))
    this.#notDeleted = new TopicCounts(clock, data => onEvent('warn', 'log-delete-failed', data))
    this.#quarantined = new TopicCounts(clock, data => onEvent('warn', 'log-set-aside', data))
  }

  /** Logged at most once a minute for each partition. */
  readFailed(directory: string, error: MoldauError): void {
    if (this.#isDue(directory)) this.#onEvent('error', 'log-read-failed', { directory, err: error })
  }

  /** Logged at most once a minute for each segment. */
  damaged(topicPartition: TopicPartition, { segment, start, endPosition, endOffset }: DamagedRange): void {
    const file = segment.file.path
    if (!this.#isDue(file)) return
    const { position, offset: firstOffset } = start
    const where = { firstOffset, lastOffset: endOffset - 1, file, position, bytes: endPosition - position }
    this.#onEvent('error', 'log-damaged', { ...topicPartition, ...where })
  }

  #isDue(place: string): boolean {
    const nowMs = this.#clock.monotonicMs()
    if (nowMs - (this.#readFailures.get(place) ?? Number.NEGATIVE_INFINITY) < READ_FAILURE_PAUSE_MS) return false
    this.#readFailures.set(place, nowMs)
    return true
  }

  /** Called when the files of a partition were deleted, or could not be deleted. */
  deleted(directory: string, error: unknown): void {
    if (error) this.#notDeleted.add(topicOf(directory), { directory, err: error })
    else this.#deleted.add(topicOf(directory))
  }

  /** Called when the directory of a topic that is not in the metadata was renamed and kept. */
  quarantine(directory: string): void {
    this.#quarantined.add(topicOf(directory), { directory })
  }

  flush(): void {
    for (const each of [this.#deleted, this.#notDeleted, this.#quarantined]) each.flush()
  }
}

function topicOf(directory: string): string {
  const name = path.basename(directory)
  return parseDirectoryName(name)?.topic ?? name
}
