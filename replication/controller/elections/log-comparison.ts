// Chooses the leader of a partition that has none, from what the replicas report about their logs.
//
// The metadata names the candidates: the replicas that had all committed records when they left the in-sync set. That
// still holds for a process that has kept running. A restarted one may be on an old disk snapshot, or may have lost the
// end of its log, and cannot notice either. So its log is compared with the others before they are truncated to it.
//
// Invariant: if no disk has lost anything, the chosen log has all committed records.
import assert from 'node:assert/strict'
import type { BrokerId, Offset } from '../../../protocol/types.ts'
import { ANSWERS_MS, type LogEnd, UNREADABLE } from './best-log.ts'

/** The longest wait while only one disk has been seen, and another candidate is missing. */
export const SECOND_LOG_MS = 15_000
/** The longest wait for a node that is starting. After a crash, it has to recover its logs first. */
export const RECOVERY_MS = 60_000

export interface ComparedReplica {
  readonly brokerId: BrokerId
  readonly isCandidate: boolean
  readonly status: 'running' | 'starting' | 'absent'
  readonly isDegraded: boolean
  /** Undefined until the broker has answered. */
  readonly log: LogEnd | undefined
}

type Answering = ComparedReplica & { readonly log: LogEnd }

export interface Choice {
  readonly leader: BrokerId
  /** Another replica may have acknowledged records that the leader lacks, if the leader's disk has lost some. */
  readonly isInDoubt: boolean
}

/** How long the election waits for further answers, counted from its beginning. */
export function comparisonWaitMs(replicas: readonly ComparedReplica[]): number {
  const missing = replicas.filter(replica => replica.log === undefined)
  const usable = replicas.filter(isUsable)
  const trusted = usable.filter(isTrusted)
  if (missing.length === 0 || trusted.some(replica => !replica.isDegraded)) return 0
  if (trusted.length > 0) return missing.some(replica => replica.status === 'running') ? ANSWERS_MS : 0
  if (usable.filter(replica => replica.isCandidate).length !== 1) return ANSWERS_MS
  const isAlone = usable.length === 1
  if (missing.some(replica => replica.status === 'starting' && (isAlone || replica.isCandidate))) return RECOVERY_MS
  return isAlone && missing.some(replica => replica.isCandidate) ? SECOND_LOG_MS : ANSWERS_MS
}

/** Returns null if no candidate can lead. Among equal logs, the first of `replicas` is chosen. */
export function chooseLeader(replicas: readonly ComparedReplica[]): Choice | null {
  const usable = withoutNeedlessDegraded(replicas.filter(isUsable))
  const trusted = bestOf(usable.filter(isTrusted))
  if (trusted !== undefined) return { leader: trusted.brokerId, isInDoubt: false }
  const candidate = bestOf(usable.filter(replica => replica.isCandidate))
  if (candidate === undefined) {
    // A controller-only node may be unable to ask a broker of Apache Kafka.
    const silent = replicas.find(({ isCandidate, status, log }) => isCandidate && status === 'running' && !log)
    return silent === undefined ? null : { leader: silent.brokerId, isInDoubt: true }
  }
  const leader = bestOf(usable.filter(replica => supersedes(replica.log, candidate.log))) ?? candidate
  assert(compareEnds(leader.log, candidate.log) >= 0, 'no candidate gives way to an earlier log')
  const isInDoubt = replicas.some(({ log }) => !log || log.endOffset === UNREADABLE || compareEnds(log, leader.log) > 0)
  return { leader: leader.brokerId, isInDoubt }
}

/** Whether the chosen log can lack committed records only if two disks have lost them. A log that ends below another's
 *  high watermark is known to have lost some. */
export function hasTwoSoundCandidates(replicas: readonly ComparedReplica[]): boolean {
  const committedEnd = Math.max(...replicas.map(({ log }) => log?.details?.highWatermark ?? 0))
  const sound = withoutNeedlessDegraded(replicas.filter(isUsable)).filter(
    ({ isCandidate, log }) => isCandidate && log.details?.isDamaged === false && log.endOffset >= committedEnd
  )
  return sound.length >= 2
}

function isUsable(replica: ComparedReplica): replica is Answering {
  return replica.status === 'running' && replica.log !== undefined && replica.log.endOffset !== UNREADABLE
}

function isTrusted({ isCandidate, log }: Answering): boolean {
  return isCandidate && log.details?.wasInSync === true
}

/** A degraded broker would be demoted again. It is needed unless a trusted log or two candidates remain without it. */
function withoutNeedlessDegraded(usable: readonly Answering[]): readonly Answering[] {
  const healthy = usable.filter(replica => !replica.isDegraded)
  return healthy.some(isTrusted) || healthy.filter(replica => replica.isCandidate).length >= 2 ? healthy : usable
}

/** Of two logs with the same end, the one that starts earlier may have missed a DeleteRecords request. */
function bestOf(replicas: readonly Answering[]): Answering | undefined {
  const startOf = ({ log }: Answering): Offset => log.details?.startOffset ?? 0
  const damageOf = ({ log }: Answering): number => Number(log.details?.isDamaged ?? false)
  return replicas.toSorted(
    (a, b) => compareEnds(b.log, a.log) || damageOf(a) - damageOf(b) || startOf(b) - startOf(a)
  )[0]
}

/** Positive if `a` ends later. A log without records has no last epoch, and Apache Kafka reports none. */
function compareEnds(a: LogEnd, b: LogEnd): number {
  const hasEpochs = a.lastEpoch >= 0 && b.lastEpoch >= 0
  return (hasEpochs ? a.lastEpoch - b.lastEpoch : 0) || a.endOffset - b.endOffset
}

/**
 * Whether `other` must lead in place of the candidate: it continues the candidate's log, or it has committed records
 * that the candidate lacks.
 *
 * A later epoch alone proves nothing. Unlike in Raft, a leader commits records of earlier epochs without appending one
 * of its own, so a former leader can have a higher last epoch and still lack committed records.
 *
 * Examples, for a candidate that ends at offset 100 in epoch 5, and another log that ends at 120:
 * - Its epoch 5 reaches offset 100. It continues the candidate, and leads.
 * - Its epoch 6 begins at 90, and its high watermark is 110. The candidate lacks committed records, so the other leads.
 * - Its epoch 6 begins at 90, and its high watermark is 80. The candidate's offsets 90 to 99 may be committed, so the
 *   candidate leads.
 */
function supersedes(other: LogEnd, candidate: LogEnd): boolean {
  const { details } = other
  if (!details || !candidate.details || details.isDamaged || compareEnds(other, candidate) <= 0) return false
  // One flipped bit in the epoch of its last batch must not let a log that is behind win.
  if (other.endOffset <= candidate.endOffset) return false
  if (candidate.lastEpoch < 0) return candidate.endOffset === 0 || details.highWatermark > candidate.endOffset
  const nextEpoch = details.epochs.find(({ epoch }) => epoch > candidate.lastEpoch)
  const commonEndMax = Math.min(nextEpoch?.startOffset ?? other.endOffset, candidate.endOffset)
  if (details.highWatermark > commonEndMax) return true
  const hasLastEpoch = details.epochs.some(({ epoch }) => epoch === candidate.lastEpoch)
  return hasLastEpoch && commonEndMax === candidate.endOffset && details.startOffset >= candidate.details.startOffset
}
