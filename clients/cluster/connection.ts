// A connection to a broker: its versions, its login, its cluster, and the requests that wait for their turn.
// It is never reopened.
import { ErrorCode } from '../../protocol/errors.ts'
import { isFailure, MoldauError } from '../../protocol/failure.ts'
import { decodeResponse, encodeRequest } from '../../protocol/frame.ts'
import { apiVersions } from '../../protocol/messages/api-versions.ts'
import { metadata } from '../../protocol/messages/metadata.ts'
import { saslAuthenticate } from '../../protocol/messages/sasl-authenticate.ts'
import { commonVersion, type Offers, offersOf } from '../../protocol/offers.ts'
import type { Api, RequestDraft, ResponseOf } from '../../protocol/schema.ts'
import { Backoff } from './backoff.ts'
import { ResponseError } from './errors.ts'
import { withSize } from './frames.ts'
import type { ClusterDescription, ClusterIdentity } from './identity.ts'
import {
  type Address,
  ConnectionFailure,
  type Login,
  messageOf,
  nameOf,
  type Send,
  type Transport
} from './transport.ts'
import { afterRunning, ignore, Latch } from './waiting.ts'
import { type Call, Wire } from './wire.ts'

export interface SendOptions {
  /** The newest version of the API that may be used. */
  readonly upTo?: number
  /** The oldest version of the API that does what the caller needs. */
  readonly from?: number
  readonly timeoutMs?: number
}

/** The cluster to which a connection must lead. */
export interface Expectation {
  readonly identity: ClusterIdentity
  /** True if an earlier connection to the address has ended. */
  readonly isReconnection: boolean
}

export const METADATA_VERSIONS = { upTo: 12 }
/** The first version of Metadata with the cluster id. */
const CLUSTER_ID_VERSION = 2
/** The first version of ApiVersions with the client's name and the cluster's features. */
const NAMED_VERSION = 3
/** In a response to ApiVersions of any version. */
const ERROR_CODE_AT = 4
/** Requests that nobody waits for when the client disconnects. */
const DISPENSABLE = new Set([
  'ApiVersions',
  'Metadata',
  'FindCoordinator',
  'ListOffsets',
  'Fetch',
  'Heartbeat',
  'ConsumerGroupHeartbeat'
])

export class UnsupportedApi extends MoldauError {
  readonly api: Api

  constructor(api: Api, address: Address, offers: Offers) {
    const what = offers.has(api.key) ? `${api.name} at a version that moldau can use` : api.name
    super('ERR_UNSUPPORTED_VERSION', `the broker at ${nameOf(address)} does not offer ${what}`)
    this.api = api
  }
}

export class Connection {
  readonly address: Address
  offers: Offers = new Map()
  /** The cluster's finalized feature levels (KIP-584). */
  features: ReadonlyMap<string, number> = new Map()
  /** The duration of the first request. Later responses can also wait for an application that is busy with records. */
  roundTripMs = 0
  readonly #transport: Transport
  readonly #onLost: () => void
  readonly #backoff: Backoff
  readonly #attempt = { startMs: performance.now(), hasBegunLogin: false, hasServed: false }
  readonly #wire: Wire
  readonly #login: Login | undefined
  readonly #expected: Expectation | undefined
  /** Opens when the first login and the check of the cluster have succeeded, or the connection has ended. */
  readonly #settled = new Latch()
  readonly #queued: Call[] = []
  #idle: Latch | undefined
  #correlationId = 0
  #hasLoggedIn = false
  /** Set during a login. */
  #cancelLoginTimeout: (() => void) | undefined
  /** Set while a quota delays the requests (KIP-219). */
  #throttle: NodeJS.Timeout | undefined

  /** `onLost` is called if the connection fails after it was ready. Throws the last failure during a backoff. */
  constructor(
    address: Address,
    transport: Transport,
    onLost: () => void = ignore,
    backoff = new Backoff(),
    expected?: Expectation
  ) {
    backoff.check(this.#attempt.startMs)
    this.#backoff = backoff
    this.address = address
    this.#transport = transport
    this.#onLost = onLost
    this.#expected = expected
    this.#login = transport.loginAt?.(address)
    this.#wire = new Wire(address, transport, {
      onConnect: () => void this.#greet().catch(error => this.#failLogin(error)),
      onResponse: () => this.#advance(),
      onEnd: failure => this.#onEnd(failure)
    })
    this.#wire.connect()
  }

  get hasEnded(): boolean {
    return this.#wire.failure !== undefined
  }

  get isReady(): boolean {
    return this.#settled.isOpen && !this.hasEnded
  }

  get isReceiving(): boolean {
    return this.#wire.isReceiving
  }

  /** True during the pause that a quota has demanded. */
  get isThrottled(): boolean {
    return this.#throttle !== undefined && !this.hasEnded
  }

  /** Must be awaited before the first request. */
  async ready(): Promise<this> {
    if (!this.#settled.isOpen) await this.#settled.opened
    if (this.hasEnded) throw this.#wire.failure
    return this
  }

  /** The newest version that both sides support. */
  versionOf(api: Api, { from = api.versions[0], upTo = api.versions[1] }: SendOptions = {}): number {
    const version = commonVersion(api, from, upTo, this.offers)
    if (version === null) throw new UnsupportedApi(api, this.address, this.offers)
    return version
  }

  /** The request is queued before this returns, so calls keep their order. */
  send<A extends Api>(api: A, request: RequestDraft<A>, options: SendOptions = {}): Promise<ResponseOf<A>> {
    return new Promise((resolve, reject) => {
      const version = this.versionOf(api, options)
      const onFrame = (frame: Buffer): void => {
        const { body } = decodeResponse(api, version, frame)
        this.#noteServed()
        this.#throttleFor(Number(body.throttleTimeMs))
        resolve(body)
      }
      this.#enqueue(this.#callOf(api, version, request, onFrame, reject, options.timeoutMs))
    })
  }

  /** For Produce with acks 0. Resolves when the socket has taken the request. */
  sendOneWay<A extends Api>(api: A, request: RequestDraft<A>, options: SendOptions = {}): Promise<undefined> {
    return new Promise((resolve, reject) => {
      const call = this.#callOf(api, this.versionOf(api, options), request, () => resolve(undefined), reject)
      if (!this.hasEnded) this.#noteServed()
      this.#enqueue({ ...call, response: 'none' })
    })
  }

  /** Only once, because the responses on an old connection do not show that a new one can log in. */
  #noteServed(): void {
    if (this.#attempt.hasServed) return
    this.#attempt.hasServed = true
    this.#backoff.reset()
  }

  /** Takes a Metadata response of this connection. Ends the connection, and throws, if the client refuses that cluster. */
  admit(response: ClusterDescription): void {
    const refusal = this.#expected?.identity.admit(this.address, response, performance.now())
    if (refusal === undefined) return
    this.#wire.end(refusal)
    throw refusal
  }

  /** Resolves when the requests that matter have ended. */
  idle(): Promise<void> {
    if (this.#idle?.isOpen !== false) this.#idle = new Latch()
    this.#checkIdle()
    return this.#idle.opened
  }

  /** Fails the open requests with an error that is retried. The protocol has no other way to cancel a request. */
  abandon(): void {
    this.#wire.end(this.#abandoned())
  }

  /** Like `abandon`, but the socket still writes what was sent with acks 0. */
  close(): void {
    this.#wire.end(this.#abandoned(), this.isReady && this.#isIdle)
  }

  #abandoned(): ConnectionFailure {
    return new ConnectionFailure('ERR_DISCONNECTED', 'the connection was given up', this.address, {
      stage: 'abandoned'
    })
  }

  #callOf<A extends Api>(
    api: A,
    version: number,
    request: RequestDraft<A>,
    resolve: Call['resolve'],
    reject: Call['reject'],
    timeoutMs = this.#transport.requestTimeoutMs
  ): Call {
    const correlationId = this.#correlationId
    const parts = encodeRequest(api, version, correlationId, this.#transport.clientId, request)
    const bytes = parts.length === 1 ? parts[0]! : Buffer.concat(parts)
    const createdMs = Date.now()
    this.#correlationId = (correlationId + 1) & 0x7fffffff
    return {
      api,
      version,
      correlationId,
      bytes,
      timeoutMs,
      response: 'expected',
      createdMs,
      sentMs: 0,
      resolve,
      reject
    }
  }

  #enqueue(call: Call): void {
    if (this.hasEnded || (this.#queued.length === 0 && this.#hasRoom && !this.#login?.isDue())) {
      this.#wire.write(call)
      return
    }
    this.#queued.push(call)
    this.#transport.observer?.onQueue(this.address, this.#queued.length)
    this.#advance()
  }

  get #hasRoom(): boolean {
    if (this.#throttle !== undefined || this.#cancelLoginTimeout !== undefined) return false
    return this.#wire.inFlight.length < (this.#transport.maxInFlight ?? Number.POSITIVE_INFINITY)
  }

  #advance(): void {
    if (!this.#login?.isDue()) this.#writeQueued()
    // A failed login ends the connection, which must not leave a request with an unknown outcome.
    else if (this.#queued.length > 0 && this.#hasRoom && this.#wire.inFlight.length === 0) {
      this.#logIn(this.#login).catch(error => this.#failLogin(error))
    }
    this.#checkIdle()
  }

  #writeQueued(): void {
    while (this.#queued.length > 0 && this.#hasRoom) {
      this.#wire.write(this.#queued.shift()!)
      this.#transport.observer?.onQueue(this.address, this.#queued.length)
    }
    this.#checkIdle()
  }

  #throttleFor(ms: number): void {
    if (!(ms > 0)) return
    const untilMs = performance.now() + ms
    if (this.#throttle !== undefined && untilMs < this.#wire.pausedUntilMs) return
    clearTimeout(this.#throttle)
    this.#wire.pausedUntilMs = untilMs
    this.#throttle = setTimeout(() => {
      this.#throttle = undefined
      this.#advance()
    }, ms)
  }

  get #isIdle(): boolean {
    return this.hasEnded || [...this.#queued, ...this.#wire.inFlight].every(each => DISPENSABLE.has(each.api.name))
  }

  #checkIdle(): void {
    if (this.#idle?.isOpen === false && this.#isIdle) this.#idle.open()
  }

  /** Bypasses the queue. */
  #exchange<A extends Api>(
    api: A,
    version: number,
    request: RequestDraft<A>,
    changes?: Partial<Call>
  ): Promise<Buffer> {
    return new Promise((resolve, reject) =>
      this.#wire.write({ ...this.#callOf(api, version, request, resolve, reject), ...changes })
    )
  }

  readonly #sendAtOnce: Send = async (api, version, request) =>
    decodeResponse(api, version, await this.#exchange(api, version, request)).body

  async #greet(): Promise<void> {
    const { name: clientSoftwareName, version: clientSoftwareVersion } = this.#transport.software
    const sentMs = performance.now()
    const frame = await this.#exchange(apiVersions, NAMED_VERSION, { clientSoftwareName, clientSoftwareVersion })
    this.roundTripMs = performance.now() - sentMs
    const { errorCode, apiKeys, finalizedFeatures } =
      frame.readInt16BE(ERROR_CODE_AT) === ErrorCode.NONE
        ? decodeResponse(apiVersions, NAMED_VERSION, frame).body
        : await this.#sendAtOnce(apiVersions, 0, {})
    if (errorCode === ErrorCode.UNSUPPORTED_VERSION)
      throw new MoldauError(
        'ERR_UNSUPPORTED_VERSION',
        `the broker at ${nameOf(this.address)} does not offer ApiVersions`
      )
    if (errorCode !== ErrorCode.NONE) throw new ResponseError(errorCode, `the broker at ${nameOf(this.address)}`)
    this.offers = offersOf(apiKeys)
    this.features = new Map(finalizedFeatures.map(each => [each.name, each.maxVersionLevel]))
    if (this.#login !== undefined && !this.hasEnded) await this.#logIn(this.#login)
    this.#hasLoggedIn = true
    const expected = this.#expected
    if (expected?.identity.needsCheck(expected.isReconnection)) await this.#checkCluster()
    this.#settled.open()
  }

  /** Other requests name no cluster, so a broker of any cluster would serve them. */
  async #checkCluster(): Promise<void> {
    const version = commonVersion(metadata, CLUSTER_ID_VERSION, METADATA_VERSIONS.upTo, this.offers)
    if (version !== null) this.admit(await this.#sendAtOnce(metadata, version, { topics: [] }))
  }

  async #logIn(login: Login): Promise<void> {
    const { requestTimeoutMs, loginTimeoutMs = requestTimeoutMs } = this.#transport
    this.#attempt.hasBegunLogin = true
    this.#cancelLoginTimeout = afterRunning(loginTimeoutMs, () =>
      this.#wire.fail('ERR_TIMEOUT', `no login within ${loginTimeoutMs} ms`, { stage: 'login' })
    )
    await login.run(this.#sendAtOnce, {
      offers: this.offers,
      exchangeRaw: token => this.#exchange(saslAuthenticate, 0, {}, { bytes: withSize(token), response: 'raw' })
    })
    this.#cancelLoginTimeout()
    this.#cancelLoginTimeout = undefined
    this.#writeQueued()
  }

  /** Only the first login decides. A broker may refuse a renewal that it accepts on a new connection, for example one
   *  with another principal. */
  #failLogin(cause: unknown): void {
    if (!this.#settled.isOpen && isFailure(cause) && cause.code !== 'ERR_MALFORMED') this.#wire.end(cause)
    else this.#wire.fail('ERR_DISCONNECTED', messageOf(cause), { stage: 'login', cause })
  }

  #onEnd(cause: MoldauError): MoldauError {
    const wasReady = this.#settled.isOpen
    const failure = this.#hasLoggedIn ? cause : (this.#login?.explain?.(cause) ?? cause)
    const queued = this.#queued.splice(0)
    this.#cancelLoginTimeout?.()
    clearTimeout(this.#throttle)
    this.#settled.open()
    this.#checkIdle()
    for (const call of queued) call.reject(failure)
    if (queued.length > 0) this.#transport.observer?.onQueue(this.address, 0)
    if (cause instanceof ConnectionFailure && cause.stage === 'abandoned') return failure
    this.#backoff.noteFailure(failure, this.#attempt)
    if (wasReady) this.#onLost()
    const isIdle = wasReady && queued.length === 0 && this.#wire.inFlight.length === 0
    this.#transport.observer?.onFailure(this.address, failure, { isIdle, hasServed: this.#attempt.hasServed })
    return failure
  }
}
