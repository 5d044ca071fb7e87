// The periods in which requests may have waited for this broker, in its sockets or in the network. Pure.
import assert from 'node:assert/strict'

/** TCP doubles its pause before each retransmission, up to this. So data can be late by as much again as an outage lasted. */
const RETRANSMISSION_MAX_MS = 120_000

export class Outages {
  #recent: { readonly fromMs: number; readonly lastArrivalMs: number }[] = []

  add(fromMs: number, untilMs: number): void {
    assert(fromMs <= untilMs, 'an outage ends after it begins')
    const lastArrivalMs = untilMs + Math.min(untilMs - fromMs, RETRANSMISSION_MAX_MS)
    this.#recent = [...this.#recent.filter(outage => outage.lastArrivalMs >= untilMs), { fromMs, lastArrivalMs }]
  }

  /** The earliest time at which a client may have sent a request. */
  sentMs(arrivedMs: number): number {
    let sentMs = arrivedMs
    for (const { fromMs, lastArrivalMs } of this.#recent)
      if (arrivedMs <= lastArrivalMs) sentMs = Math.min(sentMs, fromMs)
    return sentMs
  }
}
