// Reads the header `moldau.not.before` from the records of a batch. A value that is not a valid timestamp causes no
// delay, because the record would otherwise never be delivered.
import { NOT_BEFORE_HEADER, notBeforeOf } from '../../../protocol/not-before.ts'
import { baseOffset } from '../../../protocol/records/batch.ts'
import { isBadBatch, RecordCursor } from '../../../protocol/records/records.ts'
import type { Offset, TimestampMs } from '../../../protocol/types.ts'

export interface NotBeforeHeaders {
  readonly times: Map<Offset, TimestampMs>
  /** The offset of the first record whose header is not a valid timestamp, or null. */
  malformedOffset: Offset | null
  /** The size of the decompressed records. */
  examinedBytes: number
}

export function notBeforeHeaders(buffer: Buffer, position: number): NotBeforeHeaders {
  const found: NotBeforeHeaders = { times: new Map(), malformedOffset: null, examinedBytes: 0 }
  try {
    const cursor = new RecordCursor(buffer, position)
    found.examinedBytes = cursor.payload.length
    if (!cursor.payload.includes(NOT_BEFORE_HEADER)) return found
    while (cursor.next()) {
      const { headers } = cursor
      if (!headers.some(({ key }) => key === NOT_BEFORE_HEADER)) continue
      const offset = baseOffset(buffer, position) + cursor.offsetDelta
      const timeMs = notBeforeOf(headers)
      if (Number.isNaN(timeMs)) found.malformedOffset ??= offset
      else found.times.set(offset, timeMs)
    }
  } catch (error) {
    // A damaged batch is delivered, so that the consumer can report and reject it.
    if (!isBadBatch(error)) throw error
  }
  return found
}
