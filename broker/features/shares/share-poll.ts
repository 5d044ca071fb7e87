// Acquires the records for one ShareFetch request, and waits if there are none. Partitions take turns: the partition
// that has delivered to this member most recently is read last.
import { ErrorCode } from '../../../protocol/errors.ts'
import type { shareFetch } from '../../../protocol/messages/share-fetch.ts'
import type { RequestOf } from '../../../protocol/schema.ts'
import { DONE, type Outcome } from '../../../replication/controller/decision.ts'
import type { MeteredContext } from '../../quotas/metered-request.ts'
import type { Deadline } from '../../runtime/deadlines.ts'
import { Later } from '../../runtime/later.ts'
import { type Waiting, waitersFor } from '../../runtime/waiters.ts'
import type { ShareParts } from './parts.ts'
import type { Delivered } from './pipeline.ts'
import type { Session, Target } from './sessions.ts'
import { type AcquireResult, type Delivery, type PartitionId, SharePartition } from './share-partition.ts'
import { OUTDATED, UNAVAILABLE } from './stored-window.ts'

export const AcquireMode = { BATCH_OPTIMIZED: 0, RECORD_LIMIT: 1 } as const
/**
 * Even with a shorter MaxWaitMs, a fetch may take this long to load its partitions, to skip undeliverable records, and
 * to wait for memory or for the object store.
 */
const PREPARATION_MS = 1000
/**
 * A member that has not fetched for this long may have left its group without closing its share session. The group's
 * offsets may then have been reset, so the session's partitions are compared with their stored state again.
 */
const ABSENCE_MS = 1000
/** The number of further reads with which one fetch collects scattered records. */
const FURTHER_READS_MAX = 64
/** Bounds the time of these reads if the batches are large. */
const FURTHER_BYTES_MAX = 64 * 1024 * 1024

export type Fetched = Map<Target, Delivery | Outcome>

export interface PollPlan {
  readonly parts: ShareParts
  readonly request: RequestOf<typeof shareFetch>
  readonly context: MeteredContext
  readonly session: Session
  readonly arrivedMs: number
  /** Called for each attempt, because the leader or the permissions may change while the fetch waits. */
  readonly locate: (id: PartitionId) => SharePartition | Outcome
}

export class SharePoll extends Later<Fetched> implements Waiting {
  readonly #plan: PollPlan
  readonly #fetched: Fetched = new Map()
  readonly #watched = new Set<SharePartition>()
  readonly #delivered: Delivered[] = []
  #recordsLeft: number
  #bytesLeft: number
  #furtherReads = 0
  #examinedBytes = 0
  #deadline: Deadline | null = null
  #hasRecords = false
  /** True before `begin`, and during a read from the disk. */
  #isSuspended = true
  #isVerifying = false
  #isWoken = false
  #isOver = false
  #isAnswered = false

  constructor(plan: PollPlan) {
    super()
    this.#plan = plan
    this.#recordsLeft = plan.request.maxRecords
    this.#bytesLeft = Math.min(plan.request.maxBytes, plan.parts.config.get('fetch.max.bytes'))
    plan.session.fetch = this
  }

  begin(hasAcknowledged: boolean): this {
    const { session, arrivedMs, request, context } = this.#plan
    if (request.isPipelined) {
      const { pipeline } = session
      const { connection } = context
      const end = (): void => this.endWait()
      if (connection !== undefined) connection.onNextRequest = end
      if (request.awaitsResults) pipeline.onResult = end
      this.#isOver ||= connection?.hasQueuedFetch === true || (request.awaitsResults && pipeline.results.length > 0)
    }
    // No comparison is needed if the request had acknowledgements, because storing the acknowledgements would have
    // detected a reset.
    if (!hasAcknowledged && arrivedMs - session.fetchedMs >= ABSENCE_MS) {
      for (const target of session.targets.values()) if (target.verification === DONE) target.share = null
    }
    this.#isSuspended = false
    this.look()
    return this
  }

  wake(): void {
    if (this.#isWoken) return
    this.#isWoken = true
    this.#plan.parts.clock.endOfTurn(() => {
      this.#isWoken = false
      this.look()
    })
  }

  endWait(): void {
    this.#isOver = true
    this.wake()
  }

  look(): void {
    if (this.#isSuspended || this.#isAnswered) return
    try {
      const ready = this.#isWanted() ? this.#readyTargets() : []
      if (this.#plan.request.maxRecords <= 0) this.#watch(ready.length > 0)
      else if (this.#plan.context.responseMemory?.isWaiting) this.#answerOrWait(true)
      else this.#readFrom(this.#hasMinBytes(ready) ? ready : [], 0)
    } catch (error) {
      this.#abort(error)
    }
  }

  /** A backlog that the member knows of does not end the wait. Otherwise a busy member would fetch in a tight loop. */
  #watch(hasBacklog: boolean): void {
    this.#isOver ||= hasBacklog && !this.#plan.session.pipeline.hasBacklog
    this.#answerOrWait(false)
  }

  #offersRecords(share: SharePartition): boolean {
    return share.hasRecords && (share.isOrdered || !this.#plan.request.requiresOrder)
  }

  readonly #isWanted = (): boolean => this.#plan.session.isOpen && !this.#plan.context.signal.aborted

  #waitedMs(): number {
    return this.#plan.parts.clock.monotonicMs() - this.#plan.arrivedMs
  }

  /** Returns the partitions that may have records, and notes the errors of the other partitions. */
  #readyTargets(): [Target, SharePartition][] {
    const ready: [Target, SharePartition][] = []
    this.#isVerifying = false
    for (const target of this.#plan.session.targets.values()) {
      if (this.#fetched.has(target)) continue
      const found = this.#verified(target)
      if (found === null) this.#isVerifying = true
      else if (found instanceof SharePartition) {
        this.#watched.add(found)
        if (this.#offersRecords(found)) ready.push([target, found])
      } else {
        // Hide COORDINATOR_NOT_AVAILABLE: the Java consumer would pass this error to the application, although the next
        // fetch may succeed.
        const outcome = found === UNAVAILABLE ? DONE : found
        this.#fetched.set(target, outcome)
        // An error that the previous response already reported does not end the wait. Otherwise the client would fetch
        // in a tight loop.
        if (outcome !== DONE && outcome.errorCode !== target.reportedError) this.#isOver = true
      }
    }
    return ready
  }

  /**
   * Returns the share partition once this session has compared the share partition with the stored state, or null while
   * the comparison is in progress. Offsets are reset or deleted only while a group has no members, so a comparison
   * before a session's first delivery detects every reset.
   */
  #verified(target: Target): SharePartition | Outcome | null {
    const { verification } = target
    if (target.share !== null && verification !== DONE) {
      if (verification !== null) target.share = null
      if (verification !== OUTDATED) return verification
    }
    const { session, locate } = this.#plan
    const found = locate(target)
    if (!(found instanceof SharePartition) || found === target.share) return found
    target.share = found
    target.verification = null
    void found.stored.verify().then(outcome => {
      target.verification = outcome
      session.fetch?.wake()
    })
    return null
  }

  #hasMinBytes(ready: readonly [Target, SharePartition][]): boolean {
    const { minBytes, maxWaitMs } = this.#plan.request
    if (minBytes <= 1 || this.#isOver || this.#waitedMs() >= maxWaitMs) return true
    return ready.reduce((bytes, [, share]) => bytes + share.waitingBytes(minBytes), 0) >= minBytes
  }

  #readFrom(ready: readonly [Target, SharePartition][], firstIndex: number): void {
    const { request, context, session } = this.#plan
    for (let index = firstIndex; index < ready.length && this.#recordsLeft > 0;) {
      const [target, share] = ready[index] as [Target, SharePartition]
      const from = this.#deliveryOf(target)?.endOffset ?? 0
      if (share.isReading || !share.hasRecordsFrom(from)) {
        index++
        continue
      }
      // Check the quota before locking records, because locking a record increments its delivery count.
      if (context.isOverQuota?.()) {
        this.#isOver = true
        break
      }
      const result = share.acquire({
        memberId: session.memberId,
        from,
        maxRecords: this.#recordsLeft,
        maxBytes: this.#bytesLeft,
        isStrict: request.shareAcquireMode === AcquireMode.RECORD_LIMIT,
        isFirst: !this.#hasRecords,
        isWanted: this.#isWanted,
        context
      })
      if (result instanceof Promise) {
        this.#isSuspended = true
        const proceed = (read: AcquireResult): void => {
          this.#isSuspended = false
          this.#readFrom(ready, this.#take(target, read) ? index : index + 1)
          // Look again, because wake-ups during the read were ignored.
          if (!this.#isAnswered) this.wake()
        }
        result.then(proceed).catch(error => this.#abort(error))
        return
      }
      if (!this.#take(target, result)) index++
    }
    this.#answerOrWait(this.#isVerifying || ready.some(([, share]) => share.hasRecords) || this.#waitsForStore())
  }

  #waitsForStore(): boolean {
    for (const share of this.#watched) if (share.waitsForStore) return true
    return false
  }

  #deliveryOf(target: Target): Delivery | undefined {
    const result = this.#fetched.get(target)
    return result === undefined || 'errorCode' in result ? undefined : result
  }

  /** Returns whether to read the partition again. Otherwise a key with an old backlog would be alone in each response. */
  #take(target: Target, result: AcquireResult): boolean {
    if (result === null) return false
    const earlier = this.#deliveryOf(target)
    this.#isOver = true
    if ('errorCode' in result) {
      this.#fetched.set(target, earlier ?? result)
      return false
    }
    this.#fetched.set(target, earlier ? joined(earlier, result) : result)
    const { count, isIsolated, previous } = result
    this.#delivered.push({ share: target.share!, previous })
    this.#hasRecords = true
    this.#bytesLeft -= result.bytes
    this.#recordsLeft = isIsolated || this.#bytesLeft <= 0 ? 0 : this.#recordsLeft - count
    const { targets } = this.#plan.session
    if (targets.size > 1 && targets.delete(target.key)) targets.set(target.key, target)
    this.#examinedBytes += result.examinedBytes
    return result.isScattered && this.#examinedBytes < FURTHER_BYTES_MAX && this.#furtherReads++ < FURTHER_READS_MAX
  }

  #answerOrWait(isPreparing: boolean): void {
    const { parts, request, context, session } = this.#plan
    const waitedMs = this.#waitedMs()
    const limitMs = isPreparing && waitedMs >= request.maxWaitMs ? PREPARATION_MS : request.maxWaitMs
    if (this.#isOver || waitedMs >= limitMs || !this.#isWanted()) {
      this.#end()
      for (const target of session.targets.values()) {
        const result = this.#fetched.get(target)
        target.reportedError = result !== undefined && 'errorCode' in result ? result.errorCode : ErrorCode.NONE
      }
      if (request.isPipelined) {
        session.pipeline.noteFetch(this.#delivered)
        session.pipeline.hasBacklog = [...this.#watched].some(each => this.#offersRecords(each))
      }
      this.settle(this.#fetched)
      return
    }
    context.holds?.letGo()
    if (!context.responseMemory?.isWaiting) context.responseMemory?.waitIfLacking(this)
    waitersFor(context.signal).add(this)
    if (request.maxRecords > 0 || !session.pipeline.hasBacklog)
      for (const share of this.#watched) share.fetches.add(this)
    this.#deadline ??= parts.partitions.deadlines.add(limitMs - waitedMs, () => {
      this.#deadline = null
      this.wake()
    })
  }

  #abort(error: unknown): void {
    if (this.#isAnswered) throw error
    this.#end()
    this.fail(error)
  }

  #end(): void {
    const { parts, request, context, session } = this.#plan
    this.#isAnswered = true
    session.pipeline.onResult = null
    if (request.isPipelined && context.connection !== undefined) context.connection.onNextRequest = null
    // If a comparison with the stored state is still running, make sure that the next fetch does not start another
    // comparison. Otherwise a member that fetches rarely would never get a record.
    session.fetchedMs = this.#isVerifying ? Number.POSITIVE_INFINITY : parts.clock.monotonicMs()
    if (session.fetch === this) session.fetch = null
    if (this.#deadline !== null) parts.partitions.deadlines.cancel(this.#deadline)
    waitersFor(context.signal).delete(this)
    for (const share of this.#watched) share.fetches.delete(this)
  }
}

function joined(earlier: Delivery, later: Delivery): Delivery {
  return {
    ...later,
    records: earlier.records.concat(later.records),
    ranges: earlier.ranges.concat(later.ranges),
    bytes: earlier.bytes + later.bytes,
    count: earlier.count + later.count
  }
}
