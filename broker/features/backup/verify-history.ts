// Checks that the objects that the retained snapshots need still exist. Snapshots share most of them, so each folder is listed once,
// and no records are read.

import type { Problem } from '../../../protocol/calls/store.ts'
import { isList, rangesOf } from '../../../protocol/cluster/remote-log.ts'
import { isFailure } from '../../../protocol/failure.ts'
import type { Uuid } from '../../../protocol/types.ts'
import { severalAtOnce } from '../../../storage/files/limiter.ts'
import { MissingObject } from '../../../storage/remote/documents.ts'
import { dataKeys, indexKey } from '../../../storage/remote/keys.ts'
import { readList } from '../../../storage/remote/segment-lists.ts'
import type { ObjectStore } from '../../../storage/store/store.ts'
import type { Job } from './jobs.ts'
import { snapshotsUpTo } from './restore/chosen-snapshot.ts'
import { entriesIn, folderOf } from './stored/folders.ts'
import {
  packsFolder,
  purgedTopicIds,
  readSnapshot,
  type SavedPartition,
  type SnapshotName,
  savedEntry,
  snapshotKey
} from './stored/snapshots.ts'

const SNAPSHOTS_AT_ONCE = 4
const PARTITIONS_AT_ONCE = 8

type Fault = Omit<Problem, 'partition'>

/** The snapshots from which one partition, or without `topicId` anything, cannot be restored, with the first cause. */
interface Damage extends Problem {
  readonly topicId: Uuid | null
  readonly snapshots: SnapshotName[]
}

export class HistoryCheck {
  readonly #store: ObjectStore
  readonly #listings = new Map<string, Promise<Map<string, number | null>>>()
  readonly #lists = new Map<string, ReturnType<typeof readList>>()
  /** For each folder, the result for the entry and offsets that were checked last. */
  readonly #lastChecks = new Map<string, { readonly of: string; readonly fault: Fault | null }>()
  readonly #damages = new Map<string, Damage>()

  constructor(store: ObjectStore) {
    this.#store = store
  }

  async problemsOf(names: readonly SnapshotName[], job: Job): Promise<Problem[]> {
    let count = 0
    await severalAtOnce(SNAPSHOTS_AT_ONCE, names, name => {
      job.check()
      job.reached(`checking snapshot ${++count} of ${names.length}`)
      return this.#checkSnapshot(name)
    })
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

  async #checkSnapshot(name: SnapshotName): Promise<void> {
    const snapshot = await orFault(() => readSnapshot(this.#store, name))
    if ('message' in snapshot) return this.#note(name, { ...snapshot, topicId: null, partition: null })
    const topics = new Map(snapshot.cluster.topics.map(each => [each.topicId, each.name]))
    await severalAtOnce(PARTITIONS_AT_ONCE, [...snapshot.partitions.values()], async saved => {
      const { topicId, partition } = saved
      const topic = topics.get(topicId)
      if (topic === undefined) return
      const fault = (await this.#faultOfTail(name, saved)) ?? (await orFault(() => this.#faultOfEntry(saved)))
      if (fault !== null) this.#note(name, { ...fault, topicId, partition: `${topic}-${partition}` })
    })
  }

  #note(name: SnapshotName, found: Omit<Damage, 'snapshots'>): void {
    const key = `${found.topicId} ${found.partition}`
    const damage = this.#damages.get(key) ?? { ...found, snapshots: [] }
    damage.snapshots.push(name)
    this.#damages.set(key, damage)
  }

  async #faultOfTail(name: SnapshotName, { tail }: SavedPartition): Promise<Fault | null> {
    const folder = packsFolder(name)
    const sizes = await this.#listing(folder)
    const piece = tail.find(({ pack, position, length }) => (sizes.get(folder + pack) ?? 0) < position + length)
    if (piece === undefined) return null
    const key = folder + piece.pack
    return sizes.has(key) ? { kind: 'size', message: `${key} in ${this.#store.url} is too short` } : this.#missing(key)
  }

  async #faultOfEntry(saved: SavedPartition): Promise<Fault | null> {
    const { kind, startOffset, tailOffset } = saved
    if (kind === null || startOffset >= tailOffset) return null
    const folder = folderOf(kind, saved)
    const of = [saved.entries[kind], startOffset, tailOffset].join()
    const last = this.#lastChecks.get(folder)
    if (last?.of === of) return last.fault
    const sizes = await this.#listing(folder)
    const isNeeded = (each: { baseOffset: number; endOffset: number }): boolean =>
      each.endOffset > startOffset && each.baseOffset < tailOffset
    let absent: string | undefined
    for (const range of rangesOf(savedEntry(saved, kind)).filter(isNeeded)) {
      const segments = isList(range)
        ? await remembered(this.#lists, folder + range.id, () => readList(this.#store, folder, range))
        : [range]
      const keys = segments.filter(isNeeded).flatMap(each => [indexKey(folder, each), ...dataKeys(folder, each)])
      absent ??= keys.find(key => !sizes.has(key))
    }
    const fault = absent === undefined ? null : this.#missing(absent)
    this.#lastChecks.set(folder, { of, fault })
    return fault
  }

  #missing(key: string): Fault {
    return { kind: 'missing', message: `${key} in ${this.#store.url} is missing` }
  }

  #listing(folder: string): Promise<Map<string, number | null>> {
    return remembered(this.#listings, folder, async () => {
      const entries = await entriesIn(this.#store, folder)
      return new Map(entries.map(each => [folder + each.name, each.sizeInBytes]))
    })
  }
}

/** A failure is not remembered. */
function remembered<T>(results: Map<string, Promise<T>>, key: string, read: () => Promise<T>): Promise<T> {
  const result = results.get(key)?.catch(read) ?? read()
  results.set(key, result)
  return result
}

/** Reads a second time before it blames the object, because bytes may also be damaged on their way. */
async function orFault<T>(read: () => Promise<T>): Promise<T | Fault> {
  try {
    return await read().catch(read)
  } catch (error) {
    if (!isFailure(error, 'ERR_REMOTE_CORRUPT')) throw error
    return { kind: error instanceof MissingObject ? 'missing' : 'damaged', message: error.message }
  }
}

function snapshotsText(snapshots: readonly SnapshotName[]): string {
  const times = snapshots.map(each => new Date(each.takenMs).toISOString()).sort()
  return times.length === 1
    ? `the snapshot of ${times[0]}`
    : `${times.length} snapshots from ${times[0]} to ${times.at(-1)}`
}
