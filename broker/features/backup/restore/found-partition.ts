// Finds what a store has of one partition: the segments and the tail that a snapshot names, or the segments of a listing.
import { NO_REMOTE_LOG, type RemoteLog, type RemoteSegment } from '../../../../protocol/cluster/remote-log.ts'
import type { LeaderEpoch, Offset, TimestampMs } from '../../../../protocol/types.ts'
import { type PartitionId, resourceOf } from '../../../../replication/metadata/store-state.ts'
import { noneIfCorrupt } from '../../../../storage/remote/documents.ts'
import { readExtents, readIndex, type SegmentIndex } from '../../../../storage/remote/segment-index.ts'
import type { ObjectStore } from '../../../../storage/store/store.ts'
import type { Bounds } from '../stored/cluster.ts'
import { folderOf, type Kind } from '../stored/folders.ts'
import { type SavedPartition, savedEntry } from '../stored/snapshots.ts'
import { byAge, type Chain, chainOf, NO_BOUNDS } from './chain.ts'
import { type ChosenSnapshot, hasExtent } from './chosen-snapshot.ts'
import { FolderScan, type Scanned, type ScanOptions } from './folder-scan.ts'
import type { Run } from './runs.ts'
import { type FoundTail, newestOf, packedPiece } from './tails.ts'

/** What seems lost may have been replaced by a running cluster, or damaged on its way. */
const ATTEMPTS = 3
const EMPTY_FOLDER: Scanned = { runs: [], sequence: 0, uploaderEpoch: 0, areListsReadable: false }

export interface FoundPartition extends Chain {
  /** The highest among all objects of the folder. */
  readonly sequence: number
  readonly uploaderEpoch: LeaderEpoch
  /** Null without segments. */
  readonly newest: Newest | null
  /** The records after `endOffset`. */
  readonly tail: FoundTail | null
  /** Reads the segments of the runs. Null if the partition was not looked for. */
  readonly scan: FolderScan | null
  /** The snapshot's entry, if its lists can be read and the chain has their segments from `startOffset` on. */
  readonly intactEntry: RemoteLog | null
}

interface Newest {
  readonly topic: string
  readonly compacts: boolean
  readonly lastEpoch: LeaderEpoch
  readonly uploadedMs: TimestampMs
  /** Compaction may have left no batch at the end. */
  readonly batchesEnd: Offset
}

export interface PartitionSearch extends Pick<ScanOptions, 'job' | 'limiter' | 'hasExpired'> {
  readonly store: ObjectStore
  readonly kind: Kind
  readonly id: PartitionId
  /** False if the store has no folder for it. */
  readonly isListed: boolean
  readonly snapshot: ChosenSnapshot | null
  /** Null for the snapshot alone. Otherwise uploads after it count, except those from `epochLimit` on, which are another cluster's. */
  readonly later: { readonly bounds: Bounds; readonly epochLimit: LeaderEpoch } | null
}

export const NOTHING: FoundPartition = {
  ...chainOf([], NO_BOUNDS),
  sequence: 0,
  uploaderEpoch: 0,
  newest: null,
  tail: null,
  scan: null,
  intactEntry: null
}

export async function findPartition(search: PartitionSearch): Promise<FoundPartition> {
  const { store, kind, id, isListed, snapshot, later, job, limiter, hasExpired } = search
  const folder = folderOf(kind, id)
  const inSnapshot = snapshot?.partitions.get(resourceOf(id))
  const saved = inSnapshot?.kind === kind ? inSnapshot : undefined
  const entry = saved ? savedEntry(saved, kind) : NO_REMOTE_LOG
  const ofSnapshot: Bounds = saved ? [entry.sequence, saved.startOffset, saved.tailOffset] : NO_BOUNDS
  const bounds = later !== null && later.bounds[0] > entry.sequence ? later.bounds : ofSnapshot
  const indexOf = (segment: RemoteSegment) => lastIndex(store, folder, segment, kind).catch(noneIfCorrupt)
  const isLater = (each: RemoteSegment): boolean =>
    later !== null && each.sequence > entry.sequence && each.uploaderEpoch < later.epochLimit
  // After `moldau store claim`, a folder may have uploads of a clone, or of a time that old disks lack. They are older
  // than the snapshot, which does not name them.
  const isDoubtful = async (each: RemoteSegment): Promise<boolean> => {
    if (snapshot === null || snapshot.name.generation === 1) return false
    if (each.sequence <= bounds[0] && each.endOffset === bounds[2]) return false
    return ((await indexOf(each))?.uploadedMs ?? Infinity) < snapshot.name.takenMs
  }
  for (let attempt = 1; ; attempt++) {
    const scan = new FolderScan({ store, folder, job, limiter, entry, bounds, hasExpired, isLater, isDoubtful })
    const scanned = isListed ? await scan.findRuns() : EMPTY_FOLDER
    const chain = await readableChain(scan, scanned.runs, bounds, indexOf)
    if (chain.lost.length > 0 && attempt < ATTEMPTS) continue
    const namedEnd = chain.runs.findLast(each => each.origin === 'named')?.last.endOffset ?? 0
    const isIntact = scanned.areListsReadable && namedEnd > (entry.lists.at(-1)?.endOffset ?? Infinity)
    const found = {
      ...chain,
      sequence: Math.max(scanned.sequence, bounds[0]),
      uploaderEpoch: Math.max(scanned.uploaderEpoch, saved?.leaderEpoch ?? 0),
      tail: null,
      scan,
      intactEntry: isIntact && chain.startOffset >= entry.startOffset ? entry : null
    }
    return snapshot && saved ? withTail(found, snapshot, saved) : found
  }
}

/** The newest first. A doubtful upload may have been under way during the snapshot, and a later segment may need it. */
function inOrderOfChoice(runs: readonly Run[]): Run[] {
  const ordered = runs.toSorted(byAge)
  const others = ordered.filter(each => each.origin !== 'doubtful')
  const reach = others[0]?.last.baseOffset ?? 0
  return [...others, ...ordered.filter(each => each.origin === 'doubtful' && each.last.endOffset <= reach)]
}

function withTail(found: FoundPartition, snapshot: ChosenSnapshot, saved: SavedPartition): FoundPartition {
  const from = found.endOffset
  const wanted = saved.tail.filter(each => each.endOffset > from)
  if (wanted.length === 0 || (found.newest?.lastEpoch ?? -1) > saved.leaderEpoch) return found
  if (from < saved.tailOffset)
    return { ...found, lost: [...found.lost.filter(([, upto]) => upto <= from), [from, saved.endOffset]] }
  const missing = wanted.findIndex(each => !hasExtent(snapshot, each))
  const pieces = missing < 0 ? wanted : wanted.slice(0, missing)
  return {
    ...found,
    lost: missing < 0 ? found.lost : [...found.lost, [pieces.at(-1)?.endOffset ?? from, saved.endOffset]],
    tail:
      pieces.length === 0
        ? null
        : { snapshot: snapshot.name, from, pieces: pieces.map(each => packedPiece(snapshot.name, each)) }
  }
}

/** A replica begins its log from the last segment, so a chain cannot end with a damaged one. */
async function readableChain(
  scan: FolderScan,
  runs: readonly Run[],
  bounds: Bounds,
  indexOf: (last: RemoteSegment) => Promise<SegmentIndex | null>
): Promise<Chain & Pick<FoundPartition, 'newest'>> {
  let usable = inOrderOfChoice(runs)
  const wanted = chainOf(usable, bounds)
  for (let chain = wanted; ; chain = chainOf(usable, bounds)) {
    const last = chain.runs.at(-1)
    const index = last && (await indexOf(last.last))
    if (index === null) {
      scan.excluded.add(last!.last.id)
      usable = last!.count === 1 ? usable.filter(each => each !== last) : inOrderOfChoice((await scan.findRuns()).runs)
      continue
    }
    const from = last ? chain.endOffset : wanted.startOffset
    const isCut = from < wanted.endOffset && !chain.lost.some(([, upto]) => upto >= wanted.endOffset)
    const lost = isCut
      ? [...chain.lost.filter(([, upto]) => upto <= from), [from, wanted.endOffset] as const]
      : chain.lost
    if (index === undefined) return { ...chain, lost, newest: null }
    return { ...chain, lost, newest: { ...newestOf(index), topic: index.topic, compacts: index.compacts ?? true } }
  }
}

/** Also checks the producer snapshot, which a tiered partition needs. */
async function lastIndex(
  store: ObjectStore,
  folder: string,
  segment: RemoteSegment,
  kind: Kind
): Promise<SegmentIndex> {
  const index = await readIndex(store, folder, segment)
  if (kind === 'tiered') await readExtents(store, folder, segment, [index.producers])
  return index
}
