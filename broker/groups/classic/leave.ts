// LeaveGroup, for one or several members. A dynamic member is identified by its member id, and a static member by its
// instance id, with or without the member id (KIP-345).
import { ErrorCode } from '../../../protocol/errors.ts'
import { checkMember } from './join.ts'
import { completeJoinIfReady, rebalanceOrCompleteJoin } from './rebalance.ts'
import { onRemovedMemberLeft } from './seek.ts'
import { answer, evict, type Input, type LeaveResponse, type LeavingMember, type StepContext } from './step-context.ts'

export function onLeave(context: StepContext, input: Extract<Input, { kind: 'leave' }>): void {
  const { group } = context
  const members: LeaveResponse['members'] = []
  const gone: string[] = []
  for (const leaving of input.members) {
    const { memberId, groupInstanceId } = leaving
    const errorCode = leaveOne(context, leaving)
    members.push({ memberId, groupInstanceId, errorCode })
    if (errorCode === ErrorCode.NONE) gone.push(describe(leaving))
  }
  const { state } = group
  if (gone.length > 0 && (state === 'Stable' || state === 'CompletingRebalance')) {
    rebalanceOrCompleteJoin(context, `left the group: ${gone.join(', ')}`)
  } else completeJoinIfReady(context)
  // The response must be the last effect, because a response waits only for the records that precede it in the list of
  // effects. If the last member has left, the response must wait until the record of the empty group is committed.
  answer(context, input.token, { errorCode: ErrorCode.NONE, members })
}

function leaveOne(context: StepContext, leaving: LeavingMember): number {
  const { group } = context
  if (leaving.memberId === '') {
    const holder = leaving.groupInstanceId === null ? undefined : group.instances.get(leaving.groupInstanceId)
    if (holder === undefined) return ErrorCode.UNKNOWN_MEMBER_ID
    evict(context, holder)
    return ErrorCode.NONE
  }
  if (group.pendingJoins.delete(leaving.memberId)) return ErrorCode.NONE
  const errorCode = checkMember(group, leaving.memberId, leaving.groupInstanceId)
  if (errorCode === ErrorCode.NONE) evict(context, leaving.memberId)
  else onRemovedMemberLeft(context, leaving.memberId)
  return errorCode
}

function describe(leaving: LeavingMember): string {
  const who = leaving.memberId || leaving.groupInstanceId
  return leaving.reason ? `${who} (${leaving.reason})` : `${who}`
}
