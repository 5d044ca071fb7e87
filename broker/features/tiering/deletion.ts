// The only place where a broker deletes objects from the store (test/tidy.test.ts checks that). The store may have the
// only copy of a record, so each deletion first makes sure that its reason still holds.
import assert from 'node:assert/strict'
import type { Uuid } from '../../../protocol/types.ts'
import type { MetadataCache } from '../../../replication/metadata/metadata-cache.ts'
import { existsOrIsSoftDeleted } from '../../../replication/metadata/soft-deleted-topics.ts'
import { storeDeletionOf } from '../../../replication/metadata/store-deletions.ts'
import { isIndexKey } from '../../../storage/remote/keys.ts'
import type { ObjectStore } from '../../../storage/store/store.ts'
import type { StoreAccess } from './ports.ts'

type Access = Pick<StoreAccess, 'confirmOwner'>

export type DeletionReason =
  /** A committed entry or a newer document has taken their place. */
  | { readonly kind: 'obsolete'; readonly access: Access }
  /** The metadata records that their topic is being erased. */
  | {
      readonly kind: 'deleted-topic'
      readonly topicId: Uuid
      readonly access: Access
      readonly metadata: Pick<MetadataCache, 'image'>
    }
  /** Probes and spare claims. They hold no data, and are deleted in the course of finding out who owns the store. */
  | { readonly kind: 'no-data' }

const WITHOUT_DATA = /^(probes|owners)\//

/** `store` is the one in which the keys were found. Rejects if it is not this cluster's any more. */
export async function deleteFromStore(
  store: ObjectStore,
  keys: readonly string[],
  reason: DeletionReason
): Promise<void> {
  if (keys.length === 0 || !(await stillHolds(reason, keys))) return
  // Indexes go first, so that a segment with an index is whole at any time.
  for (const part of [keys.filter(isIndexKey), keys.filter(key => !isIndexKey(key))]) {
    if (part.length > 0) await store.deleteObjects(part)
  }
}

async function stillHolds(reason: DeletionReason, keys: readonly string[]): Promise<boolean> {
  if (reason.kind === 'no-data') {
    assert(
      keys.every(key => WITHOUT_DATA.test(key)),
      'records and backups are deleted only by their owner'
    )
    return true
  }
  if (reason.kind === 'obsolete') {
    await reason.access.confirmOwner()
    return true
  }
  const { topicId, access, metadata } = reason
  assert(
    keys.every(key => key.includes(`/${topicId}/`)),
    'the objects are of the deleted topic'
  )
  await access.confirmOwner()
  const { image } = metadata
  return !existsOrIsSoftDeleted(image, topicId) && storeDeletionOf(image, topicId)?.erasedMs !== undefined
}
