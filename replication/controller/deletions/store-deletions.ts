// Records that a topic's objects may leave the store (../../metadata/store-deletions.ts), and takes that back.
import type { Uuid } from '../../../protocol/types.ts'
import { STORE_STATE } from '../../metadata/feature-state.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { kafkaNodes } from '../../metadata/programs.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import { deletionEntry, type StoreDeletion, storeDeletionOf } from '../../metadata/store-deletions.ts'
import { OF_CLUSTER } from '../../metadata/store-state.ts'

/** None in a cluster that has never used a store. A purge is never taken back. */
export function storeDeletionRecords(
  image: MetadataImage,
  { topicId, name }: { readonly topicId: Uuid; readonly name: string },
  { isPurged = false } = {}
): MetadataRecord[] {
  if (STORE_STATE.texts(image, OF_CLUSTER).size === 0 || kafkaNodes(image, []).length > 0) return []
  const earlier = storeDeletionOf(image, topicId)
  if (earlier !== null && (earlier.isPurged || !isPurged)) return []
  const deletion: StoreDeletion = { ...earlier, sequence: (earlier?.sequence ?? 0) + 1, name, isPurged }
  return [deletionEntry(topicId).record(image, deletion)]
}

/** For the batch that creates a topic with this id. Null if its objects are being deleted. */
export function cancelledStoreDeletion(image: MetadataImage, topicId: Uuid): MetadataRecord[] | null {
  const deletion = storeDeletionOf(image, topicId)
  if (deletion === null) return []
  if (deletion.isPurged || deletion.erasedMs !== undefined) return null
  return [deletionEntry(topicId).record(image, null)]
}
