// Moves committed offsets when their topic is deleted or undeleted. Offsets are stored by the topic's name, which a new
// topic may take. So those of a soft-deleted topic are stored under a name that no topic can have. The moves follow from the
// state alone, so a new coordinator completes those that the last one has missed.
import { type Uuid, ZERO_UUID } from '../../protocol/types.ts'
import type { Topics } from './assigned/context.ts'
import { isDeferredStart } from './start-offsets.ts'
import type { OffsetRecord } from './state/records.ts'
import type { GroupsState } from './state/state.ts'

const PREFIX = 'deleted:'
export const softDeletedName = (topicId: Uuid): string => PREFIX + topicId
export const isSoftDeletedName = (topic: string): boolean => topic.startsWith(PREFIX)

export interface OffsetMoves {
  /** No record replaces an offset before an earlier one has copied it, so any prefix of them may be committed. */
  readonly records: readonly OffsetRecord[]
  /** True if more is to be moved when an open transaction has ended. */
  readonly awaitsMarker: boolean
}

/** `deletedIds` has the topics that were just deleted, by name. Older releases of Kafka store no id with an offset. */
export function offsetMoves(state: GroupsState, topics: Topics, deletedIds: ReadonlyMap<string, Uuid>): OffsetMoves {
  const placeOf = (topicId: Uuid) =>
    topics.byId.get(topicId)?.name ?? (topics.isSoftDeleted(topicId) ? softDeletedName(topicId) : null)
  const hidden: OffsetRecord[] = []
  const freed: OffsetRecord[] = []
  const returned: OffsetRecord[] = []
  // An offset that is still under the old name is newer than its hidden copy.
  const renamed: OffsetRecord[] = []
  const ended: OffsetRecord[] = []
  let awaitsMarker = false
  for (const group of state.offsets.keys()) {
    for (const { topic, partition, value } of state.offsetsOf(group)) {
      if (isDeferredStart(value)) continue
      const topicId = value.topicId === ZERO_UUID ? (deletedIds.get(topic) ?? ZERO_UUID) : value.topicId
      const place = placeOf(topicId)
      if (place === topic || (place === null && !isSoftDeletedName(topic))) continue
      // A commit would also take the place of the offset that the transaction is about to commit.
      if (place !== null && isSoftDeletedName(topic) && state.isUnstable(group, place, partition)) {
        awaitsMarker = true
        continue
      }
      const at = { kind: 'offset', group, partition } as const
      const moved = { ...value, topicId }
      if (!isSoftDeletedName(topic)) {
        hidden.push({ ...at, topic: softDeletedName(topicId), value: moved })
        // A tombstone would also remove the offset that the transaction is about to commit.
        if (state.isUnstable(group, topic, partition)) awaitsMarker = true
        else freed.push({ ...at, topic, value: null })
      }
      if (place !== null && isSoftDeletedName(place)) continue
      const present = place === null ? undefined : state.offset(group, place, partition)
      const isOutdated = present?.topicId === topicId && present.commitTimestamp >= value.commitTimestamp
      if (place !== null && !isOutdated)
        (isSoftDeletedName(topic) ? returned : renamed).push({ ...at, topic: place, value: moved })
      ended.push({ ...at, topic: isSoftDeletedName(topic) ? topic : softDeletedName(topicId), value: null })
    }
  }
  for (const group of state.pending.groupIds()) {
    for (const { topic, value } of state.pending.of(group))
      awaitsMarker ||= value !== null && (placeOf(value.topicId) ?? topic) !== topic
  }
  return { records: [...hidden, ...freed, ...returned, ...renamed, ...ended], awaitsMarker }
}
