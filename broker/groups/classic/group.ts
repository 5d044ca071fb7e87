// The state of one classic consumer group in memory: its members, their waiting requests and their deadlines. Only
// step.ts and its parts (join.ts, sync.ts, leave.ts, rebalance.ts) change it. After a restart, only the contents of the
// last GroupMetadataValue are restored. Invariants: `joinedCount` is the number of members whose JoinGroup request is
// waiting. `supportCounts` contains the number of members that support each protocol. Every instance id maps to a
// member. No id in `pendingJoins` belongs to a member.

import type { Cause } from '../state/history.ts'
import type { GroupMetadata } from '../state/records.ts'
import { subscribedTopicsOf } from './subscription.ts'

/** Kafka's names, as DescribeGroups and ListGroups return them (ClassicGroupState.java). */
export type GroupState = 'Empty' | 'PreparingRebalance' | 'CompletingRebalance' | 'Stable' | 'Dead'

/** Identifies a request that waits for its response. The shard keeps the promise of the response under this number. */
export type Token = number

/** The time of an input: wall-clock time for records, monotonic time for deadlines. Both in milliseconds. */
export interface Now {
  readonly wallMs: number
  readonly monotonicMs: number
}

export interface Protocol {
  readonly name: string
  readonly metadata: Buffer
}

export interface Member {
  readonly memberId: string
  /** Static membership (KIP-345). */
  readonly groupInstanceId: string | null
  clientId: string
  clientHost: string
  rebalanceTimeoutMs: number
  sessionTimeoutMs: number
  readonly protocolType: string
  protocols: readonly Protocol[]
  assignment: Buffer
  /** True until the member's first JoinGroup request is answered. A member can expire while that first request is
   *  waiting, but not while any later request is waiting. */
  isNew: boolean
  join: Token | null
  sync: Token | null
  /** The end of the session, on the monotonic clock. */
  deadlineMs: number
}

/** The purpose of a record that is being written. The purpose determines what happens when the record is committed. */
export type Store =
  | { readonly purpose: 'assignment'; readonly generationId: number; readonly assignments: ReadonlyMap<string, Buffer> }
  | {
      readonly purpose: 'static'
      readonly memberId: string
      readonly join: Token
      readonly skipAssignment: boolean
      readonly leader: string
    }
  | { readonly purpose: 'empty' }
  | { readonly purpose: 'seek' }

/** The members that a group expects to join again after a seek. The seek (seek.ts) has set the group's offsets and
 *  removed its members. */
export interface Returning {
  readonly count: number
  /** Once the first removed member has joined again, the group waits for the remaining members until this monotonic
   *  time. */
  readonly untilMs: number
}

export interface ClassicGroup {
  readonly groupId: string
  state: GroupState
  previousState: GroupState
  /** Wall-clock time of the last change of state; -1 if an old record does not contain it. */
  stateTimestampMs: number
  protocolType: string | null
  protocolName: string | null
  generationId: number
  leaderId: string | null
  readonly members: Map<string, Member>
  /** groupInstanceId -> memberId. */
  readonly instances: Map<string, string>
  /**
   * Member ids that were handed out with MEMBER_ID_REQUIRED to clients that have not joined yet, each with its expiry
   * time (KIP-394).
   */
  readonly pendingJoins: Map<string, number>
  /** Members of this generation whose SyncGroup has not arrived yet. */
  readonly pendingSyncs: Set<string>
  /** Members that have been silent since their connection ended, each with that monotonic time. */
  readonly disconnected: Map<string, number>
  readonly supportCounts: Map<string, number>
  joinedCount: number
  /** Whether a member has joined during the delay of the first rebalance. Each new member extends the delay
   *  (group.initial.rebalance.delay.ms). */
  newMemberAdded: boolean
  /** How much longer the first rebalance can be delayed; null if no first rebalance is in progress. */
  initialRemainingMs: number | null
  /** The members that the group waits for after a seek (seek.ts); null if it waits for none. */
  returning: Returning | null
  /** The ids of the members that the last seek (seek.ts) has removed. */
  removedIds: ReadonlySet<string>
  joinDeadlineMs: number
  syncDeadlineMs: number
  /** No deadline in this group is earlier than this time, so the group does not have to be checked until then. */
  checkAtMs: number
  /** The topics to which the current generation subscribes; null if they are unknown (not a consumer group, or
   *  unreadable metadata). */
  subscribedTopics: ReadonlySet<string> | null
  readonly stores: Map<number, Store>
  lastTicket: number
  readonly history: Cause[]
}

export const NO_ASSIGNMENT: Buffer = Buffer.alloc(0)

export function createGroup(groupId: string, wallMs: number): ClassicGroup {
  return {
    groupId,
    state: 'Empty',
    previousState: 'Dead',
    stateTimestampMs: wallMs,
    protocolType: null,
    protocolName: null,
    generationId: 0,
    leaderId: null,
    members: new Map(),
    instances: new Map(),
    pendingJoins: new Map(),
    pendingSyncs: new Set(),
    disconnected: new Map(),
    supportCounts: new Map(),
    joinedCount: 0,
    newMemberAdded: false,
    initialRemainingMs: null,
    returning: null,
    removedIds: new Set(),
    joinDeadlineMs: Infinity,
    syncDeadlineMs: Infinity,
    checkAtMs: Infinity,
    subscribedTopics: null,
    stores: new Map(),
    lastTicket: 0,
    history: []
  }
}

/**
 * Restores a group from its last stored generation. Its members do not expire before `step` has handled the group's
 * `loaded` input.
 */
export function groupFrom(groupId: string, stored: GroupMetadata): ClassicGroup {
  const group = createGroup(groupId, stored.currentStateTimestamp)
  group.generationId = stored.generation
  group.protocolName = stored.protocol
  group.leaderId = stored.leader
  for (const each of stored.members) {
    addMember(group, {
      memberId: each.memberId,
      groupInstanceId: each.groupInstanceId,
      clientId: each.clientId,
      clientHost: each.clientHost,
      rebalanceTimeoutMs: each.rebalanceTimeout === -1 ? each.sessionTimeout : each.rebalanceTimeout,
      sessionTimeoutMs: each.sessionTimeout,
      protocolType: stored.protocolType,
      protocols: [{ name: stored.protocol ?? '', metadata: each.subscription }],
      assignment: each.assignment,
      isNew: false,
      join: null,
      sync: null,
      deadlineMs: Infinity
    })
  }
  group.protocolType = stored.protocolType === '' ? null : stored.protocolType
  group.state = stored.members.length > 0 ? 'Stable' : 'Empty'
  group.subscribedTopics = computeSubscribedTopics(group)
  return group
}

export function addMember(group: ClassicGroup, member: Member): void {
  if (group.members.size === 0) group.protocolType = member.protocolType
  group.leaderId ??= member.memberId
  if (member.groupInstanceId !== null) group.instances.set(member.groupInstanceId, member.memberId)
  group.members.set(member.memberId, member)
  group.pendingJoins.delete(member.memberId)
  countSupport(group, member, 1)
  if (member.join !== null) group.joinedCount++
}

/** Removes a member or a pending member. If the member was the leader, the oldest remaining member becomes the leader.
 *  The caller must answer the waiting requests of the removed member. */
export function removeMember(group: ClassicGroup, memberId: string): void {
  const member = group.members.get(memberId)
  if (member) {
    group.members.delete(memberId)
    countSupport(group, member, -1)
    if (member.join !== null) group.joinedCount--
    if (member.groupInstanceId !== null) group.instances.delete(member.groupInstanceId)
  }
  if (group.leaderId === memberId) group.leaderId = firstOf(group.members.keys())
  group.pendingJoins.delete(memberId)
  group.pendingSyncs.delete(memberId)
  group.disconnected.delete(memberId)
}

export function setProtocols(group: ClassicGroup, member: Member, protocols: readonly Protocol[]): void {
  countSupport(group, member, -1)
  member.protocols = protocols
  countSupport(group, member, 1)
}

export function hasAllJoined(group: ClassicGroup): boolean {
  return group.joinedCount === group.members.size && group.pendingJoins.size === 0
}

export function isLeader(group: ClassicGroup, memberId: string): boolean {
  return group.leaderId === memberId
}

/** The longest rebalance timeout of all members. */
export function rebalanceTimeoutMs(group: ClassicGroup): number {
  let longest = 0
  for (const member of group.members.values()) longest = Math.max(longest, member.rebalanceTimeoutMs)
  return longest
}

/** Whether a member with these protocols may join. An empty group accepts any protocols. Otherwise, at least one of the
 *  protocols must be supported by all members. */
export function supportsProtocols(group: ClassicGroup, protocolType: string, protocols: readonly Protocol[]): boolean {
  if (group.state === 'Empty') return protocolType !== '' && protocols.length > 0
  if (group.protocolType !== protocolType) return false
  return protocols.some(protocol => (group.supportCounts.get(protocol.name) ?? 0) === group.members.size)
}

/**
 * Each member votes for the first of its protocols that all members support. The protocol with the most votes wins. A
 * tie goes to the protocol that comes first in the leader's list.
 */
export function selectProtocol(group: ClassicGroup): string {
  const votes = new Map<string, number>()
  const leader = group.members.get(group.leaderId ?? '')
  for (const protocol of leader?.protocols ?? []) if (isCommon(group, protocol.name)) votes.set(protocol.name, 0)
  for (const member of group.members.values()) {
    const choice = member.protocols.find(protocol => isCommon(group, protocol.name))
    if (choice) votes.set(choice.name, (votes.get(choice.name) ?? 0) + 1)
  }
  let best = ''
  let most = -1
  for (const [name, count] of votes) {
    if (count > most) {
      best = name
      most = count
    }
  }
  return best
}

/** The member's metadata for this protocol. */
export function metadataOf(member: Member, protocolName: string | null): Buffer {
  return member.protocols.find(protocol => protocol.name === protocolName)?.metadata ?? NO_ASSIGNMENT
}

/** Returns the topics to which the members of this generation subscribe, or null if they are unknown. OffsetDelete and
 *  the expiry of offsets must keep the offsets of these topics. */
export function computeSubscribedTopics(group: ClassicGroup): ReadonlySet<string> | null {
  if (group.protocolType !== 'consumer') return null
  const all = new Set<string>()
  if (group.members.size === 0) return all
  if (group.protocolName === null) return null
  for (const member of group.members.values()) {
    const topics = subscribedTopicsOf(metadataOf(member, group.protocolName))
    if (topics === null) return null
    for (const topic of topics) all.add(topic)
  }
  return all
}

/** Whether a member subscribes to the topic. As in ClassicGroup.isSubscribedToTopic, a consumer group whose
 *  subscriptions are unknown counts as subscribed to all topics. */
export function isSubscribedTo(group: ClassicGroup, topic: string): boolean {
  return group.subscribedTopics?.has(topic) ?? group.protocolType === 'consumer'
}

/** Whether a seek (seek.ts) has set offsets that are not committed yet. */
export function hasPendingSeek(group: ClassicGroup): boolean {
  for (const { purpose } of group.stores.values()) if (purpose === 'seek') return true
  return false
}

/** Makes sure that the shard checks this group at `atMs` or earlier. */
export function checkBy(group: ClassicGroup, atMs: number): void {
  if (atMs < group.checkAtMs) group.checkAtMs = atMs
}

/** Returns the earliest deadline. This needs a loop over all members, so it is called only when `checkAtMs` is
 *  reached. */
export function earliestDeadline(group: ClassicGroup): number {
  let earliest = Math.min(group.joinDeadlineMs, group.syncDeadlineMs)
  for (const member of group.members.values()) earliest = Math.min(earliest, member.deadlineMs)
  for (const deadlineMs of group.pendingJoins.values()) earliest = Math.min(earliest, deadlineMs)
  return earliest
}

function isCommon(group: ClassicGroup, name: string): boolean {
  return group.supportCounts.get(name) === group.members.size
}

function countSupport(group: ClassicGroup, member: Member, by: 1 | -1): void {
  for (const name of new Set(member.protocols.map(protocol => protocol.name))) {
    const count = (group.supportCounts.get(name) ?? 0) + by
    if (count === 0) group.supportCounts.delete(name)
    else group.supportCounts.set(name, count)
  }
}

function firstOf(ids: Iterable<string>): string | null {
  for (const id of ids) return id
  return null
}
