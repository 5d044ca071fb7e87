// Pings one other broker over the listener and with the login that replication uses, on a connection of its own.

import { isFailure } from '../../protocol/failure.ts'
import { ping, type Timing } from '../../protocol/health.ts'
import type { BrokerId, Offset } from '../../protocol/types.ts'
import type { PeerLink } from '../net/peers.ts'
import { troubleOf } from '../quorum/peers.ts'
import type { Clock } from '../runtime/clock.ts'
import { Timings, wholeMs } from './timings.ts'

/** A new process answers only once it has started, and a first connection may need a slow look-up. */
const FIRST_ANSWER_MS = 5000
/** Short enough to replace a connection that a firewall has forgotten before the link counts as cut. */
const SHORTEST_TIMEOUT_MS = 1000
const LONGEST_TIMEOUT_MS = 4000

export interface PingerOptions {
  readonly nodeId: BrokerId
  /** The other broker. */
  readonly brokerId: BrokerId
  readonly brokerEpoch: number
  readonly openLink: () => Pick<PeerLink, 'send' | 'close'>
  readonly clock: Clock
  /** Monotonic time without the pauses of this process. */
  readonly awakeMs: () => number
  readonly onAnswer: (clockMs: number, roundTripMs: number) => void
}

export class Pinger {
  readonly brokerEpoch: number
  /** Why the last ping has failed; null if it has not. */
  trouble: string | null = null
  /** Whether the last ping has found no listener. */
  isRefused = false
  /** From the last answer. */
  fencedAtOffset: Offset = -1
  readonly #o: PingerOptions
  readonly #timings = new Timings()
  #link: ReturnType<PingerOptions['openLink']> | null = null
  #lowestMs = Number.POSITIVE_INFINITY
  /** Since the first ping after the last answer. */
  #waitsSinceMs: number | null = null
  /** When the other broker's next ping is due. */
  #dueMs = Number.POSITIVE_INFINITY
  #timeoutMs = SHORTEST_TIMEOUT_MS
  #isPending = false

  constructor(o: PingerOptions) {
    this.#o = o
    this.brokerEpoch = o.brokerEpoch
  }

  /** Without the lowest round trip so far, so that a distant broker does not count as slow. */
  get extraTiming(): Timing {
    return this.#timings.timing(this.waitMs, this.#lowestMs)
  }

  get timing(): Timing {
    return this.#timings.timing(this.waitMs)
  }

  get overdueMs(): number {
    return wholeMs(this.#o.awakeMs() - this.#dueMs)
  }

  /** Called for each ping of the other broker. */
  pinged(nextInMs: number): void {
    this.#dueMs = this.#o.awakeMs() + nextInMs
  }

  get waitMs(): number {
    return this.#waitsSinceMs === null ? 0 : this.#o.awakeMs() - this.#waitsSinceMs
  }

  /** Does nothing while a ping is pending. */
  async run(nextInMs: number): Promise<void> {
    if (this.#isPending) return
    const { awakeMs, openLink } = this.#o
    const hasAnswered = Number.isFinite(this.#lowestMs)
    this.#waitsSinceMs ??= awakeMs() + (hasAnswered ? 0 : FIRST_ANSWER_MS)
    this.#link ??= openLink()
    this.#isPending = true
    try {
      await this.#ping(this.#link, nextInMs)
    } catch (error) {
      if (!isFailure(error)) throw error
      if (error.code !== 'ERR_CLOSED') this.trouble = troubleOf(error)
      this.isRefused = error.code === 'ERR_REFUSED'
      this.#timeoutMs = Math.min(2 * this.#timeoutMs, LONGEST_TIMEOUT_MS)
    } finally {
      this.#isPending = false
    }
  }

  async #ping(link: ReturnType<PingerOptions['openLink']>, nextInMs: number): Promise<void> {
    const { nodeId, brokerId, clock, onAnswer } = this.#o
    const sentMs = clock.monotonicMs()
    const answer = await link.send(ping, 0, { brokerId: nodeId, nextInMs }, this.#timeoutMs)
    if (answer.brokerId !== brokerId) {
      this.trouble = `broker ${answer.brokerId} responds at its address`
      link.close()
      this.#link = null
      return
    }
    const roundTripMs = clock.monotonicMs() - sentMs
    this.#timings.add(roundTripMs)
    this.#lowestMs = Math.min(this.#lowestMs, roundTripMs)
    // On a slow day, new connections would only add to the load.
    this.#timeoutMs = Math.min(Math.max(SHORTEST_TIMEOUT_MS, 4 * this.#timings.longestMs), LONGEST_TIMEOUT_MS)
    this.#waitsSinceMs = null
    this.trouble = null
    this.isRefused = false
    this.fencedAtOffset = answer.fencedAtOffset
    onAnswer(answer.clockMs, roundTripMs)
  }

  /** Closes the connection and stops waiting, until the next `run`. */
  pause(): void {
    this.#link?.close()
    this.#link = null
    this.#waitsSinceMs = null
    this.#dueMs = Number.POSITIVE_INFINITY
    this.#timeoutMs = SHORTEST_TIMEOUT_MS
  }
}
