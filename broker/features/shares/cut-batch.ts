// Removes the records that a member has not acquired from a batch, as compaction would. A large batch is often
// delivered in many small parts, and would otherwise be sent whole for each.
import * as batch from '../../../protocol/records/batch.ts'
import { compress } from '../../../protocol/records/compression.ts'
import { isBadBatch, RecordCursor } from '../../../protocol/records/records.ts'
import type { Offset } from '../../../protocol/types.ts'
import type { AcquiredRange } from './window/acquire.ts'

/** Fewer bytes gain little from compression. */
const COMPRESSED_BYTES_MIN = 256
const CUT_BYTES_MIN = 4096
const SMALL_SHARE = 1 / 4

/** Whether cutting saves the member more than it costs the broker. */
export function isSmallPart(whole: Buffer, acquired: readonly AcquiredRange[]): boolean {
  const first = batch.baseOffset(whole, 0)
  const count = acquired.reduce((sum, each) => sum + each.lastOffset - Math.max(first, each.firstOffset) + 1, 0)
  return whole.length >= CUT_BYTES_MIN && count <= batch.recordCount(whole, 0) * SMALL_SHARE
}

/** `acquired` ascends. A corrupt batch is returned unchanged, so that it does not get a valid checksum. */
export function cutBatch(
  whole: Buffer,
  acquired: readonly AcquiredRange[],
  cursorOf = (each: Buffer) => new RecordCursor(each, 0)
): Buffer {
  const isWhole =
    acquired[0]!.firstOffset <= batch.baseOffset(whole, 0) && acquired[0]!.lastOffset >= batch.lastOffset(whole, 0)
  if (isWhole || !batch.hasRightCrc(whole, 0)) return whole
  try {
    const records = recordsIn(cursorOf(whole), batch.baseOffset(whole, 0), acquired)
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

function recordsIn(cursor: RecordCursor, first: Offset, acquired: readonly AcquiredRange[]): Buffer[] {
  const records: Buffer[] = []
  let hasRecord = cursor.next()
  for (const { firstOffset, lastOffset } of acquired) {
    for (; hasRecord && first + cursor.offsetDelta <= lastOffset; hasRecord = cursor.next()) {
      if (first + cursor.offsetDelta >= firstOffset) records.push(cursor.payload.subarray(cursor.start, cursor.end))
    }
  }
  return records
}
