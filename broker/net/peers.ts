// A connection to another broker. The first request opens it. If the connection has ended, the next request opens it
// again. Several requests may be in flight. `onDown` reports at once how a connection has ended, because a refused or
// lost connection may mean that the peer's process has ended. A peer may be an older release, or Apache Kafka, and
// closes the connection when it gets an unknown version. So a link can ask for the peer's versions on each connection.
import { ErrorCode } from '../../protocol/errors.ts'
import { isFailure, MoldauError } from '../../protocol/failure.ts'
import { decodeResponse } from '../../protocol/frame.ts'
import type { Holds } from '../../protocol/memory-pool.ts'
import { apiVersions } from '../../protocol/messages/api-versions.ts'
import { commonVersion, type Offers, offersOf } from '../../protocol/offers.ts'
import type { Api, RequestDraft, ResponseOf } from '../../protocol/schema.ts'
import type { Clock, Timer } from '../runtime/clock.ts'
import { type Deadline, Deadlines } from '../runtime/deadlines.ts'
import { type Asker, Exchange, failureOf, type LinkCounts } from './exchange.ts'
import { OLD_ADDRESS } from './host-names.ts'
import { type Address, type Network, systemCode } from './network.ts'

/** refused: the address has no listener. lost: reset or closed by the peer. silent: no response in time. */
export type LinkEnd = 'refused' | 'lost' | 'silent'

export interface PeerLinkOptions {
  readonly network: Pick<Network, 'connect' | 'loginAt' | 'names'>
  readonly clock: Clock
  readonly clientId: string
  readonly firstClientId?: string | undefined
  /** Returns the peer's current address, or null if it is unknown. Called for each new connection. */
  readonly address: () => Address | null
  /** Time limit for a response, including connecting. */
  readonly timeoutMs: () => number
  readonly onDown?: (how: LinkEnd) => void
  /** Called for each new connection. With true, the connection begins with ApiVersions. */
  readonly mayBeOlder?: () => boolean
  /** If true, a connection that has been idle must answer ApiVersions before it gets a request. If a new connection
   *  answers sooner, it takes the place of the old one after `onDown`. */
  readonly checksIdle?: boolean
  /** How long after its last request a connection counts as idle. */
  readonly idleMs?: number | undefined
  readonly counts?: LinkCounts
}

/** Larger than any response that a broker asks for. */
const MAX_RESPONSE_BYTES = 0x7fffffff
/** For `checksIdle`. A link with a request every half second is never checked. */
const IDLE_MS = 900
/** If the check of an idle connection has no response by then, a second connection is tried in parallel. */
const SPARE_AFTER_MS = 400
/** A large response that has grown by more than this within its time limit gets that time again. */
const PROGRESS_BYTES = 16 * 1024

/** Errors of the network or of name resolution. The peer may still be alive. */
const SILENT_CODES = new Set([
  'ETIMEDOUT',
  'EHOSTUNREACH',
  'EHOSTDOWN',
  'ENETUNREACH',
  'ENETDOWN',
  'ENOTFOUND',
  'EAI_AGAIN',
  OLD_ADDRESS
])

/** A request in flight, with its time limit. */
class Call<A extends Api> implements Asker {
  readonly holds: Holds | undefined
  readonly response: Promise<ResponseOf<A>>
  readonly #api: A
  #version: number
  readonly #deadlines: Deadlines
  #deadline: Deadline | null = null
  #late: MoldauError | null = null
  #hasEnded = false
  #resolve!: (response: ResponseOf<A>) => void
  #reject!: (error: unknown) => void

  constructor(api: A, version: number, holds: Holds | undefined, deadlines: Deadlines) {
    this.#api = api
    this.#version = version
    this.holds = holds
    this.#deadlines = deadlines
    this.response = new Promise((resolve, reject) => {
      this.#resolve = resolve
      this.#reject = reject
    })
  }

  limit(timeoutMs: number, onLate: () => void): void {
    this.#deadline = this.#deadlines.add(timeoutMs, onLate)
  }

  get hasEnded(): boolean {
    return this.#hasEnded
  }

  /** Returns the failure with which the call will end. */
  timeOut(timeoutMs: number, why: string | null): MoldauError {
    const what = `no response to ${this.#api.name} within ${Math.round(timeoutMs)} ms`
    this.#late = new MoldauError('ERR_TIMEOUT', why === null ? what : `${what}: ${why}`)
    return this.#late
  }

  /** Without `offers`, the peer is expected to support the version. */
  send(exchange: Exchange, request: RequestDraft<A>, offers: Offers | null, lowest: number): void {
    try {
      if (exchange.failure) throw exchange.failure
      if (offers !== null) this.#version = this.#versionIn(offers, lowest)
      exchange.ask(this.#api, this.#version, request, this)
    } catch (error) {
      this.reject(error)
    }
  }

  resolve(frame: Buffer): void {
    try {
      this.#resolve(decodeResponse(this.#api, this.#version, frame).body)
      this.#end()
    } catch (error) {
      this.reject(error)
    }
  }

  reject(error: unknown): void {
    this.#reject(this.#late ?? error)
    this.#end()
  }

  #versionIn(offers: Offers, lowest: number): number {
    const version = commonVersion(this.#api, lowest, this.#version, offers)
    if (version !== null) return version
    const what = `the node does not support ${this.#api.name} in version ${this.#version}`
    throw new MoldauError('ERR_UNSUPPORTED_VERSION', what)
  }

  #end(): void {
    this.#hasEnded = true
    if (this.#deadline !== null) this.#deadlines.cancel(this.#deadline)
  }
}

export class PeerLink {
  readonly #o: PeerLinkOptions
  /** A follower sends thousands of requests in a second, and a timer for each would cost as much as its encoding. */
  readonly #deadlines: Deadlines
  #exchange: Exchange | null = null
  #offers: Offers | null = null
  /** The requests that wait for the response to ApiVersions. Null if that request is not in flight. */
  #held: ((exchange: Exchange) => void)[] | null = null
  /** A second connection, while the first has not answered the check of `checksIdle`. */
  #spare: Exchange | null = null
  #spareTimer: Timer | null = null
  #usedMs = 0
  #host = ''
  #isConnected = false
  #isClosed = false

  constructor(options: PeerLinkOptions) {
    this.#o = options
    this.#deadlines = new Deadlines(options.clock, 1)
  }

  /** True if the connection exists and has not failed. */
  get isConnected(): boolean {
    return this.#isConnected
  }

  /** Null unless the peer has named its versions on the current connection. */
  get offers(): Offers | null {
    return this.#offers
  }

  /** Rejects with ERR_REFUSED, ERR_DISCONNECTED or ERR_TIMEOUT. A timeout closes the connection, because responses
   *  come in order and all later ones would be late too. Other requests in flight then fail with ERR_DISCONNECTED. With
   *  `holds`, the response is valid until `holds` is released, and is not late while it keeps arriving. An older peer gets the request in its own highest
   *  version, without the newer fields. If it has none, the call rejects with ERR_UNSUPPORTED_VERSION. */
  send<A extends Api>(
    api: A,
    version: number,
    request: RequestDraft<A>,
    timeoutMs: number = this.#o.timeoutMs(),
    holds?: Holds
  ): Promise<ResponseOf<A>> {
    return this.#start(new Call(api, version, holds, this.#deadlines), request, api.versions[0], timeoutMs)
  }

  /** Like `send`, for a request that would mean something else in a lower version. */
  sendExactly<A extends Api>(api: A, version: number, request: RequestDraft<A>): Promise<ResponseOf<A>> {
    return this.#start(new Call(api, version, undefined, this.#deadlines), request, version, this.#o.timeoutMs())
  }

  /** Sends a request without a response over the current connection. If there is none, the request is dropped. */
  sendOneWay<A extends Api>(api: A, version: number, request: RequestDraft<A>): void {
    this.#exchange?.sendOneWay(api, version, request)
  }

  #start<A extends Api>(
    call: Call<A>,
    request: RequestDraft<A>,
    lowest: number,
    timeoutMs: number
  ): Promise<ResponseOf<A>> {
    try {
      // Large responses belong to fetches, which follow each other and have short time limits.
      if (this.#o.checksIdle && call.holds === undefined) this.#checkIfIdle()
      const exchange = this.#exchange ?? this.#open()
      this.#limit(call, timeoutMs, exchange.receivedBytes)
      if (this.#held === null) call.send(exchange, request, this.#offers, lowest)
      else this.#held.push(chosen => call.send(chosen, request, this.#offers, lowest))
    } catch (error) {
      call.reject(error)
    }
    return call.response
  }

  #limit<A extends Api>(call: Call<A>, timeoutMs: number, receivedBytes: number): void {
    const judge = (): void => {
      const exchange = this.#exchange
      if (call.hasEnded || exchange === null) return
      if (call.holds !== undefined && exchange.receivedBytes > receivedBytes + PROGRESS_BYTES) {
        this.#limit(call, timeoutMs, exchange.receivedBytes)
        return
      }
      const why = this.#isConnected ? null : (this.#o.network.names?.troubleOf(this.#host) ?? null)
      const cause = call.timeOut(timeoutMs, why)
      exchange.abandon(new MoldauError('ERR_DISCONNECTED', 'closed after a timeout', { cause }))
    }
    // After a stall of this process, timers run before the responses that have arrived meanwhile are read.
    call.limit(timeoutMs, () => this.#o.clock.endOfTurn(judge))
  }

  #open(): Exchange {
    if (this.#isClosed) throw new MoldauError('ERR_CLOSED', 'the connection was closed')
    const address = this.#o.address()
    if (address === null) throw new MoldauError('ERR_DISCONNECTED', 'the address is not known yet')
    const exchange = this.#connect(address)
    this.#exchange = exchange
    if (this.#o.mayBeOlder?.()) this.#holdRequests(exchange)
    return exchange
  }

  #connect(address: Address): Exchange {
    const stream = this.#o.network.connect(address.host, address.port)
    const exchange = new Exchange(stream, {
      clientId: this.#o.clientId,
      firstClientId: this.#o.firstClientId,
      maxResponseBytes: MAX_RESPONSE_BYTES,
      counts: this.#o.counts,
      login: this.#o.network.loginAt?.(address),
      onEnd: failure => this.#ended(exchange, failure)
    })
    stream.once('connect', () => {
      if (this.#exchange === exchange) this.#isConnected = true
    })
    this.#host = address.host
    return exchange
  }

  /** A firewall that has forgotten a connection drops its packets, and the request would wait for its whole time limit.
   *  The request is sent only after the check, so it is never sent twice. */
  #checkIfIdle(): void {
    const exchange = this.#exchange
    const nowMs = this.#o.clock.monotonicMs()
    const isIdle = nowMs - this.#usedMs >= (this.#o.idleMs ?? IDLE_MS)
    this.#usedMs = nowMs
    if (!isIdle || exchange === null || exchange.inFlight > 0 || this.#held !== null) return
    this.#holdRequests(exchange)
    this.#openSpareLater()
  }

  #openSpareLater(): void {
    const held = this.#held
    this.#spareTimer = this.#o.clock.after(SPARE_AFTER_MS, () =>
      this.#o.clock.endOfTurn(() => this.#held === held && this.#openSpare())
    )
  }

  /** The old connection stays open until the new one has answered, because the peer may only be slow. */
  #openSpare(): void {
    const address = this.#o.address()
    if (address === null) return
    this.#spare = this.#connect(address)
    this.#askForOffers(this.#spare)
  }

  #holdRequests(exchange: Exchange): void {
    this.#held = []
    this.#askForOffers(exchange)
  }

  /** ApiVersions needs no time limit, because the requests that wait for it have theirs. */
  #askForOffers(exchange: Exchange): void {
    const resolve = (frame: Buffer): void => {
      try {
        const { errorCode, apiKeys } = decodeResponse(apiVersions, 0, frame).body
        if (exchange === this.#spare) this.#changeTo(exchange)
        if (exchange !== this.#exchange) return
        // Other links may carry moldau's own APIs, which ApiVersions does not list.
        if (errorCode === ErrorCode.NONE && this.#o.mayBeOlder?.()) this.#offers = offersOf(apiKeys)
        this.#release(exchange)
      } catch (error) {
        exchange.abandon(failureOf(error as Error))
      }
    }
    exchange.ask(apiVersions, 0, {}, { holds: undefined, resolve, reject: () => {} })
  }

  #changeTo(spare: Exchange): void {
    const old = this.#exchange
    this.#exchange = spare
    this.#spare = null
    this.#offers = null
    this.#isConnected = true
    old?.abandon(new MoldauError('ERR_DISCONNECTED', 'another connection has responded first'))
    this.#o.onDown?.('silent')
  }

  /** Passes the held requests to the connection. If it has ended, they fail with it. */
  #release(exchange: Exchange): void {
    const held = this.#held ?? []
    this.#held = null
    this.#spareTimer?.cancel()
    this.#spare?.abandon(new MoldauError('ERR_CLOSED', 'the connection is not needed'))
    this.#spare = this.#spareTimer = null
    for (const send of held) send(exchange)
  }

  #ended(exchange: Exchange, failure: MoldauError): void {
    if (exchange === this.#spare && this.#held !== null) this.#openSpareLater()
    if (this.#exchange !== exchange) return
    this.#forget()
    this.#release(exchange)
    this.#o.onDown?.(howItEnded(failure))
  }

  /** Closes the connection permanently. Requests in flight and later requests fail with ERR_CLOSED. `onDown` is not
   *  called. */
  close(): void {
    const exchange = this.#exchange
    this.#isClosed = true
    this.#forget()
    exchange?.abandon(new MoldauError('ERR_CLOSED', 'the connection was closed'))
    if (exchange !== null) this.#release(exchange)
    this.#deadlines.clear()
  }

  /** Another program may answer the next connection. */
  #forget(): void {
    this.#exchange = null
    this.#offers = null
    this.#isConnected = false
  }
}

function howItEnded({ code, cause }: MoldauError): LinkEnd {
  if (code === 'ERR_REFUSED') return 'refused'
  if (cause instanceof MoldauError && cause.code === 'ERR_TIMEOUT') return 'silent'
  return SILENT_CODES.has(systemCode(cause) ?? '') ? 'silent' : 'lost'
}

/** Checks whether a process listens at the address. Only the result 'refused' proves that no process listens there. */
export function probe(
  network: Network,
  clock: Clock,
  { host, port }: Address,
  limitMs: number
): Promise<'accepted' | 'refused' | 'silent'> {
  return new Promise(resolve => {
    const stream = network.connect(host, port)
    const finish = (answer: 'accepted' | 'refused' | 'silent'): void => {
      timer.cancel()
      stream.destroy()
      resolve(answer)
    }
    const timer = clock.after(limitMs, () => finish('silent'))
    stream.once('connect', () => finish('accepted'))
    stream.on('error', error => finish(systemCode(error) === 'ECONNREFUSED' ? 'refused' : 'silent'))
  })
}

/** Checks whether the process at the address responds to a request. The operating system accepts connections even for a
 *  process that hangs or is paused. For a hanging or paused process, the result is 'silent'. */
export async function probeProcess(
  network: Network,
  clock: Clock,
  address: Address,
  limitMs: number
): Promise<'answered' | 'refused' | 'silent'> {
  const timeoutMs = (): number => limitMs
  // Skip the login. ApiVersions needs no login, and the login's round trips would count against the timeout.
  const withoutLogin = { connect: (host: string, port: number) => network.connect(host, port) }
  const link = new PeerLink({ network: withoutLogin, clock, clientId: 'probe', address: () => address, timeoutMs })
  try {
    await link.send(apiVersions, 0, {})
    return 'answered'
  } catch (error) {
    if (!isFailure(error)) throw error
    return error.code === 'ERR_REFUSED' ? 'refused' : 'silent'
  } finally {
    link.close()
  }
}
