// Empties the directories of a node that has run apart from its cluster (replication/quorum/history.ts). Its logs may have
// other records under the offsets and leader epochs of the cluster, which replication would not notice. So all of them are
// quarantined, and the node gets new directory ids. Every step can be repeated after a crash, and the mark goes last.
import path from 'node:path'
import type { Files } from '../files/files.ts'
import { IN_USE_DIRECTORY } from '../journal/journal-directory.ts'
import type { CatalogOptions } from './catalog-options.ts'
import * as checkpoints from './directory/checkpoints.ts'
import { type DirectorySet, otherDirectories } from './directory/directory-set.ts'
import { BOOTSTRAP_CHECKPOINT, pendingId, readMeta } from './directory/log-directory.ts'
import { fateName, LOCK_DIRECTORY, parseDirectoryName } from './directory/partition-names.ts'
import { SHORT_LOGS_FILE } from './directory/short-logs.ts'
import { SHUTDOWN_RECORD } from './directory/shutdown-record.ts'
import { loadDirectory } from './directory-loading.ts'
import { parseEntryName } from './quarantine.ts'

const MARK = 'moldau-superseded'
const FILES_ABOUT_LOGS = [
  BOOTSTRAP_CHECKPOINT,
  SHORT_LOGS_FILE,
  SHUTDOWN_RECORD,
  checkpoints.CLEAN_SHUTDOWN,
  checkpoints.CLEANER_POINTS,
  checkpoints.FIRST_SEGMENTS,
  checkpoints.HIGH_WATERMARKS,
  checkpoints.LOG_START_COPY,
  checkpoints.LOG_START_OFFSETS,
  checkpoints.RECOVERY_POINTS,
  checkpoints.SYNCED_ENDS
]

/** `directory` is the log directory with the metadata. */
export function markSuperseded(files: Files, directory: string): Promise<void> {
  return files.writeFileAtomically(path.join(directory, MARK), Buffer.from('\n'), true)
}

export function isSuperseded(files: Files, directory: string): boolean {
  return files.sizeOf(path.join(directory, MARK)) !== null
}

/** Called before the directories are opened. `otherFiles` are the names of the caller's own files about this data. */
export async function quarantineSuperseded(
  o: CatalogOptions & DirectorySet,
  otherFiles: readonly string[]
): Promise<void> {
  const { files } = o
  const directories = [o.directory, ...otherDirectories(o)]
  let logs = 0
  for (const directory of directories) {
    if ((await files.stat(directory)) === null) continue
    const own = { ...o, directory, clusterId: null, isWithoutMetadata: directory !== o.directory }
    await disown(own)
    logs += await quarantineLogs(own)
    for (const name of [...FILES_ABOUT_LOGS, ...otherFiles]) await files.unlink(path.join(directory, name))
    await files.removeDirectory(path.join(directory, IN_USE_DIRECTORY))
    await pendingId(own, directory)
    await files.syncDirectory(directory)
  }
  await files.unlink(path.join(o.directory, MARK))
  await files.syncDirectory(o.directory)
  o.onEvent('warn', 'superseded-logs-set-aside', { directories, logs })
}

/** Loading proves that no process uses the directory, and moves the records of the journal into the segments. */
async function disown(o: CatalogOptions): Promise<void> {
  const { files, directory } = o
  if ((await readMeta(files, directory)) === null) return
  const { home } = await loadDirectory(o)
  await home.store.close()
  await files.unlink(path.join(directory, checkpoints.META_PROPERTIES))
  await files.syncDirectory(directory)
}

/** Includes the logs of soft-deleted topics, which an undelete would bring back. */
async function quarantineLogs({ files, directory, random }: CatalogOptions): Promise<number> {
  let count = 0
  for (const name of await files.readdir(directory)) {
    const partition = name === LOCK_DIRECTORY ? null : parseDirectoryName(name)
    if (partition === null || partition.fate === 'delete' || parseEntryName(name) !== null) continue
    const unique = `superseded${Buffer.from(random.uuid(), 'base64url').toString('hex')}`
    files.rename(path.join(directory, name), path.join(directory, fateName(partition, 'stray', unique)))
    count++
  }
  return count
}
