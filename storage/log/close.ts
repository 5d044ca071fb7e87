// Closes a log, with or without a final checkpoint. The log cannot be used afterwards.
import { MoldauError } from '../../protocol/failure.ts'
import type { Offset } from '../../protocol/types.ts'
import { checkpoint } from './checkpoint.ts'
import { trim } from './segment-life.ts'
import type { LogState } from './state/state.ts'

/** Waits for a running truncation, makes everything durable and closes all files. Returns the recovery point. */
export async function close(log: LogState): Promise<Offset> {
  await log.truncation.last
  if (!log.isOffline) {
    trim(log, log.segments.active)
    await checkpoint(log)
  }
  await discard(log)
  return log.recoveryPoint
}

/** Closes all files. Data that is not written yet is lost. */
export async function discard(log: LogState): Promise<void> {
  await log.writer.stop(new MoldauError('ERR_CLOSED', 'the log is closed'))
  log.tail.clear()
  log.producers.release()
  log.segments.release()
  for (const segment of log.segments) log.options.openFiles.close(segment.file)
}

/** Closes the log and renames its directory. The caller deletes the files later. */
export async function remove(log: LogState, renamed: string): Promise<void> {
  const leaving = log.writer.pauseJournal()
  // A log that cannot leave the journal has failed. Its directory keeps its name, so that the next start restores it.
  if (leaving !== null) await leaving
  // If the log's directory is being created right now, `discard` waits until the directory exists. If `isUnmade` is
  // still true after that, nothing was ever appended, and there is no directory to rename.
  if (log.isUnmade) await discard(log)
  if (!log.isUnmade) log.options.files.rename(log.directory, renamed)
  noteRenamed(log, renamed)
  await discard(log)
}

/** Work that is still under way must not touch the files of a new log with the old name. */
export function noteRenamed(log: LogState, renamed: string): void {
  log.directory = renamed
  for (const each of [log.snapshots, ...log.segments]) each.moveTo(renamed)
}
