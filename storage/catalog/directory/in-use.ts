// The directory `in-use-by-moldau` exists from the start of a broker until its clean stop. Its name is not that of a
// partition, so Apache Kafka refuses the log directory meanwhile. A start that finds it therefore knows that no other
// program has changed the logs since moldau's own files were written. Without it, these files may be out of date.
import path from 'node:path'
import type { Files } from '../../files/files.ts'
import { IN_USE_DIRECTORY, JOURNAL_DIRECTORY } from '../../journal/journal-directory.ts'
import { CLEAN_SHUTDOWN } from './checkpoints.ts'
import { SHUTDOWN_RECORD } from './shutdown-record.ts'

/** Whether the last program that used the log directory was moldau, and did not stop cleanly. `names` are the entries
 *  of the log directory. moldau never writes a clean-shutdown file while it has a journal, so such a file is from a
 *  program that has not replayed the journal, and proves nothing. */
export function wasLeftInUse(names: readonly string[]): boolean {
  return names.includes(JOURNAL_DIRECTORY) || (names.includes(IN_USE_DIRECTORY) && !names.includes(CLEAN_SHUTDOWN))
}

/** Also deletes the clean-shutdown file, so that the next start does not find it if this process crashes
 *  (LogManager.loadLogs). `addMarks` writes what the next start must find in that case. */
export async function beginUse(files: Files, directory: string, addMarks?: () => Promise<void>): Promise<void> {
  await files.mkdir(path.join(directory, IN_USE_DIRECTORY))
  await addMarks?.()
  await files.unlink(path.join(directory, CLEAN_SHUTDOWN))
  await files.unlink(path.join(directory, SHUTDOWN_RECORD))
  await files.syncDirectory(directory)
}

export async function endUse(files: Files, directory: string): Promise<void> {
  await files.removeDirectory(path.join(directory, IN_USE_DIRECTORY))
  await files.syncDirectory(directory)
}
