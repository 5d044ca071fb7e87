// The sends that wait for the metadata of their topics. They continue in the order of their calls, and hold up only later
// sends to the same topics.

import { mayPass } from '../errors.ts'
import { pause } from '../pause.ts'
import { type Failures, pauseMsAfter } from '../waiting.ts'
import type { ProducerContext } from './context.ts'
import type { OpenSends, Send } from './open-sends.ts'

interface Waiting {
  readonly send: Send
  readonly topics: readonly string[]
  readonly failures: Failures
  missing: readonly string[]
  proceed(): void
}

export class MetadataWait {
  readonly #context: ProducerContext
  readonly #sends: OpenSends
  readonly #waiting = new Set<Waiting>()
  /** All topics of the waiting sends. */
  readonly #blocked = new Set<string>()
  readonly #loading = new Set<string>()

  constructor(context: ProducerContext, sends: OpenSends) {
    this.#context = context
    this.#sends = sends
  }

  isNeededFor(topic: string): boolean {
    const { cluster } = this.#context
    return this.#blocked.has(topic) || !cluster.knows(topic) || cluster.isOlder()
  }

  add(send: Send, topics: readonly string[], proceed: () => void): void {
    this.#waiting.add({ send, topics, missing: topics, proceed, failures: { count: 0, sinceMs: 0 } })
    for (const topic of topics) {
      this.#blocked.add(topic)
      if (!this.#loading.has(topic)) void this.#load(topic)
    }
  }

  /** Removes the sends that have ended or can continue. */
  release(): void {
    this.#blocked.clear()
    for (const each of this.#waiting) {
      const { send, topics, missing } = each
      if (!send.hasEnded && (missing.length > 0 || topics.some(topic => this.#blocked.has(topic)))) {
        for (const topic of topics) this.#blocked.add(topic)
        continue
      }
      this.#waiting.delete(each)
      if (!send.hasEnded) each.proceed()
    }
  }

  async #load(topic: string): Promise<void> {
    const { cluster, countFailure, observer } = this.#context
    const affected = (): Waiting[] => [...this.#waiting].filter(each => each.missing.includes(topic))
    this.#loading.add(topic)
    for (let attempt = 1; affected().length > 0; attempt++) {
      try {
        await cluster.learn([topic])
        for (const each of affected()) each.missing = each.missing.filter(other => other !== topic)
      } catch (thrown) {
        const error = thrown as Error
        this.#sends.noteFailure(error)
        observer?.onRetry(error, { topic }, attempt, false)
        for (const { send, failures } of affected()) {
          const last = mayPass(error) ? countFailure(failures, error, topic) : error
          if (last !== undefined) send.fail(last)
        }
      }
      this.release()
      if (affected().length > 0) await pause(pauseMsAfter(attempt))
    }
    this.#loading.delete(topic)
  }
}
