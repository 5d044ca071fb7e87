// Decides how the copy of a partition is brought up to date. The copy of a compacted log must add up to the same
// table as the log: the last value of each key, and no key that was deleted.
import assert from 'node:assert/strict'
import { remoteBytesOf, remoteSegmentCount } from '../../../../protocol/cluster/remote-log.ts'
import type { LeaderEpoch, Offset, TimestampMs } from '../../../../protocol/types.ts'
import type { Partition } from '../../../partitions/partition/partition.ts'
import type { Copy } from '../stored/folders.ts'

export interface LogFacts {
  readonly claim: string
  readonly compacts: boolean
  readonly startOffset: Offset
  readonly stableOffset: Offset
  readonly endOffset: Offset
  readonly sizeInBytes: number
  readonly deleteRetentionMs: number
  epochAt(offset: Offset): LeaderEpoch | undefined
}

/** `append-if-complete`: compaction may have removed a tombstone that the copy lacks, so an increment is right only if
 *  the log shows that none is gone. `trim`: only the start offset has moved. */
export type CopyStep = 'none' | 'drop' | 'trim' | 'append' | 'append-if-complete' | 'replace'

/** A restore reads every increment with two requests. A large log may have more of them, since its full copy costs more. */
const INCREMENTS_MIN = 64
const INCREMENTS_MAX = 4096
const BYTES_PER_INCREMENT = 256 * 1024

/** What a copy or a tail remembers of the moment at which it was read. */
export type Stamp = Pick<Copy, 'uploadedMs' | 'deleteRetentionMs' | 'compacts'>

export function factsOf({ log, lastStableOffset }: Partition, claim: string): LogFacts {
  return {
    claim,
    compacts: log.config.compacts,
    startOffset: log.logStartOffset,
    stableOffset: lastStableOffset,
    endOffset: log.logEndOffset,
    sizeInBytes: log.sizeInBytes,
    deleteRetentionMs: log.config.deleteRetentionMs,
    epochAt: offset => log.epochs.epochForOffset(offset)
  }
}

export function stampOf({ compacts, deleteRetentionMs }: LogFacts, nowMs: TimestampMs): Stamp {
  return {
    uploadedMs: Math.floor(nowMs),
    deleteRetentionMs: Math.min(deleteRetentionMs, Number.MAX_SAFE_INTEGER),
    compacts
  }
}

/** Whether the copy has the first records of the log. */
export function isContinued(copy: Copy, log: LogFacts): boolean {
  return (
    remoteSegmentCount(copy) > 0 &&
    copy.claim === log.claim &&
    log.startOffset >= copy.startOffset &&
    log.startOffset < copy.endOffset &&
    log.endOffset >= copy.endOffset &&
    log.epochAt(copy.endOffset - 1) === copy.lastEpoch
  )
}

/** A tombstone after a copy was first compacted after `uploadedMs`, and then stays for delete.retention.ms. The half
 *  allows for the clocks of other brokers. */
export function hasAllTombstones(since: Stamp, log: LogFacts, nowMs: TimestampMs): boolean {
  if (!log.compacts && since.compacts === false) return true
  return Math.abs(nowMs - since.uploadedMs) < Math.min(log.deleteRetentionMs, since.deleteRetentionMs ?? 0) / 2
}

export function nextStep(copy: Copy, log: LogFacts, nowMs: TimestampMs): CopyStep {
  assert(log.stableOffset <= log.endOffset, 'the last stable offset is in the log')
  const count = remoteSegmentCount(copy)
  // Such a log has lost its disks, and the copy may be all that is left of it.
  if (log.endOffset === 0) return 'none'
  if (log.startOffset >= log.stableOffset) return count > 0 ? 'drop' : 'none'
  if (!isContinued(copy, log) || (log.compacts && remoteBytesOf(copy) > 2 * log.sizeInBytes)) return 'replace'
  if (log.stableOffset <= copy.endOffset) return log.startOffset > copy.startOffset ? 'trim' : 'none'
  const countMax = Math.min(INCREMENTS_MAX, Math.max(INCREMENTS_MIN, log.sizeInBytes / BYTES_PER_INCREMENT))
  if (log.compacts && count > countMax) return 'replace'
  return hasAllTombstones(copy, log, nowMs) ? 'append' : 'append-if-complete'
}

/** Leaves the records after the copy to the snapshots. */
export function stepWithSmallTail(copy: Copy, log: LogFacts, nowMs: TimestampMs): CopyStep {
  const step = nextStep(copy, log, nowMs)
  if (step === 'append') return log.startOffset > copy.startOffset ? 'trim' : 'none'
  if (step !== 'replace') return step
  if (remoteSegmentCount(copy) === 0) return 'none'
  return log.startOffset >= copy.endOffset ? 'drop' : step
}
