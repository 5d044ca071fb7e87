// Starts new segments of a running log, and deletes the files of removed ones. The writer does not report an offset in
// a new segment as synced before the previous segment is synced.
import { isFailure } from '../../protocol/failure.ts'
import type { Offset, TimestampMs } from '../../protocol/types.ts'
import { isOutOfSpace } from '../files/files.ts'
import { checkpointInBackground, noteRoll } from './checkpoint.ts'
import { type NextBatch, Segment } from './segments/segment.ts'
import { deleteMarkedFiles, markDeleted } from './segments/segment-files.ts'
import type { LogState } from './state/state.ts'

const RETRY_MS = 1000

/** Starts a new segment if the active one is too full or too old for this batch. */
export function rollFor(log: LogState, batch: NextBatch): void {
  orOffline(log, () => {
    const { segments } = log
    if (segments.active.shouldRoll(batch, log.config) && !segments.postponesRoll(batch.last)) {
      startSegment(log, batch.nowMs, batch.last)
    }
    log.segments.active.writtenMs = batch.nowMs
    log.recentAppends.note(log.logEndOffset, batch.nowMs)
  })
}

export function roll(log: LogState, nowMs: TimestampMs): void {
  orOffline(log, () => startSegment(log, nowMs))
  syncActiveIfEmpty(log)
}

/** Adds an empty segment to the next sync. Its name may become the only record of the log end offset. */
function syncActiveIfEmpty({ segments, writer, isUnmade }: LogState): void {
  if (segments.active.sizeInBytes === 0 && !isUnmade) writer.resized(segments.active)
}

/** Runs `work`, which renames segment files, after earlier such work. A truncation and a shutdown wait for it. */
export function renameInTurn<T>({ truncation }: LogState, work: () => Promise<T>): Promise<T> {
  const done = truncation.replacing.then(work)
  truncation.replacing = done.catch(() => {})
  return done
}

/** Called before segments are removed, because recovery expects a log that is marked as new to begin at offset 0. A full
 *  disk keeps the mark, because it must be able to free space. */
export async function removeNewMark(log: LogState): Promise<void> {
  const { files, topicId, syncTopicId } = log.options
  try {
    if (topicId !== null) await syncTopicId?.(files, log, topicId)
  } catch (error) {
    if (!isOutOfSpace(error) && !isFailure(error, 'ERR_TOO_MANY_FILES')) throw error
  }
}

/** Runs `work`, and takes the log offline if a file operation fails. A shortage of descriptors is rethrown instead. */
function orOffline(log: LogState, work: () => void): void {
  try {
    work()
  } catch (error) {
    if (!isFailure(error) || isFailure(error, 'ERR_TOO_MANY_FILES')) throw error
    log.writer.fail(error, 'write')
  }
}

/** While the log's files must not change (`isUnmade`), the active segment takes every batch that it can hold, whatever
 *  the settings say. `last` is the last offset of the next batch. */
function startSegment(log: LogState, nowMs: TimestampMs, last?: Offset): void {
  const { active } = log.segments
  if (active.sizeInBytes === 0) return
  if (log.isUnmade && (last === undefined || active.offsetIndex.canHold(last))) return
  active.seal()
  const segment = newSegment(log, nowMs)
  if (log.isUnmade) {
    log.segments.add(segment)
    log.writer.beforeFirstWrite(segment, () => {
      removeZeros(log, active)
      createFile(log, segment)
    })
  } else {
    // At once, because in an empty log the file name is the only record of the log end offset.
    createFile(log, segment)
    log.segments.add(segment)
    trim(log, active)
  }
  noteRoll(log)
  checkpointInBackground(log)
}

/** An empty segment at the log end offset, still without a file. */
function newSegment(log: LogState, nowMs: TimestampMs): Segment {
  const { files, random } = log.options
  const { segmentMs, segmentJitterMs } = log.config
  const jitterMax = Math.min(segmentJitterMs, segmentMs)
  const rollJitterMs = jitterMax > 0 && jitterMax < 2 ** 31 ? random.below(jitterMax) : 0
  const size = { sizeInBytes: 0, createdMs: nowMs, rollJitterMs }
  const segment = new Segment(files, log.directory, log.logEndOffset, size)
  segment.resetIndexes()
  return segment
}

function createFile(log: LogState, segment: Segment): void {
  const { files, openFiles } = log.options
  const { preallocate, segmentBytes } = log.config
  const fd = openFiles.create(segment.file)
  try {
    if (preallocate) files.ftruncate(fd, segmentBytes)
  } catch (error) {
    openFiles.close(segment.file)
    throw error
  }
  log.writer.created()
}

/** Writes what is queued, and removes the zeros at the end of a preallocated file. */
export function trim(log: LogState, segment: Segment): void {
  log.writer.write()
  if (!log.isOffline && !log.isUnmade) removeZeros(log, segment)
}

function removeZeros(log: LogState, segment: Segment): void {
  const { files, openFiles } = log.options
  if (files.sizeOf(segment.file.path) === segment.sizeInBytes) return
  files.ftruncate(openFiles.use(segment.file), segment.sizeInBytes)
  log.writer.resized(segment)
}

/** Deletes the files of segments that were removed from the log. First flushes the log, including the removed segments:
 *  a crash can bring those segments back, and recovery would truncate the log at an incomplete segment. Then renames
 *  the files to `.deleted`, and deletes them after file.delete.delay.ms, because reads may still use them. */
export async function retireSegments(log: LogState, removed: readonly Segment[]): Promise<void> {
  const { files, openFiles } = log.options
  const place = { files, openFiles, directory: log.directory }
  const firstBaseOffset = log.segments.first.baseOffset
  const isGone = (): boolean => log.isOffline || log.directory !== place.directory
  try {
    await renameInTurn(log, async () => {
      syncActiveIfEmpty(log)
      await log.writer.flush()
      await removeNewMark(log)
      await markDeleted(place, removed, isGone)
      if (!isGone()) await log.snapshots.deleteBelow(firstBaseOffset)
    })
  } catch (error) {
    for (const segment of removed) openFiles.close(segment.file)
    if (!isGone()) throw error
  }
  if (!isGone()) deleteLater(log, removed, place.directory)
}

/** Deletes the `.deleted` files of the segments after file.delete.delay.ms, or at once on a full disk. Until the log's
 *  first segment is recorded, they show that the segments before it are not lost. */
export function deleteLater(log: LogState, removed: readonly Segment[], directory: string): void {
  const { files, openFiles, clock } = log.options
  const place = { files, openFiles, directory }
  const deleteFiles = async (): Promise<void> => {
    let recorded: Offset
    // Retention may remove a compacted segment meanwhile, whose files then have the same names as these.
    do {
      // The directory of a closed log may belong to another process by now.
      if (log.isOffline) return
      recorded = log.segments.first.baseOffset
      await log.options.recordFirstSegment?.()
    } while (recorded === removed[0]?.baseOffset && recorded !== log.segments.first.baseOffset)
    await Promise.all(removed.map(segment => deleteMarkedFiles(place, segment)))
  }
  // Only a shortage of descriptors is retried. The next startup deletes leftover files, and if the disk is broken, the
  // next write reports it.
  const deleteAfter = (delayMs: number): void => {
    clock.after(delayMs, () => {
      deleteFiles().catch(error => {
        if (isFailure(error, 'ERR_TOO_MANY_FILES')) deleteAfter(RETRY_MS)
      })
    })
  }
  deleteAfter(log.options.diskSpace.wasLow ? 0 : log.config.fileDeleteDelayMs)
}
