// Records that a topic's objects may leave the store (../../metadata/store-deletions.ts), and takes that back.
import type { Uuid } from '../../../protocol/types.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { kafkaNodes } from '../../metadata/programs.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import { DELETION, deletionResource, type StoreDeletion, storeDeletionOf } from '../../metadata/store-deletions.ts'
import { OF_CLUSTER, STORE_RESOURCE } from '../../metadata/store-state.ts'
import { storeRecord } from '../object-store/store-state.ts'

/** None in a cluster that has never used a store. A purge is never taken back. */
export function storeDeletionRecords(
  image: MetadataImage,
  { topicId, name }: { readonly topicId: Uuid; readonly name: string },
  { isPurged = false } = {}
): MetadataRecord[] {
  if (image.configs(STORE_RESOURCE, OF_CLUSTER).size === 0 || kafkaNodes(image, []).length > 0) return []
  const earlier = storeDeletionOf(image, topicId)
  if (earlier !== null && (earlier.isPurged || !isPurged)) return []
  const deletion: StoreDeletion = { ...earlier, sequence: (earlier?.sequence ?? 0) + 1, name, isPurged }
  return [storeRecord(image, deletionResource(topicId), DELETION, JSON.stringify(deletion))]
}

/** For the batch that creates a topic with this id. Null if its objects are being deleted. */
export function cancelledStoreDeletion(image: MetadataImage, topicId: Uuid): MetadataRecord[] | null {
  const deletion = storeDeletionOf(image, topicId)
  if (deletion === null) return []
  if (deletion.isPurged || deletion.erasedMs !== undefined) return null
  return [storeRecord(image, deletionResource(topicId), DELETION, null)]
}
