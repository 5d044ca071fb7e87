// Reads the header `moldau.not.before` from the records of a batch. A value that is not a valid timestamp causes no
// delay, because the record would otherwise never be delivered.
import { baseOffset } from '../../../protocol/records/batch.ts'
import { isBadBatch, RecordCursor } from '../../../protocol/records/records.ts'
import type { Offset, TimestampMs } from '../../../protocol/types.ts'

const HEADER = 'moldau.not.before'
const VALUE_BYTES_MAX = 40
const EPOCH_MS = /^\d{1,15}$/
/** The time zone is required, because brokers may have different time zones. */
const ISO_8601 = /^\d{4}-\d\d-\d\dT\d\d:\d\d(:\d\d(\.\d{1,9})?)?(Z|[+-]\d\d:?\d\d)$/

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
    if (!cursor.payload.includes(HEADER)) return found
    while (cursor.next()) {
      const header = cursor.headers.findLast(({ key }) => key === HEADER)
      if (header === undefined) continue
      const offset = baseOffset(buffer, position) + cursor.offsetDelta
      const timeMs = parseTime(header.value)
      if (Number.isNaN(timeMs)) found.malformedOffset ??= offset
      else found.times.set(offset, timeMs)
    }
  } catch (error) {
    // A damaged batch is delivered, so that the consumer can report and reject it.
    if (!isBadBatch(error)) throw error
  }
  return found
}

function parseTime(value: Buffer | null): TimestampMs {
  const text = value === null || value.length > VALUE_BYTES_MAX ? '' : value.toString('latin1')
  if (EPOCH_MS.test(text)) return Number(text)
  return ISO_8601.test(text) ? Date.parse(text) : Number.NaN
}
