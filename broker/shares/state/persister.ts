// The interface through which partition leaders and the group coordinator use the stored state of share partitions.
import type { LeaderEpoch, Offset, TimestampMs, Uuid } from '../../../protocol/types.ts'

/** A share partition: one partition of a topic, as one share group consumes it. */
export interface SharePartitionKey {
  readonly groupId: string
  readonly topicId: Uuid
  readonly partition: number
}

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

/** The number of records that have failed without a dead letter, and the latest of them. */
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

export interface StateResult {
  readonly errorCode: number
  readonly errorMessage: string | null
}

/** The batches ascend, do not overlap, and begin at or after `startOffset`. */
export interface ReadResult extends StateResult, StateStart, StateContent {}

export interface SummaryResult extends StateResult, StateSummary {}

/** The promises never reject, and resolve when the result is committed. Calls for one share partition take effect in
 *  the order in which they were made, so a caller may write again before its last write has ended. If no coordinator
 *  responds in time, the error is COORDINATOR_NOT_AVAILABLE, and the change may or may not be stored. */
export interface Persister {
  /** Replaces the state. From then on, writes with another state epoch get FENCED_STATE_EPOCH. Has no effect
   *  if the state already has this epoch. */
  initialize(key: SharePartitionKey, start: StateStart): Promise<StateResult>
  /**
   * Reads the state and stores the leader epoch, so that later calls with a lower leader epoch get FENCED_LEADER_EPOCH.
   * Fails with INVALID_REQUEST if there is no state.
   */
  read(key: SharePartitionKey, leaderEpoch: LeaderEpoch): Promise<ReadResult>
  /**
   * Merges the write into the stored state. Where batches overlap, the higher delivery count wins, then the higher
   * state, then the later `notBeforeMs`. Fails with INVALID_REQUEST if there is no state. Pages are stored only if the
   * result has their version.
   */
  write(key: SharePartitionKey, write: StateWrite): Promise<StateResult & Pick<StateContent, 'pagesVersion'>>
  delete(key: SharePartitionKey): Promise<StateResult>
  /** The start offset is -1 if there is no state. */
  summary(key: SharePartitionKey): Promise<SummaryResult>
}
