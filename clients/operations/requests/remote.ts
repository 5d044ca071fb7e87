// The client of the commands and the queue, for any cluster of moldau or Apache Kafka. It adds two things to the requests
// of clients/cluster: a time limit for retries, and error messages that tell a person what is wrong at an address.
import { type Address, type Network, nodeNetwork } from '../../../broker/net/network.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { apiVersions } from '../../../protocol/messages/api-versions.ts'
import type { Api, RequestDraft, ResponseOf } from '../../../protocol/schema.ts'
import type { BrokerId } from '../../../protocol/types.ts'
import type { Broker } from '../../cluster/broker.ts'
import { closedError } from '../../cluster/brokers.ts'
import { Cluster, type RouteOptions } from '../../cluster/cluster.ts'
import type { SendOptions } from '../../cluster/connection.ts'
import { isLost, mayPass } from '../../cluster/errors.ts'
import { ClusterIdentity, ForeignBroker } from '../../cluster/identity.ts'
import { pause } from '../../cluster/pause.ts'
import { Requests as ClusterRequests } from '../../cluster/requests.ts'
import type { ClusterMetadata } from '../../cluster/topics.ts'
import { ConnectionFailure, type Transport } from '../../cluster/transport.ts'
import { ignore } from '../../cluster/waiting.ts'
import { addressText } from './addresses.ts'
import { missingLogin } from './listener-security.ts'
import { missAt, NoBrokerError } from './no-broker.ts'
import { lacksToken, type TransportOptions, transportOf } from './transport.ts'
import { DEFAULT_SECURITY_ORIGIN, listenerProblem, Silence } from './what-answers.ts'

export interface RemoteOptions extends TransportOptions {
  readonly addresses: readonly Address[]
  /** Asks a discovery service for further addresses, whenever `addresses` are needed. It may fail. */
  readonly findAddresses?: () => Promise<readonly Address[]>
  /** For clients that must stay with one cluster, and report a change of it. */
  readonly identity?: ClusterIdentity | undefined
  /** The timeout for a request including all its retries. */
  readonly apiTimeoutMs?: number
  /** Called when an operation has been retried for WAIT_NOTED_MS. It is called only once for each distinct reason. */
  readonly onWait?: (reason: string) => void
  /** Closes the client, even while it connects. */
  readonly signal?: AbortSignal
  /** The flag or option that takes security settings. The error message about a missing login names this flag or
   *  option. */
  readonly securityOrigin?: string
  /** Brokers that are known not to respond. A request to one of them fails at once. */
  readonly without?: readonly BrokerId[]
}

const API_TIMEOUT_MS = 60_000
const RETRY_MS = 100
const WAIT_NOTED_MS = 3000
/** The number of attempts for a request that any broker can handle. These requests are retried only after a lost
 *  connection. */
const ATTEMPTS = 3

export class Remote extends ClusterRequests {
  /** Retries have no time limit until this signal is aborted. */
  retriesUntil: AbortSignal | undefined
  readonly #o: RemoteOptions
  /** True once the broker has answered a request other than ApiVersions, which proves that no SASL login is missing. */
  #hasBeenServed = false
  readonly #notedReasons = new Set<string>()
  /** Finding out what answers at an address opens connections, so it is done once for each failed connection. */
  readonly #misses = new WeakMap<Error, ReturnType<typeof missAt>>()

  private constructor(options: RemoteOptions) {
    const plain = transportOf(options)
    const transport: Transport = {
      ...plain,
      connect: (address, onConnect) => {
        if (this.#isExcluded(address)) throw new Silence('unreachable')
        return plain.connect(address, onConnect)
      }
    }
    const seeds = async () => [...((await options.findAddresses?.().catch(ignore)) ?? []), ...options.addresses]
    const cluster = new Cluster({
      transport,
      identity: options.identity ?? new ClusterIdentity(),
      seeds,
      metadataMaxAgeMs: Number.POSITIVE_INFINITY,
      mayCreateTopics: false
    })
    super(cluster, operation => this.#retry(() => this.#explained(operation), mayPass))
    this.#o = options
    if (options.signal?.aborted) this.close()
    options.signal?.addEventListener('abort', () => this.close(), { once: true })
  }

  /** Connects to the first address at which a broker responds. If none does, rejects with one line about each
   *  address. */
  static async connect(options: RemoteOptions): Promise<Remote> {
    const remote = new Remote(options)
    try {
      await remote.findBroker()
      return remote
    } catch (error) {
      remote.close()
      throw error
    }
  }

  /** Creates a second client with connections of its own, for requests that must not wait behind long fetches. With
   *  other addresses, it accepts whichever cluster responds there. */
  async another(changes: Partial<RemoteOptions> = {}): Promise<Remote> {
    const identity = changes.addresses === undefined ? this.#o.identity : undefined
    return await Remote.connect({ ...this.#o, identity, ...changes })
  }

  close(): void {
    this.cluster.close()
  }

  /** Closes the client when `work` has ended. */
  async closingAfter<T>(work: (remote: Remote) => Promise<T>): Promise<T> {
    try {
      return await work(this)
    } finally {
      this.close()
    }
  }

  /** The address of the broker that gets the requests of `any`. */
  get address(): Address {
    return (this.current as Broker).address
  }

  /** The bootstrap addresses and the advertised ones. With these, a later client does not depend on one broker. */
  get addresses(): Address[] {
    const advertised = Array.from(this.cluster.brokers.listed.values(), each => each.address)
    return [...new Map([...this.#o.addresses, ...advertised].map(each => [addressText(each), each])).values()]
  }

  get network(): Network {
    return this.#o.network ?? nodeNetwork
  }

  override async any<A extends Api>(api: A, request: RequestDraft<A>, options?: SendOptions): Promise<ResponseOf<A>> {
    const response = await this.#atAnyBroker(() => super.any(api, request, options))
    this.#hasBeenServed ||= api.key !== apiVersions.key
    return response
  }

  override async to<A extends Api>(
    nodeId: BrokerId,
    api: A,
    request: RequestDraft<A>,
    options?: RouteOptions
  ): Promise<ResponseOf<A>> {
    if (this.#o.without?.includes(nodeId)) throw excludedError(nodeId)
    return await this.#explained(() => super.to(nodeId, api, request, { purpose: 'direct', ...options }), nodeId)
  }

  override async toCoordinator<A extends Api>(
    groupId: string,
    api: A,
    request: RequestDraft<A>,
    codeOf: (response: ResponseOf<A>) => number,
    options?: SendOptions
  ): Promise<ResponseOf<A>> {
    // The search for the coordinator would not report a missing login.
    if (this.cluster.latest === undefined) await this.persist(() => this.metadata([]))
    return await super.toCoordinator(groupId, api, request, codeOf, options)
  }

  override async metadata(topics: readonly string[] | null): Promise<ClusterMetadata> {
    const response = await this.#atAnyBroker(() => super.metadata(topics))
    this.#hasBeenServed = true
    if (response.isIsolated)
      this.noteWait(`${addressText(this.address)} reaches no other broker, and may be out of date`)
    return response
  }

  /** Rejects with ERR_DISCONNECTED, usually as a NoBrokerError, or with ERR_AUTHENTICATION or ERR_CLOSED. */
  protected override async findBroker(): Promise<Broker> {
    const tokenFailure = () => this.addresses.map(each => this.#failureAt(each)).find(lacksToken)
    const search = () => super.findBroker().catch(error => Promise.reject((isLost(error) && tokenFailure()) || error))
    try {
      return await this.#retry(search, lacksToken)
    } catch (cause) {
      if (this.cluster.brokers.isClosed) throw closedError()
      if (lacksToken(cause)) {
        const message = `authentication at ${addressText(cause.address)} failed: ${cause.message}`
        throw new MoldauError('ERR_AUTHENTICATION', message, { cause })
      }
      if (!isLost(cause)) throw cause
      const foreign = this.addresses.map(each => this.#failureAt(each)).find(each => each instanceof ForeignBroker)
      if (foreign !== undefined) throw this.explain(foreign)
      throw new NoBrokerError(await Promise.all(this.addresses.map(each => this.#missAt(each))), this.#o.securityOrigin)
    }
  }

  #failureAt(address: Address): MoldauError | undefined {
    return this.cluster.brokers.at(address).backoff.failure
  }

  #missAt(address: Address): ReturnType<typeof missAt> {
    const failure = this.#failureAt(address)
    const miss = (failure && this.#misses.get(failure)) ?? missAt(address, failure, this.#o.silenceMs)
    if (failure !== undefined) this.#misses.set(failure, miss)
    return miss
  }

  async #atAnyBroker<T>(request: () => Promise<T>): Promise<T> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await request()
      } catch (error) {
        if (this.cluster.brokers.isClosed) throw closedError()
        if (!isLost(error) || error instanceof NoBrokerError || attempt === ATTEMPTS) throw error
        if (!this.#hasBeenServed) await this.#checkNoLoginIsMissing()
      }
    }
  }

  get apiTimeoutMs(): number {
    return this.#o.apiTimeoutMs ?? API_TIMEOUT_MS
  }

  /** For an operation that has been failing for this long. Returns the error for the user if its time is up. */
  lastErrorAfter(failingMs: number, cause: Error): Error | undefined {
    const error = this.explain(cause) as Error
    if (failingMs > WAIT_NOTED_MS) this.noteWait(error.message)
    return failingMs + RETRY_MS > this.apiTimeoutMs && this.retriesUntil?.aborted !== false ? error : undefined
  }

  /** Rejects with the last failure when the timeout expires. */
  async #retry<T>(operation: () => Promise<T>, isRetried: (error: unknown) => boolean): Promise<T> {
    const startMs = performance.now()
    for (;;) {
      try {
        return await operation()
      } catch (error) {
        if (!isRetried(error) || this.lastErrorAfter(performance.now() - startMs, error as Error)) throw error
        await pause(RETRY_MS)
      }
    }
  }

  async #explained<T>(operation: () => Promise<T>, knownId?: BrokerId): Promise<T> {
    try {
      return await operation()
    } catch (cause) {
      throw this.explain(cause, knownId)
    }
  }

  /** Adds the broker and its address to the failure of a connection. */
  explain(cause: unknown, knownId?: BrokerId): unknown {
    if (!(cause instanceof ConnectionFailure)) return cause
    if (this.cluster.brokers.isClosed) return closedError()
    const address = addressText(cause.address)
    const nodeId = knownId ?? this.#idAt(cause.address)
    if (this.#isExcluded(cause.address)) return excludedError(nodeId)
    const who = nodeId < 0 ? `the broker at ${address}` : `broker ${nodeId} advertises ${address}`
    const why = cause.code === 'ERR_REFUSED' ? listenerProblem('refused') : cause.message
    return new MoldauError(cause.code, `${who}: ${why}`, { cause })
  }

  /** -1 if no broker advertises the address. */
  #idAt({ host, port }: Address): BrokerId {
    return this.cluster.latest?.brokers.find(each => each.host === host && each.port === port)?.nodeId ?? -1
  }

  #isExcluded(address: Address): boolean {
    const { without = [], addresses } = this.#o
    return without.includes(this.#idAt(address)) && !addresses.map(addressText).includes(addressText(address))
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
}

const excludedError = (nodeId: BrokerId) => new MoldauError('ERR_DISCONNECTED', `broker ${nodeId} does not respond`)

/** The request methods of `Remote`. The simulator implements them without real sockets and timers. */
export type Requests = Pick<Remote, 'any' | 'to' | 'metadata' | 'persist'>

export { hasErrorCode, mayPass, ResponseError, throwIfError } from '../../cluster/errors.ts'
export type { ClusterMetadata, SendOptions }
export { NoBrokerError }
