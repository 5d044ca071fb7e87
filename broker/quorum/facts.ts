// What this node knows about the metadata quorum, for messages to the operator.
import type { BrokerId } from '../../protocol/types.ts'
import type { VoterAddress } from '../config/config.ts'

/** The state of the metadata quorum as this node sees it. */
export interface QuorumFacts {
  readonly voters: readonly VoterAddress[]
  /** A single node may have no controller listener, and so no entry in `voters`. */
  readonly isOnlyVoter: boolean
  /** True if this node or another voter has metadata, so that the cluster is not new. */
  readonly hasRun: boolean
  /** The other voters that have reported an empty log. */
  readonly emptyVoters: readonly BrokerId[]
  /** True if the metadata directory is new. To start, a node with a new directory has to reach all voters, or a leader
   *  that already has metadata. */
  readonly isFresh: boolean
  /** True until a controller that has lost its metadata or its vote has caught up. */
  readonly hasLostMetadata: boolean
  /** Null if no leader is known. */
  readonly leader: VoterAddress | null
  /**
   * For each address at which this node searches for the leader, the result of the last attempt. Null if this node is a
   * voter.
   */
  readonly searched: ReadonlyMap<string, string> | null
  /** For each unreachable voter, the reason. Voters that responded to the last request are not included. */
  readonly troubles: ReadonlyMap<BrokerId, string>
}

export const RECOVERY_GUIDE = 'docs/troubleshooting/lost-majority.md'
