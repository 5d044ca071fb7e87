// The SASL state of one connection on the broker (SaslServerAuthenticator.java). Before the login, only ApiVersions,
// SaslHandshake and SaslAuthenticate are allowed. If the session has a lifetime, the client must log in again before
// the session ends (KIP-368). Any other request closes the connection; in the middle of a login, it first gets the
// error ILLEGAL_SASL_STATE.

import { ErrorCode } from '../../../protocol/errors.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { decodeRequest, encodeResponse, parseRequestHeader } from '../../../protocol/frame.ts'
import { apiVersions } from '../../../protocol/messages/api-versions.ts'
import { saslAuthenticate } from '../../../protocol/messages/sasl-authenticate.ts'
import { saslHandshake } from '../../../protocol/messages/sasl-handshake.ts'
import type { Api, ResponseDraft } from '../../../protocol/schema.ts'
import { pause } from '../../../storage/files/pause.ts'
import type { Connection, OnFrame } from '../../net/connection.ts'
import type { Response } from '../../net/slot.ts'
import type { Clock } from '../../runtime/clock.ts'
import { endEarlierWaits } from '../../runtime/ended-waits.ts'
import { type Identity, LoginFailure, type SaslServer } from './mechanism.ts'
import { refuseUnexpected } from './unexpected-request.ts'

export interface OfferedMechanism {
  readonly server: () => SaslServer
  /** connections.max.reauth.ms; 0 means no limit. */
  readonly maxSessionMs: number
}

/** Counters of one listener. */
export interface LoginCounts {
  succeeded: number
  failed: number
  reauthenticated: number
  expired: number
}

export interface SessionOptions {
  readonly mechanisms: () => ReadonlyMap<string, OfferedMechanism>
  /**
   * Resolves when the broker has loaded its users. Logins wait for this promise, because clients do not retry a refused
   * login.
   */
  readonly ready: Promise<unknown>
  readonly failureDelayMs: number
  readonly maxMessageBytes: number
  readonly clock: Clock
  readonly counts: LoginCounts
  readonly next: OnFrame
  readonly onLoggedIn: () => void
  readonly onFailed: (error: Error) => void
}

/** A login between its handshake and its last message. */
interface Attempt {
  readonly mechanism: string
  readonly server: SaslServer
  readonly maxSessionMs: number
  /** After SaslHandshake version 0, the messages have a size but no request header. */
  readonly isRaw: boolean
}

type Outcome = ResponseDraft<typeof saslAuthenticate>

/**
 * The maximum number of ApiVersions requests before the login. A client repeats the request if the broker does not
 * support the version that the client tried first.
 */
const API_VERSIONS_MAX = 4

export class ServerSession {
  readonly #o: SessionOptions
  #attempt: Attempt | null = null
  #current: { readonly mechanism: string; readonly identity: Identity; readonly endsMs: number } | null = null
  #apiVersionsCount = 0
  #hasFailed = false

  constructor(options: SessionOptions) {
    this.#o = options
  }

  readonly onFrame: OnFrame = (frame, connection) => {
    const current = this.#current
    if (current?.endsMs === Number.POSITIVE_INFINITY) return this.#o.next(frame, connection)
    const attempt = this.#attempt
    if (attempt?.isRaw) return this.#step(attempt, Buffer.from(frame), connection).then(rawResponse)
    const apiKey = frame.length < 2 ? -1 : frame.readInt16BE(0)
    if (apiKey === saslHandshake.key && attempt === null) return this.#handshake(frame, connection)
    if (apiKey === saslAuthenticate.key && attempt !== null) {
      const { request, respond } = decode(saslAuthenticate, frame)
      return this.#step(attempt, request.authBytes, connection).then(respond)
    }
    // While a valid session is renewed, the client's other requests go on, until the new login has been refused.
    if (attempt !== null && (current === null || this.#hasFailed)) return this.#refuse(frame, connection)
    if (current === null) {
      if (apiKey !== apiVersions.key || ++this.#apiVersionsCount > API_VERSIONS_MAX) {
        throw new MoldauError('ERR_WRONG_PROTOCOL', 'the client has sent a request without SASL authentication')
      }
    } else if (this.#o.clock.monotonicMs() >= current.endsMs) {
      this.#o.counts.expired++
      throw new MoldauError(
        'ERR_CLOSED',
        `the session of ${current.identity.principal} has expired without re-authentication`
      )
    }
    return this.#o.next(frame, connection)
  }

  #refuse(frame: Buffer, connection: Connection): Promise<Response> {
    const why = this.#hasFailed
      ? 'SASL authentication was rejected'
      : 'a request has arrived before the end of SASL authentication'
    const refusal = refuseUnexpected(frame, why)
    connection.hold()
    return this.#fail(new LoginFailure(why), connection).then(() => refusal)
  }

  #handshake(frame: Buffer, connection: Connection): Response | Promise<Response> {
    const { request, version, respond } = decode(saslHandshake, frame)
    // A follower holds back its reports during a login, whose responses would wait behind its fetches.
    if (connection.isOfFollower)
      endEarlierWaits({ signal: connection.signal, correlationId: parseRequestHeader(frame).correlationId })
    const { mechanism } = request
    const mechanisms = [...this.#o.mechanisms().keys()]
    const offered = this.#o.mechanisms().get(mechanism)
    if (offered === undefined) {
      const failure = new LoginFailure(`the client's sasl.mechanism is not one of ${mechanisms.join(', ')}`)
      const refusal = respond({ errorCode: ErrorCode.UNSUPPORTED_SASL_MECHANISM, mechanisms })
      connection.hold()
      return this.#fail(failure, connection).then(() => refusal)
    }
    this.#attempt = { mechanism, server: offered.server(), maxSessionMs: offered.maxSessionMs, isRaw: version === 0 }
    return respond({ errorCode: ErrorCode.NONE, mechanisms })
  }

  /** The connection accepts no request while a step runs, or after a step has failed. */
  async #step(attempt: Attempt, message: Buffer, connection: Connection): Promise<Outcome> {
    const release = connection.hold()
    try {
      await this.#o.ready
      if (message.length > this.#o.maxMessageBytes)
        throw new LoginFailure('Authentication failed: the message is too large')
      const { response, identity, refusal } = await attempt.server(message)
      if (refusal !== undefined) await this.#reportAndWait(refusal)
      const sessionLifetimeMs = identity === undefined ? 0 : this.#begin(attempt, identity, connection)
      release()
      return { errorCode: ErrorCode.NONE, authBytes: response, sessionLifetimeMs }
    } catch (error) {
      if (!(error instanceof LoginFailure)) throw error
      await this.#fail(error, connection)
      return { errorCode: ErrorCode.SASL_AUTHENTICATION_FAILED, errorMessage: error.forClient }
    }
  }

  /** Begins the session, and returns its lifetime. 0 means that the session never expires. */
  #begin({ mechanism, maxSessionMs }: Attempt, identity: Identity, connection: Connection): number {
    const { clock, counts, mechanisms, onLoggedIn } = this.#o
    const { principal, isDelegated, expiresMs = Number.POSITIVE_INFINITY } = identity
    const before = this.#current
    if (before === null) {
      connection.caller = { principal, clientHost: connection.caller.clientHost, isDelegated }
      counts.succeeded++
      onLoggedIn()
    } else {
      const isSameUser = before.identity.principal === principal && before.identity.isDelegated === isDelegated
      if (!isSameUser || before.mechanism !== mechanism) {
        throw new LoginFailure('Authentication failed: a connection cannot change its user or its mechanism')
      }
      counts.reauthenticated++
    }
    const limitMs = maxSessionMs > 0 ? maxSessionMs : Number.POSITIVE_INFINITY
    const lifetimeMs = Math.max(1, Math.floor(Math.min(limitMs, expiresMs - clock.nowMs())))
    connection.isRevoked = () => !mechanisms().has(mechanism) || identity.isRevoked?.() === true
    // The credential has changed during the login, perhaps only in its salt. Clients do not retry a refused login, but
    // they do reconnect. So this login succeeds, and the connection takes no request.
    if (connection.isRevoked()) connection.revoke()
    this.#attempt = null
    this.#current = { mechanism, identity, endsMs: clock.monotonicMs() + lifetimeMs }
    return Number.isSafeInteger(lifetimeMs) ? lifetimeMs : 0
  }

  /** The connection closes when the response to the current request has been sent. */
  async #fail(failure: LoginFailure, connection: Connection): Promise<void> {
    await this.#reportAndWait(failure)
    void connection.drain()
  }

  async #reportAndWait(failure: LoginFailure): Promise<void> {
    if (this.#hasFailed) return
    this.#hasFailed = true
    const { clock, failureDelayMs, onFailed } = this.#o
    onFailed(failure)
    if (failureDelayMs > 0) await pause(clock, failureDelayMs)
  }
}

function decode<A extends Api>(api: A, frame: Buffer) {
  const { apiVersion: version, correlationId, position } = parseRequestHeader(frame)
  if (version < api.versions[0] || version > api.versions[1]) {
    throw new MoldauError('ERR_UNSUPPORTED_VERSION', `${api.name} version ${version} is not supported`)
  }
  const respond = (body: ResponseDraft<A>): Response => encodeResponse(api, version, correlationId, body)
  return { request: decodeRequest(api, version, frame, position), version, respond }
}

/** Raw messages have no error code: the client only sees that the connection closes. */
function rawResponse({ authBytes }: Outcome): Response {
  if (authBytes === undefined) return null
  const size = Buffer.alloc(4)
  size.writeInt32BE(authBytes.length)
  return [Buffer.concat([size, authBytes])]
}
