// Continues a topic of one snapshot with the snapshots after it. They have records that the topic has lost since, and show up to
// where each group has read without being overtaken by the start of the log.
import type { PartitionRange } from '../../../../protocol/calls/replacement.ts'
import type { Offset, Uuid } from '../../../../protocol/types.ts'
import type { MetadataImage } from '../../../../replication/metadata/image.ts'
import { resourceOf } from '../../../../replication/metadata/store-state.ts'
import { severalAtOnce } from '../../../../storage/files/limiter.ts'
import { noneIfCorrupt } from '../../../../storage/remote/documents.ts'
import { readExtents, readIndex } from '../../../../storage/remote/segment-index.ts'
import { segmentsOf } from '../../../../storage/remote/segment-lists.ts'
import type { ObjectStore } from '../../../../storage/store/store.ts'
import type { Job } from '../jobs.ts'
import { folderOf } from '../stored/folders.ts'
import type { SavedGroup } from '../stored/groups.ts'
import { readSnapshot, type SavedPartition, type SnapshotName, savedEntry } from '../stored/snapshots.ts'
import { type ChosenSnapshot, hasExtent, ownSnapshots, packsOf, readTwice } from './chosen-snapshot.ts'
import { type FoundPartition, NOTHING } from './found-partition.ts'
import { type FoundTopic, policiesOf } from './source.ts'
import { packedPiece, type TailPiece } from './tails.ts'

const AT_ONCE = 8

export type SavedOffsets = Pick<SavedPartition, 'partition' | 'kind' | 'startOffset' | 'endOffset' | 'openFrom'>

/** One topic in one snapshot. The entries and tails of a day's snapshots would not fit into memory. */
export interface LaterSnapshot extends Pick<ChosenSnapshot, 'name' | 'packs'> {
  readonly compacts: boolean
  readonly partitions: readonly (SavedOffsets | undefined)[]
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
    const partitions = Array.from({ length: topic.partitionCount }, (_, partition) => {
      const saved = snapshot.partitions.get(resourceOf({ topicId, partition }))
      if (saved === undefined) return undefined
      const { kind, startOffset, endOffset, openFrom } = saved
      return { partition, kind, startOffset, endOffset, openFrom }
    })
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
  { store, job }: Omit<Search, 'image'>,
  topic: FoundTopic,
  snapshots: readonly LaterSnapshot[]
): Promise<{ found: FoundTopic; gaps: PartitionRange[] }> {
  const { topicId } = topic
  const partitionCount = snapshots.at(-1)?.partitions.length ?? topic.partitionCount
  const partitions = Array.from({ length: partitionCount }, (_, partition) => topic.partitions[partition] ?? NOTHING)
  const gaps: PartitionRange[] = []
  const wasCompacted = snapshots.some(each => each.compacts)
  for (const [at, snapshot] of snapshots.entries()) {
    const needed = [...partitions.keys()].filter(partition => {
      const saved = snapshot.partitions[partition]
      if (!saved?.kind) return false
      // A later snapshot has the same records in fewer pieces.
      const next = wasCompacted ? undefined : nextWithRecords(snapshots, at, partition)
      return next === undefined || next.startOffset > Math.max(endOf(partitions[partition]!), saved.startOffset)
    })
    if (needed.length === 0) continue
    job.reached(`reading the snapshot of ${new Date(snapshot.name.takenMs).toISOString()}`)
    const whole = await readTwice(store, snapshot.name)
    await severalAtOnce(AT_ONCE, needed, async partition => {
      const saved = whole.partitions.get(resourceOf({ topicId, partition }))!
      partitions[partition] = await continuePartition(store, partitions[partition]!, snapshot, saved, gaps)
    })
  }
  return { found: { ...topic, partitionCount, partitions }, gaps: gaps.sort((a, b) => a.partition - b.partition) }
}

function nextWithRecords(snapshots: readonly LaterSnapshot[], at: number, partition: number): SavedOffsets | undefined {
  for (let next = at + 1; next < snapshots.length; next++) {
    const saved = snapshots[next]!.partitions[partition]
    if (saved?.kind) return saved
  }
  return undefined
}

function endOf({ tail, endOffset }: FoundPartition): Offset {
  return tail?.pieces.at(-1)?.endOffset ?? endOffset
}

/** A lost object makes a gap only below the start of a later snapshot, where the topic itself has no records either. */
async function continuePartition(
  store: ObjectStore,
  found: FoundPartition,
  snapshot: LaterSnapshot,
  saved: SavedPartition,
  gaps: PartitionRange[]
): Promise<FoundPartition> {
  const end = endOf(found)
  const pieces = await piecesFrom(store, snapshot, saved, Math.max(end, saved.startOffset)).catch(noneIfCorrupt)
  if (!pieces?.length) return found
  if (saved.startOffset > end) {
    gaps.push({ partition: saved.partition, from: end, to: saved.startOffset })
    pieces[0] = { ...pieces[0]!, followsGap: true }
  }
  const all = [...(found.tail?.pieces ?? []), ...pieces]
  return { ...found, tail: { snapshot: snapshot.name, from: found.endOffset, pieces: all } }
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
    ? segmentsOf(store, folder, savedEntry(saved, saved.kind!), from)
    : []) {
    for (const segment of segments) {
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
