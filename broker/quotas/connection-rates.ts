// Limits the rate of new connections (KIP-612). A connection that exceeds the limit for its IP address is closed after
// a delay. Connections that exceed the limit of the broker or the listener wait, and are accepted one after the other.
// As in Kafka, each delay lasts at most one sample window.
import type { MemoryLimit } from '../../protocol/memory-limit.ts'
import { ADDRESS_QUOTA } from '../../replication/controller/security/client-quotas.ts'
import type { Clock } from '../runtime/clock.ts'
import { Meters } from './meters.ts'
import { SampledRate, type Window } from './rates.ts'
import { CREATION_RATE, type ThrottleCounts } from './throttle-counts.ts'

/**
 * A waiting connection uses a file descriptor. So at most this many connections wait to be accepted on each listener,
 * and at most this many connections wait to be closed. Further connections are closed at once.
 */
export const WAITING_MAX = 256

/** The limits are new connections per second, or null if there is no limit. */
export interface ConnectionRateOptions {
  readonly clock: Clock
  readonly window: Window
  readonly limit?: MemoryLimit
  readonly counts: Pick<ThrottleCounts, 'add'>
  readonly addressLimit: (address: string, listener: string) => number | null
  readonly brokerLimit: (listener: string) => number | null
  readonly listenerLimit: (listener: string) => number | null
}

interface Waiter {
  readonly hasLeft: () => boolean
  readonly decide: (isAdmitted: boolean) => void
}

interface Queue {
  readonly listener: string
  readonly rate: SampledRate
  readonly brokerRate: SampledRate
  /** The connections that wait to be accepted. Only the first connection has been counted in the rates. */
  readonly waiting: Waiter[]
}

export class ConnectionRates {
  readonly #o: ConnectionRateOptions
  readonly #ofBroker: SampledRate
  readonly #ofAddresses: Meters<SampledRate>
  readonly #queues = new Map<string, Queue>()
  /** The number of connections that wait to be closed. */
  #refusals = 0

  constructor(o: ConnectionRateOptions) {
    this.#o = o
    this.#ofBroker = new SampledRate(o.window)
    this.#ofAddresses = new Meters(() => new SampledRate(o.window), o.limit)
  }

  get waiting(): number {
    return [...this.#queues.values()].reduce((sum, { waiting }) => sum + waiting.length, this.#refusals)
  }

  /** Connections in the reserve (net/admission.ts) have rates of their own, so that they delay no admitted client. */
  admit(address: string, listener: string, hasLeft = () => false, isInReserve = false): boolean | Promise<boolean> {
    // Check the per-address limit first, so that connections refused by that limit do not count against the broker's
    // limit.
    const refusalMs = this.#chargeAddress(address, listener)
    if (refusalMs > 0) return this.#refuseAfter(refusalMs)
    const queue = this.#queueOf(listener, isInReserve)
    if (queue.waiting.length === 0 && !this.#delayNext(queue)) return true
    if (queue.waiting.length < WAITING_MAX) return new Promise(decide => queue.waiting.push({ decide, hasLeft }))
    this.#o.counts.add(CREATION_RATE, 0, { listener })
    return false
  }

  /** Returns 0 if the address may connect, otherwise the delay before the connection is closed. */
  #chargeAddress(address: string, listener: string): number {
    const { addressLimit, clock, counts, window } = this.#o
    const limit = addressLimit(address, listener)
    if (limit === null) return 0
    const rate = this.#ofAddresses.of(address)
    const nowMs = clock.monotonicMs()
    const delayMs = Math.min(window.sampleMs, rate.throttleMs(limit, nowMs, 1))
    if (delayMs === 0) rate.add(1, nowMs)
    else counts.add(ADDRESS_QUOTA, delayMs, { address })
    return delayMs
  }

  /** The delay slows down a client that reconnects as soon as its connection is closed. */
  #refuseAfter(delayMs: number): boolean | Promise<boolean> {
    if (this.#refusals >= WAITING_MAX) return false
    this.#refusals++
    return new Promise(decide => {
      this.#o.clock.after(delayMs, () => {
        this.#refusals--
        decide(false)
      })
    })
  }

  #queueOf(listener: string, isInReserve: boolean): Queue {
    const key = `${listener} ${isInReserve}`
    let queue = this.#queues.get(key)
    if (queue === undefined) {
      const brokerRate = isInReserve ? new SampledRate(this.#o.window) : this.#ofBroker
      queue = { listener, brokerRate, rate: new SampledRate(this.#o.window), waiting: [] }
      this.#queues.set(key, queue)
    }
    return queue
  }

  /** Adds the next connection of the listener to the rates. Returns true if this connection has to wait. */
  #delayNext(queue: Queue): boolean {
    const { brokerLimit, listenerLimit, clock, counts } = this.#o
    const { listener, rate, waiting } = queue
    const ofBroker = this.#charge(queue.brokerRate, brokerLimit(listener))
    const delayMs = Math.max(ofBroker, this.#charge(rate, listenerLimit(listener)))
    if (delayMs === 0) return false
    counts.add(CREATION_RATE, delayMs, { listener })
    clock.after(delayMs, () => {
      do {
        while (waiting[0]?.hasLeft()) waiting.shift()!.decide(false)
        waiting.shift()?.decide(true)
      } while (waiting.length > 0 && !this.#delayNext(queue))
    })
    return true
  }

  #charge(rate: SampledRate, limit: number | null): number {
    if (limit === null) return 0
    const nowMs = this.#o.clock.monotonicMs()
    rate.add(1, nowMs)
    return Math.min(this.#o.window.sampleMs, rate.throttleMs(limit, nowMs))
  }
}
