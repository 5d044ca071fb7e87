// What the cluster knows about its object store. Each of its entries in the metadata log (feature-state.ts) is
// a JSON object with a `sequence`. The entries of a deleted topic stay until its objects are deleted.
import { NO_REMOTE_LOG, parseRemoteLog, type RemoteLog } from '../../protocol/cluster/remote-log.ts'
import type { Offset, Uuid } from '../../protocol/types.ts'
import type { ConfigResource } from './delta.ts'
import { STORE_STATE } from './feature-state.ts'
import type { MetadataImage } from './image.ts'

/** The resource of the entries that belong to no partition. */
export const OF_CLUSTER = 'cluster'
/** The name of the entry with a partition's remote log. */
export const REMOTE_LOG = 'log'
/** The entry for the backup of a partition that is not tiered. */
export const BACKUP_COPY = 'backup'

export interface PartitionId {
  readonly topicId: Uuid
  readonly partition: number
}

export function resourceOf({ topicId, partition }: PartitionId): string {
  return `${topicId}/${partition}`
}

/** Null for the resource of the cluster. */
export function partitionIn(resource: string): PartitionId | null {
  const [topicId, partition] = resource.split('/')
  return topicId === undefined || partition === undefined ? null : { topicId, partition: Number(partition) }
}

/** The partitions that have entries among `resources`, which may come from an image or from a delta. */
export function* partitionsAmong(resources: Iterable<ConfigResource>): Generator<PartitionId> {
  for (const resource of STORE_STATE.among(resources)) {
    const found = partitionIn(resource)
    if (found !== null) yield found
  }
}

export function storeEntry(image: MetadataImage, resource: string, name: string): string | null {
  return STORE_STATE.texts(image, resource).get(name) ?? null
}

/** 0 for a missing entry. */
export function sequenceOf(entry: string | null): number {
  return entry === null ? 0 : JSON.parse(entry).sequence
}

/** Parses the entry with each call. */
export function remoteLogOf(image: MetadataImage, partition: PartitionId): RemoteLog {
  const entry = storeEntry(image, resourceOf(partition), REMOTE_LOG)
  return entry === null ? NO_REMOTE_LOG : parseRemoteLog(entry)
}

/** The name of the cluster's entry whose sequence is the number of the newest backup snapshot. */
export const HISTORY = 'history'

/** Above 0, the store keeps a history, and an object stays although no entry names it (broker/features/backup/history/). */
export function lastSnapshotNumber(image: MetadataImage): number {
  return sequenceOf(storeEntry(image, OF_CLUSTER, HISTORY))
}

export const RESTORE = 'restore'
export const restoreEntry = STORE_STATE.entry<Restore>(OF_CLUSTER, RESTORE)
/** Replaces `restoreEntry` when the restore is finished. */
export const restoredEntry = STORE_STATE.entry<Restore & { readonly finishedMs: number }>(OF_CLUSTER, 'restored')

export interface Restore {
  readonly sequence: number
  /** The URL of the back-up. */
  readonly from: string
  /** Puts this cluster's back-ups after those from which it was restored. */
  readonly generation: number
  /** These two are above all that the old cluster has used. */
  readonly firstProducerId: number
  readonly firstLeaderEpoch: number
  readonly acceptsLosses: boolean
  /** The key of the backup snapshot that is restored, so that a repeated restore takes the same one; null without a backup snapshot. */
  readonly cut?: string | null
}

/** While this is true, the store has objects, and the metadata has entries, of topics that do not exist yet. Whoever
 *  deletes those of unknown topics must ask this after the listing and after catching up with the metadata. */
export function isRestoring(image: MetadataImage): boolean {
  return storeEntry(image, OF_CLUSTER, RESTORE) !== null
}

/** The restore in progress, or null. */
export function restoreOf(image: MetadataImage): Restore | null {
  return restoreEntry.read(image)
}

export function restoredOf(image: MetadataImage): (Restore & { readonly finishedMs: number }) | null {
  return restoredEntry.read(image)
}

/** The offset up to which a restored partition is filled from its backup, or 0. */
export function restoredEndOf(image: MetadataImage, id: PartitionId): Offset {
  const text = storeEntry(image, resourceOf(id), BACKUP_COPY)
  if (text === null) return 0
  const copy: RemoteLog & { readonly fillsUpTo?: Offset } = parseRemoteLog(text)
  return copy.fillsUpTo ?? 0
}
