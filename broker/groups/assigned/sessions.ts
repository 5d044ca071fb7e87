// The session and rebalance timeouts of members, and the interval of their heartbeats.
import type { Context } from './context.ts'
import { type AssignedGroup, type Duty, MemberState, type Progress } from './group.ts'
import { removeMembers } from './members.ts'
import { untilAssignmentMs } from './target.ts'

/**
 * For this long after a member is removed, the remaining members send heartbeats more often. The removal is often the
 * start of a rolling restart, so more assignment changes are likely.
 */
const AFTER_REMOVAL_MS = 60_000
const AFTER_REMOVAL_FACTOR = 5
/**
 * Limits the size of the tombstone batch for expired members. Members whose tombstones do not fit are removed by the
 * next check.
 */
const REMOVAL_BYTES_MAX = 256 * 1024
const TOMBSTONES_PER_MEMBER = 3
const TOMBSTONE_BYTES = 20
const NEGLECTED: Readonly<Record<Duty['what'], string>> = {
  revoke: 'it did not revoke partitions',
  rejoin: 'it did not join again',
  sync: 'it sent no SyncGroup'
}

/** Called after each accepted request of a member, and for every member of a loaded group. */
export function renewSession(group: AssignedGroup, context: Context, memberId: string): void {
  const atMs = context.now.monotonicMs + sessionMs(group, context, memberId)
  group.sessions.set(memberId, atMs)
  group.disconnected.delete(memberId)
  group.checkAtMs = Math.min(group.checkAtMs, atMs)
  if (group.classicSessionMs(memberId) !== null) return
  const current = group.currents.get(memberId)
  if (current && group.stateOf(current) === MemberState.UNREVOKED) expect(group, context, memberId, 'revoke')
  else group.duties.delete(memberId)
}

/** Starts the member's rebalance timeout for the action `what`, unless the timeout is already running for that
 *  action. */
export function expect(group: AssignedGroup, { now }: Context, memberId: string, what: Duty['what']): void {
  const { memberEpoch } = group.currents.get(memberId) as Progress
  const running = group.duties.get(memberId)
  if (memberEpoch < 0 || (running?.what === what && running.memberEpoch === memberEpoch)) return
  const atMs = now.monotonicMs + (group.members.get(memberId)?.rebalanceTimeoutMs ?? Infinity)
  group.duties.set(memberId, { what, memberEpoch, atMs })
  group.checkAtMs = Math.min(group.checkAtMs, atMs)
}

/**
 * Removes the members whose session or rebalance timeout has expired. Their deadlines are kept until the next check, so
 * that the removal is retried if the append fails.
 */
export function expireMembers(group: AssignedGroup, context: Context): void {
  const late = new Map<string, string>()
  let bytes = 0
  group.checkAtMs = Infinity
  const check = (memberId: string, atMs: number, why: () => string): void => {
    group.checkAtMs = Math.min(group.checkAtMs, atMs)
    if (atMs > context.now.monotonicMs || bytes >= REMOVAL_BYTES_MAX) return
    bytes += TOMBSTONES_PER_MEMBER * (TOMBSTONE_BYTES + Buffer.byteLength(group.groupId + memberId))
    late.set(memberId, `was removed: ${why()}`)
  }
  for (const [memberId, { what, memberEpoch, atMs }] of group.duties) {
    const current = group.currents.get(memberId)
    const isOpen =
      current?.memberEpoch === memberEpoch && (what !== 'revoke' || group.stateOf(current) === MemberState.UNREVOKED)
    if (isOpen) check(memberId, atMs, () => `${NEGLECTED[what]} within its rebalance timeout`)
    else group.duties.delete(memberId)
  }
  for (const [memberId, atMs] of group.sessions) {
    if (!group.members.get(memberId)) group.sessions.delete(memberId)
    else if (group.disconnected.has(memberId)) check(memberId, atMs, () => 'its connection has ended')
    else check(memberId, atMs, () => `no heartbeat for ${sessionMs(group, context, memberId) / 1000} s`)
  }
  removeMembers(group, context, late)
}

/**
 * A member learns of a change only from its next heartbeat, so the interval is shorter while a change is expected.
 * `isWaiting` is true if the caller expects a change for a reason that is specific to the group type.
 */
export function heartbeatIntervalMs(
  group: AssignedGroup,
  context: Context,
  memberId: string,
  isWaiting = false
): number {
  const usualMs = context.config.get(`${group.type}.heartbeat.interval.ms`)
  const shortestMs = context.broker.get('moldau.group.rebalance.heartbeat.interval.ms')
  if (shortestMs === 0) return usualMs
  // An interval of at least 1 ms per member limits a group to about 1,000 heartbeats a second.
  const shortMs = Math.max(shortestMs, group.size)
  const current = group.currents.get(memberId) as Progress
  if (isWaiting || group.stateOf(current) === MemberState.UNRELEASED) return Math.min(usualMs, shortMs)
  if (group.epoch > group.assignmentEpoch)
    return Math.min(usualMs, Math.max(shortMs, untilAssignmentMs(group, context)))
  const isAfterRemoval = context.now.monotonicMs - group.lastRemovalMs < AFTER_REMOVAL_MS
  return isAfterRemoval ? Math.min(usualMs, shortMs * AFTER_REMOVAL_FACTOR) : usualMs
}

function sessionMs(group: AssignedGroup, { config }: Context, memberId: string): number {
  return group.classicSessionMs(memberId) ?? config.get(`${group.type}.session.timeout.ms`)
}
