// Reads the newest documents in backup/ for a restore.
import { MoldauError } from '../../../../protocol/failure.ts'
import type { TimestampMs } from '../../../../protocol/types.ts'
import type { MetadataImage } from '../../../../replication/metadata/image.ts'
import { severalAtOnce } from '../../../../storage/files/limiter.ts'
import type { ObjectStore } from '../../../../storage/store/store.ts'
import { CLUSTER, isWrittenBy, type SavedCluster } from '../stored/cluster.ts'
import { offsetsTopicIdOf, type SavedGroup } from '../stored/groups.ts'
import { ALIVE, type SignOfLife } from '../stored/sign-of-life.ts'
import type { BackupSnapshot } from '../stored/snapshots.ts'
import { listVersions, readCurrent, readNewest, type Version, type Versions } from '../stored/versions.ts'

const DOCUMENTS_AT_ONCE = 8
/** If the sign of life cannot be read. */
const USUAL_INTERVAL_MS = 60_000

export interface Documents {
  readonly cluster: SavedCluster
  readonly version: Version
  readonly versions: Versions
  readonly signOfLife: SignOfLife & { readonly takenMs: TimestampMs }
  readonly damages: readonly string[]
}

/** An empty cluster may have written its own documents beside those that were copied into its store. */
export async function readDocuments(store: ObjectStore, image: MetadataImage): Promise<Documents> {
  const versions = await listVersions(store)
  const newest = await readCurrent<SavedCluster>(store, versions, CLUSTER)
  const { damages } = newest
  let { found } = newest
  for (const version of versions.get(CLUSTER) ?? []) {
    if (found === null || found.content.topics.length > 0 || version.epoch < found.version.epoch) break
    const other = (await readNewest<SavedCluster>(store, [version])).found
    if (other === null || other.content.writer === found.content.writer) continue
    if (other.content.topics.length > 0 || isWrittenBy(found.content, image)) found = other
  }
  if (found === null) {
    const advice = 'the URL must be the moldau.remote.store of the lost cluster, with its prefix'
    throw new MoldauError('ERR_REMOTE_CORRUPT', damages[0] ?? `${store.url} has no backup of a cluster; ${advice}`)
  }
  const { content, version } = (await readCurrent<SignOfLife>(store, versions, ALIVE)).found ?? {}
  const takenMs = (version ?? versions.get(ALIVE)?.[0] ?? found.version).takenMs
  const signOfLife = { intervalMs: USUAL_INTERVAL_MS, ...content, takenMs }
  return { cluster: found.content, version: found.version, versions, signOfLife, damages }
}

/** Shortly after a restore, a group is in two series. The later document counts, and only one that is later than the snapshot. */
export async function readGroups(
  store: ObjectStore,
  versions: Versions,
  snapshot: BackupSnapshot | null
): Promise<{ groups: SavedGroup[]; damages: string[] }> {
  const series = [...versions].filter(
    ([name, [newest]]) => offsetsTopicIdOf(name) !== null && newest!.takenMs > (snapshot?.name.takenMs ?? -1)
  )
  const read = await severalAtOnce(DOCUMENTS_AT_ONCE, series, ([name]) =>
    readCurrent<SavedGroup[]>(store, versions, name)
  )
  const found = read.flatMap(each => each.found ?? []).sort((a, b) => a.version.takenMs - b.version.takenMs)
  const groups = new Map(
    [...(snapshot?.groups ?? []), ...found.flatMap(each => each.content)].map(group => [group.groupId, group])
  )
  return {
    groups: [...groups.values()].sort((a, b) => (a.groupId < b.groupId ? -1 : 1)),
    damages: read.flatMap(each => each.damages)
  }
}
