// Inputs and effects of the metadata quorum's step function. The caller of step() passes one input at a time. Before
// the next input, the caller performs all effects of the previous input, in order. A `store` must be on the disk before
// the next effect begins, because all later effects depend on the stored state.
import type { BrokerId, LeaderEpoch, Offset, Uuid } from '../../protocol/types.ts'
import type { VoterSet } from './voters.ts'

/** The monotonic time of an input, and one random number for it. */
export interface At {
  readonly nowMs: number
  /** A random number, 0 <= chance < 1. Each call gets a new number. */
  readonly chance: number
}

/** The end of a log. */
export interface LogEnd {
  readonly logEndOffset: Offset
  /** The epoch of the log's last record, 0 if the log has none. */
  readonly lastEpoch: LeaderEpoch
}

export type Input =
  /** The log is open and completely synced. */
  | ({ readonly kind: 'started' } & LogEnd)
  | { readonly kind: 'ticked' }
  /** The event loop was stalled for `forMs`. That time does not count towards the timeouts for other nodes. */
  | { readonly kind: 'stalled'; readonly forMs: number }
  /** Vote (KIP-595, KIP-996). */
  | {
      readonly kind: 'vote-requested'
      readonly token: number
      readonly candidateId: BrokerId
      readonly candidateDirectoryId: Uuid
      /** The directory that the sender expects this node to have. ZERO_UUID if the sender is at kraft.version 0. */
      readonly voterDirectoryId: Uuid
      readonly epoch: LeaderEpoch
      readonly lastOffset: Offset
      readonly lastOffsetEpoch: LeaderEpoch
      readonly isPreVote: boolean
    }
  | {
      readonly kind: 'vote-answered'
      readonly from: BrokerId
      readonly requestEpoch: LeaderEpoch
      readonly isPreVote: boolean
      readonly epoch: LeaderEpoch
      readonly leaderId: BrokerId
      readonly isGranted: boolean
      /** The voter's cluster was recovered from a lost majority, so its voters are dynamic. */
      readonly isRecovered?: boolean
    }
  /** BeginQuorumEpoch */
  | {
      readonly kind: 'begin-requested'
      readonly token: number
      readonly voterDirectoryId: Uuid
      readonly leaderId: BrokerId
      readonly epoch: LeaderEpoch
    }
  | {
      readonly kind: 'begin-answered'
      readonly from: BrokerId
      readonly epoch: LeaderEpoch
      readonly leaderId: BrokerId
    }
  /** EndQuorumEpoch */
  | {
      readonly kind: 'end-requested'
      readonly token: number
      readonly leaderId: BrokerId
      readonly epoch: LeaderEpoch
      readonly preferredSuccessors: readonly BrokerId[]
    }
  /** Another node has reported an epoch and its leader. `leaderId` is -1 if that node knows no leader. `from` is -1 if
   *  the node's id is unknown because the node was contacted by address only. */
  | { readonly kind: 'leader-told'; readonly from: BrokerId; readonly epoch: LeaderEpoch; readonly leaderId: BrokerId }
  /** The leader has responded to a Fetch or FetchSnapshot. `highWatermark` is the value in the response. The value is
   *  -1 if the response has no high watermark, or if the response contains a diverging epoch or a snapshot. */
  | {
      readonly kind: 'fetch-answered'
      readonly from: BrokerId
      readonly epoch: LeaderEpoch
      readonly highWatermark: Offset
    }
  /** A node has fetched in this epoch. Its log matches the leader's log up to offset `from` and is synced up to there.
   *  `from` is -1 if the logs diverge, or if the node fetches a snapshot. */
  | {
      readonly kind: 'fetched'
      readonly by: BrokerId
      readonly directoryId: Uuid
      readonly from: Offset
      /** The high watermark that the node reports (Fetch v18, KIP-1166), -1 without one. */
      readonly highWatermark: Offset
    }
  /** This log has new records. A leader has appended them itself, a follower has received them from its leader. */
  | ({ readonly kind: 'appended' } & LogEnd)
  | { readonly kind: 'synced'; readonly syncedEndOffset: Offset }
  /** This log was truncated, or starts again at a snapshot. */
  | ({ readonly kind: 'truncated'; readonly syncedEndOffset: Offset } & LogEnd)
  /** The newest set of voters in this log, after an append, a truncation or a snapshot. */
  | { readonly kind: 'voters-read'; readonly voterSet: VoterSet }
  /** The address of this leader refuses connections, so the leader's process is dead. */
  | { readonly kind: 'hinted'; readonly leaderId: BrokerId }
  /** This node's disk hangs: it hands over its leadership, if the other voters can do without it. */
  | { readonly kind: 'stepping-down' }
  /** This node stops: it hands over its leadership and starts no more candidacies. */
  | { readonly kind: 'stopping' }
  /** The log has failed: this node no longer leads, votes or starts candidacies. */
  | { readonly kind: 'failed' }

export type Effect =
  /** Write the quorum-state file and sync it. */
  | {
      readonly kind: 'store'
      readonly epoch: LeaderEpoch
      readonly leaderId: BrokerId
      readonly votedId: BrokerId
      readonly votedDirectoryId: Uuid
    }
  | {
      readonly kind: 'response'
      readonly token: number
      readonly errorCode: number
      readonly epoch: LeaderEpoch
      readonly leaderId: BrokerId
      /** Whether the vote is granted; false for responses other than Vote. */
      readonly isGranted: boolean
    }
  | {
      readonly kind: 'send-vote'
      readonly to: BrokerId
      readonly epoch: LeaderEpoch
      readonly lastOffset: Offset
      readonly lastOffsetEpoch: LeaderEpoch
      readonly isPreVote: boolean
    }
  | { readonly kind: 'send-begin'; readonly to: BrokerId; readonly epoch: LeaderEpoch }
  | {
      readonly kind: 'send-end'
      readonly to: BrokerId
      readonly epoch: LeaderEpoch
      readonly preferredSuccessors: readonly BrokerId[]
    }
  /** Ask all known controllers for the leader. Pass each response that names a leader back as a `leader-told` input. */
  | { readonly kind: 'search'; readonly epoch: LeaderEpoch }
  /** This node is the leader now. Append the LeaderChange record of this epoch before any other record. */
  | { readonly kind: 'lead'; readonly epoch: LeaderEpoch; readonly grantingVoters: readonly BrokerId[] }
  /** Fetch from this leader in this epoch. */
  | { readonly kind: 'follow'; readonly leaderId: BrokerId; readonly epoch: LeaderEpoch }
  /** This node follows no leader. Stop fetching; votes and BeginQuorumEpoch requests will show the next leader. */
  | { readonly kind: 'unattached'; readonly epoch: LeaderEpoch }
  /** This node no longer leads `epoch`. Append nothing more, and serve no fetches. This effect comes before `store`,
   *  because it does not depend on the stored state. */
  | { readonly kind: 'resigned'; readonly epoch: LeaderEpoch }
  /** Everything before this offset is committed. Those records are synced on this node or, if this node is the leader,
   *  on a majority. The offset never decreases. */
  | { readonly kind: 'advance-high-watermark'; readonly to: Offset }

/** Makes a node leave an epoch whose leader it must not follow. */
export function epochEnded(epoch: LeaderEpoch): Input {
  return { kind: 'leader-told', from: -1, epoch: epoch + 1, leaderId: -1 }
}
