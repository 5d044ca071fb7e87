// The phases of a rebalance: it starts, the members join, the next generation begins, and the leader sends the
// assignment. The rules are those of Kafka's classic groups (GroupMetadataManager.java: prepareRebalance,
// completeClassicGroupJoin, expirePendingSync).

import { lateMembersSuffix } from '../../../protocol/cluster/group-history.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { checkBy, hasAllJoined, NO_ASSIGNMENT, type Returning, rebalanceTimeoutMs, selectProtocol } from './group.ts'
import {
  changeState,
  completeJoin,
  evict,
  failSync,
  joinResponse,
  refreshSubscription,
  type StepContext,
  store
} from './step-context.ts'

/** Starts a rebalance. If a rebalance is already in progress and all members have joined, completes its join phase. */
export function rebalanceOrCompleteJoin(context: StepContext, reason: string): void {
  const { state } = context.group
  if (state === 'Empty' || state === 'CompletingRebalance' || state === 'Stable') prepareRebalance(context, reason)
  else completeJoinIfReady(context)
}

export function prepareRebalance(context: StepContext, reason: string): void {
  const { group, settings } = context
  if (group.state === 'CompletingRebalance') dropAssignments(context, ErrorCode.REBALANCE_IN_PROGRESS)
  stopSyncWait(context)
  const isFirst = group.state === 'Empty'
  changeState(context, 'PreparingRebalance', reason)
  if (!isFirst) {
    completeJoinOrWait(context)
    return
  }
  // The first member of an empty group waits for more members. Otherwise each new member would cause another rebalance.
  const delayMs = settings.initialRebalanceDelayMs
  group.newMemberAdded = false
  group.initialRemainingMs = Math.max(rebalanceTimeoutMs(group) - delayMs, 0)
  waitForJoins(context, delayMs)
}

/** Creates the next generation if all members have joined. The first rebalance of a group always waits until its
 *  deadline, because more members may join. */
export function completeJoinIfReady(context: StepContext): void {
  const { group } = context
  if (group.state !== 'PreparingRebalance' || group.initialRemainingMs !== null) return
  if (group.returning !== null) completeReturnIfReady(context, group.returning)
  else if (hasAllJoined(group)) completeJoinPhase(context)
}

/** After a seek (seek.ts), the next generation begins when as many members have joined as the seek has removed. */
function completeReturnIfReady(context: StepContext, { count, untilMs }: Returning): void {
  const { group, now, settings } = context
  if (group.joinedCount >= count && hasAllJoined(group)) {
    completeJoinPhase(context)
    return
  }
  if (group.joinedCount === 0) return
  const { monotonicMs } = now
  const latestMs = monotonicMs < untilMs ? untilMs : monotonicMs + settings.initialRebalanceDelayMs
  group.joinDeadlineMs = Math.min(group.joinDeadlineMs, latestMs)
  checkBy(group, group.joinDeadlineMs)
}

/** Called when the members have had enough time to join. */
export function onJoinDeadline(context: StepContext): void {
  const { group, settings } = context
  group.joinDeadlineMs = Infinity
  if (group.state !== 'PreparingRebalance') return
  const remainingMs = group.initialRemainingMs
  if (remainingMs === null || remainingMs === 0 || !group.newMemberAdded) {
    completeJoinPhase(context)
    return
  }
  const delayMs = Math.min(settings.initialRebalanceDelayMs, remainingMs)
  group.newMemberAdded = false
  group.initialRemainingMs = Math.max(remainingMs - settings.initialRebalanceDelayMs, 0)
  waitForJoins(context, delayMs)
}

/** Removes members that have joined this generation but have not requested their assignment in time. They would
 *  otherwise keep the other members waiting. */
export function onSyncDeadline(context: StepContext): void {
  const { group } = context
  group.syncDeadlineMs = Infinity
  if (group.pendingSyncs.size === 0) return
  if (group.state !== 'CompletingRebalance' && group.state !== 'Stable') return
  const gone = [...group.pendingSyncs]
  for (const memberId of gone) evict(context, memberId)
  prepareRebalance(context, `removing ${gone.join(', ')}: no SyncGroup within the rebalance timeout`)
}

/** Called when the SyncGroup request of a member has arrived. */
export function syncArrived(context: StepContext, memberId: string): void {
  const { group } = context
  group.pendingSyncs.delete(memberId)
  if (group.pendingSyncs.size === 0) group.syncDeadlineMs = Infinity
}

/** Fails the waiting SyncGroup requests, because this generation will get no assignment. */
export function dropAssignments(context: StepContext, errorCode: number): void {
  for (const member of context.group.members.values()) {
    member.assignment = NO_ASSIGNMENT
    failSync(context, member, errorCode, NO_ASSIGNMENT)
  }
}

function completeJoinOrWait(context: StepContext): void {
  if (hasAllJoined(context.group)) completeJoinPhase(context)
  else waitForJoins(context, rebalanceTimeoutMs(context.group))
}

function waitForJoins(context: StepContext, forMs: number): void {
  context.group.joinDeadlineMs = context.now.monotonicMs + forMs
  checkBy(context.group, context.group.joinDeadlineMs)
}

function completeJoinPhase(context: StepContext): void {
  const { group } = context
  group.joinDeadlineMs = Infinity
  group.returning = null
  const late: string[] = []
  // A static member that has not joined remains in the group until its session ends (KIP-345).
  for (const member of group.members.values()) {
    if (member.join === null && member.groupInstanceId === null) late.push(member.memberId)
  }
  for (const memberId of late) evict(context, memberId)
  group.initialRemainingMs = null
  if (!electJoinedLeader(context)) {
    waitForJoins(context, rebalanceTimeoutMs(group))
    return
  }
  nextGeneration(context, late)
}

/** Makes sure that the leader is a member that has joined. Returns false if the group has members but none of them has
 *  joined. */
function electJoinedLeader(context: StepContext): boolean {
  const { group } = context
  if (group.leaderId === null) return group.members.size === 0
  if (group.members.get(group.leaderId)?.join !== null) return true
  for (const member of group.members.values()) {
    if (member.join === null) continue
    group.leaderId = member.memberId
    return true
  }
  return false
}

function nextGeneration(context: StepContext, late: readonly string[]): void {
  const { group, now } = context
  group.generationId++
  group.pendingSyncs.clear()
  group.protocolName = group.members.size > 0 ? selectProtocol(group) : null
  refreshSubscription(group)
  const missing = lateMembersSuffix(late)
  if (group.members.size === 0) {
    changeState(context, 'Empty', `no members are left${missing}`)
    store(context, { purpose: 'empty' }, new Map())
    return
  }
  changeState(context, 'CompletingRebalance', `generation ${group.generationId} begins${missing}`)
  if (group.instances.size > 0) context.effects.push({ kind: 'store-static-ids' })
  const leader = group.leaderId ?? ''
  for (const member of group.members.values()) {
    completeJoin(context, member, joinResponse(group, member, leader))
    member.isNew = false
    group.pendingSyncs.add(member.memberId)
  }
  group.syncDeadlineMs = now.monotonicMs + rebalanceTimeoutMs(group)
  checkBy(group, group.syncDeadlineMs)
}

export function stopSyncWait(context: StepContext): void {
  context.group.pendingSyncs.clear()
  context.group.syncDeadlineMs = Infinity
}
