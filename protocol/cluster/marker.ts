// Transaction markers: the control batch that ends a producer's transaction in one partition
// (EndTransactionMarker.java).
import { buildBatch } from '../records/builder.ts'
import { decodeRecords } from '../records/records.ts'
import type { LeaderEpoch, TimestampMs } from '../types.ts'
import { decodeControlRecord, encodeControlRecord } from './control.ts'

/** From this transaction version on, the end of each transaction raises the producer epoch (KIP-890). */
export const EPOCH_PER_TRANSACTION = 2

export interface Marker {
  readonly producerId: number
  readonly producerEpoch: number
  readonly commits: boolean
  /** The leader epoch of the coordinator's partition of __transaction_state. */
  readonly coordinatorEpoch: LeaderEpoch
  /** Selects the rule by which the partition leader checks the marker's producer epoch (KIP-1228). Not stored in the
   *  batch. */
  readonly transactionVersion: number
}

export interface StoredMarker extends Pick<Marker, 'commits' | 'coordinatorEpoch'> {
  readonly timestamp: TimestampMs
}

export function buildMarker(marker: Omit<Marker, 'transactionVersion'>, timestamp: TimestampMs): Buffer {
  const { producerId, producerEpoch, commits, coordinatorEpoch } = marker
  const { key, value } = encodeControlRecord({ type: commits ? 'COMMIT' : 'ABORT', record: { coordinatorEpoch } })
  const records = [{ timestamp, key, value }]
  return buildBatch({ producerId, producerEpoch, transactional: true, control: true, records })
}

/** Reads a control batch. Returns null if it is not a marker, or if compaction has removed its record. */
export function readMarker(buffer: Buffer, at: number): StoredMarker | null {
  const [record] = decodeRecords(buffer, at)
  if (record?.key == null || record.value == null) return null
  const control = decodeControlRecord(record.key, record.value)
  if (control?.type !== 'ABORT' && control?.type !== 'COMMIT') return null
  const { coordinatorEpoch } = control.record
  return { commits: control.type === 'COMMIT', coordinatorEpoch, timestamp: record.timestamp }
}
