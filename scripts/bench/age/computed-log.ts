// The remote log of a partition that has uploaded one record every minute, for any length of time. Its objects are
// computed from their names. Segment n has offset n; object 2n is its data, and object 2n + 1 its index.
import { encodeProducerSnapshot } from '../../../protocol/cluster/producer-snapshot.ts'
import type { RemoteList, RemoteLog, RemoteSegment } from '../../../protocol/cluster/remote-log.ts'
import { setBaseOffset, setPartitionLeaderEpoch } from '../../../protocol/records/batch.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { crc32c } from '../../../protocol/records/crc32c.ts'
import { firstIndexNotBefore } from '../../../protocol/search.ts'
import type { TimestampMs } from '../../../protocol/types.ts'
import { encodeDocument } from '../../../storage/remote/documents.ts'
import { dataKey, indexKey, parseObjectName } from '../../../storage/remote/keys.ts'
import { INDEX, type SegmentIndex } from '../../../storage/remote/segment-index.ts'
import { ListWriter } from '../../../storage/remote/segment-lists.ts'
import type { ObjectStore, StoreEntry } from '../../../storage/store/store.ts'

export const TOPIC = 'events'
export const MINUTE_MS = 60_000
export const LIST_SEGMENTS = 1000
const PRODUCERS = encodeProducerSnapshot([])
const BATCH_BYTES = batchOf(0, 0).length
const INDEX_BYTES = 600

export function batchOf(offset: number, timestamp: TimestampMs): Buffer {
  const value = Buffer.from(String(offset).padStart(12, '0'))
  const batch = Buffer.from(buildBatch({ records: [{ timestamp, key: null, value }] }))
  setBaseOffset(batch, 0, offset)
  setPartitionLeaderEpoch(batch, 0, 0)
  return batch
}

export class ComputedLog {
  readonly segments: number
  /** The objects of the lists, by their names. All partitions share them. */
  readonly lists = new Map<string, Buffer>()
  readonly #endMs: TimestampMs

  constructor(segments: number, endMs: TimestampMs) {
    this.segments = segments
    this.#endMs = endMs
  }

  timestampOf(offset: number): TimestampMs {
    return this.#endMs - (this.segments - offset) * MINUTE_MS
  }

  /** Fills `lists`. As after real uploads, the older lists share most of the segments. */
  async entryWith(listsMax: number): Promise<RemoteLog> {
    const listed = this.segments - 1
    const newest = listed - (listed % LIST_SEGMENTS)
    const size = Math.max(LIST_SEGMENTS, Math.ceil(newest / (listsMax - 1)))
    const lists: RemoteList[] = []
    for (let from = 0; from < newest; from += size)
      lists.push(await this.#writeList(from, Math.min(newest, from + size)))
    if (newest < listed) lists.push(await this.#writeList(newest, listed))
    const ends = { startOffset: 0, endOffset: this.segments, lastEpoch: 0, uploadedMs: this.#endMs }
    return { ...ends, sequence: this.segments, lists, segments: [this.#segmentAt(listed)] }
  }

  async #writeList(from: number, upto: number): Promise<RemoteList> {
    const writer = new ListWriter({ sequence: upto + 1, id: from.toString(16).padStart(16, 'f') })
    for (let first = from; first < upto; first += LIST_SEGMENTS) {
      const length = Math.min(LIST_SEGMENTS, upto - first)
      writer.add(Array.from({ length }, (_, index) => this.#segmentAt(first + index)))
    }
    const put: ObjectStore['put'] = async (name, pieces) => void this.lists.set(name, Buffer.concat(pieces))
    return await writer.write({ put } as ObjectStore, '')
  }

  #segmentAt(offset: number): RemoteSegment {
    const maxTimestamp = this.timestampOf(offset)
    return {
      baseOffset: offset,
      endOffset: offset + 1,
      maxTimestamp,
      sizeInBytes: BATCH_BYTES,
      sequence: offset + 1,
      id: offset.toString(16).padStart(16, '0'),
      objects: 1,
      uploaderEpoch: 0,
      timeBounds: [maxTimestamp, maxTimestamp]
    }
  }

  entryOfObject(object: number): StoreEntry {
    const segment = this.#segmentAt(object >> 1)
    if (object % 2 === 1) return { name: indexKey('', segment), sizeInBytes: INDEX_BYTES }
    return { name: dataKey('', segment, 0), sizeInBytes: BATCH_BYTES + PRODUCERS.length }
  }

  /** The first object whose name follows this one. */
  objectAfter(name: string): number {
    return firstIndexNotBefore(2 * this.segments, object => this.entryOfObject(object).name <= name)
  }

  /** Null if no computed object has this name. */
  objectNamed(name: string): number | null {
    const parsed = parseObjectName(name)
    if (parsed === null || parsed.baseOffset >= this.segments) return null
    const object = 2 * parsed.baseOffset + (parsed.kind === 'index' ? 1 : 0)
    return this.entryOfObject(object).name === name ? object : null
  }

  bytesOf(object: number, of: Pick<SegmentIndex, 'topicId' | 'partition'>): Buffer {
    const segment = this.#segmentAt(object >> 1)
    const { baseOffset, endOffset, maxTimestamp } = segment
    const batch = batchOf(baseOffset, maxTimestamp)
    if (object % 2 === 0) return Buffer.concat([batch, PRODUCERS])
    const chunk = { object: 0, position: 0, length: batch.length, crc32c: crc32c(batch), endOffset, maxTimestamp }
    const index: SegmentIndex = {
      topic: TOPIC,
      topicId: of.topicId,
      partition: of.partition,
      segment,
      uploadedMs: maxTimestamp,
      compacts: false,
      chunks: [{ ...chunk, timeBounds: [maxTimestamp, maxTimestamp] }],
      aborted: [],
      epochs: [{ epoch: 0, startOffset: 0 }],
      producers: { object: 0, position: batch.length, length: PRODUCERS.length, crc32c: crc32c(PRODUCERS) }
    }
    return Buffer.concat(encodeDocument(INDEX, index))
  }
}
