// Whether a follower may append records between which offsets are missing. Compaction removes a value first, and later its
// tombstone; it does the same with a transaction and its marker. A follower that has the value and skips the offset of the
// tombstone would keep a deleted key, or an open transaction. So it skips such offsets only if all of its records came from
// the same version of the same log, in which the value was already gone.
//
// Example: key A has a value at offset 10 and a tombstone at 50. A follower stops at offset 30, and the leader then removes
// both records. The follower's next fetch skips offset 50, so it would keep A. It replaces its log by an empty one instead.
import { firstGap } from '../protocol/records/gaps.ts'
import type { BrokerId, LeaderEpoch, Offset } from '../protocol/types.ts'

/** A leader's log between two removals of tombstones or markers. */
export interface LogVersion {
  /** No tombstone and no marker is missing from this offset on. */
  readonly removalEndOffset: Offset
  /** The first epoch that the leader has led since it opened the log. No other open log has the same. */
  readonly firstLedEpoch: LeaderEpoch
  readonly removalCount: number
}

export interface CopySource extends LogVersion {
  readonly leaderId: BrokerId
}

/** Apache Kafka sends no version. It may have compacted all that is committed. */
export function sourceOf(leaderId: BrokerId, sent: LogVersion, highWatermark: Offset): CopySource {
  const { removalEndOffset, firstLedEpoch, removalCount } = sent
  return {
    leaderId,
    firstLedEpoch,
    removalCount,
    removalEndOffset: firstLedEpoch < 0 ? highWatermark : removalEndOffset
  }
}

export interface Copy {
  readonly logEndOffset: Offset
  /** True if the log has no record and no open transaction. */
  readonly isEmpty: boolean
  /** The source of all records of the log; null if there are several, or if it is unknown. */
  readonly source: CopySource | null
}

export interface Continuation {
  /** False if the log has to be replaced by an empty one. */
  readonly isAllowed: boolean
  /** Whether the records skip an offset that may have held a tombstone or a marker. */
  readonly skipsRemovals: boolean
  /** The copy's source after the append. */
  readonly source: CopySource | null
}

const UP_TO_DATE: Continuation = { isAllowed: true, skipsRemovals: false, source: null }

export function continuationOf(copy: Copy, sender: CopySource, records: Buffer): Continuation {
  if (copy.logEndOffset >= sender.removalEndOffset) return UP_TO_DATE
  const isConsistent = copy.isEmpty || (copy.source !== null && isSameSource(copy.source, sender))
  const skipsRemovals = firstGap(records, copy.logEndOffset) < sender.removalEndOffset
  return { isAllowed: isConsistent || !skipsRemovals, skipsRemovals, source: isConsistent ? sender : null }
}

function isSameSource(a: CopySource, b: CopySource): boolean {
  return a.leaderId === b.leaderId && a.firstLedEpoch === b.firstLedEpoch && a.removalCount === b.removalCount
}
