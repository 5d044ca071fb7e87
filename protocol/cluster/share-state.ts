// The form in which the share coordinator stores a window. This file contains only types.
import type { LeaderEpoch, Offset, TimestampMs } from '../types.ts'

/** Consecutive offsets with the same state. */
export interface StateBatch {
  readonly firstOffset: Offset
  readonly lastOffset: Offset
  readonly deliveryState: number
  readonly deliveryCount: number
  /** The records are not delivered before this time. Absent or 0 if they have no delay. */
  readonly notBeforeMs?: TimestampMs
  readonly isOwnDelay?: boolean
}

export interface StateStart {
  readonly stateEpoch: number
  /** -1 means that the partition leader chooses the start offset according to `share.auto.offset.reset`. */
  readonly startOffset: Offset
}

export interface StateSummary extends StateStart {
  readonly leaderEpoch: LeaderEpoch
  /** The number of acknowledged and archived offsets from `startOffset` on; -1 if it is unknown. */
  readonly deliveryCompleteCount: number
}

export interface StatePage {
  readonly id: number
  /** In a write, an empty page removes the stored one. */
  readonly content: Buffer
}

export interface StatePages {
  /** 0 in a write that leaves the pages unchanged, and in a state that has never had any. */
  readonly pagesVersion: number
  /** The version that a write changes; 0 if it replaces all pages. */
  readonly pagesBase: number
  readonly pages: readonly StatePage[]
}

/** The number of records that have failed or were deleted without a dead letter, and the latest of them. */
export interface Discards {
  readonly count: number
  readonly offset: Offset
  readonly timeMs: TimestampMs
}

export interface StateContent extends Partial<StatePages> {
  readonly stateBatches: readonly StateBatch[]
  /** At most one entry. */
  readonly discards?: readonly Discards[]
}

/** Contains only the batches that have changed. The batches must not be modified afterwards. */
export interface StateWrite extends StateSummary, StateContent {}
