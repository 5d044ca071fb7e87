// Accessors for a record batch (magic 2) in a buffer: (buffer, position) -> field, without copies or objects. Lengths
// are reliable only after `checkBatch`. The layout is that of Kafka's DefaultRecordBatch.java. Base offset and leader
// epoch are not covered by the checksum, so the leader can set them in place.
import { MoldauError } from '../failure.ts'
import type { LeaderEpoch, Offset, TimestampMs } from '../types.ts'
import { crc32c } from './crc32c.ts'

/** Size of the base offset and the length field together. The value of the length field does not include these
 *  bytes. */
export const LOG_OVERHEAD = 12
export const BATCH_HEADER_BYTES = 61
export const NO_TIMESTAMP = -1
export const NO_PRODUCER_ID = -1
export const NO_SEQUENCE = -1
export const NO_LEADER_EPOCH = -1
export const MAGIC = 2
/** The shortest message of magic 0 or 1 has this length. A smaller length is an error (Records.java,
 *  LegacyRecord.java). */
const SHORTEST_LEGACY = 14

const MAGIC_AT = 16
const CRC_AT = 17
const ATTRIBUTES_AT = 21
/** The checksum covers the bytes from this position to the end of the batch. */
export const CHECKED_FROM = ATTRIBUTES_AT
const MAX_TIMESTAMP_AT = 35
const TWO_32 = 2 ** 32
const SEQUENCES = 2 ** 31

const CODEC_MASK = 7
const LOG_APPEND_TIME_BIT = 8
const TRANSACTIONAL_BIT = 16
const CONTROL_BIT = 32
const DELETE_HORIZON_BIT = 64

/** The codecs, indexed by their number in the attributes. */
export const CODECS = ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const
export type Codec = (typeof CODECS)[number]
export type TimestampType = 'CreateTime' | 'LogAppendTime'

export interface AttributeParts {
  readonly compression?: Codec
  readonly timestampType?: TimestampType
  readonly transactional?: boolean
  readonly control?: boolean
  readonly deleteHorizon?: boolean
}

export function attributesOf(of: AttributeParts): number {
  let bits: number = CODECS.indexOf(of.compression ?? 'none')
  if (of.timestampType === 'LogAppendTime') bits |= LOG_APPEND_TIME_BIT
  if (of.transactional) bits |= TRANSACTIONAL_BIT
  if (of.control) bits |= CONTROL_BIT
  if (of.deleteHorizon) bits |= DELETE_HORIZON_BIT
  return bits
}

export function int64(buffer: Buffer, at: number): number {
  return buffer.readInt32BE(at) * TWO_32 + buffer.readUInt32BE(at + 4)
}

/** Writes an int64, clamping the value to the int64 range. Clamping is needed because values beyond 2^53 are rounded
 *  when they are read, and the rounded value can be 2^63, which does not fit. */
export function putInt64(buffer: Buffer, value: number, at: number): void {
  const high = Math.floor(value / TWO_32)
  if (high > 0x7fffffff) {
    buffer.writeInt32BE(0x7fffffff, at)
    buffer.writeInt32BE(-1, at + 4)
    return
  }
  buffer.writeInt32BE(Math.max(high, -0x80000000), at)
  buffer.writeUInt32BE(value - high * TWO_32, at + 4)
}

// Fields that exist in batches of every magic.
export const baseOffset = (buffer: Buffer, position: number): Offset => int64(buffer, position)
/** Number of bytes after the length field. */
export const batchLength = (buffer: Buffer, position: number): number => buffer.readInt32BE(position + 8)
export const sizeInBytes = (buffer: Buffer, position: number): number => LOG_OVERHEAD + batchLength(buffer, position)
export const magic = (buffer: Buffer, position: number): number => buffer.readInt8(position + MAGIC_AT)

// Fields that exist only in batches of magic 2.
export const partitionLeaderEpoch = (buffer: Buffer, position: number): LeaderEpoch => buffer.readInt32BE(position + 12)
export const crc = (buffer: Buffer, position: number): number => buffer.readUInt32BE(position + CRC_AT)
export const attributes = (buffer: Buffer, position: number): number => buffer.readInt16BE(position + ATTRIBUTES_AT)
export const lastOffsetDelta = (buffer: Buffer, position: number): number => buffer.readInt32BE(position + 23)
/** Base of the record timestamps. If the batch has a delete horizon, this field holds the horizon (KIP-534). */
export const baseTimestamp = (buffer: Buffer, position: number): TimestampMs => int64(buffer, position + 27)
export const maxTimestamp = (buffer: Buffer, position: number): TimestampMs =>
  int64(buffer, position + MAX_TIMESTAMP_AT)
export const producerId = (buffer: Buffer, position: number): number => int64(buffer, position + 43)
export const producerEpoch = (buffer: Buffer, position: number): number => buffer.readInt16BE(position + 51)
export const baseSequence = (buffer: Buffer, position: number): number => buffer.readInt32BE(position + 53)
export const recordCount = (buffer: Buffer, position: number): number => buffer.readInt32BE(position + 57)

export const lastOffset = (buffer: Buffer, position: number): Offset =>
  baseOffset(buffer, position) + lastOffsetDelta(buffer, position)
/** Number of the codec; 5 to 7 are not assigned. */
export const codecNumber = (buffer: Buffer, position: number): number => attributes(buffer, position) & CODEC_MASK
export const isTransactional = (buffer: Buffer, position: number): boolean =>
  (attributes(buffer, position) & TRANSACTIONAL_BIT) !== 0
export const isControl = (buffer: Buffer, position: number): boolean =>
  (attributes(buffer, position) & CONTROL_BIT) !== 0
export const hasDeleteHorizon = (buffer: Buffer, position: number): boolean =>
  (attributes(buffer, position) & DELETE_HORIZON_BIT) !== 0
export const timestampTypeOf = (buffer: Buffer, position: number): TimestampType =>
  (attributes(buffer, position) & LOG_APPEND_TIME_BIT) !== 0 ? 'LogAppendTime' : 'CreateTime'

/** Throws ERR_CORRUPT_BATCH for an unassigned codec number. */
export function compressionOf(buffer: Buffer, position: number): Codec {
  const codec = CODECS[codecNumber(buffer, position)]
  if (codec === undefined) throw corrupt(`no codec has number ${codecNumber(buffer, position)}`)
  return codec
}

/** The sequence number after 2^31-1 is 0. */
export const sequenceAfter = (sequence: number, steps: number): number => (sequence + steps) % SEQUENCES
/** Sequence number of the last record, even if compaction has removed that record; -1 if the batch has no sequence
 *  numbers. */
export function lastSequence(buffer: Buffer, position: number): number {
  const first = baseSequence(buffer, position)
  return first < 0 ? NO_SEQUENCE : sequenceAfter(first, lastOffsetDelta(buffer, position))
}

export function setBaseOffset(buffer: Buffer, position: number, offset: Offset): void {
  putInt64(buffer, offset, position)
}

export function setPartitionLeaderEpoch(buffer: Buffer, position: number, epoch: LeaderEpoch): void {
  buffer.writeInt32BE(epoch, position + 12)
}

/** Sets the largest timestamp and the timestamp type, and updates the checksum. Also clears the delete horizon, because
 *  only the cleaner may set it. */
export function setMaxTimestampAndType(
  buffer: Buffer,
  position: number,
  timestamp: TimestampMs,
  type: TimestampType
): void {
  const others = attributes(buffer, position) & ~(LOG_APPEND_TIME_BIT | DELETE_HORIZON_BIT)
  buffer.writeInt16BE(type === 'LogAppendTime' ? others | LOG_APPEND_TIME_BIT : others, position + ATTRIBUTES_AT)
  putInt64(buffer, timestamp, position + MAX_TIMESTAMP_AT)
  setCrc(buffer, position)
}

/** Corrects the header of a batch whose records were replaced by the same records in another codec. */
export function setCodec(batch: Buffer, codec: Codec): void {
  batch.writeInt32BE(batch.length - LOG_OVERHEAD, 8)
  batch.writeInt16BE((attributes(batch, 0) & ~CODEC_MASK) | CODECS.indexOf(codec), ATTRIBUTES_AT)
  setCrc(batch, 0)
}

export function setCrc(buffer: Buffer, position: number): void {
  buffer.writeUInt32BE(computeCrc(buffer, position), position + CRC_AT)
}

export function hasRightCrc(buffer: Buffer, position: number, checksum?: (bytes: Buffer) => number): boolean {
  return computeCrc(buffer, position, checksum) === crc(buffer, position)
}

function computeCrc(buffer: Buffer, position: number, checksum: (bytes: Buffer) => number = crc32c): number {
  return checksum(buffer.subarray(position + ATTRIBUTES_AT, position + sizeInBytes(buffer, position)))
}

/** The header for some records of `batch`, which keep their deltas. Its checksum is not valid. */
export function headerOfPart(
  batch: Buffer,
  part: { bytes: number; count: number; lastOffsetDelta: number },
  codec: Codec = 'none'
): Buffer {
  const header = Buffer.from(batch.subarray(0, BATCH_HEADER_BYTES))
  header.writeInt32BE(BATCH_HEADER_BYTES - LOG_OVERHEAD + part.bytes, 8)
  header.writeInt16BE((attributes(batch, 0) & ~CODEC_MASK) | CODECS.indexOf(codec), ATTRIBUTES_AT)
  header.writeInt32BE(part.lastOffsetDelta, 23)
  header.writeInt32BE(part.count, 57)
  return header
}

export interface BatchHeader {
  readonly baseOffset: Offset
  readonly partitionLeaderEpoch: LeaderEpoch
  readonly attributes: number
  readonly lastOffsetDelta: number
  readonly baseTimestamp: TimestampMs
  readonly maxTimestamp: TimestampMs
  readonly producerId: number
  readonly producerEpoch: number
  readonly baseSequence: number
  readonly recordCount: number
}

/** Writes the header and the checksum of the batch in `buffer`, whose records are already in place. */
export function writeHeader(buffer: Buffer, header: BatchHeader): void {
  putInt64(buffer, header.baseOffset, 0)
  buffer.writeInt32BE(buffer.length - LOG_OVERHEAD, 8)
  buffer.writeInt32BE(header.partitionLeaderEpoch, 12)
  buffer.writeInt8(MAGIC, MAGIC_AT)
  buffer.writeInt16BE(header.attributes, ATTRIBUTES_AT)
  buffer.writeInt32BE(header.lastOffsetDelta, 23)
  putInt64(buffer, header.baseTimestamp, 27)
  putInt64(buffer, header.maxTimestamp, MAX_TIMESTAMP_AT)
  putInt64(buffer, header.producerId, 43)
  buffer.writeInt16BE(header.producerEpoch, 51)
  buffer.writeInt32BE(header.baseSequence, 53)
  buffer.writeInt32BE(header.recordCount, 57)
  setCrc(buffer, 0)
}

export function corrupt(what: string): MoldauError {
  return new MoldauError('ERR_CORRUPT_BATCH', what)
}

/** Throws ERR_CORRUPT_BATCH unless a whole batch of magic 2 with a valid checksum begins at `position`. */
export function checkBatch(buffer: Buffer, position: number): void {
  const available = buffer.length - position
  if (available < BATCH_HEADER_BYTES) throw corrupt(`a batch header has 61 bytes, only ${available} are left`)
  if (magic(buffer, position) !== MAGIC) throw corrupt(`magic ${magic(buffer, position)} is not 2`)
  const size = sizeInBytes(buffer, position)
  if (size < BATCH_HEADER_BYTES) throw corrupt(`a batch of ${size} bytes is shorter than its header`)
  if (size > available) throw corrupt(`a batch has ${size} bytes, only ${available} are left`)
  if (!hasRightCrc(buffer, position)) throw corrupt('the checksum is wrong')
}

/** The size of the whole batches with valid checksums with which `buffer` begins. */
export function soundBytes(buffer: Buffer): number {
  let end = 0
  while (buffer.length - end >= BATCH_HEADER_BYTES && magic(buffer, end) === MAGIC) {
    const size = sizeInBytes(buffer, end)
    if (size < BATCH_HEADER_BYTES || size > buffer.length - end || !hasRightCrc(buffer, end)) break
    end += size
  }
  return end
}

/** Returns the position after the batch, or -1 if the buffer ends within the batch. Callers ignore an incomplete batch.
 *  Throws ERR_CORRUPT_BATCH if the bytes cannot be the beginning of a batch (ByteBufferLogInputStream.java). */
export function endOfBatch(buffer: Buffer, position: number): number {
  const available = buffer.length - position
  if (available < LOG_OVERHEAD) return -1
  const length = batchLength(buffer, position)
  if (length < SHORTEST_LEGACY) throw corrupt(`a batch cannot have ${length} bytes`)
  if (available <= MAGIC_AT) return -1
  const found = magic(buffer, position)
  if (found < 0 || found > MAGIC) throw corrupt(`a batch has the unknown magic ${found}`)
  if (found === MAGIC && length < BATCH_HEADER_BYTES - LOG_OVERHEAD)
    throw corrupt(`a batch cannot have ${length} bytes`)
  return length > available - LOG_OVERHEAD ? -1 : position + LOG_OVERHEAD + length
}

/** Yields the position of each whole batch, ignoring an incomplete one at the end. Does not verify checksums. */
export function* batchesOf(buffer: Buffer, from = 0): Generator<number, void, undefined> {
  let position = from
  for (;;) {
    const next = endOfBatch(buffer, position)
    if (next < 0) return
    yield position
    position = next
  }
}
