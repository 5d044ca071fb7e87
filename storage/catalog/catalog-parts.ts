// Creates and connects the components of one log directory. catalog.ts and future-log.ts use these components.
import path from 'node:path'
import type { Uuid } from '../../protocol/types.ts'
import type { DiskSpace } from '../files/disk-space.ts'
import type { Files } from '../files/files.ts'
import type { ReserveFile } from '../files/reserve-file.ts'
import { Journal } from '../journal/journal.ts'
import type { Log } from '../log/log.ts'
import type { CatalogFiles } from './catalog-files.ts'
import { type CatalogOptions, cachesOf } from './catalog-options.ts'
import { Deletions } from './deletions.ts'
import { asFailure, DirectoryFailure } from './directory-failure.ts'
import { Housekeeping } from './housekeeping.ts'
import { LogOpener } from './log-opener.ts'
import { LogReports } from './log-reports.ts'
import type { Suspects } from './suspects.ts'
import { UnreadableLogs } from './unreadable-logs.ts'
import { watchedDisk } from './watched-disk.ts'

export interface LoadedDirectory {
  readonly directory: string
  readonly directoryId: Uuid
  /** Null if the file system keeps no reserve files. */
  readonly reserveFile: ReserveFile | null
  readonly checkpoints: CatalogFiles
  readonly suspects: Suspects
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
  readonly housekeeping: Housekeeping
  readonly reports: LogReports
  readonly unreadable: UnreadableLogs
  readonly diskSpace: DiskSpace
  readonly journal: Journal | undefined
}

export function catalogParts(o: CatalogOptions, loaded: LoadedDirectory): CatalogParts {
  const { files, clock, random, policy, settings } = o
  const { directory, directoryId, checkpoints, suspects, reserveFile } = loaded
  const logs = new Map<string, Log>()
  const reports = new LogReports(o)
  const unreadable = new UnreadableLogs()
  const failure = new DirectoryFailure({ ...o, directory, suspects })
  const diskSpace = watchedDisk(o, directory, reserveFile)
  const bytes = policy === 'group-commit' ? (o.journalBytes ?? 0) : 0
  const onFailed = (error: unknown): void => void failure.lose(asFailure(error))
  const journal =
    bytes > 0 ? new Journal({ files, directory, directoryId, clock, random, bytes, diskSpace, onFailed }) : undefined
  const caches = o.caches ?? cachesOf(o)
  const housekeeping = new Housekeeping({
    openFiles: caches.openFiles,
    clock,
    settings,
    files: checkpoints,
    logs: () => logs,
    fail: error => void failure.ofWork(error),
    onEvent: (level, event, data) => o.onEvent(level, event, data)
  })
  const opener = new LogOpener({
    ...loaded,
    storage: { files, ...caches, clock, random, policy, diskSpace, journal },
    producerIdExpirationMs: () => settings.producerIdExpirationMs,
    onFailure: (topicPartition, cause) => failure.ofLog(topicPartition, cause),
    onReadFailure: (name, error) => {
      unreadable.note(name, error)
      reports.readFailed(path.join(directory, name), error)
    },
    onRecoveryPoint: () => housekeeping.recordSoon(),
    onSetAside: data => o.onEvent('warn', 'records-set-aside', data),
    onTornTail: data => o.onEvent('warn', 'torn-tail-cut', data),
    recordLogStart: async () => {
      try {
        await checkpoints.writeLogStartOffsets(logs)
      } catch (error) {
        await failure.ofWork(error)
        throw error
      }
    },
    beforeTruncation: (name, to) => checkpoints.lower(name, to, logs)
  })
  const deletions = new Deletions(files, clock, (deleted, error) => reports.deleted(deleted, error))
  return { ...loaded, files, logs, opener, failure, deletions, housekeeping, reports, unreadable, diskSpace, journal }
}
