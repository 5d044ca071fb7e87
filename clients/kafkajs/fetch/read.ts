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
import { decompressed } from '../codecs.ts'
import { decodeMessageSet, type Failure } from '../internals.ts'
import { decodeBatch } from './messages.ts'
import { corruptionAt, endOffsetOf, type PartitionBuffer } from './partition-buffer.ts'

export interface Decoded {
  /** All messages of the decoded batches. */
  readonly rawMessages: KafkaMessage[]
  /** Those from the position on, including transaction markers and aborted messages. */
  readonly messagesWithinOffset: KafkaMessage[]
  /** Those for the application. */
  readonly messages: KafkaMessage[]
  /** The offset after the last decoded batch. Compaction may have removed the records before it. */
  endOffset: number
}

/** Both limits are checked between batches, and at least one batch is decoded. */
export interface ReadLimits {
  readonly maxBytes: number
  readonly maxMessages: number
}

export async function read(buffer: PartitionBuffer, position: number, limits: ReadLimits): Promise<Decoded> {
  const result: Decoded = { rawMessages: [], messagesWithinOffset: [], messages: [], endOffset: position }
  let bytes = 0
  for (const { records, aborted } of [...buffer.chunks]) {
    const committed = new CommittedBatches(aborted)
    for (let at = 0, size = 0; at < records.length; at += size) {
      size = sizeInBytes(records, at)
      const isVisible = magic(records, at) !== MAGIC || committed.includes(records, at)
      const endOffset = endOffsetOf(records, at)
      if (endOffset <= result.endOffset) continue
      if (bytes > 0 && (bytes + size > limits.maxBytes || result.rawMessages.length >= limits.maxMessages))
        return result
      try {
        const messages = decode(records, at, size)
        add(result, Array.isArray(messages) ? messages : await messages, isVisible)
      } catch (error) {
        // The reader gets the intact batches first, and the error when it has reached this one.
        if (bytes > 0) return result
        throw (error as Failure).retriable === false ? error : corruptionAt(buffer, position, (error as Error).message)
      }
      result.endOffset = endOffset
      bytes += size
    }
  }
  return result
}

function decode(records: Buffer, at: number, size: number): KafkaMessage[] | Promise<KafkaMessage[]> {
  if (magic(records, at) !== MAGIC) return decodeMessageSet(records.subarray(at, at + size))
  if (recordCount(records, at) === 0) return []
  const codec = codecNumber(records, at)
  if (codec === 0) return decodeBatch(records, at, undefined)
  const payload = decompressed(codec, records.subarray(at + BATCH_HEADER_BYTES, at + size))
  return Promise.resolve(payload).then(bytes => decodeBatch(records, at, bytes))
}

function add(result: Decoded, messages: KafkaMessage[], isVisible: boolean): void {
  let isWithin = false
  for (const message of messages) {
    result.rawMessages.push(message)
    isWithin ||= Number(message.offset) >= result.endOffset
    if (isWithin) result.messagesWithinOffset.push(message)
    if (isWithin && isVisible) result.messages.push(message)
  }
}
