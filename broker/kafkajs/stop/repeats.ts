// Batches of idempotent producers that a stopping broker has stored, and then answered with an error (last-write.ts).
// kafkajs takes back their sequence numbers, and either drops them or sends them again, with new timestamps and perhaps
// other sequence numbers. So they are stored without a producer, and a repeat is recognised by its content.

import { createHash } from 'node:crypto'
import type { expectRepeats } from '../../../protocol/cluster/kafkajs-messages.ts'
import type { produce } from '../../../protocol/messages/produce.ts'
import * as batches from '../../../protocol/records/batch.ts'
import { decodeRecords, isBadBatch } from '../../../protocol/records/records.ts'
import type { RequestOf } from '../../../protocol/schema.ts'
import { QUICK_BYTES } from '../../../storage/log/write/validate.ts'
import { type AppendValid, appendNow } from '../../partitions/client-appends.ts'
import type { Clock } from '../../runtime/clock.ts'

type Expected = RequestOf<typeof expectRepeats>

/** kafkajs repeats a send after 0.3 s. */
const EXPECTED_MS = 3000
const DIGESTS_MAX = 10_000
const UNKNOWN_OFFSET = -1

export class Repeats {
  readonly #clock: Clock
  readonly #byProducer = new Map<number, Expected>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  get isEmpty(): boolean {
    return this.#byProducer.size === 0
  }

  expect(expected: Expected): void {
    const { producerId } = expected
    this.#byProducer.set(producerId, expected)
    this.#clock.after(EXPECTED_MS, () => {
      if (this.#byProducer.get(producerId) === expected) this.#byProducer.delete(producerId)
    })
  }

  /** The leaders that the producer has to see in its metadata. With the true ones, it would also repeat the parts of its
   *  send that other brokers have forwarded. */
  formerLeadersOf(producerId: number): Expected['formerLeaders'] {
    return this.#byProducer.get(producerId)?.formerLeaders ?? []
  }

  /** For a repeat, appends a batch without records, as compaction leaves one. It uses up the sequence numbers. */
  readonly append: AppendValid = (partition, batch) => {
    const expected = this.#byProducer.get(batches.producerId(batch, 0))
    if (!expected?.batches.length) return appendNow(partition, batch)
    const digest = digestOf(batch)
    // A repeated record gets another partition if it has no key, or if the topic has grown.
    const stored = expected.batches.find(
      each => each.digest === digest && each.topic === partition.topicPartition.topic
    )
    if (!stored) return appendNow(partition, batch)
    const empty = Buffer.alloc(batches.BATCH_HEADER_BYTES)
    const attributes = batches.attributesOf({ timestampType: batches.timestampTypeOf(batch, 0) })
    batches.writeHeader(empty, { ...headerOf(batch), attributes, recordCount: 0 })
    const result = appendNow(partition, empty)
    if (result.kind === 'refused') return result
    expected.batches = expected.batches.filter(each => each !== stored)
    const baseOffset = stored.partition === partition.topicPartition.partition ? stored.baseOffset : UNKNOWN_OFFSET
    return { ...result, kind: 'duplicate', baseOffset }
  }
}

/** What idempotent producers have sent to a stopping broker. */
export class SentContents {
  readonly #digests = new Set<string>()
  readonly #byProducer = new Map<number, 'one request' | 'distinct' | 'equal'>()

  note(producerId: number, { topicData }: RequestOf<typeof produce>): void {
    if (this.#digests.size > DIGESTS_MAX) this.#digests.clear()
    const before = this.#byProducer.get(producerId)
    if (before === 'equal') return
    this.#byProducer.set(producerId, before === undefined ? 'one request' : 'distinct')
    for (const { name, partitionData } of topicData) {
      for (const { records } of partitionData) {
        const key = `${producerId} ${name} ${records && digestOf(records)}`
        if (this.#digests.has(key)) this.#byProducer.set(producerId, 'equal')
        this.#digests.add(key)
      }
    }
  }

  hasOnlyOneRequest(producerId: number): boolean {
    return this.#byProducer.get(producerId) === 'one request'
  }

  /** Whether two sends of the producer may have the same content. */
  mayRepeat(producerId: number): boolean {
    return this.#byProducer.get(producerId) !== 'distinct'
  }
}

/** A hash of the keys, values and headers. Null for a batch that is damaged, or would take long to decompress. */
export function digestOf(batch: Buffer): string | null {
  const hash = createHash('sha256')
  const add = (bytes: Buffer | string | null) => hash.update(`${bytes?.length};`).update(bytes ?? '')
  try {
    batches.checkBatch(batch, 0)
    for (const { key, value, headers } of decodeRecords(batch, 0, { maxBytes: QUICK_BYTES })) {
      for (const part of [key, value, `${headers.length}`, ...headers.flatMap(each => [each.key, each.value])])
        add(part)
    }
  } catch (error) {
    if (isBadBatch(error)) return null
    throw error
  }
  return hash.digest('base64')
}

/** Removes the producer id and the sequence in place. A damaged batch stays as it is, so that the leader refuses it. */
export function removeProducer(batch: Buffer): void {
  try {
    batches.checkBatch(batch, 0)
  } catch (error) {
    if (isBadBatch(error)) return
    throw error
  }
  const nobody = { producerId: batches.NO_PRODUCER_ID, producerEpoch: -1, baseSequence: batches.NO_SEQUENCE }
  batches.writeHeader(batch.subarray(0, batches.sizeInBytes(batch, 0)), { ...headerOf(batch), ...nobody })
}

function headerOf(batch: Buffer): batches.BatchHeader {
  return {
    baseOffset: batches.baseOffset(batch, 0),
    partitionLeaderEpoch: batches.partitionLeaderEpoch(batch, 0),
    attributes: batches.attributes(batch, 0),
    lastOffsetDelta: batches.lastOffsetDelta(batch, 0),
    baseTimestamp: batches.baseTimestamp(batch, 0),
    maxTimestamp: batches.maxTimestamp(batch, 0),
    producerId: batches.producerId(batch, 0),
    producerEpoch: batches.producerEpoch(batch, 0),
    baseSequence: batches.baseSequence(batch, 0),
    recordCount: batches.recordCount(batch, 0)
  }
}
