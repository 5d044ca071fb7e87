// The document that shows until when a cluster ran, and which snapshot was its newest.
import type { TimestampMs } from '../../../../protocol/types.ts'
import type { SnapshotName } from './snapshots.ts'

export const ALIVE = 'alive'

/** Written in every round. The cluster's document was current at its time. */
export interface SignOfLife {
  readonly intervalMs: number
  /** The newest snapshot, if its broker has taken one. */
  readonly cut?: CurrentSnapshot
}

export interface CurrentSnapshot {
  readonly name: SnapshotName
  /** The cluster still had this state then. */
  readonly currentMs: TimestampMs
}
