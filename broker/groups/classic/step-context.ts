// Types and shared functions for the steps of a classic group (step.ts). A step handles one input and returns effects.

import { ErrorCode } from '../../../protocol/errors.ts'
import type { heartbeat } from '../../../protocol/messages/heartbeat.ts'
import type { joinGroup } from '../../../protocol/messages/join-group.ts'
import type { leaveGroup } from '../../../protocol/messages/leave-group.ts'
import type { syncGroup } from '../../../protocol/messages/sync-group.ts'
import type { RequestOf } from '../../../protocol/schema.ts'
import { noteCause } from '../state/history.ts'
import type { GroupMetadata, GroupRecord } from '../state/records.ts'
import {
  type ClassicGroup,
  checkBy,
  computeSubscribedTopics,
  type GroupState,
  type Member,
  metadataOf,
  NO_ASSIGNMENT,
  type Now,
  removeMember,
  type Store,
  type Token
} from './group.ts'

export type JoinRequest = RequestOf<typeof joinGroup>
export type SyncRequest = RequestOf<typeof syncGroup>
export type HeartbeatRequest = Omit<RequestOf<typeof heartbeat>, 'maxWaitMs' | 'handlerFailures'>
export type LeaveRequest = RequestOf<typeof leaveGroup>
export type LeavingMember = LeaveRequest['members'][number]

/** The sender of a request: client id, address, and the version of the request. */
export interface Client {
  readonly clientId: string
  readonly clientHost: string
  readonly apiVersion: number
  readonly isKafkajs?: boolean
}

export interface JoinResponse {
  readonly errorCode: number
  readonly generationId: number
  readonly protocolType: string | null
  readonly protocolName: string | null
  readonly leader: string
  readonly skipAssignment: boolean
  readonly memberId: string
  readonly members: { memberId: string; groupInstanceId: string | null; metadata: Buffer }[]
}

export interface SyncResponse {
  readonly errorCode: number
  readonly protocolType: string | null
  readonly protocolName: string | null
  readonly assignment: Buffer
}

export interface HeartbeatResponse {
  readonly errorCode: number
}

export interface LeaveResponse {
  readonly errorCode: number
  readonly members: { memberId: string; groupInstanceId: string | null; errorCode: number }[]
}

export type Input =
  /** `newMemberId` is the id that the member gets if the request has no member id. */
  | {
      readonly kind: 'join'
      readonly token: Token
      readonly request: JoinRequest
      readonly client: Client
      readonly newMemberId: string
      /** True if a leader that joins again does not ask for a new assignment by that. */
      readonly keepsAssignment?: boolean
    }
  | { readonly kind: 'sync'; readonly token: Token; readonly request: SyncRequest }
  | { readonly kind: 'heartbeat'; readonly token: Token; readonly request: HeartbeatRequest }
  | { readonly kind: 'leave'; readonly token: Token; readonly members: readonly LeavingMember[] }
  /** Sets offsets although the group has members (seek.ts). */
  | { readonly kind: 'seek'; readonly token: Token; readonly offsets: readonly GroupRecord[] }
  /** A member has committed offsets, which renews its session. */
  | { readonly kind: 'committed-offsets'; readonly memberId: string }
  | { readonly kind: 'partitions-added'; readonly reason: string }
  /** The connection of a kafkajs member to its coordinator has ended. */
  | { readonly kind: 'disconnected'; readonly memberId: string }
  | { readonly kind: 'ticked' }
  | { readonly kind: 'stored'; readonly ticket: number }
  | { readonly kind: 'store-failed'; readonly ticket: number; readonly errorCode: number }
  /** The group was loaded from the log. Each member must contact this coordinator before its session times out. */
  | { readonly kind: 'loaded'; readonly isDowngraded?: boolean }
  /** This broker no longer coordinates the group. */
  | { readonly kind: 'resigned'; readonly errorCode: number }

export type Effect =
  | {
      readonly kind: 'response'
      readonly token: Token
      readonly response: JoinResponse | SyncResponse | HeartbeatResponse | LeaveResponse
    }
  /** The shard must append this record. When the record is committed, the group gets the input `stored`. If the write
   *  fails, the group gets `store-failed`. */
  | {
      readonly kind: 'store'
      readonly ticket: number
      readonly value: GroupMetadata
      /** Further records for the same batch. */
      readonly offsets: readonly GroupRecord[]
    }
  /** The responses that follow must wait until the ids of the static members are stored (static-ids.ts). */
  | { readonly kind: 'store-static-ids' }
  /** A change of state, to be logged. */
  | { readonly kind: 'changed'; readonly from: GroupState; readonly to: GroupState; readonly reason: string }

export interface StepSettings {
  /** group.initial.rebalance.delay.ms */
  readonly initialRebalanceDelayMs: number
  /** group.max.size */
  readonly maxSize: number
}

export interface StepContext {
  readonly group: ClassicGroup
  readonly now: Now
  readonly settings: StepSettings
  readonly effects: Effect[]
}

/** How long a member may wait for the response to its first JoinGroup request (GroupMetadataManager). */
export const NEW_MEMBER_JOIN_TIMEOUT_MS = 5 * 60_000

export function changeState(context: StepContext, to: GroupState, why: string): void {
  const { group, now, effects } = context
  const from = group.state
  group.previousState = from
  group.state = to
  group.stateTimestampMs = now.wallMs
  const { reason } = noteCause(group.history, {
    atMs: now.wallMs,
    generationId: group.generationId,
    from,
    to,
    reason: why
  })
  effects.push({ kind: 'changed', from, to, reason })
}

export function answer(
  context: StepContext,
  token: Token,
  response: JoinResponse | SyncResponse | HeartbeatResponse | LeaveResponse
): void {
  context.effects.push({ kind: 'response', token, response })
}

export function refuseJoin(context: StepContext, token: Token, memberId: string, errorCode: number): void {
  answer(context, token, refusedJoin(memberId, errorCode))
}

/** The response to a join that fails. */
export function refusedJoin(memberId: string, errorCode: number): JoinResponse {
  return {
    errorCode,
    generationId: -1,
    protocolType: null,
    protocolName: null,
    leader: '',
    skipAssignment: false,
    memberId,
    members: []
  }
}

/** Answers a member's waiting JoinGroup request and renews the member's session. */
export function completeJoin(context: StepContext, member: Member, response: JoinResponse): void {
  if (member.join === null) return
  answer(context, member.join, response)
  member.join = null
  context.group.joinedCount--
  startSession(context, member)
}

/** Answers a member's waiting JoinGroup request with an error. The member's session is not renewed. */
export function failJoin(context: StepContext, member: Member, memberId: string, errorCode: number): void {
  if (member.join === null) return
  refuseJoin(context, member.join, memberId, errorCode)
  member.join = null
  context.group.joinedCount--
}

/** Makes a JoinGroup request wait. If an earlier request of this member is still waiting, the client has abandoned that
 *  request, which is answered with `abandonedCode`. */
export function parkJoin(context: StepContext, member: Member, token: Token, abandonedCode: number): void {
  failJoin(context, member, member.memberId, abandonedCode)
  member.join = token
  context.group.joinedCount++
}

export function failSync(context: StepContext, member: Member, errorCode: number, assignment: Buffer): void {
  if (member.sync === null) return
  answer(context, member.sync, { errorCode, protocolType: null, protocolName: null, assignment })
  member.sync = null
}

/** Removes a member and answers its waiting requests with UNKNOWN_MEMBER_ID. */
export function evict(context: StepContext, memberId: string): void {
  const member = context.group.members.get(memberId)
  if (!member) return
  failJoin(context, member, '', ErrorCode.UNKNOWN_MEMBER_ID)
  failSync(context, member, ErrorCode.UNKNOWN_MEMBER_ID, NO_ASSIGNMENT)
  removeMember(context.group, memberId)
}

/** The response to a member that has joined the current generation. */
export function joinResponse(
  group: ClassicGroup,
  member: Member,
  leader: string,
  skipAssignment = false
): JoinResponse {
  const tellsMembers = group.leaderId === member.memberId
  return {
    errorCode: ErrorCode.NONE,
    generationId: group.generationId,
    protocolType: group.protocolType,
    protocolName: group.protocolName,
    leader,
    skipAssignment,
    memberId: member.memberId,
    members: tellsMembers ? membersWithMetadata(group) : []
  }
}

export function startSession(context: StepContext, member: Member, timeoutMs: number = member.sessionTimeoutMs): void {
  member.deadlineMs = context.now.monotonicMs + timeoutMs
  context.group.disconnected.delete(member.memberId)
  checkBy(context.group, member.deadlineMs)
}

/** Stores the current state of the group, together with these assignments. */
export function store(
  context: StepContext,
  purpose: Store,
  assignments: ReadonlyMap<string, Buffer>,
  offsets: readonly GroupRecord[] = []
): void {
  const { group, effects } = context
  const ticket = ++group.lastTicket
  group.stores.set(ticket, purpose)
  effects.push({ kind: 'store', ticket, value: metadataRecord(group, assignments), offsets })
}

export function refreshSubscription(group: ClassicGroup): void {
  group.subscribedTopics = computeSubscribedTopics(group)
}

function membersWithMetadata(group: ClassicGroup): JoinResponse['members'] {
  return [...group.members.values()].map(member => ({
    memberId: member.memberId,
    groupInstanceId: member.groupInstanceId,
    metadata: metadataOf(member, group.protocolName)
  }))
}

function metadataRecord(group: ClassicGroup, assignments: ReadonlyMap<string, Buffer>): GroupMetadata {
  return {
    protocolType: group.protocolType ?? '',
    generation: group.generationId,
    protocol: group.protocolName,
    leader: group.leaderId,
    currentStateTimestamp: group.stateTimestampMs,
    members: [...group.members.values()].map(member => ({
      memberId: member.memberId,
      groupInstanceId: member.groupInstanceId,
      clientId: member.clientId,
      clientHost: member.clientHost,
      rebalanceTimeout: member.rebalanceTimeoutMs,
      sessionTimeout: member.sessionTimeoutMs,
      subscription: metadataOf(member, group.protocolName),
      assignment: assignments.get(member.memberId) ?? NO_ASSIGNMENT
    }))
  }
}
