// When to try again, and when to ask another broker.
import { setImmediate } from 'node:timers'
import { backoffMs } from '../../protocol/backoff.ts'
import { isFailure } from '../../protocol/failure.ts'
import { mayPass } from './errors.ts'

/** After this time without a response, the other brokers are asked whether the cluster has moved on. */
export const SILENCE_MS = 500
const FIRST_PAUSE_MS = 10
const LONGEST_PAUSE_MS = 250
const LONGEST_STEP_MS = 1000
/** Node.js replaces a longer delay by one millisecond. */
const LONGEST_TIMER_MS = 2 ** 31 - 1

/** The failures of one operation since its last success. */
export interface Failures {
  count: number
  sinceMs: number
  /** Set when the retries are used up. The last one is a real attempt, and so waits for the end of a backoff. */
  lastMs?: number | undefined
}

export const ignore = (): undefined => undefined

/** Calls back after pending I/O. Read once from its module, so that the fake timers of an application's tests miss it. */
export const afterIo: (callback: () => void) => unknown = setImmediate

/** A timeout that is measured in steps, so that the time in which the process is suspended does not count. Responses
 *  that have arrived are read before it expires. Returns a function that cancels it. */
export function afterRunning(ms: number, onLate: () => void): () => void {
  let timer: NodeJS.Timeout | undefined
  let isCancelled = false
  const step = (leftMs: number): void => {
    if (leftMs > 0) timer = setTimeout(() => step(leftMs - LONGEST_STEP_MS), Math.min(leftMs, LONGEST_STEP_MS))
    else afterIo(() => isCancelled || onLate())
  }
  if (Number.isFinite(ms)) step(ms)
  return () => {
    isCancelled = true
    clearTimeout(timer)
  }
}

/** Partly random, so that the clients of a failed broker do not return in step. */
export const jittered = (ms: number): number => Math.ceil(ms * (1 - Math.random() / 4))

/** Between the attempts of a request. They stay frequent, and backoff.ts limits the connections that they open. */
export const pauseMsAfter = (failures: number): number =>
  jittered(backoffMs(failures, FIRST_PAUSE_MS, LONGEST_PAUSE_MS))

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
    const timer = setTimeout(() => resolve(undefined), Math.min(ms, LONGEST_TIMER_MS))
    work.finally(() => clearTimeout(timer)).then(resolve, reject)
  })
}

/** Returns the first result. The next attempt starts when one fails or is slow, and those that have failed are repeated
 *  while another is still open. Rejects when each has failed once, or one with a permanent error. A refused login counts
 *  only if no other attempt succeeds, because its cause may be one broker's, such as an expired certificate. */
export function firstOf<T>(attempts: (() => Promise<T>)[]): Promise<T> {
  const untried = [...attempts]
  const failed: typeof attempts = []
  const undecided = new Set(attempts)
  let timer: NodeJS.Timeout | undefined
  let refusal: unknown
  let firstError: unknown
  let isOver = false
  return new Promise<T>((resolve, reject) => {
    const next = (): void => {
      clearTimeout(timer)
      timer = setTimeout(next, SILENCE_MS / 2)
      const attempt = untried.shift() ?? failed.shift()
      attempt?.().then(resolve, error => {
        firstError ??= error
        undecided.delete(attempt)
        if (isFailure(error, 'ERR_AUTHENTICATION')) refusal ??= error
        else if (mayPass(error)) failed.push(attempt)
        else return reject(error)
        if (undecided.size === 0) reject(refusal ?? firstError)
        else if (!isOver && untried.length > 0) next()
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
