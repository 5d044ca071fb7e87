// The next records of one partition in a merge. A merge needs records of all partitions at once, so it cannot keep whole
// responses, or even whole batches. Committed records are copied into small uncompressed batches up to a limit, and the
// remainder is fetched again.
import type { KafkaMessage } from 'kafkajs'
import * as batch from '../../../protocol/records/batch.ts'
import { CommittedBatches } from '../../../protocol/records/committed-batches.ts'
import { RecordCursor } from '../../../protocol/records/records.ts'
import { type Chunk, endOffsetOf } from '../../cluster/fetch/partition-buffer.ts'
import { decodeAnyBatch, payloadOf } from '../decoding/read.ts'

/** An estimate for a decoded message, without its bytes. */
const MESSAGE_BYTES = 1024
const PART_RECORDS_MAX = 500

interface Copy {
  readonly batches: Buffer
  readonly endOffset: number
  at: number
}

/** Collects batches until they have `maxBytes`. */
class CopyBuilder {
  readonly pieces: Buffer[] = []
  bytes = 0
  endOffset: number
  readonly #maxBytes: number

  constructor(fromOffset: number, maxBytes: number) {
    this.endOffset = fromOffset
    this.#maxBytes = maxBytes
  }

  get isFull(): boolean {
    return this.bytes >= this.#maxBytes
  }

  add(piece: Buffer): void {
    this.pieces.push(piece)
    this.bytes += piece.length
  }

  /** Adds the records from `endOffset` on. Returns false if some may not have fitted. */
  split(whole: Buffer, payload: Buffer | undefined): boolean {
    const maxCount = Math.min(PART_RECORDS_MAX, this.#maxBytes / MESSAGE_BYTES)
    const cursor = new RecordCursor(whole, 0, { payload })
    const baseOffset = batch.baseOffset(whole, 0)
    let start = 0
    let count = 0
    const endPart = (): void => {
      this.add(batch.headerOfPart(whole, { bytes: cursor.end - start, count, lastOffsetDelta: cursor.offsetDelta }))
      this.add(cursor.payload.subarray(start, cursor.end))
      this.endOffset = baseOffset + cursor.offsetDelta + 1
      count = 0
    }
    while (cursor.next()) {
      if (baseOffset + cursor.offsetDelta < this.endOffset) continue
      if (this.isFull) return false
      if (count++ === 0) start = cursor.start
      if (count >= maxCount || this.bytes + cursor.end - start >= this.#maxBytes) endPart()
    }
    if (count > 0) endPart()
    return true
  }
}

export class Lookahead {
  readonly #copies: Copy[] = []

  get isEmpty(): boolean {
    return this.#copies.length === 0
  }

  /** One copy is fetched while another is read, unless a single record has exceeded the size of both. */
  hasRoom(copyBytes: number): boolean {
    return this.isEmpty || (this.#copies.length === 1 && this.#copies[0]!.batches.length < 2 * copyBytes)
  }

  /** Copies at least one record, if there is any. Returns the offset at which fetching continues. */
  async add({ records, aborted, fromOffset }: Chunk, copyBytes: number): Promise<number> {
    const committed = new CommittedBatches(aborted)
    const copy = new CopyBuilder(fromOffset, copyBytes)
    for (const at of batch.batchesOf(records)) {
      if (copy.isFull) break
      const whole = records.subarray(at, at + batch.sizeInBytes(records, at))
      if (batch.magic(whole, 0) !== batch.MAGIC) copy.add(whole)
      else if (committed.includes(whole, 0) && !copy.split(whole, await payloadOf(whole))) break
      copy.endOffset = Math.max(copy.endOffset, endOffsetOf(whole, 0))
    }
    this.#copies.push({ batches: Buffer.concat(copy.pieces), endOffset: copy.endOffset, at: 0 })
    return copy.endOffset
  }

  /** Decodes and removes the next batch. */
  async next(): Promise<{ messages: KafkaMessage[]; endOffset: number }> {
    const copy = this.#copies[0]!
    const { batches, at } = copy
    const messages: KafkaMessage[] = []
    if (at < batches.length) {
      copy.at += batch.sizeInBytes(batches, at)
      await decodeAnyBatch(batches.subarray(at, copy.at), messages)
    }
    if (copy.at < batches.length) return { messages, endOffset: endOffsetOf(batches, at) }
    this.#copies.shift()
    return { messages, endOffset: copy.endOffset }
  }
}
