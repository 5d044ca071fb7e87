// Finds the position at which a search in a segment file starts. The position comes from the offset index. Index files
// have no checksum, and a flipped bit could make a reader skip records. So the entry is compared with the batch at its
// position. If they do not match, the entry is removed, and the search starts at an earlier entry. The batches
// themselves have checksums.
import {
  BATCH_HEADER_BYTES,
  baseOffset,
  lastOffset,
  MAGIC,
  magic,
  sizeInBytes
} from '../../../protocol/records/batch.ts'
import type { Offset } from '../../../protocol/types.ts'
import type { Files } from '../../files/files.ts'
import type { IndexedPosition } from './offset-index.ts'
import type { Segment } from './segment.ts'

/** Returns a verified position at or before the batch that contains `offset`. */
export async function trustedPosition(files: Files, fd: number, segment: Segment, offset: Offset): Promise<number> {
  const header = Buffer.allocUnsafe(BATCH_HEADER_BYTES)
  for (;;) {
    const entry = entryBefore(segment, offset)
    if (entry === null) return 0
    // The batch at this position is not in the file yet, so the entry cannot be verified.
    if (entry.position >= segment.writtenBytes) return entry.position
    const bytes = header.subarray(0, await files.read(fd, header, entry.position))
    if (bearsOut(bytes, segment, entry)) return entry.position
    segment.offsetIndex.distrust(entry)
  }
}

/** The index entry at which a search for `offset` starts, or null to start at the beginning of the segment. The caller
 *  still has to verify the entry against the log file. */
export function entryBefore(segment: Segment, offset: Offset): IndexedPosition | null {
  for (;;) {
    const entry = segment.offsetIndex.entryBefore(offset)
    if (entry === null || entry.position < segment.sizeInBytes) return entry
    segment.offsetIndex.distrust(entry)
  }
}

/** Whether `bytes` starts with a batch that matches the index entry. The batch may end before the entry's offset,
 *  because one entry can cover several batches that were appended together. */
export function bearsOut(bytes: Buffer, { baseOffset: first }: Segment, { offset }: IndexedPosition): boolean {
  return (
    bytes.length >= BATCH_HEADER_BYTES &&
    magic(bytes, 0) === MAGIC &&
    sizeInBytes(bytes, 0) >= BATCH_HEADER_BYTES &&
    baseOffset(bytes, 0) >= first &&
    lastOffset(bytes, 0) <= offset
  )
}
