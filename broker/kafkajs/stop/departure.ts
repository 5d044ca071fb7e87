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
import { mayHaveProxy } from './proxies.ts'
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
/** A slow rate of gzip, in its output. */
const COMPRESSED_BYTES_PER_MS = 1000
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
  readonly #transactionalIds = new Set<string>()
  readonly #contents = new SentContents()
  #lastWriteCount = 0
  #untilMs: number
  /** Until then, a producer that was made to refresh its metadata may still use the old one. */
  #refreshingUntilMs = NEVER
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
    for (const { connection } of clients()) broker.quotas.mutes.end(connection)
    await this.#notify()
    void this.#keepNotifying()
    const consumersGone = this.#sendConsumersOn()
    // Producers may need several seconds, so they cannot wait for the slowest member.
    await Promise.race([consumersGone, this.#until(() => false, beganMs + PRODUCERS_FROM_MS - this.#nowMs())])
    if (!this.#isOver && clients().some(isProducer)) await this.#sendProducersOn()
    await consumersGone
    await this.#until(() => writes.clients.length === 0, CLOSE_MS)
    this.#isOver = true
    if (!this.#isPortClosed) await this.#notify()
  }

  /** True the first time that a transactional producer looks for its coordinator. It then has to refresh. */
  mustRefresh(transactionalId: string): boolean {
    if (this.#transactionalIds.has(transactionalId)) return false
    this.#transactionalIds.add(transactionalId)
    this.#refreshingUntilMs = this.#nowMs() + BACKOFF_MS
    return !this.#isPortClosed
  }

  produce(client: Client, request: RequestOf<typeof produce>, handle: Handle<typeof produce>): Answer<typeof produce> {
    // kafkajs may connect again with the same object, and would take the end of this connection for that of the next.
    client.connection.staysHalfOpen = true
    if (request.acks === 0) return handle(request)
    const isAnswered = !this.#ended.has(client)
    if (this.#toFail.has(client) && isAnswered) return failure(request)
    const { producerId } = client
    if (producerId !== NO_PRODUCER_ID && request.transactionalId === null) this.#contents.note(producerId, request)
    if (!this.#toRefuse.delete(client) && isAnswered) return handle(request)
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
    await this.#refreshWherePauseFails()
    if (!this.#parts.others.allKnowKafkajs) return
    await this.#pauseProducers()
    // A send that began before its producer saw the end may connect again for further parts. So the port closes later.
    const reconnectMs = await this.#endProducers()
    if (await this.#haveReturned(reconnectMs)) await this.#pauseProducers()
    this.#parts.refuseConnections()
    this.#isPortClosed = true
    await this.#endProducers()
    if (await this.#haveReturned(reconnectMs)) await this.#pauseProducers()
    await this.#storeLastWrites()
  }

  /** The end of a quiet connection is not safe behind a proxy, or while a part of a send is throttled or being compressed.
   *  Other programs hold back no responses, and cannot recognise the repeat of an idempotent batch. */
  async #refreshWherePauseFails(): Promise<void> {
    const { clients, others } = this.#parts
    const spareMs = () => this.#leftMs() - 2 * HOLD_MS
    await this.#until(() => clients().every(each => each.throttledUntilMs <= this.#nowMs()), spareMs())
    const { allKnowKafkajs } = others
    const active = clients().filter(each => each.awaitsResponses && this.#nowMs() - each.wroteMs < PRODUCER_SILENT_MS)
    const unsafe = active.filter(each =>
      allKnowKafkajs
        ? !each.isTransactional && (each.compressedBytes > 0 || isProxied(each))
        : each.producerId === NO_PRODUCER_ID
    )
    if (unsafe.length > 0) await this.#makeRefresh(unsafe, Math.min(NEXT_REQUEST_MS, spareMs()))
    const isCompressing = ({ compressedBytes, wroteMs }: Client) =>
      compressedBytes > 0 &&
      this.#nowMs() < Math.max(wroteMs, this.#refreshingUntilMs) + compressedBytes / COMPRESSED_BYTES_PER_MS
    await this.#until(() => !active.some(isCompressing), spareMs())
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
  async #endProducers(): Promise<number> {
    const sinceMs = this.#nowMs()
    const producers = this.#openProducers()
    for (const each of producers) {
      this.#ended.add(each)
      each.connection.endAfterResponses()
    }
    await this.#until(() => producers.every(hasClosed), CLOSE_MS)
    return Math.min(2 * REACTION_MS, RECONNECT_MS + 2 * (this.#nowMs() - sinceMs))
  }

  async #haveReturned(withinMs: number): Promise<boolean> {
    const haveReturned = () => this.#isRefreshing() || this.#openProducers().some(each => each.awaitsResponses)
    await this.#until(haveReturned, withinMs)
    return haveReturned()
  }

  /** What crosses the end of a connection is stored before the other brokers let its send resolve. */
  async #storeLastWrites(): Promise<void> {
    const { writes, beganMs } = this.#parts
    this.#untilMs = beganMs + LAST_WRITES_UNTIL_MS
    const isStored = () => this.#lastWriteCount === 0 && writes.clients.length === 0
    await this.#endProducers()
    await this.#until(isStored, this.#leftMs())
    await this.#hold(false)
    // A program whose event loop is blocked makes its next send before it sees the end of the connection.
    await this.#until(() => [...this.#ended].every(hasClosed), beganMs + PRODUCERS_UNTIL_MS - this.#nowMs())
    await this.#until(isStored, this.#leftMs())
  }

  #openProducers(): Client[] {
    return this.#parts.clients().filter(each => isProducer(each) && !this.#ended.has(each))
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
    return producers.filter(each => writing.has(each) || this.#nowMs() - each.wroteMs < withinMs)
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
    const isQuiet = () =>
      this.#nowMs() - heldMs >= REACTION_MS && this.#lastWriteCount === 0 && this.#areQuiet(producers())
    // A refresh may be waiting behind a response that is held back.
    const hasRefresh = (): boolean => this.#refreshingUntilMs > heldMs
    await this.#until(() => hasRefresh() || isQuiet(), HOLD_MS)
    if (hasRefresh()) return []
    return isQuiet() ? null : this.#busyAmong(producers(), 2 * REACTION_MS)
  }

  #hold(holdsResponses: boolean): Promise<void> {
    this.#holdsResponses = holdsResponses
    return this.#notify()
  }

  async #notify(): Promise<void> {
    const { broker, others } = this.#parts
    const sentMs = this.#nowMs()
    const asked = others.live
    const responses = await others.ask(stopNotice, {
      brokerId: broker.nodeId,
      holdsResponses: this.#holdsResponses,
      isPortClosed: this.#isPortClosed || this.#isOver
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

function isProxied({ connection, broker: { config, metadata, nodeId, hostGateway } }: Client): boolean {
  const { listenerName, remoteAddress, localAddress, localPort } = connection
  const protocol = config.listeners.find(each => each.name === listenerName)?.protocol
  const advertised = metadata.image.brokers.get(nodeId)?.endPoints.find(each => each.name === listenerName)
  return mayHaveProxy({ protocol, advertised, hostGateway, remoteAddress, localAddress, localPort })
}

const hasClosed = (client: Client): boolean => client.connection.signal.aborted
const isProducer = (client: Client): boolean => client.wroteMs !== NEVER
const identityOf = (client: Client): Client | number =>
  client.producerId === NO_PRODUCER_ID ? client : client.producerId
