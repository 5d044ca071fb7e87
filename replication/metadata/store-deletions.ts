// The recorded deletions of topics whose objects may still be in the store. Without such a record, no object of a topic
// that the cluster does not have is ever deleted.
import type { TimestampMs, Uuid } from '../../protocol/types.ts'
import { STORE_STATE } from './feature-state.ts'
import type { MetadataImage } from './image.ts'

export const DELETION = 'deletion'
const PREFIX = 'deleted.'

export interface StoreDeletion {
  readonly sequence: number
  /** Empty if it is unknown. */
  readonly name: string
  /** The records go at once, also from the history. */
  readonly isPurged: boolean
  /** No later backup snapshot has the topic. Set by the broker that deletes objects. */
  readonly lastCut?: number
  /** For a topic that is still being copied from the history: its objects stay until then. */
  readonly notBeforeMs?: TimestampMs
  /** When the deletion of the objects began. From then on, no topic can have this id again. */
  readonly erasedMs?: TimestampMs
}

export function deletionResource(topicId: Uuid): string {
  return PREFIX + topicId
}

export const deletionEntry = (topicId: Uuid) => STORE_STATE.entry<StoreDeletion>(deletionResource(topicId), DELETION)

export function storeDeletionOf(image: MetadataImage, topicId: Uuid): StoreDeletion | null {
  return deletionEntry(topicId).read(image)
}

export function* storeDeletions(image: MetadataImage): Generator<[topicId: Uuid, StoreDeletion]> {
  for (const topicId of STORE_STATE.among(image.configResources(), PREFIX)) {
    const deletion = storeDeletionOf(image, topicId)
    if (deletion !== null) yield [topicId, deletion]
  }
}
