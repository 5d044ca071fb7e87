// Decides how the copy of a compacted partition is brought up to date. A copy with its increments must add up to the same
// table as the log: the last value of each key, and no key that was deleted.
import assert from 'node:assert/strict'
import { remoteBytesOf, remoteSegmentCount } from '../../../protocol/cluster/remote-log.ts'
import type { LeaderEpoch, Offset, TimestampMs } from '../../../protocol/types.ts'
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

/** `append-if-complete`: compaction may have removed a tombstone that the copy lacks, so an increment is right only if no
 *  record after the copy is gone. `trim`: only the start offset has moved. */
export type CopyStep = 'none' | 'drop' | 'trim' | 'append' | 'append-if-complete' | 'replace'

/** A restore reads every increment with two requests. A large log may have more of them, since its full copy costs more. */
const INCREMENTS_MIN = 64
const INCREMENTS_MAX = 4096
const BYTES_PER_INCREMENT = 256 * 1024

export function nextStep(copy: Copy, log: LogFacts, nowMs: TimestampMs): CopyStep {
  assert(log.stableOffset <= log.endOffset, 'the last stable offset is in the log')
  const count = remoteSegmentCount(copy)
  // Such a log has lost its disks, and the copy may be all that is left of it.
  if (log.compacts && log.endOffset === 0) return 'none'
  if (!log.compacts || log.startOffset >= log.stableOffset) return count > 0 ? 'drop' : 'none'
  const isContinued =
    count > 0 &&
    copy.claim === log.claim &&
    log.startOffset >= copy.startOffset &&
    log.startOffset < copy.endOffset &&
    log.endOffset >= copy.endOffset &&
    log.epochAt(copy.endOffset - 1) === copy.lastEpoch
  if (!isContinued || remoteBytesOf(copy) > 2 * log.sizeInBytes) return 'replace'
  if (log.stableOffset <= copy.endOffset) return log.startOffset > copy.startOffset ? 'trim' : 'none'
  const countMax = Math.min(INCREMENTS_MAX, Math.max(INCREMENTS_MIN, log.sizeInBytes / BYTES_PER_INCREMENT))
  if (count > countMax) return 'replace'
  // A tombstone after the copy was first compacted after `uploadedMs`, and then stays for delete.retention.ms. The half
  // allows for the clocks of other brokers.
  const keptMs = Math.min(log.deleteRetentionMs, copy.deleteRetentionMs ?? 0)
  return Math.abs(nowMs - copy.uploadedMs) < keptMs / 2 ? 'append' : 'append-if-complete'
}
