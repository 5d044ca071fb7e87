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

export interface KnownOffsets {
  readonly recoveryPoint: Offset
  readonly syncedEnd: Offset | undefined
  /** The base offset of the next segment, if there is one. */
  readonly nextSegment: Offset | undefined
  /** The log start offset, if an interrupted truncation may have made it one of the above. It can lie in a gap, so the
   *  last batch may begin beyond it. */
  readonly truncatedTo?: Offset | undefined
}

const SECTOR_BYTES = 512
const OFFSET_BYTES = 8

/** For one segment. */
export class HeaderOrder {
  readonly #known: KnownOffsets
  #epoch: LeaderEpoch = NO_LEADER_EPOCH

  constructor(known: KnownOffsets) {
    this.#known = known
  }

  /** Whether a crash has lost the sector with the first bytes of the batch at `position`. Its checksum still holds if
   *  those are only the base offset and the leading zeros of the length. Such a batch was never synced. */
  isTorn(buffer: Buffer, at: number, position: number, expected: Offset): boolean {
    const { recoveryPoint, syncedEnd = 0 } = this.#known
    if (baseOffset(buffer, at) >= expected || expected < Math.max(recoveryPoint, syncedEnd)) return false
    const lostBytes = SECTOR_BYTES - (position % SECTOR_BYTES)
    const isRestRight = baseOffset(buffer, at) === expected % 256 ** Math.max(0, OFFSET_BYTES - lostBytes)
    return isRestRight && buffer.subarray(at, at + lostBytes).every(byte => byte === 0)
  }

  /** Corrects the batch in `buffer`. `expected` is where the batch before it ends, or null if that was not read.
   *  `nextHeader` returns null after the last batch. */
  correct(buffer: Buffer, at: number, expected: Offset | null, nextHeader: () => Buffer | null): void {
    const base = baseOffset(buffer, at)
    const epoch = partitionLeaderEpoch(buffer, at)
    if (base === expected && epoch === this.#epoch) return
    if (expected !== null) {
      const { recoveryPoint, syncedEnd, nextSegment, truncatedTo } = this.#known
      const next = nextHeader()
      const count = lastOffsetDelta(buffer, at) + 1
      const limit = next ? baseOffset(next, 0) : (nextSegment ?? (expected < recoveryPoint ? recoveryPoint : undefined))
      const fillsRoom = expected + count === (limit ?? syncedEnd)
      const mayFollowGap = next === null && base > expected && (limit ?? syncedEnd) === truncatedTo
      // Within a gap of compaction the right offset is unknown. The lowest possible one hides no record from an index.
      const passesLimit = limit !== undefined && expected + count <= limit && base + count > limit
      if (base !== expected && !mayFollowGap && (fillsRoom || passesLimit)) setBaseOffset(buffer, at, expected)
      else if (fillsRoom && next)
        setPartitionLeaderEpoch(buffer, at, between(this.#epoch, epoch, partitionLeaderEpoch(next, 0)))
    }
    this.#epoch = partitionLeaderEpoch(buffer, at)
  }
}

/** Epochs never fall within a log. */
function between(before: LeaderEpoch, epoch: LeaderEpoch, after: LeaderEpoch): LeaderEpoch {
  if (before < 0 || epoch === NO_LEADER_EPOCH || after < before) return epoch
  return Math.min(Math.max(before, epoch), after)
}
