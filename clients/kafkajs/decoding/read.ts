// Decodes the next records of a partition's buffer, when the reader is ready for them.
import type { KafkaMessage } from 'kafkajs'
import {
  BATCH_HEADER_BYTES,
  codecNumber,
  MAGIC,
  magic,
  recordCount,
  sizeInBytes
} from '../../../protocol/records/batch.ts'
import { CommittedBatches } from '../../../protocol/records/committed-batches.ts'
import { CorruptBatch, endOffsetOf, type PartitionBuffer } from '../../cluster/fetch/partition-buffer.ts'
import { decompressed } from '../codecs.ts'
import { type Failure, kafkajsErrorOf } from '../errors.ts'
import { decodeMessageSet } from '../hooks/internals.ts'
import { decodeBatch } from './messages.ts'

export interface Decoded {
  /** All messages of the decoded batches. */
  readonly rawMessages: KafkaMessage[]
  /** Those from the position on, including transaction markers and aborted messages. */
  readonly messagesWithinOffset: KafkaMessage[]
  /** Those for the application. */
  readonly messages: KafkaMessage[]
  /** The offset after the last decoded batch. Compaction may have removed the records before it. */
  readonly endOffset: number
}

/** Both limits are checked between batches, and at least one batch is decoded. */
export interface ReadLimits {
  readonly maxBytes: number
  readonly maxMessages: number
}

export async function read(buffer: PartitionBuffer, position: number, limits: ReadLimits): Promise<Decoded> {
  const rawMessages: KafkaMessage[] = []
  const hidden = new Set<KafkaMessage>()
  let endOffset = position
  let bytes = 0
  const result = (): Decoded => {
    const first = rawMessages.findIndex(each => Number(each.offset) >= position)
    const within = first < 0 ? [] : rawMessages.slice(first)
    const messages = hidden.size === 0 ? within.slice() : within.filter(each => !hidden.has(each))
    return { rawMessages, messagesWithinOffset: within, messages, endOffset }
  }
  for (const { records, aborted } of [...buffer.chunks]) {
    const committed = new CommittedBatches(aborted)
    for (let at = 0, size = 0; at < records.length; at += size) {
      size = sizeInBytes(records, at)
      const isVisible = magic(records, at) !== MAGIC || committed.includes(records, at)
      const batchEnd = endOffsetOf(records, at)
      if (batchEnd <= endOffset) continue
      const count = rawMessages.length
      if (bytes > 0 && (bytes + size > limits.maxBytes || count >= limits.maxMessages)) return result()
      try {
        if (magic(records, at) === MAGIC && codecNumber(records, at) === 0)
          decodeBatch(records, at, undefined, rawMessages)
        else await decodeAnyBatch(records.subarray(at, at + size), rawMessages)
      } catch (error) {
        rawMessages.length = count
        // The reader gets the intact batches first, and the error when it has reached this one.
        if (bytes > 0) return result()
        throw decodingFailure(buffer, position, error)
      }
      if (!isVisible) for (const each of rawMessages.slice(count)) hidden.add(each)
      endOffset = batchEnd
      bytes += size
    }
  }
  return result()
}

/** A codec that is not installed has an error of its own. */
export function decodingFailure(buffer: PartitionBuffer, offset: number, error: unknown): unknown {
  return (error as Failure).retriable === false
    ? error
    : kafkajsErrorOf(new CorruptBatch(buffer, offset, (error as Error).message))
}

export async function decodeAnyBatch(batch: Buffer, messages: KafkaMessage[]): Promise<void> {
  if (magic(batch, 0) === MAGIC) decodeBatch(batch, 0, await payloadOf(batch), messages)
  else for (const each of await decodeMessageSet(batch)) messages.push(each)
}

/** The decompressed records; undefined if the batch is not compressed. */
export async function payloadOf(batch: Buffer): Promise<Buffer | undefined> {
  const codec = codecNumber(batch, 0)
  if (codec === 0) return undefined
  return recordCount(batch, 0) === 0 ? Buffer.alloc(0) : await decompressed(codec, batch.subarray(BATCH_HEADER_BYTES))
}
