// Requesting and granting votes (KIP-595, KIP-996). Invariants: a node votes only once in an epoch, and never for a
// candidate with a shorter log. A node with an empty directory never votes, because it may have voted before it lost
// its disk. At kraft.version 1 a node votes even if the voter set in its log lacks the node itself or the candidate,
// because the node's log may be behind. The candidate counts only the votes of its own set of voters.
import { ErrorCode } from '../../protocol/errors.ts'
import { type BrokerId, ZERO_UUID } from '../../protocol/types.ts'
import { addressingError, onEpochReported } from './follower.ts'
import type { Input } from './inputs.ts'
import {
  askForVotes,
  backoffMs,
  becomeCandidate,
  becomeFollower,
  becomeLeader,
  enterEpoch,
  isVoter,
  others,
  type StepContext,
  seekLeader,
  vote
} from './roles.ts'
import { type Election, fetchTimeoutMs, isSelfVoter, majority, type Quorum } from './state.ts'
import { isDirectory } from './voters.ts'

type VoteRequested = Input & { kind: 'vote-requested' }
type VoteAnswered = Input & { kind: 'vote-answered' }

/** At the first start of a cluster, all nodes want to become candidates at about the same time. Each waits for a random
 *  time up to this limit, so that they do not split the votes. */
const FIRST_ELECTION_SPREAD_MS = 50
/** See onPreVoteWon. */
const ALL_VOTERS_MS = 2000
const SKIPPED_EPOCHS = 1000

export function onVoteRequested(context: StepContext, input: VoteRequested): void {
  const { quorum, effects } = context
  const errorCode = voteError(quorum, input)
  if (errorCode === ErrorCode.NONE && input.epoch > quorum.epoch) enterEpoch(context, input.epoch)
  // A candidate at kraft.version 0 gets this node's vote only if this node is a voter. That candidate sends no
  // directory id and identifies voters by node id alone. So it would count the vote even if this node has a new
  // directory and is no longer a voter.
  const mayVote = input.voterDirectoryId !== ZERO_UUID || isSelfVoter(quorum)
  const isGranted =
    errorCode === ErrorCode.NONE &&
    mayVote &&
    (input.isPreVote ? grantsPreVote(context, input) : grants(context, input))
  const { epoch, leaderId } = quorum
  effects.push({ kind: 'response', token: input.token, errorCode, epoch, leaderId, isGranted })
}

function voteError(
  quorum: Quorum,
  { candidateId, epoch, isPreVote, lastOffset, lastOffsetEpoch, voterDirectoryId }: VoteRequested
): number {
  if (quorum.role.kind === 'absent') return ErrorCode.BROKER_NOT_AVAILABLE
  if (candidateId === quorum.nodeId || lastOffset < 0 || lastOffsetEpoch < 0) return ErrorCode.INVALID_REQUEST
  // A vote request contains a new epoch, so the candidate's log cannot have records of that epoch. A pre-vote request
  // contains the current epoch, and the log may have records of the current epoch.
  if (lastOffsetEpoch > epoch || (lastOffsetEpoch === epoch && !isPreVote)) return ErrorCode.INVALID_REQUEST
  const errorCode = addressingError(quorum, candidateId, voterDirectoryId)
  if (errorCode !== ErrorCode.NONE) return errorCode
  return epoch < quorum.epoch ? ErrorCode.FENCED_LEADER_EPOCH : ErrorCode.NONE
}

function grants(context: StepContext, input: VoteRequested): boolean {
  const { quorum } = context
  if (quorum.isFresh || quorum.role.kind === 'leader' || quorum.role.kind === 'resigned') return false
  const isOtherDirectory = !isDirectory(quorum.votedDirectoryId, input.candidateDirectoryId)
  if (quorum.votedId === input.candidateId && isOtherDirectory) return false
  if (quorum.votedId !== -1) return quorum.votedId === input.candidateId
  if (quorum.leaderId !== -1 || !isUpToDate(quorum, input)) return false
  vote(context, input.candidateId, input.candidateDirectoryId)
  return true
}

/** Whether to grant a pre-vote. Unlike a vote, a pre-vote does not bind this node. The node refuses while its leader
 *  still responds to fetches, because an election would only disrupt a working leader. */
function grantsPreVote({ quorum, at }: StepContext, input: VoteRequested): boolean {
  const { role } = quorum
  if (role.kind === 'leader') return false
  const timeoutMs = fetchTimeoutMs(quorum, at.nowMs)
  const isLed = role.kind === 'follower' && role.lastFetchMs !== -1 && at.nowMs < role.lastFetchMs + timeoutMs
  if (isLed && !quorum.isLeaderGone) return false
  // A node with an empty directory may not vote. But it may grant a pre-vote to another node with an empty log, because
  // that pre-vote only means that this log has always been empty too.
  if (quorum.isFresh) return !quorum.hadMetadata && input.lastOffset === 0 && quorum.logEndOffset === 0
  return isUpToDate(quorum, input)
}

/** Whether the candidate's log is at least as complete as the log of this node. The epochs of the last records are
 *  compared first, then the offsets. */
function isUpToDate({ lastEpoch, logEndOffset }: Quorum, { lastOffset, lastOffsetEpoch }: VoteRequested): boolean {
  return lastOffsetEpoch > lastEpoch || (lastOffsetEpoch === lastEpoch && lastOffset >= logEndOffset)
}

export function onVoteAnswered(context: StepContext, input: VoteAnswered): void {
  const { quorum, at } = context
  if (!isVoter(quorum, input.from)) return
  quorum.heard.add(input.from)
  // In a recovered cluster, a new directory cannot have voted, and the other configured voters may never return.
  if (input.isRecovered && !quorum.hadMetadata) for (const id of others(quorum)) quorum.heard.add(id)
  if (at.nowMs >= quorum.startedMs + 2 * quorum.timeouts.electionMs) quorum.heardLate.add(input.from)
  onEpochReported(context, input.epoch, input.leaderId)
  const { role } = quorum
  if (role.kind !== 'fresh' && role.kind !== 'prospective' && role.kind !== 'candidate') return
  if (input.requestEpoch !== quorum.epoch || input.isPreVote !== (role.kind !== 'candidate')) return
  // Votes that arrive after the deadline do not count. mayJoin (follower.ts) relies on elections ending within a
  // bounded time.
  if (role.kind === 'candidate' && at.nowMs >= role.deadlineMs) return
  if (input.isGranted) onGranted(context, role, input.from)
  else if (!role.granting.has(input.from)) onRejected(context, role, input.from)
}

function onGranted(context: StepContext, role: Election & { kind: string }, from: BrokerId): void {
  const { quorum } = context
  role.granting.add(from)
  role.rejecting.delete(from)
  if (role.kind === 'fresh') {
    if (role.granting.size === quorum.voterSet.voters.length && !quorum.hadMetadata) becomeVoter(context)
  } else if (role.granting.size >= majority(quorum)) {
    if (role.kind === 'prospective') onPreVoteWon(context, role)
    else becomeLeader(context)
  }
}

/**
 * After an outage of all voters, a majority can consist of a voter that was behind and one on an old disk snapshot.
 * So a process that has not seen a leader yet first tries to get the pre-votes of all voters, as only the best log can.
 *
 * If it has to go on without some, it skips a random number of epochs. A missing voter may know epochs that the majority
 * has lost, and would not notice that its log differs if one of them were used again.
 */
function onPreVoteWon(context: StepContext, role: Election): void {
  const { quorum, at } = context
  const hasRestarted = quorum.highWatermark < 0 && quorum.logEndOffset > 0
  if (!hasRestarted || role.granting.size >= quorum.voterSet.voters.length) {
    becomeCandidate(context)
    return
  }
  quorum.awaitsAllUntilMs ??= at.nowMs + ALL_VOTERS_MS
  if (at.nowMs < quorum.awaitsAllUntilMs) role.deadlineMs = quorum.awaitsAllUntilMs
  else becomeCandidate(context, Math.floor(SKIPPED_EPOCHS * (1 + at.chance)))
}

/** Called when all voters have reported that their directories are empty. That means the cluster is starting for the
 *  first time, so this node may vote. This node cannot have voted and then lost its disk: the candidate would have
 *  stored the epoch of that vote, so the candidate's directory would not be empty. */
function becomeVoter({ quorum, at }: StepContext): void {
  quorum.isFresh = false
  quorum.leaderId = -1
  quorum.votedId = quorum.nodeId
  quorum.role = { kind: 'unattached', deadlineMs: at.nowMs + at.chance * FIRST_ELECTION_SPREAD_MS }
}

function onRejected(context: StepContext, role: Election & { kind: string }, from: BrokerId): void {
  const { quorum, at } = context
  role.rejecting.add(from)
  if (role.kind === 'candidate') {
    // After a rejection, the remaining votes will probably not arrive: the vote is split, or the third voter is down.
    // So the candidate shortens its deadline.
    role.deadlineMs = Math.min(role.deadlineMs, at.nowMs + backoffMs(context, quorum.losses))
  } else if (role.kind === 'prospective' && role.rejecting.size > quorum.voterSet.voters.length - majority(quorum)) {
    quorum.losses++
    role.rejecting.clear()
    // A majority is no longer possible. The voters that refuse are probably in contact with the leader, so this node
    // follows the leader again.
    if (quorum.leaderId !== -1 && !quorum.isLeaderGone) becomeFollower(context, quorum.leaderId)
  }
}

/** Repeats the vote requests when they are due again, and ends the candidacy at its deadline. */
export function onElectionTicked(context: StepContext, role: Election & { kind: string }): void {
  const { quorum, at } = context
  if (role.kind === 'prospective' && role.granting.size >= majority(quorum)) {
    onPreVoteWon(context, role)
    if (quorum.role !== role) return
  }
  if (at.nowMs >= role.deadlineMs) {
    if (role.kind !== 'fresh') quorum.losses++
    // The deadline has passed, so later votes would not count. A prospective node that knows a leader follows that
    // leader again. In all other cases the node starts a new round.
    if (role.kind === 'prospective' && quorum.leaderId !== -1) becomeFollower(context, quorum.leaderId)
    else seekLeader(context)
    return
  }
  if (at.nowMs < role.resendMs) return
  role.resends++
  role.resendMs = at.nowMs + backoffMs(context, role.resends)
  const silent = others(quorum).filter(id => !role.granting.has(id))
  askForVotes(context, role.kind === 'candidate' ? silent.filter(id => !role.rejecting.has(id)) : silent)
}
