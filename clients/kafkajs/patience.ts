// How long to retry, by the option `retry`.
import type { RetryOptions } from 'kafkajs'
import { isFailure } from '../../protocol/failure.ts'
import { pauseMsAfter } from '../cluster/waiting.ts'
import { pause } from '../pause.ts'
import type { Failure } from './errors.ts'
import { isRetriable, kafkajsErrorOf } from './errors.ts'
import { BrokerNotFound, kafkajs } from './hooks/stock.ts'

export type Backoff = Required<Omit<RetryOptions, 'restartOnFailure'>>

/** The documented defaults of kafkajs, and those that it uses in an application's tests. */
export const RETRY_DEFAULTS: Backoff = {
  retries: 5,
  initialRetryTime: 300,
  multiplier: 2,
  maxRetryTime: 30_000,
  factor: 0.2
}
const TEST_RETRY: Backoff = { retries: 15, initialRetryTime: 50, multiplier: 1.5, maxRetryTime: 1000, factor: 0.02 }
const BACKOFF_DEFAULTS = process.env.NODE_ENV === 'test' ? TEST_RETRY : RETRY_DEFAULTS

/** By default, timeouts end a connect() after about as long as in kafkajs, whose attempts are shorter. */
const CONNECTING_MS = 15_000
/** kafkajs's default retries end after 9 s, which is when Apache Kafka begins to replace a dead broker. */
const FAILOVER_MS = 30_000
/** How long retries may delay stop() and disconnect(). */
export const ENDING_MS = 5000

export interface Failures {
  count: number
  sinceMs: number
}

/** kafkajs doubles its pauses, and so can sleep for as long after a failover as the failover took. Here the settings
 *  decide only how long to go on, and the pauses stay short. */
export class Patience {
  readonly #retries: number
  /** By default fewer, because one timeout takes as long as all other retries together. */
  readonly #timeoutRetries: number
  readonly #configuredMs: number = 0
  /** How long retries continue after the first failure. */
  readonly limitMs: number
  #isEnding = false
  #endMs = Number.POSITIVE_INFINITY

  constructor(retry: RetryOptions = {}, defaultMs = FAILOVER_MS) {
    const setting = (name: 'retries' | 'initialRetryTime' | 'multiplier' | 'maxRetryTime'): number =>
      retry[name] ?? RETRY_DEFAULTS[name]
    const pauseAt = (index: number): number =>
      Math.min(setting('initialRetryTime') * setting('multiplier') ** index, setting('maxRetryTime'))
    this.#retries = setting('retries')
    this.#timeoutRetries = retry.retries ?? 1
    const growing = Math.min(this.#retries, 100)
    for (let index = 0; index < growing; index++) this.#configuredMs += pauseAt(index)
    this.#configuredMs += (this.#retries - growing) * pauseAt(growing)
    this.limitMs = Math.max(this.#configuredMs, retry.retries === undefined ? defaultMs : 0)
  }

  setEnding(isEnding: boolean): void {
    this.#isEnding = isEnding
    if (!isEnding) this.#endMs = Number.POSITIVE_INFINITY
  }

  /** Counts a failure. Returns the error for the application if there is to be no further attempt. */
  count(failures: Failures, error: Failure): Error | undefined {
    if (!isRetriable(error)) return error
    const nowMs = performance.now()
    if (this.#isEnding) this.#endMs = Math.min(this.#endMs, nowMs + ENDING_MS)
    const retryCount = failures.count++
    if (retryCount === 0) failures.sinceMs = nowMs
    const limitMs = error.type === 'UNKNOWN_TOPIC_OR_PARTITION' ? this.#configuredMs : this.limitMs
    // A question to any broker reports their silence as BrokerNotFound.
    const isSilence = error instanceof kafkajs.KafkaJSRequestTimeoutError || error instanceof BrokerNotFound
    const retries = isSilence ? this.#timeoutRetries : this.#retries
    if (nowMs < this.#endMs && (retryCount < retries || nowMs < failures.sinceMs + limitMs)) return undefined
    return new kafkajs.KafkaJSNumberOfRetriesExceeded(error, { retryCount, retryTime: pauseMsAfter(failures.count) })
  }

  readonly repeat = async <T>(attempt: () => Promise<T>): Promise<T> => {
    const failures = { count: 0, sinceMs: 0 }
    for (;;) {
      try {
        return await attempt()
      } catch (error) {
        const last = this.count(failures, kafkajsErrorOf(error))
        if (last !== undefined) throw last
      }
      await pause(pauseMsAfter(failures.count))
    }
  }
}

export function backoffOf(retry: RetryOptions = {}): Backoff {
  return {
    ...BACKOFF_DEFAULTS,
    ...Object.fromEntries(Object.entries(retry).filter(([, value]) => value !== undefined))
  }
}

export function retryTimeOf(
  { initialRetryTime, multiplier, factor, maxRetryTime }: Backoff,
  retryCount: number
): number {
  const jitter = 1 + factor * (2 * Math.random() - 1)
  return Math.ceil(Math.min(initialRetryTime * multiplier ** retryCount * jitter, maxRetryTime))
}

/** With the growing pauses of kafkajs, for what does not wait for a failover. An unknown topic is left to the caller. */
export async function withBackoff<T>(retry: RetryOptions | undefined, attempt: () => Promise<T>): Promise<T> {
  const backoff = backoffOf(retry ?? {})
  const connectingUntilMs = retry?.retries === undefined ? performance.now() + CONNECTING_MS : Number.POSITIVE_INFINITY
  for (let retryCount = 0; ; retryCount++) {
    const beganMs = performance.now()
    try {
      return await attempt()
    } catch (thrown) {
      const error = kafkajsErrorOf(thrown)
      if (!isRetriable(error) || error.type === 'UNKNOWN_TOPIC_OR_PARTITION') throw error
      const retryTime = retryTimeOf(backoff, retryCount)
      // A broker can close a stalled login before the client's own timeout.
      const hasStalled = isFailure(thrown, 'ERR_TIMEOUT') || performance.now() > beganMs + CONNECTING_MS
      const isUnreachable = hasStalled && retryCount > 0 && performance.now() > connectingUntilMs
      if (retryCount >= backoff.retries || isUnreachable)
        throw new kafkajs.KafkaJSNumberOfRetriesExceeded(error, { retryCount, retryTime })
      await pause(retryTime)
    }
  }
}
