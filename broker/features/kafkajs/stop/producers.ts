// Sends the kafkajs producers of a stopping broker to the others. One that awaits its sends is made to pause, and its
// connection closes then. One that goes on gets an error for one request, and refreshes its metadata.

import type { produce } from '../../../../protocol/messages/produce.ts'
import { NO_PRODUCER_ID } from '../../../../protocol/records/batch.ts'
import type { RequestOf, ResponseDraft } from '../../../../protocol/schema.ts'
import { type Client, NEVER } from '../clients/client.ts'
import { KAFKAJS } from '../clients/defaults.ts'
import type { OtherBrokers } from '../clients/other-brokers.ts'
import { isStored, refusalOf } from '../clients/produce-responses.ts'
import type { Answer, Handle, Surroundings } from '../clients/surroundings.ts'
import type { ForwardedWrites } from '../forwarding/writes.ts'
import type { Notices } from './notices.ts'
import { isProxied } from './proxies.ts'
import {
  BACKOFF_MS,
  CLOSE_MS,
  HOLD_MS,
  HOLDS_MAX,
  LAST_WRITES_UNTIL_MS,
  NEXT_REQUEST_MS,
  PRODUCERS_UNTIL_MS,
  REACTION_MS,
  RECONNECT_MS,
  SAME_SEND_MS
} from './timeline.ts'
import type { Waits } from './waits.ts'

export interface DepartureParts {
  readonly broker: Surroundings
  readonly others: OtherBrokers
  readonly writes: ForwardedWrites
  /** The open connections that come from kafkajs itself. */
  readonly clients: () => Client[]
  /** Closes the ports for clients. */
  readonly refuseConnections: () => void
  /** When the leaderships were handed over, on the monotonic clock. */
  readonly beganMs: number
}

export class DepartingProducers {
  readonly #parts: DepartureParts
  readonly #waits: Waits
  readonly #notices: Notices
  /** The producers whose next request is refused. */
  readonly #toRefuse = new Set<Client>()
  /** The producers' connections that this side has closed. */
  readonly #ended = new Set<Client>()
  /** Connections, and the ids of idempotent producers. A second error could take back sequence numbers that the
   *  producer has used at the new leader since the first. */
  readonly #refused = new Set<Client | number>()
  /** When each transactional producer first looked for its coordinator. */
  readonly #lookedMs = new Map<string, number>()
  /** The first write of each producer in the current hold. */
  readonly #firstHeldMs = new Map<Client, number>()
  readonly #lookupsUntilMs: number
  #lastWriteCount = 0
  /** Until then, a producer that was made to refresh its metadata may still use the old one. */
  #refreshingUntilMs = NEVER

  constructor(parts: DepartureParts, waits: Waits, notices: Notices) {
    this.#parts = parts
    this.#waits = waits
    this.#notices = notices
    this.#lookupsUntilMs = waits.nowMs + NEXT_REQUEST_MS - BACKOFF_MS
    for (const each of parts.clients().filter(isProducer)) keepHalfOpen(each)
  }

  /** A producer that refreshes may have no connection, and still a part of a send for this broker. */
  get exist(): boolean {
    return this.#parts.clients().some(each => isProducer(each) || each.transactionalId !== null) || this.#isRefreshing()
  }

  /** True the first time that a transactional producer looks for its coordinator. It then has to refresh, and leaves this
   *  broker. Each part of a send looks by itself, and all have to wait, so that none is cut off by that. */
  mustRefreshOnce(transactionalId: string): boolean {
    const firstMs = this.#lookedMs.get(transactionalId) ?? this.#waits.nowMs
    this.#lookedMs.set(transactionalId, firstMs)
    if (this.#notices.isPortClosed || this.#waits.nowMs - firstMs > SAME_SEND_MS) return false
    this.#refreshingUntilMs = this.#waits.nowMs + BACKOFF_MS + REACTION_MS
    return true
  }

  produce(client: Client, request: RequestOf<typeof produce>, handle: Handle<typeof produce>): Answer<typeof produce> {
    keepHalfOpen(client)
    if (!this.#firstHeldMs.has(client)) this.#firstHeldMs.set(client, client.wroteMs)
    const isLast = request.acks !== 0 && (this.#ended.has(client) || this.#toRefuse.has(client))
    if (!isLast) return handle(request)
    this.#toRefuse.delete(client)
    this.#refused.add(identityOf(client))
    this.#lastWriteCount++
    return storeAndRefuse(request, handle).finally(() => {
      this.#lastWriteCount--
      this.#refreshingUntilMs = this.#waits.nowMs + BACKOFF_MS
    })
  }

  async sendOn(): Promise<void> {
    const { clients, others } = this.#parts
    await this.#waits.until(() => !clients().some(each => this.#isThrottled(each)), this.#waits.leftMs - 2 * HOLD_MS)
    if (!others.allKnowKafkajs) {
      // Other programs hold back no responses. Idempotent producers are treated as by Apache Kafka.
      return await this.#refreshActive(each => each.producerId === NO_PRODUCER_ID)
    }
    await this.#refreshActive(noticesDuringSend)
    await this.#awaitCoordinatorLookups()
    await this.#pauseProducers()
    // A send that began before its producer saw the end may connect again for further parts. So the port closes later.
    // A part that is throttled or being compressed would fail instead.
    const possible = clients().filter(each => isProducer(each) || mayBeginToWrite(each))
    const prompt = possible.filter(each => each.compressedBytes === 0 && !this.#isThrottled(each))
    const reconnectMs = await this.#end(prompt)
    if (await this.#haveReturned(reconnectMs)) await this.#pauseProducers()
    await this.#closePort()
    await this.#end(this.#openProducers())
    if (await this.#haveReturned(reconnectMs)) await this.#pauseProducers()
    await this.#storeLastWrites()
  }

  async #refreshActive(isChosen: (producer: Client) => boolean): Promise<void> {
    const spareMs = () => this.#waits.leftMs - 2 * HOLD_MS
    const isActive = (each: Client) =>
      each.awaitsResponses && this.#waits.nowMs - each.wroteMs < KAFKAJS.requestTimeoutMs
    const active = this.#parts.clients().filter(isActive).filter(isChosen)
    if (active.length > 0) await this.#makeRefresh(active, Math.min(NEXT_REQUEST_MS, spareMs()))
    const isCompressing = ({ compressionMs, wroteMs }: Client) =>
      compressionMs > 0 && this.#waits.nowMs < Math.max(wroteMs, this.#refreshingUntilMs) + compressionMs
    await this.#waits.until(() => !active.some(isCompressing), spareMs())
    await this.#waits.until(() => !this.#isRefreshing(), this.#waits.leftMs)
  }

  /** A transaction whose send is held back would look for its coordinator only when this broker is gone. A producer
   *  that is silent here may be in such a send, waiting for a coordinator that this stop has moved. */
  async #awaitCoordinatorLookups(): Promise<void> {
    const { clients } = this.#parts
    const waits = this.#waits
    const hasToLook = ({ transactionalId }: Client) => transactionalId !== null && !this.#lookedMs.has(transactionalId)
    const limitMs = Math.min(this.#lookupsUntilMs - waits.nowMs, waits.leftMs - HOLDS_MAX * HOLD_MS)
    await waits.until(() => !clients().some(hasToLook), limitMs)
    const isWriting = (each: Client) => hasToLook(each) && waits.nowMs - each.wroteMs < REACTION_MS
    await waits.until(() => !clients().some(isWriting), 2 * REACTION_MS)
  }

  /** Returns when each send that was being compressed has reached this broker. */
  async #closePort(): Promise<void> {
    const producers = this.#openProducers()
    this.#notices.throttled = producers.filter(each => this.#isThrottled(each))
    this.#notices.isPortClosed = true
    this.#parts.refuseConnections()
    await this.#notices.send()
    await this.#waits.pause(Math.min(CLOSE_MS, longestCompressionMs(producers)))
  }

  /** Ends while the other brokers hold back their responses. */
  async #pauseProducers(): Promise<void> {
    let busy = await this.#holdUntilQuiet()
    for (let holds = 1; busy !== null && holds < HOLDS_MAX && this.#waits.leftMs > 2 * HOLD_MS; holds++) {
      await this.#hold(false)
      await this.#makeRefresh(busy, BACKOFF_MS)
      busy = await this.#holdUntilQuiet()
    }
  }

  /** Closes this side of the producers' connections. Returns the time in which one would connect and write again. */
  async #end(producers: readonly Client[]): Promise<number> {
    const sinceMs = this.#waits.nowMs
    for (const each of producers) {
      this.#ended.add(each)
      each.isEndedByStop = true
      each.connection.endAfterResponses()
    }
    await this.#waits.until(() => producers.every(hasClosed), CLOSE_MS)
    return Math.min(2 * REACTION_MS, RECONNECT_MS + 2 * (this.#waits.nowMs - sinceMs))
  }

  async #haveReturned(withinMs: number): Promise<boolean> {
    const sinceMs = this.#waits.nowMs - REACTION_MS
    const hasReturned = (each: Client) => each.awaitsResponses && (each.compressedBytes === 0 || each.wroteMs > sinceMs)
    const haveReturned = () => this.#isRefreshing() || this.#openProducers().some(hasReturned)
    await this.#waits.until(haveReturned, withinMs)
    return haveReturned()
  }

  /** What crosses the end of a connection is stored before the other brokers let its send resolve. */
  async #storeLastWrites(): Promise<void> {
    const { writes, beganMs } = this.#parts
    this.#waits.untilMs = beganMs + LAST_WRITES_UNTIL_MS
    const areStored = () => this.#lastWriteCount === 0 && writes.clients.length === 0
    await this.#end(this.#openProducers())
    await this.#waits.until(areStored, this.#waits.leftMs)
    await this.#hold(false)
    // A program whose event loop is blocked makes its next send before it sees the end of the connection.
    await this.#waits.until(() => [...this.#ended].every(hasClosed), beganMs + PRODUCERS_UNTIL_MS - this.#waits.nowMs)
    await this.#waits.until(areStored, this.#waits.leftMs)
  }

  #openProducers(): Client[] {
    return this.#parts.clients().filter(each => isProducer(each) && !this.#ended.has(each))
  }

  #isThrottled(client: Client): boolean {
    return client.throttledUntilMs > this.#waits.nowMs
  }

  #isRefreshing(): boolean {
    return this.#lastWriteCount > 0 || this.#waits.nowMs < this.#refreshingUntilMs
  }

  async #makeRefresh(busy: readonly Client[], waitMs: number): Promise<void> {
    // A send that still waits for another broker when it is repeated would go there twice.
    // The sends of an idempotent producer have queued up while the responses were held back.
    const hasQueue = busy.some(each => each.producerId !== NO_PRODUCER_ID) && this.#waits.leftMs > 3 * HOLD_MS
    await this.#waits.pause(hasQueue ? HOLD_MS : REACTION_MS)
    for (const each of busy) if (!this.#refused.has(identityOf(each))) this.#toRefuse.add(each)
    await this.#waits.until(() => this.#toRefuse.size === 0, waitMs)
    this.#toRefuse.clear()
    // An idempotent producer sends one request at a time, and may have many more that are bound for this broker.
    const refused = busy.filter(each => this.#refused.has(identityOf(each)))
    await this.#waits.until(
      () => this.#lastWriteCount === 0 && this.#areQuiet(refused),
      this.#waits.leftMs - 2 * HOLD_MS
    )
  }

  #areQuiet(producers: readonly Client[]): boolean {
    return this.#busyAmong(producers, REACTION_MS).length === 0
  }

  #busyAmong(producers: readonly Client[], withinMs: number): Client[] {
    const writing = new Set(this.#parts.writes.clients)
    return producers.filter(
      each => writing.has(each) || this.#waits.nowMs - each.wroteMs < withinMs + each.compressionMs
    )
  }

  /** While the other brokers hold back their responses, a producer that awaits its sends begins no new one. Returns
   *  null if all have paused, and otherwise those that go on. */
  async #holdUntilQuiet(): Promise<Client[] | null> {
    const { clients } = this.#parts
    await this.#waits.until(() => this.#lastWriteCount === 0, HOLD_MS)
    if (this.#notices.holdsResponses && this.#isRefreshing()) await this.#hold(false)
    await this.#waits.until(() => !this.#isRefreshing(), BACKOFF_MS + REACTION_MS)
    await this.#hold(true)
    const heldMs = this.#waits.nowMs
    const producers = () => clients().filter(each => each.awaitsResponses)
    const leastMs = Math.min(HOLD_MS, REACTION_MS + longestCompressionMs(producers()))
    const isQuiet = () =>
      this.#waits.nowMs - heldMs >= leastMs && this.#lastWriteCount === 0 && this.#areQuiet(producers())
    // A refresh may be waiting behind a response that is held back.
    const hasRefresh = (): boolean => this.#refreshingUntilMs > heldMs
    await this.#waits.until(() => hasRefresh() || isQuiet(), HOLD_MS)
    if (hasRefresh()) return []
    if (isQuiet()) return null
    // A producer that awaits its sends may have begun one late in the hold.
    const writing = new Set(this.#parts.writes.clients)
    const goesOn = (each: Client) =>
      writing.has(each) || each.wroteMs - (this.#firstHeldMs.get(each) ?? each.wroteMs) > REACTION_MS
    const busy = this.#busyAmong(producers(), 2 * REACTION_MS).filter(goesOn)
    if (busy.length > 0) return busy
    await this.#waits.until(isQuiet, 2 * REACTION_MS)
    return isQuiet() ? null : this.#busyAmong(producers(), REACTION_MS)
  }

  #hold(holdsResponses: boolean): Promise<void> {
    this.#notices.holdsResponses = holdsResponses
    this.#firstHeldMs.clear()
    return this.#notices.send()
  }
}

/** kafkajs may drop a refused request, so it is stored first. It keeps its producer id and sequence numbers, by which the
 *  leader recognises a retry. */
async function storeAndRefuse(
  request: RequestOf<typeof produce>,
  handle: Handle<typeof produce>
): Promise<ResponseDraft<typeof produce>> {
  const response = await handle(request)
  return isStored(response) ? refusalOf(request) : response
}

/** Such a producer could find its connection ended after other parts of a send have left. So it has to refresh before.
 *  A transactional one does that when it looks for its coordinator. */
function noticesDuringSend(client: Client): boolean {
  return client.transactionalId === null && (client.compressedBytes > 0 || isProxied(client))
}

/** kafkajs may connect again with the same object, and would take the end of this connection for that of the next. */
function keepHalfOpen({ connection }: Client): void {
  connection.staysHalfOpen = true
}

const longestCompressionMs = (producers: readonly Client[]): number =>
  producers.reduce((longest, each) => Math.max(longest, each.compressionMs), 0)
const hasClosed = (client: Client): boolean => client.connection.signal.aborted
const isProducer = (client: Client): boolean => client.wroteMs !== NEVER
/** A producer that has not written here yet would take its open connection for a sign that this broker stays. It may have
 *  asked only for metadata, so nothing tells it from an administrator. */
const mayBeginToWrite = ({ transactionalId, groupId, fetchedMs, connection }: Client): boolean =>
  transactionalId !== null || (groupId === null && fetchedMs === NEVER && connection.isIdle(0))
const identityOf = (client: Client): Client | number =>
  client.producerId === NO_PRODUCER_ID ? client : client.producerId
