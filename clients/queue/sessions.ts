// The share sessions of a worker, one for each leader. Sends the requests that are due, once in each turn of the event
// loop, so that the acknowledgements of one turn share a request.
import type { Timer } from '../../broker/runtime/clock.ts'
import { groupedBy } from '../../protocol/grouped.ts'
import { addressText } from '../operations/requests/addresses.ts'
import { planFetches } from './fetch-plan.ts'
import type { Routes } from './membership.ts'
import { Session, type SessionOptions } from './session.ts'

export interface SessionsOptions extends SessionOptions {
  /** The number of jobs that the worker can begin now. */
  readonly wanted: () => number
}

export class Sessions {
  readonly #o: SessionsOptions
  /** By the address of the leader. */
  readonly #sessions = new Map<string, Session>()
  #timer: Timer | null = null
  #isScheduled = false

  constructor(options: SessionsOptions) {
    this.#o = options
  }

  /** True if the worker has no lock and no request in flight. */
  get isIdle(): boolean {
    return this.#all.every(each => !each.isBusy && !each.hasLocks)
  }

  /** Like `isIdle`, but postponed releases do not count. */
  get hasNoWork(): boolean {
    return this.#all.every(each => !each.isBusy && each.locks.all.every(lock => lock.postponedUntilMs !== null))
  }

  /** True if no request is in flight, and every outcome is confirmed. */
  get isSettled(): boolean {
    return this.#all.every(each => !each.isBusy && each.locks.all.every(lock => lock.acknowledgement === 'renew'))
  }

  get #all(): readonly Session[] {
    return [...this.#sessions.values()]
  }

  route({ partitions, brokers, leaders }: Routes): void {
    const byLeader = groupedBy(partitions, each => addressText(each.leader))
    for (const [address, [{ leader }]] of byLeader) {
      if (!this.#sessions.has(address)) this.#sessions.set(address, new Session(leader, this.#o))
    }
    const running = new Set(brokers.map(addressText))
    const leading = new Set(leaders.map(addressText))
    for (const [address, session] of this.#sessions) {
      session.assigned = byLeader.get(address) ?? []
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
    await Promise.all(this.#all.filter(each => !each.isBusy).map(each => each.close()))
  }

  disconnect(): void {
    for (const session of this.#all) session.disconnect('the queue has stopped')
    this.#sessions.clear()
    this.#timer?.cancel()
  }

  #sendDue(): void {
    const nowMs = this.#o.clock.monotonicMs()
    for (const [address, session] of this.#sessions) {
      session.locks.expire(nowMs)
      session.locks.endPostponements(nowMs)
      if (session.assigned.length > 0 || session.hasLocks || session.isBusy) continue
      session.disconnect('the session has no partitions')
      this.#sessions.delete(address)
    }
    // If a session has both acknowledgements and a fetch to send, it alternates between them.
    for (const session of this.#all) if (session.hasJustFetched) acknowledgeDue(session, nowMs)
    const leaders = this.#all.filter(each => each.assigned.length > 0 || each.requested > 0)
    for (const { leader, maxRecords, maxWaitMs } of planFetches(leaders, this.#o.wanted(), nowMs)) {
      leader.fetch(maxRecords, maxWaitMs)
    }
    for (const session of this.#all) acknowledgeDue(session, nowMs)
    this.#setTimer(nowMs)
  }

  /** Sets a timer for the next future deadline. An overdue request needs no timer: it is waiting for another request or
   *  a job, and `schedule` is called when that request or job ends. */
  #setTimer(nowMs: number): void {
    const times = this.#all
      .flatMap(({ fetchDueMs, locks }) => [
        fetchDueMs,
        ...locks.all.flatMap(each => [each.dueMs, each.expiresMs, each.postponedUntilMs ?? 0])
      ])
      .filter(each => each > nowMs)
    this.#timer?.cancel()
    if (times.length === 0) return
    const nextMs = times.reduce((a, b) => Math.min(a, b))
    this.#timer = this.#o.clock.after(Math.ceil(nextMs - nowMs), this.#o.onChange)
  }
}

function acknowledgeDue(session: Session, nowMs: number): void {
  const due = session.isBusy ? null : session.locks.due(nowMs)
  if (due !== null) session.acknowledge(due)
}
