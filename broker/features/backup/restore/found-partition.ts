// Finds what a store has of one partition: the segments and the tail that a snapshot names, or the segments of a listing.
import {
  NO_REMOTE_LOG,
  type RemoteList,
  type RemoteLog,
  type RemoteSegment
} from '../../../../protocol/cluster/remote-log.ts'
import { isFailure } from '../../../../protocol/failure.ts'
import type { LeaderEpoch, Offset, TimestampMs } from '../../../../protocol/types.ts'
import { type PartitionId, resourceOf } from '../../../../replication/metadata/store-state.ts'
import { readExtents, readIndex, type SegmentIndex } from '../../../../storage/remote/segment-index.ts'
import { readList } from '../../../../storage/remote/segment-lists.ts'
import type { ObjectStore } from '../../../../storage/store/store.ts'
import type { Bounds } from '../stored/cluster.ts'
import { folderOf, type Kind } from '../stored/folders.ts'
import { objectsIn } from '../stored/objects.ts'
import { type SavedPartition, savedEntry } from '../stored/snapshots.ts'
import { type Chain, chainOf, NO_BOUNDS, wholeSegments } from './chain.ts'
import { type ChosenSnapshot, hasExtent } from './chosen-snapshot.ts'
import { type FoundTail, newestOf, packedPiece } from './tails.ts'

/** What seems lost may have been replaced by a running cluster, or damaged on its way. */
const ATTEMPTS = 3

export interface FoundPartition extends Chain {
  /** The highest among all objects of the folder. */
  readonly sequence: number
  readonly uploaderEpoch: LeaderEpoch
  /** Null without segments. */
  readonly newest: Newest | null
  /** The records after `endOffset`. */
  readonly tail: FoundTail | null
}

interface Newest {
  readonly topic: string
  readonly compacts: boolean
  readonly lastEpoch: LeaderEpoch
  readonly uploadedMs: TimestampMs
  /** Compaction may have left no batch at the end. */
  readonly batchesEnd: Offset
}

export interface PartitionSearch {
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
  tail: null
}

export async function findPartition({
  store,
  kind,
  id,
  isListed,
  snapshot,
  later
}: PartitionSearch): Promise<FoundPartition> {
  const folder = folderOf(kind, id)
  const inSnapshot = snapshot?.partitions.get(resourceOf(id))
  const saved = inSnapshot?.kind === kind ? inSnapshot : undefined
  const entry = saved ? savedEntry(saved, kind) : NO_REMOTE_LOG
  const ofSnapshot: Bounds = saved ? [entry.sequence, saved.startOffset, saved.tailOffset] : NO_BOUNDS
  const bounds = later !== null && later.bounds[0] > entry.sequence ? later.bounds : ofSnapshot
  const isNamed = await namedBy(store, folder, entry)
  const isLater = (each: RemoteSegment): boolean =>
    later !== null && each.sequence > entry.sequence && each.uploaderEpoch < later.epochLimit
  for (let attempt = 1; ; attempt++) {
    const objects = isListed ? await objectsIn(store, folder) : []
    const whole = wholeSegments(objects).filter(each => isNamed(each) || isLater(each))
    const indexOf = (last: RemoteSegment) => lastIndex(store, folder, last, kind)
    const isKnown = (each: RemoteSegment): boolean =>
      isNamed(each) || (each.sequence <= bounds[0] && each.endOffset === bounds[2])
    const ordered = snapshot ? await withAbandonedLast(whole, snapshot, isKnown, indexOf) : whole
    const chain = await readableChain(ordered, usable => chainOf(usable, bounds), indexOf)
    if (chain.lost.length > 0 && attempt < ATTEMPTS) continue
    const sequence = objects.reduce((max, each) => Math.max(max, each.sequence), bounds[0])
    const uploaderEpoch = Math.max(whole[0]?.uploaderEpoch ?? 0, saved?.leaderEpoch ?? 0)
    const found = { ...chain, sequence, uploaderEpoch, tail: null }
    return snapshot && saved ? withTail(found, snapshot, saved) : found
  }
}

/** After `moldau store claim`, a folder may have uploads of a clone, or of a time that old disks lack. They are older than
 *  the snapshot, which does not name them. So is an upload that was under way, and a later segment may need that one. */
async function withAbandonedLast(
  whole: readonly RemoteSegment[],
  { name }: ChosenSnapshot,
  isKnown: (segment: RemoteSegment) => boolean,
  indexOf: (segment: RemoteSegment) => Promise<SegmentIndex | null>
): Promise<readonly RemoteSegment[]> {
  if (name.generation === 1) return whole
  const doubtful = new Set<RemoteSegment>()
  for (const each of whole) {
    if (!isKnown(each) && ((await indexOf(each))?.uploadedMs ?? Infinity) < name.takenMs) doubtful.add(each)
  }
  const others = whole.filter(each => !doubtful.has(each))
  const reach = others[0]?.baseOffset ?? 0
  return [...others, ...[...doubtful].filter(each => each.endOffset <= reach)]
}

/** In the place of a list that cannot be read, every older segment in its range counts. */
async function namedBy(
  store: ObjectStore,
  folder: string,
  entry: RemoteLog
): Promise<(segment: RemoteSegment) => boolean> {
  const ids = new Set(entry.segments.map(each => each.id))
  const unread: RemoteList[] = []
  for (const list of entry.lists) {
    try {
      for (const { id } of await readList(store, folder, list)) ids.add(id)
    } catch (error) {
      if (!isFailure(error, 'ERR_REMOTE_CORRUPT')) throw error
      unread.push(list)
    }
  }
  return ({ id, sequence, baseOffset, endOffset }) =>
    ids.has(id) ||
    unread.some(list => sequence <= list.sequence && list.baseOffset <= baseOffset && endOffset <= list.endOffset)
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
  whole: readonly RemoteSegment[],
  chainIn: (usable: readonly RemoteSegment[]) => Chain,
  indexOf: (last: RemoteSegment) => Promise<SegmentIndex | null>
): Promise<Chain & Pick<FoundPartition, 'newest'>> {
  const wanted = chainIn(whole)
  for (let usable = whole, chain = wanted; ; chain = chainIn(usable)) {
    const last = chain.segments.at(-1)
    const index = last && (await indexOf(last))
    if (index === null) {
      usable = usable.filter(each => each !== last)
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

/** Null if it is damaged, or the producer snapshot that a tiered partition needs is. */
async function lastIndex(
  store: ObjectStore,
  folder: string,
  segment: RemoteSegment,
  kind: Kind
): Promise<SegmentIndex | null> {
  try {
    const index = await readIndex(store, folder, segment)
    if (kind === 'tiered') await readExtents(store, folder, segment, [index.producers])
    return index
  } catch (error) {
    if (!isFailure(error, 'ERR_REMOTE_CORRUPT')) throw error
    return null
  }
}
