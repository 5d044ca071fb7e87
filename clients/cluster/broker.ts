// The connections to one address. A connection that has ended is replaced when it is next needed.
import type { Backoff } from './backoff.ts'
import { Connection } from './connection.ts'
import type { ClusterIdentity } from './identity.ts'
import { type Address, ConnectionFailure, type Transport } from './transport.ts'
import { afterRunning, ignore, Latch, Shared, SILENCE_MS, within } from './waiting.ts'

/** A broker responds in order, so fetches, which wait for records, have a connection of their own. So do the
 *  commands' requests to a certain broker, which must not wait behind one that needs the controller. */
export type Purpose = 'main' | 'fetch' | 'direct'

type Probed = 'responds' | 'fails' | 'silent'

interface BrokerOptions {
  readonly transport: Transport
  readonly identity: ClusterIdentity
}

export class Broker {
  readonly address: Address
  readonly backoff: Backoff
  readonly #transport: Transport
  readonly #identity: ClusterIdentity
  readonly #onLost: () => void
  readonly #connections = new Map<Purpose, Connection>()
  readonly #probing = new Shared<number, Probed>()
  readonly #probes = new Set<Connection>()
  #isClosed = false

  constructor({ host, port }: Address, { transport, identity }: BrokerOptions, onLost: () => void, backoff: Backoff) {
    this.address = { host, port }
    this.backoff = backoff
    this.#transport = transport
    this.#identity = identity
    this.#onLost = onLost
  }

  /** Undefined unless the connection is ready. */
  openConnection(purpose: Purpose = 'main'): Connection | undefined {
    const connection = this.#connections.get(purpose)
    return connection?.isReady ? connection : undefined
  }

  async connection(purpose: Purpose = 'main'): Promise<Connection> {
    if (this.#isClosed)
      throw new ConnectionFailure('ERR_DISCONNECTED', 'the broker was given up', this.address, { stage: 'abandoned' })
    if (this.#connections.get(purpose)?.hasEnded !== false) this.#connections.set(purpose, this.#connect())
    return await this.#connections.get(purpose)!.ready()
  }

  #connect(): Connection {
    const expected = {
      identity: this.#identity,
      isReconnection: this.#connections.values().some(each => each.hasEnded)
    }
    return new Connection(this.address, this.#transport, this.#onLost, this.backoff, expected)
  }

  abandon(purpose: Purpose = 'main'): void {
    this.#connections.get(purpose)?.abandon()
  }

  /** Tells a slow request from a stopped process, on a new connection without a login. */
  async responds(limitMs = SILENCE_MS): Promise<boolean> {
    return (await this.#probe(limitMs)) === 'responds'
  }

  /** A broker that refuses connections stays open, because it keeps nobody waiting. */
  async closeIfSilent(limitMs: number): Promise<void> {
    if ((await this.#probe(limitMs)) === 'silent') this.close()
  }

  #probe(limitMs: number): Promise<Probed> {
    return this.#probing.run(limitMs, async () => {
      if (this.#isClosed) return 'fails'
      const limits = { connectTimeoutMs: Number.POSITIVE_INFINITY, requestTimeoutMs: Number.POSITIVE_INFINITY }
      const probe = new Connection(this.address, { ...this.#transport, ...limits, loginAt: ignore })
      const ended = new Latch()
      const cancel = afterRunning(limitMs, () => ended.open())
      this.#probes.add(probe)
      await Promise.race([probe.ready().catch(ignore), ended.opened])
      const result = probe.isReady ? 'responds' : probe.hasEnded ? 'fails' : 'silent'
      cancel()
      this.#probes.delete(probe)
      probe.abandon()
      return result
    })
  }

  idle(): Promise<unknown[]> {
    return Promise.all(Array.from(this.#connections.values(), each => each.idle()))
  }

  /** For a broker that the metadata has stopped listing. It may still complete its requests: in a graceful shutdown,
   *  or in a service that lists other brokers each time. */
  async retire(): Promise<void> {
    const idle = this.idle()
    for (let waitMs = SILENCE_MS / 10; (await within(waitMs, idle)) === undefined; waitMs = 2 * SILENCE_MS) {
      if (!(await this.responds())) break
    }
    this.close()
  }

  close(): void {
    this.#isClosed = true
    for (const each of this.#probes) each.abandon()
    this.abandon('fetch')
    this.abandon('direct')
    this.#connections.get('main')?.close()
  }
}
