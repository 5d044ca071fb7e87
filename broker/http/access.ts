// Identifies the caller of an HTTP request, and decides which topics and groups the caller may describe. The users and
// the ACLs are those of the Kafka listeners.
import type { FastifyReply, FastifyRequest } from 'fastify'
import { CLUSTER_NAME, type Operation, type ResourceKind } from '../../protocol/acls.ts'
import type { Outside } from '../broker.ts'
import type { BrokerConfig } from '../config/config.ts'
import type { Listener } from '../config/endpoints.ts'
import { isLoopback, plainAddress } from '../net/network.ts'
import { ANONYMOUS, type Caller } from '../net/request-context.ts'
import type { Clock } from '../runtime/clock.ts'
import type { Logger } from '../runtime/logger.ts'
import { QuietPeriods } from '../runtime/quiet-periods.ts'
import { type Credentials, cookieIn, parseAuthorization } from '../security/http/credentials.ts'
import { type Login, Logins } from '../security/http/logins.ts'
import { type Https, isEncrypted } from './https.ts'
import { SESSION_MS, Sessions } from './sessions.ts'

export interface HttpCaller extends Caller {
  readonly knownBy: 'nothing' | 'header' | 'session' | 'certificate'
  /** False once the password has changed, the user is deleted, or the token or the certificate has expired. A logout
   *  does not change the result. */
  readonly isValid: () => boolean
}

export interface AccessOptions {
  readonly config: BrokerConfig
  readonly clock: Clock
  readonly broker: Pick<Outside, 'security' | 'assembled' | 'readiness'>
  readonly logger: Logger
  readonly https: Https | null
}

const CODES = {
  400: 'ERR_USAGE',
  401: 'ERR_AUTHENTICATION',
  403: 'ERR_FORBIDDEN',
  409: 'ERR_CONFLICT',
  413: 'ERR_USAGE',
  429: 'ERR_BUSY',
  503: 'ERR_STARTING'
} as const

/** Thrown to end a request. The error handler of the HTTP server sends the refusal as the response. */
export class Refusal extends Error {
  readonly status: keyof typeof CODES
  readonly code: string

  constructor(status: keyof typeof CODES, message: string, code: string = CODES[status]) {
    super(message)
    this.status = status
    this.code = code
  }
}

/** True if the broker has neither ACLs nor a listener with TLS or SASL. Its HTTP server then ignores credentials. */
function isWithoutSecurity(config: BrokerConfig): boolean {
  return !hasAcls(config) && config.listeners.every(each => each.protocol === 'PLAINTEXT')
}

function hasAcls(config: BrokerConfig): boolean {
  return Boolean(config.get('authorizer.class.name'))
}

/** Null on a broker without security. */
export function accessFor(options: AccessOptions): Access | null {
  return isWithoutSecurity(options.config) ? null : new Access(options)
}

export class Access {
  readonly logins: Logins
  readonly #o: AccessOptions
  readonly #quiet: QuietPeriods
  readonly #sessions: Sessions
  #hasWarned = false

  constructor(options: AccessOptions) {
    const { config, clock, broker } = options
    this.#o = options
    this.#quiet = new QuietPeriods(clock)
    this.#sessions = new Sessions(clock)
    this.logins = new Logins({
      clock,
      userOfPassword: (name, password) => broker.security.userOfPassword(name, password),
      userOfToken: token => broker.security.userOfToken(token),
      failureDelayMs: () => config.get('connection.failed.authentication.delay.ms')
    })
  }

  /** Throws a Refusal for wrong credentials, even if a request without credentials would be admitted. */
  async callerOf(request: FastifyRequest, response: FastifyReply): Promise<HttpCaller> {
    const { authorization, cookie } = request.headers
    const hasCredentials = authorization !== undefined || cookieIn(cookie, cookieName(request)) !== null
    // A 401 would make a browser ask for the password, and send it.
    if (hasCredentials || !this.#admitsAnonymous(request)) this.#requireEncryption(request)
    return await this.#identify(request, response)
  }

  /** Like `callerOf`, but also without encryption. A scraper sends its password unasked, so a refusal would protect
   *  nothing, and would stop the alerts. */
  async scraperOf(request: FastifyRequest, response: FastifyReply): Promise<HttpCaller> {
    const caller = await this.#identify(request, response)
    if (caller.knownBy === 'header' && !this.#hasWarned && this.#lacksEncryption(request)) {
      this.#hasWarned = true
      const warning = `${caller.clientHost} sends the credentials of ${caller.principal} to /metrics without encryption; use https`
      this.#o.logger.warn({ warning }, 'settings')
    }
    return caller
  }

  async #identify(request: FastifyRequest, response: FastifyReply): Promise<HttpCaller> {
    const clientHost = addressOf(request)
    this.#requireCertificate(request)
    const { authorization, cookie } = request.headers
    if (authorization !== undefined) {
      const credentials = parseAuthorization(authorization)
      if (credentials === null) throw new Refusal(401, 'the Authorization header must be valid Basic or Bearer')
      const { principal, isValid } = await this.#check(credentials, clientHost)
      return { principal, clientHost, knownBy: 'header', isValid }
    }
    const id = cookieIn(cookie, cookieName(request))
    if (id !== null) {
      const login = this.#sessions.loginOf(id)
      if (login !== null) return { principal: login.principal, clientHost, knownBy: 'session', isValid: login.isValid }
      this.logOut(request, response)
      throw new Refusal(401, 'the session has ended; log in again')
    }
    const user = this.#o.https?.userOf(request.raw)
    if (user) {
      const isValid = (): boolean => this.#o.clock.nowMs() < user.expiresMs
      return { principal: user.principal, clientHost, knownBy: 'certificate', isValid }
    }
    if (this.#admitsAnonymous(request))
      return { principal: ANONYMOUS, clientHost, knownBy: 'nothing', isValid: () => true }
    throw new Refusal(401, 'this broker needs a login; send a user name and a password, or a bearer token')
  }

  /** Begins a session, and sets its cookie. */
  async logIn(credentials: Credentials, request: FastifyRequest, response: FastifyReply): Promise<void> {
    this.#requireEncryption(request)
    this.#requireCertificate(request)
    const login = await this.#check(credentials, addressOf(request))
    this.#endSession(request)
    this.#setCookie(request, response, this.#sessions.begin(login), SESSION_MS)
  }

  logOut(request: FastifyRequest, response: FastifyReply): void {
    this.#endSession(request)
    this.#setCookie(request, response, '', 0)
  }

  /**
   * Whether the caller may describe a resource. It is used to filter lists, so a denial is neither logged nor counted.
   */
  mayDescribe(caller: Caller, type: 'TOPIC' | 'GROUP' | 'CLUSTER', name: string): boolean {
    return this.may(caller, 'DESCRIBE', type, name)
  }

  /** Like `mayDescribe`, for any operation. */
  may(caller: Caller, operation: Operation, type: ResourceKind, name: string): boolean {
    const { config, broker } = this.#o
    return broker.assembled?.authorizer.wouldAllow(caller, operation, type, name) ?? !hasAcls(config)
  }

  /** Whether the operation is allowed on at least one resource of this type. */
  maySome(caller: Caller, operation: Operation, type: ResourceKind): boolean {
    const { config, broker } = this.#o
    return broker.assembled?.authorizer.allowsSome(caller, operation, type) ?? !hasAcls(config)
  }

  /** Throws a Refusal unless the caller may read /metrics. */
  requireMetricsPermission(caller: HttpCaller): void {
    const { config, broker } = this.#o
    if (!hasAcls(config) || broker.assembled?.authorizer.allows(caller, 'DESCRIBE', 'CLUSTER', CLUSTER_NAME)) return
    this.#requireStarted()
    throw new Refusal(403, `${caller.principal} needs Describe on the cluster to read /metrics`)
  }

  async #check(credentials: Credentials, address: string): Promise<Login> {
    this.#requireStarted()
    const result = await this.logins.check(credentials, address)
    if (result === 'busy') throw new Refusal(429, 'too many logins are being checked; try again')
    if (result !== 'wrong') return result
    // The user name is not logged, because people sometimes type their password into that field.
    if (this.#quiet.mayLog(address)) this.#o.logger.warn({ address }, 'http-login-failed')
    throw new Refusal(401, 'token' in credentials ? 'the token is not valid' : 'the user name or the password is wrong')
  }

  /**
   * Refuses logins while the broker is starting, because its metadata may still contain deleted users and old
   * passwords.
   */
  #requireStarted(): void {
    if (this.#o.broker.readiness !== 'starting') return
    throw new Refusal(503, 'the broker is starting and does not know the users and their permissions yet; try again')
  }

  #admitsAnonymous(request: FastifyRequest): boolean {
    return admitsAnonymous(addressOf(request), this.#o.broker.security.openListeners, this.#o.config)
  }

  /** Whether the request has crossed a network in the clear, although this port offers TLS. */
  #lacksEncryption(request: FastifyRequest): boolean {
    return this.#o.https !== null && !isEncrypted(request.raw) && !isLoopback(addressOf(request))
  }

  #requireEncryption(request: FastifyRequest): void {
    if (this.#lacksEncryption(request)) throw new Refusal(403, 'a login needs encryption; use https:// with this port')
  }

  #requireCertificate({ raw }: FastifyRequest): void {
    if (this.#o.https?.lacksCertificate(raw)) throw new Refusal(401, 'this broker needs a trusted client certificate')
  }

  #endSession(request: FastifyRequest): void {
    this.#sessions.end(cookieIn(request.headers.cookie, cookieName(request)) ?? '')
  }

  #setCookie(request: FastifyRequest, response: FastifyReply, id: string, lifeMs: number): void {
    // Behind a proxy that terminates TLS, only the Origin header shows that the browser uses HTTPS.
    const isSecure = isEncrypted(request.raw) || request.headers.origin?.startsWith('https:')
    const attributes = `Max-Age=${lifeMs / 1000}; Path=/; HttpOnly; SameSite=Strict${isSecure ? '; Secure' : ''}`
    response.header('set-cookie', `${cookieName(request)}=${id}; ${attributes}`)
  }
}

/**
 * Returns the client's address. A socket that was reset has no address. The request is then refused, because a request
 * without an address would bypass every ACL that denies a host.
 */
export function addressOf({ socket }: FastifyRequest): string {
  if (socket.remoteAddress === undefined) throw new Refusal(403, 'the connection has ended')
  return plainAddress(socket.remoteAddress)
}

/**
 * Browsers share cookies between the ports of a host. The cookie's name contains the port, so that brokers on one host
 * have separate sessions.
 */
function cookieName({ headers }: FastifyRequest): string {
  return `moldau-session${/:(\d+)$/.exec(headers.host ?? '')?.[1] ?? ''}`
}

/**
 * Whether a client may use HTTP without a login. That is allowed if the client could also use one of the `open` Kafka
 * listeners, which need no login. For a remote client, the inter-broker listener does not count if the broker has other
 * listeners too, because the inter-broker listener is then assumed to be on a private network.
 */
export function admitsAnonymous(
  clientHost: string,
  open: readonly Listener[],
  { listeners, interBrokerListener }: BrokerConfig
): boolean {
  const hasSeveral = listeners.filter(each => !each.controller).length > 1
  const isPublic = ({ name, host }: Listener): boolean =>
    !isLoopback(host) && !(hasSeveral && name === interBrokerListener)
  return open.some(each => isLoopback(clientHost) || isPublic(each))
}
