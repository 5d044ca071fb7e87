// The calls of one admin client. Most need several requests, so disconnect() waits for calls instead of requests.
import type { RetryOptions } from 'kafkajs'
import { ErrorCode } from '../../../protocol/errors.ts'
import { isFailure } from '../../../protocol/failure.ts'
import { closedError } from '../../cluster/brokers.ts'
import { Requests } from '../../cluster/requests.ts'
import { within } from '../../cluster/waiting.ts'
import type { Cluster } from '../cluster.ts'
import { errorOf } from '../errors.ts'
import { ENDING_MS } from '../retry-policy.ts'
import { adminErrorOf } from './failures.ts'

export class Calls {
  readonly #requests: Requests
  readonly #open = new Set<Promise<unknown>>()
  #closing: Promise<void> = Promise.resolve()
  /** Keeps an unfinished call from connecting again. A new call may. */
  #isDisconnected = false

  constructor(cluster: Cluster, retry: RetryOptions | undefined) {
    const { persist } = cluster.requests(retry)
    this.#requests = new Requests(cluster, attempt => persist(() => this.#attempt(attempt)))
  }

  async #attempt<T>(attempt: () => Promise<T>): Promise<T> {
    if (this.#isDisconnected) throw closedError()
    try {
      return await attempt()
    } catch (error) {
      // The shared operations report an unknown topic with advice for the command line.
      throw isFailure(error, 'ERR_UNKNOWN_NAME') ? errorOf(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) : error
    }
  }

  async run<T>(call: (requests: Requests) => Promise<T>): Promise<T> {
    const result = this.#closing.then(() => {
      this.#isDisconnected = false
      return call(this.#requests)
    })
    this.#open.add(result)
    try {
      return await result
    } catch (error) {
      throw adminErrorOf(error)
    } finally {
      this.#open.delete(result)
    }
  }

  disconnect(): Promise<void> {
    return this.#requests.cluster.brokers.drain(this.#finish(), ENDING_MS)
  }

  async #finish(): Promise<void> {
    if (this.#open.size > 0) await within(ENDING_MS, this.#idle())
    this.#isDisconnected = true
    this.#closing = this.#requests.cluster.disconnect()
    await this.#closing
  }

  async #idle(): Promise<void> {
    while (this.#open.size > 0) await Promise.allSettled(this.#open)
  }
}
