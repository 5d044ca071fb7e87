// Validates the batches that clients append. The checks and their order are Kafka's (ProduceRequest.validateRecords,
// UnifiedLog.analyzeAndValidateRecords, LogValidator.java). Everything that a reader or the broker relies on is
// checked: every record, even in compressed batches, and the largest timestamp in the header. With
// moldau.check.compressed.batches=false, the records of compressed batches are checked only if a rule of the topic
// requires it. Differences from Kafka:
//
// | Kafka | moldau |
// |---|---|
// | UNKNOWN_SERVER_ERROR for an invalid codec, invalid compressed data or varints of more than 5 bytes | INVALID_RECORD, which clients do not retry |
// | keeps the offset deltas of uncompressed records | numbers all records 0, 1, 2 and so on; otherwise two records could share an offset |
// | MESSAGE_TOO_LARGE for the batch size only | also for records that decompress to more than 100 MiB |
// | stores the delete horizon that a client sends | clears it; otherwise the cleaner would remove the client's tombstones at once |
// | accepts any int64 | timestamps beyond 2^53 are INVALID_TIMESTAMP, producer ids beyond 2^53 INVALID_RECORD |
import { ErrorCode } from '../../../protocol/errors.ts'
import { isFailure } from '../../../protocol/failure.ts'
import {
  BATCH_HEADER_BYTES,
  baseOffset,
  baseSequence,
  baseTimestamp,
  CODECS,
  checkBatch,
  codecNumber,
  endOfBatch,
  hasDeleteHorizon,
  isControl,
  isTransactional,
  lastOffsetDelta,
  MAGIC,
  magic,
  maxTimestamp,
  NO_TIMESTAMP,
  producerId,
  recordCount,
  setMaxTimestampAndType,
  timestampTypeOf
} from '../../../protocol/records/batch.ts'
import type { TimestampMs } from '../../../protocol/types.ts'
import type { LogConfig } from '../segments/config.ts'
import { type Checked, checkRecords, needsRecords, type RecordError, type Refusal, refuse } from './record-rules.ts'

export { type RecordError, type Refusal, refuse }

/** `validateQuickly` gives up on a batch that decompresses to more than this, so as not to block the event loop.
 *  Decompressing this many bytes takes 1 to 3 ms with any codec. */
export const QUICK_BYTES = 1024 * 1024

export interface ValidBatch {
  readonly kind: 'valid'
  /** The batch to append: either a view of the client's bytes or a rebuilt batch. Only the base offset and the leader
   *  epoch are not set yet. */
  readonly batch: Buffer
  /** -1 if the records keep their creation time. */
  readonly logAppendTimeMs: TimestampMs
  /** For a topic that checks schemas, `validateQuickly` may give the records that it has decompressed. */
  readonly decompressed?: Buffer
}

/** Validates the records that a client sent for one partition. May modify the bytes of `records`. Afterwards the bytes
 *  belong to the log, and the caller must not use them. */
export function validateClientBatch(records: Buffer, config: LogConfig, nowMs: TimestampMs): ValidBatch | Refusal {
  return validate(records, config, nowMs, Number.POSITIVE_INFINITY) as ValidBatch | Refusal
}

/** Like validateClientBatch, but returns 'long-work' without any change if the validation would block the event loop
 *  for several milliseconds. */
export function validateQuickly(
  records: Buffer,
  config: LogConfig,
  nowMs: TimestampMs
): ValidBatch | Refusal | 'long-work' {
  return validate(records, config, nowMs, QUICK_BYTES)
}

function validate(
  records: Buffer,
  config: LogConfig,
  nowMs: TimestampMs,
  quickBytes: number
): ValidBatch | Refusal | 'long-work' {
  const refusal = findBatch(records, config) ?? checkHeader(records)
  if (refusal !== undefined) return refusal
  const end = endOfBatch(records, 0)
  const batch = end === records.length ? records : records.subarray(0, end)
  const checked: Checked | Refusal | 'long-work' = needsRecords(batch, config, nowMs)
    ? checkRecords(batch, config, nowMs, quickBytes)
    : { kind: 'checked', batch, maxTimestamp: maxTimestamp(batch, 0) }
  return checked === 'long-work' || checked.kind === 'refused' ? checked : finish(checked, config, nowMs)
}

/** Whether the batch is compressed with Zstandard, which requires Produce version 7 (KIP-110). Older Produce versions
 *  with a Zstandard batch get UNSUPPORTED_COMPRESSION_TYPE. */
export function usesZstd(records: Buffer): boolean {
  return records.length >= BATCH_HEADER_BYTES && CODECS[codecNumber(records, 0)] === 'zstd'
}

const invalid = (message: string): Refusal => refuse(ErrorCode.INVALID_RECORD, message)

/** Checks that the bytes contain exactly one whole, undamaged batch of magic 2 within the size limit. */
function findBatch(records: Buffer, config: LogConfig): Refusal | undefined {
  try {
    const end = endOfBatch(records, 0)
    if (end < 0) return invalid('a produce request needs one complete record batch for each partition')
    if (magic(records, 0) !== MAGIC)
      return invalid(`record batches of magic ${magic(records, 0)} are not supported, only magic 2`)
    if (endOfBatch(records, end) >= 0)
      return invalid('a produce request may hold only one record batch for a partition')
    if (baseOffset(records, 0) !== 0) return invalid(`the base offset is ${baseOffset(records, 0)} and has to be 0`)
    if (end > config.maxMessageBytes) return tooLarge(end, config)
    checkBatch(records, 0)
  } catch (error) {
    if (!isFailure(error, 'ERR_CORRUPT_BATCH')) throw error
    return refuse(ErrorCode.CORRUPT_MESSAGE, error.message)
  }
  return undefined
}

function tooLarge(size: number, config: LogConfig): Refusal {
  const message = `the record batch has ${size} bytes, max.message.bytes is ${config.maxMessageBytes}`
  return refuse(ErrorCode.MESSAGE_TOO_LARGE, message)
}

/** Checks the batch header like Kafka's LogValidator.validateBatch. */
function checkHeader(batch: Buffer): Refusal | undefined {
  const count = recordCount(batch, 0)
  const delta = lastOffsetDelta(batch, 0)
  if (count <= 0 || count !== delta + 1) {
    return invalid(`the batch header declares ${count} records, but its last offset delta is ${delta}`)
  }
  if (isControl(batch, 0)) return invalid('clients may not write control records')
  const id = producerId(batch, 0)
  if (id >= 0 && baseSequence(batch, 0) < 0) return invalid(`producer ${id} sent no sequence number`)
  if (!Number.isSafeInteger(id)) return invalid('producer ids above 2^53 are not supported')
  if (!Number.isSafeInteger(baseTimestamp(batch, 0))) {
    return refuse(ErrorCode.INVALID_TIMESTAMP, 'timestamps above 2^53 are not supported')
  }
  if (CODECS[codecNumber(batch, 0)] === undefined) return invalid(`no codec has number ${codecNumber(batch, 0)}`)
  if (id < 0 && isTransactional(batch, 0)) {
    return refuse(ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED, 'a transactional batch needs a producer id')
  }
  return undefined
}

/** Sets the timestamp and its type as the topic requires, and checks the size of the result. */
function finish(
  { batch, maxTimestamp: largest, decompressed }: Checked,
  config: LogConfig,
  nowMs: TimestampMs
): ValidBatch | Refusal {
  if (batch.length > config.maxMessageBytes) return tooLarge(batch.length, config)
  if (batch.length > config.segmentBytes) {
    const message = `the record batch has ${batch.length} bytes, segment.bytes is ${config.segmentBytes}`
    return refuse(ErrorCode.RECORD_LIST_TOO_LARGE, message)
  }
  const type = config.messageTimestampType
  const timestamp = type === 'LogAppendTime' ? nowMs : largest
  if (timestamp !== maxTimestamp(batch, 0) || type !== timestampTypeOf(batch, 0) || hasDeleteHorizon(batch, 0)) {
    setMaxTimestampAndType(batch, 0, timestamp, type)
  }
  const logAppendTimeMs = type === 'LogAppendTime' ? nowMs : NO_TIMESTAMP
  return decompressed
    ? { kind: 'valid', batch, logAppendTimeMs, decompressed }
    : { kind: 'valid', batch, logAppendTimeMs }
}
