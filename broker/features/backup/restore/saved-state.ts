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
import {
  type ChosenSnapshot,
  firstReadable,
  openSnapshot,
  type RestoreChoice,
  snapshotsUpTo
} from './chosen-snapshot.ts'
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

/**
 * Example: the snapshots are from 10:00 and 10:01, and records were uploaded until 10:02.
 * - By default, the state of 10:01 comes back, with the newest users, ACLs and quotas.
 * - With --at 10:00:30, the state of 10:00 comes back, with the users, ACLs and quotas of that time.
 * - With --all-records, or if no snapshot can be read, each partition comes back up to its last upload.
 */
export async function readSavedState(
  store: ObjectStore,
  image: MetadataImage,
  { atMs, takesAllRecords }: RestoreOptions,
  chosen: RestoreChoice
): Promise<SavedState> {
  const documents = await readDocuments(store, image)
  const { cluster: newest, signOfLife, version } = documents
  const { writer } = ownerOf(image)
  // Of two clusters in one generation, one is an empty cluster into whose store the other was copied.
  const generation = (await listSeries(store)).find(each => each.writer === newest.writer)?.generation
  const isWanted = (each: Series): boolean =>
    each.writer === newest.writer || (each.writer !== writer && each.generation !== generation)
  const names = await snapshotsUpTo(store, chosen.kind === 'undecided' ? atMs : undefined, isWanted)
  const { snapshot, damages } = await openChoice(store, names, chosen)
  const known = signOfLife.cut && !isWanted(signOfLife.cut.name) ? undefined : signOfLife.cut
  const isNewest = atMs === undefined && chosen.kind === 'undecided'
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

async function openChoice(
  store: ObjectStore,
  names: readonly SnapshotName[],
  chosen: RestoreChoice
): ReturnType<typeof firstReadable> {
  if (chosen.kind === 'undecided') return await firstReadable(store, names)
  if (chosen.kind === 'last-uploads') return { snapshot: null, damages: [] }
  const name = names.find(each => snapshotKey(each) === chosen.key)
  if (name === undefined) throw new MissingObject(store, chosen.key)
  return { snapshot: await openSnapshot(store, name), damages: [] }
}
