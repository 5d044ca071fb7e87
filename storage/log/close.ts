// Closes a log, with or without a final checkpoint. The log cannot be used afterwards.
import path from 'node:path'
import { ignoreFailure, isFailure, MoldauError } from '../../protocol/failure.ts'
import type { Offset } from '../../protocol/types.ts'
import { isOutOfSpace } from '../files/files.ts'
import { CHECKPOINT_SPACE_BYTES, checkpoint, checkpointsIdle, isWrittenDown } from './checkpoint.ts'
import { encodeProducers } from './producers/producer-snapshots.ts'
import { trim } from './segment-life.ts'
import { LeaderEpochs } from './segments/epochs.ts'
import { EPOCHS_FILE, fileName, pathIn } from './segments/file-names.ts'
import { CHECKSUMS_FILE } from './state/checksums.ts'
import { type ClosedLog, readTail } from './state/closed-log.ts'
import type { LogState } from './state/state.ts'
import { writeChecksums } from './write-checksums.ts'

/** Waits for a running truncation, makes everything durable and closes all files. Returns the recovery point. */
export async function close(log: LogState): Promise<Offset> {
  await log.truncation.last
  await log.truncation.replacing
  if (!log.isOffline) {
    trim(log, log.segments.active)
    await checkpoint(log)
  }
  await discard(log)
  return log.recoveryPoint
}

/** Closes the log at a graceful shutdown, and syncs only its records. Its entries stay in the journal, which the caller
 *  deletes. Returns null if the log's files are all durable, or if the next start has to recover it. */
export async function shutDown(log: LogState): Promise<ClosedLog | null> {
  await log.truncation.last
  await log.truncation.replacing
  while (log.checkpoint.running) await checkpointsIdle(log)
  let closed: ClosedLog | null = null
  if (!log.isOffline && !isWrittenDown(log)) {
    await log.writer.made()
    trim(log, log.segments.active)
    await log.writer.syncForShutdown()
    if (hasOnlyGrown(log) && !mayListRemovedEpoch(log)) closed = await writeUnsyncedIfRoom(log)
    else if (!isWrittenDown(log)) await checkpoint(log)
  }
  await discard(log)
  return closed
}

/** Whether appends to the active segment are all that has happened since the last checkpoint. Recovery would not rebuild
 *  what a truncation or a repair has changed below the recovery point. */
function hasOnlyGrown({ segments, recoveryPoint, logEndOffset }: LogState): boolean {
  const { active } = segments
  if (recoveryPoint < active.baseOffset || recoveryPoint === logEndOffset) return false
  return [...segments].every(segment => segment === active || segment.areIndexesDurable)
}

/** Whether the epochs file may end with an epoch that a truncation has removed. Kafka's recovery would keep that entry,
 *  because it only adds later epochs (LogSegment.recover). */
function mayListRemovedEpoch({ options, directory, epochs, recoveryPoint }: LogState): boolean {
  try {
    const bytes = options.files.readFileSync(pathIn(directory, EPOCHS_FILE))
    const last = bytes === null ? undefined : LeaderEpochs.parse(bytes.toString('latin1')).latest
    if (last === undefined || last.startOffset < recoveryPoint) return false
    return last.startOffset > recoveryPoint || last.epoch > (epochs.epochForOffset(recoveryPoint) ?? -1)
  } catch (error) {
    ignoreFailure(error)
    return true
  }
}

async function writeUnsyncedIfRoom(log: LogState): Promise<ClosedLog | null> {
  if (log.options.diskSpace.takeRoom?.(CHECKPOINT_SPACE_BYTES) === false) return null
  try {
    return await writeUnsynced(log)
  } catch (error) {
    if (isOutOfSpace(error) || isFailure(error, 'ERR_TOO_MANY_FILES')) return null
    log.writer.fail(error, 'checkpoint')
    throw error
  }
}

/** Writes the files of a checkpoint, except the epochs file: Kafka does not start with a torn one, and a tiered log
 *  could not rebuild it. The checksums file has the epochs too. */
async function writeUnsynced(log: LogState): Promise<ClosedLog | null> {
  const { snapshots, logEndOffset: endOffset } = log
  const { active } = log.segments
  if (!snapshots.offsets.includes(endOffset)) {
    await snapshots.deleteAbove(log.recoveryPoint)
    if (log.logEndOffset !== endOffset) return null
    snapshots.writeUnsynced(endOffset, encodeProducers(log.producers))
  }
  active.seal()
  active.writeIndexes()
  if (log.durableEndOffset !== endOffset || !writeChecksums(log, endOffset)) return null
  const tailOf = (name: string, from: number) => readTail(log.options.files, log.directory, name, from)
  const tails = [tailOf(CHECKSUMS_FILE, 0), tailOf(fileName(endOffset, 'snapshot'), 0)]
  for (const index of active.indexes) {
    if (index.unsyncedFrom !== null) tails.push(tailOf(path.basename(index.path), index.unsyncedFrom))
  }
  return { endOffset, appendedBytes: log.checkpoint.bytes, tails }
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
