// One connection of kafkajs: what it is used for, and the links on which its requests go to other brokers. Each
// connection has links of its own, so that its requests keep their order and delay those of no other client.

import { forwardFor, forwardStamp, type Stamp } from '../../../../protocol/cluster/kafkajs-messages.ts'
import { ignoreFailure, isFailure, MoldauError } from '../../../../protocol/failure.ts'
import { completed } from '../../../../protocol/frame.ts'
import { produce } from '../../../../protocol/messages/produce.ts'
import type { Api, RequestDraft, ResponseOf } from '../../../../protocol/schema.ts'
import type { BrokerId } from '../../../../protocol/types.ts'
import { addressOfBroker } from '../../../controller/links.ts'
import { type Role, whileLeader } from '../../../coordination/while-leader.ts'
import type { Connection } from '../../../net/connection.ts'
import { PeerLink } from '../../../net/peers.ts'
import type { RequestContext } from '../../../net/request-context.ts'
import { FORWARDER_CLIENT_ID } from '../../../net/roles.ts'
import { isExpired } from './order-rules.ts'
import { Rejoins } from './rejoins.ts'
import type { Stamps } from './stamps.ts'
import { isGateway, knowsKafkajs, type Surroundings } from './surroundings.ts'
import { versionOf } from './versions.ts'

export const NEVER = Number.NEGATIVE_INFINITY
/** Above the time that a coordinator waits for a commit. */
export const RESPONSE_MS = 7000
/** A former leader that is running names its copy of a batch, which prevents a duplicate (../forwarding/copies.ts). */
const FORMER_LEADER_MS = 500

export interface KafkajsContext extends RequestContext {
  /** Set if kafkajs has sent the request. */
  kafkajs?: Client | undefined
  /** Set if another broker has forwarded the request with a stamp. */
  stamp?: Stamp | undefined
}

/** The producers, consumers and admins of one `Kafka` object share a name, and so may several processes. */
export interface ClientName {
  readonly clientHost: string
  readonly clientId: string
}

export interface View {
  /** Those that exist. Null for all. */
  readonly topics: ReadonlySet<string> | null
  /** Whether the topics that the request has named have got a gateway. */
  readonly hasGateway: boolean
  /** False for every admin. */
  readonly allowsCreation: boolean
}

interface AskOptions {
  readonly version?: number
  readonly timeoutMs?: number
  readonly stamp?: Stamp | undefined
}

export class Client {
  readonly connection: Connection
  readonly broker: Surroundings
  readonly stamps: Stamps
  /** The monotonic time of the first request. */
  readonly sinceMs: number
  /** Set once the connection has served a member of a group. */
  groupId: string | null = null
  memberId = ''
  readonly rejoins = new Rejoins()
  /** Whether the member takes this broker for its coordinator. */
  isCoordinatedHere = false
  /** What the connection belongs to. A reader is a consumer or an admin. Only a producer's is final. */
  use: 'unknown' | 'producer' | 'reader' = 'unknown'
  /** The latest Metadata response on the connection. */
  view: View | null = null
  /** kafkajs asks only its seed for the API versions. */
  isSeed = false
  firstFetch: { readonly topics: readonly string[]; readonly atMs: number } | null = null
  hasWritten = false
  /** See gateway/choice.ts. */
  gatewayRank: number | null = null
  /** The group whose offsets the producer has last added to a transaction. */
  transactionGroupId: string | null = null
  /** See gateway/mixed-up-seed.ts. */
  hasMixedUpSeed = false
  /** False for a producer with acks=0. */
  awaitsResponses = true
  /** Monotonic times of the latest use for Fetch, and as a member. */
  fetchedMs = NEVER
  heardMs = NEVER
  joinedMs = NEVER
  /** The latest time at which a batch had to go to another broker. */
  forwardedMs = NEVER
  /** On the connection of a forwarder: the stamp for its next request. */
  nextStamp: Stamp | undefined
  /** On the connection of a forwarder: when it was last asked to check its client again. */
  checkRequestedMs = NEVER
  /** Since when each Fetch has had a partition whose leader could not be reached. */
  unreadSinceMs: number | null = null
  readonly #links = new Map<BrokerId, PeerLink>()
  #toSelf: Client | null = null
  #requestCount = 0
  #lastInTurn: { readonly memberId: string; readonly result: Promise<unknown> } | null = null
  #isClosed = false

  constructor(connection: Connection, broker: Surroundings, stamps: Stamps) {
    this.stamps = stamps
    this.connection = connection
    this.broker = broker
    this.sinceMs = broker.clock.monotonicMs()
  }

  /** True if another broker sends the requests for its client. */
  get isForwarded(): boolean {
    return this.connection.forwardedFor !== null
  }

  /** A request makes at most one hop, and `moldau/kafkajs` follows leaders and coordinators itself. */
  get needsForwarding(): boolean {
    return !this.isForwarded && !this.connection.isMoldauKafkajs
  }

  /** True if nobody waits for the responses any more. */
  get hasLeft(): boolean {
    return this.connection.isClosing
  }

  get clientId(): string {
    return this.connection.clientId ?? ''
  }

  get name(): ClientName {
    return { clientHost: this.connection.remoteAddress, clientId: this.clientId }
  }

  /** Apache Kafka would apply this broker's ACLs instead of the client's. */
  canReach(brokerId: BrokerId): boolean {
    const { nodeId, authorizer, health } = this.broker
    if (this.#isClosed || brokerId < 0) return false
    // The error makes the client ask for its metadata, which names another gateway.
    if (health.ownDegradation?.cause === 'unreachable' && health.ownDegradation.peers.includes(brokerId)) return false
    return brokerId === nodeId || knowsKafkajs(this.broker, brokerId) || !authorizer.isEnabled
  }

  /** Like `canReach`, for a request of the client itself. */
  canForwardTo(brokerId: BrokerId): boolean {
    return this.needsForwarding && this.canReach(brokerId)
  }

  /** Throws for an expired stamp. That closes the connection, so that no later request on it overtakes this one. */
  takeStamp(request: { readonly stamps?: readonly Stamp[] }): Stamp | undefined {
    if (!this.isForwarded) return undefined
    const stamp = request.stamps?.[0] ?? this.nextStamp
    this.nextStamp = undefined
    if (stamp === undefined || !isExpired(stamp, this.broker.clock.monotonicMs())) return stamp
    throw new MoldauError('ERR_CLOSED', `a request that broker ${stamp.brokerId} has forwarded arrived too late`)
  }

  /** Has a broker, which may be this one, handle a request with the permissions of this client. Resolves with null if no
   *  response arrives. The request may have had its effect anyway. */
  async ask<A extends Api>(
    role: Role,
    api: A,
    request: RequestDraft<A>,
    { version = versionOf(api), timeoutMs = RESPONSE_MS, stamp }: AskOptions = {}
  ): Promise<ResponseOf<A> | null> {
    if (!this.canReach(role.leader)) return null
    this.#requestCount++
    try {
      if (role.leader !== this.broker.nodeId) {
        const link = this.#linkTo(role.leader)
        const isStampInside = stamp !== undefined && api.key === produce.key && isGateway(this.broker, role.leader)
        if (stamp && !isStampInside) link.send(forwardStamp, 0, { stamps: [stamp] }, timeoutMs).catch(ignoreFailure)
        const sent = link.send(api, version, isStampInside ? { ...request, stamps: [stamp] } : request, timeoutMs)
        const result = await whileLeader(this.broker, role, sent, FORMER_LEADER_MS)
        if (result === null && this.#links.get(role.leader) === link) this.closeLink(role.leader)
        return result
      }
      const context = { ...this.#context(api, version), stamp }
      const response = await this.broker.handle(api, completed(api.request, version, request), context)
      return completed(api.response, version, response) as ResponseOf<A>
    } catch (error) {
      if (!isFailure(error)) throw error
      return null
    } finally {
      this.#requestCount--
      this.closeUnusedLinks()
    }
  }

  /** Begins `work` when the call before it has ended, if that was for the same member. */
  inTurn<T>(memberId: string, work: () => Promise<T>): Promise<T> {
    const last = this.#lastInTurn
    const result = last?.memberId === memberId ? last.result.then(work, work) : work()
    this.#lastInTurn = { memberId, result }
    return result
  }

  /** Requests in progress outlive their connection, because a producer with acks=0 does not wait for them. */
  closeUnusedLinks(): void {
    if (this.#requestCount > 0 || !this.connection.signal.aborted) return
    for (const brokerId of this.#links.keys()) this.closeLink(brokerId)
  }

  closeUnreachableLinks(): void {
    for (const brokerId of this.#links.keys()) if (!this.canReach(brokerId)) this.closeLink(brokerId)
  }

  closeLink(brokerId: BrokerId): void {
    this.#links.get(brokerId)?.close()
    if (this.#links.delete(brokerId)) this.connection.sockets.giveOutgoing()
  }

  /** Called when the broker stops. */
  close(): void {
    this.#isClosed = true
    for (const brokerId of this.#links.keys()) this.closeLink(brokerId)
  }

  #linkTo(brokerId: BrokerId): PeerLink {
    const open = this.#links.get(brokerId)
    if (open) return open
    if (!this.connection.sockets.takeOutgoing()) throw new MoldauError('ERR_LIMIT', 'no file descriptor is left')
    const { network, clock } = this.broker
    const link = new PeerLink({
      network,
      clock,
      clientId: this.clientId,
      firstClientId: knowsKafkajs(this.broker, brokerId) ? FORWARDER_CLIENT_ID : undefined,
      address: () => addressOfBroker(brokerId, this.broker),
      timeoutMs: () => RESPONSE_MS,
      checksIdle: true,
      // A link must not connect again by itself, because the new connection would have this broker's permissions.
      onDown: () => this.closeLink(brokerId)
    })
    this.#links.set(brokerId, link)
    if (knowsKafkajs(this.broker, brokerId)) {
      link.send(forwardFor, 0, { ...this.connection.requester, groupId: this.groupId }).catch(error => {
        if (this.#links.get(brokerId) === link) this.closeLink(brokerId)
        ignoreFailure(error)
      })
    }
    return link
  }

  #context(api: Api, apiVersion: number): KafkajsContext {
    const { requester, clientId, listenerName, localAddress, localPort, id: connectionId, signal } = this.connection
    const place = { listener: 'broker', listenerName, localAddress, localPort, connectionId } as const
    this.#toSelf ??= new ForwardedToSelf(this)
    const kafkajs = api === produce ? this.#toSelf : undefined
    return { kafkajs, ...requester, ...place, apiVersion, correlationId: 0, clientId, isForwarded: false, signal }
  }
}

/** The sender of a batch that was to be forwarded, when this broker leads again. If that leadership ends too, the
 *  refusal names the copy, as for any forwarded batch. */
class ForwardedToSelf extends Client {
  constructor(origin: Client) {
    super(origin.connection, origin.broker, origin.stamps)
    this.ask = origin.ask.bind(origin)
  }

  override get isForwarded(): boolean {
    return true
  }
}
