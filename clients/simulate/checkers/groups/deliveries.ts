// Checks the deliveries of a queue (a share group), from what its workers send and receive. Locks are only in the
// memory of a partition's leader, and a replaced leader may deliver records until it notices its replacement. So only
// deliveries from the current leader are checked, and locks are checked only within one leader epoch.
import type { LeaderEpoch } from '../../../../protocol/types.ts'
import { demand } from '../../world/violation.ts'

export interface QueueRules {
  readonly lockMs: number
  readonly deliveryLimit: number
  /** The retry pause after a record's first delivery. It doubles with each further delivery. */
  readonly pauseMs: number
  readonly maxPauseMs: number
}

export type Verdict = 'accept' | 'release' | 'reject' | 'renew'

export interface Delivery {
  /** The record, as `topic-partition@offset`. */
  readonly key: string
  readonly value: string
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
  /** Another delivery of the same record while this lock was held. That is legal only if the share session of the
   *  lock's holder had ended. */
  rival: Delivery | null
}

export interface DeadLetter {
  readonly key: string
  readonly value: string
  readonly count: number
}

interface RecordHistory {
  newest: Lock
  /** For each verdict, the number of acknowledgements that may have taken effect. */
  readonly possible: Record<Verdict, number>
  /** The first confirmed accept or reject. */
  finished: Confirmed | null
  released: Confirmed | null
}

interface Confirmed {
  readonly verdict: Verdict
  readonly lock: Lock
  readonly sentMs: number
  readonly atMs: number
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

  constructor(rules: QueueRules, clocks: QueueClocks) {
    this.#rules = rules
    this.#clocks = clocks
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
    const record = this.#records.get(key)
    if (record === undefined) {
      const possible = { accept: 0, release: 0, reject: 0, renew: 0 }
      this.#records.set(key, { newest: lock, possible, finished: null, released: null })
    } else if (leaderEpoch !== null) {
      this.#checkRepeated(record, lock)
      record.newest = lock
    }
    return lock
  }

  /** Called before an acknowledgement is sent. */
  acknowledging(lock: Lock, verdict: Verdict): void {
    this.#historyOf(lock).possible[verdict]++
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
    demand(rival === null, 'queue-lock', () => `${shown(rival as Delivery)} during the lock of ${shown(lock)}`)
  }

  /** Called when the broker has confirmed an acknowledgement. `leaderEpoch` is null unless that broker is the current
   *  leader. */
  confirmed(lock: Lock, verdict: Verdict, sentMs: number, leaderEpoch: LeaderEpoch | null): void {
    const record = this.#historyOf(lock)
    const atMs = this.#clocks.nowMs()
    const hadLock = atMs < lock.untilMs && leaderEpoch !== null && leaderEpoch === lock.leaderEpoch
    const confirmed = { verdict, lock, sentMs, atMs, hadLock }
    if (verdict === 'accept' || verdict === 'reject') record.finished ??= confirmed
    else if (hadLock && verdict === 'release') record.released = confirmed
    else if (hadLock) lock.untilMs = sentMs + this.#rules.lockMs
  }

  /** Called when the broker reports that no record is left. `values` maps the key of each record in the queue to its
   *  value. */
  checkEnd(values: ReadonlyMap<string, string>, letters: readonly DeadLetter[]): void {
    for (const letter of letters) this.#checkLetter(letter, values.get(letter.key))
    for (const [key, { newest }] of this.#records) {
      const value = values.get(key)
      demand(
        newest.value === value,
        'reads-committed',
        () => `${shown(newest)} had ${newest.value}, the queue has ${value}`
      )
    }
    const lettered = new Set(letters.map(({ key }) => key))
    for (const key of values.keys()) {
      if (lettered.has(key)) continue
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
  }

  #checkLetter({ key, value, count }: DeadLetter, original: string | undefined): void {
    demand(value === original, 'dead-letters', () => `the dead letter of ${key} has ${value}, not ${original}`)
    const record = this.#records.get(key)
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
      const pauseMs = Math.min(this.#rules.pauseMs * 2 ** (count - 1), this.#rules.maxPauseMs)
      this.#checkTime(lock, released.sentMs + pauseMs, released.sentMs, `the end of its pause of ${pauseMs} ms`)
    }
    const areBothValid = this.#clocks.nowMs() < Math.min(newest.untilMs, lock.untilMs) && !newest.isGivenUp
    if (areBothValid && newest.leaderEpoch === lock.leaderEpoch && lock.count >= newest.count) newest.rival = lock
  }

  #checkTime(delivery: Delivery, dueMs: number, sinceMs: number, what: string): void {
    const earlyMs = dueMs - this.#clocks.nowMs()
    demand(
      earlyMs <= this.#clocks.skewSince(sinceMs),
      'queue-delay',
      () => `${shown(delivery)} came ${earlyMs} ms before ${what}`
    )
  }

  #historyOf({ key }: Lock): RecordHistory {
    return this.#records.get(key) as RecordHistory
  }
}

/** True if it is certain that the broker delivered the record after handling the acknowledgement. */
function isAfter(delivery: Delivery, { atMs, hadLock, lock }: Confirmed): boolean {
  return delivery.sentMs > atMs || (hadLock && delivery.count > lock.count)
}

function shown({ key, count, worker, leaderEpoch }: Delivery): string {
  return `delivery ${count} of ${key} to ${worker} (leader epoch ${leaderEpoch ?? 'unknown'})`
}
