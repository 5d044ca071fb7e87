// Reads a snapshot directly from the objects of the store, without faults and without the code of a restore.
import { gunzipSync } from 'node:zlib'
import type { SavedCluster } from '../../../../broker/features/backup/stored/cluster.ts'
import { folderOf } from '../../../../broker/features/backup/stored/folders.ts'
import type { SavedGroup } from '../../../../broker/features/backup/stored/groups.ts'
import {
  PURGED_FOLDER,
  packsFolder,
  type SavedPartition,
  type SnapshotDocument,
  type SnapshotName,
  savedEntry,
  snapshotKey
} from '../../../../broker/features/backup/stored/snapshots.ts'
import { batchesOf, lastOffset, sizeInBytes } from '../../../../protocol/records/batch.ts'
import type { Offset } from '../../../../protocol/types.ts'
import type { PackExtent } from '../../../../storage/remote/packs.ts'
import { demand } from '../../world/violation.ts'
import { Rows } from '../replicas/rows.ts'
import { Stored } from '../replicas/stored.ts'

export interface StoredLog {
  readonly startOffset: Offset
  batches(): Buffer[]
}

export class StoredSnapshot {
  readonly name: SnapshotName
  readonly key: string
  /** The keys of all objects that its restore reads. */
  readonly needs = new Set<string>()
  /** By names such as orders-0. */
  readonly logs = new Map<string, StoredLog>()
  readonly groups: readonly SavedGroup[]
  readonly #objects: ReadonlyMap<string, Buffer>

  constructor(objects: ReadonlyMap<string, Buffer>, name: SnapshotName) {
    this.#objects = objects
    this.name = name
    this.key = snapshotKey(name)
    const bytes = this.#bytes(this.key)
    const document: SnapshotDocument = JSON.parse(bytes.toString('utf8', bytes.indexOf('\n')))
    const { topics } = this.#section<SavedCluster>(document.cluster)
    this.groups = document.groups.flatMap(each => this.#section<SavedGroup[]>(each))
    for (const saved of document.partitions.flatMap(each => this.#section<SavedPartition[]>(each))) {
      const topic = topics.find(each => each.topicId === saved.topicId)
      if (topic !== undefined && !this.#isPurged(topic.topicId)) this.#addLog(`${topic.name}-${saved.partition}`, saved)
    }
  }

  checkWhole(): void {
    for (const key of this.needs)
      if (!this.#objects.has(key) && !key.split('/').some(each => this.#isPurged(each))) this.#bytes(key)
  }

  #isPurged(topicId: string): boolean {
    return this.#objects.has(PURGED_FOLDER + topicId)
  }

  #addLog(name: string, saved: SavedPartition): void {
    const { kind, startOffset, tailOffset, endOffset } = saved
    demand(!this.logs.has(name), 'cut-consistent', () => `${this.key} has ${name} from two leaders`)
    const tail = saved.tail.map(each => this.#packed(each))
    let chunks = (): Buffer[] => []
    if (kind !== null && startOffset < tailOffset) {
      const entry = savedEntry(saved, kind)
      const stored = new Stored(this.#objects, folderOf(kind, saved), new Rows(name))
      const segments = stored.segmentsOf(entry)
      const from = segments[0]?.baseOffset ?? tailOffset
      demand(
        from <= startOffset && entry.endOffset === tailOffset,
        'cut-restorable',
        () => `${this.key} needs ${startOffset}-${tailOffset} of ${name}, and names ${from}-${entry.endOffset}`
      )
      for (const key of stored.keysOf(entry)) this.needs.add(key)
      chunks = () => segments.flatMap(each => stored.chunksOf(each))
    }
    const batches = () => [...within(chunks(), startOffset, tailOffset), ...within(tail, tailOffset, endOffset)]
    this.logs.set(name, { startOffset, batches })
  }

  #section<T>(extent: PackExtent): T {
    return JSON.parse(gunzipSync(this.#packed(extent)).toString())
  }

  #packed({ pack, position, length }: PackExtent): Buffer {
    const key = packsFolder(this.name) + pack
    this.needs.add(key)
    return this.#bytes(key).subarray(position, position + length)
  }

  #bytes(key: string): Buffer {
    const bytes = this.#objects.get(key)
    demand(bytes !== undefined, 'cut-restorable', () => `${this.key} needs ${key}, which the store does not have`)
    return bytes
  }
}

function within(pieces: readonly Buffer[], from: Offset, upto: Offset): Buffer[] {
  return pieces
    .flatMap(bytes => Array.from(batchesOf(bytes), at => bytes.subarray(at, at + sizeInBytes(bytes, at))))
    .filter(batch => from <= lastOffset(batch, 0) && lastOffset(batch, 0) < upto)
}
