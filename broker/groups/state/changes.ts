// Everything that changes the state of a partition of __consumer_offsets: plain records, offsets in a transaction, and
// the marker that ends a transaction.
import assert from 'node:assert/strict'
import { buildMarker, type Marker } from '../../../protocol/cluster/marker.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import type { LeaderEpoch, TimestampMs } from '../../../protocol/types.ts'
import { encodeRecord, type GroupRecord, type OffsetRecord } from './records.ts'

export type Producer = Pick<Marker, 'producerId' | 'producerEpoch'>

export type GroupChange =
  | GroupRecord
  | ({ readonly kind: 'pending-offset'; readonly record: OffsetRecord } & Producer)
  | ({ readonly kind: 'marker' } & Omit<Marker, 'transactionVersion'>)

export function inTransaction(records: readonly GroupRecord[], { producerId, producerEpoch }: Producer): GroupChange[] {
  return records.map(record => {
    assert(record.kind === 'offset', 'a transaction may only write offsets')
    return { kind: 'pending-offset', producerId, producerEpoch, record }
  })
}

/** The changes are plain records, or offsets of one transaction, or one marker. */
export function batchOf(
  changes: readonly GroupChange[],
  partitionLeaderEpoch: LeaderEpoch,
  timestamp: TimestampMs
): Buffer {
  const [first] = changes
  if (first?.kind === 'marker') return buildMarker(first, timestamp)
  const records = changes.map(change => {
    assert(change.kind !== 'marker', 'a marker must be alone in its batch')
    const { key, value } = encodeRecord(change.kind === 'pending-offset' ? change.record : change)
    return { timestamp, key, value }
  })
  if (first?.kind !== 'pending-offset') return buildBatch({ partitionLeaderEpoch, records })
  const { producerId, producerEpoch } = first
  return buildBatch({ partitionLeaderEpoch, producerId, producerEpoch, baseSequence: 0, transactional: true, records })
}
