// Reads a chunk in parts, for readers for whom the cache cannot keep all of it. The chunk's checksum cannot vouch for a
// part. So each batch is checked by its own checksum, and the fields outside of that by the index.
import type { RemoteSegment } from '../../protocol/cluster/remote-log.ts'
import {
  BATCH_HEADER_BYTES,
  baseOffset,
  checkBatch,
  lastOffset,
  partitionLeaderEpoch,
  sizeInBytes
} from '../../protocol/records/batch.ts'
import { isBadBatch } from '../../protocol/records/records.ts'
import type { Offset } from '../../protocol/types.ts'
import type { AbortedTransaction } from '../log/segments/aborted-index.ts'
import type { EpochEntry } from '../log/segments/epochs.ts'
import { abortedAmong, type ChunkMap, type MappedChunk } from './chunk-map.ts'

/** The smallest request, and the first one, before which the sizes of the batches are unknown. */
const FIRST_PART_BYTES = 16 * 1024
/** A batch that a request cuts is read twice. If fewer than this fit into a part, each gets a request of its own. */
const BATCHES_MIN = 4

/** A chunk from one of its batches on. Reading it needs no index, which may be larger than a part. */
export interface ChunkRest {
  readonly segment: RemoteSegment
  readonly object: number
  readonly position: number
  readonly length: number
  readonly baseOffset: Offset
  readonly endOffset: Offset
  readonly aborted: readonly AbortedTransaction[]
  readonly epochs: readonly EpochEntry[]
  /** 0 if unknown. */
  readonly firstBatchBytes: number
  /** Among the recent batches. It halves with each part. */
  readonly largestBatchBytes: number
}

export function wholeChunk({ segment, aborted, epochs }: ChunkMap, chunk: MappedChunk): ChunkRest {
  const overlapping = abortedAmong(aborted, chunk.baseOffset, chunk.endOffset)
  return { ...chunk, segment, aborted: overlapping, epochs, firstBatchBytes: 0, largestBatchBytes: 0 }
}

/** The length of the next request. It includes the next header, which has the size of that batch. */
export function partLength({ length, firstBatchBytes, largestBatchBytes }: ChunkRest, wantedBytes: number): number {
  if (length <= wantedBytes) return length
  if (firstBatchBytes === 0) return Math.min(length, FIRST_PART_BYTES)
  const batches = largestBatchBytes * BATCHES_MIN > wantedBytes ? 1 : Math.floor(wantedBytes / firstBatchBytes)
  return Math.min(length, Math.max(FIRST_PART_BYTES, batches * firstBatchBytes + BATCH_HEADER_BYTES))
}

/** `bytes` are the beginning of `rest`. Returns what follows their whole batches. Null if they are damaged, or if
 *  compaction has left a gap; only the checksum of the chunk can tell which. */
export function restAfterPart(rest: ChunkRest, bytes: Buffer): ChunkRest | null {
  let at = 0
  let next = rest.baseOffset
  while (at + BATCH_HEADER_BYTES <= bytes.length) {
    const size = sizeInBytes(bytes, at)
    if (size < BATCH_HEADER_BYTES || at + size > rest.length) return null
    if (at + size > bytes.length) break
    if (!isAsWritten(bytes, at, next, rest.epochs)) return null
    next = lastOffset(bytes, at) + 1
    at += size
  }
  const endsRight = at === rest.length ? next === rest.endOffset : next < rest.endOffset
  const after = restAfter(rest, bytes, at)
  const isProgress = at > 0 || (rest.firstBatchBytes === 0 && after.firstBatchBytes > 0)
  return endsRight && isProgress ? after : null
}

/** `bytes` are the beginning of `rest`, and have checked batches up to `length`. */
export function restAfter(rest: ChunkRest, bytes: Buffer, length: number): ChunkRest {
  const firstBatchBytes = length + BATCH_HEADER_BYTES <= bytes.length ? sizeInBytes(bytes, length) : 0
  let largestBatchBytes = Math.max(rest.largestBatchBytes / 2, firstBatchBytes)
  let next = rest.baseOffset
  for (let at = 0; at < length; at += sizeInBytes(bytes, at)) {
    largestBatchBytes = Math.max(largestBatchBytes, sizeInBytes(bytes, at))
    next = lastOffset(bytes, at) + 1
  }
  const place = { position: rest.position + length, length: rest.length - length, baseOffset: next }
  return { ...rest, ...place, firstBatchBytes, largestBatchBytes }
}

function isAsWritten(bytes: Buffer, at: number, offset: Offset, epochs: readonly EpochEntry[]): boolean {
  try {
    checkBatch(bytes, at)
    const epoch = epochs.findLast(each => each.startOffset <= offset)?.epoch
    return baseOffset(bytes, at) === offset && partitionLeaderEpoch(bytes, at) === epoch
  } catch (error) {
    if (isBadBatch(error)) return false
    throw error
  }
}
