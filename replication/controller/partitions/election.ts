// Computes the leader, the in-sync set and the eligible leader replicas of a partition after a change (KIP-966;
// metadata/.../PartitionChangeBuilder.java). Pure: takes a partition and the desired change, and returns the fields of
// a PartitionChangeRecord, or null if nothing changes. Elections are clean unless the topic allows unclean ones.
// Of several replicas, only an in-sync one takes over directly from a leader. Any other is chosen by leaderless.ts.

import assert from 'node:assert/strict'
import { DEFAULT_REPLICAS } from '../../../protocol/constants.ts'
import type { BrokerId, Uuid } from '../../../protocol/types.ts'
import { defaultMinIsrOf, settledReplicasOf } from '../../metadata/min-isr.ts'
import { AS_UNCLEAN_EPOCH, NO_LEADER, type Partition, RECOVERED, RECOVERING } from '../../metadata/partition.ts'

/** preferred: elect the first replica, if possible. online: keep the current leader, if possible. unclean: like online,
 *  but if no other replica is available, elect one that may lack records. */
export type Election = 'preferred' | 'online' | 'unclean'

export interface DesiredChange {
  /** The desired in-sync set. Omitted fields stay unchanged. */
  readonly isr?: readonly BrokerId[]
  readonly replicas?: readonly BrokerId[]
  readonly addingReplicas?: readonly BrokerId[]
  readonly removingReplicas?: readonly BrokerId[]
  /** Brokers that may have lost acknowledged records. They are removed from the in-sync set and the eligible leader
   *  replicas. */
  readonly uncleanReplicas?: readonly BrokerId[]
  /** Brokers whose replica is empty while other replicas have records. None of these brokers may remain the last known
   *  leader. */
  readonly emptyReplicas?: readonly BrokerId[]
  /** Begins a new leader epoch even if the leader stays. */
  readonly raisesEpoch?: boolean
  /** Lets a growing partition complete the reassignment to three replicas (third-replica.ts). */
  readonly grantsThirdReplica?: boolean
  readonly election?: Election
  /** The replicas that an unclean election may take, the best log first. Omitted: the last known leader, then all
   *  replicas in the order of the assignment. */
  readonly candidates?: readonly BrokerId[] | undefined
  /** The replica that a comparison of the logs has chosen for a partition without a leader. */
  readonly chosen?: BrokerId
  readonly leaderRecoveryState?: number
  /** New directories of replicas. */
  readonly directories?: ReadonlyMap<BrokerId, Uuid>
}

export interface ClusterFacts {
  /** Registered, unfenced and not shutting down, with the partition's directory online. */
  readonly mayLead: (brokerId: BrokerId) => boolean
  /** min.insync.replicas, which may exceed the number of replicas. */
  readonly minIsr: number
  /** Whether nobody has set it, so that it depends on the number of replicas (min-isr.ts). */
  readonly isMinIsrUnset?: boolean
  /** Whether a reassignment must not complete if it raises the number of replicas to three or more. */
  readonly withholdsThirdReplica?: boolean
  /** True if eligible.leader.replicas.version is 1. */
  readonly elrEnabled: boolean
  /** The directory for a new replica; null if the records do not contain directories (before KIP-858). */
  readonly directoryOf: ((brokerId: BrokerId) => Uuid) | null
}

/** The fields of a PartitionChangeRecord that change. */
export interface PartitionChange {
  isr?: readonly BrokerId[]
  leader?: BrokerId
  replicas?: readonly BrokerId[]
  addingReplicas?: readonly BrokerId[]
  removingReplicas?: readonly BrokerId[]
  directories?: readonly Uuid[]
  leaderRecoveryState?: number
  eligibleLeaderReplicas?: readonly BrokerId[]
  lastKnownElr?: readonly BrokerId[]
}

/** The replicas, the in-sync set, and the state of a reassignment. */
type Assignment = Pick<Partition, 'isr' | 'replicas' | 'addingReplicas' | 'removingReplicas'>

interface Elected {
  readonly leader: BrokerId
  readonly unclean: boolean
}

export function changePartition(
  partition: Partition,
  desired: DesiredChange,
  cluster: ClusterFacts
): PartitionChange | null {
  const change: PartitionChange = {}
  const wanted = {
    isr: desired.isr ?? partition.isr,
    replicas: desired.replicas ?? partition.replicas,
    addingReplicas: desired.addingReplicas ?? partition.addingReplicas,
    removingReplicas: desired.removingReplicas ?? partition.removingReplicas
  }
  const target = completed(wanted, cluster)
  let { isr } = target
  let elr = eligible(partition, target, desired, cluster)

  const elected = elect(partition, target, elr, desired, cluster)
  if (elected.leader !== partition.leader) {
    change.leader = elected.leader
    if (elr.includes(elected.leader) || elected.leader === desired.chosen) {
      isr = [elected.leader]
      // If the new leader can commit alone (because min.insync.replicas was lowered), the other replicas will soon lack
      // committed records, so the list of eligible leader replicas is cleared.
      elr = eligible({ isr: target.isr, elr }, { ...target, isr }, desired, cluster)
    }
    if (elected.unclean) {
      change.isr = [elected.leader]
      elr = []
      if (partition.leaderRecoveryState !== RECOVERING) change.leaderRecoveryState = RECOVERING
    }
  } else if (desired.raisesEpoch || partition.replicas.some(id => !target.replicas.includes(id))) {
    // Raise the leader epoch also if this change removes replicas. The removed replicas know only the old epoch, so
    // their requests are then refused. Setting `leader` in the record raises the epoch, even if the leader is the same.
    change.leader = partition.leader
  }
  if (!cluster.elrEnabled) elr = []
  if (!same(elr, partition.elr)) change.eligibleLeaderReplicas = elr
  // If eligible leader replicas are disabled, the in-sync set never becomes empty. Its last members stay, because
  // nothing else records which brokers may lead again.
  if (change.isr === undefined && (isr.length > 0 || cluster.elrEnabled) && !same(isr, partition.isr)) change.isr = isr
  noteLastKnownLeader(partition, desired, change, cluster)
  noteAssignment(partition, target, desired, change, cluster)
  if (desired.leaderRecoveryState !== undefined && desired.leaderRecoveryState !== partition.leaderRecoveryState) {
    change.leaderRecoveryState = desired.leaderRecoveryState
  }
  checkInvariants(partition, desired, change, cluster)
  return Object.keys(change).length === 0 ? null : change
}

/** Checks a change before it becomes a record. Each assertion holds for any partition and any desired change, so only a
 *  bug in this file can violate it. The partition itself is not checked, because another controller may have written it. */
export function checkInvariants(
  partition: Partition,
  desired: DesiredChange,
  change: PartitionChange,
  cluster: ClusterFacts
): void {
  const { leader = partition.leader, isr = partition.isr, replicas = partition.replicas } = change
  for (const id of change.eligibleLeaderReplicas ?? partition.elr) {
    assert(!isr.includes(id), 'no replica is both in sync and an eligible leader replica')
    assert(!desired.uncleanReplicas?.includes(id), 'a replica that may have lost records is not eligible')
  }
  for (const id of partition.replicas) {
    assert(replicas.includes(id) || change.leader !== undefined, 'the removal of a replica raises the leader epoch')
  }
  if (leader === partition.leader || leader === NO_LEADER) return
  assert(cluster.mayLead(leader), 'a new leader is live')
  assert(isr.includes(leader), 'a new leader is in the in-sync set')
  if (partition.isr.includes(leader) || desired.isr?.includes(leader)) return
  const isCompared = leader === desired.chosen || desired.election === 'unclean'
  assert(isCompared || replicas.length === 1, 'a replica that is not in sync leads only after a comparison of the logs')
  if (partition.elr.includes(leader)) return
  if (leader === desired.chosen && partition.isr.length + partition.elr.length > 0) return
  const isAllowed = isCompared || partition.lastKnownElr.includes(leader)
  assert(isAllowed, 'an unclean election is allowed, or elects the last known leader')
  const recoveryState = change.leaderRecoveryState ?? partition.leaderRecoveryState
  const isMarked = recoveryState === RECOVERING || desired.leaderRecoveryState !== undefined
  assert(isMarked && isr.length === 1, 'after an unclean election the leader is recovering, and alone in sync')
}

/** Whether a reassignment is in progress. */
export function isReassigning({
  addingReplicas,
  removingReplicas
}: Pick<Partition, 'addingReplicas' | 'removingReplicas'>) {
  return addingReplicas.length > 0 || removingReplicas.length > 0
}

/** Completes a reassignment once the added replicas are in sync: returns the partition without the replicas to be
 *  removed. Until then, returns the partition unchanged. If the replication factor decreases, all remaining replicas
 *  must be in sync (PartitionReassignmentReplicas.java). The reassignment also waits if the partition would be left
 *  with fewer in-sync replicas than min.insync.replicas, because the partition would then refuse writes. Kafka does not
 *  wait in this case. */
function completed(target: Assignment, cluster: ClusterFacts): Assignment {
  if (!isReassigning(target)) return target
  const { addingReplicas, removingReplicas } = target
  const stays = (id: BrokerId): boolean => !removingReplicas.includes(id)
  const isr = target.isr.filter(stays)
  const replicas = target.replicas.filter(stays)
  const isShrinking = addingReplicas.length < removingReplicas.length
  const awaited = isShrinking ? replicas : addingReplicas.filter(stays)
  if (isr.length === 0 || !awaited.every(id => isr.includes(id))) return target
  const addsThird = settledReplicasOf(target) < DEFAULT_REPLICAS && replicas.length >= DEFAULT_REPLICAS
  if (addsThird && cluster.withholdsThirdReplica) return target
  if (mayCommit(target, cluster) && !mayCommit({ isr, replicas, addingReplicas: [] }, cluster)) return target
  return { isr, replicas, addingReplicas: [], removingReplicas: [] }
}

/** Whether the in-sync set is large enough to commit. If so, replicas outside of the set will soon lack committed
 *  records. */
function mayCommit(
  target: Omit<Assignment, 'removingReplicas'>,
  { minIsr, isMinIsrUnset }: Pick<ClusterFacts, 'minIsr' | 'isMinIsrUnset'>
): boolean {
  const needed = isMinIsrUnset ? Math.max(minIsr, defaultMinIsrOf(target)) : minIsr
  return target.isr.length >= Math.min(needed, target.replicas.length)
}

/** Returns the new eligible leader replicas. When the in-sync set becomes smaller than min.insync.replicas, nothing
 *  more is committed. So the replicas that leave the set at that moment have all committed records. */
export function eligible(
  partition: Pick<Partition, 'isr' | 'elr'>,
  { isr, replicas, addingReplicas }: Assignment,
  desired: DesiredChange,
  cluster: Pick<ClusterFacts, 'minIsr' | 'isMinIsrUnset' | 'elrEnabled'>
): readonly BrokerId[] {
  if (!cluster.elrEnabled) return partition.elr
  if (mayCommit({ isr, replicas, addingReplicas }, cluster)) return []
  const candidates = new Set([...partition.elr, ...partition.isr])
  // A replica that was removed from the partition is not eligible, because it could return with outdated records.
  return [...candidates]
    .filter(id => replicas.includes(id) && !isr.includes(id) && !desired.uncleanReplicas?.includes(id))
    .sort((left, right) => left - right)
}

function elect(
  partition: Partition,
  { isr, replicas }: Assignment,
  elr: readonly BrokerId[],
  { election = 'online', candidates, chosen }: DesiredChange,
  { mayLead, elrEnabled }: ClusterFacts
): Elected {
  const { leader, lastKnownElr, leaderRecoveryState } = partition
  if (chosen !== undefined && mayLead(chosen)) {
    const isNoneComplete = isr.length + elr.length === 0 || partition.isr.length + partition.elr.length === 0
    return { leader: chosen, unclean: isNoneComplete || leaderRecoveryState === RECOVERING }
  }
  const needsComparison = replicas.length > 1 && (leader === NO_LEADER || isr.length === 0)
  const isClean = (id: BrokerId): boolean =>
    !needsComparison && (isr.includes(id) || (isr.length === 0 && elr.includes(id))) && mayLead(id)
  const order = election === 'preferred' ? [replicas[0]!, leader, ...replicas] : [leader, ...replicas]
  const clean = order.find(isClean)
  if (clean !== undefined) return { leader: clean, unclean: false }
  // No replica is known to have all committed records.
  if (election === 'unclean' && candidates !== undefined) {
    return uncleanly(candidates.find(id => replicas.includes(id) && mayLead(id)))
  }
  if (needsComparison && election !== 'unclean') return uncleanly(undefined)
  // Without a comparison of the logs, the best choice is the last known leader, if it is live again.
  const last = lastKnownElr[0]
  if (elrEnabled && isr.length === 0 && elr.length === 0 && lastKnownElr.length === 1 && last !== undefined) {
    if (replicas.includes(last) && mayLead(last)) return { leader: last, unclean: true }
  }
  return uncleanly(election === 'unclean' ? replicas.find(mayLead) : undefined)
}

function uncleanly(leader: BrokerId | undefined): Elected {
  return leader === undefined ? { leader: NO_LEADER, unclean: false } : { leader, unclean: true }
}

/** Updates the last known leader. When a partition loses its leader, that leader's id is stored until a new leader is
 *  elected or the old leader's replica turns out to be empty (PartitionChangeBuilder.maybeUpdateLastKnownLeader). */
function noteLastKnownLeader(
  partition: Partition,
  { emptyReplicas }: DesiredChange,
  change: PartitionChange,
  { elrEnabled }: ClusterFacts
): void {
  if (!elrEnabled) return
  const { leader } = change
  let { lastKnownElr: last } = partition
  if (leader === NO_LEADER && partition.leader !== NO_LEADER && last.length === 0) last = [partition.leader]
  else if (leader !== undefined && leader !== NO_LEADER) last = []
  last = last.filter(id => !emptyReplicas?.includes(id))
  if (!same(last, partition.lastKnownElr)) change.lastKnownElr = last
}

function noteAssignment(
  partition: Partition,
  { replicas, addingReplicas, removingReplicas }: Assignment,
  desired: DesiredChange,
  change: PartitionChange,
  { directoryOf }: ClusterFacts
): void {
  if (directoryOf) {
    const known = (id: BrokerId): Uuid | undefined => partition.directories[partition.replicas.indexOf(id)]
    const directories = replicas.map(id => desired.directories?.get(id) ?? known(id) ?? directoryOf(id))
    if (!same(directories, partition.directories)) change.directories = directories
  }
  if (!same(replicas, partition.replicas)) change.replicas = replicas
  if (!same(addingReplicas, partition.addingReplicas)) change.addingReplicas = addingReplicas
  if (!same(removingReplicas, partition.removingReplicas)) change.removingReplicas = removingReplicas
}

/** Returns a new partition. Its leader is the first in-sync replica. */
export function newPartition(
  replicas: readonly BrokerId[],
  isr: readonly BrokerId[],
  directories: readonly string[]
): Partition {
  return {
    replicas,
    directories,
    isr,
    removingReplicas: [],
    addingReplicas: [],
    leader: isr[0]!,
    leaderRecoveryState: RECOVERED,
    leaderEpoch: 0,
    partitionEpoch: 0,
    elr: [],
    neverInSync: [],
    lastKnownElr: [],
    uncleanEpoch: -1,
    lossEpoch: AS_UNCLEAN_EPOCH
  }
}

function same<T>(left: readonly T[], right: readonly T[]): boolean {
  return left.length === right.length && left.every((id, index) => id === right[index])
}
