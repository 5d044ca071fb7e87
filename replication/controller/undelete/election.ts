// Chooses the leader and the in-sync set of a partition that is undeleted. The in-sync set at the deletion is not enough
// for that, because nothing has watched the files since. A replica counts only if its running broker has reported them.
import assert from 'node:assert/strict'
import type { SoftDeletedCopy } from '../../../protocol/calls/undelete.ts'
import type { BrokerId } from '../../../protocol/types.ts'

export interface SoftDeletedReplica {
  readonly brokerId: BrokerId
  /** It had all committed records at the deletion, and its directory of that time is still in use. */
  readonly wasComplete: boolean
  /** Its broker has since returned from a crash that may have cost records. */
  readonly isUnclean: boolean
  readonly hasAnswered: boolean
  /** It has files, which cannot be used. */
  readonly isDamaged: boolean
  readonly copy: SoftDeletedCopy | null
}

export interface SoftDeletedElection {
  /** The leader comes first. Empty if no broker has answered. */
  readonly isr: readonly SoftDeletedReplica[]
  /** The leader is known to have all committed records. */
  readonly isClean: boolean
  /** Why the operator has to accept this choice, or null. */
  readonly risk: string | null
}

export function electAmongSoftDeleted(replicas: readonly SoftDeletedReplica[]): SoftDeletedElection {
  const election = elect(replicas)
  const { isr, isClean, risk } = election
  assert(
    isr.every(each => each.hasAnswered),
    'only running brokers are in sync'
  )
  assert(isClean || isr.length <= 1, 'after an unclean election the leader is alone in sync')
  assert(risk !== null || replicas.length === 1 || isr.every(each => each.copy), 'no empty log replaces the others')
  return election
}

function elect(replicas: readonly SoftDeletedReplica[]): SoftDeletedElection {
  const answered = replicas.filter(each => each.hasAnswered).sort(longestFirst)
  const trusted = answered.filter(each => each.copy !== null && each.wasComplete && !each.isUnclean)
  const [best] = trusted
  if (best !== undefined) {
    // A shorter log may be from an old disk snapshot, or have other open transactions than those that get markers.
    const isr = trusted.filter(each => longestFirst(best, each) === 0)
    return { isr, isClean: true, risk: null }
  }
  const isr = answered.slice(0, 1)
  const complete = replicas.filter(each => each.wasComplete)
  const silent = complete.filter(each => !each.hasAnswered).map(each => each.brokerId)
  if (silent.length > 0)
    return { isr, isClean: false, risk: `its records are on broker ${silent.join(' and ')}, which did not respond` }
  const damaged = complete.filter(each => each.isDamaged).map(each => each.brokerId)
  if (damaged.length > 0 && complete.every(each => each.copy === null))
    return { isr, isClean: false, risk: `its retained files on broker ${damaged.join(' and ')} are corrupt` }
  // The only replica of a partition has no files until its first use.
  const isAllThatIsLeft = complete.some(each => each.copy !== null || replicas.length === 1)
  return { isr, isClean: false, risk: isAllThatIsLeft ? null : 'no replica that was in sync still has its files' }
}

/** Whether a replica may have records that the leader lacks. If the leader's disk is outdated, they were committed. */
export function mayHaveMore(replica: SoftDeletedReplica, leader: SoftDeletedReplica): boolean {
  return !replica.hasAnswered || longestFirst(replica, leader) < 0
}

function longestFirst({ copy: a }: SoftDeletedReplica, { copy: b }: SoftDeletedReplica): number {
  return (b?.lastEpoch ?? -1) - (a?.lastEpoch ?? -1) || (b?.endOffset ?? -1) - (a?.endOffset ?? -1)
}
