// The state of the metadata quorum on one node: epoch, leader, vote, role, and the end of the log. Only step() changes
// this state. The state changes before the effects are performed. For example, a node has a new role before the role is
// on the disk. So the caller of step() must act on the effects, and may read this state only for reporting.
import { type BrokerId, type LeaderEpoch, type Offset, type Uuid, ZERO_UUID } from '../../protocol/types.ts'
import { findVoter, isOnlyVoter, type ReplicaKey, type VoterSet } from './voters.ts'

/** The leader resigns if it has had no fetches from a majority for this multiple of the fetch timeout. The factor
 *  allows for network delays (LeaderState.CHECK_QUORUM_TIMEOUT_FACTOR). */
export const CHECK_QUORUM_FACTOR = 1.5

export interface QuorumTimeouts {
  /** controller.quorum.election.timeout.ms: how long a voter without a leader waits before it starts an election. A
   *  random time of up to the same length is added. */
  readonly electionMs: number
  /** controller.quorum.fetch.timeout.ms: how long a follower waits for a response from its leader. */
  readonly fetchMs: number
  /** controller.quorum.election.backoff.max.ms */
  readonly backoffMaxMs: number
  /** True if `fetchMs` is the default, and may grow (see `fetchTimeoutMs`). */
  readonly mayGrow?: boolean
}

/** The content of the quorum-state file. */
export interface StoredVote {
  readonly leaderEpoch: LeaderEpoch
  readonly leaderId: BrokerId
  readonly votedId: BrokerId
  readonly votedDirectoryId: Uuid
}

/** What the leader knows about a node that fetches from it, whether the node is a voter or not. Times are monotonic, -1
 *  for never. */
export interface Replica {
  readonly nodeId: BrokerId
  /** ZERO_UUID if it is unknown. */
  directoryId: Uuid
  /** The offset up to which the replica has synced its log, -1 if it is unknown. */
  logEndOffset: Offset
  lastFetchMs: number
  lastCaughtUpMs: number
  /** The leader's log end offset at the time of the replica's last fetch. */
  leaderLogEndOffset: Offset
  /** The high watermark that the replica has reported, -1 if it is unknown. */
  highWatermark: Offset
}

/** An election in progress. `rejecting` contains the voters that refused. */
export interface Election {
  readonly granting: Set<BrokerId>
  readonly rejecting: Set<BrokerId>
  /** The time at which to repeat the vote requests. A candidate resends its requests to voters that have not responded.
   *  A prospective node resends its requests to all voters that have not granted a pre-vote. */
  resendMs: number
  resends: number
  /** The time at which this node ends its candidacy. */
  deadlineMs: number
}

export type Role =
  /** Follows no leader, and may have voted. An observer has this role while it searches for the leader. */
  | { readonly kind: 'unattached'; deadlineMs: number }
  /** Asks every voter whether its log is empty, and does not vote (see Quorum.isFresh). */
  | ({ readonly kind: 'fresh' } & Election)
  | {
      readonly kind: 'follower'
      /** The time at which this node starts a candidacy. */
      deadlineMs: number
      /** When the leader last responded to a fetch, -1 for never. */
      lastFetchMs: number
      /** The leader's high watermark in this epoch, -1 until the leader has reported one. */
      leaderHighWatermark: Offset
      /** Used only if this node's directory was empty: the first high watermark that the leader has reported in this
       *  epoch. Once the log has reached this offset, the node is a normal voter. */
      joinedAt: Offset
    }
  /** Requests pre-votes (KIP-996). */
  | ({ readonly kind: 'prospective' } & Election)
  /** Has voted for itself in this epoch. */
  | ({ readonly kind: 'candidate' } & Election)
  | {
      readonly kind: 'leader'
      readonly grantingVoters: readonly BrokerId[]
      /** The first offset of the leader's epoch. The LeaderChange record has this offset. */
      readonly epochStartOffset: Offset
      sinceMs: number
      /** All other voters. */
      readonly replicas: Map<BrokerId, Replica>
      /** The nodes that have fetched in this epoch and are not voters, by node id and directory id. */
      readonly observers: Map<string, Replica>
      /** The time at which this leader resigns after its own removal from the voters is committed. Infinity until
       *  then. */
      handOverMs: number
      /** The high watermark in responses to fetches. -1 until a record of this epoch is committed. */
      highWatermark: Offset
      /** When to repeat BeginQuorumEpoch to voters that do not fetch. */
      beginMs: number
      begins: number
    }
  /** This node has led this epoch, in this process or an earlier one, and no longer leads it. */
  | { readonly kind: 'resigned'; deadlineMs: number }
  /** This node has not started, or it has failed, so it is not part of the quorum. A node must not vote before it knows
   *  the end of its log, because it could vote for a candidate with a shorter log. */
  | { readonly kind: 'absent' }

export interface Quorum extends ReplicaKey {
  /** False for a node that is only a broker. Such a node is always an observer. */
  readonly isController: boolean
  /** The latest voter set in this node's log, committed or not. */
  voterSet: VoterSet
  readonly timeouts: QuorumTimeouts
  epoch: LeaderEpoch
  /** -1 if the leader of this epoch is unknown. */
  leaderId: BrokerId
  /** The candidate that this node has voted for in this epoch, -1 for none. If the node may have voted but does not
   *  know for which candidate, the value is the node's own id, which prevents a second vote in this epoch. */
  votedId: BrokerId
  /** The directory id of the candidate `votedId`, ZERO_UUID if it is unknown. */
  votedDirectoryId: Uuid
  role: Role
  /** True if this node started with an empty directory. The node may have lost its disk, together with votes that it
   *  cast and records that it acknowledged. So the node neither votes nor starts a candidacy until it has caught up
   *  with a leader, or has learned that the directories of all voters are empty. */
  isFresh: boolean
  /** True if this node has lost metadata that it once had. Its cluster is not new, even if all logs are empty. */
  readonly hadMetadata: boolean
  /** Used only if this node started with an empty directory. Before losing its disk, the node may have voted in an
   *  election that is still running. That election ends at most two election timeouts after this process started.
   *  `heard` has the voters that have responded to this process, `heardLate` those that have responded after the two
   *  timeouts. */
  readonly heard: Set<BrokerId>
  readonly heardLate: Set<BrokerId>
  startedMs: number
  /** Until this time, a restarted voter needs the pre-votes of all voters. Null until a majority has granted theirs. */
  awaitsAllUntilMs: number | null
  /** This node is stopping: it votes, but starts no candidacy. */
  isStopping: boolean
  /** True after the leader's process has died or has handed over the leadership. False again when the leader
   *  responds. */
  isLeaderGone: boolean
  /** What the quorum-state file will contain once all effects are performed. */
  stored: StoredVote | null
  /** Consecutive lost elections, or searches that have found no leader. */
  losses: number
  /** How many leaderships have lately ended with a timeout, and when the last one has. */
  timedOut: { readonly count: number; readonly atMs: number }
  /** The longest recent stall of this process that has followed another, and when it was noticed. */
  stalled: { readonly forMs: number; readonly atMs: number }
  /** This node's log. */
  logEndOffset: Offset
  lastEpoch: LeaderEpoch
  syncedEndOffset: Offset
  /** This node knows that all records before this offset are committed. The node has also synced these records itself,
   *  unless it is or was the leader. -1 if this process knows no committed offset. Never decreases. */
  highWatermark: Offset
}

export interface QuorumOptions extends ReplicaKey {
  readonly isController: boolean
  readonly voterSet: VoterSet
  readonly timeouts: QuorumTimeouts
  /** Null if there is no quorum-state file. */
  readonly stored: StoredVote | null
  /** True if the directory has a meta.properties file, which means that an operator has formatted it. The operator
   *  thereby confirms that the node is new and has never voted. */
  readonly isFormatted: boolean
  readonly hadMetadata?: boolean
}

export function createQuorum(options: QuorumOptions): Quorum {
  const { nodeId, directoryId, isController, voterSet, timeouts, stored, isFormatted } = options
  const mayHaveVoted = isController && (voterSet.kraftVersion === 1 || !isOnlyVoter(voterSet, options))
  return {
    nodeId,
    directoryId,
    isController,
    voterSet,
    timeouts,
    epoch: stored?.leaderEpoch ?? 0,
    leaderId: stored?.leaderId ?? -1,
    votedId: stored?.votedId ?? -1,
    votedDirectoryId: stored?.votedDirectoryId ?? ZERO_UUID,
    role: { kind: 'absent' },
    isFresh: stored === null && !isFormatted && mayHaveVoted,
    hadMetadata: options.hadMetadata ?? false,
    heard: new Set(),
    heardLate: new Set(),
    startedMs: 0,
    awaitsAllUntilMs: null,
    isStopping: false,
    isLeaderGone: false,
    stored,
    losses: 0,
    timedOut: { count: 0, atMs: 0 },
    stalled: { forMs: 0, atMs: Number.NEGATIVE_INFINITY },
    logEndOffset: 0,
    lastEpoch: 0,
    syncedEndOffset: 0,
    highWatermark: -1
  }
}

/** Timeouts count as one series while they are less than this apart. A leader that has worked for longer was not
 *  brought down by its election. */
const SERIES_MS = 10_000
const GROWTH_MAX = 8
/** For this long after a stall, the timeout is at least STALL_FACTOR times as long as the stall. */
const STALL_KEPT_MS = 10_000
const STALL_FACTOR = 4

/** Called when this node stops having a leader that had neither died nor handed over. */
export function noteTimeout(quorum: Quorum, nowMs: number): void {
  quorum.timedOut = { count: timeoutsAt(quorum, nowMs) + 1, atMs: nowMs }
}

export function noteStall(quorum: Quorum, forMs: number, nowMs: number): void {
  // A single stall is a fault of this node, and says nothing about the leader.
  const isRepeated = nowMs - quorum.stalled.atMs < STALL_KEPT_MS
  if (forMs >= stallAt(quorum, nowMs)) quorum.stalled = { forMs: isRepeated ? forMs : 0, atMs: nowMs }
}

function stallAt({ stalled }: Quorum, nowMs: number): number {
  return nowMs - stalled.atMs < STALL_KEPT_MS ? stalled.forMs : 0
}

function timeoutsAt({ timedOut }: Quorum, nowMs: number): number {
  return nowMs - timedOut.atMs < SERIES_MS ? timedOut.count : 0
}

/** One leader that falls silent may be broken. If its successor falls silent too, the nodes are probably overloaded, and
 *  each election adds to the load. So the timeout doubles with each further one. It also grows while this node
 *  stalls, because the leader has at least as much to do. */
export function fetchTimeoutMs(quorum: Quorum, nowMs: number): number {
  const { fetchMs, mayGrow } = quorum.timeouts
  if (!mayGrow) return fetchMs
  const doubledMs = fetchMs * 2 ** Math.max(0, timeoutsAt(quorum, nowMs) - 1)
  return Math.min(GROWTH_MAX * fetchMs, Math.max(doubledMs, STALL_FACTOR * stallAt(quorum, nowMs)))
}

export function majority(quorum: Quorum): number {
  return Math.floor(quorum.voterSet.voters.length / 2) + 1
}

export function isSelfVoter(quorum: Quorum): boolean {
  return quorum.isController && findVoter(quorum.voterSet.voters, quorum) !== undefined
}

/** The directory id that this node sends in its fetches. A node that is in the voter set but runs without the
 *  controller role cannot vote. That node sends ZERO_UUID, so that the leader does not count the node as a running
 *  voter. */
export function fetchingDirectory(quorum: Quorum): Uuid {
  return !quorum.isController && findVoter(quorum.voterSet.voters, quorum) ? ZERO_UUID : quorum.directoryId
}

export function newReplica({ nodeId, directoryId }: ReplicaKey): Replica {
  const unknown = { logEndOffset: -1, lastFetchMs: -1, lastCaughtUpMs: -1, leaderLogEndOffset: -1, highWatermark: -1 }
  return { nodeId, directoryId, ...unknown }
}

/** The current leader's high watermark, or -1 if this node does not know it. */
export function leaderHighWatermark(quorum: Quorum): Offset {
  return quorum.role.kind === 'follower' ? quorum.role.leaderHighWatermark : highWatermarkForFetch(quorum)
}

/** The high watermark for a Fetch response, -1 if it is unknown. A new leader sends -1 until a record of its own epoch
 *  is committed. Until then, the new leader's high watermark may be lower than a value that the previous leader has
 *  already sent (LeaderState). */
export function highWatermarkForFetch(quorum: Quorum): Offset {
  return quorum.role.kind === 'leader' ? quorum.role.highWatermark : -1
}
