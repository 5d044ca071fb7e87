// What a reader keeps of a segment's index: for every offset of the segment the chunk in which to look for it.
import type { RemoteSegment } from '../../protocol/cluster/remote-log.ts'
import type { Offset, TimestampMs } from '../../protocol/types.ts'
import type { AbortedTransaction } from '../log/segments/aborted-index.ts'
import type { EpochEntry } from '../log/segments/epochs.ts'
import type { Chunk, SegmentIndex } from './segment-index.ts'

/** The gaps that compaction has left count as parts of the chunks next to them. */
export interface MappedChunk extends Chunk {
  readonly baseOffset: Offset
}

export interface ChunkMap {
  readonly segment: RemoteSegment
  readonly uploadedMs: TimestampMs
  /** They cover the offsets of the segment exactly. A segment without batches has one chunk of length 0. */
  readonly chunks: readonly MappedChunk[]
  readonly aborted: readonly AbortedTransaction[]
  /** Those of the segment's offsets. */
  readonly epochs: readonly EpochEntry[]
}

const NO_BATCHES: Chunk = { object: 0, position: 0, length: 0, crc32c: 0, endOffset: 0, maxTimestamp: -1 }

export function chunkMapOf({ segment, uploadedMs, chunks, aborted, epochs }: SegmentIndex): ChunkMap {
  const all = chunks.length === 0 ? [NO_BATCHES] : chunks
  const mapped = all.map((chunk, index) => ({
    ...chunk,
    baseOffset: all[index - 1]?.endOffset ?? segment.baseOffset,
    endOffset: index === all.length - 1 ? segment.endOffset : chunk.endOffset
  }))
  const first = epochs.findLastIndex(each => each.startOffset <= segment.baseOffset)
  return { segment, uploadedMs, chunks: mapped, aborted, epochs: epochs.slice(Math.max(0, first)) }
}

/** The transactions that overlap the offsets from `from` to `upto`. */
export function abortedAmong(aborted: readonly AbortedTransaction[], from: Offset, upto: Offset): AbortedTransaction[] {
  return aborted.filter(each => each.lastOffset >= from && each.firstOffset < upto)
}
