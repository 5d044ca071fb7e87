// SyncGroup and Heartbeat. The leader sends the assignment for all members, and the other members wait for the
// assignment. The assignment is stored before any member receives it. The error codes for each state follow
// GroupMetadataManager.classicGroupSync and classicGroupHeartbeat.
import { ErrorCode } from '../../../protocol/errors.ts'
import { type ClassicGroup, isLeader, type Member, NO_ASSIGNMENT } from './group.ts'
import { checkMember } from './join.ts'
import { dropAssignments, rebalanceOrCompleteJoin, syncArrived } from './rebalance.ts'
import {
  answer,
  changeState,
  completeJoin,
  failJoin,
  failSync,
  type HeartbeatRequest,
  type Input,
  joinResponse,
  type StepContext,
  type SyncRequest,
  type SyncResponse,
  startSession,
  store
} from './step-context.ts'

export function onSync(context: StepContext, input: Extract<Input, { kind: 'sync' }>): void {
  const { group } = context
  const { request, token } = input
  const errorCode = checkSync(group, request)
  const member = group.members.get(request.memberId)
  if (errorCode !== ErrorCode.NONE || !member) {
    answer(context, token, refusedSync(errorCode))
    return
  }
  switch (group.state) {
    case 'PreparingRebalance':
      answer(context, token, refusedSync(ErrorCode.REBALANCE_IN_PROGRESS))
      return
    case 'CompletingRebalance':
      failSync(context, member, ErrorCode.REBALANCE_IN_PROGRESS, NO_ASSIGNMENT)
      member.sync = token
      syncArrived(context, member.memberId)
      if (isLeader(group, member.memberId)) storeAssignments(context, request)
      return
    case 'Stable':
      syncArrived(context, member.memberId)
      answer(context, token, syncResponse(group, member))
      return
    default:
      answer(context, token, refusedSync(ErrorCode.UNKNOWN_MEMBER_ID))
      return
  }
}

export function onHeartbeat(context: StepContext, input: Extract<Input, { kind: 'heartbeat' }>): void {
  answer(context, input.token, { errorCode: beat(context, input.request) })
}

/** Called when the assignment of this generation is committed. All members then receive their assignments. If another
 *  rebalance has begun in the meantime, the assignment is ignored. */
export function onAssignmentStored(
  context: StepContext,
  generationId: number,
  assignments: ReadonlyMap<string, Buffer>
): void {
  const { group } = context
  if (group.state !== 'CompletingRebalance' || group.generationId !== generationId) return
  for (const member of group.members.values()) member.assignment = assignments.get(member.memberId) ?? NO_ASSIGNMENT
  for (const member of group.members.values()) {
    if (member.sync === null) continue
    answer(context, member.sync, syncResponse(group, member))
    member.sync = null
    startSession(context, member)
  }
  changeState(context, 'Stable', `the leader's assignment of generation ${generationId} is stored`)
}

/** Called when the assignment could not be stored. The members get the error and try again. */
export function onAssignmentFailed(context: StepContext, generationId: number, errorCode: number): void {
  const { group } = context
  if (group.state !== 'CompletingRebalance' || group.generationId !== generationId) return
  dropAssignments(context, errorCode)
  rebalanceOrCompleteJoin(
    context,
    `the assignment of generation ${generationId} could not be stored (error ${errorCode})`
  )
}

/** Called when the new id of a static member has been committed, and also when the id could not be stored. Answers the
 *  member's JoinGroup request. If a rebalance has begun in the meantime, that rebalance answers the request instead. */
export function onStaticStored(
  context: StepContext,
  kept: { memberId: string; join: number; skipAssignment: boolean; leader: string },
  errorCode: number
): void {
  const { group } = context
  const member = group.members.get(kept.memberId)
  if (!member || member.join !== kept.join || group.state !== 'Stable') return
  if (errorCode !== ErrorCode.NONE) {
    failJoin(context, member, '', errorCode)
    return
  }
  member.isNew = false
  const response = joinResponse(group, member, kept.leader, kept.skipAssignment)
  // The response lists the group's members only if this member is named as the leader.
  const tellsMembers = kept.leader === member.memberId
  completeJoin(context, member, tellsMembers ? response : { ...response, members: [] })
}

function checkSync(group: ClassicGroup, request: SyncRequest): number {
  const errorCode = checkMember(group, request.memberId, request.groupInstanceId)
  if (errorCode !== ErrorCode.NONE) return errorCode
  if (request.generationId !== group.generationId) return ErrorCode.ILLEGAL_GENERATION
  // The request may contain the protocol that the member expects (KIP-559).
  if (contradicts(request.protocolType, group.protocolType) || contradicts(request.protocolName, group.protocolName)) {
    return ErrorCode.INCONSISTENT_GROUP_PROTOCOL
  }
  return ErrorCode.NONE
}

function contradicts(said: string | null, held: string | null): boolean {
  return said !== null && held !== null && said !== held
}

function storeAssignments(context: StepContext, request: SyncRequest): void {
  const assignments = new Map<string, Buffer>()
  for (const { memberId, assignment } of request.assignments) {
    // The assignment is copied, because otherwise the whole frame of the request would stay in memory.
    if (context.group.members.has(memberId)) assignments.set(memberId, Buffer.from(assignment))
  }
  store(context, { purpose: 'assignment', generationId: context.group.generationId, assignments }, assignments)
}

function syncResponse(group: ClassicGroup, member: Member): SyncResponse {
  return {
    errorCode: ErrorCode.NONE,
    protocolType: group.protocolType,
    protocolName: group.protocolName,
    assignment: member.assignment
  }
}

function refusedSync(errorCode: number): SyncResponse {
  return { errorCode, protocolType: null, protocolName: null, assignment: NO_ASSIGNMENT }
}

function beat(context: StepContext, request: HeartbeatRequest): number {
  const errorCode = checkHeartbeat(context.group, request)
  const member = context.group.members.get(request.memberId)
  if (member && (errorCode === ErrorCode.NONE || errorCode === ErrorCode.REBALANCE_IN_PROGRESS))
    startSession(context, member)
  return errorCode
}

export function checkHeartbeat(group: ClassicGroup, request: HeartbeatRequest): number {
  const errorCode = checkMember(group, request.memberId, request.groupInstanceId)
  if (errorCode !== ErrorCode.NONE) return errorCode
  if (request.generationId !== group.generationId) return ErrorCode.ILLEGAL_GENERATION
  if (group.state === 'Empty' || group.state === 'Dead') return ErrorCode.UNKNOWN_MEMBER_ID
  return group.state === 'PreparingRebalance' ? ErrorCode.REBALANCE_IN_PROGRESS : ErrorCode.NONE
}
