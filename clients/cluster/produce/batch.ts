// One record batch on its way to a partition. Sends encode their records directly into it.

import {
  attributesOf,
  BATCH_HEADER_BYTES,
  NO_PRODUCER_ID,
  NO_TIMESTAMP,
  setCrc,
  writeHeader
} from '../../../protocol/records/batch.ts'
import { RecordsWriter } from '../../../protocol/records/builder.ts'
import { RecordCursor } from '../../../protocol/records/records.ts'
import type { Failures } from '../waiting.ts'
import type { ProducerContext, ProducerRecord } from './context.ts'
import type { Send, Settings } from './open-sends.ts'
import type { ProducerIdAndEpoch } from './producer-id.ts'

const PRODUCER_ID_AT = 43

/** The records that one send has in a batch. */
interface Part {
  readonly send: Send
  /** The position of this part's result among those of the send. */
  readonly index: number
  /** In case that the topic is replaced by one with other partitions. */
  readonly records: readonly ProducerRecord[]
  hasFailed: boolean
}

export interface ProducerSequence {
  readonly idAndEpoch: ProducerIdAndEpoch
  readonly baseSequence: number
}

export class Batch {
  readonly firstSend: Send
  /** The number of parts that the partition has got before those of this batch. */
  readonly order: number
  readonly parts: Part[] = []
  readonly failures: Failures = { count: 0, sinceMs: 0 }
  recordCount = 0
  /** True while further sends may be added. */
  isOpen = true
  /** True if it was split, and the leader has refused the pieces. */
  isReunited = false
  /** True if it is a half of a batch whose records were refused, so that it may be refused too. */
  isSuspect = false
  /** True if the latest attempt began while an earlier batch of the partition was in flight. */
  isPipelined = false
  /** True if an attempt may have stored the batch. */
  isInDoubt = false
  /** The same in all attempts, so that the leader recognizes a duplicate. */
  sequence: ProducerSequence | undefined
  /** Of the topic for which the batch was numbered. */
  topicId: string | undefined
  /** The topic as it was when the partition was chosen. */
  dividedFor: { readonly topicId: string; readonly partitions: readonly unknown[] } | undefined
  /** How many attempts have lost their connections. */
  losses = 0
  /** For a piece of a batch that is in doubt: that batch, until the partition has stored another piece in its place. */
  whole: Batch | undefined
  readonly #writer: RecordsWriter
  #compressed: Buffer | undefined
  #baseTimestamp = NO_TIMESTAMP
  #maxTimestamp = NO_TIMESTAMP

  constructor(firstSend: Send, order: number, expectedBytes: number) {
    this.firstSend = firstSend
    this.order = order
    this.#writer = new RecordsWriter(expectedBytes, BATCH_HEADER_BYTES)
  }

  /** Before compression. */
  get bytes(): number {
    return this.#writer.sizeInBytes
  }

  get sentBytes(): number {
    return this.#compressed?.length ?? this.bytes
  }

  /** The producer id that the batch must keep, if any. */
  get idAndEpoch(): ProducerIdAndEpoch | undefined {
    return (this.sequence ?? this.whole?.sequence)?.idAndEpoch
  }

  /** True if all its sends have failed or missed their deadlines. */
  get isAbandoned(): boolean {
    return this.parts.every(each => each.hasFailed || each.send.hasEnded)
  }

  fail(error: Error): void {
    for (const part of this.parts) {
      if (!part.hasFailed) part.send.endPart(error)
      part.hasFailed = true
    }
  }

  hasSettings({ acks, timeout, compression }: Settings): boolean {
    const own = this.firstSend.settings
    return own.acks === acks && own.timeout === timeout && own.compression === compression
  }

  append(send: Send, index: number, records: readonly ProducerRecord[]): void {
    const nowMs = Date.now()
    for (const each of records) this.#writer.record(this.#deltaOf(each.timestamp ?? nowMs), this.recordCount++, each)
    this.parts.push({ send, index, records, hasFailed: false })
    // Differences to such a base would round the timestamps of other sends.
    if (!Number.isSafeInteger(this.#baseTimestamp)) this.isOpen = false
  }

  #deltaOf(timestamp: number): number {
    if (this.recordCount === 0) this.#baseTimestamp = timestamp
    if (timestamp > this.#maxTimestamp) this.#maxTimestamp = timestamp
    return timestamp - this.#baseTimestamp
  }

  /** For a batch that is certainly not stored. */
  withoutSequence(): this {
    this.sequence = undefined
    this.whole = undefined
    this.isInDoubt = false
    return this
  }

  /** The halves have no sequence numbers. */
  halves(): Batch[] {
    const sendsEach = Math.ceil(this.parts.length / 2)
    const cursor = new RecordCursor(this.#withHeader(this.#writer.written, 0), 0)
    const pieces: Batch[] = []
    for (const [index, part] of this.parts.entries()) {
      if (index % sendsEach === 0) pieces.push(this.#emptyPiece(index))
      const piece = pieces.at(-1)!
      piece.parts.push(part)
      for (let left = part.records.length; left > 0 && cursor.next(); left--) {
        const delta = piece.#deltaOf(this.#baseTimestamp + cursor.timestampDelta)
        piece.#writer.recordOf(delta, piece.recordCount++, cursor.payload.subarray(cursor.bodyAt, cursor.end))
      }
    }
    return pieces
  }

  #emptyPiece(firstPart: number): Batch {
    const piece = new Batch(this.parts[firstPart]!.send, this.order + firstPart, 0)
    piece.isOpen = false
    piece.losses = this.losses
    piece.whole = this.isInDoubt ? this : this.whole
    return piece
  }

  async compress(codec: ProducerContext['compress']): Promise<void> {
    if (this.#compressed !== undefined) return
    const { written } = this.#writer
    const records = await codec(this.firstSend.settings.compression, written.subarray(BATCH_HEADER_BYTES))
    this.#compressed = Buffer.concat([written.subarray(0, BATCH_HEADER_BYTES), records])
  }

  /** The bytes for a Produce request. */
  seal(transactional: boolean): Buffer {
    const attributes = attributesOf({ transactional })
    return this.#compressed === undefined
      ? this.#withHeader(this.#writer.written, attributes)
      : this.#withHeader(this.#compressed, attributes | this.firstSend.settings.compression)
  }

  /** Fields that do not apply are 0, as in kafkajs. Consumers see them in `batchContext`. */
  #withHeader(bytes: Buffer, attributes: number): Buffer {
    const producerId = this.sequence?.idAndEpoch.producerId ?? NO_PRODUCER_ID
    writeHeader(bytes, {
      baseOffset: 0,
      partitionLeaderEpoch: 0,
      attributes,
      lastOffsetDelta: this.recordCount - 1,
      baseTimestamp: this.#baseTimestamp,
      maxTimestamp: this.#maxTimestamp,
      producerId: Number(producerId),
      producerEpoch: this.sequence?.idAndEpoch.producerEpoch ?? 0,
      baseSequence: this.sequence?.baseSequence ?? 0,
      recordCount: this.recordCount
    })
    if (!Number.isSafeInteger(Number(producerId))) {
      bytes.writeBigInt64BE(BigInt(producerId), PRODUCER_ID_AT)
      setCrc(bytes, 0)
    }
    return bytes
  }
}
