// Handles JoinGroup requests of new members, of static members that return with a new id (KIP-345), and of members that
// join again. The order of the checks and the responses follow GroupMetadataManager.classicGroupJoin* and the tests of
// Kafka's group coordinator.
import { ErrorCode } from '../../../protocol/errors.ts'
import {
  addMember,
  type ClassicGroup,
  checkBy,
  isLeader,
  type Member,
  NO_ASSIGNMENT,
  type Protocol,
  removeMember,
  selectProtocol,
  setProtocols,
  supportsProtocols,
  type Token
} from './group.ts'
import { completeJoinIfReady, prepareRebalance, rebalanceOrCompleteJoin } from './rebalance.ts'
import {
  answer,
  type Client,
  failJoin,
  failSync,
  type Input,
  type JoinRequest,
  joinResponse,
  NEW_MEMBER_JOIN_TIMEOUT_MS,
  parkJoin,
  refuseJoin,
  type StepContext,
  startSession,
  store
} from './step-context.ts'

type Join = Extract<Input, { kind: 'join' }>

/** The first version in which a new member joins in two steps: the first response assigns a member id, and the client
 *  repeats the request with this id (KIP-394). */
export const REQUIRES_MEMBER_ID_SINCE = 4
/** The first version in which the response can tell a returning static leader to skip the assignment (KIP-814). */
const SKIPS_ASSIGNMENT_SINCE = 9

/** A live member of kafkajs connects again for its next heartbeat, by default within 5 s. */
export const RECONNECT_MS = 6000

export function onJoin(context: StepContext, input: Join): void {
  const { group } = context
  const { request, token } = input
  if (!hasRoom(context, request.memberId)) {
    group.pendingJoins.delete(request.memberId)
    refuseJoin(context, token, '', ErrorCode.GROUP_MAX_SIZE_REACHED)
    return
  }
  if (!supportsProtocols(group, request.protocolType, request.protocols)) {
    refuseJoin(context, token, request.memberId, ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
    return
  }
  if (request.memberId === '') joinWithoutId(context, input)
  else joinWithId(context, input)
}

/** If a group has reached group.max.size, only its existing members may join (KIP-389). */
function hasRoom(context: StepContext, memberId: string): boolean {
  const { group, settings } = context
  const member = group.members.get(memberId)
  switch (group.state) {
    case 'PreparingRebalance':
      return (member !== undefined && member.join !== null) || group.joinedCount < settings.maxSize
    case 'CompletingRebalance':
    case 'Stable':
      return member !== undefined || group.members.size < settings.maxSize
    default:
      return true
  }
}

function joinWithoutId(context: StepContext, input: Join): void {
  const { group, now } = context
  const { request, token, newMemberId } = input
  if (request.groupInstanceId !== null) {
    const oldMemberId = group.instances.get(request.groupInstanceId)
    if (oldMemberId === undefined) {
      addAndRebalance(context, input, newMemberId)
      return
    }
    replaceStaticMember(context, input, oldMemberId)
    return
  }
  if (input.client.apiVersion < REQUIRES_MEMBER_ID_SINCE) {
    addAndRebalance(context, input, newMemberId)
    return
  }
  const deadlineMs = now.monotonicMs + request.sessionTimeoutMs
  group.pendingJoins.set(newMemberId, deadlineMs)
  checkBy(group, deadlineMs)
  refuseJoin(context, token, newMemberId, ErrorCode.MEMBER_ID_REQUIRED)
}

function joinWithId(context: StepContext, input: Join): void {
  const { group } = context
  const { request, token } = input
  // Only clients without an instance id get pending member ids. If the request has an instance id, the client has
  // changed from dynamic to static membership. The pending member id is then refused below.
  if (group.pendingJoins.has(request.memberId) && request.groupInstanceId === null) {
    addAndRebalance(context, input, request.memberId)
    return
  }
  const errorCode = checkMember(group, request.memberId, request.groupInstanceId)
  const member = group.members.get(request.memberId)
  if (errorCode !== ErrorCode.NONE || !member) {
    refuseJoin(context, token, request.memberId, errorCode)
    return
  }
  const why = reasonOf(request)
  switch (group.state) {
    case 'PreparingRebalance':
      updateAndPark(context, input, member)
      completeJoinIfReady(context)
      return
    case 'CompletingRebalance':
      if (!sameProtocols(member.protocols, request.protocols)) {
        rejoin(context, input, member, `member ${member.memberId} changed its metadata${why}`)
        return
      }
      // The member has not received the response to its previous request, so it gets the same response again.
      answer(context, token, joinResponse(group, member, group.leaderId ?? ''))
      return
    case 'Stable':
      // A leader that joins again wants a new assignment, for example because partitions were added.
      if (isLeader(group, member.memberId) && !input.keepsAssignment) {
        rejoin(context, input, member, `leader ${member.memberId} rejoined${why}`)
        return
      }
      if (!sameProtocols(member.protocols, request.protocols)) {
        rejoin(context, input, member, `member ${member.memberId} changed its metadata${why}`)
        return
      }
      answer(context, token, joinResponse(group, member, group.leaderId ?? ''))
      return
    default:
      refuseJoin(context, token, request.memberId, ErrorCode.UNKNOWN_MEMBER_ID)
      return
  }
}

/**
 * Returns NONE if the group has this member. If another member uses the instance id, returns FENCED_INSTANCE_ID, which
 * is fatal for the client. A member that a seek (seek.ts) has removed gets UNKNOWN_MEMBER_ID instead. The removed
 * member must not get a fatal error, because its client may already have joined again with a new id.
 */
export function checkMember(group: ClassicGroup, memberId: string, groupInstanceId: string | null): number {
  if (groupInstanceId !== null) {
    const holder = group.instances.get(groupInstanceId)
    if (holder === undefined) return ErrorCode.UNKNOWN_MEMBER_ID
    if (holder !== memberId) {
      return group.removedIds.has(memberId) ? ErrorCode.UNKNOWN_MEMBER_ID : ErrorCode.FENCED_INSTANCE_ID
    }
  }
  return group.members.has(memberId) ? ErrorCode.NONE : ErrorCode.UNKNOWN_MEMBER_ID
}

/** If the rebalance timeout is 0 or less, the session timeout is used instead. Version 0 of the request has no
 *  rebalance timeout, and old clients send 0. */
export function effectiveRebalanceTimeoutMs(request: JoinRequest): number {
  return request.rebalanceTimeoutMs > 0 ? request.rebalanceTimeoutMs : request.sessionTimeoutMs
}

function addAndRebalance(context: StepContext, input: Join, memberId: string): void {
  const { group } = context
  const { request, token, client } = input
  const member = newMember(memberId, request, client, token)
  if (group.state === 'PreparingRebalance' && group.initialRemainingMs !== null) group.newMemberAdded = true
  addMember(group, member)
  startSession(context, member, NEW_MEMBER_JOIN_TIMEOUT_MS)
  expirePredecessors(context, member)
  const as = request.groupInstanceId === null ? '' : ` with instance id ${request.groupInstanceId}`
  rebalanceOrCompleteJoin(context, `new member ${memberId}${as}${reasonOf(request)}`)
}

/** A program that was killed and started again would wait for the whole session of its former self. */
function expirePredecessors({ group }: StepContext, { clientId }: Member): void {
  for (const [memberId, sinceMs] of group.disconnected) {
    const member = group.members.get(memberId)
    if (member?.clientId !== clientId) continue
    member.deadlineMs = Math.min(member.deadlineMs, sinceMs + RECONNECT_MS)
    checkBy(group, member.deadlineMs)
  }
}

function newMember(memberId: string, request: JoinRequest, client: Client, join: Token): Member {
  return {
    memberId,
    groupInstanceId: request.groupInstanceId,
    clientId: client.clientId,
    clientHost: client.clientHost,
    rebalanceTimeoutMs: effectiveRebalanceTimeoutMs(request),
    sessionTimeoutMs: request.sessionTimeoutMs,
    protocolType: request.protocolType,
    protocols: kept(request.protocols),
    assignment: NO_ASSIGNMENT,
    isNew: true,
    join,
    sync: null,
    deadlineMs: Infinity
  }
}

function rejoin(context: StepContext, input: Join, member: Member, reason: string): void {
  updateAndPark(context, input, member)
  rebalanceOrCompleteJoin(context, reason)
}

function updateAndPark(context: StepContext, input: Join, member: Member): void {
  const { request, token, client } = input
  setProtocols(context.group, member, kept(request.protocols))
  member.rebalanceTimeoutMs = effectiveRebalanceTimeoutMs(request)
  member.sessionTimeoutMs = request.sessionTimeoutMs
  member.clientId = client.clientId
  member.clientHost = client.clientHost
  parkJoin(context, member, token, ErrorCode.REBALANCE_IN_PROGRESS)
}

/** Called when a static member has returned with a new member id. The old id can no longer be used. A stable group
 *  needs no rebalance for the change of id. */
function replaceStaticMember(context: StepContext, input: Join, oldMemberId: string): void {
  const { group } = context
  const { request, token, newMemberId } = input
  const oldLeader = group.leaderId ?? ''
  const member = renameMember(context, oldMemberId, newMemberId)
  if (!member) {
    refuseJoin(context, token, '', ErrorCode.UNKNOWN_MEMBER_ID)
    return
  }
  startSession(context, member)
  updateAndPark(context, input, member)
  const who = `static member ${request.groupInstanceId} returned as ${newMemberId}`
  if (group.state === 'CompletingRebalance') {
    prepareRebalance(context, `${who}${reasonOf(request)}`)
    return
  }
  if (group.state !== 'Stable') {
    completeJoinIfReady(context)
    return
  }
  if (selectProtocol(group) !== group.protocolName) {
    rebalanceOrCompleteJoin(context, `${who}, and the group needs another protocol${reasonOf(request)}`)
    return
  }
  // An old client cannot be told to skip the assignment. If the response named this client as the leader, the client
  // would compute a new assignment. The response therefore names the old member id as the leader.
  const skips = input.client.apiVersion >= SKIPS_ASSIGNMENT_SINCE
  const leader = skips ? (group.leaderId ?? '') : oldLeader
  const skipAssignment = skips && isLeader(group, newMemberId)
  const assignments = new Map([...group.members.values()].map(each => [each.memberId, each.assignment]))
  store(context, { purpose: 'static', memberId: newMemberId, join: token, skipAssignment, leader }, assignments)
}

function renameMember(context: StepContext, oldMemberId: string, newMemberId: string): Member | undefined {
  const { group } = context
  const old = group.members.get(oldMemberId)
  if (!old) return undefined
  failJoin(context, old, oldMemberId, ErrorCode.FENCED_INSTANCE_ID)
  failSync(context, old, ErrorCode.FENCED_INSTANCE_ID, NO_ASSIGNMENT)
  const member: Member = { ...old, memberId: newMemberId }
  const wasLeader = isLeader(group, oldMemberId)
  const wasAwaited = group.pendingSyncs.has(oldMemberId)
  removeMember(group, oldMemberId)
  addMember(group, member)
  if (wasLeader) group.leaderId = newMemberId
  if (wasAwaited) group.pendingSyncs.add(newMemberId)
  return member
}

function sameProtocols(one: readonly Protocol[], other: readonly Protocol[]): boolean {
  if (one.length !== other.length) return false
  return one.every((protocol, i) => {
    const candidate = other[i]!
    return protocol.name === candidate.name && protocol.metadata.equals(candidate.metadata)
  })
}

/** Copies the protocols, because their bytes are slices of the request's frame. Without a copy, the whole frame would
 *  stay in memory as long as the member exists. */
function kept(protocols: readonly Protocol[]): Protocol[] {
  return protocols.map(({ name, metadata }) => ({ name, metadata: Buffer.from(metadata) }))
}

function reasonOf(request: JoinRequest): string {
  return request.reason ? `; client reason: ${request.reason}` : ''
}
