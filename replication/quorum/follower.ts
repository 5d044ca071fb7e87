// The follower's side of the quorum: how a node learns of the leader from other nodes, keeps in contact with the
// leader, takes over the leader's high watermark, and notices that the leadership ends. Also how a node with an empty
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
  stand
} from './roles.ts'
import { CHECK_QUORUM_FACTOR, isSelfVoter, majority, type Quorum } from './state.ts'
import { isDirectory } from './voters.ts'

/** The delay before the second preferred successor starts its candidacy. The delay doubles for each further
 *  successor. */
const SUCCESSOR_MS = 50

/** Called when another node has sent an epoch, and possibly the leader of that epoch. */
export function heardOf(context: StepContext, epoch: LeaderEpoch, leaderId: BrokerId): void {
  const { quorum } = context
  if (epoch < quorum.epoch) return
  if (epoch > quorum.epoch) enterEpoch(context, epoch)
  // This node is or was the leader of this epoch, so the epoch cannot have another leader.
  const { kind } = quorum.role
  if (kind === 'leader' || kind === 'resigned' || kind === 'absent') return
  // The leader need not be among the voters that this node knows, because this node's log may be behind.
  if (quorum.leaderId === -1 && leaderId !== quorum.nodeId && leaderId >= 0) quorum.leaderId = leaderId
  else if (kind !== 'fresh') return
  if (quorum.leaderId !== -1 && mayJoin(context)) becomeFollower(context, quorum.leaderId)
}

/** Whether this node may follow the leader. A node with an empty directory may have voted in an earlier process, and
 *  this vote may have elected another leader in a later epoch. The candidate that received the vote knows that epoch.
 *  So the node waits for responses from all other voters. After some time, the election with that vote has certainly
 *  ended. From then on, responses from fewer nodes are enough (`heardLate`): every majority of the voters must include
 *  one of these nodes. If the voters are not static, the node does not know which nodes to ask. It then waits until
 *  that election has ended and a leader without a majority has resigned. */
function mayJoin({ quorum, at }: StepContext): boolean {
  const { heard, heardLate, isFresh, startedMs, timeouts } = quorum
  const { voters } = quorum.voterSet
  if (!isFresh) return true
  if (isStaticVoter(quorum))
    return heard.size === voters.length - 1 || heardLate.size > voters.length - majority(quorum)
  return at.nowMs >= startedMs + 2 * timeouts.electionMs + CHECK_QUORUM_FACTOR * timeouts.fetchMs
}

/** Handles what another node says about the leader. If the leader itself says that it does not lead, the leader is
 *  gone. */
export function onLeaderTold(context: StepContext, { from, epoch, leaderId }: Input & { kind: 'leader-told' }): void {
  const { quorum } = context
  const isFromLeader = epoch === quorum.epoch && from === quorum.leaderId && from !== -1
  if (isFromLeader && leaderId !== from) onHinted(context, from)
  else if (isFromLeader && quorum.role.kind === 'unattached' && mayJoin(context)) becomeFollower(context, from)
  else if (epoch >= quorum.epoch) heardOf(context, epoch, leaderId)
  else if (quorum.isController && quorum.leaderId === -1 && leaderId !== -1 && quorum.role.kind !== 'candidate') {
    // A failed election has left this node in a later epoch than the leader's, and an epoch never decreases. If this
    // node is not a voter, the leader would never learn of that epoch. A request for a pre-vote tells it.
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
    heardOf(context, epoch, leaderId)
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
      if (position === 0) stand(context)
      else role.deadlineMs = at.nowMs + Math.min(SUCCESSOR_MS * 2 ** (position - 1), quorum.timeouts.backoffMaxMs)
    }
  }
  effects.push({ kind: 'response', token, errorCode, epoch: quorum.epoch, leaderId: quorum.leaderId, isGranted: false })
}

/** Checks that a request is meant for this node. The sender must be a known voter only if both nodes are at
 *  kraft.version 0, where all nodes have the same list. */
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
  if (input.epoch > quorum.epoch) heardOf(context, input.epoch, input.from)
  if (input.epoch < quorum.epoch || input.from !== quorum.leaderId) return
  if (quorum.role.kind === 'prospective') becomeFollower(context, input.from)
  const { role } = quorum
  if (role.kind !== 'follower') return
  role.lastFetchMs = at.nowMs
  role.deadlineMs = at.nowMs + quorum.timeouts.fetchMs
  quorum.isLeaderGone = false
  quorum.losses = 0
  role.leaderHighWatermark = Math.max(role.leaderHighWatermark, input.highWatermark)
  if (role.joinedAt === -1) role.joinedAt = input.highWatermark
  follow(context)
}

/** Advances the high watermark. Called when the leader has reported its high watermark, or this log was synced
 *  further. */
export function follow({ quorum, effects }: StepContext): void {
  const { role, syncedEndOffset } = quorum
  if (role.kind !== 'follower') return
  const to = Math.min(role.leaderHighWatermark, syncedEndOffset)
  if (to > quorum.highWatermark) {
    quorum.highWatermark = to
    effects.push({ kind: 'advance-high-watermark', to })
  }
  // An earlier process of this node may have acknowledged records. Those that were committed are below `joinedAt`, so
  // this log contains them again. From now on this node is a normal voter.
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
