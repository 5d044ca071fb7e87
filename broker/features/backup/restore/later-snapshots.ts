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
import { batchesOf } from '../../../../storage/store/calls.ts'
import type { ObjectStore } from '../../../../storage/store/store.ts'
import type { Job } from '../jobs.ts'
import { folderOf } from '../stored/folders.ts'
import type { SavedGroup } from '../stored/groups.ts'
import { readSnapshot, type SavedPartition, type SnapshotName, savedEntry } from '../stored/snapshots.ts'
import { type ChosenSnapshot, hasExtent, ownSnapshots, packsOf, readTwice } from './chosen-snapshot.ts'
import { type FoundPartition, NOTHING } from './found-partition.ts'
import { type FoundTopic, policiesOf } from './source.ts'
import { packedPiece, type TailPart, type TailPiece } from './tails.ts'

const AT_ONCE = 8

export type SavedOffsets = Pick<SavedPartition, 'partition' | 'kind' | 'startOffset' | 'endOffset' | 'openFrom'>

/** One topic in one snapshot. The entries, tails and groups of a day's snapshots would not fit into memory. */
export interface LaterSnapshot extends Pick<ChosenSnapshot, 'name' | 'packs'> {
  readonly compacts: boolean
  readonly partitions: readonly (SavedOffsets | undefined)[]
}

interface Search {
  readonly store: ObjectStore
  readonly image: MetadataImage
  readonly job: Job
}

/** Oldest first, without the snapshots that cannot be read or lack the topic. `offsets` gets the groups of each. */
export async function snapshotsAfter(
  { store, image, job }: Search,
  first: SnapshotName,
  topicId: Uuid,
  offsets: CertainOffsets
): Promise<LaterSnapshot[]> {
  const names = (await ownSnapshots(store, image)).filter(each => each.takenMs > first.takenMs)
  if (names.length === 0) return []
  const packs = await packsOf(store, names[0]!)
  const snapshots: LaterSnapshot[] = []
  for (const some of batchesOf(names, AT_ONCE)) {
    job.reached(`reading the snapshot of ${new Date(some[0]!.takenMs).toISOString()}`)
    for (const snapshot of await Promise.all(some.map(name => readSnapshot(store, name).catch(noneIfCorrupt)))) {
      const topic = snapshot?.cluster.topics.find(each => each.topicId === topicId)
      if (!snapshot || !topic) continue
      const partitions = Array.from({ length: topic.partitionCount }, (_, partition) =>
        offsetsOf(snapshot.partitions.get(resourceOf({ topicId, partition })))
      )
      const compacts = policiesOf(topic, snapshot.cluster).includes('compact')
      snapshots.push({ name: snapshot.name, packs, compacts, partitions })
      offsets.add(snapshot.groups, partitions)
    }
  }
  return snapshots
}

function offsetsOf(saved: SavedPartition | undefined): SavedOffsets | undefined {
  if (saved === undefined) return undefined
  const { partition, kind, startOffset, endOffset, openFrom } = saved
  return { partition, kind, startOffset, endOffset, openFrom }
}

type SavedOffset = SavedGroup['topics'][number]['offsets'][number]

/** A group takes its offset from a later snapshot only if the start of the log has not passed the offset before. For example,
 *  with the offsets 40, 70 and 130 in snapshots whose logs start at 0, 0 and 100, the group stays at 70. */
export class CertainOffsets {
  readonly #topic: FoundTopic
  readonly #groups = new Map<string, { isShare: boolean; offsets: Map<number, SavedOffset> }>()

  /** `groups` are of the snapshot that has `topic`. */
  constructor(topic: FoundTopic, groups: readonly SavedGroup[]) {
    this.#topic = topic
    this.add(groups, [])
  }

  /** Takes the next snapshot. */
  add(groups: readonly SavedGroup[], partitions: LaterSnapshot['partitions']): void {
    for (const { groupId, isShare, topics } of groups) {
      const ofTopic = topics.find(each => each.topicId === this.#topic.topicId)
      if (ofTopic === undefined) continue
      const offsets = this.#groups.get(groupId)?.offsets ?? new Map<number, SavedOffset>()
      this.#groups.set(groupId, { isShare, offsets })
      for (const saved of ofTopic.offsets) {
        const [partition] = saved
        const reached = Math.max(offsets.get(partition)?.[1] ?? 0, this.#topic.partitions[partition]?.startOffset ?? 0)
        if (reached >= (partitions[partition]?.startOffset ?? 0)) offsets.set(partition, saved)
      }
    }
  }

  groupsFor(topicId: Uuid): SavedGroup[] {
    return Array.from(this.#groups, ([groupId, { isShare, offsets }]) => {
      return { groupId, isShare, topics: [{ topicId, offsets: [...offsets.values()] }] }
    })
  }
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
): Promise<TailPart[]> {
  const pieces: TailPart[] = []
  const chunks = from < saved.tailOffset ? await chunksFrom(store, saved, from) : []
  if (chunks.length > 0) {
    // A day has thousands of chunks in each partition. They are listed again when that partition is written.
    const { topicId, partition, kind, entries } = saved
    pieces.push({
      endOffset: chunks.at(-1)!.endOffset,
      length: chunks.reduce((sum, each) => sum + each.length, 0),
      maxTimestamp: chunks.reduce((max, each) => Math.max(max, each.maxTimestamp), -1),
      split: chunksFrom.bind(null, store, { topicId, partition, kind, entries }, from)
    })
  }
  for (const piece of saved.tail.filter(each => each.endOffset > from)) {
    if (!hasExtent(snapshot, piece)) break
    pieces.push(packedPiece(snapshot.name, piece))
  }
  return pieces
}

async function chunksFrom(
  store: ObjectStore,
  saved: Pick<SavedPartition, 'topicId' | 'partition' | 'kind' | 'entries'>,
  from: Offset
): Promise<TailPiece[]> {
  const pieces: TailPiece[] = []
  const folder = folderOf(saved.kind!, saved)
  for await (const segments of segmentsOf(store, folder, savedEntry(saved, saved.kind!), from)) {
    for (const segment of segments) {
      for (const chunk of (await readIndex(store, folder, segment)).chunks.filter(each => each.endOffset > from))
        pieces.push({ ...chunk, read: async source => (await readExtents(source, folder, segment, [chunk]))[0]! })
    }
  }
  return pieces
}
