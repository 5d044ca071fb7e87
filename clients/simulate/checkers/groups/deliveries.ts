// Checks the deliveries of a queue (a share group), from what its workers send and receive. Locks are only in the
// memory of a partition's leader, and a replaced leader may deliver records until it notices its replacement. So only
// deliveries from the current leader are checked, and locks are checked only within one leader epoch.
import type { LeaderEpoch, Offset } from '../../../../protocol/types.ts'
import { demand } from '../../world/violation.ts'
import { type Job, JobOrder, sequenceOf } from './job-order.ts'

export interface QueueRules {
  readonly lockMs: number
  readonly deliveryLimit: number
  /** The retry pause after a record's first delivery. It doubles with each further delivery. Null if it is not set. */
  readonly pauseMs: number | null
  readonly maxPauseMs: number
  readonly isOrdered: boolean
}

/** What a worker asks for with a release. */
export interface Delays {
  readonly delayMs?: number
  readonly defaultDelayMs?: number
}

/** The offsets below which retention and compaction have worked on any replica of a partition. */
export interface Removals {
  deletedEnd: Offset
  compactedEnd: Offset
  /** Below this offset, a leader has written dead letters because retention was due. */
  expiredEnd?: Offset
}

export type Verdict = 'accept' | 'release' | 'reject' | 'renew'

export interface Delivery extends Job {
  readonly worker: string
  readonly count: number
  /** When the fetch was sent. All times are those of the workers' wall clock. */
  readonly sentMs: number
  /** The leader epoch, if the broker was the current leader during the whole fetch. Otherwise null. */
  readonly leaderEpoch: LeaderEpoch | null
  /** The not-before time in the record's header, or 0 if there is none. */
  readonly notBeforeMs: number
}

export interface Lock extends Delivery {
  /** The earliest time at which the lock can expire. */
  untilMs: number
  isGivenUp: boolean
  /** A delivery of the same record, or with order of a later one with its key, while this lock was held. That is legal
   *  only if the share session of the lock's holder had ended. */
  rival: Delivery | null
}

export interface DeadLetter extends Job {
  readonly count: number
  /** By the broker's clock. */
  readonly writtenMs: number
  readonly isExpired?: boolean
}

interface RecordHistory {
  newest: Lock
  /** For each verdict, the number of acknowledgements that may have taken effect. */
  readonly possible: Record<Verdict, number>
  /** When the first of the possible accepts was sent. */
  acceptSentMs: number
  /** The first confirmed accept or reject. */
  finished: Confirmed | null
  released: Confirmed | null
}

interface Confirmed {
  readonly verdict: Verdict
  readonly lock: Lock
  readonly sentMs: number
  readonly atMs: number
  readonly delays: Delays
  /** True if the worker certainly still held the lock. A confirmation does not prove this, because a broker also
   *  confirms a late acknowledgement of a finished record. */
  readonly hadLock: boolean
}

export interface QueueClocks {
  readonly nowMs: () => number
  /** The largest difference between any two wall clocks since this time. */
  readonly skewSince: (ms: number) => number
}

export class Deliveries {
  count = 0
  readonly #rules: QueueRules
  readonly #clocks: QueueClocks
  readonly #records = new Map<string, RecordHistory>()
  readonly #order = new JobOrder()
  readonly #removalsOf: (partition: number) => Removals

  constructor(rules: QueueRules, clocks: QueueClocks, removalsOf: (partition: number) => Removals) {
    this.#rules = rules
    this.#clocks = clocks
    this.#removalsOf = removalsOf
  }

  /** The number of different jobs that were delivered. */
  get jobCount(): number {
    return this.#records.size
  }

  delivered(delivery: Delivery): Lock {
    const { key, count, sentMs, leaderEpoch, notBeforeMs } = delivery
    const { lockMs, deliveryLimit } = this.#rules
    this.count++
    demand(
      count >= 1 && count <= deliveryLimit,
      'queue-attempts',
      () => `${shown(delivery)}; the limit is ${deliveryLimit}`
    )
    // The check allows for clock skew since the start of the run, because a broker compares the header with its clock
    // when it first reads the record. That read may happen long before the delivery.
    this.#checkTime(delivery, notBeforeMs, 0, 'the time in its header')
    const lock: Lock = { ...delivery, untilMs: sentMs + lockMs, isGivenUp: false, rival: null }
    if (this.#rules.isOrdered) this.#checkOrder(lock)
    const record = this.#records.get(key)
    if (record === undefined) {
      const possible = { accept: 0, release: 0, reject: 0, renew: 0 }
      this.#records.set(key, { newest: lock, possible, acceptSentMs: 0, finished: null, released: null })
    } else if (leaderEpoch !== null) {
      this.#checkRepeated(record, lock)
      record.newest = lock
    }
    return lock
  }

  /** With order: the delivered jobs whose outcomes must have been stored before this one was delivered. */
  predecessorsOf(job: Job): Job[] {
    return this.#order.deliveredWith(job).filter(({ offset }) => offset < job.offset && offset >= this.#removedEnd(job))
  }

  /** Called before an acknowledgement is sent. */
  acknowledging(lock: Lock, verdict: Verdict): void {
    const record = this.#historyOf(lock)
    if (verdict === 'accept' && record.possible.accept === 0) record.acceptSentMs = this.#clocks.nowMs()
    record.possible[verdict]++
    lock.isGivenUp = verdict !== 'renew'
  }

  /** Called when a response shows that an acknowledgement had no effect. */
  refused(lock: Lock, verdict: Verdict): void {
    this.#historyOf(lock).possible[verdict]--
  }

  /** Called when the broker has accepted another request in the share session that acquired the lock. This proves that
   *  the session was alive, so the record must not have been delivered again in the meantime. */
  sessionLasted(lock: Lock): void {
    const { rival } = lock
    const invariant = rival?.key === lock.key ? 'queue-lock' : 'queue-order'
    demand(rival === null, invariant, () => `${shown(rival as Delivery)} during the lock of ${shown(lock)}`)
  }

  /** Called when the broker has confirmed an acknowledgement. `leaderEpoch` is null unless that broker is the current
   *  leader. */
  confirmed(lock: Lock, verdict: Verdict, sentMs: number, leaderEpoch: LeaderEpoch | null, delays: Delays = {}): void {
    const record = this.#historyOf(lock)
    const atMs = this.#clocks.nowMs()
    const hadLock = atMs < lock.untilMs && leaderEpoch !== null && leaderEpoch === lock.leaderEpoch
    const confirmed = { verdict, lock, sentMs, atMs, delays, hadLock }
    if (verdict === 'accept' || verdict === 'reject') {
      record.finished ??= confirmed
      this.#order.finished(lock, atMs)
    } else if (hadLock && verdict === 'release') record.released = confirmed
    else if (hadLock) lock.untilMs = sentMs + this.#rules.lockMs
  }

  unaccepted(jobs: readonly Job[]): Job[] {
    return jobs.filter(({ key }) => !this.#records.get(key)?.possible.accept)
  }

  /** The jobs of the log that are still owed their first delivery. */
  undelivered(jobs: readonly Job[], letters: readonly DeadLetter[]): Job[] {
    return this.#toAccept(jobs, letters).filter(({ key }) => !this.#records.has(key))
  }

  /** Called with the jobs of the log when the broker reports that no record is left. */
  checkEnd(jobs: readonly Job[], letters: readonly DeadLetter[]): void {
    const values = new Map(jobs.map(({ key, value }) => [key, value]))
    const delivered = Array.from(this.#records.values(), each => each.newest)
    for (const letter of letters) this.#checkLetter(letter, values.get(letter.key))
    for (const each of delivered) {
      const value = values.get(each.key)
      demand(
        value === undefined ? each.offset < this.#removedEnd(each) : each.value === value,
        'reads-committed',
        () => `${shown(each)} had ${each.value}, the queue has ${value}`
      )
    }
    for (const { key } of this.#toAccept(jobs, letters)) {
      const record = this.#records.get(key)
      demand(record !== undefined, 'queue-delivers', () => `${key} was never delivered`)
      const { possible, finished, newest } = record
      const isRejected = finished?.verdict === 'reject' && finished.hadLock
      const needsLetter = possible.reject > 0 || newest.count === this.#rules.deliveryLimit
      demand(
        possible.accept > 0 && !isRejected,
        needsLetter ? 'dead-letters' : 'queue-delivers',
        () => `${key} is neither accepted nor in the dead-letter topic after ${shown(newest)}`
      )
    }
    this.#checkOutcomesAwaited([...jobs, ...delivered.filter(({ key }) => !values.has(key))], letters)
  }

  /** The jobs without a dead letter that were in the log of every leader. */
  #toAccept(jobs: readonly Job[], letters: readonly DeadLetter[]): Job[] {
    const lettered = new Set(letters.map(({ key }) => key))
    const lastOfKey = new Map(jobs.map(job => [sequenceOf(job), job]))
    return jobs.filter(job => {
      const { deletedEnd, compactedEnd } = this.#removalsOf(job.partition)
      const mayBeCompacted = job.offset < compactedEnd && lastOfKey.get(sequenceOf(job)) !== job
      return job.offset >= deletedEnd && !mayBeCompacted && !lettered.has(job.key)
    })
  }

  #removedEnd({ partition }: Job): Offset {
    const { deletedEnd, compactedEnd, expiredEnd = 0 } = this.#removalsOf(partition)
    return Math.max(deletedEnd, compactedEnd, expiredEnd)
  }

  #checkOrder(lock: Lock): void {
    if (lock.leaderEpoch !== null) {
      this.#order.checkNotLate(lock, lock.sentMs)
      for (const job of this.#order.deliveredWith(lock)) {
        const { newest } = this.#historyOf(job)
        if (job.offset < lock.offset && this.#overlap(newest, lock)) newest.rival = lock
      }
    }
    this.#order.delivered(lock, this.#clocks.nowMs(), this.#removedEnd(lock))
  }

  #checkOutcomesAwaited(jobs: readonly Job[], letters: readonly DeadLetter[]): void {
    const skewMs = this.#clocks.skewSince(0)
    const firstLetterMs = new Map(letters.toReversed().map(({ key, writtenMs }) => [key, writtenMs - skewMs]))
    for (const job of jobs) {
      const record = this.#records.get(job.key)
      const acceptMs = record?.possible.accept ? record.acceptSentMs : Number.POSITIVE_INFINITY
      this.#order.checkAwaited(job, Math.min(acceptMs, firstLetterMs.get(job.key) ?? acceptMs))
    }
  }

  #checkLetter(letter: DeadLetter, original: string | undefined): void {
    const { key, offset, value, count } = letter
    const isCopy = value === original || offset < this.#removedEnd(letter)
    demand(isCopy, 'dead-letters', () => `the dead letter of ${key} has ${value}, not ${original}`)
    const record = this.#records.get(key)
    // After a failed write or an election, an expired job can still run.
    if (letter.isExpired && offset < this.#removedEnd(letter)) return
    const isAccepted = record?.finished?.verdict === 'accept' && record.finished.hadLock
    demand(!isAccepted, 'dead-letters', () => `${key} has a dead letter although it was accepted`)
    demand(
      count >= this.#rules.deliveryLimit || (record?.possible.reject ?? 0) > 0,
      'dead-letters',
      () => `${key} has a dead letter after only ${count} deliveries, although it was not rejected`
    )
  }

  #checkRepeated({ newest, finished, released }: RecordHistory, lock: Lock): void {
    if (finished !== null) {
      demand(
        !isAfter(lock, finished),
        'queue-finished',
        () => `${shown(lock)} after the ${finished.verdict} of ${shown(finished.lock)}`
      )
    }
    if (released !== null && isAfter(lock, released)) {
      const { count } = released.lock
      demand(lock.count > count, 'queue-attempts', () => `${shown(lock)} after the release of ${shown(released.lock)}`)
      const pauseMs = pauseAfter(released, this.#rules)
      this.#checkTime(lock, released.sentMs + pauseMs, released.sentMs, `the end of its pause of ${pauseMs} ms`)
    }
    if (this.#overlap(newest, lock) && lock.count >= newest.count) newest.rival = lock
  }

  #overlap(held: Lock, next: Lock): boolean {
    const areBothValid = this.#clocks.nowMs() < Math.min(held.untilMs, next.untilMs) && !held.isGivenUp
    return areBothValid && held.leaderEpoch === next.leaderEpoch
  }

  #checkTime(delivery: Delivery, dueMs: number, sinceMs: number, what: string): void {
    const earlyMs = dueMs - this.#clocks.nowMs()
    demand(
      earlyMs <= this.#clocks.skewSince(sinceMs),
      'queue-delay',
      () => `${shown(delivery)} came ${earlyMs} ms before ${what}`
    )
  }

  #historyOf({ key }: Job): RecordHistory {
    return this.#records.get(key) as RecordHistory
  }
}

function pauseAfter({ lock, delays }: Confirmed, { pauseMs, maxPauseMs }: QueueRules): number {
  const backoffMs = pauseMs === null ? (delays.defaultDelayMs ?? 0) : pauseMs * 2 ** (lock.count - 1)
  return delays.delayMs ?? Math.min(backoffMs, maxPauseMs)
}

/** True if it is certain that the broker delivered the record after handling the acknowledgement. */
function isAfter(delivery: Delivery, { atMs, hadLock, lock }: Confirmed): boolean {
  return delivery.sentMs > atMs || (hadLock && delivery.count > lock.count)
}

function shown({ key, count, worker, leaderEpoch }: Delivery): string {
  return `delivery ${count} of ${key} to ${worker} (leader epoch ${leaderEpoch ?? 'unknown'})`
}
