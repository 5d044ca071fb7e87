// Checks all records of a batch in one fast pass without creating objects. The broker does this for every batch from a
// client, at about 10 ns per record. Only the common encodings are supported. For any other encoding the result is
// null, and the caller must use the slower RecordCursor, which supports the whole format.

export interface RecordsSummary {
  readonly smallestTimestampDelta: number
  readonly largestTimestampDelta: number
  /** The offset deltas are 0, 1, 2 and so on. */
  readonly isNumbered: boolean
  readonly hasNullKey: boolean
  /** Size of the longest record, without its length field. max.decompressed.message.bytes limits this size. */
  readonly longestRecordBytes: number
}

/** Position after the varint that `restOfVarint` read last. */
let endOfVarint = 0

/** Decodes a varint of several bytes. `first` is the first byte of the varint; the second byte is at position `at`. A
 *  varint of more than 4 bytes is not supported, because it could exceed 31 bits. In this case `endOfVarint` is set
 *  beyond the end of the buffer, so that `summarizeRecords` returns null. */
function restOfVarint(bytes: Buffer, first: number, at: number): number {
  let next = at
  let byte = bytes[next++]!
  let value = (first & 127) | ((byte & 127) << 7)
  for (let shift = 14; byte > 127; shift += 7) {
    if (shift > 21) {
      endOfVarint = bytes.length + 1
      return 0
    }
    byte = bytes[next++]!
    value |= (byte & 127) << shift
  }
  endOfVarint = next
  return value
}

/** Summarizes `count` decompressed records, which fill the buffer from position `from` to its end. Returns null if a
 *  length is invalid or bytes are left over. Numbers are zigzag-encoded: a number n that is not negative has the code
 *  2n, and negative numbers have odd codes. */
export function summarizeRecords(records: Buffer, from: number, count: number): RecordsSummary | null {
  let smallest = 0x7fffffff
  let largest = -0x80000000
  let isNumbered = true
  let hasNullKey = false
  let longest = 0
  let at = from
  for (let index = 0; index < count; index++) {
    let number = records[at++]!
    if (number > 127) {
      number = restOfVarint(records, number, at)
      at = endOfVarint
    }
    const length = number >>> 1
    const end = at + length
    if ((number & 1) !== 0 || end > records.length) return null
    if (length > longest) longest = length
    at++ // Attributes are unused.
    number = records[at++]!
    if (number > 127) {
      number = restOfVarint(records, number, at)
      at = endOfVarint
    }
    const timestampDelta = (number >>> 1) ^ -(number & 1)
    if (timestampDelta < smallest) smallest = timestampDelta
    if (timestampDelta > largest) largest = timestampDelta
    number = records[at++]!
    if (number > 127) {
      number = restOfVarint(records, number, at)
      at = endOfVarint
    }
    if (number !== index * 2) isNumbered = false
    if ((records[at]! & 1) !== 0) hasNullKey = true
    at = endOfBody(records, at, end)
    if (at !== end) return null
  }
  if (at !== records.length || count <= 0) return null
  return {
    smallestTimestampDelta: smallest,
    largestTimestampDelta: largest,
    isNumbered,
    hasNullKey,
    longestRecordBytes: longest
  }
}

/** Returns the position after the key, value and headers that begin at `from`. If the result differs from `end`, the
 *  record is invalid. */
function endOfBody(records: Buffer, from: number, end: number): number {
  let at = skipBytes(records, skipBytes(records, from))
  let headers = records[at++]!
  if (headers === 0) return at
  if (headers > 127) {
    headers = restOfVarint(records, headers, at)
    at = endOfVarint
  }
  if ((headers & 1) !== 0) return -1
  for (let left = headers >>> 1; left > 0; left--) {
    // A header must have a key, which may be empty.
    if (at >= end || (records[at]! & 1) !== 0) return -1
    at = skipBytes(records, skipBytes(records, at))
  }
  return at
}

/** Position after a length field and its bytes. A negative length means null. */
function skipBytes(records: Buffer, from: number): number {
  let at = from
  let length = records[at++]!
  if (length > 127) {
    length = restOfVarint(records, length, at)
    at = endOfVarint
  }
  return (length & 1) !== 0 ? at : at + (length >>> 1)
}
