// Appends batches to a log, synchronously. First the batch is checked: the log must be online, the batch must obey the
// rules of its topic, and its producer must be allowed to send it. A batch that its producer has sent before is not
// appended again. If the segment is full, a new one is started. Then the offset and the leader epoch are set in the
// batch (the checksum does not cover them), and the state of epochs, producers and segment is updated.

import assert from 'node:assert/strict'
import { ErrorCode } from '../../protocol/errors.ts'
import { isFailure, MoldauError } from '../../protocol/failure.ts'
import {
  baseOffset,
  checkBatch,
  lastOffset,
  lastOffsetDelta,
  maxTimestamp,
  NO_LEADER_EPOCH,
  NO_TIMESTAMP,
  partitionLeaderEpoch,
  producerId,
  setBaseOffset,
  setPartitionLeaderEpoch,
  sizeInBytes,
  timestampTypeOf
} from '../../protocol/records/batch.ts'
import { emptyBatch } from '../../protocol/records/empty-batch.ts'
import type { LeaderEpoch, Offset, TimestampMs } from '../../protocol/types.ts'
import { noteAppended } from './checkpoint.ts'
import { findOlderBatches } from './older-search.ts'
import type { ProducerVerdict } from './producers/producers.ts'
import { rollFor } from './segment-life.ts'
import { RELATIVE_MAX } from './segments/offset-index.ts'
import { positionsIn, wholeBytes } from './segments/scan.ts'
import type { NextBatch } from './segments/segment.ts'
import type { LogState } from './state/state.ts'
import { type RecordError, validateClientBatch } from './write/validate.ts'

/** A gap costs a segment for each 2^31 offsets, and the checksum of a batch does not cover its offset. */
const GAP_MAX = 2 ** 41

export interface AppendOptions {
  readonly leaderEpoch: LeaderEpoch
  /** With the origin 'client', the append must be a single batch, and is validated against the topic's config. Batches
   *  of the other origins come from the broker itself and are trusted. */
  readonly origin: 'client' | 'coordinator' | 'quorum'
  readonly nowMs: TimestampMs
  /** True if write/validate.ts has already accepted the batch. */
  readonly isValid?: boolean
  /** Before this leader epoch, producers may have written to another log of this name. */
  readonly takeoverEpoch?: LeaderEpoch
  /** True if the caller has found the batch to be new, although its sequence numbers do not follow the last ones. */
  readonly ignoresSequence?: boolean
}

export type { RecordError }

export type AppendResult =
  | {
      readonly kind: 'appended'
      readonly baseOffset: Offset
      readonly lastOffset: Offset
      /** -1 if the records keep their creation time. */
      readonly logAppendTimeMs: TimestampMs
      readonly bytes: number
    }
  | {
      /** The producer has sent this batch before. The producer gets the same response as the first time, once the
       *  original batch is committed. */
      readonly kind: 'duplicate'
      readonly baseOffset: Offset
      readonly lastOffset: Offset
      readonly logAppendTimeMs: TimestampMs
    }
  | {
      /** The batch was not appended, and nothing has changed. */
      readonly kind: 'refused'
      readonly errorCode: number
      readonly errorMessage: string | null
      readonly recordErrors: readonly RecordError[]
    }

type Refused = Extract<AppendResult, { kind: 'refused' }>

/** Assigns offsets to one client batch, or to batches of the broker itself, and queues them for writing. */
export function appendAsLeader(log: LogState, records: Buffer, o: AppendOptions): AppendResult {
  assert(!log.truncation.isRunning)
  if (log.isOffline) return refused(ErrorCode.KAFKA_STORAGE_ERROR, 'the log is offline after a failed write or fsync')
  if (o.origin === 'client') return appendClientBatch(log, records, o)
  const first = log.logEndOffset
  let result: AppendResult = refused(ErrorCode.INVALID_RECORD, 'no batch')
  for (const at of positionsIn(records.subarray(0, wholeBytes(records)))) {
    result = appendBatch(log, records.subarray(at, at + sizeInBytes(records, at)), o)
    if (result.kind !== 'appended') return result
  }
  return result.kind === 'appended' ? { ...result, baseOffset: first, bytes: records.length } : result
}

function appendClientBatch(log: LogState, records: Buffer, o: AppendOptions): AppendResult {
  if (log.options.diskSpace.isLow) {
    const reason = 'the disk has less free space than its reserve (moldau.disk.reserve.bytes)'
    return refused(ErrorCode.KAFKA_STORAGE_ERROR, reason)
  }
  const valid = o.isValid
    ? ({ kind: 'valid', batch: records } as const)
    : validateClientBatch(records, log.config, o.nowMs)
  if (valid.kind !== 'valid') return valid
  log.options.diskSpace.note?.(valid.batch.length)
  return appendBatch(log, valid.batch, o)
}

function appendBatch(log: LogState, batch: Buffer, o: AppendOptions): AppendResult {
  const verdict = checkProducer(log, batch, o)
  const isLogAppendTime = timestampTypeOf(batch, 0) === 'LogAppendTime'
  if (verdict.kind === 'refused' && !followsTakeover(log, batch, verdict.errorCode, o))
    return refused(verdict.errorCode, verdict.errorMessage)
  // If the retry of a batch went to another topic of this name, kafkajs uses its sequence numbers for other records.
  if (verdict.kind === 'duplicate' && !precedesTakeover(log, verdict.lastOffset, o)) {
    const { baseOffset, lastOffset, timestamp } = verdict
    return { kind: 'duplicate', baseOffset, lastOffset, logAppendTimeMs: isLogAppendTime ? timestamp : -1 }
  }
  const base = log.logEndOffset
  const last = base + lastOffsetDelta(batch, 0)
  const timestamp = maxTimestamp(batch, 0)
  const failed = roll(log, { size: batch.length, last, maxTimestamp: timestamp, nowMs: o.nowMs })
  if (failed) return failed
  setBaseOffset(batch, 0, base)
  setPartitionLeaderEpoch(batch, 0, o.leaderEpoch)
  log.epochs.assign(o.leaderEpoch, base)
  updateProducer(log, batch)
  take(log, batch, base, last, timestamp)
  return {
    kind: 'appended',
    baseOffset: base,
    lastOffset: last,
    logAppendTimeMs: isLogAppendTime ? timestamp : -1,
    bytes: batch.length
  }
}

/** Whether the batch was refused only for sequence numbers that its producer may have used in that other log. */
function followsTakeover(log: LogState, batch: Buffer, errorCode: number, o: AppendOptions): boolean {
  if (errorCode !== ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER) return false
  const producer = log.producers.get(producerId(batch, 0))
  const last = producer?.batches.at(-1)
  if (producer === undefined || last === undefined || producer.currentTxnFirstOffset >= 0) return false
  return (log.epochs.epochForOffset(last.lastOffset) ?? -1) < (o.takeoverEpoch ?? -1)
}

/** False if retention has removed the epoch of the offset. */
function precedesTakeover(log: LogState, offset: number, { takeoverEpoch = -1 }: AppendOptions): boolean {
  return (log.epochs.epochForOffset(offset) ?? takeoverEpoch) < takeoverEpoch
}

function updateProducer(log: LogState, batch: Buffer): void {
  const aborted = log.producers.update(batch, 0)
  if (aborted === null) return
  try {
    log.segments.active.noteAborted(aborted)
  } catch (error) {
    // The index of aborted transactions could not be loaded. The log goes offline, because without the new entry,
    // consumers would treat the aborted records as committed.
    log.writer.fail(error, 'write')
    throw error
  }
}

/** Adds one complete batch at the end of the log. */
function take(log: LogState, batch: Buffer, base: Offset, last: Offset, timestamp: TimestampMs): void {
  assert(base >= log.logEndOffset && last >= base)
  const segment = log.segments.active
  assert(segment.offsetIndex.canHold(last), 'recovery would take the batch for a torn tail')
  const position = segment.sizeInBytes
  segment.note(last, timestamp, batch.length, log.config.indexIntervalBytes)
  log.logEndOffset = last + 1
  log.tail.append(batch, base, last)
  log.writer.queue(segment, position, batch, last + 1)
  noteAppended(log, batch.length)
}

/** Checks the batch against the last five batches of its producer. After a restart, some of those five may not be in
 *  memory. In that case the missing batches are read from the log, and a refused batch is checked again. */
function checkProducer(log: LogState, batch: Buffer, { origin, ignoresSequence }: AppendOptions): ProducerVerdict {
  const verdict = log.producers.check(batch, 0, origin, ignoresSequence)
  const lacking = verdict.kind === 'refused' ? log.producers.lackingOf(batch, 0) : null
  if (lacking === null) return verdict
  findOlderBatches(log, lacking)
  return log.producers.check(batch, 0, origin, ignoresSequence)
}

/** Rolls the segment if necessary. Returns a refusal if the new segment file cannot be created; the batch then gets no
 *  offset. That failure also takes the log offline, unless its cause is a shortage of file descriptors. */
function roll(log: LogState, batch: NextBatch): Refused | null {
  try {
    rollFor(log, batch)
  } catch (error) {
    if (!isFailure(error, 'ERR_TOO_MANY_FILES')) throw error
    return refused(ErrorCode.KAFKA_STORAGE_ERROR, 'too many open files for a new segment')
  }
  return log.isOffline ? refused(ErrorCode.KAFKA_STORAGE_ERROR, 'a new segment could not be created') : null
}

/** Appends batches from the leader's fetch response, keeping their offsets. If the leader epoch has changed since the
 *  fetch was sent, the response may contain batches with an epoch above `leaderEpoch`. Those batches are ignored
 *  (KAFKA-18723). With `isChecked`, the caller has verified the checksums. */
export function appendAsFollower(log: LogState, records: Buffer, leaderEpoch: LeaderEpoch, isChecked = false): void {
  assert(!log.truncation.isRunning)
  if (log.isOffline) throw new MoldauError('ERR_LOG_OFFLINE', 'the log is offline after a failed write or fsync')
  for (const at of positionsIn(records.subarray(0, wholeBytes(records)))) {
    const epoch = partitionLeaderEpoch(records, at)
    if (epoch > leaderEpoch) return
    if (!isChecked) checkBatch(records, at)
    const base = baseOffset(records, at)
    if (base < log.logEndOffset) {
      throw new MoldauError(
        'ERR_OUT_OF_RANGE',
        `cannot append a batch at offset ${base}: the log ends at ${log.logEndOffset}`
      )
    }
    const batch = records.subarray(at, at + sizeInBytes(records, at))
    const last = lastOffset(batch, 0)
    if (last < base)
      throw new MoldauError(
        'ERR_CORRUPT_BATCH',
        `the batch at offset ${base} is invalid: its last offset ${last} is lower`
      )
    const timestamp = maxTimestamp(batch, 0)
    if (last > highestNextOffset(log)) spanGap(log, base, epoch)
    rollOrThrow(log, batch.length, last, timestamp)
    // Call updateProducer before changing anything else, because it parses transaction markers and may throw.
    updateProducer(log, batch)
    log.epochs.assign(epoch, base)
    take(log, batch, base, last, timestamp)
    // The leader may run a moldau release that did not validate the timestamps in batch headers. So retention has to
    // verify the segment's largest timestamp before it deletes the segment by age.
    log.segments.active.isAgeDoubtful = true
  }
}

function rollOrThrow(log: LogState, size: number, last: Offset, timestamp: TimestampMs): void {
  const refusal = roll(log, { size, last, maxTimestamp: timestamp, nowMs: log.options.clock.nowMs() })
  if (refusal) throw new MoldauError('ERR_LOG_OFFLINE', refusal.errorMessage ?? 'the log is offline')
}

/** The highest offset with which the next batch can end. A new segment would begin at the log end offset, and an empty
 *  one is never rolled. */
function highestNextOffset({ segments: { active }, logEndOffset }: LogState): Offset {
  return (active.sizeInBytes === 0 ? active.baseOffset : logEndOffset) + RELATIVE_MAX
}

/** Compaction can leave a gap in the leader's log that is too wide for a segment. Empty batches span it here, because
 *  recovery takes a gap between two segments for lost records. Their epoch leaves the start of `nextEpoch` where it is. */
function spanGap(log: LogState, upto: Offset, nextEpoch: LeaderEpoch): void {
  if (upto - log.logEndOffset > GAP_MAX)
    throw new MoldauError(
      'ERR_CORRUPT_BATCH',
      `the batch at offset ${upto} is too far beyond the end of the log at ${log.logEndOffset}`
    )
  const epoch = Math.min(nextEpoch, log.epochs.latest?.epoch ?? NO_LEADER_EPOCH)
  while (log.logEndOffset < upto) {
    const base = log.logEndOffset
    const last = Math.min(upto - 1, highestNextOffset(log))
    const batch = emptyBatch(base, last + 1, epoch)
    rollOrThrow(log, batch.length, last, NO_TIMESTAMP)
    take(log, batch, base, last, NO_TIMESTAMP)
  }
}

function refused(errorCode: number, errorMessage: string | null, recordErrors: readonly RecordError[] = []): Refused {
  return { kind: 'refused', errorCode, errorMessage, recordErrors }
}
