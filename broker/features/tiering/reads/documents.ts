// The cache of lists and indexes. Readers that need the same document share one request. Objects never change, so an
// entry is never out of date.
import {
  isList,
  type RemoteList,
  type RemoteLog,
  type RemoteRange,
  type RemoteSegment,
  rangesOf
} from '../../../../protocol/cluster/remote-log.ts'
import { MoldauError } from '../../../../protocol/failure.ts'
import { firstIndexNotBefore } from '../../../../protocol/search.ts'
import type { Offset } from '../../../../protocol/types.ts'
import { type ChunkMap, chunkMapOf } from '../../../../storage/remote/chunk-map.ts'
import { partitionFolder } from '../../../../storage/remote/keys.ts'
import { readIndex } from '../../../../storage/remote/segment-index.ts'
import { type ListPart, readList } from '../../../../storage/remote/segment-lists.ts'
import type { ObjectStore } from '../../../../storage/store/store.ts'
import type { ReadParts, TieredPartition } from './parts.ts'
import type { StoreRequests } from './requests.ts'

/** The part of moldau.remote.cache.bytes that documents may take. */
const PART_OF_CACHE = 1 / 8
/** Estimates of the heap that a document takes, and each segment, chunk or transaction in it. */
const DOCUMENT_BYTES = 600
const ROW_BYTES = 200

interface Entry {
  readonly content: Promise<unknown>
  /** 0 while it is being read. */
  bytes: number
  usedMs: number
}

export function folderOf({ topicId, topicPartition }: TieredPartition): string {
  return partitionFolder({ topicId, partition: topicPartition.partition })
}

/** The index of the first range that ends after `offset`. */
export function indexAt(ranges: readonly { readonly endOffset: Offset }[], offset: Offset): number {
  return firstIndexNotBefore(ranges.length, index => ranges[index]!.endOffset <= offset)
}

/** Undefined if the remote log does not have the offset. */
export function rangeAt(remote: RemoteLog, offset: Offset): RemoteList | RemoteSegment | undefined {
  if (offset < remote.startOffset) return undefined
  const ranges = rangesOf(remote)
  const range = ranges[indexAt(ranges, offset)]
  return range !== undefined && range.baseOffset <= offset ? range : undefined
}

export class Documents {
  sizeInBytes = 0
  readonly #parts: ReadParts
  readonly #requests: StoreRequests
  /** The least recently used first. */
  readonly #entries = new Map<string, Entry>()

  constructor(parts: ReadParts, requests: StoreRequests) {
    this.#parts = parts
    this.#requests = requests
  }

  get isEmpty(): boolean {
    return this.#entries.size === 0
  }

  /** Rejects with ERR_REMOTE_STORE or ERR_REMOTE_CORRUPT, like the other methods. */
  partsOf(partition: TieredPartition, list: RemoteList): Promise<readonly ListPart[]> {
    const read = (store: ObjectStore) => readList(store, folderOf(partition), list)
    return this.#get(partition, list, read, parts => parts.length)
  }

  /** The segment of `range` that has `offset`. */
  async segmentAt(partition: TieredPartition, range: ListPart, offset: Offset): Promise<RemoteSegment> {
    if (!isList(range)) return range
    const parts = await this.partsOf(partition, range)
    const part = parts[indexAt(parts, offset)]
    if (part === undefined || part.baseOffset > offset)
      throw new MoldauError('ERR_REMOTE_CORRUPT', `the list ${range.id} has no segment with offset ${offset}`)
    return await this.segmentAt(partition, part, offset)
  }

  chunksOf(partition: TieredPartition, segment: RemoteSegment): Promise<ChunkMap> {
    const read = async (store: ObjectStore) => chunkMapOf(await readIndex(store, folderOf(partition), segment))
    return this.#get(partition, segment, read, ({ chunks, aborted }) => chunks.length + aborted.length)
  }

  /** Drops what was last used before `sinceMs`, and what exceeds the limit. */
  trim(sinceMs = Number.NEGATIVE_INFINITY): void {
    const { config } = this.#parts
    const limit = Math.min(
      config.get('moldau.remote.cache.bytes') * PART_OF_CACHE,
      config.get('remote.log.index.file.cache.total.size.bytes')
    )
    for (const [key, { bytes, usedMs }] of this.#entries) {
      if (this.sizeInBytes <= limit && usedMs >= sinceMs) return
      if (bytes === 0) continue
      this.#entries.delete(key)
      this.sizeInBytes -= bytes
    }
  }

  #get<T>(
    partition: TieredPartition,
    range: RemoteRange,
    read: (store: ObjectStore) => Promise<T>,
    rowsOf: (content: T) => number
  ): Promise<T> {
    // The base offset of a list grows when its segments expire.
    const key = `${folderOf(partition)}${range.sequence}-${range.id}-${range.baseOffset}-${range.endOffset}`
    let entry = this.#entries.get(key)
    if (entry === undefined) {
      const content = this.#requests.send(partition, { isUrgent: true }, read)
      const made: Entry = { content, bytes: 0, usedMs: 0 }
      const keep = (found: T): void => {
        made.bytes = DOCUMENT_BYTES + ROW_BYTES * rowsOf(found)
        this.sizeInBytes += made.bytes
        this.trim()
      }
      content.then(keep, () => this.#entries.delete(key))
      entry = made
    }
    entry.usedMs = this.#parts.clock.monotonicMs()
    this.#entries.delete(key)
    this.#entries.set(key, entry)
    return entry.content as Promise<T>
  }
}
