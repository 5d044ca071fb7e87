// The interface through which partition leaders and the group coordinator use the stored state of share partitions.

import type { StateContent, StateStart, StateSummary, StateWrite } from '../../protocol/cluster/share-state.ts'
import type { LeaderEpoch, Uuid } from '../../protocol/types.ts'

/** A share partition: one partition of a topic, as one share group consumes it. */
export interface SharePartitionKey {
  readonly groupId: string
  readonly topicId: Uuid
  readonly partition: number
}

export interface Initialization extends StateStart {
  /** The records below `startOffset` keep their state. */
  readonly isRewind?: boolean
}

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
  initialize(key: SharePartitionKey, start: Initialization): Promise<StateResult>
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
