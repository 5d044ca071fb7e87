// Sends the kafkajs clients of a stopping broker to the others, after its leaderships have moved. Until then their
// requests are forwarded. Each kind of client notices a stop safely in only one way; README.md lists them.

import { stopNotice } from '../../../protocol/cluster/kafkajs-messages.ts'
import type { produce } from '../../../protocol/messages/produce.ts'
import { NO_PRODUCER_ID } from '../../../protocol/records/batch.ts'
import type { RequestOf } from '../../../protocol/schema.ts'
import { pause } from '../../runtime/waiting.ts'
import { type Client, NEVER } from '../clients/client.ts'
import type { OtherBrokers } from '../clients/other-brokers.ts'
import { type Answer, type Handle, knowsKafkajs, RETRY_MS, type Surroundings } from '../clients/surroundings.ts'
import type { ForwardedWrites } from '../forwarding/writes.ts'
import { failure, refuseLastWrite } from './last-write.ts'
import { isProxied } from './proxies.ts'
import { type Repeats, SentContents } from './repeats.ts'

export interface DepartureParts {
  readonly broker: Surroundings
  readonly others: OtherBrokers
  readonly repeats: Repeats
  readonly writes: ForwardedWrites
  /** The open connections that come from kafkajs itself. */
  readonly clients: () => Client[]
  /** Closes the ports for clients. */
  readonly refuseConnections: () => void
  /** When the stop began, on the monotonic clock. */
  readonly beganMs: number
}

/** Counted from the beginning of the stop. Members send a heartbeat every 3 s, or every 5 s without partitions. Docker
 *  kills a process after 10 s. */
const PRODUCERS_FROM_MS = 3300
const MEMBERS_UNTIL_MS = 5300
const PRODUCERS_UNTIL_MS = 6000
const LAST_WRITES_UNTIL_MS = 7000
const NOTICE_MS = 250
/** A connection that was not used in a role for this long is not waited for. */
const MEMBER_SILENT_MS = 10_000
const FETCHER_SILENT_MS = 1000
/** The time that a client gets to act on a response. */
const REACTION_MS = 150
/** kafkajs repeats a request after 240 to 360 ms. */
const BACKOFF_MS = 450
/** How long the next request of a producer is waited for, if it has to refresh. */
const NEXT_REQUEST_MS = 2000
const PRODUCER_SILENT_MS = 30_000
/** The parts of a send look for the coordinator within this time of each other. */
const SAME_SEND_MS = 120
const HOLD_MS = 600
const HOLDS_MAX = 3
const CLOSE_MS = 750
/** The time that a producer gets to connect again, beside the round trips. */
const RECONNECT_MS = 30

export class Departure {
  /** True once a Fetch ends its connection. */
  endsFetches = false
  readonly #parts: DepartureParts
  /** The producers whose next request is refused. */
  readonly #toRefuse = new Set<Client>()
  readonly #toFail = new Set<Client>()
  /** The producers' connections that this side has closed. */
  readonly #ended = new Set<Client>()
  /** Connections, and the ids of idempotent producers. A second error could take back sequence numbers that the
   *  producer has used at the new leader since the first. */
  readonly #refused = new Set<Client | number>()
  /** When each transactional producer first looked for its coordinator. */
  readonly #lookedMs = new Map<string, number>()
  /** Named in the notices; stale-producers.ts says what the other brokers do with them. */
  readonly #stale = new Set<Client>()
  #throttled: readonly Client[] = []
  /** The first write of each producer in the current hold. */
  readonly #firstHeldMs = new Map<Client, number>()
  readonly #contents = new SentContents()
  #lastWriteCount = 0
  #untilMs: number
  /** Until then, a producer that was made to refresh its metadata may still use the old one. */
  #refreshingUntilMs = NEVER
  #refusesQueuing = false
  #holdsResponses = false
  #isPortClosed = false
  /** True if too few nodes stay to serve the clients, or when the departure is complete. Nothing is waited for then. */
  #isOver = false

  constructor(parts: DepartureParts) {
    this.#parts = parts
    this.#untilMs = parts.beganMs + PRODUCERS_UNTIL_MS
  }

  async run(): Promise<void> {
    const { clients, writes, beganMs, broker } = this.#parts
    for (const each of clients()) {
      broker.quotas.mutes.end(each.connection)
      if (isProducer(each)) keepHalfOpen(each)
    }
    await this.#notify()
    void this.#keepNotifying()
    const consumersGone = this.#sendConsumersOn()
    // Producers may need several seconds, so they cannot wait for the slowest member.
    await Promise.race([consumersGone, this.#until(() => false, beganMs + PRODUCERS_FROM_MS - this.#nowMs())])
    const hasProducers = () => clients().some(isProducer) || this.#isRefreshing()
    if (!hasProducers()) await consumersGone
    if (!this.#isOver && hasProducers()) await this.#sendProducersOn()
    await consumersGone
    await this.#until(() => writes.clients.length === 0, CLOSE_MS)
    this.#isOver = true
    if (!this.#isPortClosed) await this.#notify()
  }

  /** True the first time that a transactional producer looks for its coordinator. It then has to refresh, and leaves this
   *  broker. Each part of a send looks by itself, and all have to wait, so that none is cut off by that. */
  mustRefresh(transactionalId: string): boolean {
    const firstMs = this.#lookedMs.get(transactionalId) ?? this.#nowMs()
    this.#lookedMs.set(transactionalId, firstMs)
    if (this.#isPortClosed || this.#nowMs() - firstMs > SAME_SEND_MS) return false
    this.#refreshingUntilMs = this.#nowMs() + BACKOFF_MS + REACTION_MS
    return true
  }

  produce(client: Client, request: RequestOf<typeof produce>, handle: Handle<typeof produce>): Answer<typeof produce> {
    keepHalfOpen(client)
    if (request.acks === 0) return handle(request)
    if (!this.#firstHeldMs.has(client)) this.#firstHeldMs.set(client, client.wroteMs)
    const isAnswered = !this.#ended.has(client)
    if (this.#toFail.has(client) && isAnswered) return failure(request)
    const { producerId } = client
    if (producerId !== NO_PRODUCER_ID && request.transactionalId === null) this.#contents.note(producerId, request)
    // The other brokers refuse their parts of such a send, so that kafkajs repeats all of it.
    const isRepeated = this.#isPortClosed && (this.#stale.has(client) || isProxied(client))
    const isLate = this.#refusesQueuing && queuesAndIsStale(client) && !this.#refused.has(producerId)
    if (!this.#toRefuse.delete(client) && isAnswered && !isRepeated && !isLate) return handle(request)
    if (this.#isPortClosed && !isAnswered && producerId !== NO_PRODUCER_ID) this.#stale.add(client)
    this.#refused.add(identityOf(client))
    this.#lastWriteCount++
    const sendsEqualBatches = this.#contents.mayRepeat(producerId)
    const write = { ...this.#parts, client, handle, isAnswered, sendsEqualBatches }
    return refuseLastWrite(request, write).finally(() => {
      this.#lastWriteCount--
      this.#refreshingUntilMs = this.#nowMs() + BACKOFF_MS
    })
  }

  /** Members go first. A consumer whose Fetch fails forgets this broker, and cannot commit through it any more. */
  async #sendConsumersOn(): Promise<void> {
    const { clients, beganMs } = this.#parts
    const isMember = (each: Client) => each.isCoordinatedHere && this.#nowMs() - each.heardMs < MEMBER_SILENT_MS
    const isCommitting = (each: Client) => this.#nowMs() - each.heardMs < REACTION_MS
    const isFetching = (each: Client) =>
      each.fetchedMs !== NEVER && (this.#nowMs() - each.fetchedMs < FETCHER_SILENT_MS || !each.connection.isIdle(0))
    const membersMs = beganMs + MEMBERS_UNTIL_MS - this.#nowMs()
    await this.#until(() => !clients().some(each => isMember(each) || isCommitting(each)), membersMs)
    this.endsFetches = true
    for (const { fetchedMs, connection } of clients()) {
      if (fetchedMs !== NEVER && !connection.isIdle(0)) connection.endResponses()
    }
    await this.#until(() => !clients().some(isFetching), FETCHER_SILENT_MS)
  }

  async #sendProducersOn(): Promise<void> {
    const { clients, others } = this.#parts
    await this.#until(() => !clients().some(each => this.#isThrottled(each)), this.#leftMs() - 2 * HOLD_MS)
    if (!others.allKnowKafkajs) {
      // Other programs hold back no responses, and cannot recognise the repeat of an idempotent batch.
      return await this.#refreshActive(each => each.producerId === NO_PRODUCER_ID)
    }
    await this.#refreshActive(queuesAndIsStale)
    await this.#awaitLooks()
    this.#refusesQueuing = true
    await this.#pauseProducers()
    // A send that began before its producer saw the end may connect again for further parts. So the port closes later.
    // A part that is throttled or being compressed would fail instead.
    const prompt = this.#openProducers().filter(each => each.compressedBytes === 0 && !this.#isThrottled(each))
    const reconnectMs = await this.#end(prompt)
    if (await this.#haveReturned(reconnectMs)) await this.#pauseProducers()
    await this.#closePort()
    await this.#end(this.#openProducers())
    if (await this.#haveReturned(reconnectMs)) await this.#pauseProducers()
    await this.#storeLastWrites()
  }

  async #refreshActive(isChosen: (producer: Client) => boolean): Promise<void> {
    const spareMs = () => this.#leftMs() - 2 * HOLD_MS
    const isActive = (each: Client) => each.awaitsResponses && this.#nowMs() - each.wroteMs < PRODUCER_SILENT_MS
    const active = this.#parts.clients().filter(isActive).filter(isChosen)
    if (active.length > 0) await this.#makeRefresh(active, Math.min(NEXT_REQUEST_MS, spareMs()))
    const isCompressing = ({ compressionMs, wroteMs }: Client) =>
      compressionMs > 0 && this.#nowMs() < Math.max(wroteMs, this.#refreshingUntilMs) + compressionMs
    await this.#until(() => !active.some(isCompressing), spareMs())
    await this.#until(() => !this.#isRefreshing(), this.#leftMs())
  }

  /** A transaction whose send is held back would look for its coordinator only when this broker is gone. */
  async #awaitLooks(): Promise<void> {
    const isInTransaction = ({ transactionalId, wroteMs }: Client) =>
      transactionalId !== null && !this.#lookedMs.has(transactionalId) && this.#nowMs() - wroteMs < REACTION_MS
    await this.#until(() => !this.#parts.clients().some(isInTransaction), 2 * REACTION_MS)
  }

  /** Returns when each send that the other brokers have accepted has reached this one. */
  async #closePort(): Promise<void> {
    const producers = this.#openProducers()
    const compressing = producers.filter(each => each.compressedBytes > 0)
    for (const each of compressing) this.#stale.add(each)
    this.#throttled = producers.filter(each => this.#isThrottled(each))
    this.#isPortClosed = true
    this.#parts.refuseConnections()
    await this.#notify()
    await this.#until(() => false, Math.min(CLOSE_MS, longestCompressionMs(compressing)))
  }

  /** Ends while the other brokers hold back their responses. */
  async #pauseProducers(): Promise<void> {
    let busy = await this.#holdUntilQuiet()
    for (let holds = 1; busy !== null && holds < HOLDS_MAX && this.#leftMs() > 2 * HOLD_MS; holds++) {
      await this.#hold(false)
      await this.#makeRefresh(busy, BACKOFF_MS)
      busy = await this.#holdUntilQuiet()
    }
    await this.#failBacklogs(busy ?? [])
  }

  /** Closes this side of the producers' connections. Returns the time in which one would connect and write again. */
  async #end(producers: readonly Client[]): Promise<number> {
    const sinceMs = this.#nowMs()
    for (const each of producers) {
      this.#ended.add(each)
      each.connection.endAfterResponses()
    }
    await this.#until(() => producers.every(hasClosed), CLOSE_MS)
    return Math.min(2 * REACTION_MS, RECONNECT_MS + 2 * (this.#nowMs() - sinceMs))
  }

  async #haveReturned(withinMs: number): Promise<boolean> {
    const sinceMs = this.#nowMs() - REACTION_MS
    const hasReturned = (each: Client) => each.awaitsResponses && (each.compressedBytes === 0 || each.wroteMs > sinceMs)
    const haveReturned = () => this.#isRefreshing() || this.#openProducers().some(hasReturned)
    await this.#until(haveReturned, withinMs)
    return haveReturned()
  }

  /** What crosses the end of a connection is stored before the other brokers let its send resolve. */
  async #storeLastWrites(): Promise<void> {
    const { writes, beganMs } = this.#parts
    this.#untilMs = beganMs + LAST_WRITES_UNTIL_MS
    const isStored = () => this.#lastWriteCount === 0 && writes.clients.length === 0
    await this.#end(this.#openProducers())
    await this.#until(isStored, this.#leftMs())
    await this.#hold(false)
    // A program whose event loop is blocked makes its next send before it sees the end of the connection.
    await this.#until(() => [...this.#ended].every(hasClosed), beganMs + PRODUCERS_UNTIL_MS - this.#nowMs())
    const blocked = [...this.#ended].filter(each => !hasClosed(each))
    for (const each of blocked) this.#stale.add(each)
    if (blocked.length > 0) await this.#notify()
    await this.#until(isStored, this.#leftMs())
  }

  #openProducers(): Client[] {
    return this.#parts.clients().filter(each => isProducer(each) && !this.#ended.has(each))
  }

  #isThrottled(client: Client): boolean {
    return client.throttledUntilMs > this.#nowMs()
  }

  #isRefreshing(): boolean {
    return this.#lastWriteCount > 0 || this.#nowMs() < this.#refreshingUntilMs
  }

  async #makeRefresh(busy: readonly Client[], waitMs: number): Promise<void> {
    // A send that still waits for another broker when it is repeated would go there twice.
    // The sends of an idempotent producer have queued up while the responses were held back.
    const hasQueue = busy.some(each => each.producerId !== NO_PRODUCER_ID) && this.#leftMs() > 3 * HOLD_MS
    await this.#until(() => false, hasQueue ? HOLD_MS : REACTION_MS)
    for (const each of busy) if (!this.#refused.has(identityOf(each))) this.#toRefuse.add(each)
    await this.#until(() => this.#toRefuse.size === 0, waitMs)
    this.#toRefuse.clear()
    // An idempotent producer sends one request at a time, and may have many more that are bound for this broker.
    const refused = busy.filter(each => this.#refused.has(identityOf(each)))
    await this.#until(() => this.#lastWriteCount === 0 && this.#areQuiet(refused), this.#leftMs() - 2 * HOLD_MS)
  }

  /** What an idempotent producer has not sent when the port closes would be dropped silently. An error fails it. */
  async #failBacklogs(busy: readonly Client[]): Promise<void> {
    const idempotent = busy.filter(each => each.producerId !== NO_PRODUCER_ID)
    for (const each of idempotent) this.#toFail.add(each)
    await this.#until(() => this.#areQuiet(idempotent), HOLD_MS)
  }

  #areQuiet(producers: readonly Client[]): boolean {
    return this.#busyAmong(producers, REACTION_MS).length === 0
  }

  #busyAmong(producers: readonly Client[], withinMs: number): Client[] {
    const writing = new Set(this.#parts.writes.clients)
    return producers.filter(each => writing.has(each) || this.#nowMs() - each.wroteMs < withinMs + each.compressionMs)
  }

  /** While the other brokers hold back their responses, a producer that awaits its sends begins no new one. Returns
   *  null if all have paused, and otherwise those that go on. */
  async #holdUntilQuiet(): Promise<Client[] | null> {
    const { clients } = this.#parts
    await this.#until(() => this.#lastWriteCount === 0, HOLD_MS)
    if (this.#holdsResponses && this.#isRefreshing()) await this.#hold(false)
    await this.#until(() => !this.#isRefreshing(), BACKOFF_MS)
    await this.#hold(true)
    const heldMs = this.#nowMs()
    const producers = () => clients().filter(each => each.awaitsResponses)
    const leastMs = Math.min(HOLD_MS, REACTION_MS + longestCompressionMs(producers()))
    const isQuiet = () => this.#nowMs() - heldMs >= leastMs && this.#lastWriteCount === 0 && this.#areQuiet(producers())
    // A refresh may be waiting behind a response that is held back.
    const hasRefresh = (): boolean => this.#refreshingUntilMs > heldMs
    await this.#until(() => hasRefresh() || isQuiet(), HOLD_MS)
    if (hasRefresh()) return []
    if (isQuiet()) return null
    // A producer that awaits its sends may have begun one late in the hold.
    const writing = new Set(this.#parts.writes.clients)
    const goesOn = (each: Client) =>
      writing.has(each) || each.wroteMs - (this.#firstHeldMs.get(each) ?? each.wroteMs) > REACTION_MS
    const busy = this.#busyAmong(producers(), 2 * REACTION_MS).filter(goesOn)
    if (busy.length > 0) return busy
    await this.#until(isQuiet, 2 * REACTION_MS)
    return isQuiet() ? null : this.#busyAmong(producers(), REACTION_MS)
  }

  #hold(holdsResponses: boolean): Promise<void> {
    this.#holdsResponses = holdsResponses
    this.#firstHeldMs.clear()
    return this.#notify()
  }

  async #notify(): Promise<void> {
    const { broker, others } = this.#parts
    const sentMs = this.#nowMs()
    const asked = others.live
    const responses = await others.ask(stopNotice, {
      brokerId: broker.nodeId,
      holdsResponses: this.#holdsResponses,
      isPortClosed: this.#isPortClosed || this.#isOver,
      staleProducers: [...this.#stale],
      throttledProducers: this.#throttled
    })
    // A broker that has ended refuses the request at once. One that is only slow still takes clients.
    const isSlow = this.#nowMs() - sentMs > NOTICE_MS
    const staying = asked.filter((id, at) => !knowsKafkajs(broker, id) || !(responses[at]?.isStopping ?? !isSlow))
    const { voters } = broker.controller.metadataLog
    const gone = voters.filter(id => broker.metadata.image.brokers.has(id) && !staying.includes(id))
    const losesQuorum = gone.length > 1 && 2 * gone.length >= voters.length
    if (staying.length === 0 || losesQuorum) this.#isOver = true
  }

  async #keepNotifying(): Promise<void> {
    for (;;) {
      await pause(this.#parts.broker.clock, NOTICE_MS)
      if (this.#isOver) return
      await this.#notify()
    }
  }

  /** Each look comes after the sockets were read, so that a stall of this process does not pass for silence. */
  async #until(holds: () => boolean, limitMs: number): Promise<void> {
    const { clock } = this.#parts.broker
    const untilMs = this.#nowMs() + Math.min(limitMs, this.#leftMs())
    while (!this.#isOver && !holds() && this.#nowMs() < untilMs) {
      await pause(clock, RETRY_MS)
      await new Promise<void>(resolve => clock.endOfTurn(resolve))
    }
  }

  #leftMs(): number {
    return this.#isOver ? 0 : this.#untilMs - this.#nowMs()
  }

  #nowMs(): number {
    return this.#parts.broker.clock.monotonicMs()
  }
}

/** The other brokers will refuse the next send of such a producer (stale-producers.ts). If it is idempotent, its parts
 *  wait in a queue for each broker, and this one may have answered its part by then. So it has to refresh before. */
function queuesAndIsStale(client: Client): boolean {
  const isQueuing = client.producerId !== NO_PRODUCER_ID && client.transactionalId === null
  return isQueuing && (client.compressedBytes > 0 || isProxied(client))
}

/** kafkajs may connect again with the same object, and would take the end of this connection for that of the next. */
function keepHalfOpen({ connection }: Client): void {
  connection.staysHalfOpen = true
}

const longestCompressionMs = (producers: readonly Client[]): number =>
  producers.reduce((longest, each) => Math.max(longest, each.compressionMs), 0)
const hasClosed = (client: Client): boolean => client.connection.signal.aborted
const isProducer = (client: Client): boolean => client.wroteMs !== NEVER
const identityOf = (client: Client): Client | number =>
  client.producerId === NO_PRODUCER_ID ? client : client.producerId
