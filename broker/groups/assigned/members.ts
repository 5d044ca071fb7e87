// How members join and leave, and when they are fenced. The rules follow GroupMetadataManager.java.
import { ErrorCode } from '../../../protocol/errors.ts'
import type { LeaveResponse, LeavingMember } from '../classic/step-context.ts'
import { type Context, invalid, Refusal } from './context.ts'
import {
  type AssignedGroup,
  AWAY_EPOCH,
  CommittingGroup,
  type Identity,
  JOIN_EPOCH,
  MemberState,
  type Progress
} from './group.ts'
import { ASSIGNING, followTopics } from './target.ts'

/** The fields that the heartbeats of all three protocols have. */
export interface Heartbeat {
  readonly groupId: string
  readonly memberId: string
  readonly memberEpoch: number
  readonly rackId: string | null
  readonly instanceId?: string | null
}

/** Validates the heartbeat as far as is possible without looking at the group. */
export function heartbeatRefusal({ groupId, memberId, memberEpoch, rackId, instanceId }: Heartbeat): Refusal | null {
  if (memberId.trim() === '') return invalid('the member id is empty')
  if (groupId.trim() === '') return invalid('the group id is empty')
  if (instanceId?.trim() === '') return invalid('the instance id is empty')
  if (rackId?.trim() === '') return invalid('the rack id is empty')
  if (memberEpoch < AWAY_EPOCH) return invalid(`${memberEpoch} is not a member epoch`)
  return memberEpoch === AWAY_EPOCH && !instanceId ? invalid('only a static member can leave with epoch -2') : null
}

/**
 * Throws unless the sender is a member or may become a member. A heartbeat with the member's previous epoch means that
 * the last response was lost. That heartbeat is accepted if `ownsOnlyAssigned` returns true.
 */
export function admit(
  group: AssignedGroup,
  context: Context,
  request: Heartbeat,
  ownsOnlyAssigned: () => boolean
): void {
  const { memberId, memberEpoch, instanceId = null } = request
  if (memberEpoch === JOIN_EPOCH) {
    join(group, context, memberId, instanceId)
    return
  }
  const current = memberOf(group, memberId, instanceId)
  if (current.state === MemberState.MUST_REJOIN) throw fenced("the group's offsets were set from outside")
  if (memberEpoch === current.memberEpoch) return
  if (memberEpoch < current.memberEpoch && memberEpoch === current.previousMemberEpoch && ownsOnlyAssigned()) return
  throw fenced(`the request has member epoch ${memberEpoch}, but the coordinator expects ${current.memberEpoch}`)
}

function fenced(why: string): Refusal {
  return new Refusal(ErrorCode.FENCED_MEMBER_EPOCH, `${why}: the member must give up its assignment and join again`)
}

function join(group: AssignedGroup, context: Context, memberId: string, instanceId: string | null): void {
  const holder = group.instances.get(instanceId ?? '')
  if (holder === undefined) makeRoom(group, context, memberId)
  else if (holder !== memberId) {
    // The instance id can be taken over if its holder has left, or if the holder uses the classic protocol. Classic
    // static members shut down without sending a leave request, and so does a process that is killed.
    const hasLeft = group.currents.get(holder)?.memberEpoch === AWAY_EPOCH || group.disconnected.has(holder)
    if (!hasLeft && group.classicSessionMs(holder) === null) {
      const message = `the instance id ${instanceId} belongs to member ${holder}, which has not left`
      throw new Refusal(ErrorCode.UNRELEASED_INSTANCE_ID, message)
    }
    takeOver(group, holder, memberId)
  }
}

/** Throws if the group is full. The first member of an empty group does not wait for the assignment interval. */
export function makeRoom(group: AssignedGroup, { broker }: Context, memberId: string): void {
  if (group.emptySinceMs > 0)
    group.targetHead.set('', { assignmentEpoch: group.assignmentEpoch, assignmentTimestamp: 0 })
  const key = `group.${group.type}.max.size` as const
  if (group.size < broker.get(key) || group.members.get(memberId)) return
  throw new Refusal(ErrorCode.GROUP_MAX_SIZE_REACHED, `the group is full: ${key}=${broker.get(key)}`)
}

/**
 * Moves the record, target and assignment of a static member from its old member id to its new one. No other member is
 * affected.
 */
export function takeOver(group: AssignedGroup, oldId: string, newId: string): void {
  if (group.members.get(newId)) throw invalid(`member ${newId} cannot take the instance id of member ${oldId}`)
  const member = group.members.get(oldId) as Identity
  const target = group.targets.get(oldId)
  const current = group.currents.get(oldId) as Progress
  eraseMember(group, oldId)
  group.members.set(newId, member)
  if (target) group.targets.set(newId, target)
  group.currents.set(newId, { ...current, memberEpoch: JOIN_EPOCH, previousMemberEpoch: JOIN_EPOCH })
  // The assignment that is being computed has a target only for the old id, so another assignment is needed.
  if (group.runningJobs.has(ASSIGNING)) group.bump(`static member ${member.instanceId} returned during an assignment`)
}

/** Throws if the member is unknown, or if the member has a different instance id. */
export function memberOf(group: AssignedGroup, memberId: string, instanceId: string | null): Progress {
  const found = findMember(group, memberId, instanceId)
  if (found instanceof Refusal) throw found
  return found
}

function findMember(group: AssignedGroup, memberId: string, instanceId: string | null): Progress | Refusal {
  const holder = instanceId === null ? memberId : group.instances.get(instanceId)
  if (holder !== undefined && holder !== memberId) {
    return new Refusal(ErrorCode.FENCED_INSTANCE_ID, `the instance id ${instanceId} belongs to member ${holder}`)
  }
  const current = holder === undefined ? undefined : group.currents.get(holder)
  return (
    current ??
    new Refusal(ErrorCode.UNKNOWN_MEMBER_ID, `group ${group.groupId} has no member ${instanceId ?? memberId}`)
  )
}

/** Handles a heartbeat with a negative epoch, with which a member leaves the group. */
export function leave(
  group: AssignedGroup,
  context: Context,
  request: Heartbeat
): { memberId: string; memberEpoch: number } {
  const { memberId, memberEpoch, instanceId = null } = request
  const current = memberOf(group, memberId, instanceId)
  if (memberEpoch === AWAY_EPOCH && group instanceof CommittingGroup) {
    group.currents.set(memberId, { ...current, memberEpoch })
    group.endRevocation(memberId)
  } else removeMembers(group, context, new Map([[memberId, 'left the group']]))
  return { memberId, memberEpoch }
}

/** Handles LeaveGroup. Classic members send it to leave, and administrators send it to remove members of any
 *  protocol. */
export function leaveGroup(group: AssignedGroup, context: Context, leaving: readonly LeavingMember[]): LeaveResponse {
  const reasons = new Map<string, string>()
  const members = leaving.map(({ memberId, groupInstanceId, reason }) => {
    const id = memberId || (group.instances.get(groupInstanceId ?? '') ?? '')
    const found = findMember(group, id, groupInstanceId)
    if (found instanceof Refusal) return { memberId, groupInstanceId, errorCode: found.errorCode }
    reasons.set(id, reason ? `left the group (${reason})` : 'left the group')
    return { memberId, groupInstanceId, errorCode: ErrorCode.NONE }
  })
  removeMembers(group, context, reasons)
  return { errorCode: ErrorCode.NONE, members }
}

/** Removes the members in `reasons`, which maps each member id to the reason for its removal. */
export function removeMembers(group: AssignedGroup, context: Context, reasons: ReadonlyMap<string, string>): void {
  if (reasons.size === 0) return
  for (const [memberId, reason] of reasons) {
    context.removing(memberId)
    const name = nameOf(group, memberId)
    eraseMember(group, memberId)
    group.bump(`${name} ${reason}`)
  }
  followTopics(group, context)
  group.lastRemovalMs = group.size === 0 ? -Infinity : context.now.monotonicMs
  if (group.size === 0)
    group.targetHead.set('', { assignmentEpoch: group.epoch, assignmentTimestamp: context.now.wallMs })
  group.membersRemoved(context)
}

/**
 * Returns a member's name for messages. The member id is random, so the name also contains the instance id or the
 * client id.
 */
export function nameOf(group: AssignedGroup, memberId: string): string {
  const member = group.members.get(memberId)
  const label = member?.instanceId ?? member?.clientId
  return label && !memberId.startsWith(label) ? `member ${memberId} (${label})` : `member ${memberId}`
}

function eraseMember(group: AssignedGroup, memberId: string): void {
  group.disconnected.delete(memberId)
  group.currents.delete(memberId)
  group.targets.delete(memberId)
  group.members.delete(memberId)
}
