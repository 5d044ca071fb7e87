// Decides which state of a cluster a restore goes back to: a snapshot, or without one the last upload of each partition.

import type { RestoreOptions } from '../../../../protocol/calls/store.ts'
import { listed } from '../../../../protocol/listing.ts'
import type { TimestampMs } from '../../../../protocol/types.ts'
import type { MetadataImage } from '../../../../replication/metadata/image.ts'
import { MissingObject } from '../../../../storage/remote/documents.ts'
import type { ObjectStore } from '../../../../storage/store/store.ts'
import { ownerOf } from '../../tiering/access/claims.ts'
import type { SavedCluster } from '../stored/cluster.ts'
import { listSeries, type Series, type SnapshotName, snapshotKey } from '../stored/snapshots.ts'
import { type ChosenSnapshot, firstReadable, openSnapshot, snapshotsUpTo } from './chosen-snapshot.ts'
import { type Documents, readDocuments } from './documents.ts'

/** If the cluster has outlived its newest snapshot by this much, the user has to choose. */
const OUTDATED_INTERVALS = 10
const OUTDATED_MS_MIN = 600_000
const NAMES_SHOWN = 10

export interface SavedState extends Documents {
  /** The last metadata of the cluster, whereas `cluster` is what comes back. */
  readonly newest: SavedCluster
  readonly snapshot: ChosenSnapshot | null
  /** Null unless exactly the snapshot comes back. */
  readonly cutMs: TimestampMs | null
  readonly notes: readonly string[]
  readonly refusals: readonly string[]
}

/** `chosen` is the snapshot of a restore that has begun. */
export async function readSavedState(
  store: ObjectStore,
  image: MetadataImage,
  { atMs, takesAllRecords }: RestoreOptions,
  chosen: string | null | undefined
): Promise<SavedState> {
  const documents = await readDocuments(store, image)
  const { cluster: newest, signOfLife, version } = documents
  const { writer } = ownerOf(image)
  // Of two clusters in one generation, one is an empty cluster into whose store the other was copied.
  const generation = (await listSeries(store)).find(each => each.writer === newest.writer)?.generation
  const isWanted = (each: Series): boolean =>
    each.writer === newest.writer || (each.writer !== writer && each.generation !== generation)
  const names = await snapshotsUpTo(store, chosen === undefined ? atMs : undefined, isWanted)
  const { snapshot, damages } =
    chosen === undefined
      ? await firstReadable(store, names)
      : { snapshot: await reopen(store, names, chosen), damages: [] }
  const known = signOfLife.cut && !isWanted(signOfLife.cut.name) ? undefined : signOfLife.cut
  const isNewest = atMs === undefined && chosen === undefined
  if (isNewest && known && !names.some(each => each.writer === known.name.writer && each.number >= known.name.number))
    damages.push(new MissingObject(store, snapshotKey(known.name)).message)
  const state = { ...documents, newest, snapshot, damages: [...documents.damages, ...damages] }
  if (snapshot === null || takesAllRecords) {
    const notes = [
      "each partition is restored up to its last upload, so a transaction may be incomplete, and a group's offsets may be ahead of its output"
    ]
    return {
      ...state,
      cutMs: null,
      notes,
      refusals: atMs === undefined ? [] : ['no snapshot of that time can be read']
    }
  }
  const cutMs =
    atMs === undefined && known && snapshotKey(known.name) === snapshotKey(snapshot.name)
      ? known.currentMs
      : snapshot.name.takenMs
  // A permission that was taken away after the snapshot does not come back.
  const { users, acls, quotas } =
    atMs === undefined && version.takenMs > snapshot.name.takenMs ? newest : snapshot.cluster
  const inSnapshot = new Set(snapshot.cluster.topics.map(each => each.topicId))
  const later = newest.topics
    .filter(each => version.takenMs > cutMs && !inSnapshot.has(each.topicId))
    .map(each => each.name)
  const lateMs = signOfLife.takenMs - cutMs
  const isOutdated =
    isNewest &&
    known === signOfLife.cut &&
    lateMs > Math.max(OUTDATED_MS_MIN, OUTDATED_INTERVALS * signOfLife.intervalMs)
  const choice = 'add --at now for that snapshot, or --all-records for all that was uploaded'
  return {
    ...state,
    cluster: { ...snapshot.cluster, users, acls, quotas },
    cutMs,
    notes: later.length === 0 ? [] : [`${listed(later, NAMES_SHOWN)}: created after the snapshot, and not restored`],
    refusals: isOutdated
      ? [`the cluster ran for ${Math.round(lateMs / 60_000)} minutes after its newest complete snapshot; ${choice}`]
      : []
  }
}

async function reopen(
  store: ObjectStore,
  names: readonly SnapshotName[],
  key: string | null
): Promise<ChosenSnapshot | null> {
  if (key === null) return null
  const name = names.find(each => snapshotKey(each) === key)
  if (name === undefined) throw new MissingObject(store, key)
  return await openSnapshot(store, name)
}
