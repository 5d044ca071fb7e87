// How a node enters each role of the quorum, and how long it waits in that role (raft/.../QuorumState.java,
// KafkaRaftClient.java). These functions change the state. After each step, step.ts compares the new state with the old
// one, and derives what to do: end a leadership, write the quorum-state file, or follow a leader. Invariant: a process
// leads an epoch only if that same process was a candidate in that epoch. So a restarted node does not continue its old
// leadership.
import { type BrokerId, type LeaderEpoch, type Uuid, ZERO_UUID } from '../../protocol/types.ts'
import type { At, Effect } from './inputs.ts'
import { type Election, fetchTimeoutMs, isSelfVoter, newReplica, noteTimeout, type Quorum, type Role } from './state.ts'
import { findVoter, isOnlyVoter } from './voters.ts'

/** One step in progress, with its effects so far. */
export interface StepContext {
  readonly quorum: Quorum
  readonly at: At
  readonly effects: Effect[]
}

/** The first pause after a lost election, and the first interval between repeated requests. */
const BACKOFF_MS = 20
/** A starting voter requests its first pre-votes at a random time within this period, so that not all voters do so at
 *  once. Pre-votes do not disturb a leader. */
const START_SPREAD_MS = 100
/** After a hint that the leader is dead, each follower starts its candidacy at a random time within this period, so
 *  that they do not all start at the same time. */
export const HINT_SPREAD_MS = 30
/** The pause between two searches for the leader grows by this much with each attempt. The step is small because
 *  brokers must find a new leader quickly: the leader announces itself only to voters, and a broker gets no metadata
 *  updates until it has found the leader. */
const SEARCH_STEP_MS = 5
const SEARCH_MAX_MS = 500

export function isVoter(quorum: Quorum, id: BrokerId): boolean {
  return quorum.voterSet.voters.some(voter => voter.nodeId === id)
}

export function others(quorum: Quorum): BrokerId[] {
  return quorum.voterSet.voters.map(voter => voter.nodeId).filter(id => id !== quorum.nodeId)
}

export function isStaticVoter(quorum: Quorum): boolean {
  return quorum.voterSet.kraftVersion === 0 && isSelfVoter(quorum)
}

/** Whether this node started with an empty directory as one of the cluster's first voters, so that the cluster may be
 *  new. */
function mustAskAll(quorum: Quorum): boolean {
  const { hadMetadata, isFresh, voterSet } = quorum
  return isFresh && (isStaticVoter(quorum) || (voterSet.endOffset === 0 && !hadMetadata && isSelfVoter(quorum)))
}

/** Whether this node may become a candidate. A removed voter may still become a candidate until it knows that its
 *  removal is committed. Otherwise the quorum could stall: voters that lack the removal record may need this node's
 *  vote, and this node would refuse to vote for them because their logs are shorter. */
function mayBecomeCandidate(quorum: Quorum): boolean {
  const { highWatermark, isController, isFresh, voterSet } = quorum
  if (isFresh || !isController) return false
  const isBeingRemoved = highWatermark < voterSet.endOffset && findVoter(voterSet.previous, quorum) !== undefined
  return isSelfVoter(quorum) || isBeingRemoved
}

/** A random backoff whose upper bound doubles with each attempt, so that competing candidates soon stop colliding. */
export function backoffMs({ quorum, at }: StepContext, attempts: number): number {
  const bound = Math.min(quorum.timeouts.backoffMaxMs, BACKOFF_MS * 2 ** Math.min(attempts, 16))
  return BACKOFF_MS + at.chance * bound
}

function electionMs({ quorum, at }: StepContext): number {
  return quorum.timeouts.electionMs * (1 + at.chance)
}

export function startUp(context: StepContext): void {
  const { quorum, at } = context
  quorum.startedMs = at.nowMs
  if (quorum.lastEpoch > quorum.epoch) {
    // The quorum-state file is older than the log. This node may have voted in the log's last epoch, so it must not
    // vote in that epoch again.
    quorum.epoch = quorum.lastEpoch
    quorum.leaderId = -1
    quorum.votedId = quorum.nodeId
  }
  const deadlineMs = at.nowMs + at.chance * START_SPREAD_MS
  if (!mayBecomeCandidate(quorum) || isOnlyVoter(quorum.voterSet, quorum)) seekLeader(context)
  else if (quorum.leaderId === quorum.nodeId) {
    quorum.leaderId = -1
    quorum.votedId = quorum.nodeId
    quorum.role = { kind: 'resigned', deadlineMs }
  } else if (isVoter(quorum, quorum.leaderId)) becomeFollower(context, quorum.leaderId)
  else {
    quorum.leaderId = -1
    quorum.role = { kind: 'unattached', deadlineMs }
  }
}

/** Enters a higher epoch, whose leader is not known yet. If this node has already scheduled a candidacy, the candidacy
 *  still begins at the same time. */
export function enterEpoch(context: StepContext, epoch: LeaderEpoch): void {
  const { quorum, at } = context
  const { role } = quorum
  noteEndOfEpoch(context)
  quorum.epoch = epoch
  quorum.leaderId = -1
  quorum.votedId = -1
  quorum.votedDirectoryId = ZERO_UUID
  quorum.isLeaderGone = false
  if (mustAskAll(quorum)) askAll(context)
  else if (!mayBecomeCandidate(quorum)) quorum.role = { kind: 'unattached', deadlineMs: at.nowMs + BACKOFF_MS }
  else quorum.role = { kind: 'unattached', deadlineMs: candidacyStartMs(role) ?? at.nowMs + electionMs(context) }
}

function noteEndOfEpoch({ quorum, at }: StepContext): void {
  if (quorum.leaderId !== -1 && !quorum.isLeaderGone) noteTimeout(quorum, at.nowMs)
}

function candidacyStartMs(role: Role): number | null {
  if (role.kind === 'unattached') return role.deadlineMs
  if (role.kind === 'prospective' || role.kind === 'candidate') return Math.min(role.resendMs, role.deadlineMs)
  return null
}

/** Votes in this epoch, and gives the candidate time to win. */
export function vote(context: StepContext, candidateId: BrokerId, directoryId: Uuid): void {
  const { quorum, at } = context
  quorum.votedId = candidateId
  quorum.votedDirectoryId = directoryId
  quorum.role = { kind: 'unattached', deadlineMs: at.nowMs + electionMs(context) }
}

export function becomeFollower({ quorum, at }: StepContext, leaderId: BrokerId): void {
  if (leaderId !== quorum.leaderId) quorum.isLeaderGone = false
  quorum.leaderId = leaderId
  quorum.role = {
    kind: 'follower',
    deadlineMs: at.nowMs + fetchTimeoutMs(quorum, at.nowMs),
    lastFetchMs: -1,
    leaderHighWatermark: -1,
    joinedAt: -1
  }
}

/** Called when the timeout of the current role has passed. A voter requests pre-votes. A first voter with an empty
 *  directory asks the other voters again whether their logs are empty. An observer searches for the leader. */
export function seekLeader(context: StepContext): void {
  const { quorum, effects } = context
  if (quorum.isStopping) return
  if (mustAskAll(quorum)) {
    quorum.leaderId = -1
    askAll(context)
    if (quorum.voterSet.kraftVersion === 1) effects.push({ kind: 'search', epoch: quorum.epoch })
  } else if (!mayBecomeCandidate(quorum)) search(context)
  else if (isOnlyVoter(quorum.voterSet, quorum)) becomeCandidate(context)
  else {
    quorum.role = { kind: 'prospective', ...election(context, quorum.losses) }
    askForVotes(context, others(quorum))
    // Also search for the leader, because the voters that this node knows may all have been replaced.
    if (quorum.voterSet.kraftVersion === 1) effects.push({ kind: 'search', epoch: quorum.epoch })
  }
}

/** Searches for the leader, and schedules the next search. `leaderId` is not cleared, so that a stale report from
 *  another node cannot make this node follow the dead leader again. */
function search({ quorum, at, effects }: StepContext): void {
  const pauseMs = Math.min(SEARCH_MAX_MS, BACKOFF_MS + SEARCH_STEP_MS * quorum.losses++)
  quorum.role = { kind: 'unattached', deadlineMs: at.nowMs + pauseMs }
  effects.push({ kind: 'search', epoch: quorum.epoch })
}

/** Asks all voters, repeatedly, whether their logs are empty. Used only if this node's directory was empty at its
 *  start. */
export function askAll(context: StepContext): void {
  const { quorum } = context
  quorum.role = { kind: 'fresh', ...election(context, 0) }
  askForVotes(context, others(quorum))
}

/** Starts the next epoch with this node's own vote. If this node is the only voter, its vote is enough, so the vote and
 *  the leadership are stored together. */
export function becomeCandidate(context: StepContext, skippedEpochs = 0): void {
  const { quorum } = context
  noteEndOfEpoch(context)
  quorum.epoch += 1 + skippedEpochs
  quorum.leaderId = -1
  quorum.votedId = quorum.nodeId
  quorum.votedDirectoryId = quorum.directoryId
  quorum.isLeaderGone = false
  quorum.role = { kind: 'candidate', ...election(context, quorum.losses) }
  if (isOnlyVoter(quorum.voterSet, quorum)) becomeLeader(context)
  else askForVotes(context, others(quorum))
}

export function becomeLeader(context: StepContext): void {
  const { quorum, at, effects } = context
  const { epoch, nodeId, role } = quorum
  const followers = quorum.voterSet.voters.filter(voter => voter.nodeId !== nodeId)
  quorum.leaderId = nodeId
  // The leader's vote for itself is not stored, as in Kafka (LeaderState).
  quorum.votedId = -1
  quorum.votedDirectoryId = ZERO_UUID
  quorum.losses = 0
  quorum.role = {
    kind: 'leader',
    grantingVoters: role.kind === 'candidate' ? [...role.granting] : [nodeId],
    epochStartOffset: quorum.logEndOffset,
    sinceMs: at.nowMs,
    replicas: new Map(followers.map(voter => [voter.nodeId, newReplica(voter)])),
    observers: new Map(),
    handOverMs: Infinity,
    highWatermark: -1,
    beginMs: at.nowMs + BACKOFF_MS,
    begins: 0
  }
  for (const to of others(quorum)) effects.push({ kind: 'send-begin', to, epoch })
}

function election(context: StepContext, losses: number): Election {
  const { quorum, at } = context
  return {
    granting: new Set(isSelfVoter(quorum) ? [quorum.nodeId] : []),
    rejecting: new Set(),
    resendMs: at.nowMs + backoffMs(context, losses),
    resends: losses,
    deadlineMs: at.nowMs + electionMs(context)
  }
}

/** Sends each voter a Vote request for the current role. A node with an empty directory sends offset 0 and epoch 0 as
 *  the end of its log, so every node with records refuses the request. */
export function askForVotes({ quorum, effects }: StepContext, to: readonly BrokerId[]): void {
  const { epoch, isFresh, role } = quorum
  const lastOffset = isFresh ? 0 : quorum.logEndOffset
  const lastOffsetEpoch = isFresh ? 0 : quorum.lastEpoch
  const isPreVote = role.kind !== 'candidate'
  for (const id of to) effects.push({ kind: 'send-vote', to: id, epoch, lastOffset, lastOffsetEpoch, isPreVote })
}
