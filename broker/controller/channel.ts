// Sends requests of this broker to the active controller. If this node is the active controller, the request is a local
// function call; otherwise the request goes over a connection to the controller listener. If no controller responds,
// the request is retried until it times out. Several connections (lanes) are used, because responses on one connection
// arrive in order, and a slow topic creation must not delay a heartbeat. When a request times out, its connection is
// closed, and the other requests on that connection are sent again.

import { ErrorCode } from '../../protocol/errors.ts'
import { isFailure, MoldauError } from '../../protocol/failure.ts'
import { completed, decodeResponse, encodeRequest, encodeResponse } from '../../protocol/frame.ts'
import { allocateProducerIds } from '../../protocol/messages/allocate-producer-ids.ts'
import { alterPartition } from '../../protocol/messages/alter-partition.ts'
import { assignReplicasToDirs } from '../../protocol/messages/assign-replicas-to-dirs.ts'
import { brokerHeartbeat } from '../../protocol/messages/broker-heartbeat.ts'
import { brokerRegistration } from '../../protocol/messages/broker-registration.ts'
import { controllerRegistration } from '../../protocol/messages/controller-registration.ts'
import { createTopics } from '../../protocol/messages/create-topics.ts'
import { envelope } from '../../protocol/messages/envelope.ts'
import { unregisterBroker } from '../../protocol/messages/unregister-broker.ts'
import type { Offers } from '../../protocol/offers.ts'
import type { Api, RequestDraft, RequestOf, ResponseDraft, ResponseOf } from '../../protocol/schema.ts'
import type { BrokerId } from '../../protocol/types.ts'
import { decideAssignReplicasToDirs } from '../../replication/controller/brokers/replica-directories.ts'
import { mayHaveOlderNodes } from '../../replication/controller/features/features.ts'
import { type AutoCreation, autoTopics } from '../../replication/controller/topics/auto-create.ts'
import { answerIn, envelopeOf } from '../net/envelopes.ts'
import { errorCodeOf } from '../net/error-code.ts'
import type { Network } from '../net/network.ts'
import { PeerLink } from '../net/peers.ts'
import { hasLeft, type RequestContext } from '../net/request-context.ts'
import type { Clock, Timer } from '../runtime/clock.ts'
import type { Controller } from './controller.ts'
import type { ControllerChannel, OnCreation } from './controller-channel.ts'
import { answerStep, hasStep } from './steps.ts'

export interface ChannelOptions {
  readonly controller: Controller
  readonly network: Network
  readonly clock: Clock
  readonly nodeId: BrokerId
  readonly autoCreation: () => AutoCreation
  /** request.timeout.ms */
  readonly requestTimeoutMs: () => number
  /** broker.session.timeout.ms */
  readonly sessionTimeoutMs: () => number
  /** Resolves when this broker has applied all committed metadata that it has read. */
  readonly settled: () => Promise<void>
}

/** Requests of different lanes use separate connections, so that they neither wait for each other nor fail together. */
type Lane = 'session' | 'partitions' | 'clients' | 'auto-creation' | 'store'

interface Call<A extends Api> {
  readonly api: A
  readonly version: number
  readonly request: RequestDraft<A>
  /** Returns the fields that are to be up to date in each attempt. */
  readonly current?: (() => Partial<RequestDraft<A>>) | undefined
  readonly lane: Lane
  /** Time limit for all attempts together. */
  readonly timeoutMs: number
  /** Time limit for one attempt. By default, only the limit for all attempts applies. */
  readonly attemptMs?: number
  /** Handles the request if this node is the active controller. */
  readonly local: (request: RequestOf<A>) => Promise<ResponseDraft<A>>
}

const RETRY_MS = 20
/** How long a Metadata request waits for the creation of a topic. After this time the response contains
 *  LEADER_NOT_AVAILABLE. Automatic topic creation has its own connection to the controller, because a client's
 *  CreateTopics request may take longer than this. */
const AUTO_CREATE_MS = 2000
const CREATE_TOPICS_VERSION = 7
/** Errors after which another attempt may succeed. */
const RETRIABLE: ReadonlySet<string> = new Set(['ERR_NOT_CONTROLLER', 'ERR_REFUSED', 'ERR_DISCONNECTED', 'ERR_TIMEOUT'])

export class Channel implements ControllerChannel {
  readonly #o: ChannelOptions
  readonly #links = new Map<Lane, PeerLink>()
  #linkedTo: BrokerId = -1
  /**
   * The number of attempts that reached no active controller. If this node has left the quorum, this counter selects
   * the voter to try next.
   */
  #misses = 0
  readonly #wakers = new Set<() => void>()
  readonly #unsubscribe: (() => void)[]
  #isClosed = false

  constructor(o: ChannelOptions) {
    this.#o = o
    const { controller } = o
    this.#unsubscribe = [
      controller.metadataLog.onLeaderChange(() => this.#leaderChanged()),
      controller.onActivation(() => this.#wake())
    ]
  }

  get controllerOffers(): Offers | null {
    return this.#links.get('session')?.offers ?? null
  }

  registerBroker(request: RequestDraft<typeof brokerRegistration>) {
    const { controller } = this.#o
    const local = (whole: RequestOf<typeof brokerRegistration>) => controller.registerBroker(whole, null)
    return this.#call({ api: brokerRegistration, version: 4, request, local, ...this.#sessionLimits() })
  }

  heartbeat(
    request: RequestDraft<typeof brokerHeartbeat>,
    timeoutMs = this.#o.sessionTimeoutMs(),
    current?: () => Partial<RequestDraft<typeof brokerHeartbeat>>
  ) {
    const { controller } = this.#o
    const local = (whole: RequestOf<typeof brokerHeartbeat>) => controller.heartbeat(whole, null)
    return this.#call({
      api: brokerHeartbeat,
      version: 2,
      request,
      current,
      local,
      ...this.#sessionLimits(),
      timeoutMs
    })
  }

  registerController(request: RequestDraft<typeof controllerRegistration>) {
    const { controller } = this.#o
    const local = (whole: RequestOf<typeof controllerRegistration>) => controller.registerController(whole)
    return this.#call({ api: controllerRegistration, version: 0, request, local, ...this.#sessionLimits() })
  }

  async unregisterOnce(): Promise<void> {
    const { attemptMs } = this.#sessionLimits()
    await this.#linkFor('session')?.send(unregisterBroker, 0, { brokerId: this.#o.nodeId }, attemptMs)
  }

  alterPartition(request: RequestDraft<typeof alterPartition>) {
    const { controller, requestTimeoutMs } = this.#o
    const local = (whole: RequestOf<typeof alterPartition>) =>
      answerStep(controller, whole) ?? controller.alterPartition(whole)
    const timeoutMs = requestTimeoutMs()
    const lane = hasStep(request) ? 'store' : 'partitions'
    return this.#call({ api: alterPartition, version: 3, request, local, lane, timeoutMs })
  }

  allocateProducerIds(request: RequestDraft<typeof allocateProducerIds>) {
    const { controller, requestTimeoutMs } = this.#o
    const local = ({ brokerId, brokerEpoch }: RequestOf<typeof allocateProducerIds>) =>
      controller.allocateProducerIds(brokerId, brokerEpoch)
    const timeoutMs = requestTimeoutMs()
    return this.#call({ api: allocateProducerIds, version: 0, request, local, lane: 'partitions', timeoutMs })
  }

  assignReplicasToDirs(request: RequestDraft<typeof assignReplicasToDirs>) {
    const { controller, requestTimeoutMs } = this.#o
    const local = (whole: RequestOf<typeof assignReplicasToDirs>) =>
      controller.decide((image, rules) => decideAssignReplicasToDirs(image, whole, rules))
    const timeoutMs = requestTimeoutMs()
    return this.#call({ api: assignReplicasToDirs, version: 0, request, local, lane: 'partitions', timeoutMs })
  }

  createTopics(request: RequestDraft<typeof createTopics>) {
    const timeoutMs = this.#o.requestTimeoutMs()
    const local = (whole: RequestOf<typeof createTopics>) => this.#createHere(whole)
    return this.#call({ api: createTopics, version: CREATE_TOPICS_VERSION, request, local, lane: 'clients', timeoutMs })
  }

  async autoCreate(names: readonly string[], onCreation?: OnCreation): Promise<ReadonlyMap<string, number>> {
    const { autoCreation, settled, requestTimeoutMs } = this.#o
    try {
      const response = await this.#call({
        api: createTopics,
        version: CREATE_TOPICS_VERSION,
        request: { topics: autoTopics(names, autoCreation()), timeoutMs: AUTO_CREATE_MS },
        local: whole => this.#createHere(whole),
        lane: 'auto-creation',
        timeoutMs: Math.min(requestTimeoutMs(), AUTO_CREATE_MS),
        attemptMs: requestTimeoutMs()
      })
      for (const { name, errorCode } of response.topics) onCreation?.(name, errorCode)
      await settled()
      return new Map(response.topics.map(({ name, errorCode }) => [name, orExisting(errorCode)]))
    } catch (error) {
      if (!isFailure(error)) throw error
      for (const name of names) onCreation?.(name, errorCodeOf(error))
      const errorCode = error.code === 'ERR_LIMIT' ? ErrorCode.POLICY_VIOLATION : ErrorCode.LEADER_NOT_AVAILABLE
      return new Map(names.map(name => [name, errorCode]))
    }
  }

  async forward(
    frame: Buffer,
    context: RequestContext,
    local: () => Promise<readonly Buffer[]>
  ): Promise<readonly Buffer[]> {
    const timeoutMs = this.#o.requestTimeoutMs()
    let attempts = 0
    const counted = <T>(attempt: T): T => {
      if (++attempts > 1) context.isRepeated = true
      return attempt
    }
    const send = (link: PeerLink, limitMs: number) =>
      counted(link.send(envelope, 0, envelopeOf(frame, context), limitMs))
    const response = await this.#retry(
      { name: envelope.name, lane: 'clients', timeoutMs, attemptMs: timeoutMs, context },
      send,
      () => counted(local())
    )
    if (Array.isArray(response)) return response
    await this.#o.settled()
    return answerIn(response as ResponseOf<typeof envelope>)
  }

  async forwardRequest<A extends Api>(
    api: A,
    request: RequestDraft<A>,
    context: RequestContext,
    local: () => Promise<ResponseDraft<A>>
  ): Promise<ResponseOf<A>> {
    const { apiVersion, correlationId, clientId } = context
    const frame = Buffer.concat(encodeRequest(api, apiVersion, correlationId, clientId, request)).subarray(4)
    const encoded = async () => encodeResponse(api, apiVersion, correlationId, await local())
    const response = await this.forward(frame, context, encoded)
    return decodeResponse(api, apiVersion, Buffer.concat(response).subarray(4)).body
  }

  close(): void {
    this.#isClosed = true
    for (const unsubscribe of this.#unsubscribe) unsubscribe()
    this.#closeLinks()
    this.#wake()
  }

  async #createHere(request: RequestOf<typeof createTopics>): Promise<ResponseDraft<typeof createTopics>> {
    const created = await this.#o.controller.createTopics(request)
    return { topics: created.map(({ name, errorCode, errorMessage }) => ({ name, errorCode, errorMessage })) }
  }

  /**
   * The timeout of one attempt is much shorter than this broker's session timeout, so that another connection can be
   * tried before the session expires.
   */
  #sessionLimits(): { readonly lane: Lane; readonly timeoutMs: number; readonly attemptMs: number } {
    const timeoutMs = this.#o.sessionTimeoutMs()
    return { lane: 'session', timeoutMs, attemptMs: timeoutMs / 3 }
  }

  /**
   * Sends a request to the active controller, or calls `local` if this node is the active controller. For a local call,
   * missing fields of the request and the response get their defaults, as they would when encoded for the network.
   */
  #call<A extends Api>(call: Call<A>): Promise<ResponseOf<A>> {
    const { api, version, lane, timeoutMs, attemptMs = timeoutMs, local, current } = call
    const request = (): RequestDraft<A> => (current ? { ...call.request, ...current() } : call.request)
    const send = (link: PeerLink, limitMs: number) => link.send(api, version, request(), limitMs)
    const locally = async () => {
      const whole = completed(api.request, version, request()) as RequestOf<A>
      return completed(api.response, version, await local(whole)) as ResponseOf<A>
    }
    return this.#retry({ name: api.name, lane, timeoutMs, attemptMs }, send, locally)
  }

  /** Retries a request until a controller has responded, the timeout is reached, or its client has left. */
  async #retry<R, L>(
    limits: Readonly<{ name: string; lane: Lane; timeoutMs: number; attemptMs: number; context?: RequestContext }>,
    send: (link: PeerLink, limitMs: number) => Promise<R>,
    local: () => Promise<L>
  ): Promise<R | L> {
    const { clock } = this.#o
    const deadlineMs = clock.monotonicMs() + limits.timeoutMs
    for (let isRetry = false; ; isRetry = true) {
      if (this.#isClosed) throw new MoldauError('ERR_CLOSED', 'this broker is stopping')
      if (isRetry && limits.context && hasLeft(limits.context))
        throw new MoldauError('ERR_TIMEOUT', 'the client has left')
      const change = this.#nextChange()
      const asked = this.#leaderId
      try {
        const leftMs = deadlineMs - clock.monotonicMs()
        const response = leftMs > 0 ? await this.#attempt(limits.lane, leftMs, limits.attemptMs, send, local) : null
        if (response !== null && !isNotController(response)) return response
        // Requests on several lanes may fail at the same voter. Count only the first failure: each increment moves on
        // to the next voter, so a second increment would skip one.
        if (asked === this.#leaderId) this.#misses++
        const restMs = deadlineMs - clock.monotonicMs()
        if (restMs <= 0)
          throw new MoldauError('ERR_TIMEOUT', `no active controller responded to ${limits.name} in time`)
        await change.within(Math.min(restMs, this.#isKnown ? RETRY_MS : restMs))
      } finally {
        change.cancel()
      }
    }
  }

  /** Returns null if another attempt may succeed, because no controller is known or the controller has not
   *  responded. */
  async #attempt<R, L>(
    lane: Lane,
    leftMs: number,
    attemptMs: number,
    send: (link: PeerLink, limitMs: number) => Promise<R>,
    local: () => Promise<L>
  ): Promise<R | L | null> {
    try {
      if (this.#o.controller.isActive) return await this.#within(leftMs, local())
      const link = this.#linkFor(lane)
      return link && (await send(link, Math.min(leftMs, attemptMs)))
    } catch (error) {
      // While this channel is open, ERR_CLOSED means that another node has become the leader and the connection was
      // closed.
      const isRetriable =
        isFailure(error) && (RETRIABLE.has(error.code) || (error.code === 'ERR_CLOSED' && !this.#isClosed))
      if (isRetriable) return null
      throw error
    }
  }

  /** Whether this node knows a controller to which it can send a retry. */
  get #isKnown(): boolean {
    return this.#leaderId >= 0
  }

  /**
   * The node to which requests are sent. Usually that node is the leader of the quorum. If the disk of this node has
   * failed, this node has left the quorum and does not know the leader. This node then tries the other voters in turn,
   * because it must still reach the controller to get new leaders elected for its partitions.
   */
  get #leaderId(): BrokerId {
    const { controller, nodeId } = this.#o
    const { hasEnded, voters } = controller.metadataLog
    if (!hasEnded) return controller.activeControllerId
    const others = voters.filter(id => id !== nodeId)
    return others[this.#misses % others.length] ?? controller.activeControllerId
  }

  #linkFor(lane: Lane): PeerLink | null {
    const { controller, network, clock, nodeId, requestTimeoutMs } = this.#o
    const leaderId = this.#leaderId
    if (leaderId < 0 || leaderId === nodeId) return null
    if (leaderId !== this.#linkedTo) this.#closeLinks()
    this.#linkedTo = leaderId
    let link = this.#links.get(lane)
    if (!link) {
      const address = () => controller.metadataLog.addresses.of(leaderId)
      const clientId = `broker-${nodeId}-${lane}`
      const mayBeOlder = () => mayHaveOlderNodes(controller.metadata.image)
      // The other lanes wait 30 s for a response, and a check costs little beside the commit that each request needs.
      const idleMs = lane === 'session' ? undefined : 0
      link = new PeerLink({
        network,
        clock,
        clientId,
        address,
        timeoutMs: requestTimeoutMs,
        mayBeOlder,
        checksIdle: true,
        idleMs
      })
      this.#links.set(lane, link)
    }
    return link
  }

  #closeLinks(): void {
    for (const link of this.#links.values()) link.close()
    this.#links.clear()
    this.#linkedTo = -1
  }

  /** Closes the connections to the previous leader. Requests still waiting for a response on these connections are sent
   *  to the next leader at once. While no leader is known, the connections stay: the same leader may return, and a
   *  request that is sent twice can fail because of its own first effect. */
  #leaderChanged(): void {
    const { activeControllerId, metadataLog } = this.#o.controller
    const isUndecided = activeControllerId < 0 && !metadataLog.hasEnded
    if (activeControllerId !== this.#linkedTo && !isUndecided) this.#closeLinks()
    this.#wake()
  }

  #wake(): void {
    for (const wake of this.#wakers) wake()
    this.#wakers.clear()
  }

  /** Watches for a change of the active controller from now on. `within` resolves after the first change or after the
   *  given time. If a change has already happened, `within` resolves at once. */
  #nextChange() {
    let isOver = false
    let wake = (): void => {
      isOver = true
    }
    const waker = (): void => wake()
    this.#wakers.add(waker)
    const cancel = (): void => {
      this.#wakers.delete(waker)
    }
    const within = (ms: number): Promise<void> =>
      new Promise(resolve => {
        if (isOver) return resolve()
        const timer: Timer = this.#o.clock.after(ms, () => wake())
        wake = () => {
          timer.cancel()
          cancel()
          resolve()
        }
      })
    return { cancel, within }
  }

  async #within<T>(ms: number, work: Promise<T>): Promise<T> {
    let timer: Timer | null = null
    const late = new Promise<never>((_, reject) => {
      timer = this.#o.clock.after(ms, () =>
        reject(new MoldauError('ERR_TIMEOUT', `the change was not committed within ${ms} ms`))
      )
    })
    try {
      return await Promise.race([work, late])
    } finally {
      ;(timer as Timer | null)?.cancel()
    }
  }
}

interface Codes {
  readonly errorCode?: number
  readonly topics?: readonly Codes[]
}

/** A CreateTopics response has no error code for the whole request, so the error codes of its topics are checked
 *  too. */
function isNotController(answer: unknown): boolean {
  const { errorCode, topics = [] } = answer as Codes
  return [errorCode, ...topics.map(each => each.errorCode)].includes(ErrorCode.NOT_CONTROLLER)
}

/** An existing topic is not an error here, because another client may have created it at the same time. */
function orExisting(errorCode: number): number {
  return errorCode === ErrorCode.TOPIC_ALREADY_EXISTS ? ErrorCode.NONE : errorCode
}
