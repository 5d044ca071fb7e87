// The snapshots in `cuts/GENERATION-WRITER/`. A snapshot is a state of the whole cluster in which each transaction is whole or absent.
// Its document is written last. It names sections in packs, which have the metadata, the partitions and the groups.
import { gunzipSync, gzipSync } from 'node:zlib'
import { NO_REMOTE_LOG, parseRemoteLog } from '../../../../protocol/cluster/remote-log.ts'
import type { LeaderEpoch, Offset, TimestampMs, Uuid } from '../../../../protocol/types.ts'
import { type PartitionId, resourceOf } from '../../../../replication/metadata/store-state.ts'
import { severalAtOnce } from '../../../../storage/files/limiter.ts'
import { readDocument } from '../../../../storage/remote/documents.ts'
import { SNAPSHOTS_FOLDER } from '../../../../storage/remote/keys.ts'
import { namesIn } from '../../../../storage/remote/listings.ts'
import { type PackExtent, readPacked } from '../../../../storage/remote/packs.ts'
import type { ObjectStore } from '../../../../storage/store/store.ts'
import type { SavedCluster } from './cluster.ts'
import type { Copy, Kind } from './folders.ts'
import type { SavedGroup } from './groups.ts'

/** Keys, documents and JSON fields have this word for a snapshot. They are released formats. */
export const SNAPSHOT = 'cut'
/** Has an object for each purged topic that a snapshot may still name. */
export const PURGED_FOLDER = 'purged/'
/** The name of the entry that says that snapshots have had a tail of this partition. */
export const HAS_TAIL = 'tail'
const SECTIONS_AT_ONCE = 8

/** Whose snapshots they are. A restore and `moldau store claim` each begin a new series. */
export interface Series {
  readonly generation: number
  readonly writer: string
}

export interface SnapshotName extends Series {
  /** Grows within the series. */
  readonly number: number
  /** The snapshot has everything that was acknowledged before this time. */
  readonly takenMs: TimestampMs
}

export interface SnapshotDocument {
  readonly cluster: PackExtent
  readonly partitions: readonly PackExtent[]
  readonly groups: readonly PackExtent[]
}

/** Whole batches. */
export interface Piece extends PackExtent {
  readonly endOffset: Offset
  readonly maxTimestamp: TimestampMs
}

export interface SavedPartition extends PartitionId {
  readonly leaderEpoch: LeaderEpoch
  /** The entries as the metadata had them. Their objects stay as long as the snapshot does. */
  readonly entries: Readonly<Record<Kind, string | null>>
  /** The entry of this kind has the records from `startOffset` to `tailOffset`. */
  readonly kind: Kind | null
  readonly startOffset: Offset
  readonly tailOffset: Offset
  readonly endOffset: Offset
  /** Where the first open transaction begins. Releases up to 0.5.0 do not store it. */
  readonly openFrom?: Offset | undefined
  /** The records from `tailOffset` on, with those of open transactions. The first piece may begin earlier. */
  readonly tail: readonly Piece[]
}

export interface BackupSnapshot {
  readonly name: SnapshotName
  readonly document: SnapshotDocument
  readonly cluster: SavedCluster
  /** By `resourceOf`. A partition that is missing had no records. */
  readonly partitions: ReadonlyMap<string, SavedPartition>
  readonly groups: readonly SavedGroup[]
}

export function seriesFolder({ generation, writer }: Series): string {
  return `${SNAPSHOTS_FOLDER}${generation}-${writer}/`
}

export function packsFolder(series: Series): string {
  return `${seriesFolder(series)}packs/`
}

export function snapshotKey(name: SnapshotName): string {
  return `${seriesFolder(name)}${name.number}-${name.takenMs}.cut`
}

export function packName(snapshot: number, id: string): string {
  return `${snapshot}-${id}.pack`
}

/** The number of the snapshot for which a pack was written; null for a name that moldau does not write. */
export function snapshotOfPack(name: string): number | null {
  return /^\d+-[0-9a-f]{16}\.pack$/.test(name) ? Number.parseInt(name, 10) : null
}

export function savedEntry({ entries }: Pick<SavedPartition, 'entries'>, kind: Kind): Copy {
  const text = entries[kind]
  return text === null ? NO_REMOTE_LOG : parseRemoteLog(text)
}

/** Oldest first. */
export async function listSeries(store: ObjectStore): Promise<Series[]> {
  const found = (await namesIn(store, SNAPSHOTS_FOLDER)).folders.sort().flatMap(name => {
    const [, generation, writer] = /^(\d+)-([\w-]+)$/.exec(name) ?? []
    return writer === undefined ? [] : { generation: Number(generation), writer }
  })
  return found.sort((a, b) => a.generation - b.generation)
}

/** Oldest first. */
export async function listSnapshots(store: ObjectStore, { generation, writer }: Series): Promise<SnapshotName[]> {
  const found = (await namesIn(store, seriesFolder({ generation, writer }))).objects.flatMap(name => {
    const [, number, takenMs] = /^(\d+)-(\d+)\.cut$/.exec(name) ?? []
    return number === undefined ? [] : { generation, writer, number: Number(number), takenMs: Number(takenMs) }
  })
  return found.sort((a, b) => a.number - b.number)
}

export async function purgedTopicIds(store: ObjectStore): Promise<Set<Uuid>> {
  return new Set((await namesIn(store, PURGED_FOLDER)).objects)
}

export function encodeSection(json: string): Buffer {
  return gzipSync(json, { level: 1 })
}

export async function readSection<T>(store: ObjectStore, series: Series, extent: PackExtent): Promise<T> {
  return JSON.parse(gunzipSync(await readPacked(store, packsFolder(series), extent)).toString())
}

export function readSnapshotDocument(store: ObjectStore, name: SnapshotName): Promise<SnapshotDocument> {
  return readDocument<SnapshotDocument>(store, snapshotKey(name), SNAPSHOT)
}

/** Throws ERR_REMOTE_CORRUPT if a part is missing or damaged. The tails are not read. */
export async function readSnapshot(store: ObjectStore, name: SnapshotName): Promise<BackupSnapshot> {
  const document = await readSnapshotDocument(store, name)
  const readAll = async <T>(extents: readonly PackExtent[]): Promise<T[]> =>
    (await severalAtOnce(SECTIONS_AT_ONCE, extents, each => readSection<T[]>(store, name, each))).flat()
  const partitions = await readAll<SavedPartition>(document.partitions)
  return {
    name,
    document,
    cluster: await readSection<SavedCluster>(store, name, document.cluster),
    partitions: new Map(partitions.map(each => [resourceOf(each), each])),
    groups: await readAll<SavedGroup>(document.groups)
  }
}

export function* extentsOfSnapshot({ document, partitions }: BackupSnapshot): Generator<PackExtent> {
  yield* [document.cluster, ...document.partitions, ...document.groups]
  for (const { tail } of partitions.values()) yield* tail
}
