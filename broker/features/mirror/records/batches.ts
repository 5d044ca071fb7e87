// What a mirror does to batches. It changes only their leader epochs and their producer ids, which mean something else
// in each cluster.
import { MIRRORED_PRODUCER_IDS } from '../../../../protocol/calls/mirror-description.ts'
import {
  BATCH_HEADER_BYTES,
  baseOffset,
  baseSequence,
  batchesOf,
  checkBatch,
  hasDeleteHorizon,
  isControl,
  lastOffset,
  MAGIC,
  magic,
  maxTimestamp,
  NO_LEADER_EPOCH,
  partitionLeaderEpoch,
  producerEpoch,
  producerId,
  recordCount,
  setCrc,
  setPartitionLeaderEpoch,
  sizeInBytes
} from '../../../../protocol/records/batch.ts'
import { crc32c } from '../../../../protocol/records/crc32c.ts'
import type { LeaderEpoch, Offset, TimestampMs } from '../../../../protocol/types.ts'

/** The most offsets that one empty batch spans. The offsets in a segment differ by less than 2^31. */
export const SPAN_MAX = 2 ** 30
const PRODUCER_ID_AT = 43
/** Of the upper half of a producer id. The whole must stay below 2^53. */
const SHIFT = MIRRORED_PRODUCER_IDS / 2 ** 32
const UPPER_LIMIT = 2 ** 21

export interface BatchSummary {
  readonly baseOffset: Offset
  readonly lastOffset: Offset
  readonly recordCount: number
  readonly maxTimestamp: TimestampMs
  /** Compaction keeps these: producer id, epoch and sequence, and whether it is a marker. */
  readonly producer: string
  /** Of the records alone. Null once the cleaner has set a delete horizon. */
  readonly crc: number | null
  /** At the source; -1 for a batch that was read from the copy. */
  readonly sourceEpoch: LeaderEpoch
}

/** The whole batches of a response, ready for the log. */
export interface Received {
  readonly records: Buffer
  readonly first: BatchSummary | null
  readonly last: BatchSummary | null
  /** Whether compaction has removed something between the first batch and the end. */
  readonly hasGaps: boolean
  /** True if `records` end before a batch of a format from before Kafka 0.11. */
  readonly isBeforeOldFormat: boolean
}

export function summaryOf(buffer: Buffer, at: number, sourceEpoch: LeaderEpoch = NO_LEADER_EPOCH): BatchSummary {
  return {
    baseOffset: baseOffset(buffer, at),
    lastOffset: lastOffset(buffer, at),
    recordCount: recordCount(buffer, at),
    maxTimestamp: maxTimestamp(buffer, at),
    producer: [
      // Each mirror on the way has raised it.
      producerId(buffer, at) % MIRRORED_PRODUCER_IDS,
      producerEpoch(buffer, at),
      baseSequence(buffer, at),
      isControl(buffer, at)
    ].join(),
    crc: hasDeleteHorizon(buffer, at)
      ? null
      : crc32c(buffer.subarray(at + BATCH_HEADER_BYTES, at + sizeInBytes(buffer, at))),
    sourceEpoch
  }
}

/** Whether both can stem from the same batch, which each side may have compacted. */
export function isSameBatch(a: BatchSummary, b: BatchSummary): boolean {
  if (a.baseOffset !== b.baseOffset || a.lastOffset !== b.lastOffset || a.producer !== b.producer) return false
  if (a.sourceEpoch >= 0 && b.sourceEpoch >= 0 && a.sourceEpoch !== b.sourceEpoch) return false
  if (a.crc === null || b.crc === null || a.recordCount !== b.recordCount) return true
  return a.crc === b.crc && a.maxTimestamp === b.maxTimestamp
}

export function isCompacted({ baseOffset, lastOffset, recordCount }: BatchSummary): boolean {
  return recordCount <= lastOffset - baseOffset
}

/** The size of the first batch if it begins below `offset`; else 0. */
export function overlapBytes(bytes: Buffer, offset: Offset): number {
  const [at] = batchesOf(bytes)
  return at !== undefined && baseOffset(bytes, at) < offset ? sizeInBytes(bytes, at) : 0
}

/** Checks the batches and changes them in place. Ends before a gap that needs an empty batch. Throws ERR_CORRUPT_BATCH. */
export function receive(bytes: Buffer, leaderEpoch: LeaderEpoch): Received {
  let end = 0
  let lastAt = -1
  let next = -1
  let firstEpoch = NO_LEADER_EPOCH
  let lastEpoch = NO_LEADER_EPOCH
  let hasGaps = false
  let isBeforeOldFormat = false
  for (const at of batchesOf(bytes)) {
    isBeforeOldFormat = magic(bytes, at) !== MAGIC
    if (isBeforeOldFormat) break
    checkBatch(bytes, at)
    const base = baseOffset(bytes, at)
    if (at > 0 && (base < next || base - next > SPAN_MAX)) break
    const last = lastOffset(bytes, at)
    hasGaps ||= at > 0 && (base > next || recordCount(bytes, at) <= last - base)
    lastEpoch = partitionLeaderEpoch(bytes, at)
    if (at === 0) firstEpoch = lastEpoch
    setPartitionLeaderEpoch(bytes, at, leaderEpoch)
    shiftProducerId(bytes, at)
    next = last + 1
    lastAt = at
    end = at + sizeInBytes(bytes, at)
  }
  const first = end === 0 ? null : summaryOf(bytes, 0, firstEpoch)
  const last = lastAt <= 0 ? first : summaryOf(bytes, lastAt, lastEpoch)
  return { records: bytes.subarray(0, end), first, last, hasGaps, isBeforeOldFormat }
}

/** An addition keeps the ids apart also in a mirror of a mirror. Some services give out random ids of 63 bits, of which
 *  the lower 52 are kept. */
function shiftProducerId(bytes: Buffer, at: number): void {
  const upper = bytes.readInt32BE(at + PRODUCER_ID_AT)
  if (upper < 0) return
  const half = UPPER_LIMIT / 2
  bytes.writeInt32BE(upper + SHIFT < UPPER_LIMIT ? upper + SHIFT : half + (upper % half), at + PRODUCER_ID_AT)
  setCrc(bytes, at)
}
