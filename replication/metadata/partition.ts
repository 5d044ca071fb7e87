// The metadata of a topic and its partitions (metadata/.../PartitionRegistration.java). A partition is immutable:
// applying a PartitionChangeRecord creates a new value, so a reference always describes one point in time.
import { LOST_DIRECTORY, UNASSIGNED_DIRECTORY } from '../../protocol/constants.ts'
import { MoldauError } from '../../protocol/failure.ts'
import { type BrokerId, type LeaderEpoch, type Uuid, ZERO_UUID } from '../../protocol/types.ts'
import type { RecordOfType } from './records.ts'

/** The leader id of a partition without a leader. */
export const NO_LEADER: BrokerId = -1
/** The leader id in a PartitionChangeRecord that changes neither the leader nor the leader epoch. */
export const NO_LEADER_CHANGE = -2

/** LeaderRecoveryState.java. RECOVERING: the leader was elected although it was not in sync, and has not yet reported
 *  to the controller that it has recovered. */
export const RECOVERED = 0
export const RECOVERING = 1
const NO_RECOVERY_CHANGE = -1
/** The `lossEpoch` that stands for the value of `uncleanEpoch`. */
export const AS_UNCLEAN_EPOCH = -2

export interface Partition {
  readonly replicas: readonly BrokerId[]
  /** The log directory of each replica, in the order of `replicas`. */
  readonly directories: readonly Uuid[]
  readonly isr: readonly BrokerId[]
  readonly removingReplicas: readonly BrokerId[]
  readonly addingReplicas: readonly BrokerId[]
  readonly leader: BrokerId
  readonly leaderRecoveryState: number
  readonly leaderEpoch: LeaderEpoch
  readonly partitionEpoch: number
  /** Eligible leader replicas (KIP-966). These replicas left the in-sync set when the set became smaller than
   *  min.insync.replicas, so they have all committed records. */
  readonly elr: readonly BrokerId[]
  /** Those of `elr` that have been eligible since the partition was created. A snapshot by Apache Kafka or an older
   *  release forgets this. */
  readonly neverInSync: readonly BrokerId[]
  readonly lastKnownElr: readonly BrokerId[]
  /** The leader epoch that began with the last election that was unclean or could not compare all logs, or -1. Records
   *  of earlier epochs may have been committed although the leader lacks them. A snapshot by Apache Kafka or an older
   *  release forgets this. */
  readonly uncleanEpoch: LeaderEpoch
  /** Like `uncleanEpoch`, but without the elections in which two candidates were compared. Read it with `lossEpochOf`. */
  readonly lossEpoch: LeaderEpoch
}

export interface Topic {
  readonly name: string
  readonly topicId: Uuid
  /** The index is the partition id. While the records of a new topic are being applied, partitions can be missing. */
  readonly partitions: Partition[]
}

export function lossEpochOf({ lossEpoch, uncleanEpoch }: Partition): LeaderEpoch {
  return lossEpoch === AS_UNCLEAN_EPOCH ? uncleanEpoch : lossEpoch
}

export function directoryOf(partition: Partition, brokerId: BrokerId): Uuid {
  return partition.directories[partition.replicas.indexOf(brokerId)] ?? UNASSIGNED_DIRECTORY
}

/** Whether the broker's replica may be online, given the broker's online directories `logDirs`. False if the replica is
 *  lost, or is known to be in a directory outside `logDirs` (DirectoryId.isOnline). */
export function isDirectoryOnline(partition: Partition, brokerId: BrokerId, logDirs: readonly Uuid[]): boolean {
  const directory = directoryOf(partition, brokerId)
  if (directory === LOST_DIRECTORY) return false
  const isUnknown = directory === UNASSIGNED_DIRECTORY || directory === ZERO_UUID || logDirs.length === 0
  return isUnknown || logDirs.includes(directory)
}

/** An empty list that all partitions share. This saves memory, because most partitions would otherwise allocate four
 *  empty lists. */
const NO_BROKERS: readonly BrokerId[] = []

/** A cache that lets partitions share equal lists of brokers or directories: ten thousand partitions have only a few
 *  distinct lists. A full cache is simply cleared, which is safe because the cache only serves to save memory. */
const LISTS_MAX = 4096
const lists = new Map<BrokerId | string, readonly unknown[]>()

function sharedList<T extends BrokerId | Uuid>(list: readonly T[]): readonly T[] {
  // The key must be unique for each list. A one-element list uses its element as the key. All other keys contain a
  // space, and an element never contains a space.
  const key = list.length === 1 ? list[0]! : `${typeof list[0]} ${list.join(' ')}`
  const known = lists.get(key)
  if (known !== undefined) return known as readonly T[]
  if (lists.size >= LISTS_MAX) lists.clear()
  lists.set(key, list)
  return list
}

export function partitionOf(record: RecordOfType<'PartitionRecord'>): Partition {
  return {
    replicas: sharedList(record.replicas),
    directories: sharedList(directoriesFor(record.replicas, record.directories)),
    isr: sharedList(record.isr),
    removingReplicas: shared(record.removingReplicas),
    addingReplicas: shared(record.addingReplicas),
    leader: record.leader,
    leaderRecoveryState: record.leaderRecoveryState,
    leaderEpoch: record.leaderEpoch,
    partitionEpoch: record.partitionEpoch,
    elr: shared(record.eligibleLeaderReplicas),
    neverInSync: shared(record.neverInSync),
    lastKnownElr: shared(record.lastKnownElr),
    uncleanEpoch: record.uncleanEpoch,
    lossEpoch: record.lossEpoch
  }
}

/** Returns the partition after a change. The partition epoch always increases. The leader epoch increases only if the
 *  record contains a leader. */
export function changed(partition: Partition, record: RecordOfType<'PartitionChangeRecord'>): Partition {
  const replicas = record.replicas ? sharedList(record.replicas) : partition.replicas
  const isUnclean = isUncleanElection(partition, record)
  const names = record.leader !== NO_LEADER_CHANGE
  const elr = shared(record.eligibleLeaderReplicas ?? partition.elr)
  return {
    replicas,
    directories: record.directories
      ? sharedList(directoriesFor(replicas, record.directories))
      : keptDirectories(partition, replicas),
    isr: record.isr ? sharedList(record.isr) : partition.isr,
    removingReplicas: shared(record.removingReplicas ?? partition.removingReplicas),
    addingReplicas: shared(record.addingReplicas ?? partition.addingReplicas),
    leader: names ? record.leader : partition.leader,
    leaderRecoveryState:
      record.leaderRecoveryState === NO_RECOVERY_CHANGE ? partition.leaderRecoveryState : record.leaderRecoveryState,
    leaderEpoch: partition.leaderEpoch + (names ? 1 : 0),
    partitionEpoch: partition.partitionEpoch + 1,
    elr,
    neverInSync: shared(partition.neverInSync.filter(id => elr.includes(id))),
    lastKnownElr: shared(record.lastKnownElr ?? partition.lastKnownElr),
    uncleanEpoch: isUnclean ? partition.leaderEpoch + 1 : partition.uncleanEpoch,
    lossEpoch: isUnclean ? AS_UNCLEAN_EPOCH : partition.lossEpoch
  }
}

/** Whether the record elects a leader that may lack committed records. */
export function isUncleanElection(before: Partition, record: RecordOfType<'PartitionChangeRecord'>): boolean {
  const { leader, leaderRecoveryState } = record
  if (leader < 0) return false
  if (leaderRecoveryState !== NO_RECOVERY_CHANGE) return leaderRecoveryState === RECOVERING
  // The record does not repeat the state if the leader of an earlier unclean election has not recovered.
  return before.leaderRecoveryState === RECOVERING && !before.isr.includes(leader) && !before.elr.includes(leader)
}

/** Applies a ClearElrRecord to a partition; null if there is nothing to clear (ReplicationControlManager.java). */
export function withoutElr(partition: Partition): Partition | null {
  if (partition.elr.length === 0 && partition.lastKnownElr.length === 0) return null
  return {
    ...partition,
    elr: NO_BROKERS,
    neverInSync: NO_BROKERS,
    lastKnownElr: NO_BROKERS,
    partitionEpoch: partition.partitionEpoch + 1
  }
}

/** The fields of the PartitionRecord in a snapshot. */
export function recordFieldsOf(topicId: Uuid, partitionId: number, partition: Partition) {
  const { elr, lastKnownElr } = partition
  return {
    topicId,
    partitionId,
    // The fields are listed one by one, because `...rest` takes ten times as long, and there may be ten thousand
    // partitions.
    replicas: partition.replicas,
    directories: partition.directories,
    isr: partition.isr,
    removingReplicas: partition.removingReplicas,
    addingReplicas: partition.addingReplicas,
    leader: partition.leader,
    leaderRecoveryState: partition.leaderRecoveryState,
    leaderEpoch: partition.leaderEpoch,
    partitionEpoch: partition.partitionEpoch,
    eligibleLeaderReplicas: elr.length > 0 ? elr : null,
    lastKnownElr: lastKnownElr.length > 0 ? lastKnownElr : null,
    uncleanEpoch: partition.uncleanEpoch,
    neverInSync: partition.neverInSync,
    lossEpoch: partition.lossEpoch
  }
}

/** Records from before KIP-858 contain no directories, so the directories of all replicas are unknown. */
function directoriesFor(replicas: readonly BrokerId[], directories: readonly Uuid[]): readonly Uuid[] {
  if (directories.length === replicas.length) return directories
  if (directories.length > 0) {
    throw new MoldauError('ERR_LOG_CORRUPT', `${directories.length} directories for ${replicas.length} replicas`)
  }
  return replicas.map(() => ZERO_UUID)
}

/** The directories after a change of the replicas, if the record contains no directories (as in older versions). The
 *  directory of a new replica is then unknown. */
function keptDirectories(partition: Partition, replicas: readonly BrokerId[]): readonly Uuid[] {
  if (replicas === partition.replicas) return partition.directories
  return replicas.map(id => partition.directories[partition.replicas.indexOf(id)] ?? ZERO_UUID)
}

function shared(list: readonly BrokerId[] | null): readonly BrokerId[] {
  return list === null || list.length === 0 ? NO_BROKERS : sharedList(list)
}
