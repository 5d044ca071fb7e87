// The listening sockets of one broker and their connections. Applies the limits, closes idle connections, and sends the
// responses of all connections at the end of each turn of the event loop. A new connection is checked against the
// connection limits, then against the connection rate quota, and then does the TLS handshake.

import type { X509Certificate } from 'node:crypto'
import { isBug, isFailure, MoldauError } from '../../protocol/failure.ts'
import type { Clock, Timer } from '../runtime/clock.ts'
import type { Logger } from '../runtime/logger.ts'
import { QuietPeriods } from '../runtime/quiet-periods.ts'
import { AcceptBursts } from './accept-bursts.ts'
import { Admission, type Applicant, type ConnectionLimits } from './admission.ts'
import { Connection, type OnFrame } from './connection.ts'
import { FirstBytes } from './first-bytes.ts'
import { Handshakes } from './handshakes.ts'
import type { MemoryBudget } from './memory/budget.ts'
import { type ByteStream, type Listening, type Network, plainAddress, systemCode } from './network.ts'
import { ANONYMOUS, type Caller } from './request-context.ts'
import { claimedRole, type Role } from './roles.ts'
import { acceptTls, PRIORITY_PROTOCOL, type ServerTls } from './tls.ts'
import { type TurnLimits, turnLimits } from './turn-work.ts'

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
interface Accepted extends Applicant {
  /** Replaced by the decrypted stream after a TLS handshake. */
  stream: ByteStream
  readonly endpoint: Endpoint
  endHandshake: () => void
}

export interface Limits extends ConnectionLimits {
  readonly maxFrameBytes: () => number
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
  readonly admit?: (
    address: string,
    listenerName: string,
    hasLeft: () => boolean,
    isInReserve: boolean
  ) => boolean | Promise<boolean>
  readonly mayHaveRole?: (caller: Caller, role: Role) => boolean
}

const BACKLOG = 1024
/** How long requests in progress and unread responses may delay shutdown. */
const DRAIN_MS = 1500
/** How long a connection in the reserve may take to claim a role. */
const SILENT_MS = 2000

export class Listeners {
  readonly admission: Admission
  readonly #options: ListenerOptions
  readonly #forControllers: Listening[] = []
  readonly #forClients: Listening[] = []
  readonly #connections = new Set<Connection>()
  readonly #accepted = new Set<Accepted>()
  readonly #handshakes: Handshakes
  readonly #quiet: QuietPeriods
  readonly #turns: Readonly<Record<Role, TurnLimits>>
  readonly #bursts: AcceptBursts
  #dirty: Connection[] = []
  #sweep: Timer | null = null
  #nextId = 1
  #closing = false
  /** Number of connections closed for their memory since that was last logged. */
  #abandoned = 0

  constructor(options: ListenerOptions) {
    this.#options = options
    const { limits, clock, logger } = options
    this.admission = new Admission(limits, clock, logger)
    this.#quiet = new QuietPeriods(clock)
    this.#bursts = new AcceptBursts(clock)
    this.#handshakes = new Handshakes(clock, this.#bursts)
    const client = turnLimits(clock, this.#bursts)
    this.#turns = { client, forwarder: client, node: turnLimits(clock), operator: turnLimits(clock) }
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
    // Also refuse a socket without an address, because host ACLs could not be checked. A socket has no address if it
    // was reset before it was accepted.
    if (this.#closing || address === '') {
      stream.destroy()
      return
    }
    const accepted: Accepted = {
      stream,
      endpoint,
      address,
      listenerName: endpoint.name,
      standing: endpoint.controller ? 'claimed' : 'unknown',
      close: () => accepted.stream.destroy(),
      endHandshake: () => {}
    }
    this.#accepted.add(accepted)
    // Errors need no handling here, because 'close' always follows.
    stream.on('error', () => {}).once('close', () => this.#forget(accepted))
    this.admission.add(accepted)
    if (stream.destroyed) return
    const isInReserve = this.admission.isInReserve(accepted)
    if (isInReserve) this.#expelIfSilent(accepted)
    const isAdmitted = this.#options.admit?.(address, endpoint.name, () => stream.destroyed, isInReserve) ?? true
    if (isAdmitted === true && endpoint.protocol === 'PLAINTEXT') this.#open(accepted)
    else this.#admit(accepted, isAdmitted).catch(error => this.#refuse(accepted, error))
  }

  #expelIfSilent(accepted: Accepted): void {
    const { clock } = this.#options
    const judge = (): void => {
      if (accepted.standing === 'unknown') this.admission.expel(accepted)
    }
    // After a long turn, timers run before the requests that have arrived meanwhile are read.
    const timer = clock.after(SILENT_MS, () => clock.endOfTurn(judge))
    accepted.stream.once('close', () => timer.cancel())
  }

  async #admit(accepted: Accepted, isAdmitted: boolean | Promise<boolean>): Promise<void> {
    const { stream, endpoint, address } = accepted
    const firstBytes = new FirstBytes(stream)
    if (!(await isAdmitted)) stream.destroy()
    if (stream.destroyed) return
    accepted.endHandshake = this.#handshakes.begin(address, reason =>
      this.#refuse(accepted, new MoldauError('ERR_AUTHENTICATION', reason))
    )
    const { tls, sasl } = endpoint
    if (tls === undefined) {
      const received = firstBytes.take()
      const connection = this.#open(accepted)
      stream.resume()
      connection.receive(received)
      return
    }
    const hello = await firstBytes.clientHello()
    if (hello === null) return
    if (hello.includes(PRIORITY_PROTOCOL)) accepted.standing = 'claimed'
    this.admission.limitHandshake(accepted)
    await this.#handshakes.turn(stream, accepted.standing === 'claimed')
    const encrypted = stream.destroyed ? null : await acceptTls(stream, firstBytes.take(), tls.current())
    if (encrypted === null || encrypted.stream.destroyed) return
    accepted.stream = encrypted.stream
    this.#open(accepted, sasl === undefined ? tls.identify(encrypted.certificate) : undefined)
    accepted.stream.resume()
  }

  #open(accepted: Accepted, principal = ANONYMOUS): Connection {
    const { stream, endpoint, address } = accepted
    const { limits, budget, clock, onFrame } = this.#options
    let claimed: Role | undefined
    const loggedIn = (): void => {
      accepted.endHandshake()
      connection.limitFrames(limits.maxFrameBytes())
      this.#confirmRole(accepted, connection, claimed!)
    }
    const next = endpoint.sasl?.guard(onFrame, loggedIn, error => this.#tellUnauthenticated(accepted, error)) ?? onFrame
    const identified: OnFrame = frame => {
      if (claimed !== undefined) return next(frame, connection)
      claimed = claimedRole(frame, endpoint.controller === true)
      accepted.standing = 'claimed'
      // The few requests of a login must not wait behind clients either.
      connection.setRole(claimed)
      if (endpoint.sasl === undefined || claimed === 'client') this.#confirmRole(accepted, connection, claimed)
      return stream.destroyed ? null : next(frame, connection)
    }
    const connection = new Connection(stream, {
      id: this.#nextId++,
      listenerName: endpoint.name,
      isController: endpoint.controller === true,
      maxFrameBytes: endpoint.sasl?.maxFrameBytes ?? limits.maxFrameBytes(),
      budget,
      admission: this.admission,
      turns: this.#turns,
      onFrame: identified,
      scheduleFlush: each => this.#scheduleFlush(each),
      onClosed: (each, error) => this.#onClosed(each, accepted, error),
      nowMs: () => clock.monotonicMs(),
      after: (ms, fn) => clock.after(ms, fn)
    })
    connection.caller = { principal, clientHost: address }
    if (endpoint.sasl === undefined) accepted.endHandshake()
    this.#connections.add(connection)
    if (this.#closing) connection.destroy(null)
    return connection
  }

  /** The controller listener asks for no permission, because the quorum has to work before the ACLs are loaded. */
  #confirmRole(accepted: Accepted, connection: Connection, claimed: Role): void {
    const isPermitted = () => accepted.endpoint.controller || this.#options.mayHaveRole?.(connection.caller, claimed)
    const role = claimed !== 'client' && isPermitted() ? claimed : 'client'
    connection.setRole(role)
    if (role === 'node') accepted.standing = 'node'
    if (role === 'client') this.admission.expel(accepted)
  }

  #forget(accepted: Accepted): void {
    this.#accepted.delete(accepted)
    this.admission.remove(accepted)
    accepted.endHandshake()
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
    for (const each of this.#connections) {
      if (each.isIdle(idleMs) && each.companion?.isClosing !== false) each.destroy(null)
    }
  }

  /** Closes the connections whose password or token is no longer valid. */
  endRevoked(): void {
    const counts = new Map<string, number>()
    for (const each of this.#connections) {
      if (!each.isRevoked?.()) continue
      const { principal } = each.proxy?.own ?? each.caller
      counts.set(principal, (counts.get(principal) ?? 0) + 1)
      each.revoke()
    }
    for (const [principal, connections] of counts)
      this.#options.logger.info({ principal, connections }, 'login-revoked')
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
