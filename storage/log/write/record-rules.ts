// Validates the records of a client's batch (LogValidator.java): their format, their timestamps, and, on compacted
// topics, their keys. A fast pass accepts most batches. Otherwise a slow pass reports each invalid record, and rebuilds
// the batch if the topic has its own codec or the records are not numbered 0, 1, 2 and so on.
import { ErrorCode } from '../../../protocol/errors.ts'
import { isFailure, type MoldauError } from '../../../protocol/failure.ts'
import {
  BATCH_HEADER_BYTES,
  baseSequence,
  baseTimestamp,
  type Codec,
  compressionOf,
  isTransactional,
  maxTimestamp,
  NO_TIMESTAMP,
  partitionLeaderEpoch,
  producerEpoch,
  producerId,
  recordCount,
  timestampTypeOf
} from '../../../protocol/records/batch.ts'
import { RecordsWriter, sealBatch } from '../../../protocol/records/builder.ts'
import { isBadBatch, MAX_DECOMPRESSED_BYTES, RecordCursor } from '../../../protocol/records/records.ts'
import { type RecordsSummary, summarizeRecords } from '../../../protocol/records/summary.ts'
import { checkZstdWindows } from '../../../protocol/records/zstd.ts'
import type { TimestampMs } from '../../../protocol/types.ts'
import type { LogConfig } from '../segments/config.ts'

/** Compressing data takes this many times as long as decompressing it. */
const COMPRESSION_COST = 8

export interface RecordError {
  readonly batchIndex: number
  readonly batchIndexErrorMessage: string
}

export interface Refusal {
  readonly kind: 'refused'
  readonly errorCode: number
  readonly errorMessage: string
  readonly recordErrors: readonly RecordError[]
}

/** A batch with valid records. */
export interface Checked {
  readonly kind: 'checked'
  readonly batch: Buffer
  /** Largest timestamp of the records themselves. The timestamp in the batch header may differ. */
  readonly maxTimestamp: TimestampMs
  /** As in ValidBatch. */
  readonly decompressed?: Buffer
}

export function refuse(errorCode: number, errorMessage: string, recordErrors: readonly RecordError[] = []): Refusal {
  return { kind: 'refused', errorCode, errorMessage, recordErrors }
}

/** Whether the individual records of the batch must be validated. Their validation is skipped only if the batch is
 *  compressed, moldau.check.compressed.batches is false, and no setting of the topic requires a look at the records. */
export function needsRecords(batch: Buffer, config: LogConfig, nowMs: TimestampMs): boolean {
  if (config.checksCompressedBatches || compressionOf(batch, 0) === 'none') return true
  if (config.compacts || config.maxDecompressedMessageBytes < MAX_DECOMPRESSED_BYTES) return true
  if (targetCodec(batch, config) !== compressionOf(batch, 0)) return true
  const isAppendTime = timestampTypeOf(batch, 0) === 'LogAppendTime'
  if (isAppendTime || config.messageTimestampType === 'LogAppendTime') return isAppendTime
  const largest = maxTimestamp(batch, 0)
  if (!Number.isSafeInteger(largest) || largest < baseTimestamp(batch, 0)) return true
  return largest - nowMs > config.messageTimestampAfterMaxMs || config.messageTimestampBeforeMaxMs !== Infinity
}

/** Checks the records of a batch. Returns 'long-work' if this would take longer than decompressing `quickBytes`
 *  bytes. */
export function checkRecords(
  batch: Buffer,
  config: LogConfig,
  nowMs: TimestampMs,
  quickBytes: number
): Checked | Refusal | 'long-work' {
  const limitBytes = config.maxDecompressedBatchBytes ?? MAX_DECOMPRESSED_BYTES
  try {
    const count = recordCount(batch, 0)
    const codec = compressionOf(batch, 0)
    const target = targetCodec(batch, config)
    const quickLimit = target !== codec && target !== 'none' ? quickBytes / COMPRESSION_COST : quickBytes
    if (quickLimit < quickBytes && batch.length > quickLimit) return 'long-work'
    const maxBytes = Math.min(quickBytes, limitBytes)
    const cursor = codec === 'none' ? null : new RecordCursor(batch, 0, { maxBytes })
    if (codec === 'zstd') checkZstdWindows(batch.subarray(BATCH_HEADER_BYTES))
    const summary = cursor
      ? summarizeRecords(cursor.payload, 0, count)
      : summarizeRecords(batch, BATCH_HEADER_BYTES, count)
    if (summary !== null && isAllowed(summary, batch, codec, config, nowMs)) {
      const largest = baseTimestamp(batch, 0) + summary.largestTimestampDelta
      return cursor && config.schemaChecks && Number.isFinite(quickBytes)
        ? { kind: 'checked', batch, maxTimestamp: largest, decompressed: cursor.payload }
        : { kind: 'checked', batch, maxTimestamp: largest }
    }
    if ((cursor?.payload ?? batch).length > quickLimit) return 'long-work'
    return checkEach(cursor ?? new RecordCursor(batch, 0), batch, config, nowMs)
  } catch (error) {
    if (!isBadBatch(error)) throw error
    const isTooLarge = isFailure(error, 'ERR_TOO_LARGE')
    if (isTooLarge && quickBytes < limitBytes) return 'long-work'
    const code = isTooLarge ? ErrorCode.MESSAGE_TOO_LARGE : ErrorCode.INVALID_RECORD
    return refuse(code, (error as MoldauError).message)
  }
}

function targetCodec(batch: Buffer, config: LogConfig): Codec {
  const { compressionType } = config
  if (compressionType === 'producer') return compressionOf(batch, 0)
  return compressionType === 'uncompressed' ? 'none' : compressionType
}

/** Returns true if all records are valid and the batch can be stored unchanged. Returns false if this is not certain,
 *  so that the slow pass has to decide. */
function isAllowed(
  summary: RecordsSummary,
  batch: Buffer,
  codec: Codec,
  config: LogConfig,
  nowMs: TimestampMs
): boolean {
  if (!summary.isNumbered || targetCodec(batch, config) !== codec) return false
  if (config.compacts && summary.hasNullKey) return false
  if (codec !== 'none' && summary.longestRecordBytes > config.maxDecompressedMessageBytes) return false
  if (config.messageTimestampType === 'LogAppendTime') return timestampTypeOf(batch, 0) === 'CreateTime'
  const base = baseTimestamp(batch, 0)
  const oldest = base + summary.smallestTimestampDelta
  const newest = base + summary.largestTimestampDelta
  if (!Number.isSafeInteger(oldest) || !Number.isSafeInteger(newest)) return false
  return nowMs - oldest <= config.messageTimestampBeforeMaxMs && newest - nowMs <= config.messageTimestampAfterMaxMs
}

/** Checks each record like Kafka's LogValidator.validateRecord. If one record is invalid, the whole batch is
 *  refused. */
function checkEach(cursor: RecordCursor, batch: Buffer, config: LogConfig, nowMs: TimestampMs): Checked | Refusal {
  const errors = new RecordErrors()
  const codec = compressionOf(batch, 0)
  const isAppendTime = timestampTypeOf(batch, 0) === 'LogAppendTime'
  const longest = codec === 'none' ? Number.POSITIVE_INFINITY : config.maxDecompressedMessageBytes
  const base = baseTimestamp(batch, 0)
  let largest = NO_TIMESTAMP
  let isNumbered = true
  for (let index = 0; cursor.next(); index++) {
    if (cursor.sizeInBytes > longest) {
      errors.add(index, `it has ${cursor.sizeInBytes} bytes, max.decompressed.message.bytes is ${longest}`)
    }
    if (config.compacts && cursor.keyLength < 0) errors.add(index, 'a record for a compacted topic must have a key')
    const timestamp = base + cursor.timestampDelta
    const wrong = timestampError(timestamp, isAppendTime, config, nowMs)
    if (wrong !== undefined) errors.addTimestamp(index, wrong)
    largest = Math.max(largest, timestamp)
    isNumbered &&= cursor.offsetDelta === index
  }
  if (errors.list.length > 0) return errors.refusal()
  const target = targetCodec(batch, config)
  const stays = isNumbered && target === codec
  return { kind: 'checked', batch: stays ? batch : rebuild(cursor, batch, target, config), maxTimestamp: largest }
}

class RecordErrors {
  readonly list: RecordError[] = []
  #isTimestamp = false

  add(batchIndex: number, batchIndexErrorMessage: string): void {
    this.list.push({ batchIndex, batchIndexErrorMessage })
  }

  addTimestamp(batchIndex: number, message: string): void {
    this.#isTimestamp = true
    this.add(batchIndex, message)
  }

  refusal(): Refusal {
    const code = this.#isTimestamp ? ErrorCode.INVALID_TIMESTAMP : ErrorCode.INVALID_RECORD
    const what = this.#isTimestamp ? 'timestamps that their topic does not allow' : 'records that their topic rejects'
    return refuse(code, `the batch has ${what}: ${this.list[0]?.batchIndexErrorMessage}`, this.list)
  }
}

/** Checks a timestamp like Kafka's LogValidator.validateTimestamp. `isAppendTime` is true if the batch claims that the
 *  broker has set its timestamps. */
function timestampError(
  timestamp: TimestampMs,
  isAppendTime: boolean,
  config: LogConfig,
  nowMs: TimestampMs
): string | undefined {
  if (!Number.isSafeInteger(timestamp)) return 'a timestamp beyond 2^53'
  if (config.messageTimestampType === 'LogAppendTime') {
    return isAppendTime ? 'only the broker may set the log append time' : undefined
  }
  if (timestamp === NO_TIMESTAMP) return undefined
  const { messageTimestampBeforeMaxMs: before, messageTimestampAfterMaxMs: after } = config
  if (nowMs - timestamp <= before && timestamp - nowMs <= after) return undefined
  return `timestamp ${timestamp} is not within [${nowMs - before}, ${nowMs + after}]`
}

/** Builds a batch with the same records, numbered 0, 1, 2 and so on, in the codec of the topic. */
function rebuild(cursor: RecordCursor, batch: Buffer, codec: Codec, config: LogConfig): Buffer {
  const writer = new RecordsWriter(cursor.payload.length + 64)
  let index = 0
  cursor.rewind()
  while (cursor.next()) {
    writer.recordOf(cursor.timestampDelta, index++, cursor.payload.subarray(cursor.bodyAt, cursor.end))
  }
  const level =
    codec === 'gzip' ? config.compressionGzipLevel : codec === 'zstd' ? config.compressionZstdLevel : undefined
  return sealBatch(
    {
      partitionLeaderEpoch: partitionLeaderEpoch(batch, 0),
      compression: codec,
      ...(level === undefined ? {} : { level }),
      producerId: producerId(batch, 0),
      producerEpoch: producerEpoch(batch, 0),
      baseSequence: baseSequence(batch, 0),
      transactional: isTransactional(batch, 0)
    },
    {
      lastOffsetDelta: index - 1,
      baseTimestamp: baseTimestamp(batch, 0),
      maxTimestamp: maxTimestamp(batch, 0),
      recordCount: index
    },
    writer.written
  )
}
