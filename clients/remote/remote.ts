// A client for any cluster of moldau or Apache Kafka. Sends a request to any broker, to a certain broker, to the leader
// of a partition or to the coordinator of a group, at the newest version that both sides support. If a request fails
// because the cluster is changing, the request is retried until its timeout expires.
import { type Address, type Network, nodeNetwork } from '../../broker/net/network.ts'
import { PeerLink } from '../../broker/net/peers.ts'
import { systemClock } from '../../broker/runtime/clock.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { isFailure, MoldauError } from '../../protocol/failure.ts'
import { apiVersions } from '../../protocol/messages/api-versions.ts'
import { findCoordinator } from '../../protocol/messages/find-coordinator.ts'
import { metadata } from '../../protocol/messages/metadata.ts'
import { commonVersion, type Offers, offersOf } from '../../protocol/offers.ts'
import type { Api, RequestDraft, ResponseOf } from '../../protocol/schema.ts'
import type { BrokerId } from '../../protocol/types.ts'
import { isLost, mayPass, ResponseError } from '../cluster/errors.ts'
import { pause } from '../pause.ts'
import { addressText } from './addresses.ts'
import { missingLogin } from './listener-security.ts'
import {
  DEFAULT_SECURITY_ORIGIN,
  type Listener,
  listenerProblem,
  watchedForSilence,
  whatAnswers
} from './what-answers.ts'

export interface RemoteOptions {
  readonly addresses: readonly Address[]
  readonly clientId?: string
  /** The timeout for one response. */
  readonly requestTimeoutMs?: number
  /** The timeout for a request including all its retries. */
  readonly apiTimeoutMs?: number
  readonly network?: Network
  /** Called when an operation has been retried for WAIT_NOTED_MS. It is called only once for each distinct reason. */
  readonly onWait?: (reason: string) => void
  /** Closes the client, even while it connects. */
  readonly signal?: AbortSignal
  /** The flag or option that takes security settings. The error message about a missing login names this flag or
   *  option. */
  readonly securityOrigin?: string
  /** While connecting, an address that has sent nothing for this long is given up. */
  readonly silenceMs?: number
  /** Brokers that are known not to respond. A request to one of them fails at once. */
  readonly without?: readonly BrokerId[]
}

export type ClusterMetadata = ResponseOf<typeof metadata>

interface Node {
  readonly address: Address
  readonly link: PeerLink
  /** The versions that the broker supports, by API key. The first request to the broker fetches them. */
  versions: Promise<Offers> | null
}

interface Miss {
  readonly address: Address
  readonly listener: Listener
}

export interface SendOptions {
  /** The newest version of the API that may be used. */
  readonly upTo?: number
  /** The oldest version of the API that does what the caller needs. */
  readonly from?: number
  readonly timeoutMs?: number
}

const REQUEST_TIMEOUT_MS = 30_000
const API_TIMEOUT_MS = 60_000
/** The timeout for ApiVersions, the first request on every connection. */
const HANDSHAKE_MS = 5000
/** The next bootstrap address is tried too if the previous one has not responded after this share of `silenceMs`. */
const NEXT_ADDRESS_SHARE = 0.05
const RETRY_MS = 100
const WAIT_NOTED_MS = 3000
/** The number of attempts for a request that any broker can handle. These requests are retried only after a lost
 *  connection. */
const ATTEMPTS = 3
const GROUP = 0
/** How often the bootstrap broker is asked whether it is isolated, and how often a replacement is looked for. */
const ISOLATION_CHECK_MS = 2000

export class Remote {
  readonly #o: RemoteOptions
  readonly #nodes = new Map<BrokerId, Node>()
  #bootstrap: Node | null = null
  /** True once the broker has answered a request other than ApiVersions, which proves that no SASL login is missing. */
  #hasBeenServed = false
  #isClosed = false
  /** The coordinator of each group, by group id. */
  readonly #coordinators = new Map<string, BrokerId>()
  readonly #notedReasons = new Set<string>()
  /** The search in progress for a responsive bootstrap broker. `#candidates` are the nodes that it is trying. */
  #search: Promise<void> | null = null
  readonly #candidates = new Set<Node>()
  #metadataMs = Number.NEGATIVE_INFINITY
  #leftIsolatedMs = Number.NEGATIVE_INFINITY

  private constructor(options: RemoteOptions) {
    this.#o = options
    options.signal?.addEventListener('abort', () => this.close(), { once: true })
  }

  /** Connects to the first address at which a broker responds. If none does, rejects with one line about each
   *  address. */
  static async connect(options: RemoteOptions): Promise<Remote> {
    const remote = new Remote(options)
    await remote.#open()
    return remote
  }

  /** Creates a second client with connections of its own, for requests that must not wait behind long fetches. */
  async another(changes: Partial<RemoteOptions> = {}): Promise<Remote> {
    return await Remote.connect({ ...this.#o, ...changes })
  }

  close(): void {
    this.#isClosed = true
    for (const { link } of this.#candidates) link.close()
    for (const { link } of this.#nodes.values()) link.close()
    this.#bootstrap?.link.close()
  }

  /** The address that responded first. */
  get address(): Address {
    return (this.#bootstrap as Node).address
  }

  get network(): Network {
    return this.#o.network ?? nodeNetwork
  }

  /** Sends a request to any broker. */
  async any<A extends Api>(api: A, request: RequestDraft<A>, options: SendOptions = {}): Promise<ResponseOf<A>> {
    for (let attempt = 1; ; attempt++) {
      const node = this.#bootstrap as Node
      try {
        const response = await this.#send(node, api, request, options)
        this.#hasBeenServed ||= api.key !== apiVersions.key
        return response
      } catch (error) {
        // Another request has replaced the bootstrap broker, and closed its connection.
        if (isFailure(error, 'ERR_CLOSED') && node !== this.#bootstrap) continue
        if (!isLost(error) || attempt === ATTEMPTS) throw error
        if (!this.#hasBeenServed) await this.#checkNoLoginIsMissing()
        await this.#open()
      }
    }
  }

  /** Sends a request to one broker, at the address that it advertises. */
  async to<A extends Api>(
    nodeId: BrokerId,
    api: A,
    request: RequestDraft<A>,
    options: SendOptions = {}
  ): Promise<ResponseOf<A>> {
    if (this.#o.without?.includes(nodeId))
      throw new MoldauError('ERR_DISCONNECTED', `broker ${nodeId} does not respond`)
    if (!this.#nodes.has(nodeId)) await this.metadata([])
    const node = this.#nodes.get(nodeId)
    if (node === undefined) throw new MoldauError('ERR_DISCONNECTED', `broker ${nodeId} is not running`)
    try {
      return await this.#send(node, api, request, options)
    } catch (error) {
      if (!isLost(error)) throw error
      // Drops the cached node, because by the time of a retry another broker may be the leader, or this broker may have
      // another address.
      this.#nodes.delete(nodeId)
      node.link.close()
      const address = addressText(node.address)
      const why = isFailure(error, 'ERR_REFUSED') ? listenerProblem('refused') : (error as Error).message
      const message = `broker ${nodeId} advertises ${address}: ${why}`
      throw new MoldauError((error as MoldauError).code, message, { cause: error })
    }
  }

  /** Sends a request to the coordinator of a group. `codeOf` returns the error code in the response. This client uses
   *  the code to detect that the coordinator has changed. */
  async toCoordinator<A extends Api>(
    groupId: string,
    api: A,
    request: RequestDraft<A>,
    codeOf: (response: ResponseOf<A>) => number,
    options: SendOptions = {}
  ): Promise<ResponseOf<A>> {
    return await this.persist(async () => {
      const nodeId = this.#coordinators.get(groupId) ?? (await this.#findCoordinator(groupId))
      this.#coordinators.delete(groupId)
      const response = await this.to(nodeId, api, request, options)
      const code = codeOf(response)
      if (isCoordinatorChange(code)) throw new ResponseError(code, `group ${groupId}`)
      this.#coordinators.set(groupId, nodeId)
      return response
    })
  }

  /** Returns the metadata of these topics, or of all topics if `topics` is null. Never creates a topic. */
  async metadata(topics: readonly string[] | null): Promise<ClusterMetadata> {
    const request = { topics: topics?.map(name => ({ name })) ?? null, allowAutoTopicCreation: false }
    let response = await this.#askForMetadata(request)
    if (!response.isIsolated || performance.now() - this.#leftIsolatedMs < ISOLATION_CHECK_MS) return response
    // A broker may be known under several names.
    for (const asked = new Set<string>(); response.isIsolated && !asked.has(addressText(this.address)); ) {
      asked.add(addressText(this.address))
      await this.#open(asked)
      response = await this.#askForMetadata(request)
    }
    this.#leftIsolatedMs = performance.now()
    if (response.isIsolated)
      this.noteWait(`${addressText(this.address)} reaches no other broker, and may be out of date`)
    return response
  }

  async #askForMetadata(request: RequestDraft<typeof metadata>): Promise<ClusterMetadata> {
    const response = await this.any(metadata, request, { upTo: 12 })
    if (!response.isIsolated) this.#metadataMs = performance.now()
    for (const { nodeId, host, port } of response.brokers) this.#learn(nodeId, { host, port })
    return response
  }

  /** Repeats an operation while it fails for a temporary reason: a lost connection, an election, a coordinator that is
   *  still loading. Rejects with the last failure when the timeout expires. */
  async persist<T>(operation: () => Promise<T>): Promise<T> {
    const startMs = performance.now()
    const endMs = startMs + (this.#o.apiTimeoutMs ?? API_TIMEOUT_MS)
    for (;;) {
      try {
        return await operation()
      } catch (error) {
        if (!mayPass(error) || performance.now() + RETRY_MS > endMs) throw error
        if (performance.now() - startMs > WAIT_NOTED_MS) this.noteWait((error as Error).message)
        await pause(RETRY_MS)
      }
    }
  }

  async #checkNoLoginIsMissing(): Promise<void> {
    const mechanisms = await missingLogin(this.network, this.address)
    if (mechanisms === null) return
    const { securityOrigin = DEFAULT_SECURITY_ORIGIN } = this.#o
    const advice = `give ${securityOrigin} with security.protocol=SASL_SSL or SASL_PLAINTEXT, and sasl.jaas.config`
    const message = `${addressText(this.address)} requires authentication with ${mechanisms.join(' or ')}; ${advice}`
    throw new MoldauError('ERR_AUTHENTICATION', message)
  }

  /** Tells the user why an operation takes long, once for each reason. */
  noteWait(reason: string): void {
    if (this.#notedReasons.has(reason)) return
    this.#notedReasons.add(reason)
    this.#o.onWait?.(reason)
  }

  async #findCoordinator(groupId: string): Promise<BrokerId> {
    // An isolated broker would name a former coordinator for ever.
    if (performance.now() - this.#metadataMs > ISOLATION_CHECK_MS) await this.metadata([])
    const request = { key: groupId, keyType: GROUP, coordinatorKeys: [groupId] }
    const response = await this.any(findCoordinator, request, { upTo: 4 })
    const found = response.coordinators[0] ?? response
    if (found.errorCode !== ErrorCode.NONE) throw new ResponseError(found.errorCode, `group ${groupId}`)
    this.#learn(found.nodeId, { host: found.host, port: found.port })
    return found.nodeId
  }

  #learn(nodeId: BrokerId, address: Address): void {
    const known = this.#nodes.get(nodeId)
    if (known?.address.host === address.host && known.address.port === address.port) return
    known?.link.close()
    this.#nodes.set(nodeId, this.#nodeAt(address))
  }

  #nodeAt(address: Address, network = this.network): Node {
    if (this.#isClosed || this.#o.signal?.aborted) throw new MoldauError('ERR_CLOSED', 'the client was closed')
    const link = new PeerLink({
      network,
      clock: systemClock,
      clientId: this.#o.clientId ?? 'moldau',
      address: () => address,
      timeoutMs: () => this.#o.requestTimeoutMs ?? REQUEST_TIMEOUT_MS
    })
    return { address, link, versions: null }
  }

  /** Requests that fail at the same time share one search, so that only one new connection is opened. */
  #open(isolated: Iterable<string> = []): Promise<void> {
    this.#search ??= this.#findBootstrap(isolated).finally(() => {
      this.#search = null
    })
    return this.#search
  }

  async #findBootstrap(isolated: Iterable<string>): Promise<void> {
    const advertised = [...this.#nodes.values()].map(each => each.address)
    const addresses = new Map([...this.#o.addresses, ...advertised].map(each => [addressText(each), each]))
    // The broker that has just failed is tried last, because it may hang.
    for (const text of this.#bootstrap === null ? [] : [...isolated, addressText(this.address)]) {
      const address = addresses.get(text)
      if (address !== undefined && addresses.delete(text)) addresses.set(text, address)
    }
    const attempts: Promise<Node>[] = []
    try {
      for (const address of addresses.values()) {
        const attempt = this.#greet(address)
        attempts.push(attempt)
        if (await this.#hasSucceededSoon(attempts, attempt)) break
      }
      const node = await Promise.any(attempts)
      this.#candidates.delete(node)
      // The previous link is closed only after a successful search. If the search fails, the next request fails on that
      // link and starts a new search.
      this.#bootstrap?.link.close()
      this.#bootstrap = node
    } catch (error) {
      if (!(error instanceof AggregateError)) throw error
      // An authentication error counts only now, because its cause may be specific to one broker, such as an expired
      // certificate.
      const other = error.errors.find(each => !(each instanceof NoBrokerError))
      const listeners = error.errors.flatMap((each: NoBrokerError) => each.listeners)
      throw (
        other ??
        new NoBrokerError(
          [...addresses.values()].map((address, at) => ({ address, listener: listeners[at] as Listener })),
          this.#o.securityOrigin
        )
      )
    } finally {
      for (const { link } of this.#candidates) link.close()
      this.#candidates.clear()
    }
  }

  /** Resolves with true when any attempt succeeds, and with false when the last one fails or is slow. */
  #hasSucceededSoon(attempts: readonly Promise<Node>[], last: Promise<Node>): Promise<boolean> {
    return new Promise(resolve => {
      const finish = (hasSucceeded: boolean): void => {
        clearTimeout(timer)
        resolve(hasSucceeded)
      }
      const timer = setTimeout(finish, (this.#o.silenceMs ?? HANDSHAKE_MS) * NEXT_ADDRESS_SHARE, false)
      last.catch(() => finish(false))
      Promise.any(attempts).then(
        () => finish(true),
        () => finish(false)
      )
    })
  }

  /** Rejects with NoBrokerError, ERR_AUTHENTICATION or ERR_CLOSED. */
  async #greet(address: Address): Promise<Node> {
    const watch = watchedForSilence(this.network)
    const node = this.#nodeAt(address, watch.network)
    const stop = watch.afterSilence(this.#o.silenceMs ?? HANDSHAKE_MS, () => node.link.close())
    this.#candidates.add(node)
    try {
      await versionsOf(node, Math.max(HANDSHAKE_MS, this.#o.silenceMs ?? 0))
      return node
    } catch (error) {
      node.link.close()
      const silence = watch.silence(isFailure(error, 'ERR_TIMEOUT'))
      const isFinal = !isFailure(error) || error.code === 'ERR_CLOSED' || error.code === 'ERR_AUTHENTICATION'
      if (silence === null && isFinal) throw error
      const listener = silence ?? (await whatAnswers(address, this.#o.silenceMs))
      throw new NoBrokerError([{ address, listener }], this.#o.securityOrigin)
    } finally {
      stop()
    }
  }

  async #send<A extends Api>(
    node: Node,
    api: A,
    request: RequestDraft<A>,
    { upTo = api.versions[1], from = api.versions[0], timeoutMs }: SendOptions
  ): Promise<ResponseOf<A>> {
    const offers = await versionsOf(node)
    const version = commonVersion(api, from, upTo, offers)
    if (version === null) {
      const what = offers.has(api.key) ? `${api.name} at a version that moldau can use` : api.name
      throw new MoldauError(
        'ERR_UNSUPPORTED_VERSION',
        `the broker at ${addressText(node.address)} does not offer ${what}`
      )
    }
    return await node.link.send(api, version, request, timeoutMs)
  }
}

/** No bootstrap address has responded. */
export class NoBrokerError extends MoldauError {
  /** What was found at each address. */
  readonly listeners: readonly Listener[]
  readonly #found: readonly Miss[]
  readonly #securityOrigin: string | undefined
  readonly #advice: readonly string[]

  constructor(found: readonly Miss[], securityOrigin: string | undefined, advice: readonly string[] = []) {
    const problems = found.map(
      each => `${addressText(each.address)}: ${listenerProblem(each.listener, securityOrigin)}`
    )
    super('ERR_DISCONNECTED', `no broker responds at ${[...problems, ...advice].join('; ')}`)
    this.#securityOrigin = securityOrigin
    this.listeners = found.map(each => each.listener)
    this.#found = found
    this.#advice = advice
  }

  /** The result is of this class too, so that the next caller can still see what was found. */
  withAdvice(advice: string): NoBrokerError {
    return new NoBrokerError(this.#found, this.#securityOrigin, [...this.#advice, advice])
  }
}

/** The request methods of `Remote`. The simulator implements them without real sockets and timers. */
export type Requests = Pick<Remote, 'any' | 'to' | 'metadata' | 'persist'>

export { DENIED_RESOURCES, hasErrorCode, mayPass, ResponseError } from '../cluster/errors.ts'

function versionsOf(node: Node, timeoutMs = HANDSHAKE_MS): NonNullable<Node['versions']> {
  node.versions ??= node.link.send(apiVersions, 0, {}, timeoutMs).then(response => offersOf(response.apiKeys))
  node.versions.catch(() => {
    node.versions = null
  })
  return node.versions
}

function isCoordinatorChange(code: number): boolean {
  const { NOT_COORDINATOR, COORDINATOR_NOT_AVAILABLE, COORDINATOR_LOAD_IN_PROGRESS } = ErrorCode
  return code === NOT_COORDINATOR || code === COORDINATOR_NOT_AVAILABLE || code === COORDINATOR_LOAD_IN_PROGRESS
}
