// Builds the records for a dead-letter topic, with the headers of KIP-1191.
import { WORKER_ERROR_HEADER } from '../../../protocol/messages/share-acknowledge.ts'
import { lastOffset } from '../../../protocol/records/batch.ts'
import { buildBatch, type RecordDraft } from '../../../protocol/records/builder.ts'
import { decodeRecords, isBadBatch, type LogRecord } from '../../../protocol/records/records.ts'
import type { Offset, TimestampMs, TopicPartition } from '../../../protocol/types.ts'
import { positionsIn } from '../../../storage/log/segments/scan.ts'
import type { Partition } from '../../partitions/partition/partition.ts'
import type { RemoteReads } from '../tiering/reads/reads.ts'
import type { Archiving } from './window/status.ts'

/** The maximum size of one read, and of the keys and values that are copied from that read. */
const COPY_BYTES = 512 * 1024
/** Kafka's exact texts for the header that gives the cause, because consumers of dead letters may compare them. */
export const MESSAGES: Readonly<Record<Cause, string>> = {
  rejected: 'Offset rejected by client.',
  exhausted: 'Offset delivery count exceeded the threshold.',
  // Kafka does not have this cause.
  retention: 'The retention of the topic ended before the job was finished.'
}
const FACT_PREFIX = '__dlq.errors.'
/** Marks a dead letter that was too large with the copy of its record. The value is the size that it would have had. */
const OMITTED_HEADER = 'moldau.omitted.bytes'

type Cause = Archiving['cause'] | 'retention'

export interface Letter {
  readonly offset: Offset
  readonly status: Pick<Archiving, 'deliveryCount' | 'workerError'> & { readonly cause: Cause }
  /** Missing if the group does not copy records, or if the record is deleted or damaged. */
  original?: LogRecord
}

export interface Source extends TopicPartition {
  readonly groupId: string
}

/**
 * Reads the original records of the first dead letters, as many as one read covers. Returns the letters that were
 * covered, always at least one.
 */
export async function withOriginals(
  partition: Partition,
  reads: RemoteReads,
  letters: readonly Letter[]
): Promise<Letter[]> {
  const { log, highWatermark } = partition
  const from = letters[0]!.offset
  const below = (end: Offset): Letter[] => letters.filter(({ offset }) => offset < Math.max(end, from + 1))
  if (from < log.logStartOffset) return below(log.logStartOffset)
  const read = await reads.readEitherTier(partition, from, {
    upto: highWatermark,
    maxBytes: COPY_BYTES,
    minOneMessage: true
  })
  const byOffset = new Map(letters.map(letter => [letter.offset, letter]))
  let decodedBytes = 0
  let next = 0
  for (const piece of read.records) {
    for (const at of positionsIn(piece)) {
      const end = lastOffset(piece, at) + 1
      if ((letters[next]?.offset ?? end) >= end) continue
      decodedBytes += copyOriginals(piece, at, byOffset)
      if (decodedBytes >= COPY_BYTES) return below(end)
      while ((letters[next]?.offset ?? end) < end) next++
    }
  }
  return below(read.endOffset)
}

/** Returns the size of all keys and values in the batch. */
function copyOriginals(piece: Buffer, at: number, letters: ReadonlyMap<Offset, Letter>): number {
  let bytes = 0
  try {
    for (const record of decodeRecords(piece, at)) {
      const letter = letters.get(record.offset)
      if (letter !== undefined) letter.original = record
      bytes += (record.key?.length ?? 0) + (record.value?.length ?? 0)
    }
  } catch (error) {
    if (!isBadBatch(error)) throw error
  }
  return bytes
}

/** Builds a batch of the first `count` letters. A letter that exceeds `maxBytes` on its own loses the whole copy of
 *  its record, because a redrive would take a key without a value for a tombstone. */
export function batchOfLetters(
  letters: readonly Letter[],
  source: Source,
  maxBytes: number,
  nowMs: TimestampMs
): { batch: Buffer; count: number; omittedBytes: number } {
  const records = letters.map(letter => recordOf(letter, source, nowMs))
  let batch = buildBatch({ records })
  while (batch.length > maxBytes && records.length > 1) {
    records.length = Math.max(1, Math.floor(records.length * Math.min(0.5, maxBytes / batch.length)))
    batch = buildBatch({ records })
  }
  // Compress the batch if it is too large: the original record may have fit into its own topic only because the record
  // was compressed. Retention can copy a whole backlog, whose added headers are nearly identical.
  if (batch.length > maxBytes || letters[0]!.status.cause === 'retention') {
    const compressed = buildBatch({ records, compression: 'gzip' })
    if (compressed.length < batch.length) batch = compressed
  }
  if (batch.length <= maxBytes) return { batch, count: records.length, omittedBytes: 0 }
  const { offset, status } = letters[0]!
  const bare = recordOf({ offset, status }, source, nowMs)
  const headers = [...(bare.headers ?? []), { key: OMITTED_HEADER, value: Buffer.from(String(batch.length)) }]
  return { batch: buildBatch({ records: [{ ...bare, headers }] }), count: 1, omittedBytes: batch.length }
}

function recordOf({ offset, status, original }: Letter, source: Source, timestamp: TimestampMs): RecordDraft {
  const facts = {
    topic: source.topic,
    partition: source.partition,
    offset,
    group: source.groupId,
    'delivery.count': status.deliveryCount,
    message: MESSAGES[status.cause]
  }
  const headers = Object.entries(facts).map(([name, value]) => ({
    key: FACT_PREFIX + name,
    value: Buffer.from(String(value))
  }))
  const { workerError } = status
  if (workerError !== undefined) headers.push({ key: WORKER_ERROR_HEADER, value: Buffer.from(workerError) })
  // The original can be a dead letter itself, whose headers describe another failure.
  const kept = original?.headers.filter(({ key }) => !key.startsWith(FACT_PREFIX) && key !== WORKER_ERROR_HEADER) ?? []
  return { timestamp, key: original?.key ?? null, value: original?.value ?? null, headers: [...kept, ...headers] }
}
