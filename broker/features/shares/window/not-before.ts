// Reads the header `moldau.not.before` from the records of a batch. A value that is not a valid timestamp causes no
// delay, because the record would otherwise never be delivered.
import { NOT_BEFORE_HEADER, notBeforeOf } from '../../../../protocol/not-before.ts'
import { isBadBatch, type RecordCursor } from '../../../../protocol/records/records.ts'
import type { Offset, TimestampMs } from '../../../../protocol/types.ts'
import { NEVER } from './status.ts'

export interface DueTimes {
  get(offset: Offset): TimestampMs | undefined
}

/**
 * Null if no record has the header. Only the requested records are decoded, because a batch is read again whenever one
 * of its records is due. The requested offsets must not decrease.
 */
export function dueTimesIn(
  cursor: RecordCursor,
  first: Offset,
  onMalformed: (offset: Offset) => void
): DueTimes | null {
  if (!cursor.payload.includes(NOT_BEFORE_HEADER)) return null
  let reached = first - 1
  const get = (offset: Offset): TimestampMs | undefined => {
    try {
      while (reached < offset) reached = cursor.next() ? first + cursor.offsetDelta : NEVER
    } catch (error) {
      // A damaged batch is delivered, so that the consumer can report and reject it.
      if (!isBadBatch(error)) throw error
      reached = NEVER
    }
    if (reached !== offset) return undefined
    const { headers } = cursor
    const timeMs = notBeforeOf(headers)
    if (!Number.isNaN(timeMs)) return timeMs
    if (headers.some(({ key }) => key === NOT_BEFORE_HEADER)) onMalformed(offset)
    return undefined
  }
  return { get }
}
