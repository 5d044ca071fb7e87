// The brokers that a client knows until it disconnects, with one object for each address.
import { MoldauError } from '../../protocol/failure.ts'
import { Backoff, reconnectMsAfter } from './backoff.ts'
import { Broker } from './broker.ts'
import type { Connection } from './connection.ts'
import type { ClusterIdentity } from './identity.ts'
import { type Address, type Node, nameOf, type Transport } from './transport.ts'
import { firstOf, SILENCE_MS, within } from './waiting.ts'

export type Question<T> = (connection: Connection, broker: Broker) => Promise<T>

export interface BrokersOptions {
  readonly transport: Transport
  readonly identity: ClusterIdentity
  /** The bootstrap addresses. */
  seeds(): Promise<readonly Address[]>
}

/** The seeds can come from another service. While a broker is connected, they are kept this long. Otherwise they are
 *  read as often as an address is tried. */
const SEEDS_MS = 2000

export const closedError = (): MoldauError => new MoldauError('ERR_CLOSED', 'the client was closed')

export class Brokers {
  /** The brokers of the latest metadata, by id. */
  readonly listed = new Map<number, Broker>()
  readonly #options: BrokersOptions
  readonly #onLost: () => void
  readonly #byAddress = new Map<string, Broker>()
  readonly #retiring = new Set<Broker>()
  /** When each broker last answered a question; infinite while it owes an answer. */
  readonly #askedMs = new WeakMap<Broker, number>()
  /** By address. They outlast this object, because a consumer disconnects before each restart. */
  readonly #backoffs: Map<string, Backoff>
  #seeds: { list: Promise<readonly Address[]>; readMs: number; keptMs: number } | undefined
  /** Since the last metadata. */
  #seedReads = 0
  #isClosed = false

  constructor(options: BrokersOptions, onLost: () => void, backoffs: Map<string, Backoff>) {
    this.#options = options
    this.#backoffs = backoffs
    this.#onLost = onLost
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  connected(): Broker[] {
    return [...this.#byAddress.values()].filter(each => each.openConnection() !== undefined)
  }

  /** For what any broker can answer, and several may be asked. They take turns, because one that is cut off from the
   *  cluster goes on answering with what it knew. The seeds come last, for a cluster whose addresses have all changed. */
  async askAny<T>(question: Question<T>): Promise<T> {
    if (this.#isClosed) throw closedError()
    const known = this.listed.size > 0 ? [...this.listed.values()] : this.connected()
    const inTurn = (brokers: Broker[]) =>
      brokers
        .toSorted((one, other) => this.#askedMs.get(one)! - this.#askedMs.get(other)!)
        .map(broker => () => this.#ask(broker, question))
    const askSeeds = async (): Promise<T> => {
      const others = (await this.#currentSeeds()).map(each => this.at(each)).filter(each => !known.includes(each))
      if (others.length === 0) throw new MoldauError('ERR_DISCONNECTED', 'no broker responds')
      return firstOf(inTurn([...new Set(others)]))
    }
    return await firstOf([...inTurn(known), askSeeds])
  }

  #currentSeeds(): Promise<readonly Address[]> {
    const nowMs = performance.now()
    const seeds = this.#seeds
    if (seeds && nowMs < seeds.readMs + (this.connected().length > 0 ? SEEDS_MS : seeds.keptMs)) return seeds.list
    this.#seeds = { list: this.#options.seeds(), readMs: nowMs, keptMs: reconnectMsAfter(++this.#seedReads) }
    return this.#seeds.list
  }

  async #ask<T>(broker: Broker, question: Question<T>): Promise<T> {
    this.#askedMs.set(broker, Number.POSITIVE_INFINITY)
    try {
      return await question(await broker.connection(), broker)
    } finally {
      this.#askedMs.set(broker, performance.now())
    }
  }

  /** Replaces the listed brokers. */
  list(nodes: readonly Node[]): void {
    const before = new Set(this.listed.values())
    const gone = new Set(before)
    this.#seedReads = 0
    this.listed.clear()
    this.add(nodes)
    for (const each of this.listed.values()) {
      gone.delete(each)
      // The broker has returned, and may soon lead partitions.
      if (before.size > 0 && !before.has(each)) each.backoff.reset()
    }
    for (const each of gone) {
      this.#byAddress.delete(nameOf(each.address))
      this.#backoffs.delete(nameOf(each.address))
      this.#retiring.add(each)
      void each.retire().then(() => this.#retiring.delete(each))
    }
  }

  /** Lists those of the nodes that are not listed yet. */
  add(nodes: readonly Node[]): void {
    for (const each of nodes) if (!this.listed.has(each.nodeId)) this.listed.set(each.nodeId, this.at(each))
  }

  at(address: Address): Broker {
    if (this.#isClosed) throw closedError()
    const name = nameOf(address)
    const known = this.#byAddress.get(name)
    if (known !== undefined) return known
    const broker = new Broker(address, this.#options, this.#onLost, this.#backoffs.get(name) ?? new Backoff())
    this.#backoffs.set(name, broker.backoff)
    this.#byAddress.set(name, broker)
    this.#askedMs.set(broker, 0)
    return broker
  }

  idle(): Promise<unknown> {
    return Promise.all(this.#all().map(each => each.idle()))
  }

  /** Awaits the last work before a disconnect. A slow broker may complete it, but one that also ignores a new connection
   *  for `limitMs` is closed, which fails its requests. */
  async drain(work: Promise<unknown>, limitMs: number): Promise<void> {
    const done = work.then(() => true)
    while ((await within(2 * SILENCE_MS, done)) === undefined)
      for (const each of this.#all()) void each.closeIfSilent(limitMs)
  }

  close(): void {
    this.#isClosed = true
    for (const each of this.#all()) each.close()
  }

  #all(): Broker[] {
    return [...this.#byAddress.values(), ...this.#retiring]
  }
}
