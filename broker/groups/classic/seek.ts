// A seek sets the offsets of a group that has members. The request is an OffsetCommit with `removeMembers`, a field
// that exists only in moldau. The members are removed with UNKNOWN_MEMBER_ID, so that every client joins again and
// fetches its offsets. (FENCED_INSTANCE_ID would be fatal for the clients of static members.) The new offsets and a
// generation without members are stored in one batch. So every coordinator that knows the new offsets refuses commits
// of the removed members.
//
// Until members have joined again, the group is in PreparingRebalance, not Empty: an empty group accepts commits
// without a member id, even from a client that has just lost its membership.
import { ErrorCode } from '../../../protocol/errors.ts'
import { type ClassicGroup, checkBy } from './group.ts'
import { completeJoinIfReady, stopSyncWait } from './rebalance.ts'
import { answer, changeState, evict, type Input, type StepContext, store } from './step-context.ts'

/**
 * How long the group waits after a seek for the removed members to join again. If no member has joined by then, the
 * group keeps waiting until one member joins. Any member that joins later causes another rebalance. Members learn of
 * their removal from their next heartbeat, by default after at most 3 seconds, or a little later in an idle kafkajs
 * client (after-seek.ts). In a cluster, a kafkajs client often joins only after 5 seconds: it pauses for 5 seconds for
 * each broker that has none of its partitions, and joins only when the last pause has ended.
 */
const RETURN_MS = 6_000
/** How long a group without members stays in PreparingRebalance after a seek. The value is the default session timeout
 *  of Java consumers. */
const EMPTY_AFTER_MS = 45_000

export function onSeek(context: StepContext, { token, offsets }: Extract<Input, { kind: 'seek' }>): void {
  const { group } = context
  const { returning } = group
  const memberIds = [...group.members.keys()]
  group.removedIds = new Set(returning === null ? memberIds : [...group.removedIds, ...memberIds])
  for (const memberId of memberIds) evict(context, memberId)
  stopSyncWait(context)
  group.initialRemainingMs = null
  group.generationId++
  changeState(context, 'PreparingRebalance', 'offsets were set from outside, and all members have to join again')
  store(context, { purpose: 'seek' }, new Map(), offsets)
  answer(context, token, { errorCode: ErrorCode.NONE })
  awaitReturn(context, Math.max(memberIds.length, returning?.count ?? 0), EMPTY_AFTER_MS)
}

/** Whether a loaded group's last generation was written by a seek. Only a seek stores a generation that has a protocol
 *  but no members. */
export function endsWithSeek(group: ClassicGroup): boolean {
  return group.state === 'Empty' && group.protocolName !== null
}

/**
 * Called for a group that was loaded after a seek. The number of removed members is not stored, so the group cannot
 * tell when all members have joined again, and waits for the full timeout.
 */
export function onLoadedAfterSeek(context: StepContext): void {
  const { group, now } = context
  const ageMs = Math.max(0, now.wallMs - group.stateTimestampMs)
  if (ageMs >= EMPTY_AFTER_MS) return
  changeState(context, 'PreparingRebalance', 'offsets were set from outside before this coordinator took over')
  awaitReturn(context, Infinity, EMPTY_AFTER_MS - ageMs)
}

/** Called when a removed member leaves the group instead of joining again. The group then waits for one member
 *  fewer. */
export function onRemovedMemberLeft(context: StepContext, memberId: string): void {
  const { group } = context
  const { returning } = group
  if (returning === null || !group.removedIds.has(memberId)) return
  group.returning = { ...returning, count: returning.count - 1 }
  completeJoinIfReady(context)
}

function awaitReturn(context: StepContext, count: number, forMs: number): void {
  const { group, now } = context
  group.returning = { count, untilMs: now.monotonicMs + RETURN_MS }
  group.joinDeadlineMs = now.monotonicMs + forMs
  checkBy(group, group.joinDeadlineMs)
}
