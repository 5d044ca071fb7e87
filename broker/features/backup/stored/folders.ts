// The folders with segments: topics/ for the remote logs, and compacted/ for the copies of all other partitions, compacted
// or not. Both have the same layout, and both are described by a RemoteLog in the metadata.
import { NO_REMOTE_LOG, parseRemoteLog, type RemoteLog } from '../../../../protocol/cluster/remote-log.ts'
import type { Offset, Uuid } from '../../../../protocol/types.ts'
import type { MetadataImage } from '../../../../replication/metadata/image.ts'
import {
  BACKUP_COPY,
  type PartitionId,
  REMOTE_LOG,
  resourceOf,
  storeEntry
} from '../../../../replication/metadata/store-state.ts'
import { TOPICS_FOLDER } from '../../../../storage/remote/keys.ts'
import { namesIn } from '../../../../storage/remote/listings.ts'
import type { ObjectStore, StoreEntry } from '../../../../storage/store/store.ts'

export type Kind = 'tiered' | 'compacted'

export const KINDS: readonly Kind[] = ['tiered', 'compacted']
export const ROOTS: Readonly<Record<Kind, string>> = { tiered: TOPICS_FOLDER, compacted: 'compacted/' }
/** The names of the entries in the resource of a partition. */
export const ENTRIES: Readonly<Record<Kind, string>> = { tiered: REMOTE_LOG, compacted: BACKUP_COPY }

/** The back-up of a partition that is not tiered: a full copy, followed by increments. `uploadedMs` is the time at which
 *  `endOffset` was the last stable offset. */
export interface Copy extends RemoteLog {
  /** The cluster's claim to the store that has the objects. A cluster may move to another store. */
  readonly claim?: string
  /** The topic's delete.retention.ms at `uploadedMs`. */
  readonly deleteRetentionMs?: number
  /** Whether the log was compacted then. Absent means that it may have been. */
  readonly compacts?: boolean
  /** For the filling: damaged objects are left out. */
  readonly acceptsLosses?: boolean
  /** Set by a restore to the end of the last batch. A leader whose log ends earlier must first append the rest. */
  readonly fillsUpTo?: Offset
}

export function folderOf(kind: Kind, { topicId, partition }: PartitionId): string {
  return `${ROOTS[kind]}${topicId}/${partition}/`
}

export function entryOf(image: MetadataImage, kind: Kind, id: PartitionId): Copy {
  const text = storeEntry(image, resourceOf(id), ENTRIES[kind])
  return text === null ? NO_REMOTE_LOG : parseRemoteLog(text)
}

export async function entriesIn(store: ObjectStore, folder: string): Promise<StoreEntry[]> {
  const entries: StoreEntry[] = []
  for await (const page of store.list(folder)) for (const entry of page) entries.push(entry)
  return entries
}

async function foldersIn(store: ObjectStore, folder: string, pattern: RegExp): Promise<string[]> {
  return (await namesIn(store, folder)).folders.filter(name => pattern.test(name)).sort()
}

export function topicIdsIn(store: ObjectStore, kind: Kind): Promise<Uuid[]> {
  return foldersIn(store, ROOTS[kind], /^[\w-]{22}$/)
}

export async function partitionsIn(store: ObjectStore, kind: Kind, topicId: Uuid): Promise<number[]> {
  const names = await foldersIn(store, `${ROOTS[kind]}${topicId}/`, /^(0|[1-9]\d{0,5})$/)
  return names.map(Number).sort((a, b) => a - b)
}
