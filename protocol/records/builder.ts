// Builds record batches (magic 2) for the coordinators, the metadata log, clients and tests. Batches from clients are
// rebuilt only if the topic requires another codec, or if the offsets of the records are not consecutive.
import { MoldauError } from '../failure.ts'
import type { LeaderEpoch, Offset, TimestampMs } from '../types.ts'
import {
  attributesOf,
  BATCH_HEADER_BYTES,
  type Codec,
  NO_LEADER_EPOCH,
  NO_PRODUCER_ID,
  NO_SEQUENCE,
  NO_TIMESTAMP,
  setCodec,
  type TimestampType,
  writeHeader
} from './batch.ts'
import { compress } from './compression.ts'
import { MAX_DECOMPRESSED_BYTES, RecordCursor } from './records.ts'

export interface RecordDraft {
  readonly timestamp: TimestampMs
  readonly key: Uint8Array | null
  readonly value: Uint8Array | null
  readonly headers?: readonly { readonly key: string; readonly value: Uint8Array | null }[]
  /** Relative to the base offset. Default: the index of the record. */
  readonly offsetDelta?: number
}

export interface BatchDraft {
  readonly baseOffset?: Offset
  readonly partitionLeaderEpoch?: LeaderEpoch
  readonly compression?: Codec
  readonly level?: number
  readonly timestampType?: TimestampType
  /** If the timestamp type is LogAppendTime, this is the timestamp of all records. Default: the largest timestamp of
   *  the records. */
  readonly maxTimestamp?: TimestampMs
  readonly producerId?: number
  readonly producerEpoch?: number
  readonly baseSequence?: number
  readonly transactional?: boolean
  readonly control?: boolean
  /** The time from which the tombstones of this batch may be removed (KIP-534). Only the cleaner sets it. */
  readonly deleteHorizonMs?: TimestampMs
  /** Default: the offset delta of the last record. The value is larger if the cleaner has removed the last records. */
  readonly lastOffsetDelta?: number
  readonly records: readonly RecordDraft[]
}

/** A string is written as UTF-8. */
export type RecordField = Uint8Array | string | null

export interface RecordContent {
  readonly key: RecordField
  readonly value: RecordField
  readonly headers?: readonly { readonly key: string; readonly value: RecordField }[]
}

/** Up to this length, a loop over an ASCII string is faster than a call into Node's native code. */
const SHORT_TEXT = 32

/** A growing buffer of encoded records. */
export class RecordsWriter {
  #bytes: Buffer
  #length: number

  /** The first `headerBytes` are left for the caller to fill, and count as written. */
  constructor(sizeHint = 256, headerBytes = 0) {
    this.#bytes = Buffer.allocUnsafe(headerBytes + sizeHint)
    this.#length = headerBytes
  }

  get sizeInBytes(): number {
    return this.#length
  }

  /** A view of the written bytes. */
  get written(): Buffer {
    return this.#bytes.subarray(0, this.#length)
  }

  record(timestampDelta: number, offsetDelta: number, { key, value, headers = [] }: RecordContent): void {
    const keyLength = lengthOf(key)
    const valueLength = lengthOf(value)
    let size = 1 + sizeOfVarlong(timestampDelta) + sizeOfVarint(offsetDelta)
    size += sizeOfField(keyLength) + sizeOfField(valueLength) + sizeOfVarint(headers.length)
    for (const header of headers) size += sizeOfField(lengthOf(header.key)) + sizeOfField(lengthOf(header.value))
    this.#begin(size, timestampDelta, offsetDelta)
    this.#field(key, keyLength)
    this.#field(value, valueLength)
    this.#varint(headers.length)
    for (const header of headers) {
      this.#field(header.key, lengthOf(header.key))
      this.#field(header.value, lengthOf(header.value))
    }
  }

  /** Writes a record whose key, value and headers are already encoded. */
  recordOf(timestampDelta: number, offsetDelta: number, body: Uint8Array): void {
    this.#begin(
      1 + sizeOfVarlong(timestampDelta) + sizeOfVarint(offsetDelta) + body.length,
      timestampDelta,
      offsetDelta
    )
    this.#put(body)
  }

  #begin(size: number, timestampDelta: number, offsetDelta: number): void {
    this.#reserve(size + 5)
    this.#varint(size)
    this.#bytes[this.#length++] = 0
    this.#varlong(timestampDelta)
    this.#varint(offsetDelta)
  }

  #reserve(more: number): void {
    if (this.#length + more <= this.#bytes.length) return
    const larger = Buffer.allocUnsafe(Math.max(this.#length + more, this.#bytes.length * 2))
    this.#bytes.copy(larger, 0, 0, this.#length)
    this.#bytes = larger
  }

  #varint(value: number): void {
    let rest = ((value << 1) ^ (value >> 31)) >>> 0
    while (rest > 127) {
      this.#bytes[this.#length++] = (rest & 127) | 128
      rest >>>= 7
    }
    this.#bytes[this.#length++] = rest
  }

  #varlong(value: number): void {
    if (value >= -0x40000000 && value <= 0x3fffffff) {
      this.#varint(value)
      return
    }
    // Zigzag encoding doubles the value, which would lose precision beyond 2^52. So the low six bits are encoded
    // separately.
    const magnitude = value < 0 ? -value - 1 : value
    let rest = Math.floor(magnitude / 64)
    this.#bytes[this.#length++] = (magnitude % 64) * 2 + (value < 0 ? 1 : 0) + (rest > 0 ? 128 : 0)
    while (rest > 0) {
      const low = rest % 128
      rest = Math.floor(rest / 128)
      this.#bytes[this.#length++] = low + (rest > 0 ? 128 : 0)
    }
  }

  #field(field: RecordField, length: number): void {
    this.#varint(length)
    if (typeof field === 'string') this.#text(field, length)
    else if (field !== null) this.#put(field)
  }

  #text(text: string, length: number): void {
    const bytes = this.#bytes
    const at = this.#length
    if (length !== text.length) bytes.write(text, at, length)
    else if (length > SHORT_TEXT) bytes.write(text, at, length, 'latin1')
    else for (let i = 0; i < length; i++) bytes[at + i] = text.charCodeAt(i)
    this.#length = at + length
  }

  #put(bytes: Uint8Array): void {
    this.#bytes.set(bytes, this.#length)
    this.#length += bytes.length
  }
}

function sizeOfVarint(value: number): number {
  let rest = ((value << 1) ^ (value >> 31)) >>> 0
  let size = 1
  for (; rest > 127; rest >>>= 7) size++
  return size
}

function sizeOfVarlong(value: number): number {
  let size = 1
  for (let rest = Math.floor((value < 0 ? -value - 1 : value) / 64); rest > 0; rest = Math.floor(rest / 128)) size++
  return size
}

/** In bytes, or -1 for null. */
function lengthOf(field: RecordField): number {
  if (typeof field !== 'string') return field === null ? -1 : field.length
  if (field.length > SHORT_TEXT) return Buffer.byteLength(field)
  for (let i = 0; i < field.length; i++) if (field.charCodeAt(i) > 127) return Buffer.byteLength(field)
  return field.length
}

function sizeOfField(length: number): number {
  return length < 0 ? 1 : sizeOfVarint(length) + length
}

/** Builds a batch from encoded records. */
export function sealBatch(draft: Omit<BatchDraft, 'records'>, header: BatchFrame, records: Buffer): Buffer {
  const codec = draft.compression ?? 'none'
  const body = codec === 'none' || header.recordCount === 0 ? records : compress(codec, records, draft.level)
  const size = BATCH_HEADER_BYTES + body.length
  if (size > 0x7fffffff) throw new MoldauError('ERR_TOO_LARGE', `a batch of ${size} bytes`)
  const batch = Buffer.allocUnsafe(size)
  body.copy(batch, BATCH_HEADER_BYTES)
  writeHeader(batch, {
    baseOffset: draft.baseOffset ?? 0,
    partitionLeaderEpoch: draft.partitionLeaderEpoch ?? NO_LEADER_EPOCH,
    attributes: attributesOf({
      compression: codec,
      timestampType: draft.timestampType ?? 'CreateTime',
      transactional: draft.transactional ?? false,
      control: draft.control ?? false,
      deleteHorizon: draft.deleteHorizonMs !== undefined
    }),
    producerId: draft.producerId ?? NO_PRODUCER_ID,
    producerEpoch: draft.producerEpoch ?? -1,
    baseSequence: draft.baseSequence ?? NO_SEQUENCE,
    lastOffsetDelta: header.lastOffsetDelta,
    baseTimestamp: header.baseTimestamp,
    maxTimestamp: header.maxTimestamp,
    recordCount: header.recordCount
  })
  return batch
}

/** Returns a copy of the batch in another codec. Throws ERR_TOO_LARGE if it decompresses to more than `maxBytes`. */
export function withCodec(batch: Buffer, codec: Codec, maxBytes = MAX_DECOMPRESSED_BYTES): Buffer {
  const { payload } = new RecordCursor(batch, 0, { maxBytes })
  const copy = Buffer.concat([batch.subarray(0, BATCH_HEADER_BYTES), compress(codec, payload)])
  setCodec(copy, codec)
  return copy
}

/** The header fields that depend on the records. */
export interface BatchFrame {
  readonly lastOffsetDelta: number
  readonly baseTimestamp: TimestampMs
  readonly maxTimestamp: TimestampMs
  readonly recordCount: number
}

/** Builds a batch from records. The cleaner also writes batches without records, to preserve offsets and sequence
 *  numbers. */
export function buildBatch(draft: BatchDraft): Buffer {
  const { records } = draft
  const baseTimestamp = draft.deleteHorizonMs ?? records[0]?.timestamp ?? NO_TIMESTAMP
  const writer = new RecordsWriter()
  let maxTimestamp = NO_TIMESTAMP
  let lastOffsetDelta = -1
  records.forEach((record, index) => {
    const offsetDelta = record.offsetDelta ?? index
    writer.record(record.timestamp - baseTimestamp, offsetDelta, record)
    maxTimestamp = Math.max(maxTimestamp, record.timestamp)
    lastOffsetDelta = Math.max(lastOffsetDelta, offsetDelta)
  })
  const frame = {
    lastOffsetDelta: draft.lastOffsetDelta ?? lastOffsetDelta,
    baseTimestamp,
    maxTimestamp: draft.maxTimestamp ?? maxTimestamp,
    recordCount: records.length
  }
  return sealBatch(draft, frame, writer.written)
}
