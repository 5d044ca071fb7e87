// When to try again, when to ask another broker, and when to give up.
import { setImmediate } from 'node:timers'
import type { RetryOptions } from 'kafkajs'
import { backoffMs } from '../../protocol/backoff.ts'
import { pause } from '../pause.ts'
import { type Failure, kafkajs, RETRY_DEFAULTS } from './internals.ts'

/** After this time without a response, the other brokers are asked whether the cluster has moved on. */
export const SILENCE_MS = 500
const FIRST_PAUSE_MS = 10
const LONGEST_PAUSE_MS = 250
/** kafkajs's default retries end after 9 s, which is when Apache Kafka begins to replace a dead broker. */
const FAILOVER_MS = 30_000
/** How long retries may delay stop() and disconnect(). */
const ENDING_MS = 5000

export const ignore = (): undefined => undefined
export const isRetriable = (error: unknown): boolean => (error as Failure).retriable === true

/** Calls back after pending I/O. Read once from its module, so that the fake timers of an application's tests miss it. */
export const afterIo: (callback: () => void) => unknown = setImmediate

export interface Failures {
  count: number
  sinceMs: number
}

/** kafkajs doubles its pauses, and so can sleep for as long after a failover as the failover took. Here the settings
 *  decide only how long to go on, and the pauses stay short. */
export class Patience {
  readonly #retries: number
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
    if (nowMs < this.#endMs && (retryCount < this.#retries || nowMs < failures.sinceMs + limitMs)) return undefined
    return new kafkajs.KafkaJSNumberOfRetriesExceeded(error, { retryCount, retryTime: pauseMsAfter(failures.count) })
  }

  async repeat<T>(attempt: () => Promise<T>): Promise<T> {
    const failures = { count: 0, sinceMs: 0 }
    for (;;) {
      try {
        return await attempt()
      } catch (error) {
        const last = this.count(failures, error as Failure)
        if (last !== undefined) throw last
      }
      await pause(pauseMsAfter(failures.count))
    }
  }
}

/** Partly random, so that the clients of a failed broker do not return in step. */
export const pauseMsAfter = (failures: number): number =>
  Math.ceil(backoffMs(failures, FIRST_PAUSE_MS, LONGEST_PAUSE_MS) * (1 - Math.random() / 4))

/** Calls `check` at intervals until `work` has ended. A check that fails changes nothing. */
export function whileSilent<T>(work: Promise<T>, check: (isWaiting: () => boolean) => Promise<unknown>): Promise<T> {
  let isWaiting = true
  const timer = setInterval(() => check(() => isWaiting).catch(ignore), SILENCE_MS)
  return work.finally(() => {
    isWaiting = false
    clearInterval(timer)
  })
}

/** The result of `work`, or undefined if that takes longer than `ms`. */
export function within<T>(ms: number, work: Promise<T>): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => resolve(undefined), ms)
    work.finally(() => clearTimeout(timer)).then(resolve, reject)
  })
}

/** Returns the first result. The next attempt starts when one fails or is slow, and those that have failed are repeated
 *  while another is still open. Rejects when all have failed, or one with an error that is not retriable. */
export function firstOf<T>(attempts: (() => Promise<T>)[]): Promise<T> {
  const untried = [...attempts]
  const failed: typeof attempts = []
  let timer: NodeJS.Timeout | undefined
  let firstError: unknown
  let isOver = false
  return new Promise<T>((resolve, reject) => {
    const next = (): void => {
      clearTimeout(timer)
      timer = setTimeout(next, SILENCE_MS / 2)
      const attempt = untried.shift() ?? failed.shift()
      attempt?.().then(resolve, error => {
        firstError ??= error
        if (isOver || !isRetriable(error)) reject(error)
        else if (failed.push(attempt) === attempts.length) reject(firstError)
        else if (untried.length > 0) next()
      })
    }
    next()
  }).finally(() => {
    isOver = true
    clearTimeout(timer)
  })
}

/** A promise that is resolved from outside. */
export class Latch {
  isOpen = false
  #resolve!: () => void
  readonly opened = new Promise<void>(resolve => {
    this.#resolve = resolve
  })

  open(): void {
    this.isOpen = true
    this.#resolve()
  }
}

/** Lets callers with the same key share the work that is under way. */
export class Shared<K, T> {
  readonly #open = new Map<K, Promise<T>>()

  has(key: K): boolean {
    return this.#open.has(key)
  }

  run(key: K, start: () => Promise<T>): Promise<T> {
    const work = this.#open.get(key) ?? start().finally(() => this.#open.delete(key))
    this.#open.set(key, work)
    return work
  }
}
