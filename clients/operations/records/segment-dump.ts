// The content of a segment file as JSON lines, for `moldau dump`. The file may be damaged in any way.
import { decodeControlRecord } from '../../../protocol/cluster/control.ts'
import { decodeMetadataRecord, type MetadataRecord } from '../../../protocol/cluster/metadata.ts'
import { decodeOffsetsRecord } from '../../../protocol/cluster/offsets.ts'
import { decodeShareRecord } from '../../../protocol/cluster/share-log.ts'
import { decodeTransactionRecord } from '../../../protocol/cluster/transaction-log.ts'
import { CONSUMER_OFFSETS, METADATA_TOPIC, SHARE_GROUP_STATE, TRANSACTION_STATE } from '../../../protocol/constants.ts'
import { isFailure } from '../../../protocol/failure.ts'
import * as batch from '../../../protocol/records/batch.ts'
import { decodeRecords, type LogRecord } from '../../../protocol/records/records.ts'
import type { TopicPartition } from '../../../protocol/types.ts'
import { jsonLineOf } from './json-line.ts'

type Decoder = (key: Buffer, value: Buffer | null) => unknown

const EMPTY = Buffer.alloc(0)
const DECODERS = new Map<string, Decoder>([
  [METADATA_TOPIC, (_key, value) => withoutSecrets(decodeMetadataRecord(value ?? EMPTY))],
  [CONSUMER_OFFSETS, decodeOffsetsRecord],
  [TRANSACTION_STATE, decodeTransactionRecord],
  [SHARE_GROUP_STATE, decodeShareRecord]
])
const decodeControl: Decoder = (key, value) => decodeControlRecord(key, value ?? EMPTY)

/** `position` is that of the batch in its file. Throws ERR_CORRUPT_BATCH for a damaged batch. */
export function batchLine(bytes: Buffer, position: number): string {
  batch.checkBatch(bytes, 0)
  return JSON.stringify({
    position,
    bytes: bytes.length,
    baseOffset: batch.baseOffset(bytes, 0),
    lastOffset: batch.lastOffset(bytes, 0),
    records: batch.recordCount(bytes, 0),
    maxTimestamp: batch.maxTimestamp(bytes, 0),
    compression: batch.compressionOf(bytes, 0),
    leaderEpoch: batch.partitionLeaderEpoch(bytes, 0),
    producerId: batch.producerId(bytes, 0),
    producerEpoch: batch.producerEpoch(bytes, 0),
    baseSequence: batch.baseSequence(bytes, 0),
    isTransactional: batch.isTransactional(bytes, 0),
    isControl: batch.isControl(bytes, 0)
  })
}

/** The records of users have the form that `moldau produce --json` reads. Control records and those of the internal
 *  topics are decoded. Throws for a damaged batch (`isBadBatch`). */
export function recordLines(bytes: Buffer, { topic, partition }: TopicPartition): string[] {
  batch.checkBatch(bytes, 0)
  const decoder = batch.isControl(bytes, 0) ? decodeControl : DECODERS.get(topic)
  return [...decodeRecords(bytes, 0)].map(record => {
    const decoded = decoder === undefined ? null : decodedOrNull(decoder, record)
    if (decoded === null) return jsonLineOf(topic, partition, record)
    return JSON.stringify({ topic, partition, offset: record.offset, timestamp: record.timestamp, decoded }, plainJson)
  })
}

/** The login of a mirror at its source. */
function withoutSecrets(entry: MetadataRecord): MetadataRecord {
  if (entry.type !== 'ConfigRecord' || entry.record.name !== 'secrets' || entry.record.value === null) return entry
  return { ...entry, record: { ...entry.record, value: '(hidden)' } }
}

function decodedOrNull(decoder: Decoder, { key, value }: LogRecord): unknown {
  try {
    return decoder(key ?? EMPTY, value)
  } catch (error) {
    if (isFailure(error)) return null
    throw error
  }
}

/** Reads the field from its holder, because `JSON.stringify` has already turned a Buffer into a list of numbers. */
function plainJson(this: Record<string, unknown>, name: string, value: unknown): unknown {
  const field = this[name]
  if (Buffer.isBuffer(field)) return { base64: field.toString('base64') }
  return typeof field === 'bigint' ? String(field) : value
}
