// The fetched records of one partition, as bytes. They are kept until the reader has moved past them, so that a pause or a
// retry needs no further fetch.
import { MoldauError } from '../../../protocol/failure.ts'
import {
  BATCH_HEADER_BYTES,
  baseOffset,
  endOfBatch,
  hasRightCrc,
  lastOffset,
  MAGIC,
  magic,
  partitionLeaderEpoch,
  sizeInBytes
} from '../../../protocol/records/batch.ts'
import type { AbortedTransaction } from '../../../protocol/records/committed-batches.ts'
import { emptyBatch } from '../../../protocol/records/empty-batch.ts'
import { isBadBatch } from '../../../protocol/records/records.ts'
import type { TopicPartition } from '../../../protocol/types.ts'
import { keyOf } from '../by-topic.ts'
import { EpochHistory } from './epoch-history.ts'
import { afterGap, FetchSize, type Gap } from './gaps.ts'

/** Records are copied out of a response that is this many times larger, so that they do not keep it in memory. */
const COPY_RATIO = 8
/** An empty batch spans at most this many offsets. */
export const EMPTY_BATCH_OFFSETS = 2 ** 31

/** The complete batches of one response, with verified checksums. */
export interface Chunk {
  readonly fromOffset: number
  readonly endOffset: number
  readonly records: Buffer
  readonly aborted: readonly AbortedTransaction[] | null
}

export class PartitionBuffer implements TopicPartition {
  readonly topic: string
  readonly partition: number
  readonly key: string
  /** With it, no records of a later topic with the same name are fetched. */
  topicId: string | undefined
  /** Without gaps, up to `fetchOffset`. */
  readonly chunks: Chunk[] = []
  bytes = 0
  highWatermark = -1
  lastStableOffset = -1
  /** One of those two, by the isolation level. */
  readableEnd = -1
  /** Undefined while the reader has no position. */
  fetchOffset: number | undefined
  /** Why `fetchOffset` cannot be fetched. It concerns the reader only after the last chunk. */
  failure: (MoldauError & { readonly truncatedAt?: number }) | undefined
  /** Since when each fetch has failed with an error that is retried. */
  failingSinceMs: number | undefined
  readonly epochs = new EpochHistory()
  /** The epoch of the leader whose log is known to have the fetched records. */
  checkedEpoch = -1
  /** Set by the reader. The partition is not fetched, and its records are dropped if others need the memory. */
  isSuspended = false
  /** Set by the reader. The records do not count towards the memory limit, so a slow partition stops no other. */
  isInUse = false
  /** Set by the reader. No fetch starts at this offset or a later one. */
  fetchEnd = Number.POSITIVE_INFINITY
  /** Set by the reader. A response that ends in one of these parts is extended to its end, by an empty batch. */
  skipped: readonly Gap[] = []
  /** Set by the reader. The leader of this epoch had the records below this offset, and later ones must have them too. */
  required: { readonly offset: number; readonly leaderEpoch: number } | undefined
  readonly fetchSize = new FetchSize()
  #position: number | undefined
  /** The bytes that were dropped, less those that were read since. Frequent pauses or seeks keep it above 0. */
  #wastedBytes = 0

  constructor(place: TopicPartition & { readonly topicId?: string | undefined }) {
    this.topicId = place.topicId
    this.topic = place.topic
    this.partition = place.partition
    this.key = keyOf(place)
  }

  /** True if the last response has shown further records, and fetching many of them is likely to be worth it. */
  get hasBacklog(): boolean {
    return this.fetchOffset! < this.readableEnd && this.#wastedBytes === 0
  }

  /** The size limit for the next fetch. A backlog gets up to `backlogBytes`. */
  wantedBytes(usualBytes: number, backlogBytes: number): number {
    const restBytes = this.hasBacklog ? this.fetchSize.between(this.fetchOffset!, this.fetchEnd) : 0
    const maxBytes = Math.max(usualBytes, Math.min(backlogBytes, restBytes))
    return Math.min(maxBytes, this.fetchSize.before(this.skipped, this.fetchOffset!))
  }

  /** Sets the offset that the reader needs next. */
  moveTo(position: number): void {
    this.#position = position
    const firstOffset = this.chunks[0]?.fromOffset ?? this.fetchOffset
    if (firstOffset === undefined || position < firstOffset || position > this.fetchOffset!) this.clear()
    while (this.chunks.length > 0 && this.chunks[0]!.endOffset <= position) {
      const { length } = this.chunks.shift()!.records
      this.bytes -= length
      this.#wastedBytes = Math.max(0, this.#wastedBytes - length)
    }
  }

  /** The records from the reader's position on will be fetched again. */
  clear(): void {
    this.#wastedBytes += this.bytes
    this.chunks.length = 0
    this.bytes = 0
    this.failure = undefined
    this.fetchOffset = this.#position
  }

  /** Messages are views of the chunks, and a handler may have written to those that it gets again. */
  clearIfModified(): void {
    if (this.chunks.some(each => scan(each.records).isCorrupt)) this.clear()
  }

  /** Takes the response for `fetchOffset`. */
  append(fetched: Buffer, aborted: Chunk['aborted']): void {
    const fromOffset = this.fetchOffset!
    const { length, lastAt, isCorrupt } = scan(fetched)
    const endOffset = length === 0 ? -1 : endOffsetOf(fetched, lastAt)
    const skippedTo = Math.min(afterGap(this.skipped, endOffset), endOffset + EMPTY_BATCH_OFFSETS)
    if (skippedTo > endOffset) {
      this.append(Buffer.concat([fetched.subarray(0, length), emptyBatch(endOffset, skippedTo, -1)]), aborted)
      return
    }
    if (endOffset > fromOffset) {
      const view = fetched.subarray(0, length)
      const records = length * COPY_RATIO < fetched.buffer.byteLength ? Buffer.from(view) : view
      this.chunks.push({ fromOffset, endOffset, records, aborted })
      this.bytes += length
      this.fetchSize.noteResponse(length, endOffset - fromOffset)
      this.fetchOffset = endOffset
      // Epochs never decrease within a log, so most responses need no second pass.
      const epoch = epochOf(records, lastAt)
      if (epochOf(records, 0) === epoch) this.epochs.note(epoch, fromOffset, endOffset)
      else this.#noteEpochs(records, fromOffset)
    }
    if (!isCorrupt) return
    const nextOffset = fetched.length - length >= BATCH_HEADER_BYTES ? endOffsetOf(fetched, length) : undefined
    this.failure = new CorruptBatch(this, this.fetchOffset!, 'its checksum or length is wrong', nextOffset)
  }

  #noteEpochs(records: Buffer, fromOffset: number): void {
    for (let at = 0, offset = fromOffset; at < records.length; at += sizeInBytes(records, at)) {
      const endOffset = endOffsetOf(records, at)
      if (endOffset <= offset) continue
      this.epochs.note(epochOf(records, at), offset, endOffset)
      offset = endOffset
    }
  }
}

/** Another fetch or replica may return intact records. */
export class CorruptBatch extends MoldauError {
  /** The offset after the batch, if its header is intact. */
  readonly nextOffset: number | undefined

  constructor({ topic, partition }: TopicPartition, offset: number, reason: string, nextOffset?: number) {
    super(
      'ERR_CORRUPT_BATCH',
      `The batch at offset ${offset} of topic ${topic}, partition ${partition} is corrupt: ${reason}`
    )
    this.nextOffset = nextOffset
  }
}

/** In message formats 0 and 1, an entry has the offset of its last message. */
export function endOffsetOf(records: Buffer, at: number): number {
  return (magic(records, at) === MAGIC ? lastOffset(records, at) : baseOffset(records, at)) + 1
}

function epochOf(records: Buffer, at: number): number {
  return magic(records, at) === MAGIC ? partitionLeaderEpoch(records, at) : -1
}

/** Finds the last intact batch, and its end. A broker may end a response within a batch. */
function scan(records: Buffer): { length: number; lastAt: number; isCorrupt: boolean } {
  let length = 0
  let lastAt = 0
  try {
    for (let end = endOfBatch(records, 0); end >= 0; end = endOfBatch(records, end)) {
      if (magic(records, length) === MAGIC && !hasRightCrc(records, length)) return { length, lastAt, isCorrupt: true }
      lastAt = length
      length = end
    }
  } catch (error) {
    if (!isBadBatch(error)) throw error
    return { length, lastAt, isCorrupt: true }
  }
  return { length, lastAt, isCorrupt: false }
}
