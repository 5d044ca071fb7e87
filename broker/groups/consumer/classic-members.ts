// JoinGroup, SyncGroup and Heartbeat for classic members of a consumer group. No request waits for other members, and no
// member is the leader. The generation of a member is its member epoch.
import { ErrorCode } from '../../../protocol/errors.ts'
import { type Context, Refusal } from '../assigned/context.ts'
import { JOIN_EPOCH, MemberState } from '../assigned/group.ts'
import { makeRoom, memberOf, takeOver } from '../assigned/members.ts'
import { entriesOf } from '../assigned/ownership.ts'
import { expect, renewSession } from '../assigned/sessions.ts'
import { isSame } from '../assigned/table.ts'
import { REQUIRES_MEMBER_ID_SINCE } from '../classic/join.ts'
import {
  type Client,
  type HeartbeatRequest,
  type HeartbeatResponse,
  type JoinRequest,
  type JoinResponse,
  refusedJoin,
  type SyncRequest,
  type SyncResponse
} from '../classic/step-context.ts'
import { assignmentBytes, readMember } from './classic-bytes.ts'
import { expirePredecessors } from './heartbeat.ts'
import { allows, downgradeIfDue } from './migration.ts'
import { nextStep, reconcile, updateMember, updateTarget } from './reconcile.ts'
import type { ConsumerState, Current, Member } from './state.ts'

export function classicJoin(
  group: ConsumerState,
  context: Context,
  request: JoinRequest,
  client: Client,
  newMemberId: string
): JoinResponse {
  const { groupInstanceId: instanceId, protocols, protocolType } = request
  const memberId = request.memberId || newMemberId
  const read = readMember({ ...request, ...client }, context.topics)
  const isCompatible = protocols.some(({ name }) => (group.protocolCounts.get(name) ?? 0) === group.classicCount)
  const isAllowed = allows(context, 'upgrade') || allows(context, 'downgrade') || group.members.get(memberId)
  if (!read || protocolType !== 'consumer' || !isCompatible || !isAllowed)
    throw new Refusal(ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
  const holder = group.instances.get(instanceId ?? '')
  if (holder === undefined) makeRoom(group, context, memberId)
  if (request.memberId !== '') {
    // An unknown member id was usually handed out with MEMBER_ID_REQUIRED, and its sender may join. But if the sender
    // claims partitions, it is a removed member. `memberOf` refuses the request, so that the client learns that it has
    // lost the partitions.
    if (instanceId !== null || read.owned.length > 0) memberOf(group, memberId, instanceId)
  } else if (holder !== undefined) takeOver(group, holder, memberId)
  else if (instanceId === null && client.apiVersion >= REQUIRES_MEMBER_ID_SINCE) {
    return refusedJoin(memberId, ErrorCode.MEMBER_ID_REQUIRED)
  }
  const hasNewSubscription = updateMember(group, context, memberId, read.member)
  updateTarget(group, context)
  const report = {
    memberId,
    memberEpoch: group.currents.get(memberId)?.memberEpoch ?? 0,
    topicPartitions: request.memberId === '' ? [] : read.owned
  }
  const { memberEpoch } = reconcile(group, context, report, hasNewSubscription)
  renewSession(group, context, memberId)
  if (report.memberEpoch === JOIN_EPOCH) expirePredecessors(group, client)
  expect(group, context, memberId, 'sync')
  return {
    errorCode: ErrorCode.NONE,
    generationId: memberEpoch,
    protocolType,
    protocolName: protocols[0]?.name ?? '',
    leader: '',
    skipAssignment: false,
    memberId,
    members: []
  }
}

export function classicSync(group: ConsumerState, context: Context, request: SyncRequest): SyncResponse {
  const { memberId } = request
  const current = currentOf(group, request)
  const member = group.members.get(memberId) as Member
  const protocolType = 'consumer'
  // A member that joined before the group was upgraded names the protocol of the classic group, which need not be its first.
  const supported = member.classicMemberMetadata?.supportedProtocols.map(each => each.name) ?? []
  const protocolName = request.protocolName ?? supported[0] ?? ''
  if ((request.protocolType ?? protocolType) !== protocolType || !supported.includes(protocolName)) {
    throw new Refusal(ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
  }
  renewSession(group, context, memberId)
  // A member with an outdated epoch must join again, unless it has partitions to revoke: the member needs this response
  // to learn which partitions to revoke.
  if (current.memberEpoch < group.assignmentEpoch && current.state !== MemberState.UNREVOKED) {
    expect(group, context, memberId, 'rejoin')
    throw new Refusal(ErrorCode.REBALANCE_IN_PROGRESS)
  }
  group.duties.delete(memberId)
  const assignment = assignmentBytes(member, current.assignedPartitions, context.topics)
  return { errorCode: ErrorCode.NONE, protocolType, protocolName, assignment }
}

export function classicHeartbeat(group: ConsumerState, context: Context, request: HeartbeatRequest): HeartbeatResponse {
  const { memberId } = request
  const { memberEpoch, state, assignedPartitions } = currentOf(group, request)
  renewSession(group, context, memberId)
  // The group may now have only classic members, if a classic member has taken over the instance id of the last member
  // that used the consumer protocol.
  if (downgradeIfDue(group, context)) return { errorCode: ErrorCode.REBALANCE_IN_PROGRESS }
  updateTarget(group, context)
  const canAdvance = (): boolean => {
    const { reached, isWaiting } = nextStep(group, context, memberId)
    return !isWaiting || !isSame(assignedPartitions, entriesOf(reached, 'topicId'))
  }
  const mustRejoin =
    memberEpoch < group.assignmentEpoch ||
    state === MemberState.UNREVOKED ||
    (state === MemberState.UNRELEASED && canAdvance())
  if (mustRejoin) expect(group, context, memberId, 'rejoin')
  return { errorCode: mustRejoin ? ErrorCode.REBALANCE_IN_PROGRESS : ErrorCode.NONE }
}

function currentOf(group: ConsumerState, { memberId, groupInstanceId, generationId }: HeartbeatRequest): Current {
  const current = memberOf(group, memberId, groupInstanceId) as Current
  if (group.classicSessionMs(memberId) === null) throw new Refusal(ErrorCode.UNKNOWN_MEMBER_ID)
  if (generationId !== current.memberEpoch) throw new Refusal(ErrorCode.ILLEGAL_GENERATION)
  return current
}
