// The metadata log, with the functions that the quorum needs to compare this log with other logs: the log's end, its
// epochs, and whether it contains a given offset and epoch (raft/.../ReplicatedLog.java,
// core/.../KafkaMetadataLog.scala). The epoch at the start of the log comes from a snapshot.

import { MoldauError } from '../../../protocol/failure.ts'
import type { LeaderEpoch, Offset } from '../../../protocol/types.ts'
import { type SnapshotId, snapshotVoters } from '../../../replication/metadata/batches.ts'
import type { Input, LogEnd } from '../../../replication/quorum/inputs.ts'
import type { VoterHistory } from '../../../replication/quorum/voters.ts'
import type { Log } from '../../../storage/log/log.ts'
import type { MetadataSnapshots } from './metadata-snapshots.ts'

export type Verdict =
  | { readonly kind: 'valid' }
  /** The follower's log differs from this log. The follower has to truncate its log to the end of this epoch. */
  | { readonly kind: 'diverging'; readonly end: SnapshotId }
  /** The log no longer contains the records that the follower needs next, so the follower has to fetch this
   *  snapshot. */
  | { readonly kind: 'snapshot'; readonly id: SnapshotId }
  /** The follower needs a snapshot, but there is no valid snapshot yet. The follower has to ask again later. */
  | { readonly kind: 'later' }

export class QuorumLog {
  readonly log: Log
  readonly snapshots: MetadataSnapshots
  readonly voters: VoterHistory

  constructor(log: Log, snapshots: MetadataSnapshots, voters: VoterHistory) {
    this.voters = voters
    this.log = log
    this.snapshots = snapshots
  }

  get directory(): string {
    return this.log.directory
  }

  get end(): LogEnd {
    return { logEndOffset: this.log.logEndOffset, lastEpoch: this.lastEpoch }
  }

  get votersRead(): Input {
    return { kind: 'voters-read', voterSet: this.voters.latest }
  }

  /** The epoch of the last record, or of the newest snapshot if the log is empty. */
  /** The epoch of the last synced record. */
  get lastSyncedEpoch(): LeaderEpoch {
    const { epochs, logEndOffset, logStartOffset, syncedEndOffset } = this.log
    if (syncedEndOffset === logEndOffset) return this.lastEpoch
    const ofLog = syncedEndOffset > logStartOffset ? epochs.epochForOffset(syncedEndOffset - 1) : undefined
    return ofLog ?? this.snapshots.latest?.epoch ?? 0
  }

  get lastEpoch(): LeaderEpoch {
    const { epochs, logEndOffset, logStartOffset } = this.log
    const ofLog = logEndOffset > logStartOffset ? epochs.latest?.epoch : undefined
    return ofLog ?? this.snapshots.latest?.epoch ?? 0
  }

  /** Checks whether a follower can continue its log with the records of this log. The follower's log ends at `offset`,
   *  and its last record has `epoch`. */
  validate(offset: Offset, epoch: LeaderEpoch): Verdict {
    const { latest, earliest } = this.snapshots
    const { logStartOffset } = this.log
    if (offset === 0 && latest) return { kind: 'snapshot', id: latest }
    if (offset === 0 && logStartOffset === 0) return { kind: 'valid' }
    if (!latest && offset <= logStartOffset) return { kind: 'later' }
    const isBehind =
      earliest &&
      (offset < logStartOffset || (offset === logStartOffset && epoch !== earliest.epoch) || epoch < earliest.epoch)
    if (isBehind && latest) return { kind: 'snapshot', id: latest }
    const end = this.endOf(epoch)
    return end.epoch !== epoch || end.endOffset < offset ? { kind: 'diverging', end } : { kind: 'valid' }
  }

  /** Finds the largest epoch that is not above `epoch`. Returns this epoch and its end offset. */
  endOf(epoch: LeaderEpoch): SnapshotId {
    const { log, snapshots } = this
    const { leaderEpoch, endOffset } = log.epochs.endOffsetFor(epoch, log.logEndOffset)
    if (leaderEpoch < 0) return { epoch: this.lastEpoch, endOffset: log.logEndOffset }
    const { earliest } = snapshots
    // The epoch ends where the earliest snapshot ends, so the epoch's records are in that snapshot.
    if (earliest && endOffset === earliest.endOffset && leaderEpoch === epoch) return earliest
    return { epoch: leaderEpoch, endOffset }
  }

  /**
   * The offset to which this log has to be truncated, so that it keeps only records that the leader has too
   * (ReplicatedLog.truncateToEndOffset).
   */
  truncateFor({ epoch, endOffset }: SnapshotId): Offset {
    if (epoch === 0) return endOffset
    const own = this.endOf(epoch)
    return own.epoch === epoch ? Math.min(own.endOffset, endOffset) : own.endOffset
  }

  /** Throws if the truncation would remove committed records, because then one of the two logs has lost records. */
  async truncateTo(offset: Offset, committed: Offset): Promise<void> {
    if (offset < committed) {
      throw new MoldauError(
        'ERR_LOG_CORRUPT',
        `${this.directory}: the leader's metadata log differs from this one at offset ${offset}, but everything below ${committed} was committed: one of the two logs has lost records`
      )
    }
    await this.log.truncateTo(offset)
    this.voters.truncateTo(this.log.logEndOffset)
  }

  /** Replaces the log with a snapshot of the leader. */
  async replaceWith(id: SnapshotId, bytes: Buffer): Promise<void> {
    const voters = snapshotVoters(bytes)
    await this.snapshots.keep(id, bytes)
    await this.log.truncateFullyAndStartAt(id.endOffset)
    await this.snapshots.dropOlder()
    this.voters.restart(voters, id.endOffset)
  }
}
