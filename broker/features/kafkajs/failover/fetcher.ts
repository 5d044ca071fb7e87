// One connection on which kafkajs fetches, and what it still needs after the loss of a broker. Pure.
import { ErrorCode } from '../../../../protocol/errors.ts'
import type { fetch } from '../../../../protocol/messages/fetch.ts'
import type { RequestOf } from '../../../../protocol/schema.ts'
import { NEVER } from '../clients/client.ts'
import { FETCH_WAIT_MS, RETRY_PAUSE_MS } from '../clients/defaults.ts'
import { keyOf } from '../clients/surroundings.ts'
import { type Consumers, type Position, resetVerdictOf, verdictOf } from './member-rules.ts'

type Topics = RequestOf<typeof fetch>['topics']

/** A refusal has no effect if another fetcher of the consumer fails first, so it is repeated. */
const REFUSALS_MAX = 4
/** A reset comes soon, because three quick losses would use up the retries. It waits for the consumer's idle fetchers,
 *  so it follows enough responses that the records of the outage do not wait for it. */
const RESET_AFTER_MS = 2 * FETCH_WAIT_MS
const RESET_AFTER_RESPONSES = 3

export class Fetcher {
  #topics: Topics = []
  #receivedMs = NEVER
  #servedMs = NEVER
  #decidedMs = NEVER
  #forwardSinceMs = NEVER
  #lossMs: number | null = null
  /** The consumer may need to find its coordinator, and after that a reset of its retries. */
  #need: 'coordinator' | 'reset' | 'nothing' = 'nothing'
  #refusalCount = 0
  #pauseCount = 0
  #hasRecords = false
  #wasLost = false
  #failedMs = NEVER
  /** The responses since the loss or the last interruption, and when the first of them was requested. */
  #servedCount = 0
  #resumedMs = NEVER

  /** `lossMs` is null unless a broker was lost recently. */
  received(topics: Topics, lossMs: number | null, nowMs: number): void {
    if (lossMs !== this.#lossMs) {
      this.#lossMs = lossMs
      this.#need = 'coordinator'
      this.#refusalCount = 0
      this.#pauseCount = 0
      this.#servedCount = 0
      this.#wasLost = false
    }
    if (lossMs === null) {
      this.#forwardSinceMs = nowMs
      this.#servedMs = nowMs + FETCH_WAIT_MS
    } else this.#noteChanges(topics, lossMs, nowMs)
    this.#topics = topics
    this.#receivedMs = nowMs
    this.#hasRecords = false
    if (this.#hasPaused) this.#pauseCount++
  }

  /** Called only after a recent loss. */
  served(hasRecords: boolean, nowMs: number): void {
    this.#hasRecords = hasRecords
    if (this.#servedCount++ === 0) this.#resumedMs = this.#receivedMs
    this.#servedMs = nowMs
  }

  positions(nowMs: number): Position[] {
    return offsetsIn(this.#topics).map(each => ({
      ...each,
      forwardForMs: nowMs - this.#forwardSinceMs,
      hasRecords: this.#hasRecords
    }))
  }

  get needsVerdict(): boolean {
    if (this.#refusalCount >= REFUSALS_MAX || this.#receivedMs - this.#decidedMs < RETRY_PAUSE_MS) return false
    if (this.#need !== 'reset') return this.#need === 'coordinator'
    return this.#servedCount >= RESET_AFTER_RESPONSES && this.#receivedMs - this.#resumedMs >= RESET_AFTER_MS
  }

  /** The error code for the latest Fetch. `consumers` is null if the brokers' reports are incomplete. */
  decide(consumers: Consumers | null, nowMs: number): number {
    this.#decidedMs = nowMs
    if (consumers === null || this.#lossMs === null) return ErrorCode.NONE
    // The joins that 'join-now' causes reset nothing. They end at about the time when the consumer resumes.
    const failedMs = this.#wasLost ? this.#resumedMs + RESET_AFTER_MS / 2 : this.#failedMs
    const facts = {
      positions: this.positions(nowMs),
      hasPaused: this.#hasPaused,
      pauseCount: this.#pauseCount,
      lossAgoMs: nowMs - this.#lossMs,
      wasLost: this.#wasLost,
      failedAgoMs: nowMs - failedMs
    }
    const verdict = this.#need === 'coordinator' ? verdictOf(facts, consumers) : resetVerdictOf(facts, consumers)
    if (verdict === 'unneeded') this.#need = this.#need === 'coordinator' ? 'reset' : 'nothing'
    if (verdict === 'unneeded' || verdict === 'undecided') return ErrorCode.NONE
    if (this.#need === 'reset') this.#need = 'nothing'
    this.#wasLost = verdict === 'join-now'
    this.#refusalCount++
    this.#servedCount = 0
    // The time that the join takes is no sign of a failure.
    this.#servedMs = Number.POSITIVE_INFINITY
    return this.#wasLost ? ErrorCode.NOT_LEADER_OR_FOLLOWER : ErrorCode.REBALANCE_IN_PROGRESS
  }

  get #hasPaused(): boolean {
    return this.#receivedMs - this.#servedMs >= RETRY_PAUSE_MS
  }

  #noteChanges(topics: Topics, lossMs: number, nowMs: number): void {
    if (this.#receivedMs === NEVER) this.#forwardSinceMs = lossMs
    const before = new Map(offsetsIn(this.#topics).map(each => [keyOf(each), each.offset]))
    for (const each of offsetsIn(topics)) {
      const offset = before.get(keyOf(each))
      if (offset !== undefined && each.offset < offset) this.#forwardSinceMs = nowMs
      if (offset !== undefined || this.#failedMs === lossMs) continue
      // The consumer has probably failed to read this partition from the lost broker.
      this.#failedMs = lossMs
      this.#servedCount = 0
      if (this.#need === 'nothing') this.#need = 'reset'
    }
  }
}

function offsetsIn(topics: Topics) {
  return topics.flatMap(({ topic, partitions }) =>
    partitions.map(({ partition, fetchOffset }) => ({ topic, partition, offset: fetchOffset }))
  )
}
