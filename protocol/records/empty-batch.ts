// Batches without records, as compaction leaves them. They span offsets that have no record.
import assert from 'node:assert/strict'
import type { LeaderEpoch, Offset } from '../types.ts'
import { BATCH_HEADER_BYTES, NO_PRODUCER_ID, NO_SEQUENCE, NO_TIMESTAMP, writeHeader } from './batch.ts'

/** From `from` to before `upto`. */
export function emptyBatch(from: Offset, upto: Offset, leaderEpoch: LeaderEpoch): Buffer {
  assert(from < upto && upto - from <= 2 ** 31, 'the last offset delta is an int32')
  const batch = Buffer.alloc(BATCH_HEADER_BYTES)
  writeHeader(batch, {
    baseOffset: from,
    partitionLeaderEpoch: leaderEpoch,
    attributes: 0,
    lastOffsetDelta: upto - from - 1,
    baseTimestamp: NO_TIMESTAMP,
    maxTimestamp: NO_TIMESTAMP,
    producerId: NO_PRODUCER_ID,
    producerEpoch: -1,
    baseSequence: NO_SEQUENCE,
    recordCount: 0
  })
  return batch
}
