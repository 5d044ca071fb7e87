// No checksum covers the base offset and the leader epoch of a batch. Where its neighbours show that one of them is wrong,
// recovery goes on with the right value, so that the log's end, indexes and epochs are right and no record is cut. The
// file is not changed: the next read finds the batch damaged, and it is repaired like any other.
import {
  baseOffset,
  lastOffsetDelta,
  NO_LEADER_EPOCH,
  partitionLeaderEpoch,
  setBaseOffset,
  setPartitionLeaderEpoch
} from '../../../protocol/records/batch.ts'
import type { LeaderEpoch, Offset } from '../../../protocol/types.ts'

export class HeaderOrder {
  readonly #recoveryPoint: Offset
  readonly #knownEnd: Offset | undefined
  #epoch: LeaderEpoch = NO_LEADER_EPOCH

  /** For one segment. `knownEnd` is the base offset of the next one, or else the recorded synced end. */
  constructor(recoveryPoint: Offset, knownEnd: Offset | undefined) {
    this.#recoveryPoint = recoveryPoint
    this.#knownEnd = knownEnd
  }

  /** Corrects the batch in `buffer`. `expected` is where the batch before it ends, or null if that was not read.
   *  `nextHeader` returns null after the last batch. */
  correct(buffer: Buffer, at: number, expected: Offset | null, nextHeader: () => Buffer | null): void {
    const base = baseOffset(buffer, at)
    const epoch = partitionLeaderEpoch(buffer, at)
    if (base === expected && epoch === this.#epoch) return
    // Below the recovery point, compaction may have removed the batch that had a known end.
    if (expected !== null && expected >= this.#recoveryPoint) {
      const next = nextHeader()
      const end = expected + lastOffsetDelta(buffer, at) + 1
      // The batch fills the room between its neighbours exactly, so there is no gap before it.
      if (end === (next ? baseOffset(next, 0) : this.#knownEnd)) {
        if (base !== expected) setBaseOffset(buffer, at, expected)
        else if (next) setPartitionLeaderEpoch(buffer, at, between(this.#epoch, epoch, partitionLeaderEpoch(next, 0)))
      }
    }
    this.#epoch = partitionLeaderEpoch(buffer, at)
  }
}

/** Epochs never fall within a log. */
function between(before: LeaderEpoch, epoch: LeaderEpoch, after: LeaderEpoch): LeaderEpoch {
  if (before < 0 || epoch === NO_LEADER_EPOCH || after < before) return epoch
  return Math.min(Math.max(before, epoch), after)
}
