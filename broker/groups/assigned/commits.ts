// Decides which members of consumer and streams groups may commit and fetch offsets (ConsumerGroup.java). Also
// implements the seek, in which an administrator sets the offsets of a group that has members.
import { ErrorCode } from '../../../protocol/errors.ts'
import { type CommitRequest, type FetchRequest, isFromOutside } from '../state/offset-requests.ts'
import type { GroupRecord } from '../state/records.ts'
import type { Context } from './context.ts'
import { type AssignedGroup, AWAY_EPOCH, CommittingGroup, MemberState } from './group.ts'
import { removeMembers } from './members.ts'

/** The first versions of OffsetCommit and TxnOffsetCommit whose clients know STALE_MEMBER_EPOCH. */
const MEMBER_EPOCHS_SINCE = 9
const TRANSACTIONAL_EPOCHS_SINCE = 6

export function checkMemberCommit(
  group: AssignedGroup,
  request: CommitRequest,
  apiVersion: number,
  isTransactional = false
): number {
  if (!(group instanceof CommittingGroup)) return ErrorCode.GROUP_ID_NOT_FOUND
  const { generationIdOrMemberEpoch: epoch, memberId } = request
  if (epoch < 0 && group.size === 0) return ErrorCode.NONE
  const current = group.currents.get(memberId)
  // A member that a seek has fenced gets UNKNOWN_MEMBER_ID. With STALE_MEMBER_EPOCH, the client might retry the commit
  // in the next epoch, and overwrite the offsets that the seek has set.
  if (!current || current.state === MemberState.MUST_REJOIN) return ErrorCode.UNKNOWN_MEMBER_ID
  if (apiVersion < MEMBER_EPOCHS_SINCE && group.classicSessionMs(memberId) === null)
    return ErrorCode.UNSUPPORTED_VERSION
  if (epoch < 0 || epoch > current.memberEpoch) return staleCode(group, memberId)
  // A member that gives up its partitions singly keeps its epoch until the last, so the epoch does not fence the others.
  const mustOwn = isTransactional && group.type === 'consumer' && current.state === MemberState.UNREVOKED
  if (epoch === current.memberEpoch && !mustOwn) return ErrorCode.NONE
  // Accept an older member epoch if the member has owned all of the partitions since that epoch (KIP-1251).
  const isOwner = request.topics.every(topic =>
    topic.partitions.every(each => epoch >= (group.ownedSince(memberId, topic, each.partitionIndex) ?? Infinity))
  )
  return isOwner ? ErrorCode.NONE : staleCode(group, memberId)
}

export function checkMemberTransaction(group: AssignedGroup, request: CommitRequest, apiVersion: number): number {
  if (isFromOutside(request) && group instanceof CommittingGroup) return ErrorCode.NONE
  const errorCode = checkMemberCommit(group, request, MEMBER_EPOCHS_SINCE, true)
  const isTooNew = errorCode === ErrorCode.STALE_MEMBER_EPOCH && apiVersion < TRANSACTIONAL_EPOCHS_SINCE
  return isTooNew ? ErrorCode.ILLEGAL_GENERATION : errorCode
}

export function checkMemberFetch(group: AssignedGroup, { memberId, memberEpoch = -1 }: FetchRequest): number {
  if (!(group instanceof CommittingGroup) || (!memberId && memberEpoch < 0)) return ErrorCode.NONE
  const current = group.currents.get(memberId ?? '')
  if (!current) return ErrorCode.UNKNOWN_MEMBER_ID
  return memberEpoch === current.memberEpoch ? ErrorCode.NONE : staleCode(group, memberId ?? '')
}

function staleCode(group: AssignedGroup, memberId: string): number {
  return group.classicSessionMs(memberId) === null ? ErrorCode.STALE_MEMBER_EPOCH : ErrorCode.ILLEGAL_GENERATION
}

/** Stores offsets and fences all members in one batch. Each member joins again with its id, gets the same partitions in
 *  a later epoch, and fetches the offsets of these partitions. Classic members are removed, because they join again
 *  with a new id. */
export function seek(group: CommittingGroup, context: Context, offsets: readonly GroupRecord[]): void {
  for (const record of offsets) context.records.push(record)
  const wasAssigning = group.epoch > group.assignmentEpoch
  group.bump('offsets were set from outside, and all members have to join again')
  group.targetHead.set('', { assignmentEpoch: group.epoch, assignmentTimestamp: 0 })
  if (wasAssigning) group.bump('an assignment was pending')
  const classic = new Map<string, string>()
  for (const [memberId, current] of group.currents.all) {
    if (group.classicSessionMs(memberId) !== null) classic.set(memberId, 'was removed')
    else {
      group.currents.set(memberId, { ...current, state: MemberState.MUST_REJOIN })
      group.revokeAll(memberId)
      if (current.memberEpoch === AWAY_EPOCH) group.endRevocation(memberId)
    }
  }
  removeMembers(group, context, classic)
}
