// Finds the cut that a restore goes back to.
import { isFailure, MoldauError } from '../../../../protocol/failure.ts'
import type { TimestampMs } from '../../../../protocol/types.ts'
import type { MetadataImage } from '../../../../replication/metadata/image.ts'
import { HISTORY, OF_CLUSTER, restoreOf, storeEntry } from '../../../../replication/metadata/store-state.ts'
import type { PackExtent } from '../../../../storage/remote/packs.ts'
import type { ObjectStore } from '../../../../storage/store/store.ts'
import {
  type Cut,
  type CutName,
  cutKey,
  extentsOfCut,
  listCuts,
  listSeries,
  packsFolder,
  readCut,
  type Series
} from '../stored/cuts.ts'
import { entriesIn } from '../stored/folders.ts'

export interface ChosenCut extends Cut {
  /** The sizes of the packs that the store has, by their names. */
  readonly packs: ReadonlyMap<string, number | null>
}

/** The cuts of the wanted series up to `atMs`, the newest first. Throws if `atMs` lies before all of them. */
export async function cutsUpTo(
  store: ObjectStore,
  atMs: TimestampMs | undefined,
  isWanted: (series: Series) => boolean
): Promise<CutName[]> {
  const all = (await Promise.all((await listSeries(store)).filter(isWanted).map(each => listCuts(store, each)))).flat()
  const found = all.filter(each => atMs === undefined || each.takenMs <= atMs).reverse()
  if (atMs === undefined || found.length > 0) return found
  const reach = all[0] ? `its history begins at ${new Date(all[0].takenMs).toISOString()}` : 'it has no history'
  throw new MoldauError('ERR_REQUEST_FAILED', `${store.url} has no snapshot from that time or earlier; ${reach}`)
}

/** Its document may not have been written. */
export function lastOwnCut(image: MetadataImage): CutName | undefined {
  return JSON.parse(storeEntry(image, OF_CLUSTER, HISTORY) ?? '{}').cut
}

/** This cluster's cuts in the series of its last one, oldest first. */
export async function ownCuts(store: ObjectStore, image: MetadataImage): Promise<CutName[]> {
  const last = lastOwnCut(image)
  if (last === undefined) return []
  return (await listCuts(store, last)).filter(each => leadsUpTo(each, last))
}

/** Later cuts in the series of the cluster's last one are of a clone, or of a time that old disks lack. */
export function leadsUpTo(cut: CutName, last: CutName): boolean {
  if (cut.generation !== last.generation || cut.writer !== last.writer) return false
  return cut.number < last.number || cutKey(cut) === cutKey(last)
}

/** The key of the cut that the running restore has chosen. Null if it has none; undefined before its choice. */
export function cutOfRestore(image: MetadataImage): string | null | undefined {
  return restoreOf(image)?.cut
}

export async function openCut(store: ObjectStore, name: CutName): Promise<ChosenCut> {
  const cut = await readCut(store, name).catch(error => {
    // Bytes may also be damaged on their way.
    if (!isFailure(error, 'ERR_REMOTE_CORRUPT')) throw error
    return readCut(store, name)
  })
  return { ...cut, packs: await packsOf(store, name) }
}

export async function packsOf(store: ObjectStore, series: Series): Promise<ChosenCut['packs']> {
  return new Map((await entriesIn(store, packsFolder(series))).map(each => [each.name, each.sizeInBytes]))
}

/** `damages` says why the first of the names could not be read. */
export async function firstReadable(
  store: ObjectStore,
  names: readonly CutName[]
): Promise<{ cut: ChosenCut | null; damages: string[] }> {
  const damages: string[] = []
  for (const name of names) {
    try {
      return { cut: await openCut(store, name), damages }
    } catch (error) {
      if (!isFailure(error, 'ERR_REMOTE_CORRUPT')) throw error
      if (damages.length === 0) damages.push(error.message)
    }
  }
  return { cut: null, damages }
}

/** Whether the cut can be read, and all its packs exist with their sizes. */
export async function isWhole(store: ObjectStore, name: CutName): Promise<boolean> {
  const { cut } = await firstReadable(store, [name])
  return cut !== null && [...extentsOfCut(cut)].every(each => hasExtent(cut, each))
}

export function hasExtent({ packs }: Pick<ChosenCut, 'packs'>, { pack, position, length }: PackExtent): boolean {
  return (packs.get(pack) ?? 0) >= position + length
}

/** The series from which a cluster with this claim can restore a topic. */
export function isInHistory(series: Series, own: Series): boolean {
  return series.generation < own.generation || series.writer === own.writer
}
