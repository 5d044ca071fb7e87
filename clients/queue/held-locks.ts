// The locks that a worker has at one leader. Decides which acknowledgements and renewals the next request contains, and
// what the leader's response means for each lock. Performs no I/O.
import { ErrorCode, errorMessage, errorName } from '../../protocol/errors.ts'
import { groupedBy } from '../../protocol/grouped.ts'
import { isTransient } from '../cluster/errors.ts'
import type { Lock, SharePartition } from './lock.ts'

export interface Acknowledgements {
  readonly isRenewal: boolean
  readonly onlyAccepts: boolean
  /** False if nothing depends on how soon the results arrive. */
  readonly isAwaited: boolean
  readonly count: number
  /** The locks of each partition, by ascending offset. */
  readonly partitions: readonly { readonly source: SharePartition; readonly locks: readonly Lock[] }[]
}

export interface PartitionResult {
  readonly errorCode: number
  readonly errorMessage: string | null
}

export const RETRY_MS = 200
const DELIVERED_AGAIN = 'the broker has delivered the record again'
/** Errors that mean the broker no longer leads the partition, and so holds no locks for it. */
const NOT_LEADER: readonly number[] = [
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.FENCED_LEADER_EPOCH,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.UNKNOWN_TOPIC_ID
]

export const partitionKey = (topicId: string, partition: number): string => `${topicId}:${partition}`
export const sourceKey = ({ topicId, partition }: SharePartition): string => partitionKey(topicId, partition)
const lockKey = ({ source, range }: Lock): string => `${sourceKey(source)}:${range.firstOffset}`
const isAccepted = ({ acknowledgement }: Lock): boolean => acknowledgement === 'accept' || acknowledgement === 'gap'

export class HeldLocks {
  readonly #locks = new Map<string, Lock>()
  /** The locks whose outcomes are sent. A released record can arrive again before the result of its release. */
  readonly #sent = new Set<Lock>()
  /** The highest offset that this worker has accepted, by partition. */
  readonly #accepted = new Map<string, number>()

  get all(): readonly Lock[] {
    return [...this.#locks.values(), ...this.#sent]
  }

  get size(): number {
    return this.#locks.size + this.#sent.size
  }

  /** The number of outcomes that the leader has yet to confirm. */
  get settled(): number {
    let count = this.#sent.size
    for (const lock of this.#locks.values()) if (lock.acknowledgement !== 'renew') count++
    return count
  }

  add(lock: Lock): void {
    // If the record has been delivered again, the job of the earlier delivery loses its lock. An acknowledgement names
    // only the offset, so acknowledging the earlier job would settle the new delivery.
    const key = lockKey(lock)
    this.#locks.get(key)?.lose(DELIVERED_AGAIN)
    this.#locks.set(key, lock)
  }

  #remove(lock: Lock): boolean {
    return this.#sent.delete(lock) || (this.#locks.get(lockKey(lock)) === lock && this.#locks.delete(lockKey(lock)))
  }

  lose(locks: readonly Lock[], reason: string): void {
    for (const lock of locks) if (this.#remove(lock)) lock.lose(reason)
  }

  /** Marks the expired locks as lost. The worker cannot rely on the leader to detect expiry: a leader confirms any
   *  acknowledgement below the share partition's start offset, even if another worker has finished the record. */
  expire(nowMs: number): void {
    const expired = this.all.filter(each => (this.#sent.has(each) ? each.dueMs : each.expiresMs) <= nowMs)
    this.lose(expired, 'share.record.lock.duration.ms has passed without a renewal')
  }

  /** Makes postponed releases due. The default backoff ends early if jobs far behind the record succeed, because its
   *  lock would soon stop them. During an outage no job succeeds, so the backoff is kept. */
  endPostponements(nowMs: number): void {
    for (const lock of this.#locks.values()) {
      const { postponedUntilMs, rules, delay, source, range } = lock
      if (postponedUntilMs === null || rules.derived === undefined) continue
      const distance = (this.#accepted.get(sourceKey(source)) ?? 0) - range.firstOffset
      const isObstacle = delay?.isDefault && distance >= rules.derived.windowSize / 2
      if (postponedUntilMs <= nowMs || isObstacle) lock.endPostponement()
    }
  }

  /** The contents of the next request, or null if nothing is due. Renewals go first, because they have a deadline. */
  due(nowMs: number): Acknowledgements | null {
    const due = [...this.#locks.values()].filter(each => each.dueMs <= nowMs)
    if (due.length === 0) return null
    const renewals = due.filter(each => each.acknowledgement === 'renew')
    const isRenewal = renewals.length > 0
    const chosen = (isRenewal ? renewals : due).sort((a, b) => a.range.firstOffset - b.range.firstOffset)
    const partitions = [...groupedBy(chosen, each => sourceKey(each.source)).values()].map(locks => {
      const alone = locks.find(each => each.isSentAlone)
      return { source: locks[0].source, locks: alone === undefined ? locks : [alone] }
    })
    const onlyAccepts = chosen.every(isAccepted)
    const isAwaited = !onlyAccepts || chosen.some(each => each.isAwaited || each.isSentAlone)
    const count = partitions.reduce((sum, each) => sum + each.locks.length, 0)
    return { isRenewal, onlyAccepts, isAwaited, count, partitions }
  }

  /** Nothing more is sent for these locks until their result arrives, or the job of a renewed one is settled. The
   *  result of an outcome may take until `untilMs`, even beyond the end of the lock: a job that has blocked the event
   *  loop for 20 of its 30 s is accepted in time, although the next job delays the result by another 20 s. */
  sent({ isRenewal, partitions }: Acknowledgements, untilMs: number): void {
    for (const { locks } of partitions) {
      for (const lock of locks) {
        lock.dueMs = isRenewal ? lock.expiresMs : untilMs
        if (!isRenewal && this.#locks.delete(lockKey(lock))) this.#sent.add(lock)
      }
    }
  }

  confirm(locks: readonly Lock[]): void {
    for (const lock of locks) if (this.#remove(lock)) lock.confirm()
    const last = locks.findLast(each => each.outcome === 'accept')
    if (last === undefined) return
    const key = sourceKey(last.source)
    this.#accepted.set(key, Math.max(this.#accepted.get(key) ?? 0, last.range.lastOffset))
  }

  /** Handles a partition's error in a fetch response. If the leader has changed, the partition's locks are lost,
   *  because the new leader may already be delivering these records to other workers. */
  fetchFailed(source: SharePartition, { errorCode }: PartitionResult): void {
    if (!NOT_LEADER.includes(errorCode)) return
    const locks = [...this.#locks.values()].filter(each => sourceKey(each.source) === sourceKey(source))
    this.lose(locks, `${errorMessage(errorCode)} (${errorName(errorCode)})`)
  }

  /** Handles the error with which the leader has refused the acknowledgements or renewals for one partition. */
  refused(locks: readonly Lock[], isRenewal: boolean, result: PartitionResult, nowMs: number): void {
    const { errorCode } = result
    const isWrongState = errorCode === ErrorCode.INVALID_RECORD_STATE
    if ((isWrongState || errorCode === ErrorCode.INVALID_REQUEST) && locks.length > 1) {
      // A single lost lock makes the leader refuse the whole request for the partition, and the response does not say
      // which lock was lost. So each lock is retried in a separate request.
      for (const lock of locks) lock.isSentAlone = true
      this.#repeat(locks, isRenewal, nowMs)
    } else if (isWrongState && isRenewal) {
      // A group that forbids renewals returns the same error as a lost lock. So the worker stops renewing, and keeps
      // the locks until they expire.
      for (const lock of locks) if (lock.acknowledgement === 'renew') lock.dueMs = lock.expiresMs
    } else if (isTransient(errorCode) && !NOT_LEADER.includes(errorCode)) {
      this.#repeat(locks, isRenewal, nowMs + RETRY_MS)
    } else {
      this.lose(locks, `${result.errorMessage || errorMessage(errorCode)} (${errorName(errorCode)})`)
    }
  }

  #repeat(locks: readonly Lock[], isRenewal: boolean, dueMs: number): void {
    for (const lock of locks) {
      if (isRenewal && this.#sent.has(lock)) continue
      lock.dueMs = dueMs
      if (!this.#sent.delete(lock)) continue
      if (this.#locks.has(lockKey(lock))) lock.lose(DELIVERED_AGAIN)
      else this.#locks.set(lockKey(lock), lock)
    }
  }
}
