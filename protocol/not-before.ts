// The record header that delays the delivery to a share group.
import type { TimestampMs } from './types.ts'

export const NOT_BEFORE_HEADER = 'moldau.not.before'
const VALUE_BYTES_MAX = 40
const EPOCH_MS = /^\d{1,15}$/
/** The time zone is required, because brokers may have different time zones. */
const ISO_8601 = /^\d{4}-\d\d-\d\dT\d\d:\d\d(:\d\d(\.\d{1,9})?)?(Z|[+-]\d\d:?\d\d)$/

/** NaN if the header is missing or is not a time. Of repeated headers, the last one counts. */
export function notBeforeOf(
  headers: readonly { readonly key: string; readonly value: Uint8Array | null }[]
): TimestampMs {
  const value = headers.findLast(({ key }) => key === NOT_BEFORE_HEADER)?.value
  if (!value || value.length > VALUE_BYTES_MAX) return Number.NaN
  const text = Buffer.from(value.buffer, value.byteOffset, value.length).toString('latin1')
  if (EPOCH_MS.test(text)) return Number(text)
  return ISO_8601.test(text) ? Date.parse(text) : Number.NaN
}
