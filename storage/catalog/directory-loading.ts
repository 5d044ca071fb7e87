// The steps of a start in one log directory, before any log is opened: takes the lock, decides how far moldau's own
// files can be believed, marks the directory as in use, and replays the journal.

import path from 'node:path'
import { METADATA_TOPIC } from '../../protocol/constants.ts'
import { ignoresCase } from '../files/name-rules.ts'
import type { ReserveFile } from '../files/reserve-file.ts'
import { ReservingFiles } from '../files/reserving-files.ts'
import { hasVersion1Journal } from '../journal/journal-directory.ts'
import type { ClosedLog } from '../log/state/closed-log.ts'
import type { CatalogOptions } from './catalog-options.ts'
import { CatalogFiles } from './directory/catalog-files.ts'
import { dropStaleFirstSegments, markUpkeep } from './directory/first-segments.ts'
import { beginUse, wasLeftInUse } from './directory/in-use.ts'
import {
  explained,
  holdsNoLog,
  type LogDirectory,
  openLogDirectory,
  readCleanShutdown
} from './directory/log-directory.ts'
import { takeStock } from './directory/partition-names.ts'
import { ShortLogs } from './directory/short-logs.ts'
import { readShutdownRecord } from './directory/shutdown-record.ts'
import { type OpenKeyStore, openLevelStore } from './directory/snapshot-cache.ts'
import { Suspects } from './directory/suspects.ts'
import { replayJournal } from './journal-replay.ts'

/** Kafka accepts a directory only inside that of a partition, so only the metadata directory has spare files. */
const SPARE_FILES = path.join(`${METADATA_TOPIC}-0`, 'moldau-spare-files')

export interface FoundDirectory {
  readonly home: LogDirectory
  /** The entries of the directory before this start changed it, and those that the replay has created. */
  readonly names: readonly string[]
  readonly checkpoints: CatalogFiles
  readonly suspects: Suspects
  readonly shortLogs: ShortLogs
  readonly reserveFile: ReserveFile | null
  readonly cleanShutdown: { readonly brokerEpoch: number } | null
  /** The logs that the clean shutdown has closed without a checkpoint. */
  readonly closedLogs: Map<string, ClosedLog>
  readonly wasUnused: boolean
  readonly ignoresCase: boolean
}

export async function loadDirectory(o: CatalogOptions): Promise<FoundDirectory> {
  const directory = path.resolve(o.directory)
  const spareFiles = o.isWithoutMetadata ? null : path.join(directory, SPARE_FILES)
  const reserveFile = o.files instanceof ReservingFiles ? o.files.reserveIn(directory, spareFiles) : null
  const open = o.openKeyStore ?? openLevelStore
  // The key store does not write through `files`.
  const openKeyStore: OpenKeyStore = (store, lockFile) =>
    reserveFile?.spendOn(() => open(store, lockFile)) ?? open(store, lockFile)
  const home = await openLogDirectory({ ...o, openKeyStore })
  try {
    return { home, reserveFile, ...(await load(o, home)) }
  } catch (error) {
    await home.store.close()
    throw explained(error, directory)
  }
}

async function load(o: CatalogOptions, home: LogDirectory): Promise<Omit<FoundDirectory, 'home' | 'reserveFile'>> {
  const { files, onEvent } = o
  const { path: directory, directoryId } = home
  const suspects = await Suspects.load(files, [directory, ...(o.markPlaces ?? [])], directoryId)
  const names = await files.readdir(directory)
  await dropStaleFirstSegments(files, directory, names)
  const checkpoints = await CatalogFiles.load(files, directory, (file, error) =>
    onEvent('warn', 'checkpoint-damaged', { file, err: error })
  )
  const shortLogs = new ShortLogs(files, directory)
  const ofKafka = wasLeftInUse(names) ? null : await readCleanShutdown(files, directory)
  const record =
    wasLeftInUse(names) || ofKafka ? null : await readShutdownRecord(files, directory, checkpoints.generations)
  const cleanShutdown = record ? { brokerEpoch: record.brokerEpoch } : ofKafka
  const closedLogs = new Map(record?.logs)
  const past = { wasStopped: cleanShutdown !== null, wasLeftInUse: wasLeftInUse(names) }
  const wasUnused = home.isNew || (!past.wasStopped && (await holdsNoLog(files, directory, names)))
  // moldau 0.2.0 did not keep Kafka out, but its journal at least shows that it has crashed.
  const hasCrashed = past.wasLeftInUse || (!past.wasStopped && hasVersion1Journal(names))
  if (!wasUnused)
    await checkpoints.doubt(takeStock(names).partitions, { wasStopped: past.wasStopped, hasCrashed, closedLogs })
  const onShort = async (short: readonly string[], reason: string): Promise<void> => {
    await shortLogs.add(short)
    await checkpoints.discountJournal(short)
    onEvent('error', 'journal-lost', { directory, reason, logs: short.length, listedIn: shortLogs.file })
  }
  await beginUse(files, directory, () => markUpkeep(files, directory))
  await checkpoints.repair()
  const replayed = await replayJournal({ ...o, ...past, directory, directoryId, names, suspects, onShort })
  return {
    names: [...new Set([...names, ...replayed])],
    checkpoints,
    suspects,
    shortLogs,
    cleanShutdown,
    closedLogs,
    wasUnused,
    ignoresCase: await ignoresCase(files, directory)
  }
}
