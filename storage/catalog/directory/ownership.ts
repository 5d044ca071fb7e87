// Tells a broker's files from those of other programs. A log directory may be the top of a disk that others use too.
import path from 'node:path'
import { ignoreFailure } from '../../../protocol/failure.ts'
import type { Files } from '../../files/files.ts'
import { closeToOthers, isOpenToOthers } from '../../files/private-directory.ts'
import { JOURNAL_DIRECTORY } from '../../journal/journal-directory.ts'
import { parseDirectoryName } from './partition-names.ts'

/** What a log directory has besides the folders of logs. mkfs creates lost+found. */
const OF_LOG_DIRECTORY =
  /^(meta\.properties|\.lock$|\.kafka_|moldau-|in-use-by-moldau$|records-may-be-lost\.txt|lost\+found$)|[.-]checkpoint|\.set-aside$/
const OF_LOG = /^(\d{20}\.|partition\.metadata|leader-epoch-checkpoint|moldau-)/

type Disk = Pick<Files, 'readdir'>

/** For a folder with the name of a partition, which postgres-15 and backup-2026 have too. An empty one counts as a log. */
export async function holdsLog(disk: Disk, folder: string): Promise<boolean> {
  const names = await disk.readdir(folder).catch(ignoreFailure)
  return Array.isArray(names) && (names.length === 0 || names.some(each => OF_LOG.test(each)))
}

/** Closes a log directory that is open to everyone. If it has files of others, only the folders with records are closed. */
export async function closeLogDirectory(disk: Disk, directory: string): Promise<void> {
  if (!(await isOpenToOthers(directory))) return
  const folders: string[] = []
  let isShared = false
  for (const name of await disk.readdir(directory)) {
    const entry = path.join(directory, name)
    const isLog = parseDirectoryName(name) !== null && (await holdsLog(disk, entry))
    if (isLog || name === JOURNAL_DIRECTORY) folders.push(entry)
    else isShared ||= !OF_LOG_DIRECTORY.test(name)
  }
  for (const each of isShared ? folders : [directory]) await closeToOthers(each, directory)
}
