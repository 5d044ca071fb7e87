// When the next connection to one address may be opened. It does no I/O.
//
// Heartbeats, fetches and metadata each retry several times a second, to find another broker quickly. During a backoff they
// get the last failure again. They do not wait for its end, because the cluster may replace the broker meanwhile.
import assert from 'node:assert'
import { backoffMs } from '../../protocol/backoff.ts'
import type { MoldauError } from '../../protocol/failure.ts'
import { mayPass } from './errors.ts'
import { jittered } from './waiting.ts'

/** A client has two connections to a broker, which fail together. `longestMs` is Kafka's reconnect.backoff.max.ms. */
const CONNECTS = { free: 2, firstMs: 50, longestMs: 1000 }
/** A login may call a token service, which all brokers and clients share, and which may limit its rate. */
const LOGINS = { free: 1, firstMs: 250, longestMs: 5000 }

function pauseMs(failures: number, { free, firstMs, longestMs }: typeof CONNECTS): number {
  return jittered(backoffMs(failures - free, firstMs, longestMs))
}

export const reconnectMsAfter = (failures: number): number => pauseMs(failures, CONNECTS)

/** For an error that was repeated without an attempt: when the next connection may be opened. */
export const backoffEndsMs = new WeakMap<object, number>()

export interface Attempt {
  readonly startMs: number
  readonly hasBegunLogin: boolean
  /** True once a request has passed. A broker that lacks a login, or a proxy without a broker, closes before that. */
  readonly hasServed: boolean
}

export class Backoff {
  /** What has ended the last connection, unless a later one has served a request. */
  failure: MoldauError | undefined
  #failures = 0
  #failedLogins = 0
  #dueMs = Number.NEGATIVE_INFINITY

  /** Throws the last failure if it is too early for a connection. */
  check(nowMs: number): void {
    if (nowMs >= this.#dueMs) return
    assert(this.failure !== undefined && mayPass(this.failure))
    // A separate object, because the callers of the failed attempt have the original.
    const repeated: MoldauError = Object.create(this.failure)
    backoffEndsMs.set(repeated, this.#dueMs)
    throw repeated
  }

  /** The pause counts from the start of the attempt, so that a timeout is not prolonged. A permanent failure is not
   *  retried, and the application's next call may have the right password. */
  noteFailure(failure: MoldauError, { startMs, hasBegunLogin, hasServed }: Attempt): void {
    if (!mayPass(failure)) this.reset()
    this.failure = failure
    if (hasServed || !mayPass(failure)) return
    const loginMs = hasBegunLogin ? pauseMs(++this.#failedLogins, LOGINS) : 0
    this.#dueMs = Math.max(this.#dueMs, startMs + Math.max(loginMs, reconnectMsAfter(++this.#failures)))
  }

  reset(): void {
    this.failure = undefined
    this.#failures = 0
    this.#failedLogins = 0
    this.#dueMs = Number.NEGATIVE_INFINITY
  }
}
