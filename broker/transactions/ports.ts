// What the transaction coordinator needs from the broker, in addition to coordination/ports.ts.
import type { Marker } from '../../protocol/cluster/marker.ts'
import type { ShardParts, ShardPlace } from '../coordination/shard.ts'
import type { Limits } from './limits.ts'
import type { PartitionSet } from './transaction.ts'

/** The settings are read at each use. */
export interface TransactionSettings extends Limits {
  readonly maxTimeoutMs: number
  readonly timeoutCheckIntervalMs: number
  readonly idExpirationMs: number
  readonly expiryIntervalMs: number
  readonly commitTimeoutMs: number
}

export interface TransactionParts extends Omit<ShardParts, keyof ShardPlace> {
  readonly settings: TransactionSettings
  /** The number of partitions of __transaction_state; 0 while the topic does not exist. */
  numPartitions(): number
  /** The partitions of __transaction_state for which the metadata names this broker as the leader. */
  ledPartitions(): readonly number[]
  /** The finalised transaction.version. */
  level(): number
  nextProducerId(): Promise<{ readonly errorCode: number; readonly producerId: number }>
  /** Makes one attempt to write the marker. Resolves with the partitions in which the marker may still be missing. */
  writeMarkers(marker: Marker, partitions: PartitionSet, startMs: number): Promise<PartitionSet>
  /** Called when a request exceeds a limit, so that the reason can be logged. The response has only an error code. */
  onRefused(id: string, reason: string): void
}

/** Totals of one broker, for /metrics. */
export interface TransactionCounts {
  /** The memory of all transactional ids, including the ids in partitions that this broker follows. */
  bytes: number
  committed: number
  /** Includes the transactions that have timed out. */
  aborted: number
  timedOut: number
}
