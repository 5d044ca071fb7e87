// The stored state of one share partition, and its records in __share_group_state: a snapshot record has the whole
// state, and an update record has the changes of one write.
import { decodeShareRecord, encodeShareRecord, type ShareRecord } from '../../../../protocol/cluster/share-log.ts'
import type { StateContent, StateWrite } from '../../../../protocol/cluster/share-state.ts'
import { isFailure } from '../../../../protocol/failure.ts'
import type { Offset, TimestampMs } from '../../../../protocol/types.ts'
import type { SharePartitionKey } from '../../../coordination/share-persister.ts'
import { combine } from './batches.ts'
import { pagesAfter } from './pages.ts'

export interface ShareState extends StateWrite {
  readonly key: SharePartitionKey
  readonly snapshot: SnapshotRecord
  /** The number of update records since the snapshot record. */
  readonly updates: number
}

/** Describes the newest snapshot record of a share partition. The log must be kept from that record's offset on. */
export interface SnapshotRecord {
  readonly epoch: number
  readonly offset: Offset
  readonly writtenMs: TimestampMs
}

/** One record, with the state that results from it. */
export interface Change {
  readonly key: SharePartitionKey
  /** Null for a tombstone. */
  readonly next: ShareState | null
  /** The content of an update record. Absent for a snapshot record. */
  readonly changed?: StateContent
}

export function updated(state: ShareState, update: Omit<StateWrite, 'stateEpoch'>): ShareState {
  const startOffset = Math.max(state.startOffset, update.startOffset)
  return {
    key: state.key,
    snapshot: state.snapshot,
    updates: state.updates + 1,
    stateEpoch: state.stateEpoch,
    leaderEpoch: Math.max(state.leaderEpoch, update.leaderEpoch),
    startOffset,
    deliveryCompleteCount: completeCountAfter(state, update),
    stateBatches: combine(state.stateBatches, update.stateBatches, startOffset),
    ...pagesAfter(state, update),
    ...discardsAfter(state, update)
  }
}

type WithDiscards = Pick<StateContent, 'discards'>

function discardsAfter(
  { discards: [stored] = [] }: WithDiscards,
  { discards: [written] = [] }: WithDiscards
): WithDiscards {
  const latest = written !== undefined && written.count > (stored?.count ?? 0) ? written : stored
  return latest ? { discards: [latest] } : {}
}

type Progress = Pick<StateWrite, 'startOffset' | 'deliveryCompleteCount'>

/**
 * Merges two values of `deliveryCompleteCount`. Each count is relative to a start offset, so the count with the higher
 * start offset wins. For equal start offsets, the higher count wins, because the count only grows.
 */
function completeCountAfter(a: Progress, b: Progress): number {
  if (a.startOffset === b.startOffset) return Math.max(a.deliveryCompleteCount, b.deliveryCompleteCount)
  return (a.startOffset > b.startOffset ? a : b).deliveryCompleteCount
}

export function encodeChange({ key, next, changed }: Change): { key: Buffer; value: Buffer | null } {
  if (next === null) return encodeShareRecord({ type: 'ShareSnapshot', key, value: null })
  const { epoch: snapshotEpoch, writtenMs } = next.snapshot
  if (changed === undefined) {
    const value = { ...next, snapshotEpoch, createTimestamp: writtenMs, writeTimestamp: writtenMs }
    return encodeShareRecord({ type: 'ShareSnapshot', key, value })
  }
  const { leaderEpoch, startOffset, deliveryCompleteCount } = next
  const value = { ...changed, snapshotEpoch, leaderEpoch, startOffset, deliveryCompleteCount }
  return encodeShareRecord({ type: 'ShareUpdate', key, value })
}

/** Returns null for a record that this broker cannot read. */
export function decodeRecord(key: Buffer, value: Buffer | null): ShareRecord | null {
  try {
    return decodeShareRecord(key, value)
  } catch (error) {
    if (isFailure(error)) return null
    throw error
  }
}

/**
 * Returns the state after the record at `offset`. An update record for a share partition that has no state is ignored:
 * the share partition's snapshot record was pruned, so a newer snapshot record or a tombstone follows.
 */
export function replayed(state: ShareState | null, record: ShareRecord, offset: Offset): ShareState | null {
  if (record.value === null) return null
  if (record.type === 'ShareUpdate') return state && updated(state, record.value)
  const { key, value } = record
  return {
    key,
    snapshot: { epoch: value.snapshotEpoch, offset, writtenMs: value.writeTimestamp },
    updates: 0,
    stateEpoch: value.stateEpoch,
    leaderEpoch: value.leaderEpoch,
    startOffset: value.startOffset,
    deliveryCompleteCount: value.deliveryCompleteCount,
    stateBatches: combine([], value.stateBatches, value.startOffset),
    ...pagesAfter({}, value),
    ...discardsAfter({}, value)
  }
}
