// Deletes old segments by log start offset, age and size (UnifiedLog.deleteOldSegments). Deletion begins with the
// oldest segment and stops at the first one that must be kept. A segment with records at or above the high watermark is
// always kept. Retention by age and size also keeps records at or above the last stable offset, because read_committed
// consumers have not been able to read them yet.
import assert from 'node:assert/strict'
import type { Offset, TimestampMs } from '../../protocol/types.ts'
import { lastStableOffset } from './read/committed-read.ts'
import { retireSegments, roll } from './segment-life.ts'
import type { LogConfig } from './segments/config.ts'
import type { Segment } from './segments/segment.ts'
import type { Segments } from './segments/segments.ts'
import type { LogState } from './state/state.ts'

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
  log.epochs.truncateFromStart(log.logStartOffset)
}

/** Removes the oldest segments by log start offset, size and age, and returns how many were removed. The age of a
 *  segment is used only if checkAges has verified that age. */
export function deleteOldSegments(log: LogState, highWatermark: Offset, nowMs: TimestampMs): number {
  if (log.isOffline || log.truncation.isRunning || log.isUnmade) return 0
  const { segments, logStartOffset, logEndOffset } = log
  log.writer.write()
  const stableOffset = lastStableOffset(log, highWatermark)
  const count = countDeletable({ segments, logStartOffset, logEndOffset, stableOffset, nowMs }, log.config)
  if (count === 0) return 0
  if (count === segments.count) roll(log, nowMs)
  if (log.isOffline) return 0
  const removed = segments.replace(0, count)
  advanceLogStartOffset(log, segments.first.baseOffset)
  retireSegments(log, removed).catch(error => log.writer.fail(error, 'write'))
  return count
}

/** How many segments may be deleted, counted from the oldest one. If all segments may be deleted, the caller must first
 *  start a new segment. */
function countDeletable(view: RetentionView, config: LogConfig): number {
  const byStart = countWhile(view, (_, end) => end <= view.logStartOffset)
  // Retention by age and size applies only if cleanup.policy contains `delete`. The policy may be empty (KIP-1161).
  if (!config.deletes) return byStart
  return Math.max(byStart, countExpired(view, config), countBeyondSize(view, config))
}

/** The segment that retention deletes next; null if the log has no records. */
export function oldestSegment({ segments }: LogState): { bytes: number; largestTimestamp: TimestampMs } | null {
  const { sizeInBytes, largestTimestamp } = segments.first
  return sizeInBytes === 0 ? null : { bytes: sizeInBytes, largestTimestamp }
}

function countExpired(view: RetentionView, config: LogConfig): number {
  return countWhile(view, segment => !segment.isAgeDoubtful && hasExpired(segment, config, view.nowMs))
}

/** Whether the largest known timestamp of the segment is older than retention.ms. */
export function hasExpired(segment: Segment, { deletes, retentionMs }: LogConfig, nowMs: TimestampMs): boolean {
  return deletes && retentionMs >= 0 && nowMs - segment.largestTimestamp > retentionMs
}

function countBeyondSize(view: RetentionView, config: LogConfig): number {
  if (config.retentionBytes < 0) return 0
  let excess = view.segments.sizeInBytes - config.retentionBytes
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
