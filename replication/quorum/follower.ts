// The follower's side of the quorum: how a node learns of the leader from other nodes, keeps in contact with the
// leader, adopts the leader's high watermark, and notices that the leadership ends. Also how a node with an empty
// directory becomes a voter. Invariant: only synced records count as committed here.
import { ErrorCode } from '../../protocol/errors.ts'
import { type BrokerId, type LeaderEpoch, type Uuid, ZERO_UUID } from '../../protocol/types.ts'
import type { Input } from './inputs.ts'
import {
  askForVotes,
  becomeFollower,
  enterEpoch,
  HINT_SPREAD_MS,
  isStaticVoter,
  isVoter,
  type StepContext,
  seekLeader
} from './roles.ts'
import { CHECK_QUORUM_FACTOR, fetchTimeoutMs, isSelfVoter, majority, type Quorum } from './state.ts'
import { isDirectory } from './voters.ts'

/** When a leader resigns, its first preferred successor starts a candidacy at once, and the second after this delay.
 *  The delay doubles for each further successor. */
const SUCCESSOR_MS = 50

/** Called when another node has sent an epoch, and possibly the leader of that epoch. */
export function onEpochReported(context: StepContext, epoch: LeaderEpoch, leaderId: BrokerId): void {
  const { quorum } = context
  if (epoch < quorum.epoch) return
  if (epoch > quorum.epoch) enterEpoch(context, epoch)
  // A leader or resigned leader of this epoch ignores the report, because an epoch has only one leader. A node that is
  // not taking part in the quorum ignores the report too.
  const { kind } = quorum.role
  if (kind === 'leader' || kind === 'resigned' || kind === 'absent') return
  // The leader need not be among the voters that this node knows, because this node's log may be behind.
  if (quorum.leaderId === -1 && leaderId !== quorum.nodeId && leaderId >= 0) quorum.leaderId = leaderId
  else if (kind !== 'fresh') return
  if (quorum.leaderId !== -1 && mayJoin(context)) becomeFollower(context, quorum.leaderId)
}

/** Whether this node may follow the leader. Only a node that started with an empty directory has to wait: before it
 *  lost its disk, it may have cast a vote that elects a different leader in a later epoch.
 *
 *  The candidate that got the vote knows that epoch, so a static voter waits for responses from all other voters. After
 *  two election timeouts, that election must have ended. From then on, fewer responses are enough (`heardLate`),
 *  provided that every majority includes a voter that has responded.
 *
 *  With dynamic voters, the node does not know which nodes to ask. It waits until that election must have ended and any
 *  leader without a majority must have resigned. */
function mayJoin({ quorum, at }: StepContext): boolean {
  const { heard, heardLate, isFresh, startedMs, timeouts } = quorum
  const { voters } = quorum.voterSet
  if (!isFresh) return true
  if (isStaticVoter(quorum))
    return heard.size === voters.length - 1 || heardLate.size > voters.length - majority(quorum)
  return at.nowMs >= startedMs + 2 * timeouts.electionMs + CHECK_QUORUM_FACTOR * timeouts.fetchMs
}

/** Handles another node's report of the epoch and leader. If the report comes from the leader itself and shows that the
 *  leadership has ended, this node treats the leader as dead. */
export function onLeaderTold(context: StepContext, { from, epoch, leaderId }: Input & { kind: 'leader-told' }): void {
  const { quorum } = context
  const isFromLeader = epoch === quorum.epoch && from === quorum.leaderId && from !== -1
  if (isFromLeader && leaderId !== from) onHinted(context, from)
  else if (isFromLeader && quorum.role.kind === 'unattached' && mayJoin(context)) becomeFollower(context, from)
  else if (epoch >= quorum.epoch) onEpochReported(context, epoch, leaderId)
  else if (quorum.isController && quorum.leaderId === -1 && leaderId !== -1 && quorum.role.kind !== 'candidate') {
    // A failed election has left this node in a later epoch than the leader's. Epochs never decrease, so the leader has
    // to learn of the later epoch, but the leader contacts only voters. This node therefore sends the leader a pre-vote
    // request, which carries the epoch.
    askForVotes(context, [leaderId])
  }
}

export function onBeginRequested(
  context: StepContext,
  { token, leaderId, epoch, voterDirectoryId }: Input & { kind: 'begin-requested' }
): void {
  const { quorum, effects } = context
  const errorCode = leaderError(quorum, leaderId, epoch, voterDirectoryId)
  if (errorCode === ErrorCode.NONE) {
    onEpochReported(context, epoch, leaderId)
    // The leader has sent a request, so it is alive.
    if (quorum.role.kind === 'prospective' || quorum.isLeaderGone) becomeFollower(context, leaderId)
    quorum.isLeaderGone = false
  }
  effects.push({ kind: 'response', token, errorCode, epoch: quorum.epoch, leaderId: quorum.leaderId, isGranted: false })
}

/** The leader resigns. Its preferred successors start candidacies one after another. */
export function onEndRequested(context: StepContext, input: Input & { kind: 'end-requested' }): void {
  const { quorum, at, effects } = context
  const { token, leaderId, epoch, preferredSuccessors } = input
  const errorCode = leaderError(quorum, leaderId, epoch, ZERO_UUID)
  if (errorCode === ErrorCode.NONE) {
    if (epoch > quorum.epoch) enterEpoch(context, epoch)
    const { role } = quorum
    if (role.kind === 'follower' || role.kind === 'unattached') {
      const index = preferredSuccessors.indexOf(quorum.nodeId)
      const position = index === -1 ? preferredSuccessors.length : index
      quorum.isLeaderGone = true
      if (position === 0) seekLeader(context)
      else role.deadlineMs = at.nowMs + Math.min(SUCCESSOR_MS * 2 ** (position - 1), quorum.timeouts.backoffMaxMs)
    }
  }
  effects.push({ kind: 'response', token, errorCode, epoch: quorum.epoch, leaderId: quorum.leaderId, isGranted: false })
}

/** Checks that a request is addressed to this node and comes from an acceptable sender. The sender must be a known
 *  voter only if both nodes are at kraft.version 0, because only then do all nodes have the same voter list. */
export function addressingError(quorum: Quorum, senderId: BrokerId, voterDirectoryId: Uuid): number {
  if (!isDirectory(voterDirectoryId, quorum.directoryId)) return ErrorCode.INVALID_VOTER_KEY
  const isStatic = quorum.voterSet.kraftVersion === 0 && voterDirectoryId === ZERO_UUID
  const isAccepted = isStatic ? isVoter(quorum, senderId) && isSelfVoter(quorum) : senderId >= 0
  return isAccepted ? ErrorCode.NONE : ErrorCode.INCONSISTENT_VOTER_SET
}

function leaderError(quorum: Quorum, leaderId: BrokerId, epoch: LeaderEpoch, voterDirectoryId: Uuid): number {
  if (quorum.role.kind === 'absent') return ErrorCode.BROKER_NOT_AVAILABLE
  if (epoch < quorum.epoch) return ErrorCode.FENCED_LEADER_EPOCH
  if (leaderId === quorum.nodeId) return ErrorCode.INVALID_REQUEST
  const errorCode = addressingError(quorum, leaderId, voterDirectoryId)
  if (errorCode !== ErrorCode.NONE) return errorCode
  const { kind } = quorum.role
  const isOther = quorum.leaderId !== -1 ? quorum.leaderId !== leaderId : kind === 'resigned'
  return epoch === quorum.epoch && isOther ? ErrorCode.INVALID_REQUEST : ErrorCode.NONE
}

export function onFetchAnswered(context: StepContext, input: Input & { kind: 'fetch-answered' }): void {
  const { quorum, at } = context
  if (input.epoch > quorum.epoch) onEpochReported(context, input.epoch, input.from)
  if (input.epoch < quorum.epoch || input.from !== quorum.leaderId) return
  if (quorum.role.kind === 'prospective') becomeFollower(context, input.from)
  const { role } = quorum
  if (role.kind !== 'follower') return
  role.lastFetchMs = at.nowMs
  role.deadlineMs = at.nowMs + fetchTimeoutMs(quorum, at.nowMs)
  quorum.isLeaderGone = false
  quorum.losses = 0
  role.leaderHighWatermark = Math.max(role.leaderHighWatermark, input.highWatermark)
  if (role.joinedAt === -1) role.joinedAt = input.highWatermark
  follow(context)
}

/** Advances a follower's high watermark. Called when the leader has reported its high watermark, or after a sync of
 *  this node's log. */
export function follow({ quorum, effects }: StepContext): void {
  const { role, syncedEndOffset } = quorum
  if (role.kind !== 'follower') return
  const to = Math.min(role.leaderHighWatermark, syncedEndOffset)
  if (to > quorum.highWatermark) {
    quorum.highWatermark = to
    effects.push({ kind: 'advance-high-watermark', to })
  }
  // Before it lost its disk, this node may have acknowledged records. The committed records among them are below
  // `joinedAt`. Once the log is synced up to `joinedAt`, the node has those records again and becomes a normal voter.
  if (quorum.isFresh && role.joinedAt !== -1 && syncedEndOffset >= role.joinedAt) quorum.isFresh = false
}

export function onHinted(context: StepContext, leaderId: BrokerId): void {
  const { quorum, at } = context
  if (leaderId !== quorum.leaderId) return
  if (quorum.role.kind === 'fresh') quorum.leaderId = -1
  if (quorum.role.kind !== 'follower') return
  quorum.isLeaderGone = true
  quorum.role.deadlineMs = Math.min(quorum.role.deadlineMs, at.nowMs + at.chance * HINT_SPREAD_MS)
}
