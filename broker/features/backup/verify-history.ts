// Checks that the objects that the retained snapshots need still exist. No records are read. A snapshot continues the one
// before it, so a folder is listed for the oldest snapshot, and each later one costs only what it adds.

import type { Problem } from '../../../protocol/calls/store.ts'
import type { RemoteLog, RemoteSegment } from '../../../protocol/cluster/remote-log.ts'
import { isFailure, type MoldauError } from '../../../protocol/failure.ts'
import type { Offset, Uuid } from '../../../protocol/types.ts'
import { type Limiter, severalAtOnce } from '../../../storage/files/limiter.ts'
import { MissingObject, noneIfCorrupt } from '../../../storage/remote/documents.ts'
import { keysOf } from '../../../storage/remote/garbage.ts'
import { compareWithListing, hasObject } from '../../../storage/remote/listings.ts'
import { isNamedBy, type ListPart, segmentsOf } from '../../../storage/remote/segment-lists.ts'
import { batchesOf } from '../../../storage/store/calls.ts'
import type { ObjectStore } from '../../../storage/store/store.ts'
import type { Job } from './jobs.ts'
import { type ChosenSnapshot, packsOf, snapshotsUpTo } from './restore/chosen-snapshot.ts'
import { folderOf } from './stored/folders.ts'
import {
  type BackupSnapshot,
  packsFolder,
  purgedTopicIds,
  readSnapshot,
  type SavedPartition,
  type SnapshotName,
  savedEntry,
  seriesFolder,
  snapshotKey
} from './stored/snapshots.ts'

const SNAPSHOTS_AT_ONCE = 4
const PARTITIONS_AT_ONCE = 16

export type Fault = Omit<Problem, 'partition'>

/** The list or segment with the highest offsets among those that have a fault. It is the last of them to expire. */
interface FaultyPart {
  readonly part: ListPart
  readonly fault: Fault
}

/** The entry of a folder in the last snapshot that needs its segments. */
interface CheckedEntry {
  readonly sequence: number
  readonly listIds: readonly string[]
  readonly faulty: FaultyPart | null
}

/** The snapshots from which one partition, or without `topicId` anything, cannot be restored, with the first cause. */
interface Damage extends Problem {
  readonly topicId: Uuid | null
  readonly snapshots: SnapshotName[]
}

export class HistoryCheck {
  readonly #store: ObjectStore
  readonly #job: Job
  readonly #listings: Limiter
  /** The other fields are of this series of snapshots. */
  #series = ''
  #packs: ChosenSnapshot['packs'] = new Map()
  readonly #entries = new Map<string, CheckedEntry>()
  readonly #damages = new Map<string, Damage>()

  constructor(store: ObjectStore, job: Job, listings: Limiter) {
    this.#listings = listings
    this.#store = store
    this.#job = job
  }

  /** `names` are oldest first. */
  async problemsOf(names: readonly SnapshotName[]): Promise<Problem[]> {
    let count = 0
    for (const some of batchesOf(names, SNAPSHOTS_AT_ONCE)) {
      const snapshots = await Promise.all(some.map(name => orFault(() => readSnapshot(this.#store, name))))
      for (const [index, snapshot] of snapshots.entries()) {
        this.#job.reached(`checking snapshot ${++count} of ${names.length}`)
        if ('message' in snapshot) this.#note(some[index]!, { ...snapshot, topicId: null, partition: null })
        else await this.#checkSnapshot(snapshot)
      }
    }
    if (this.#damages.size === 0) return []
    // Snapshots may have expired meanwhile, and topics may have been purged.
    const retained = new Set((await snapshotsUpTo(this.#store, undefined, () => true)).map(snapshotKey))
    const purged = await purgedTopicIds(this.#store)
    return [...this.#damages.values()].flatMap(({ topicId, snapshots, kind, partition, message }) => {
      const affected = snapshots.filter(each => retained.has(snapshotKey(each)))
      if (affected.length === 0 || (topicId !== null && purged.has(topicId))) return []
      return { kind, partition, message: `${message}, so ${snapshotsText(affected)} cannot be restored completely` }
    })
  }

  async #checkSnapshot(snapshot: BackupSnapshot): Promise<void> {
    const { name } = snapshot
    if (this.#series !== seriesFolder(name)) {
      this.#series = seriesFolder(name)
      this.#packs = await packsOf(this.#store, name)
      this.#entries.clear()
    }
    const topics = new Map(snapshot.cluster.topics.map(each => [each.topicId, each.name]))
    await severalAtOnce(PARTITIONS_AT_ONCE, [...snapshot.partitions.values()], async saved => {
      const { topicId, partition } = saved
      const topic = topics.get(topicId)
      if (topic === undefined) return
      const fault = this.#faultOfTail(name, saved) ?? (await this.#faultOfEntry(saved))
      if (fault !== null) this.#note(name, { ...fault, topicId, partition: `${topic}-${partition}` })
    })
  }

  #note(name: SnapshotName, found: Omit<Damage, 'snapshots'>): void {
    const key = `${found.topicId} ${found.partition}`
    const damage = this.#damages.get(key) ?? { ...found, snapshots: [] }
    damage.snapshots.push(name)
    this.#damages.set(key, damage)
  }

  #faultOfTail(name: SnapshotName, { tail }: SavedPartition): Fault | null {
    const piece = tail.find(({ pack, position, length }) => (this.#packs.get(pack) ?? 0) < position + length)
    if (piece === undefined) return null
    const key = packsFolder(name) + piece.pack
    if (!this.#packs.has(piece.pack)) return faultOf(new MissingObject(this.#store, key))
    return { kind: 'size', message: `${key} in ${this.#store.url} is too short` }
  }

  async #faultOfEntry(saved: SavedPartition): Promise<Fault | null> {
    const { kind, startOffset, tailOffset } = saved
    if (kind === null || startOffset >= tailOffset) return null
    const folder = folderOf(kind, saved)
    const entry = savedEntry(saved, kind)
    const last = this.#entries.get(folder)
    const checkAll = () => this.#listings.run(() => this.#faultInListing(folder, entry, startOffset))
    let faulty = last?.faulty ?? null
    if (faulty !== null) {
      const isNeeded = faulty.part.endOffset > startOffset && (await isNamedBy(this.#store, folder, entry, faulty.part))
      if (!isNeeded) faulty = await checkAll()
    } else if (last === undefined || !(await this.#hasAdditions(folder, entry, last).catch(noneIfCorrupt))) {
      faulty = await checkAll()
    }
    this.#entries.set(folder, { sequence: entry.sequence, listIds: entry.lists.map(each => each.id), faulty })
    return faulty?.fault ?? null
  }

  /** Whether the store has all that was written for the entry since the last one. */
  async #hasAdditions(folder: string, entry: RemoteLog, last: CheckedEntry): Promise<boolean> {
    const lists = entry.lists.filter(each => !last.listIds.includes(each.id))
    for await (const segments of segmentsOf(this.#store, folder, { lists, segments: entry.segments })) {
      const added = segments.filter(each => each.sequence > last.sequence)
      for (const key of keysOf(folder, added)) if (!(await hasObject(this.#store, key))) return false
    }
    return true
  }

  #faultInListing(folder: string, entry: RemoteLog, startOffset: Offset): Promise<FaultyPart | null> {
    return compareWithListing({ store: this.#store, folder }, entry, 0, async comparisons => {
      let faulty: FaultyPart | null = null
      const note = (part: ListPart, error: MoldauError): void => {
        if (part.endOffset > Math.max(startOffset, faulty?.part.endOffset ?? 0))
          faulty = { part, fault: faultOf(error) }
      }
      for await (const { segments, objects, unreadable } of comparisons) {
        this.#job.check()
        const keys = new Set(objects.map(each => each.key))
        const missingOf = (segment: RemoteSegment) => keysOf(folder, [segment]).find(key => !keys.has(key))
        const incomplete = segments.findLast(missingOf)
        if (incomplete !== undefined) note(incomplete, new MissingObject(this.#store, missingOf(incomplete)!))
        for (const { list, error } of unreadable) note(list, error)
      }
      return faulty
    })
  }
}

export function faultOf(error: MoldauError): Fault {
  return { kind: error instanceof MissingObject ? 'missing' : 'damaged', message: error.message }
}

/** Reads a second time before it blames the object, because bytes may also be damaged on their way. */
async function orFault<T>(read: () => Promise<T>): Promise<T | Fault> {
  try {
    return await read().catch(read)
  } catch (error) {
    if (!isFailure(error, 'ERR_REMOTE_CORRUPT')) throw error
    return faultOf(error)
  }
}

function snapshotsText(snapshots: readonly SnapshotName[]): string {
  const times = snapshots.map(each => new Date(each.takenMs).toISOString()).sort()
  return times.length === 1
    ? `the snapshot of ${times[0]}`
    : `${times.length} snapshots from ${times[0]} to ${times.at(-1)}`
}
