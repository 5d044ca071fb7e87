// Finds the snapshot that a restore goes back to.
import { isFailure, MoldauError } from '../../../../protocol/failure.ts'
import type { TimestampMs } from '../../../../protocol/types.ts'
import { STORE_STATE } from '../../../../replication/metadata/feature-state.ts'
import type { MetadataImage } from '../../../../replication/metadata/image.ts'
import { HISTORY, OF_CLUSTER, restoreOf } from '../../../../replication/metadata/store-state.ts'
import { severalAtOnce } from '../../../../storage/files/limiter.ts'
import { noneIfCorrupt } from '../../../../storage/remote/documents.ts'
import { hasObject } from '../../../../storage/remote/listings.ts'
import type { PackExtent } from '../../../../storage/remote/packs.ts'
import type { ObjectStore } from '../../../../storage/store/store.ts'
import { entriesIn } from '../stored/folders.ts'
import {
  type BackupSnapshot,
  extentsOfSnapshot,
  listSeries,
  listSnapshots,
  packsFolder,
  readSnapshot,
  type Series,
  type SnapshotName,
  snapshotKey
} from '../stored/snapshots.ts'

const PACKS_AT_ONCE = 16

export interface ChosenSnapshot extends BackupSnapshot {
  /** The sizes of the packs that the store has, by their names. */
  readonly packs: ReadonlyMap<string, number | null>
}

/** The snapshots of the wanted series up to `atMs`, the newest first. Throws if `atMs` lies before all of them. */
export async function snapshotsUpTo(
  store: ObjectStore,
  atMs: TimestampMs | undefined,
  isWanted: (series: Series) => boolean
): Promise<SnapshotName[]> {
  const all = (
    await Promise.all((await listSeries(store)).filter(isWanted).map(each => listSnapshots(store, each)))
  ).flat()
  const found = all.filter(each => atMs === undefined || each.takenMs <= atMs).reverse()
  if (atMs === undefined || found.length > 0) return found
  const reach = all[0] ? `its history begins at ${new Date(all[0].takenMs).toISOString()}` : 'it has no history'
  throw new MoldauError('ERR_REQUEST_FAILED', `${store.url} has no snapshot from that time or earlier; ${reach}`)
}

/** Its document may not have been written. */
export function lastOwnSnapshot(image: MetadataImage): SnapshotName | undefined {
  return STORE_STATE.entry<{ cut?: SnapshotName }>(OF_CLUSTER, HISTORY).read(image)?.cut
}

/** This cluster's snapshots in the series of its last one, oldest first. */
export async function ownSnapshots(store: ObjectStore, image: MetadataImage): Promise<SnapshotName[]> {
  const last = lastOwnSnapshot(image)
  if (last === undefined) return []
  return (await listSnapshots(store, last)).filter(each => leadsUpTo(each, last))
}

/** Later snapshots in the series of the cluster's last one are of a clone, or of a time that old disks lack. */
export function leadsUpTo(snapshot: SnapshotName, last: SnapshotName): boolean {
  if (snapshot.generation !== last.generation || snapshot.writer !== last.writer) return false
  return snapshot.number < last.number || snapshotKey(snapshot) === snapshotKey(last)
}

/** What a restore brings back. The choice is stored, so that an interrupted restore continues with the same state. */
export type RestoreChoice =
  | { readonly kind: 'undecided' }
  | { readonly kind: 'snapshot'; readonly key: string }
  | { readonly kind: 'last-uploads' }

export const UNDECIDED: RestoreChoice = { kind: 'undecided' }

export function choiceOfRestore(image: MetadataImage): RestoreChoice {
  const key = restoreOf(image)?.cut
  if (key === undefined) return UNDECIDED
  return key === null ? { kind: 'last-uploads' } : { kind: 'snapshot', key }
}

export async function openSnapshot(store: ObjectStore, name: SnapshotName): Promise<ChosenSnapshot> {
  return { ...(await readTwice(store, name)), packs: await packsOf(store, name) }
}

/** Bytes may also be damaged on their way. */
export async function readTwice(store: ObjectStore, name: SnapshotName): Promise<BackupSnapshot> {
  return (await readSnapshot(store, name).catch(noneIfCorrupt)) ?? (await readSnapshot(store, name))
}

export async function packsOf(store: ObjectStore, series: Series): Promise<ChosenSnapshot['packs']> {
  return new Map((await entriesIn(store, packsFolder(series))).map(each => [each.name, each.sizeInBytes]))
}

/** `damages` says why the first of the names could not be read. */
export async function firstReadable(
  store: ObjectStore,
  names: readonly SnapshotName[]
): Promise<{ snapshot: ChosenSnapshot | null; damages: string[] }> {
  const damages: string[] = []
  for (const name of names) {
    try {
      return { snapshot: await openSnapshot(store, name), damages }
    } catch (error) {
      if (!isFailure(error, 'ERR_REMOTE_CORRUPT')) throw error
      if (damages.length === 0) damages.push(error.message)
    }
  }
  return { snapshot: null, damages }
}

/** Whether the snapshot can be read, and all its packs exist with their sizes. The next snapshot waits for this, so the
 *  packs of the whole history are not listed. */
export async function isWhole(store: ObjectStore, name: SnapshotName): Promise<boolean> {
  const snapshot = await readTwice(store, name).catch(noneIfCorrupt)
  if (snapshot === null) return false
  const sizes = new Map<string, number>()
  for (const { pack, position, length } of extentsOfSnapshot(snapshot))
    sizes.set(pack, Math.max(sizes.get(pack) ?? 0, position + length))
  const found = await severalAtOnce(PACKS_AT_ONCE, [...sizes], ([pack, size]) =>
    hasObject(store, packsFolder(name) + pack, size)
  )
  return !found.includes(false)
}

export function hasExtent({ packs }: Pick<ChosenSnapshot, 'packs'>, { pack, position, length }: PackExtent): boolean {
  return (packs.get(pack) ?? 0) >= position + length
}

/** The series from which a cluster with this claim can restore a topic. */
export function isInHistory(series: Series, own: Series): boolean {
  return series.generation < own.generation || series.writer === own.writer
}
