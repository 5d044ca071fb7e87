// Continues a topic of one snapshot with the snapshots after it. They have records that the topic has lost since, and show up to
// where each group has read without being overtaken by the start of the log.
import type { PartitionRange } from '../../../../protocol/calls/replacement.ts'
import { isFailure } from '../../../../protocol/failure.ts'
import type { Offset, Uuid } from '../../../../protocol/types.ts'
import type { MetadataImage } from '../../../../replication/metadata/image.ts'
import { resourceOf } from '../../../../replication/metadata/store-state.ts'
import { severalAtOnce } from '../../../../storage/files/limiter.ts'
import { readExtents, readIndex } from '../../../../storage/remote/segment-index.ts'
import { segmentsOf } from '../../../../storage/remote/segment-lists.ts'
import type { ObjectStore } from '../../../../storage/store/store.ts'
import type { Job } from '../jobs.ts'
import { folderOf } from '../stored/folders.ts'
import type { SavedGroup } from '../stored/groups.ts'
import { readSnapshot, type SavedPartition, type SnapshotName, savedEntry } from '../stored/snapshots.ts'
import { type ChosenSnapshot, hasExtent, ownSnapshots, packsOf } from './chosen-snapshot.ts'
import { type FoundPartition, NOTHING } from './found-partition.ts'
import { type FoundTopic, policiesOf } from './source.ts'
import { packedPiece, type TailPiece } from './tails.ts'

const AT_ONCE = 8

/** One topic in one snapshot. */
export interface LaterSnapshot extends Pick<ChosenSnapshot, 'name' | 'packs'> {
  readonly compacts: boolean
  readonly partitions: readonly (SavedPartition | undefined)[]
  readonly groups: readonly SavedGroup[]
}

interface Search {
  readonly store: ObjectStore
  readonly image: MetadataImage
  readonly job: Job
}

/** Oldest first, without the snapshots that cannot be read or lack the topic. */
export async function snapshotsAfter(
  { store, image, job }: Search,
  first: SnapshotName,
  topicId: Uuid
): Promise<LaterSnapshot[]> {
  const names = (await ownSnapshots(store, image)).filter(each => each.takenMs > first.takenMs)
  if (names.length === 0) return []
  const packs = await packsOf(store, names[0]!)
  const snapshots = await severalAtOnce(AT_ONCE, names, async (name): Promise<LaterSnapshot[]> => {
    job.reached(`reading the snapshot of ${new Date(name.takenMs).toISOString()}`)
    const snapshot = await readSnapshot(store, name).catch(noneIfCorrupt)
    const topic = snapshot?.cluster.topics.find(each => each.topicId === topicId)
    if (!snapshot || !topic) return []
    const partitions = Array.from({ length: topic.partitionCount }, (_, partition) =>
      snapshot.partitions.get(resourceOf({ topicId, partition }))
    )
    const compacts = policiesOf(topic, snapshot.cluster).includes('compact')
    return [{ name, packs, compacts, partitions, groups: groupsOfTopic(snapshot.groups, topicId) }]
  })
  return snapshots.flat()
}

export function groupsOfTopic(groups: readonly SavedGroup[], topicId: Uuid): SavedGroup[] {
  return groups
    .map(group => ({ ...group, topics: group.topics.filter(each => each.topicId === topicId) }))
    .filter(group => group.topics.length > 0)
}

/** A group takes its offset from a later snapshot only if the start of the log has not passed the offset before. For example,
 *  with the offsets 40, 70 and 130 in snapshots whose logs start at 0, 0 and 100, the group stays at 70. */
export function lastCertainOffsets(
  { topicId, partitions }: FoundTopic,
  first: readonly SavedGroup[],
  snapshots: readonly Pick<LaterSnapshot, 'groups' | 'partitions'>[]
): SavedGroup[] {
  type Saved = SavedGroup['topics'][number]['offsets'][number]
  const certain = new Map<string, { isShare: boolean; offsets: Map<number, Saved> }>()
  for (const snapshot of [{ groups: first, partitions: [] }, ...snapshots]) {
    for (const { groupId, isShare, topics } of snapshot.groups) {
      const offsets = certain.get(groupId)?.offsets ?? new Map<number, Saved>()
      certain.set(groupId, { isShare, offsets })
      for (const saved of topics[0]!.offsets) {
        const [partition] = saved
        const reached = Math.max(offsets.get(partition)?.[1] ?? 0, partitions[partition]?.startOffset ?? 0)
        if (reached >= (snapshot.partitions[partition]?.startOffset ?? 0)) offsets.set(partition, saved)
      }
    }
  }
  return Array.from(certain, ([groupId, { isShare, offsets }]) => {
    return { groupId, isShare, topics: [{ topicId, offsets: [...offsets.values()] }] }
  })
}

/** The later records keep their offsets. `gaps` were written and deleted between two snapshots. */
export async function withLaterRecords(
  store: ObjectStore,
  topic: FoundTopic,
  snapshots: readonly LaterSnapshot[]
): Promise<{ found: FoundTopic; gaps: PartitionRange[] }> {
  const partitionCount = snapshots.at(-1)?.partitions.length ?? topic.partitionCount
  const indexes = Array.from({ length: partitionCount }, (_, partition) => partition)
  const all = await severalAtOnce(AT_ONCE, indexes, partition =>
    continuePartition(store, partition, topic.partitions[partition] ?? NOTHING, snapshots)
  )
  const found = { ...topic, partitionCount, partitions: all.map(each => each.found) }
  return { found, gaps: all.flatMap(each => each.gaps) }
}

/** A lost object makes a gap only below the start of a later snapshot, where the topic itself has no records either. */
async function continuePartition(
  store: ObjectStore,
  partition: number,
  found: FoundPartition,
  snapshots: readonly LaterSnapshot[]
): Promise<{ found: FoundPartition; gaps: PartitionRange[] }> {
  const gaps: PartitionRange[] = []
  let { tail } = found
  const covering = snapshots.filter(each => each.partitions[partition]?.kind)
  const wasCompacted = snapshots.some(each => each.compacts)
  for (const [at, snapshot] of covering.entries()) {
    const saved = snapshot.partitions[partition]!
    const end = tail?.pieces.at(-1)?.endOffset ?? found.endOffset
    const next = covering[at + 1]
    // A later snapshot has the same records in fewer pieces.
    if (next && !wasCompacted && next.partitions[partition]!.startOffset <= Math.max(end, saved.startOffset)) continue
    const pieces = await piecesFrom(store, snapshot, saved, Math.max(end, saved.startOffset)).catch(noneIfCorrupt)
    if (!pieces?.length) continue
    if (saved.startOffset > end) {
      gaps.push({ partition, from: end, to: saved.startOffset })
      pieces[0] = { ...pieces[0]!, followsGap: true }
    }
    tail = { snapshot: snapshot.name, from: found.endOffset, pieces: [...(tail?.pieces ?? []), ...pieces] }
  }
  return { found: { ...found, tail }, gaps }
}

async function piecesFrom(
  store: ObjectStore,
  snapshot: LaterSnapshot,
  saved: SavedPartition,
  from: Offset
): Promise<TailPiece[]> {
  const pieces: TailPiece[] = []
  const folder = folderOf(saved.kind!, saved)
  for await (const segments of from < saved.tailOffset
    ? segmentsOf(store, folder, savedEntry(saved, saved.kind!))
    : []) {
    for (const segment of segments.filter(each => each.endOffset > from)) {
      for (const chunk of (await readIndex(store, folder, segment)).chunks)
        pieces.push({ ...chunk, read: async source => (await readExtents(source, folder, segment, [chunk]))[0]! })
    }
  }
  for (const piece of saved.tail.filter(each => each.endOffset > from)) {
    if (!hasExtent(snapshot, piece)) break
    pieces.push(packedPiece(snapshot.name, piece))
  }
  return pieces.filter(each => each.endOffset > from)
}

function noneIfCorrupt(error: unknown): null {
  if (isFailure(error, 'ERR_REMOTE_CORRUPT')) return null
  throw error
}
