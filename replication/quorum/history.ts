// Decides whether a node that is the only voter by its own log has lost committed metadata. Pure.
//
// Such a node leads without asking anyone, so the rules of Raft do not hold if its disk is put back to an earlier time.
// For example, a copy has offsets up to 100 in epoch 3. The cluster goes on to offset 500 in epoch 4, and gets two more
// voters. The restored node then writes other records from 100 on, also in epoch 4, and reaches a later epoch with every
// restart. Epochs and offsets cannot show which log is right, but the checksum of a committed batch can.
// Invariant: the only voter acts on no request whose sender has committed metadata that it lacks.
import type { BrokerId, Offset } from '../../protocol/types.ts'

export const UNKNOWN_CHECKSUM = -1

export interface CommittedMetadata {
  readonly endOffset: Offset
  /** Of the batch that ends at `endOffset`. */
  readonly checksum: number
  /** At kraft.version 0, where the log does not name them, only a single voter reports itself. */
  readonly voters: BrokerId[]
  /** Those that have registered. */
  readonly controllers: BrokerId[]
}

export interface OwnHistory {
  readonly nodeId: BrokerId
  readonly logEndOffset: Offset
  /** Of the batch that has the last committed offset of the other node. */
  readonly checksum: number
  /** True if the cluster of this directory has ever had other voters. */
  readonly hasGrown: boolean
  /** 0 unless the cluster was recovered from a lost majority. */
  readonly recoveryOffset: Offset
}

export type HistoryVerdict =
  /** Nothing shows that this node lacks a committed record. */
  | 'complete'
  /** The cluster has gone on with other voters, so this node has to give up its data. */
  | 'superseded'
  /** Only observers have what this node lacks. An operator has to choose between the two logs. */
  | 'outdated'
  /** The other node has other voters, but nothing shows that its log is the right one. */
  | 'rival'

export function compareHistories(own: OwnHistory, other: CommittedMetadata): HistoryVerdict {
  // A recovery has given up the former quorum on purpose.
  if (other.endOffset < own.recoveryOffset) return 'complete'
  const hasOtherVoters = other.voters.some(id => id !== own.nodeId)
  // This holds even if a snapshot has replaced the batch.
  const lacksGrowth = hasOtherVoters && !own.hasGrown
  const areKnown = own.checksum !== UNKNOWN_CHECKSUM && other.checksum !== UNKNOWN_CHECKSUM
  const lacksBatch = other.endOffset > own.logEndOffset || (areKnown && own.checksum !== other.checksum)
  if (!lacksGrowth && !lacksBatch) return 'complete'
  if (!hasOtherVoters) return 'outdated'
  // Of two single voters that both know of the growth, either may be the restored one.
  return wasMember(own.nodeId, other) && (lacksGrowth || other.voters.length > 1) ? 'superseded' : 'rival'
}

/** False for a new cluster that an operator has formatted with the id or the address of an existing node. */
export function wasMember(nodeId: BrokerId, other: CommittedMetadata): boolean {
  return other.controllers.includes(nodeId)
}
