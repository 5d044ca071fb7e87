// Deletes old segments by log start offset, age and size (UnifiedLog.deleteOldSegments). Deletion begins with the
// oldest segment and stops at the first one that must be kept. A segment with records at or above the high watermark is
// always kept. Retention by age and size also keeps records at or above the last stable offset, because read_committed
// consumers have not been able to read them yet.
//
// In a tiered log, retention.ms and retention.bytes delete nothing here: the leader applies them by raising the log start
// offset. local.retention.ms and local.retention.bytes delete segments that are in the store, and the log start stays.
import assert from 'node:assert/strict'
import { hasSegments } from '../../protocol/cluster/remote-log.ts'
import type { Offset, TimestampMs } from '../../protocol/types.ts'
import { recordDeletedTime } from './deleted-times.ts'
import { lastStableOffset } from './read/committed-read.ts'
import { retireSegments, roll } from './segment-life.ts'
import type { LogConfig } from './segments/config.ts'
import type { Segment } from './segments/segment.ts'
import type { Segments } from './segments/segments.ts'
import type { LogState } from './state/state.ts'
import { continues } from './tiers.ts'

interface RetentionView {
  readonly segments: Segments
  readonly logStartOffset: Offset
  readonly logEndOffset: Offset
  readonly stableOffset: Offset
  readonly nowMs: TimestampMs
}

/** Moves the log start to `to`, but never backwards. This hides the records below `to` from readers, and the next
 *  retention check deletes their segments. */
export function advanceLogStartOffset(log: LogState, to: Offset): void {
  assert(to <= log.logEndOffset)
  if (to > log.logStartOffset) log.logStartOffset = to
  log.recordedStart = null
  log.epochs.truncateFromStart(log.logStartOffset)
}

/** Removes the oldest segments by log start offset, size and age, and returns how many were removed. The age of a
 *  segment is used only if checkAges has verified that age. Ages are measured at `expiryMs`. `deletableEnd` can
 *  lower the new log start offset. */
export function deleteOldSegments(
  log: LogState,
  highWatermark: Offset,
  nowMs: TimestampMs,
  expiryMs = nowMs,
  deletableEnd = (end: Offset): Offset => end
): number {
  if (log.isOffline || log.truncation.isRunning || log.isUnmade) return 0
  const { segments, logStartOffset, logEndOffset } = log
  log.writer.write()
  const stableOffset = lastStableOffset(log, highWatermark)
  const view = { segments, logStartOffset, logEndOffset, stableOffset, nowMs: expiryMs }
  const due = countDeletable(view, log.config)
  const count = log.config.tiering ? Math.min(due, countDispensable(log, view)) : countAllowed(view, due, deletableEnd)
  // The active segment of a tiered log is closed even if it has to stay, so that a quiet topic reaches the store.
  if (count === segments.count || (due === segments.count && log.config.tiering?.copies)) roll(log, nowMs)
  if (count === 0 || log.isOffline) return 0
  recordDeletedTime(log, segments.at(count)!.baseOffset)
  const removed = segments.replace(0, count)
  if (!log.config.tiering) advanceLogStartOffset(log, segments.first.baseOffset)
  retireSegments(log, removed).catch(error => log.writer.fail(error, 'write'))
  return count
}

/** How many segments may be deleted, counted from the oldest one. If all segments may be deleted, the caller must first
 *  start a new segment. */
function countDeletable(view: RetentionView, config: LogConfig): number {
  const byStart = countWhile(view, (_, end) => end <= view.logStartOffset)
  return Math.max(byStart, countExpired(view, config), countBeyondSize(view, localRetentionBytes(config)))
}

function countAllowed(view: RetentionView, due: number, deletableEnd: (end: Offset) => Offset): number {
  if (due === 0) return 0
  const upto = deletableEnd(view.segments.at(due)?.baseOffset ?? view.logEndOffset)
  return Math.min(
    due,
    countWhile(view, (_, end) => end <= upto)
  )
}

/** How many segments of a tiered log are below the log start offset, or in the store. */
function countDispensable(log: LogState, view: RetentionView): number {
  const { remote, recoveryPoint, config, options } = log
  const isStored = config.tiering?.copies === true && hasSegments(remote) && continues(log, remote)
  // Above the recovery point, the batches are the only durable record of epochs and producers. A full disk has no room
  // for a checkpoint, though.
  const storedEnd = options.diskSpace.isLow ? remote.endOffset : Math.min(remote.endOffset, recoveryPoint)
  const upto = Math.max(view.logStartOffset, isStored ? storedEnd : 0)
  return countWhile(view, (_, end) => end <= upto)
}

/** How long the disk keeps records; -1: no limit. Without tiering, retention by age and size applies only if
 *  cleanup.policy contains `delete`. The policy may be empty (KIP-1161). */
export function localRetentionMs({ tiering, deletes, retentionMs }: LogConfig): number {
  return tiering ? tiering.localRetentionMs : deletes ? retentionMs : -1
}

function localRetentionBytes({ tiering, deletes, retentionBytes }: LogConfig): number {
  return tiering ? tiering.localRetentionBytes : deletes ? retentionBytes : -1
}

/** The segment that retention deletes next; null if the log has no records. */
export function oldestSegment({ segments }: LogState): { bytes: number; largestTimestamp: TimestampMs } | null {
  const { sizeInBytes, largestTimestamp } = segments.first
  return sizeInBytes === 0 ? null : { bytes: sizeInBytes, largestTimestamp }
}

function countExpired(view: RetentionView, config: LogConfig): number {
  return countWhile(view, segment => !segment.isAgeDoubtful && hasExpired(segment, config, view.nowMs))
}

/** Whether the largest known timestamp of the segment is older than the disk keeps records. A tiered log loses nothing
 *  with a local segment, so a timestamp in the future does not keep it (KAFKA-20609). */
export function hasExpired(segment: Segment, config: LogConfig, nowMs: TimestampMs): boolean {
  const retentionMs = localRetentionMs(config)
  if (retentionMs < 0) return false
  const { largestTimestamp, writtenMs } = segment
  return nowMs - (config.tiering ? Math.min(largestTimestamp, writtenMs) : largestTimestamp) > retentionMs
}

function countBeyondSize(view: RetentionView, retentionBytes: number): number {
  if (retentionBytes < 0) return 0
  let excess = view.segments.sizeInBytes - retentionBytes
  return countWhile(view, segment => {
    if (excess < segment.sizeInBytes) return false
    excess -= segment.sizeInBytes
    return true
  })
}

function countWhile(view: RetentionView, mayGo: (segment: Segment, end: Offset) => boolean): number {
  let count = 0
  for (;;) {
    const segment = view.segments.at(count)
    if (!segment) return count
    const next = view.segments.at(count + 1)
    const end = next ? next.baseOffset : view.logEndOffset
    // An empty active segment stays, because it receives the next batch.
    if (!next && segment.sizeInBytes === 0) return count
    if (end > view.stableOffset || !mayGo(segment, end)) return count
    count++
  }
}
