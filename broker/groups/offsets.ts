// Decides how to answer requests that commit, fetch or delete offsets, and which offsets have expired. These functions
// change no state; they return records and a response. The rules and error codes follow OffsetMetadataManager.java and
// ClassicGroup.validateOffsetCommit.

import { ErrorCode } from '../../protocol/errors.ts'
import { type Offset, type TimestampMs, type Uuid, ZERO_UUID } from '../../protocol/types.ts'
import { CommittingGroup } from './assigned/group.ts'
import { type ClassicGroup, isSubscribedTo } from './classic/group.ts'
import { checkMember } from './classic/join.ts'
import { isSoftDeletedName } from './soft-deleted-offsets.ts'
import { isDeferredStart, isStart } from './start-offsets.ts'
import { type CommitRequest, type FetchRequest, isFromOutside } from './state/offset-requests.ts'
import type { CommittedOffset, GroupMetadata, GroupRecord } from './state/records.ts'
import type { GroupsState, OffsetsByTopic } from './state/state.ts'

type AnyGroup = ClassicGroup | CommittingGroup

export interface Decision<T> {
  readonly records: readonly GroupRecord[]
  readonly response: T
}

export interface TopicCodes {
  readonly name: string
  readonly topicId: Uuid
  readonly partitions: { partitionIndex: number; errorCode: number }[]
}

/** The first version in which GROUP_ID_NOT_FOUND is a possible response to a commit. */
const GROUP_ID_NOT_FOUND_SINCE = 9
/** The first version of TxnOffsetCommit that can get GROUP_ID_NOT_FOUND (KIP-1319). */
const TRANSACTIONAL_NOT_FOUND_SINCE = 6

/** Returns the error code for a commit. Without a generation, a commit may create a "simple" group, which has offsets
 *  but no members. `isSimple` tells whether a simple group with this id already exists. */
export function checkCommit(
  group: ClassicGroup | undefined,
  request: CommitRequest,
  apiVersion: number,
  isSimple: boolean
): number {
  const { generationIdOrMemberEpoch: generationId, memberId, groupInstanceId } = request
  if (!group) {
    if (generationId < 0) return ErrorCode.NONE
    if (isSimple) return ErrorCode.UNKNOWN_MEMBER_ID
    return apiVersion >= GROUP_ID_NOT_FOUND_SINCE ? ErrorCode.GROUP_ID_NOT_FOUND : ErrorCode.ILLEGAL_GENERATION
  }
  if (generationId < 0 && group.state === 'Empty') return ErrorCode.NONE
  if (generationId >= 0 || memberId !== '' || groupInstanceId !== null) {
    const errorCode = checkMember(group, memberId, groupInstanceId)
    if (errorCode !== ErrorCode.NONE) return errorCode
    if (generationId !== group.generationId) return ErrorCode.ILLEGAL_GENERATION
  } else if (group.state !== 'Empty') return ErrorCode.UNKNOWN_MEMBER_ID
  // In PreparingRebalance, members may still commit offsets for the old generation. In CompletingRebalance, commits are
  // refused, because the partitions may already belong to other members.
  return group.state === 'CompletingRebalance' ? ErrorCode.REBALANCE_IN_PROGRESS : ErrorCode.NONE
}

/**
 * Returns the error code for a commit in a transaction. Only a request that names a member is checked against the
 * group, because older producers do not send their consumer's member id (KIP-447).
 */
export function checkTransactionalCommit(
  group: ClassicGroup | undefined,
  request: CommitRequest,
  apiVersion: number,
  isSimple: boolean
): number {
  if (isFromOutside(request)) return ErrorCode.NONE
  const errorCode = checkCommit(group, request, GROUP_ID_NOT_FOUND_SINCE, isSimple)
  if (errorCode === ErrorCode.REBALANCE_IN_PROGRESS) return ErrorCode.NONE
  const isTooNew = errorCode === ErrorCode.GROUP_ID_NOT_FOUND && apiVersion < TRANSACTIONAL_NOT_FOUND_SINCE
  return isTooNew ? ErrorCode.ILLEGAL_GENERATION : errorCode
}

/**
 * Whether this request sets the offsets of a group that has members, so that these members must be removed (seek.ts).
 * An empty group also counts as having members if its last stored generation lists members, which happens when the
 * write of the empty generation failed. Otherwise the next coordinator would load these members and accept their
 * commits.
 */
export function isSeek(group: ClassicGroup, request: CommitRequest, stored: GroupMetadata | undefined): boolean {
  const hasMembers = group.state !== 'Empty' || (stored !== undefined && stored.members.length > 0)
  return request.removeMembers === true && isFromOutside(request) && hasMembers
}

export function decideCommit(request: CommitRequest, nowMs: TimestampMs, metadataMax: number): Decision<TopicCodes[]> {
  const records: GroupRecord[] = []
  const expireTimestamp = request.retentionTimeMs === -1 ? -1 : nowMs + request.retentionTimeMs
  const response = request.topics.map(({ name, topicId, partitions }) => ({
    name,
    topicId,
    partitions: partitions.map(partition => {
      const { partitionIndex, committedOffset, committedLeaderEpoch, committedMetadata } = partition
      const metadata = committedMetadata ?? ''
      if (metadata.length > metadataMax) return { partitionIndex, errorCode: ErrorCode.OFFSET_METADATA_TOO_LARGE }
      const value: CommittedOffset = {
        offset: committedOffset,
        leaderEpoch: committedLeaderEpoch,
        metadata,
        commitTimestamp: nowMs,
        expireTimestamp,
        topicId
      }
      records.push({ kind: 'offset', group: request.groupId, topic: name, partition: partitionIndex, value })
      return { partitionIndex, errorCode: ErrorCode.NONE }
    })
  }))
  return { records, response }
}

export interface FetchedTopic {
  readonly name: string
  readonly topicId: Uuid
  readonly partitions: FetchedPartition[]
}

export interface FetchedPartition {
  readonly partitionIndex: number
  readonly committedOffset: Offset
  readonly committedLeaderEpoch: number
  readonly metadata: string
  readonly errorCode: number
}

/** Returns the offsets of a group for the requested partitions. */
export function fetchOffsets(
  state: GroupsState,
  offsets: OffsetsByTopic | undefined,
  request: FetchRequest
): FetchedTopic[] {
  const topics = request.topics ?? allTopics(offsets)
  return topics.map(({ name, topicId, partitionIndexes }) => ({
    name,
    topicId,
    partitions: partitionIndexes.map(partition => {
      const isUnstable = request.requireStable && state.isUnstable(request.groupId, name, partition)
      if (isUnstable) return noOffset(partition, ErrorCode.UNSTABLE_OFFSET_COMMIT)
      return fetchOne(isSoftDeletedName(name) ? undefined : offsets?.get(name)?.get(partition), topicId, partition)
    })
  }))
}

export function noOffset(partitionIndex: number, errorCode: number): FetchedPartition {
  return { partitionIndex, committedOffset: -1, committedLeaderEpoch: -1, metadata: '', errorCode }
}

function fetchOne(found: CommittedOffset | undefined, topicId: Uuid, partition: number): FetchedPartition {
  // Ignore an offset that was committed for an earlier, deleted topic of the same name.
  if (!found || isStart(found) || (found.topicId !== ZERO_UUID && topicId !== ZERO_UUID && found.topicId !== topicId)) {
    return noOffset(partition, ErrorCode.NONE)
  }
  return {
    partitionIndex: partition,
    committedOffset: found.offset,
    committedLeaderEpoch: found.leaderEpoch,
    metadata: found.metadata,
    errorCode: ErrorCode.NONE
  }
}

function allTopics(offsets: OffsetsByTopic | undefined): NonNullable<FetchRequest['topics']> {
  return [...(offsets ?? [])].flatMap(([name, partitions]) => {
    const partitionIndexes = [...partitions].filter(([, value]) => !isStart(value)).map(([index]) => index)
    return partitionIndexes.length === 0 || isSoftDeletedName(name)
      ? []
      : { name, topicId: ZERO_UUID, partitionIndexes }
  })
}

export interface DeleteRequest {
  readonly groupId: string
  readonly topics: readonly {
    readonly name: string
    readonly partitions: readonly { readonly partitionIndex: number }[]
  }[]
}

export interface DeletedTopic {
  readonly name: string
  readonly partitions: { partitionIndex: number; errorCode: number }[]
}

/** Decides on an OffsetDelete request (KIP-496). While a group is active, the offsets of topics to which a member
 *  subscribes cannot be deleted. */
export function decideDelete(
  state: GroupsState,
  group: AnyGroup | undefined,
  request: DeleteRequest
): Decision<{ errorCode: number; topics: DeletedTopic[] }> {
  const { groupId } = request
  const refused = (errorCode: number) => ({ records: [], response: { errorCode, topics: [] } })
  if (!group && !state.hasOffsets(groupId)) return refused(ErrorCode.GROUP_ID_NOT_FOUND)
  const classic = group instanceof CommittingGroup ? undefined : group
  if (classic && classic.state !== 'Empty' && classic.protocolType !== 'consumer')
    return refused(ErrorCode.NON_EMPTY_GROUP)
  const records: GroupRecord[] = []
  const topics = request.topics.map(({ name, partitions }) => {
    const isInUse = isRead(group, name)
    for (const { partitionIndex } of isInUse ? [] : partitions) {
      const exists = state.offset(groupId, name, partitionIndex) || state.isUnstable(groupId, name, partitionIndex)
      if (exists) records.push(offsetTombstone(groupId, name, partitionIndex))
    }
    const errorCode = isInUse ? ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC : ErrorCode.NONE
    return { name, partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode })) }
  })
  return { records, response: { errorCode: ErrorCode.NONE, topics } }
}

export function isRead(group: AnyGroup | undefined, topic: string): boolean {
  if (group instanceof CommittingGroup) return group.isSubscribedTo(topic)
  return group !== undefined && isSubscribedTo(group, topic)
}

export function offsetTombstone(group: string, topic: string, partition: number): GroupRecord {
  return { kind: 'offset', group, topic, partition, value: null }
}

export interface DeletedTopicId {
  readonly name: string
  readonly topicId: Uuid
}

/** Returns tombstones for the offsets of deleted topics in all groups. Offsets without a topic id are included. */
export function offsetsOfDeleted(state: GroupsState, topics: readonly DeletedTopicId[]): readonly GroupRecord[] {
  const records: GroupRecord[] = []
  for (const [group, byTopic] of state.offsets) {
    for (const { name, topicId } of topics) {
      for (const [partition, committed] of byTopic.get(name) ?? []) {
        const isGone = committed.topicId === topicId || committed.topicId === ZERO_UUID
        if (isGone && !isDeferredStart(committed)) records.push(offsetTombstone(group, name, partition))
      }
    }
  }
  const ids = new Set(topics.map(({ topicId }) => topicId))
  for (const group of state.pending.groupIds()) {
    for (const { topic, partition, value } of state.pending.of(group)) {
      if (value && ids.has(value.topicId)) records.push(offsetTombstone(group, topic, partition))
    }
  }
  return records
}

export interface AgedOffset {
  readonly topic: string
  readonly partition: number
  readonly value: CommittedOffset
  /** When its retention time began. */
  readonly sinceMs: TimestampMs
}

/**
 * Returns the offsets of one group whose retention time has passed (KIP-211). That time begins at the latest of three
 * times: the offset's commit, when the group became empty, and when it was last seen to read the topic (`readMs`).
 * Apache Kafka knows only the first for consumer and streams groups, and so a short stop deletes the offsets of quiet
 * partitions.
 */
export function agedOffsets(
  state: GroupsState,
  group: AnyGroup | undefined,
  groupId: string,
  nowMs: TimestampMs,
  retentionMs: number,
  readMs: ReadonlyMap<string, TimestampMs>
): AgedOffset[] {
  const aged: AgedOffset[] = []
  const emptyMs = emptySinceMs(group)
  for (const { topic, partition, value } of state.offsetsOf(groupId)) {
    const isKept = !mayExpire(group) || isRead(group, topic) || isSoftDeletedName(topic)
    const sinceMs = Math.max(value.commitTimestamp, emptyMs, readMs.get(topic) ?? -1)
    const isExpired = nowMs >= (value.expireTimestamp === -1 ? sinceMs + retentionMs : value.expireTimestamp)
    if (!isKept && isExpired && !state.isUnstable(groupId, topic, partition))
      aged.push({ topic, partition, value, sinceMs })
  }
  return aged
}

/** The next `readMs` of `agedOffsets`. It has only topics for which the group has offsets. */
export function lastReads(
  state: GroupsState,
  group: AnyGroup,
  nowMs: TimestampMs,
  before: ReadonlyMap<string, TimestampMs> | undefined
): Map<string, TimestampMs> {
  const topics = state.offsets.get(group.groupId)?.keys() ?? []
  return new Map(Array.from(topics, topic => [topic, isRead(group, topic) ? nowMs : (before?.get(topic) ?? -1)]))
}

/** False while the subscriptions of a classic group are unknown (ClassicGroup.offsetExpirationCondition). */
function mayExpire(group: AnyGroup | undefined): boolean {
  if (!group || group instanceof CommittingGroup || group.protocolType === null || group.state === 'Empty') return true
  return group.protocolType === 'consumer' && group.subscribedTopics !== null && group.state === 'Stable'
}

function emptySinceMs(group: AnyGroup | undefined): TimestampMs {
  if (group instanceof CommittingGroup) return group.emptySinceMs
  return group?.state === 'Empty' && group.protocolType !== null ? group.stateTimestampMs : -1
}
