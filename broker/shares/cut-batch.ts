// Removes the records that a member has not acquired from a batch, as compaction would. With order, a batch is delivered
// in many small parts, and would otherwise be sent whole for each.
import * as batch from '../../protocol/records/batch.ts'
import { compress } from '../../protocol/records/compression.ts'
import { isBadBatch, RecordCursor } from '../../protocol/records/records.ts'
import type { AcquiredRange } from './window/acquire.ts'

/** Fewer bytes gain little from compression. */
const COMPRESSED_BYTES_MIN = 256

/** `acquired` ascends. A corrupt batch is returned unchanged, so that it does not get a valid checksum. */
export function cutBatch(whole: Buffer, acquired: readonly AcquiredRange[]): Buffer {
  const isWhole =
    acquired[0]!.firstOffset <= batch.baseOffset(whole, 0) && acquired[0]!.lastOffset >= batch.lastOffset(whole, 0)
  if (isWhole || !batch.hasRightCrc(whole, 0)) return whole
  try {
    const records = recordsIn(whole, acquired)
    const payload = Buffer.concat(records)
    const codec = payload.length < COMPRESSED_BYTES_MIN ? 'none' : batch.compressionOf(whole, 0)
    const body = compress(codec, payload)
    const part = { bytes: body.length, count: records.length, lastOffsetDelta: batch.lastOffsetDelta(whole, 0) }
    const cut = Buffer.concat([batch.headerOfPart(whole, part, codec), body])
    batch.setCrc(cut, 0)
    return records.length > 0 && cut.length < whole.length ? cut : whole
  } catch (error) {
    if (!isBadBatch(error)) throw error
    return whole
  }
}

function recordsIn(whole: Buffer, acquired: readonly AcquiredRange[]): Buffer[] {
  const cursor = new RecordCursor(whole, 0)
  const first = batch.baseOffset(whole, 0)
  const records: Buffer[] = []
  let hasRecord = cursor.next()
  for (const { firstOffset, lastOffset } of acquired) {
    for (; hasRecord && first + cursor.offsetDelta <= lastOffset; hasRecord = cursor.next()) {
      if (first + cursor.offsetDelta >= firstOffset) records.push(cursor.payload.subarray(cursor.start, cursor.end))
    }
  }
  return records
}
