// The share sessions of a worker, one for each leader. Sends the requests that are due, once in each turn of the event
// loop, so that the acknowledgements of one turn share a request.
import type { Timer } from '../../broker/runtime/clock.ts'
import { groupedBy } from '../../protocol/grouped.ts'
import { addressText } from '../operations/requests/addresses.ts'
import { leadersWithSurplus, planFetches } from './fetch-plan.ts'
import type { Routes } from './membership.ts'
import { Session, type SessionOptions } from './session.ts'

export interface SessionsOptions extends Omit<SessionOptions, 'onDelivered'> {
  /** The number of further jobs that the worker may hold. */
  readonly places: () => number
  /** True while the application is ready for a job. */
  readonly wantsJob: () => boolean
  /** True while the worker waits until all outcomes are confirmed. */
  readonly isHurried: () => boolean
}

export class Sessions {
  readonly #o: SessionsOptions
  /** By the address of the leader. */
  readonly #sessions = new Map<string, Session>()
  #timer: Timer | null = null
  #timerMs = Number.POSITIVE_INFINITY
  #isScheduled = false

  constructor(options: SessionsOptions) {
    this.#o = options
  }

  /** True if the worker has no lock, and no request can bring a job. */
  get isIdle(): boolean {
    return this.#all.every(each => each.isQuiet && !each.hasLocks)
  }

  /** Like `isIdle`, but postponed releases do not count. */
  get hasNoWork(): boolean {
    return this.#all.every(each => each.isQuiet && each.locks.all.every(lock => lock.postponedUntilMs !== null))
  }

  /** True if no request can bring a job, and every outcome is confirmed. */
  get isSettled(): boolean {
    return this.#all.every(each => each.isQuiet && each.locks.settled === 0)
  }

  get #all(): readonly Session[] {
    return [...this.#sessions.values()]
  }

  route({ partitions, brokers, leaders }: Routes): void {
    const byLeader = groupedBy(partitions, each => addressText(each.leader))
    for (const [address, [{ leader }]] of byLeader) {
      if (this.#sessions.has(address)) continue
      this.#sessions.set(address, new Session(leader, { ...this.#o, onDelivered: () => this.#withdrawSurplus() }))
    }
    const running = new Set(brokers.map(addressText))
    const leading = new Set(leaders.map(addressText))
    for (const [address, session] of this.#sessions) {
      session.assign(byLeader.get(address) ?? [])
      // Aborts requests to a broker that has left or was replaced. A hung fetch would otherwise keep the worker from
      // fetching from the new leader.
      if (!running.has(address)) session.disconnect(`the broker at ${address} has left the cluster`)
      else if (session.isSilent && !leading.has(address))
        session.disconnect(`the broker at ${address} does not respond, and is not the leader`)
    }
    this.schedule()
  }

  schedule(): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    this.#o.clock.endOfTurn(() => {
      this.#isScheduled = false
      this.#sendDue()
    })
  }

  /** Releases the records of all unsettled jobs. For the application, the locks of these jobs are lost. A job that a
   *  shutdown has interrupted has not failed, so another worker gets it at once. */
  releaseOpen(haveFailed: boolean): void {
    for (const lock of this.#all.flatMap(each => each.locks.all).filter(each => each.isOpen)) {
      if (haveFailed) lock.retry()
      else lock.settle('release')
      lock.lose('the queue has stopped')
    }
  }

  releasePostponed(): void {
    for (const lock of this.#all.flatMap(each => each.locks.all)) lock.endPostponement()
    this.schedule()
  }

  async close(): Promise<void> {
    await Promise.all(this.#all.filter(each => each.isQuiet).map(each => each.close()))
  }

  disconnect(): void {
    for (const session of this.#all) session.disconnect('the queue has stopped')
    this.#sessions.clear()
    this.#timer?.cancel()
  }

  #sendDue(): void {
    const { clock, places, wantsJob, isHurried } = this.#o
    const nowMs = clock.monotonicMs()
    for (const [address, session] of this.#sessions) {
      session.update(nowMs, isHurried())
      if (session.hasPartitions || session.hasLocks || session.hasRequests) continue
      session.disconnect('the session has no partitions')
      this.#sessions.delete(address)
    }
    const all = this.#all
    const leaders = all.filter(each => each.hasPartitions || each.requested > 0)
    for (const { leader, maxRecords, maxWaitMs } of planFetches(leaders, wantsJob() ? places() : 0, nowMs)) {
      if (leader.hasPartitions) leader.fetch(maxRecords, maxWaitMs)
    }
    this.#withdrawSurplus()
    for (const session of all) session.sendDue()
    this.#setTimer(nowMs)
  }

  /** After a delivery, this cannot wait for the end of the turn. With one place and jobs from two leaders, the first
   *  handler may block the event loop for a minute, or crash the process, while the second job is locked. */
  #withdrawSurplus(): void {
    const surplus = leadersWithSurplus(this.#all, this.#o.places())
    for (const session of surplus) session.withdraw()
    if (surplus.length > 0) this.#o.onChange()
  }

  /** Sets a timer for the next future deadline, unless one fires earlier. An overdue request needs no timer: it is
   *  waiting for another request or a job, and `schedule` is called when that request or job ends. */
  #setTimer(nowMs: number): void {
    let nextMs = this.#timerMs
    const consider = (ms: number): void => {
      if (ms > nowMs && ms < nextMs) nextMs = ms
    }
    for (const { deadlines, locks } of this.#sessions.values()) {
      for (const each of deadlines) consider(each)
      for (const { dueMs, expiresMs, postponedUntilMs } of locks.all) {
        consider(dueMs)
        consider(expiresMs)
        consider(postponedUntilMs ?? 0)
      }
    }
    if (nextMs === this.#timerMs) return
    this.#timer?.cancel()
    this.#timerMs = nextMs
    this.#timer = this.#o.clock.after(Math.ceil(nextMs - nowMs), () => {
      this.#timerMs = Number.POSITIVE_INFINITY
      this.#o.onChange()
    })
  }
}
