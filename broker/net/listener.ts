// The listening sockets of one broker and their connections. Applies the limits, closes idle connections, and sends the
// responses of all connections at the end of each turn of the event loop. A new connection is checked against the
// connection limits, then against the connection rate quota, and then does the TLS handshake.

import type { X509Certificate } from 'node:crypto'
import { isBug, isFailure, MoldauError } from '../../protocol/failure.ts'
import type { Clock, Timer } from '../runtime/clock.ts'
import type { Logger } from '../runtime/logger.ts'
import { QuietPeriods } from '../runtime/quiet-periods.ts'
import { AcceptBursts } from './accept-bursts.ts'
import { readClientHello } from './client-hello.ts'
import { Connection, type OnFrame } from './connection.ts'
import { DescribeTurns } from './describe-turns.ts'
import { Handshakes } from './handshakes.ts'
import type { MemoryBudget } from './memory/budget.ts'
import { type ByteStream, type Listening, type Network, plainAddress, systemCode } from './network.ts'
import { ANONYMOUS } from './request-context.ts'
import { acceptTls, type ServerTls } from './tls.ts'
import { GreedyWork, SENT_BYTES, TAKEN_BYTES, TurnWork } from './turn-work.ts'

export interface Endpoint {
  /** Name of the listener: PLAINTEXT, INTERNAL, ... */
  readonly name: string
  readonly protocol: string
  /** '' means every address, and 'localhost' means both loopback addresses. */
  readonly host: string
  readonly port: number
  /** True for a listener of controllers. */
  readonly controller?: boolean
  readonly tls?: TlsEndpoint | undefined
  readonly sasl?: SaslEndpoint | undefined
  /** Called for each connection whose handshake or login has failed. */
  readonly onRefused?: () => void
}

export interface TlsEndpoint {
  /** Called for each connection, because certificates can be replaced. */
  current(): ServerTls
  /** Returns the principal of a client. Throws ERR_AUTHENTICATION. */
  identify(certificate: X509Certificate | undefined): string
}

export interface SaslEndpoint {
  /** The maximum size of a request before the login. */
  readonly maxFrameBytes: number
  /** Returns the frame handler of one connection. The handler processes logins, and passes allowed requests on to
   *  `next`. */
  guard(next: OnFrame, onLoggedIn: () => void, onFailed: (error: Error) => void): OnFrame
}

/** An accepted socket, tracked until it is closed. */
interface Accepted {
  /** Replaced by the decrypted stream after a TLS handshake. */
  stream: ByteStream
  readonly endpoint: Endpoint
  readonly address: string
  endHandshake: () => void
}

export interface Limits {
  readonly maxFrameBytes: () => number
  /** The connection limit of the named listener, or of the whole broker if no name is given. */
  readonly maxConnections: (listenerName?: string) => number
  /** The number of connections that the limit of open files allows. */
  readonly maxSockets: number
  readonly maxConnectionsPerIp: (address: string) => number
  readonly maxIdleMs: () => number
}

export interface ListenerOptions {
  readonly network: Network
  readonly limits: Limits
  readonly budget: MemoryBudget
  readonly clock: Clock
  readonly logger: Logger
  readonly onFrame: OnFrame
  /** Applies the quotas for new connections. If the result is false, the connection is closed. */
  readonly admit?: (address: string, listenerName: string) => boolean | Promise<boolean>
}

const BACKLOG = 1024
/** How long requests in progress and unread responses may delay shutdown. */
const DRAIN_MS = 1500
const REFUSALS_QUIET_MS = 10_000

export class Listeners {
  readonly #options: ListenerOptions
  readonly #forControllers: Listening[] = []
  readonly #forClients: Listening[] = []
  readonly #connections = new Set<Connection>()
  readonly #accepted = new Set<Accepted>()
  readonly #handshakes: Handshakes
  readonly #quiet: QuietPeriods
  readonly #perListener = new Map<string, number>()
  readonly #perAddress = new Map<string, number>()
  readonly #turnWork: TurnWork
  readonly #greedyWork: GreedyWork
  readonly #sendWork: TurnWork
  readonly #describeTurns: DescribeTurns
  readonly #bursts: AcceptBursts
  #dirty: Connection[] = []
  #sweep: Timer | null = null
  #nextId = 1
  #closing = false
  /** Number of connections refused since a refusal was last logged. */
  #refused = 0
  /** Number of connections closed for their memory since that was last logged. */
  #abandoned = 0
  #refusalsQuietUntilMs = Number.NEGATIVE_INFINITY

  constructor(options: ListenerOptions) {
    this.#options = options
    this.#handshakes = new Handshakes(options.clock)
    this.#quiet = new QuietPeriods(options.clock)
    this.#bursts = new AcceptBursts(options.clock)
    this.#turnWork = new TurnWork(options.clock, TAKEN_BYTES, this.#bursts)
    this.#greedyWork = new GreedyWork(options.clock, this.#bursts)
    this.#sendWork = new TurnWork(options.clock, SENT_BYTES, this.#bursts)
    this.#describeTurns = new DescribeTurns(options.clock, this.#bursts)
  }

  get connections(): ReadonlySet<Connection> {
    return this.#connections
  }

  /** Listens, and returns the port. Throws ERR_LISTEN with a message of one line. */
  async listen(endpoint: Endpoint): Promise<number> {
    const opened = endpoint.controller ? this.#forControllers : this.#forClients
    const port = await this.#bind(endpoint, stream => this.#accept(stream, endpoint), opened)
    this.#sweep ??= this.#scheduleSweep()
    return port
  }

  /** Throws like `listen` if the port cannot be opened, and leaves it closed. Node.js cannot keep a port for later:
   *  it reports a busy port only to a socket that listens. */
  async check(endpoint: Endpoint): Promise<void> {
    const opened: Listening[] = []
    try {
      for (const host of addressesOf(endpoint.host)) {
        // Listening would accept and then reset a client that connects in this moment, so it is the last resort.
        if (await this.#options.network.isFree?.({ host, port: endpoint.port })) continue
        await this.#bind(endpoint, stream => stream.destroy(), opened, [host])
      }
    } finally {
      for (const each of opened) each.close()
    }
  }

  async #bind(
    endpoint: Endpoint,
    onStream: (stream: ByteStream) => void,
    opened: Listening[],
    hosts = addressesOf(endpoint.host)
  ): Promise<number> {
    const { network, logger } = this.#options
    let port = endpoint.port
    for (const host of hosts) {
      try {
        const listening = await network.listen(
          { host, port, backlog: BACKLOG, ...(host === '::' ? { ipv6Only: false } : {}) },
          onStream,
          // A connection could not be accepted, for example because no file descriptor is free. The listener stays open.
          error => logger.error({ err: error }, 'accept-failed')
        )
        opened.push(listening)
        port = listening.port
      } catch (error) {
        // Machines without IPv6 still have the IPv4 loopback address.
        if (host === '::1' && isUnavailable(error)) continue
        throw listenFailure(error, endpoint)
      }
    }
    return port
  }

  #accept(stream: ByteStream, endpoint: Endpoint): void {
    const address = plainAddress(stream.remoteAddress)
    this.#bursts.accepted()
    const refusal = this.#refusal(address, endpoint.name)
    // Also refuse a socket without an address, because host ACLs could not be checked. A socket has no address if it
    // was reset before it was accepted.
    if (refusal !== null || this.#closing || address === '') {
      stream.destroy()
      if (refusal) this.#tellRefused(address, refusal)
      return
    }
    const accepted: Accepted = { stream, endpoint, address, endHandshake: () => {} }
    this.#count(accepted, 1)
    // Errors need no handling here, because 'close' always follows.
    stream.on('error', () => {}).once('close', () => this.#count(accepted, -1))
    const isAdmitted = this.#options.admit?.(address, endpoint.name) ?? true
    if (isAdmitted === true && endpoint.protocol === 'PLAINTEXT') this.#open(accepted)
    else this.#admit(accepted, isAdmitted).catch(error => this.#refuse(accepted, error))
  }

  async #admit(accepted: Accepted, isAdmitted: boolean | Promise<boolean>): Promise<void> {
    const { stream, endpoint, address } = accepted
    stream.pause()
    if (!(await isAdmitted)) stream.destroy()
    if (stream.destroyed) return
    accepted.endHandshake = this.#handshakes.begin(address, reason =>
      this.#refuse(accepted, new MoldauError('ERR_AUTHENTICATION', reason))
    )
    const { tls, sasl } = endpoint
    if (tls === undefined) this.#open(accepted)
    else {
      const hello = await readClientHello(stream)
      if (hello !== null) await this.#handshakes.turn()
      const encrypted = hello === null || stream.destroyed ? null : await acceptTls(stream, hello, tls.current())
      if (encrypted === null || encrypted.stream.destroyed) return
      accepted.stream = encrypted.stream
      this.#open(accepted, sasl === undefined ? tls.identify(encrypted.certificate) : undefined)
    }
    accepted.stream.resume()
  }

  #open(accepted: Accepted, principal = ANONYMOUS): void {
    const { stream, endpoint, address } = accepted
    const { limits, budget, clock, onFrame } = this.#options
    const loggedIn = (): void => {
      accepted.endHandshake()
      connection.limitFrames(limits.maxFrameBytes())
    }
    const connection = new Connection(stream, {
      id: this.#nextId++,
      listenerName: endpoint.name,
      isController: endpoint.controller === true,
      maxFrameBytes: endpoint.sasl?.maxFrameBytes ?? limits.maxFrameBytes(),
      budget,
      turnWork: this.#turnWork,
      greedyWork: this.#greedyWork,
      sendWork: this.#sendWork,
      describeTurns: this.#describeTurns,
      onFrame: endpoint.sasl?.guard(onFrame, loggedIn, error => this.#tellUnauthenticated(accepted, error)) ?? onFrame,
      scheduleFlush: each => this.#scheduleFlush(each),
      onClosed: (each, error) => this.#onClosed(each, accepted, error),
      nowMs: () => clock.monotonicMs(),
      after: (ms, fn) => clock.after(ms, fn)
    })
    connection.caller = { principal, clientHost: address }
    if (endpoint.sasl === undefined) accepted.endHandshake()
    this.#connections.add(connection)
    if (this.#closing) connection.destroy(null)
  }

  #count(accepted: Accepted, change: 1 | -1): void {
    if (change === 1) this.#accepted.add(accepted)
    else {
      this.#accepted.delete(accepted)
      accepted.endHandshake()
    }
    addTo(this.#perAddress, accepted.address, change)
    addTo(this.#perListener, accepted.endpoint.name, change)
  }

  #refuse(accepted: Accepted, error: Error): void {
    accepted.stream.destroy()
    this.#tellUnauthenticated(accepted, error)
  }

  /** Logs a failed handshake or login, at most once a minute per address, because a misconfigured client reconnects
   *  many times a second. */
  #tellUnauthenticated({ endpoint, address }: Accepted, error: Error): void {
    const { logger } = this.#options
    const { name, protocol } = endpoint
    const isWrongProtocol = isFailure(error, 'ERR_WRONG_PROTOCOL')
    endpoint.onRefused?.()
    if (!this.#quiet.mayLog(`${name} ${address} ${isWrongProtocol}`)) return
    const fields = { listener: name, address, reason: error.message, ...(isBug(error) ? { err: error } : {}) }
    const advice = `set security.protocol=${protocol} in the client, or change listener.security.protocol.map`
    if (isWrongProtocol) logger.warn({ ...fields, advice }, 'wrong-security-protocol')
    else logger.warn(fields, 'authentication-failed')
  }

  /** Logs refused connections. Clients reconnect repeatedly, so one log line covers all connections that were refused
   *  since the previous line. */
  #tellRefused(address: string, limit: string): void {
    const nowMs = this.#options.clock.monotonicMs()
    this.#refused++
    if (nowMs < this.#refusalsQuietUntilMs) return
    this.#options.logger.warn({ address, limit, refused: this.#refused }, 'connection-refused')
    this.#refused = 0
    this.#refusalsQuietUntilMs = nowMs + REFUSALS_QUIET_MS
  }

  /** Logs connections that were closed to free their memory. One line covers all since the previous line. */
  #tellAbandoned({ remoteAddress, remotePort, caller }: Connection, { message: reason }: Error): void {
    this.#abandoned++
    if (!this.#quiet.mayLog(`${remoteAddress} ${reason}`)) return
    const client = `${remoteAddress}:${remotePort}`
    this.#options.logger.warn(
      { client, principal: caller.principal, reason, closed: this.#abandoned },
      'slow-client-closed'
    )
    this.#abandoned = 0
  }

  #refusal(address: string, name: string): string | null {
    const { limits } = this.#options
    if (this.#accepted.size >= limits.maxConnections()) return 'max.connections'
    if ((this.#perListener.get(name) ?? 0) >= limits.maxConnections(name)) return `max.connections of ${name}`
    if (this.#accepted.size >= limits.maxSockets) return 'open files (ulimit -n)'
    if ((this.#perAddress.get(address) ?? 0) >= limits.maxConnectionsPerIp(address)) return 'max.connections.per.ip'
    return null
  }

  #onClosed(connection: Connection, accepted: Accepted, error: Error | null): void {
    this.#connections.delete(connection)
    if (error === null || isOrdinaryEnd(error)) return
    const code = systemCode(error)
    if (code === 'ERR_WRONG_PROTOCOL' || code === 'ERR_AUTHENTICATION') this.#tellUnauthenticated(accepted, error)
    else if (connection.isAbandoned) this.#tellAbandoned(connection, error)
    else {
      this.#options.logger.warn(
        {
          client: `${connection.remoteAddress}:${connection.remotePort}`,
          reason: error.message,
          ...(isBug(error) ? { err: error } : {})
        },
        'connection-ended'
      )
    }
  }

  /** Sends the responses of all connections in a single callback at the end of the turn. */
  #scheduleFlush(connection: Connection): void {
    if (this.#dirty.push(connection) > 1) return
    this.#options.clock.endOfTurn(() => {
      const dirty = this.#dirty
      this.#dirty = []
      for (const each of dirty) each.flush()
    })
  }

  #scheduleSweep(): Timer {
    const idleMs = this.#options.limits.maxIdleMs()
    const everyMs = idleMs < 0 ? 60_000 : Math.min(Math.max(idleMs / 4, 50), 60_000)
    return this.#options.clock.after(everyMs, () => {
      this.#endIdle(this.#options.limits.maxIdleMs())
      this.#sweep = this.#closing ? null : this.#scheduleSweep()
    })
  }

  #endIdle(idleMs: number): void {
    if (idleMs < 0) return
    for (const each of this.#connections) if (each.isIdle(idleMs)) each.destroy(null)
  }

  /** Open connections are not affected. */
  closeClientPorts(): void {
    for (const each of this.#forClients.splice(0)) each.close()
  }

  /** Accepts no more connections, answers requests in progress, and closes every connection, after DRAIN_MS at the
   *  latest. */
  async close(): Promise<void> {
    this.#closing = true
    this.#sweep?.cancel()
    for (const each of this.#forControllers) each.close()
    this.closeClientPorts()
    const { promise, resolve } = timeLimit(this.#options.clock, DRAIN_MS)
    await Promise.race([Promise.all([...this.#connections].map(each => each.drain())), promise])
    resolve()
    for (const { stream } of this.#accepted) stream.destroy()
  }
}

function addTo(counts: Map<string, number>, key: string, change: number): void {
  const count = (counts.get(key) ?? 0) + change
  if (count === 0) counts.delete(key)
  else counts.set(key, count)
}

function timeLimit(clock: Clock, ms: number): { promise: Promise<void>; resolve: () => void } {
  let resolve = (): void => {}
  const promise = new Promise<void>(done => {
    const timer = clock.after(ms, done)
    resolve = () => {
      timer.cancel()
      done()
    }
  })
  return { promise, resolve }
}

/** For 'localhost', the broker listens on both loopback addresses, because a client may use either of them. */
function addressesOf(host: string): string[] {
  if (host === '') return ['::']
  if (host === 'localhost') return ['127.0.0.1', '::1']
  return [host]
}

function isUnavailable(error: unknown): boolean {
  const code = systemCode(error)
  return code === 'EADDRNOTAVAIL' || code === 'EAFNOSUPPORT'
}

function isOrdinaryEnd(error: Error): boolean {
  const code = systemCode(error)
  return ['ECONNRESET', 'EPIPE', 'ETIMEDOUT', 'ECONNABORTED', 'ENOTCONN'].includes(code ?? '')
}

function listenFailure(error: unknown, { name, host, port }: Endpoint): MoldauError {
  const where = `${name}://${host}:${port}`
  const code = systemCode(error)
  const advice = `choose another port with --set listeners=${name}://${host}:PORT`
  const reasons: Record<string, string> = {
    EADDRINUSE: `the port is in use by another process; stop it, or ${advice}`,
    EACCES:
      process.platform === 'win32'
        ? `Windows has reserved the port, or another program holds it exclusively; ${advice}`
        : 'this user is not allowed to listen on the port',
    EADDRNOTAVAIL: 'this machine has no such address',
    ENOTFOUND: 'the host name is not known'
  }
  const reason = (code && reasons[code]) ?? (error as Error).message
  return new MoldauError('ERR_LISTEN', `cannot listen on ${where}: ${reason}`, { cause: error })
}
