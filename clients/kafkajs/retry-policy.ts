// How long to retry, by the option `retry`.
import type { Logger, RetryOptions } from 'kafkajs'
import { backoffEndsMs } from '../cluster/backoff.ts'
import { pause } from '../cluster/pause.ts'
import { type Failures, pauseMsAfter } from '../cluster/waiting.ts'
import type { Failure } from './errors.ts'
import { isRetriable, kafkajsErrorOf } from './errors.ts'
import { kafkajs } from './hooks/stock.ts'
import { logRetry, withoutRepeats } from './quiet-logger.ts'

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
const IS_TEST = process.env.NODE_ENV === 'test'
const BACKOFF_DEFAULTS = IS_TEST ? TEST_RETRY : RETRY_DEFAULTS

/** Unless `retries` is set, its default counts only for as long as kafkajs's default pauses take. One timeout takes longer. */
const DEFAULT_RETRIES_MS = 9300
/** kafkajs's default retries end after 9 s, which is when Apache Kafka begins to replace a dead broker. */
const FAILOVER_MS = 30_000
/** How long retries may delay stop() and disconnect(). */
export const ENDING_MS = 5000

/** kafkajs doubles its pauses, and so can sleep for as long after a failover as the failover took. Here the settings
 *  decide only how long to go on, and the pauses stay short. */
export class RetryPolicy {
  readonly #logger: Logger
  readonly #retries: number
  readonly #retriesMs: number
  readonly #configuredMs: number = 0
  /** For the error. A consumer waits this long before it restarts. */
  readonly #retryTime: number
  /** How long retries continue after the first failure. */
  readonly limitMs: number
  #isEnding = false
  #endMs = Number.POSITIVE_INFINITY

  /** `defaultMs` is the least time for retries unless `retries` is set. */
  constructor(retry: RetryOptions | undefined, logger: Logger, defaultMs = FAILOVER_MS) {
    const setting = (name: 'retries' | 'initialRetryTime' | 'multiplier' | 'maxRetryTime'): number =>
      retry?.[name] ?? RETRY_DEFAULTS[name]
    const pauseAt = (index: number): number =>
      Math.min(setting('initialRetryTime') * setting('multiplier') ** index, setting('maxRetryTime'))
    const isDefault = retry?.retries === undefined
    this.#logger = withoutRepeats(logger)
    this.#retries = setting('retries')
    this.#retriesMs = isDefault ? DEFAULT_RETRIES_MS : Number.POSITIVE_INFINITY
    this.#retryTime = Math.min(pauseAt(0), RETRY_DEFAULTS.initialRetryTime)
    const growing = Math.min(this.#retries, 100)
    for (let index = 0; index < growing; index++) this.#configuredMs += pauseAt(index)
    this.#configuredMs += (this.#retries - growing) * pauseAt(growing)
    this.limitMs = Math.max(this.#configuredMs, isDefault ? defaultMs : 0)
  }

  /** For calls that an application may use as a health check: each time that it sets replaces the default. */
  static ofAdmin(retry: RetryOptions | undefined, logger: Logger): RetryPolicy {
    const isSet = (retry?.initialRetryTime ?? retry?.maxRetryTime ?? retry?.multiplier) !== undefined
    return new RetryPolicy(retry, logger, isSet ? 0 : FAILOVER_MS)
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
    if (retryCount === 0) Object.assign(failures, { sinceMs: nowMs, lastMs: undefined })
    const lastedMs = nowMs - failures.sinceMs
    const hasTime = lastedMs < (error.type === 'UNKNOWN_TOPIC_OR_PARTITION' ? this.#configuredMs : this.limitMs)
    const hasRetries = retryCount < this.#retries && lastedMs < this.#retriesMs
    failures.lastMs = hasTime || hasRetries ? undefined : (failures.lastMs ?? backoffEndsMs.get(error) ?? 0)
    if (nowMs < Math.min(this.#endMs, failures.lastMs ?? this.#endMs)) return undefined
    return new kafkajs.KafkaJSNumberOfRetriesExceeded(error, { retryCount, retryTime: this.#retryTime })
  }

  /** An error of the type `finalType` is left to the caller. */
  readonly repeat = async <T>(attempt: () => Promise<T>, finalType?: string): Promise<T> => {
    const failures = { count: 0, sinceMs: 0 }
    for (;;) {
      try {
        return await attempt()
      } catch (thrown) {
        const error = kafkajsErrorOf(thrown)
        const last = finalType !== undefined && error.type === finalType ? error : this.count(failures, error)
        if (last !== undefined) throw last
        logRetry(this.#logger, failures.count, error)
      }
      await pause(pauseMsAfter(failures.count))
    }
  }
}

/** What the option `retry` says about failed handlers. */
export interface HandlerRetry {
  readonly backoff: Backoff
  /** Whether the pauses between attempts follow `backoff`. */
  readonly setsPauses: boolean
  /** Whether the consumer crashes after the retries of `backoff`. */
  readonly endsInCrash: boolean
}

/** The times and `retries` of the client are meant for requests, so they alone ask for nothing. */
export function handlerRetryOf(ofClient: RetryOptions | undefined, ofConsumer: RetryOptions | undefined): HandlerRetry {
  const given = { ...ofClient, ...(ofConsumer ?? { retries: RETRY_DEFAULTS.retries }) }
  const { initialRetryTime, maxRetryTime, multiplier, retries } = ofConsumer ?? {}
  return {
    backoff: { ...BACKOFF_DEFAULTS, ...given },
    setsPauses: IS_TEST || (initialRetryTime ?? maxRetryTime ?? multiplier) !== undefined,
    endsInCrash: (retries ?? given.restartOnFailure) !== undefined
  }
}

export function retryTimeOf(
  { initialRetryTime, multiplier, factor, maxRetryTime }: Backoff,
  retryCount: number
): number {
  const jitter = 1 + factor * (2 * Math.random() - 1)
  return Math.ceil(Math.min(initialRetryTime * multiplier ** retryCount * jitter, maxRetryTime))
}
