// The index of a remote segment, which is written after its data objects. A data object is a series of chunks, and a
// chunk is whole batches, byte for byte as in the log. A segment needs no other segment to be read, also with
// read_committed, and a replica can begin its log at the end of any segment.
import type { RemoteSegment } from '../../protocol/cluster/remote-log.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'
import type { TimeBounds } from '../../protocol/records/time-bounds.ts'
import type { Offset, TimestampMs, Uuid } from '../../protocol/types.ts'
import type { AbortedTransaction } from '../log/segments/aborted-index.ts'
import type { EpochEntry } from '../log/segments/epochs.ts'
import type { ObjectStore } from '../store/store.ts'
import { damaged, MissingObject, readDocument } from './documents.ts'
import { dataKey, indexKey } from './keys.ts'

export const INDEX = 'index'

/** Bytes of a data object. */
export interface Extent {
  readonly object: number
  readonly position: number
  readonly length: number
  readonly crc32c: number
}

export interface Chunk extends Extent {
  /** The offset after its last batch. */
  readonly endOffset: Offset
  /** -1 if no batch has a timestamp. */
  readonly maxTimestamp: TimestampMs
  /** Of the data records. Only uploads of tiered logs have this, and not those of releases up to 0.5.0. */
  readonly timeBounds?: TimeBounds
}

export interface SegmentIndex {
  readonly topic: string
  readonly topicId: Uuid
  readonly partition: number
  readonly segment: RemoteSegment
  readonly uploadedMs: TimestampMs
  /** Whether the log was a compacted one. Releases up to 0.3.0 do not say. */
  readonly compacts?: boolean
  /** In the order of their offsets. A log that was compacted has gaps, so the first batch may begin after the segment's
   *  base offset, the last may end before its end offset, and there may be no chunk at all. */
  readonly chunks: readonly Chunk[]
  /** All aborted transactions that overlap the segment, in the order of their markers, also if the marker lies after
   *  the segment. Every other transaction that overlaps it was committed. */
  readonly aborted: readonly AbortedTransaction[]
  /** From the log start at the time of the upload to the end of the segment. */
  readonly epochs: readonly EpochEntry[]
  /** The producer snapshot at the end offset, in Kafka's format, and the producers' older batches. It follows the last chunk. */
  readonly producers: Extent
}

export function extentsOf(index: SegmentIndex, object: number): Extent[] {
  return [...index.chunks, index.producers].filter(each => each.object === object)
}

export function sizeOfObject(index: SegmentIndex, object: number): number {
  return extentsOf(index, object).reduce((sum, each) => sum + each.length, 0)
}

/** Throws ERR_REMOTE_STORE or ERR_REMOTE_CORRUPT, like the other functions here. */
export async function readIndex(store: ObjectStore, folder: string, segment: RemoteSegment): Promise<SegmentIndex> {
  const key = indexKey(folder, segment)
  const index = await readDocument<SegmentIndex>(store, key, INDEX)
  if (index.segment.id !== segment.id) throw damaged(store, key, 'describes another segment')
  return index
}

/** Reads neighbouring extents of one data object with one request, and checks them. Returns a buffer for each. */
export async function readExtents(
  store: ObjectStore,
  folder: string,
  segment: RemoteSegment,
  extents: readonly [Extent, ...Extent[]]
): Promise<Buffer[]> {
  return extents.map(await requestExtents(store, folder, segment, extents))
}

/** Like `readExtents`, but returns a function that checks one extent and returns its bytes. They are in `into`, if that
 *  is given. */
export async function requestExtents(
  store: ObjectStore,
  folder: string,
  segment: RemoteSegment,
  extents: readonly [Extent, ...Extent[]],
  into?: Buffer
): Promise<(extent: Extent) => Buffer> {
  const { object, position } = extents[0]
  const last = extents.at(-1)!
  const key = dataKey(folder, segment, object)
  const answer = await store.get(key, { position, length: last.position + last.length - position, into })
  if (answer === null) throw new MissingObject(store, key)
  const bytes = into === undefined || answer === into ? answer : into.subarray(0, answer.copy(into))
  return extent => {
    const piece = bytes.subarray(extent.position - position, extent.position - position + extent.length)
    if (piece.length === extent.length && crc32c(piece) === extent.crc32c) return piece
    throw damaged(store, key, `is corrupt in the ${extent.length} bytes from byte ${extent.position} on`)
  }
}
