// The periods in which requests may have waited for this broker, in its sockets or in the network. Pure.
import assert from 'node:assert/strict'

/** TCP doubles its pause before each retransmission, up to this. So data can be late by as much again as an outage lasted. */
const RETRANSMISSION_MAX_MS = 120_000

/** Once data arrives on a connection again, what has waited behind it follows within this time. */
const BACKLOG_MS = 200

export class Outages {
  #lastEndMs = Number.NEGATIVE_INFINITY
  /** For each connection, when its first request since the last outage was handled. */
  readonly #resumedMs = new WeakMap<object, number>()
  #recent: { readonly fromMs: number; readonly lastArrivalMs: number }[] = []

  add(fromMs: number, untilMs: number): void {
    assert(fromMs <= untilMs, 'an outage ends after it begins')
    this.#lastEndMs = Math.max(this.#lastEndMs, untilMs)
    const lastArrivalMs = untilMs + Math.min(untilMs - fromMs, RETRANSMISSION_MAX_MS)
    this.#recent = [...this.#recent.filter(outage => outage.lastArrivalMs >= untilMs), { fromMs, lastArrivalMs }]
  }

  /** The earliest time at which a client may have sent a request that is handled at `nowMs`. For example, after an outage
   *  from 1 s to 9 s, a request at 9.1 s may be 8 s old. Its retry at 9.4 s on the same connection is new. */
  sentMs(connection: object, arrivedMs: number, nowMs: number): number {
    const resumedMs = this.#resumedMs.get(connection)
    if (resumedMs === undefined || resumedMs < this.#lastEndMs) this.#resumedMs.set(connection, nowMs)
    else if (arrivedMs - resumedMs >= BACKLOG_MS) return arrivedMs
    let sentMs = arrivedMs
    for (const { fromMs, lastArrivalMs } of this.#recent)
      if (arrivedMs <= lastArrivalMs) sentMs = Math.min(sentMs, fromMs)
    return sentMs
  }
}
