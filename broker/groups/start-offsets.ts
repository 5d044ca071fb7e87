// Where a kafkajs group has begun to read a partition for which it has no commit (broker/features/kafkajs/start-offsets.ts). A
// start is stored in the metadata of a commit of the offset -1, which Apache Kafka and all clients take
// for no commit. The first real commit replaces it.
import { INITIAL_COMMIT } from '../../protocol/constants.ts'
import { type Offset, type TimestampMs, type TopicPartition, type Uuid, ZERO_UUID } from '../../protocol/types.ts'
import type { Topics } from './assigned/context.ts'
import type { CommittedOffset, GroupRecord } from './state/records.ts'
import type { GroupsState } from './state/state.ts'

export interface StartOffset extends TopicPartition {
  readonly offset: Offset
}

export interface StoredStart {
  readonly offset: Offset
  readonly storedMs: TimestampMs
  /** On the same clock as `storedMs`. */
  readonly nowMs: TimestampMs
  /** Whether the group has a real commit for any partition. */
  readonly hasGroupCommitted: boolean
}

export type StartOf = (topic: string, partition: number) => StoredStart | null

const PREFIX = 'moldau-start:'
const START = new RegExp(`^${PREFIX}\\d{1,16}$`)

export function isStart({ offset, metadata }: CommittedOffset): boolean {
  return offset === -1 && START.test(metadata)
}

/** One record in partition 0 that stands for a start at the beginning of each partition, in whichever topic has the name
 *  when the group reads it again. So a stopped group costs nothing more if its topic is created again and again. */
export function isDeferredStart(stored: CommittedOffset | undefined): boolean {
  return stored?.topicId === ZERO_UUID && isStart(stored)
}

export function deferredStart(state: GroupsState, groupId: string, topic: string): GroupRecord[] {
  if (state.offset(groupId, topic, 0) !== undefined || state.isUnstable(groupId, topic, 0)) return []
  const value = startValue(0, ZERO_UUID, lastCommitMs(state, groupId))
  return [{ kind: 'offset', group: groupId, topic, partition: 0, value }]
}

/** The time for a start that the broker writes for a stopped group, which must not postpone the group's expiry. */
export function lastCommitMs(state: GroupsState, groupId: string): TimestampMs {
  let latestMs = 0
  for (const { value } of state.offsetsOf(groupId)) latestMs = Math.max(latestMs, value.commitTimestamp)
  return latestMs
}

function startValue(offset: Offset, topicId: Uuid, commitTimestamp: TimestampMs): CommittedOffset {
  return { offset: -1, leaderEpoch: -1, metadata: `${PREFIX}${offset}`, commitTimestamp, expireTimestamp: -1, topicId }
}

export const offsetOfStart = ({ metadata }: CommittedOffset): Offset => Number(metadata.slice(PREFIX.length))

export function startOffsetsOf(state: GroupsState, groupId: string, { byName }: Topics, nowMs: TimestampMs): StartOf {
  const hasGroupCommitted = hasCommit(state, groupId)
  return (topic, partition) => {
    const stored = state.offset(groupId, topic, partition)
    if (!stored || !isStart(stored) || stored.topicId !== byName.get(topic)?.topicId) return null
    const offset = offsetOfStart(stored)
    return { offset, storedMs: stored.commitTimestamp, nowMs, hasGroupCommitted }
  }
}

/** A start never replaces a commit, an earlier start, or the commit of an open transaction. */
export function decideStarts(
  state: GroupsState,
  groupId: string,
  starts: readonly StartOffset[],
  { byName }: Topics,
  nowMs: TimestampMs
): GroupRecord[] {
  return starts.flatMap(({ topic, partition, offset }): GroupRecord[] => {
    const stored = state.offset(groupId, topic, partition)
    const topicId = byName.get(topic)?.topicId
    const isTaken = stored !== undefined && (stored.offset !== -1 || isStart(stored)) && !isDeferredStart(stored)
    if (topicId === undefined || isTaken || state.isUnstable(groupId, topic, partition)) return []
    return [{ kind: 'offset', group: groupId, topic, partition, value: startValue(offset, topicId, nowMs) }]
  })
}

/** `moldau/kafkajs` withdraws its initial commit with the offset -1 if the application commits nothing. The commit then
 *  becomes a start, which tools do not show and which ends with the members. Any other record is returned unchanged. */
export function withdrawalAsStart(state: GroupsState, record: GroupRecord): GroupRecord {
  if (record.kind !== 'offset' || record.value?.offset !== -1) return record
  const stored = state.offset(record.group, record.topic, record.partition)
  if (stored?.metadata !== INITIAL_COMMIT || stored.offset < 0) return record
  return { ...record, value: { ...stored, offset: -1, leaderEpoch: -1, metadata: `${PREFIX}${stored.offset}` } }
}

/** For a group whose members are all gone or replaced. An application that has committed nothing expects to begin
 *  anew, perhaps with another `fromBeginning`. A deferred start stays, because it outlives the commits that it follows. */
export function forgottenStarts(state: GroupsState, groupId: string): GroupRecord[] {
  if (hasCommit(state, groupId)) return []
  return [...state.offsetsOf(groupId)]
    .filter(each => isStart(each.value) && !isDeferredStart(each.value))
    .map(({ topic, partition }) => ({ kind: 'offset', group: groupId, topic, partition, value: null }))
}

export function hasCommit(state: GroupsState, groupId: string): boolean {
  for (const { value } of state.offsetsOf(groupId)) if (value.offset >= 0) return true
  return false
}
