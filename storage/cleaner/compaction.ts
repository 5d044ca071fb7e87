// The decisions of compaction, without I/O: which part of a log can be compacted, which segments are merged, which
// records of a batch stay. Invariants: the newest record of each key stays; offsets never change; a tombstone stays
// until its delete horizon has passed (KIP-534). The first compaction of a tombstone sets its delete horizon. The rules
// follow Kafka's Cleaner.java, LogCleanerManager.java and MemoryRecords.filterTo.
import {
  baseOffset,
  baseSequence,
  baseTimestamp,
  compressionOf,
  hasDeleteHorizon,
  isControl,
  isTransactional,
  lastOffset,
  lastOffsetDelta,
  maxTimestamp,
  NO_TIMESTAMP,
  partitionLeaderEpoch,
  producerEpoch,
  producerId,
  recordCount,
  sizeInBytes,
  timestampTypeOf
} from '../../protocol/records/batch.ts'
import { type BatchFrame, RecordsWriter, sealBatch } from '../../protocol/records/builder.ts'
import { RecordCursor } from '../../protocol/records/records.ts'
import type { Offset, TimestampMs } from '../../protocol/types.ts'
import type { ProducerStates } from '../log/producers/producers.ts'
import type { LogConfig } from '../log/segments/config.ts'
import type { OffsetMap } from './offset-map.ts'

/** What the functions in this file need to know about a segment. */
export interface SegmentView {
  readonly baseOffset: Offset
  readonly sizeInBytes: number
  readonly largestTimestamp: TimestampMs
  /** Largest timestamp of the first batch; -1 if that batch has no timestamp or the segment is empty. */
  readonly firstTimestamp: TimestampMs
  readonly indexSizeInBytes: number
}

export interface LogView<S extends SegmentView = SegmentView> {
  /** All segments except the active one. */
  readonly closed: readonly S[]
  readonly activeBaseOffset: Offset
  readonly logStartOffset: Offset
  readonly logEndOffset: Offset
  /** Only records below this offset are compacted. It is at most the last stable offset and the recovery point. */
  readonly stableOffset: Offset
}

/** The part of a log that can be compacted, and whether compacting it is worth the effort. */
export interface Cleanable {
  /** Everything below this offset has already been compacted. */
  readonly firstDirtyOffset: Offset
  readonly firstUncleanableOffset: Offset
  /** The fraction of the bytes below `firstUncleanableOffset` that are dirty. */
  readonly dirtyRatio: number
  readonly cleanableBytes: number
  readonly isDue: boolean
}

/** Determines which part of the log can be compacted, like Kafka's LogCleanerManager.cleanableOffsets and LogToClean.
 *  `recorded` is the offset at which the last compaction ended. That offset is ignored if it lies outside of the
 *  log. */
export function cleanableOf(
  log: LogView,
  recorded: Offset | undefined,
  config: LogConfig,
  nowMs: TimestampMs
): Cleanable {
  const isKnown = recorded !== undefined && recorded >= log.logStartOffset && recorded <= log.logEndOffset
  const firstDirtyOffset = isKnown ? recorded : log.logStartOffset
  const dirty = log.closed.filter((_, index) => endOf(log, index) > firstDirtyOffset)
  const tooYoung =
    config.minCompactionLagMs > 0
      ? dirty.find(segment => segment.largestTimestamp > nowMs - config.minCompactionLagMs)
      : undefined
  const bound = Math.min(log.stableOffset, log.activeBaseOffset, tooYoung?.baseOffset ?? Number.POSITIVE_INFINITY)
  const firstUncleanableOffset = Math.max(firstDirtyOffset, bound)
  let cleanBytes = 0
  let cleanableBytes = 0
  for (const segment of log.closed) {
    if (segment.baseOffset < firstDirtyOffset && !dirty.includes(segment)) cleanBytes += segment.sizeInBytes
    else if (segment.baseOffset < firstUncleanableOffset) cleanableBytes += segment.sizeInBytes
  }
  const total = cleanBytes + cleanableBytes
  const dirtyRatio = total === 0 ? 0 : cleanableBytes / total
  const isOverdue = hasWaitedTooLong(dirty, config, nowMs)
  const isDue = cleanableBytes > 0 && firstUncleanableOffset > firstDirtyOffset
  return {
    firstDirtyOffset,
    firstUncleanableOffset,
    dirtyRatio,
    cleanableBytes,
    isDue: isDue && (dirtyRatio > config.minCleanableDirtyRatio || isOverdue)
  }
}

function endOf(log: LogView, index: number): Offset {
  return log.closed[index + 1]?.baseOffset ?? log.activeBaseOffset
}

/** Whether a segment has waited for compaction longer than max.compaction.lag.ms (KIP-354). */
function hasWaitedTooLong(dirty: readonly SegmentView[], config: LogConfig, nowMs: TimestampMs): boolean {
  if (config.maxCompactionLagMs === Number.POSITIVE_INFINITY) return false
  const oldest = Math.max(0, nowMs - config.maxCompactionLagMs)
  return dirty.some(segment => segment.firstTimestamp > 0 && segment.firstTimestamp < oldest)
}

/** Groups consecutive segments. Each group is merged into one segment of at most segment.bytes, so that compaction does
 *  not leave ever smaller segments. `ends[i]` is the end offset of segment i. */
export function groupSegments<S extends SegmentView>(
  segments: readonly S[],
  ends: readonly Offset[],
  config: LogConfig
): S[][] {
  const groups: S[][] = []
  let group: S[] = []
  let bytes = 0
  let indexBytes = 0
  segments.forEach((segment, index) => {
    const first = group[0]
    const fits =
      first !== undefined &&
      bytes + segment.sizeInBytes <= config.segmentBytes &&
      indexBytes + segment.indexSizeInBytes <= config.segmentIndexBytes &&
      ends[index]! - 1 - first.baseOffset <= 0x7fffffff
    if (!fits) {
      group = []
      groups.push(group)
      bytes = indexBytes = 0
    }
    group.push(segment)
    bytes += segment.sizeInBytes
    indexBytes += segment.indexSizeInBytes
  })
  return groups
}

/** Work that yields after every STEP_RECORDS records, so that its caller can let other work run. */
export type Steps<T> = Generator<void, T, void>
export const STEP_RECORDS = 1024

export interface CompactionRules {
  readonly map: OffsetMap
  /** -Infinity while the time is in doubt. No delete horizon is then set, and none has passed. */
  readonly nowMs: TimestampMs
  readonly deleteRetentionMs: number
  /** Tombstones and markers stay after their delete horizon. */
  readonly keepsTombstones?: boolean
  /** So do those from this offset on. */
  readonly heldFrom?: Offset
  /** Called when a tombstone or a marker is removed after its delete horizon, with the end offset of its batch. */
  readonly onExpired?: (endOffset: Offset) => void
}

/** Decides whether a tombstone or a marker of this batch is removed, and reports it if so. */
function expire(buffer: Buffer, at: number, rules: CompactionRules): boolean {
  const { nowMs, keepsTombstones, heldFrom = Number.POSITIVE_INFINITY, onExpired } = rules
  const isHeld = keepsTombstones || lastOffset(buffer, at) >= heldFrom
  const isExpired = !isHeld && hasDeleteHorizon(buffer, at) && nowMs >= baseTimestamp(buffer, at)
  if (isExpired) onExpired?.(lastOffset(buffer, at) + 1)
  return isExpired
}

/** Whether a batch must be kept even if all its records are removed, because producer state is rebuilt from its header.
 *  True for the last batch of a known producer, because that batch has the producer's last sequence number. Also true
 *  for a marker with the producer's current epoch, if the producer has written no batch in that epoch. */
export function holdsProducerState(producers: ProducerStates, buffer: Buffer, at: number): boolean {
  const state = producers.get(producerId(buffer, at))
  if (state === undefined) return false
  const last = state.batches.at(-1)
  if (last !== undefined) return last.lastOffset === lastOffset(buffer, at)
  return isControl(buffer, at) && producerEpoch(buffer, at) === state.producerEpoch
}

/** Compacts a marker after all batches of its transaction were removed. Like a tombstone, the marker stays until its
 *  delete horizon, because a consumer may have read the records before they were removed. */
export function* compactMarker(
  buffer: Buffer,
  at: number,
  rules: CompactionRules,
  keepsEmpty: boolean
): Steps<Buffer | null> {
  const hasHorizon = hasDeleteHorizon(buffer, at)
  const isOver = recordCount(buffer, at) === 0 || expire(buffer, at, rules)
  if (isOver) return keepsEmpty ? emptied(buffer, at) : null
  const horizon = rules.nowMs + rules.deleteRetentionMs
  if (hasHorizon || !Number.isSafeInteger(horizon)) return buffer.subarray(at, at + sizeInBytes(buffer, at))
  return yield* rewritten(buffer, at, new RecordCursor(buffer, at), [true], horizon)
}

/** Returns what remains of a batch: the original bytes, a smaller batch, or null. With `keepsEmpty`, the header remains
 *  even if no record does. The caller must have checked the batch. */
export function* compactBatch(
  buffer: Buffer,
  at: number,
  rules: CompactionRules,
  keepsEmpty: boolean
): Steps<Buffer | null> {
  const original = buffer.subarray(at, at + sizeInBytes(buffer, at))
  if (isControl(buffer, at)) return original
  const cursor = new RecordCursor(buffer, at)
  const kept: boolean[] = []
  let keptCount = 0
  let hasTombstone = false
  while (cursor.next()) {
    const stays = recordStays(cursor, buffer, at, rules)
    kept.push(stays)
    if (kept.length % STEP_RECORDS === 0) yield
    if (!stays) continue
    keptCount++
    if (cursor.valueLength < 0) hasTombstone = true
  }
  if (keptCount === 0) return keepsEmpty ? emptied(buffer, at) : null
  const horizon = rules.nowMs + rules.deleteRetentionMs
  const setsHorizon = hasTombstone && !hasDeleteHorizon(buffer, at) && Number.isSafeInteger(horizon)
  if (keptCount === kept.length && !setsHorizon) return original
  return yield* rewritten(buffer, at, cursor, kept, setsHorizon ? horizon : undefined)
}

/** Whether a record stays, as in Kafka's Cleaner.shouldRetainRecord. Records without a key are removed; they can only
 *  date from before compaction was enabled for the topic. */
function recordStays(cursor: RecordCursor, buffer: Buffer, at: number, rules: CompactionRules): boolean {
  const { map } = rules
  const offset = baseOffset(buffer, at) + cursor.offsetDelta
  if (offset > map.latestOffset) return true
  if (cursor.keyLength < 0) return false
  if (offset < map.get(cursor.key as Buffer)) return false
  return cursor.valueLength >= 0 || !expire(buffer, at, rules)
}

function* rewritten(
  buffer: Buffer,
  at: number,
  cursor: RecordCursor,
  kept: readonly boolean[],
  newHorizon: TimestampMs | undefined
): Steps<Buffer> {
  const base = baseTimestamp(buffer, at)
  const newBase = newHorizon ?? base
  const writer = new RecordsWriter(cursor.payload.length)
  let largest = NO_TIMESTAMP
  let count = 0
  cursor.rewind()
  for (const stays of kept) {
    cursor.next()
    if (!stays) continue
    const timestamp = base + cursor.timestampDelta
    const body = cursor.payload.subarray(cursor.bodyAt, cursor.end)
    writer.recordOf(timestamp - newBase, cursor.offsetDelta, body)
    largest = Math.max(largest, timestamp)
    count++
    if (count % STEP_RECORDS === 0) yield
  }
  const isAppendTime = timestampTypeOf(buffer, at) === 'LogAppendTime'
  return seal(buffer, at, {
    hasHorizon: newHorizon !== undefined || hasDeleteHorizon(buffer, at),
    records: writer.written,
    frame: {
      lastOffsetDelta: lastOffsetDelta(buffer, at),
      baseTimestamp: newBase,
      maxTimestamp: isAppendTime ? maxTimestamp(buffer, at) : largest,
      recordCount: count
    }
  })
}

/** Returns only the header of the batch, which preserves offsets and sequence numbers
 *  (DefaultRecordBatch.writeEmptyHeader). */
export function emptied(buffer: Buffer, at: number): Buffer {
  return seal(buffer, at, {
    hasHorizon: false,
    records: Buffer.alloc(0),
    frame: {
      lastOffsetDelta: lastOffsetDelta(buffer, at),
      baseTimestamp: NO_TIMESTAMP,
      maxTimestamp: maxTimestamp(buffer, at),
      recordCount: 0
    }
  })
}

function seal(
  buffer: Buffer,
  at: number,
  o: { readonly hasHorizon: boolean; readonly records: Buffer; readonly frame: BatchFrame }
): Buffer {
  return sealBatch(
    {
      baseOffset: baseOffset(buffer, at),
      partitionLeaderEpoch: partitionLeaderEpoch(buffer, at),
      compression: o.frame.recordCount === 0 ? 'none' : compressionOf(buffer, at),
      timestampType: timestampTypeOf(buffer, at),
      producerId: producerId(buffer, at),
      producerEpoch: producerEpoch(buffer, at),
      baseSequence: baseSequence(buffer, at),
      transactional: isTransactional(buffer, at),
      control: isControl(buffer, at),
      ...(o.hasHorizon ? { deleteHorizonMs: o.frame.baseTimestamp } : {})
    },
    o.frame,
    o.records
  )
}
