// The topics that a share group may read, as entries in the metadata log (feature-state.ts). Only a group whose partitions
// need attention while it has no member has an entry. Without one, such a group may read any topic.
import type { BrokerId, Uuid } from '../../protocol/types.ts'
import { QUEUE_STATE } from './feature-state.ts'
import type { MetadataImage } from './image.ts'
import { firstNode, runsKafka } from './programs.ts'

/** More ids would not fit into an entry. */
export const QUEUE_TOPICS_MAX = 1000

/** The sorted topic ids by group id. */
export const queueTopicsTable = QUEUE_STATE.table<readonly Uuid[]>('topics')

/** A null removes the entry. */
export interface QueueStep {
  readonly entries: readonly (readonly [groupId: string, topicIds: readonly Uuid[] | null])[]
}

/** Kafka's coordinator would let a group read a topic without listing it, and its controller would list nothing.
 *  A broker may not know the voters. */
export function areQueueTopicsListed(image: MetadataImage, voters: readonly BrokerId[]): boolean {
  return firstNode(image, voters.length > 0 ? voters : [...image.controllers.keys()], runsKafka) === null
}
