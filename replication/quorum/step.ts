// The step function of the metadata quorum. It takes one input, changes the state of this node and returns effects
// (raft/.../KafkaRaftClient.java, QuorumState.java with the table of transitions, KIP-595, KIP-853, KIP-996).
// Invariant: votes and epochs are durable before they are used or sent, so `store` comes before all effects that depend
// on the stored state.
import { onElectionTicked, onVoteAnswered, onVoteRequested } from './election.ts'
import {
  follow,
  onBeginRequested,
  onEndRequested,
  onEpochReported,
  onFetchAnswered,
  onHinted,
  onLeaderTold
} from './follower.ts'
import type { At, Effect, Input, LogEnd } from './inputs.ts'
import { type Before, checkInvariants } from './invariants.ts'
import { advance, leaderDeadlineMs, onFetched, onLeaderTicked, onVotersRead, resign, stepDown } from './leader.ts'
import { type StepContext, seekLeader, startUp } from './roles.ts'
import { fetchTimeoutMs, noteStall, type Quorum, type Role } from './state.ts'

export type { At, Effect, Input } from './inputs.ts'
export { createQuorum, highWatermarkForFetch, type Quorum } from './state.ts'

export function step(quorum: Quorum, input: Input, at: At): Effect[] {
  const { epoch, leaderId, role, votedId, highWatermark } = quorum
  const before: Before = { epoch, leaderId, role, votedId, highWatermark }
  const context: StepContext = { quorum, at, effects: [] }
  take(context, input)
  const effects = [...announcements(quorum, before, input.kind === 'started'), ...context.effects]
  checkInvariants(quorum, before)
  return effects
}

/** When the next `ticked` is due; Infinity for never. */
export function nextDeadlineMs(quorum: Quorum): number {
  const { role } = quorum
  switch (role.kind) {
    case 'leader':
      return leaderDeadlineMs(quorum, role)
    case 'fresh':
    case 'prospective':
    case 'candidate':
      return quorum.isStopping ? Infinity : Math.min(role.resendMs, role.deadlineMs)
    case 'unattached':
    case 'follower':
    case 'resigned':
      return quorum.isStopping ? Infinity : role.deadlineMs
    case 'absent':
      return Infinity
    default:
      return role satisfies never
  }
}

function take(context: StepContext, input: Input): void {
  const { quorum } = context
  const isForAbsent = input.kind === 'started' || input.kind === 'voters-read' || 'token' in input
  if (quorum.role.kind === 'absent' && !isForAbsent) return
  switch (input.kind) {
    case 'started':
      onLog(quorum, input, input.logEndOffset)
      startUp(context)
      break
    case 'ticked':
      onTicked(context)
      break
    case 'stalled':
      onStalled(context, input.forMs)
      break
    case 'vote-requested':
      onVoteRequested(context, input)
      break
    case 'vote-answered':
      onVoteAnswered(context, input)
      break
    case 'begin-requested':
      onBeginRequested(context, input)
      break
    case 'begin-answered':
      onEpochReported(context, input.epoch, input.leaderId)
      break
    case 'end-requested':
      onEndRequested(context, input)
      break
    case 'leader-told':
      onLeaderTold(context, input)
      break
    case 'fetch-answered':
      onFetchAnswered(context, input)
      break
    case 'fetched':
      onFetched(context, input)
      break
    case 'appended':
      onLog(quorum, input, quorum.syncedEndOffset)
      break
    case 'synced':
      quorum.syncedEndOffset = Math.max(quorum.syncedEndOffset, input.syncedEndOffset)
      advance(context)
      follow(context)
      break
    case 'truncated':
      onLog(quorum, input, input.syncedEndOffset)
      follow(context)
      break
    case 'voters-read':
      onVotersRead(context, input.voterSet)
      break
    case 'hinted':
      onHinted(context, input.leaderId)
      break
    case 'stepping-down':
      stepDown(context)
      break
    case 'stopping':
      onStopping(context)
      break
    case 'failed':
      onFailed(context)
      break
    default:
      input satisfies never
  }
}

function onLog(quorum: Quorum, { logEndOffset, lastEpoch }: LogEnd, syncedEndOffset: number): void {
  quorum.logEndOffset = logEndOffset
  quorum.lastEpoch = lastEpoch
  quorum.syncedEndOffset = syncedEndOffset
}

function onTicked(context: StepContext): void {
  const { quorum, at } = context
  const { role } = quorum
  if (at.nowMs < nextDeadlineMs(quorum)) return
  if (role.kind === 'leader') onLeaderTicked(context, role)
  else if (role.kind === 'unattached' || role.kind === 'follower' || role.kind === 'resigned') seekLeader(context)
  else if (role.kind !== 'absent') onElectionTicked(context, role)
}

function onStalled({ quorum, at }: StepContext, forMs: number): void {
  const { role } = quorum
  if (role.kind === 'unattached' || role.kind === 'follower' || role.kind === 'resigned') role.deadlineMs += forMs
  noteStall(quorum, forMs, at.nowMs)
  if (role.kind === 'follower' && role.lastFetchMs !== -1 && !quorum.isLeaderGone) {
    role.deadlineMs = Math.max(role.deadlineMs, role.lastFetchMs + fetchTimeoutMs(quorum, at.nowMs))
  }
  if (role.kind !== 'leader') return
  role.sinceMs = Math.min(at.nowMs, role.sinceMs + forMs)
  for (const replica of role.replicas.values()) {
    if (replica.lastFetchMs !== -1) replica.lastFetchMs = Math.min(at.nowMs, replica.lastFetchMs + forMs)
  }
}

function onStopping(context: StepContext): void {
  const { quorum } = context
  quorum.isStopping = true
  if (quorum.role.kind === 'leader') resign(context)
  else if (quorum.role.kind === 'prospective' || quorum.role.kind === 'candidate') {
    quorum.role = { kind: 'unattached', deadlineMs: Infinity }
  }
}

function onFailed(context: StepContext): void {
  resign(context)
  context.quorum.role = { kind: 'absent' }
}

/** Compares the state before and after the step, and returns the resulting effects in this order: `resigned`, `store`,
 *  and the effect that announces the new role. */
function announcements(quorum: Quorum, before: Before, isStart: boolean): Effect[] {
  const effects: Effect[] = []
  const { epoch, leaderId, role, votedId, votedDirectoryId } = quorum
  const isNewEpoch = epoch !== before.epoch
  if (before.role.kind === 'leader' && (role.kind !== 'leader' || isNewEpoch)) {
    effects.push({ kind: 'resigned', epoch: before.epoch })
  }
  if (mustStore(quorum)) {
    quorum.stored = { leaderEpoch: epoch, leaderId, votedId, votedDirectoryId }
    effects.push({ kind: 'store', epoch, leaderId, votedId, votedDirectoryId })
  }
  const isNew = isStart || isNewEpoch || leaderId !== before.leaderId
  if (role.kind === 'leader') {
    if (isNew) effects.push({ kind: 'lead', epoch, grantingVoters: role.grantingVoters })
  } else if (role.kind === 'follower') {
    if (isNew || before.role.kind !== 'follower') effects.push({ kind: 'follow', leaderId, epoch })
  } else if (isStart || isNewEpoch || isAttached(before.role)) effects.push({ kind: 'unattached', epoch })
  return effects
}

function isAttached(role: Role): boolean {
  return role.kind === 'leader' || role.kind === 'follower'
}

/** Whether the quorum-state file must be written because it lacks the current epoch, vote or leader.
 *
 *  A node that started with an empty directory writes no file until it may vote, so that a restart still finds the
 *  directory empty. A node in the role 'absent' writes no file either. No write is needed to clear the stored leader,
 *  or to add the node's vote for itself if the file already names this node as the leader. */
function mustStore({ epoch, isFresh, leaderId, nodeId, role, stored, votedId }: Quorum): boolean {
  if (isFresh || role.kind === 'absent') return false
  if (stored === null || epoch !== stored.leaderEpoch) return true
  const isVoteNoted = votedId === -1 || votedId === stored.votedId || (votedId === nodeId && stored.leaderId === nodeId)
  return !isVoteNoted || (leaderId !== -1 && leaderId !== stored.leaderId)
}
