// Reads the records of a batch one after another. Keys and values are views of the batch or of its decompressed bytes.
// An invalid record causes ERR_CORRUPT_BATCH, invalid compressed data ERR_COMPRESSION, and data beyond the caller's
// limit ERR_TOO_LARGE. The format is that of Kafka's DefaultRecord.java.
import { isFailure } from '../failure.ts'
import type { Offset, TimestampMs } from '../types.ts'
import {
  BATCH_HEADER_BYTES,
  baseOffset,
  baseTimestamp,
  compressionOf,
  corrupt,
  maxTimestamp,
  recordCount,
  sizeInBytes,
  timestampTypeOf
} from './batch.ts'
import { decompress } from './compression.ts'

/** Limit on the decompressed size of a batch. The limit equals the default of socket.request.max.bytes, so a client
 *  cannot send more data with compression than without. */
export const MAX_DECOMPRESSED_BYTES = 104857600

export interface RecordHeader {
  readonly key: string
  readonly value: Buffer | null
}

export interface LogRecord {
  readonly offset: Offset
  readonly timestamp: TimestampMs
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly headers: RecordHeader[]
}

export interface DecodeLimits {
  /** Limit on the decompressed size of the records. */
  readonly maxBytes?: number
  /** Records below this offset are skipped, which is much cheaper than decoding them. */
  readonly fromOffset?: Offset
  /** Records with another key are skipped likewise. */
  readonly key?: Uint8Array | undefined
  /** The records of the batch, if the caller has decompressed them. */
  readonly payload?: Buffer | undefined
}

/** Iterates over the records of a batch without creating objects. The fields describe the record reached by the last
 *  `next()`. `decodeRecords` is more convenient where speed does not matter. */
export class RecordCursor {
  /** The records of the batch, decompressed. */
  readonly payload: Buffer
  /** The positions where the current record begins (with its length field) and ends. */
  start = 0
  end = 0
  /** Size of the current record without its length field. */
  sizeInBytes = 0
  timestampDelta = 0
  offsetDelta = 0
  /** Position after the offset delta, where key, value and headers begin. */
  bodyAt = 0
  keyAt = 0
  /** -1: no key. */
  keyLength = -1
  valueAt = 0
  /** -1: no value (in a compacted topic a tombstone). */
  valueLength = -1
  headersAt = 0
  headerCount = 0
  /** These describe the header reached by the last `readHeader()`. */
  headerKeyAt = 0
  headerKeyLength = 0
  headerValueAt = 0
  headerValueLength = -1
  readonly #count: number
  #seen = 0
  #at = 0
  /** Reading beyond this position is an error. The position is the end of the current record, or the end of the payload
   *  while the record's length field is being read. */
  #limit = 0

  constructor(buffer: Buffer, position: number, limits: DecodeLimits = {}) {
    const body = buffer.subarray(position + BATCH_HEADER_BYTES, position + sizeInBytes(buffer, position))
    const codec = compressionOf(buffer, position)
    this.#count = recordCount(buffer, position)
    if (this.#count < 0) throw corrupt(`a batch cannot have ${this.#count} records`)
    // Kafka's cleaner writes batches without records. They have no payload, even if a codec is set.
    const isPlain = codec === 'none' || (this.#count === 0 && body.length === 0)
    this.payload = isPlain
      ? body
      : (limits.payload ?? decompress(codec, body, limits.maxBytes ?? MAX_DECOMPRESSED_BYTES))
  }

  /** Moves to the next record. Returns false after the last record. Throws if extra bytes follow the last record. */
  next(): boolean {
    const payload = this.payload
    if (this.#seen === this.#count) {
      if (this.end !== payload.length) throw corrupt(`${payload.length - this.end} bytes follow the last record`)
      return false
    }
    this.start = this.end
    this.#at = this.start
    this.#limit = payload.length
    const length = this.#varint()
    if (length < 0 || length > payload.length - this.#at) {
      throw corrupt(`record ${this.#seen} of ${this.#count} has ${length} bytes, ${payload.length - this.#at} are left`)
    }
    this.sizeInBytes = length
    this.end = this.#limit = this.#at + length
    this.#byte() // Attributes are unused.
    this.timestampDelta = this.#varlong()
    this.offsetDelta = this.#varint()
    this.bodyAt = this.#at
    this.keyLength = this.#length()
    this.keyAt = this.#skip(this.keyLength)
    this.valueLength = this.#length()
    this.valueAt = this.#skip(this.valueLength)
    this.headerCount = this.#varint()
    this.headersAt = this.#at
    if (this.headerCount < 0) throw corrupt(`a record cannot have ${this.headerCount} headers`)
    this.#skipHeaders()
    if (this.#at !== this.end) throw corrupt(`${this.end - this.#at} extra bytes follow the last header of a record`)
    this.#seen++
    return true
  }

  /** Returns to the start without decompressing again. */
  rewind(): void {
    this.#seen = 0
    this.start = this.end = 0
  }

  get key(): Buffer | null {
    return this.keyLength < 0 ? null : this.payload.subarray(this.keyAt, this.keyAt + this.keyLength)
  }

  /** Compares from the end, because the keys of a topic often begin alike. */
  hasKey(key: Uint8Array): boolean {
    if (this.keyLength !== key.length) return false
    for (let i = key.length - 1; i >= 0; i--) {
      if (this.payload[this.keyAt + i] !== key[i]) return false
    }
    return true
  }

  get value(): Buffer | null {
    return this.valueLength < 0 ? null : this.payload.subarray(this.valueAt, this.valueAt + this.valueLength)
  }

  get headers(): RecordHeader[] {
    const headers: RecordHeader[] = []
    for (let i = 0; i < this.headerCount; i++) {
      this.readHeader(i)
      const { headerKeyAt: keyAt, headerValueAt: at, headerValueLength: length } = this
      const value = length < 0 ? null : this.payload.subarray(at, at + length)
      headers.push({ key: this.payload.toString('utf8', keyAt, keyAt + this.headerKeyLength), value })
    }
    return headers
  }

  /** The headers of the current record must be read in order, from index 0. */
  readHeader(index: number): void {
    if (index === 0) this.#at = this.headersAt
    this.headerKeyLength = this.#varint()
    this.headerKeyAt = this.#skip(this.headerKeyLength)
    this.headerValueLength = this.#length()
    this.headerValueAt = this.#skip(this.headerValueLength)
  }

  #skipHeaders(): void {
    for (let i = 0; i < this.headerCount; i++) {
      const keyLength = this.#varint()
      if (keyLength < 0) throw corrupt('a record header has no key')
      this.#skip(keyLength)
      this.#skip(this.#length())
    }
  }

  /** Every negative length means null, as in Kafka. */
  #length(): number {
    const length = this.#varint()
    return length < 0 ? -1 : length
  }

  #skip(length: number): number {
    const at = this.#at
    if (length > this.#limit - at)
      throw corrupt(`a record needs ${length} more bytes, but only ${this.#limit - at} are left`)
    if (length > 0) this.#at = at + length
    return at
  }

  #byte(): number {
    if (this.#at >= this.#limit) throw corrupt('a record ends too early')
    return this.payload[this.#at++]!
  }

  /** Zigzag-encoded, at most 5 bytes, not necessarily the shortest form (ByteUtils.java). */
  #varint(): number {
    let byte = this.#byte()
    let value = byte & 127
    for (let shift = 7; byte > 127; shift += 7) {
      if (shift > 28) throw corrupt('a varint of more than 5 bytes')
      byte = this.#byte()
      value |= (byte & 127) << shift
    }
    return (value >>> 1) ^ -(value & 1)
  }

  /** Zigzag-encoded, at most 10 bytes. Values beyond 2^53 are inexact, but never infinite; callers that store the
   *  timestamp check it with Number.isSafeInteger. */
  #varlong(): number {
    let byte = this.#byte()
    const isNegative = (byte & 1) === 1
    let magnitude = (byte & 127) >>> 1
    let scale = 64
    for (let count = 1; byte > 127; count++) {
      if (count === 10) throw corrupt('a varlong of more than 10 bytes')
      byte = this.#byte()
      magnitude += (count === 9 ? byte & 1 : byte & 127) * scale
      scale *= 128
    }
    return isNegative ? -magnitude - 1 : magnitude
  }
}

/** Yields the records of the batch at `position`. If the batch was not checked before, an invalid record may cause an
 *  error after earlier records were yielded. */
export function* decodeRecords(
  buffer: Buffer,
  position: number,
  limits?: DecodeLimits
): Generator<LogRecord, void, undefined> {
  const cursor = new RecordCursor(buffer, position, limits)
  const firstOffset = baseOffset(buffer, position)
  const firstTimestamp = baseTimestamp(buffer, position)
  const appendTime = timestampTypeOf(buffer, position) === 'LogAppendTime' ? maxTimestamp(buffer, position) : undefined
  const fromDelta = (limits?.fromOffset ?? 0) - firstOffset
  const key = limits?.key
  while (cursor.next()) {
    if (cursor.offsetDelta < fromDelta) continue
    if (key !== undefined && !cursor.hasKey(key)) continue
    yield {
      offset: firstOffset + cursor.offsetDelta,
      timestamp: appendTime ?? firstTimestamp + cursor.timestampDelta,
      key: cursor.key,
      value: cursor.value,
      headers: cursor.headers
    }
  }
}

/** True if the error means that a batch has invalid content. */
export function isBadBatch(error: unknown): boolean {
  return (
    isFailure(error, 'ERR_CORRUPT_BATCH') || isFailure(error, 'ERR_COMPRESSION') || isFailure(error, 'ERR_TOO_LARGE')
  )
}
