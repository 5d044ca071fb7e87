// Truncates a log, to an offset or completely. There are three steps: find the first batch to remove; durably lower the
// recovery point and the synced end in the checkpoint files; truncate the log files. The log accepts appends again only
// when the truncation itself is durable. Otherwise, after a crash, old bytes could return under offsets that were
// assigned again. A truncation first waits for other work on the log's files.

import path from 'node:path'
import { MoldauError } from '../../protocol/failure.ts'
import { lastOffset, sizeInBytes } from '../../protocol/records/batch.ts'
import type { Offset, TimestampMs } from '../../protocol/types.ts'
import { checkpointsIdle } from './checkpoint.ts'
import { forgetDeletedTime } from './deleted-times.ts'
import { readProducers, splitProducers } from './producers/producer-snapshots.ts'
import { slicesAndRanges } from './read/checked-scan.ts'
import { isGapSuspect } from './read/gap-check.ts'
import { locate } from './read/times.ts'
import { removeNewMark } from './segment-life.ts'
import { EPOCHS_FILE } from './segments/file-names.ts'
import { positionsIn } from './segments/scan.ts'
import { Segment } from './segments/segment.ts'
import { deleteSegmentFiles } from './segments/segment-files.ts'
import { CHECKSUMS_FILE } from './state/checksums.ts'
import { damageFailure } from './state/damage.ts'
import type { QuarantineWriter } from './state/options.ts'
import type { LogState } from './state/state.ts'
import { firstDifference, type RemoteEnd, startWith } from './tiers.ts'
import { writeChecksums } from './write-checksums.ts'

export class Truncation {
  readonly #log: LogState

  constructor(log: LogState) {
    this.#log = log
  }

  /** Truncates the log to at most `offset`, removing whole batches, and rebuilds the producer state. The truncation is
   *  durable when the promise resolves. Until then, nothing may be appended. Returns the new log end offset. With
   *  `quarantines`, the removed batches are kept outside of the log. */
  async truncateTo(offset: Offset, quarantines: boolean, isUncommitted: boolean): Promise<Offset> {
    const log = this.#log
    if (offset >= log.logEndOffset) {
      // The epochs that began at or beyond `offset` are removed, because this log contains no batch from those epochs
      // (UnifiedLog.truncateTo).
      log.epochs.truncateFromEnd(offset)
      return log.logEndOffset
    }
    await this.#start(async () => {
      const keeper = quarantines ? this.#keeperFrom(Math.max(offset, log.localStartOffset), isUncommitted) : undefined
      await this.#truncateAt(offset, keeper)
      await keeper?.finish()
    })
    return log.logEndOffset
  }

  /** The keeper passes over the segments that end before `from`. */
  #keeperFrom(from: Offset, isUncommitted = false): QuarantineWriter | undefined {
    const { options, segments, logEndOffset } = this.#log
    const keeper =
      from < logEndOffset
        ? options.beginQuarantine?.(options.topicPartition, from, logEndOffset, isUncommitted)
        : undefined
    const firstBase = segments.at(Math.max(0, segments.floorIndex(from)))!.baseOffset
    return (
      keeper && {
        copy: async (segment, ...place) =>
          segment.baseOffset < firstBase ? undefined : keeper.copy(segment, ...place),
        move: async segment => (segment.baseOffset < firstBase ? undefined : keeper.move(segment)),
        finish: () => keeper.finish()
      }
    )
  }

  async #truncateAt(offset: Offset, keeper: QuarantineWriter | undefined): Promise<void> {
    const log = this.#log
    // Below its first segment, a tiered log has no producer state to go on with. It must keep its log start offset.
    if (offset < log.localStartOffset) return await this.#restartAt(Math.min(offset, log.logStartOffset), keeper)
    const cut = await planTruncation(log, offset)
    if (cut.end < log.logStartOffset) return await this.#restartAt(log.logStartOffset, keeper)
    await keeper?.copy(log.segments.at(cut.index)!, cut.position, cut.end)
    await this.#hideFrom(cut.end)
    await performTruncation(log, cut, keeper)
    await rebuildProducers(log, cut.end)
  }

  /** Deletes all records. The log then begins and ends at `offset`. */
  async truncateFullyAndStartAt(offset: Offset): Promise<Offset> {
    await this.#start(() => this.#restartAt(offset))
    return this.#log.logEndOffset
  }

  /** Deletes all records, and continues the remote log. After a crash, the log has its old records, or none and ends
   *  below the remote log's end, or is complete: the new segment is created only when epochs and snapshot are durable.
   *  Records that differ from those of the remote log are quarantined. */
  async beginAt(end: RemoteEnd): Promise<Offset> {
    const log = this.#log
    const { endOffset, epochs, producers } = end
    if (producers === null) return await this.truncateFullyAndStartAt(endOffset)
    const start = Math.min(startWith(log, end), endOffset)
    const files = splitProducers(producers)
    await this.#start(async () => {
      const keeper = this.#keeperFrom(firstDifference(log, end))
      await this.#restartAt(Math.min(log.logStartOffset, start, endOffset - 1), keeper)
      await keeper?.finish()
      log.epochs.replaceBelow(endOffset, epochs)
      log.epochs.truncateFromStart(start)
      if (files.older !== null) await log.snapshots.replaceOlder(endOffset, files.older)
      await log.snapshots.replace(endOffset, files.snapshot)
      const text = Buffer.from(log.epochs.format(), 'latin1')
      await log.options.files.writeFileAtomically(path.join(log.directory, EPOCHS_FILE), text)
      readProducers(log.producers, files, endOffset)
      log.logStartOffset = start
      log.logEndOffset = endOffset
      await replaceAll(log, endOffset)
      await log.snapshots.deleteBelow(endOffset)
    })
    return log.logEndOffset
  }

  #start(truncate: () => Promise<void>): Promise<void> {
    const done = this.#run(truncate)
    this.#log.truncation.last = done.catch(() => {})
    return done
  }

  async #run(truncate: () => Promise<void>): Promise<void> {
    const log = this.#log
    const { truncation, writer, places } = log
    truncation.isRunning = true
    try {
      await truncation.replacing
      await writer.made()
      await writer.flush()
      await checkpointsIdle(log)
      places.invalidate()
      await truncate()
      writer.restartAt(log.logEndOffset)
      truncation.count++
      writeChecksums(log)
    } catch (error) {
      writer.fail(error, 'write')
      throw error
    } finally {
      places.invalidate()
      truncation.isRunning = false
    }
  }

  async #restartAt(offset: Offset, keeper?: QuarantineWriter): Promise<void> {
    const log = this.#log
    await log.options.recordFirstSegment?.()
    await removeNewMark(log)
    // The new segment takes the file of this one.
    const reused = [...log.segments].find(each => each.baseOffset === offset)
    if (reused) await keeper?.copy(reused, 0, offset)
    await forgetDeletedTime(log)
    await this.#hideFrom(offset)
    log.logStartOffset = offset
    log.recordedStart = null
    // No batch of an earlier epoch remains (UnifiedLog.truncateFullyAndStartAt).
    log.epochs.truncateFromEnd(0)
    // Recovery would take the old epochs for those of the records before `offset`. It rebuilds a missing file.
    await log.options.files.unlink(path.join(log.directory, EPOCHS_FILE))
    log.producers.clear()
    await log.snapshots.deleteBelow(offset)
    await replaceAll(log, offset, keeper)
  }

  /** Lowers the offsets in the checkpoint files, and then the log end offset. From then on, no read goes beyond
   *  `end`. */
  async #hideFrom(end: Offset): Promise<void> {
    const log = this.#log
    await log.options.beforeTruncation?.(end)
    log.logEndOffset = end
    log.recoveryPoint = Math.min(log.recoveryPoint, end)
    log.removals.truncateTo(end)
    log.tail.truncateTo(end)
    log.epochs.truncateFromEnd(end)
    for (const offset of log.checkpoint.atRolls?.keys() ?? []) if (offset > end) log.checkpoint.atRolls?.delete(offset)
    await log.snapshots.deleteAbove(end)
    // After a crash, the truncated indexes would look damaged.
    await log.options.files.unlink(path.join(log.directory, CHECKSUMS_FILE))
  }
}

/** Where to truncate the log. Everything after `position` in the segment at `index` is removed, and all later segments
 *  too. */
export interface TruncationPlan {
  readonly index: number
  readonly position: number
  /** End offset of the last remaining batch. */
  readonly end: Offset
  readonly newest: { readonly timestamp: TimestampMs; readonly last: Offset }
}

/** Finds the first batch to remove: the one that ends at or after `offset`. That batch is removed completely. */
export async function planTruncation(log: LogState, offset: Offset): Promise<TruncationPlan> {
  const index = Math.max(0, log.segments.floorIndex(offset - 1))
  const segment = log.segments.at(index)!
  segment.loadIndexes()
  const found = await locate(log, segment, offset)
  // The records of the range below `offset` are cut too. They may be committed, so this replica must not lead.
  if (found.damage && found.damage.start.offset < offset) await reportLoss(log, damageFailure(found.damage))
  if (found.position === segment.sizeInBytes && found.endOffset < offset && isGapSuspect(log, segment)) {
    const what = `offsets ${found.endOffset} to ${offset - 1} are missing after ${segment.file.path}`
    await reportLoss(log, new MoldauError('ERR_LOG_CORRUPT', what))
  }
  return { index, position: found.position, end: found.endOffset, newest: found.newest }
}

/** The cut removes the damage too, so a start could not find out that records are missing. */
async function reportLoss({ options }: LogState, error: MoldauError): Promise<void> {
  options.onReadFailure?.(error)
  await options.recordLoss?.(options.topicPartition)
}

export async function performTruncation(log: LogState, cut: TruncationPlan, keeper?: QuarantineWriter): Promise<void> {
  const { segments } = log
  const { files, openFiles, isUrgent } = log.options
  const place = { files, openFiles, directory: log.directory }
  for (const segment of segments.replace(cut.index + 1, segments.count - cut.index - 1).reverse()) {
    await keeper?.move(segment)
    await deleteSegmentFiles(place, segment)
  }
  const { active } = segments
  active.truncate(cut.end, cut.position)
  log.damage.cut(active, cut.position)
  active.abortedIndex?.truncateTo(cut.end)
  active.isAgeDoubtful = true
  if (cut.newest.timestamp >= 0) active.noteTimestamp(cut.newest.last, cut.newest.timestamp)
  // The indexes must be durable, because the recovery point may equal the new end of the log, and recovery checks
  // nothing below the recovery point. They are synced before the file is cut: a process that starts in between would
  // take the log for complete, and a later power loss would bring back the entries of the removed batches.
  active.seal()
  active.writeIndexes()
  await active.syncIndexes(isUrgent ?? false)
  const fd = openFiles.pin(active.file)
  try {
    files.ftruncate(fd, cut.position)
    await files.fdatasync(fd, isUrgent)
  } finally {
    openFiles.unpin(active.file)
  }
  await files.syncDirectory(log.directory)
}

/** Replaces all segments by an empty one at `offset`. The new segment is created first. Then the old segments are
 *  deleted, starting with the oldest. So after a crash, the log ends either at its old end or at the new start. */
export async function replaceAll(log: LogState, offset: Offset, keeper?: QuarantineWriter): Promise<void> {
  const { files, openFiles, clock, isUrgent } = log.options
  const place = { files, openFiles, directory: log.directory }
  const size = { sizeInBytes: 0, createdMs: clock.nowMs(), rollJitterMs: 0 }
  const segment = new Segment(files, log.directory, offset, size)
  segment.resetIndexes()
  const replaced = log.segments.replace(0, log.segments.count, [segment])
  for (const old of replaced) openFiles.close(old.file)
  openFiles.create(segment.file)
  const fd = openFiles.pin(segment.file)
  try {
    files.ftruncate(fd, 0)
    await files.fdatasync(fd, isUrgent)
  } finally {
    openFiles.unpin(segment.file)
  }
  await files.syncDirectory(log.directory)
  for (const old of replaced) {
    if (old.baseOffset !== offset) await keeper?.move(old)
    if (old.baseOffset !== offset) await deleteSegmentFiles(place, old)
    else if (old.abortedIndex) await files.unlink(old.abortedIndex.path)
  }
  await files.syncDirectory(log.directory)
}

/** Rebuilds the state of the producers from the newest readable snapshot and the batches after it. */
export async function rebuildProducers(log: LogState, end: Offset): Promise<void> {
  const from = await loadSnapshot(log, end)
  const { openFiles } = log.options
  for (const segment of log.segments) {
    const next = log.segments.at(log.segments.indexOf(segment) + 1)
    if (next && next.baseOffset <= from) continue
    const fd = openFiles.pin(segment.file)
    try {
      segment.loadIndexes()
      for await (const slice of slicesAndRanges({ log, segment, fd }, from)) {
        if ('endOffset' in slice) {
          // A repair of the range would not bring back what the producers' state lacks. Only a new copy of the log does.
          if (slice.endOffset > from) log.options.onReadFailure?.(damageFailure(slice))
          continue
        }
        const { buffer } = slice
        for (const at of positionsIn(buffer)) {
          if (lastOffset(buffer, at) < from) continue
          log.producers.update(buffer.subarray(at, at + sizeInBytes(buffer, at)), 0)
        }
      }
    } finally {
      openFiles.unpin(segment.file)
    }
  }
}

async function loadSnapshot(log: LogState, end: Offset): Promise<Offset> {
  for (const offset of log.snapshots.atOrBelow(end)) {
    // A snapshot below the first segment cannot be brought up to date, because the batches after that snapshot were
    // deleted.
    if (offset < log.segments.first.baseOffset) break
    if (await log.snapshots.load(offset, log.producers)) return offset
  }
  log.producers.clear()
  return log.segments.first.baseOffset
}
