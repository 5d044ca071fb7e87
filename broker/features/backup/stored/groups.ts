// The documents with the offsets of groups: one series for each partition of __consumer_offsets. A restored cluster has
// another such topic, so the series names the topic's id.
import type { Offset, Uuid } from '../../../../protocol/types.ts'

export interface SavedGroup {
  readonly groupId: string
  /** Its offsets are the start offsets of a share group. */
  readonly isShare: boolean
  readonly topics: readonly {
    readonly topicId: Uuid
    readonly offsets: readonly (readonly [partition: number, offset: Offset, metadata: string])[]
  }[]
}

export function groupsSeries(offsetsTopicId: Uuid, partition: number): string {
  return `groups.${offsetsTopicId}.${partition}`
}

/** Null for a series of another kind. */
export function offsetsTopicIdOf(series: string): Uuid | null {
  const [kind, topicId = null] = series.split('.')
  return kind === 'groups' ? topicId : null
}
