// Stores the metadata of each producer's recent batches, so that a retried batch is recognized as a duplicate after a
// restart. Kafka's producer snapshots describe only the newest batch of a producer. moldau describes the four previous
// batches in a second file next to each snapshot. Kafka ignores the second file. That file is not synced and may be
// lost in a power failure. If the file is missing, older-search.ts finds the batches in the log.
import { encodeProducerSnapshot, entriesIn, entryBytesOf } from '../../protocol/cluster/producer-snapshot.ts'
import { isFailure } from '../../protocol/failure.ts'
import { type ProducerBatch, type ProducerStates, prependBatch } from './producers.ts'

/** Position of the checksum in a producer snapshot. The file of older batches begins with a copy of that checksum,
 *  which identifies the snapshot that the file belongs to. */
const CHECKSUM_AT = 2
const CHECKSUM_BYTES = 4

/** Encodes the older batches in the format of Kafka's snapshots, newest first. Returns null if there are none. */
export function encodeOlderBatches(producers: ProducerStates, snapshot: Buffer): Buffer | null {
  const entries = []
  for (const { producerId, producerEpoch: epoch, batches } of producers.unpacked()) {
    for (let index = batches.length - 2; index >= 0; index--) {
      const { lastSequence, lastOffset, offsetDelta, timestamp } = batches[index] as ProducerBatch
      const none = { coordinatorEpoch: -1, currentTxnFirstOffset: -1 }
      entries.push({ producerId, epoch, lastSequence, lastOffset, offsetDelta, timestamp, ...none })
    }
  }
  if (entries.length === 0) return null
  return Buffer.concat([snapshot.subarray(CHECKSUM_AT, CHECKSUM_AT + CHECKSUM_BYTES), encodeProducerSnapshot(entries)])
}

/** Adds the older batches to the producers that were loaded from `snapshot`. Ignores `bytes` if they belong to another
 *  snapshot. */
export function readOlderBatches(producers: ProducerStates, bytes: Buffer, snapshot: Buffer): void {
  if (bytes.length < CHECKSUM_BYTES || bytes.readUInt32BE(0) !== snapshot.readUInt32BE(CHECKSUM_AT)) return
  try {
    for (const { producerId, ...batch } of entriesIn(entryBytesOf(bytes.subarray(CHECKSUM_BYTES)))) {
      const { lastSequence, lastOffset, offsetDelta, timestamp } = batch
      const state = producers.get(producerId)
      if (state) prependBatch(state, { lastSequence, lastOffset, offsetDelta, timestamp })
    }
  } catch (error) {
    if (!isFailure(error)) throw error
  }
}
