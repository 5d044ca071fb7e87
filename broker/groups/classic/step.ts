// The step function of a classic consumer group. It handles one input, changes the group, and returns effects. It uses
// no clock, random numbers or I/O. The shard carries out the effects: it sends responses and appends records. The shard
// also runs a step when `checkAtMs` is reached.
import { ErrorCode } from '../../../protocol/errors.ts'
import { type ClassicGroup, earliestDeadline, NO_ASSIGNMENT, type Now } from './group.ts'
import { onJoin } from './join.ts'
import { onLeave } from './leave.ts'
import {
  completeJoinIfReady,
  onJoinDeadline,
  onSyncDeadline,
  prepareRebalance,
  rebalanceOrCompleteJoin
} from './rebalance.ts'
import { endsWithSeek, onLoadedAfterSeek, onSeek } from './seek.ts'
import {
  type Effect,
  evict,
  failJoin,
  failSync,
  type Input,
  type StepContext,
  type StepSettings,
  startSession
} from './step-context.ts'
import { onAssignmentFailed, onAssignmentStored, onHeartbeat, onStaticStored, onSync } from './sync.ts'

export function step(group: ClassicGroup, input: Input, now: Now, settings: StepSettings): Effect[] {
  const context: StepContext = { group, now, settings, effects: [] }
  switch (input.kind) {
    case 'join':
      onJoin(context, input)
      break
    case 'sync':
      onSync(context, input)
      break
    case 'heartbeat':
      onHeartbeat(context, input)
      break
    case 'leave':
      onLeave(context, input)
      break
    case 'seek':
      onSeek(context, input)
      break
    case 'committed-offsets':
      onCommittedOffsets(context, input.memberId)
      break
    case 'partitions-added':
      if (group.state === 'Stable') prepareRebalance(context, input.reason)
      break
    case 'disconnected':
      if (group.members.has(input.memberId)) group.disconnected.set(input.memberId, now.monotonicMs)
      break
    case 'ticked':
      onTicked(context)
      break
    case 'stored':
      onStored(context, input.ticket, ErrorCode.NONE)
      break
    case 'store-failed':
      onStored(context, input.ticket, input.errorCode)
      break
    case 'loaded':
      onLoaded(context, input.isDowngraded)
      break
    case 'resigned':
      onResigned(context, input.errorCode)
      break
    default:
      input satisfies never
  }
  return context.effects
}

function onCommittedOffsets(context: StepContext, memberId: string): void {
  const { group } = context
  const member = group.members.get(memberId)
  if (member && (group.state === 'Stable' || group.state === 'PreparingRebalance')) startSession(context, member)
}

/** Handles expired deadlines. A member does not expire while one of its requests is waiting. The first JoinGroup
 *  request of a new member is an exception. */
function onTicked(context: StepContext): void {
  const { group, now } = context
  const due = now.monotonicMs
  group.checkAtMs = Infinity
  if (group.joinDeadlineMs <= due) onJoinDeadline(context)
  if (group.syncDeadlineMs <= due) onSyncDeadline(context)
  for (const [memberId, deadlineMs] of group.pendingJoins) {
    if (deadlineMs > due) continue
    group.pendingJoins.delete(memberId)
    completeJoinIfReady(context)
  }
  for (const member of [...group.members.values()]) {
    if (member.deadlineMs > due || !group.members.has(member.memberId)) continue
    if (!member.isNew && (member.join !== null || member.sync !== null)) {
      startSession(context, member)
      continue
    }
    const silence = group.disconnected.has(member.memberId)
      ? 'since its connection ended'
      : `for ${member.sessionTimeoutMs / 1000} s`
    evict(context, member.memberId)
    afterExpiry(context, `member ${member.memberId} was removed: no heartbeat ${silence}`)
  }
  group.checkAtMs = earliestDeadline(group)
}

function afterExpiry(context: StepContext, reason: string): void {
  const { state } = context.group
  if (state === 'Stable' || state === 'CompletingRebalance') rebalanceOrCompleteJoin(context, reason)
  else completeJoinIfReady(context)
}

function onStored(context: StepContext, ticket: number, errorCode: number): void {
  const kept = context.group.stores.get(ticket)
  if (!kept) return
  context.group.stores.delete(ticket)
  if (kept.purpose === 'static') onStaticStored(context, kept, errorCode)
  else if (kept.purpose === 'assignment') {
    if (errorCode === ErrorCode.NONE) onAssignmentStored(context, kept.generationId, kept.assignments)
    else onAssignmentFailed(context, kept.generationId, errorCode)
  }
}

function onLoaded(context: StepContext, isDowngraded = false): void {
  const { group, settings } = context
  if (endsWithSeek(group)) onLoadedAfterSeek(context)
  for (const member of group.members.values()) startSession(context, member)
  if (isDowngraded) prepareRebalance(context, 'the last member of the consumer protocol is gone')
  else if (group.members.size > settings.maxSize) {
    prepareRebalance(context, `the loaded group has more than group.max.size=${settings.maxSize} members`)
  }
}

function onResigned(context: StepContext, errorCode: number): void {
  const { group } = context
  for (const member of group.members.values()) {
    failJoin(context, member, member.memberId, errorCode)
    failSync(context, member, errorCode, NO_ASSIGNMENT)
  }
  group.stores.clear()
  group.checkAtMs = Infinity
  group.state = 'Dead'
}
