// Sends the kafkajs clients of a stopping broker to the others, after its leaderships have moved. Until then their
// requests are forwarded. Each kind of client notices a stop safely in only one way; README.md lists them.
import { stopNotice } from '../../../protocol/cluster/kafkajs-messages.ts'
import type { produce } from '../../../protocol/messages/produce.ts'
import { NO_PRODUCER_ID } from '../../../protocol/records/batch.ts'
import type { RequestOf } from '../../../protocol/schema.ts'
import { pause } from '../../runtime/waiting.ts'
import { type Client, NEVER } from '../clients/client.ts'
import type { OtherBrokers } from '../clients/other-brokers.ts'
import { type Answer, type Handle, RETRY_MS, type Surroundings } from '../clients/surroundings.ts'
import type { ForwardedWrites } from '../forwarding/writes.ts'
import { refuseLastWrite } from './last-write.ts'
import { digestOf } from './repeats.ts'

export interface DepartureParts {
  readonly broker: Surroundings
  readonly others: OtherBrokers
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
const MEMBERS_UNTIL_MS = 5300
const ALL_UNTIL_MS = 6500
const NOTICE_MS = 250
/** A connection that was not used in a role for this long is not waited for. */
const MEMBER_SILENT_MS = 10_000
const FETCHER_SILENT_MS = 1000
/** The time that a client gets to act on a response. */
const REACTION_MS = 150
/** kafkajs repeats a request after 240 to 360 ms. */
const BACKOFF_MS = 450
const HOLD_MS = 600
const HOLDS_MAX = 3
const CLOSE_MS = 750
const DIGESTS_MAX = 10_000

export class Departure {
  /** True once a Fetch ends its connection. */
  endsFetches = false
  readonly #parts: DepartureParts
  /** The producers whose next request is refused. */
  readonly #toRefuse = new Set<Client>()
  /** Connections, and the ids of idempotent producers. A second error could take back sequence numbers that the
   *  producer has used at the new leader since the first. */
  readonly #refused = new Set<Client | number>()
  readonly #transactionalIds = new Set<string>()
  readonly #digests = new Set<string>()
  readonly #sendEqualBatches = new Set<number>()
  #lastWriteCount = 0
  /** Until then, a producer that was made to refresh its metadata may still use the old one. */
  #refreshingUntilMs = NEVER
  #holdsResponses = false
  #hasEnded = false
  /** True if no other broker stays, or when the departure is complete. Nothing is waited for then. */
  #isOver = false

  constructor(parts: DepartureParts) {
    this.#parts = parts
  }

  async run(): Promise<void> {
    const { others, clients } = this.#parts
    await this.#notify()
    void this.#keepNotifying()
    await this.#sendConsumersOn()
    if (!this.#isOver && others.allKnowKafkajs && clients().some(isProducer)) await this.#sendProducersOn()
    this.#isOver = true
  }

  /** True the first time that a transactional producer looks for its coordinator. It then has to refresh. */
  mustRefresh(transactionalId: string): boolean {
    if (this.#hasEnded || this.#transactionalIds.has(transactionalId)) return false
    this.#transactionalIds.add(transactionalId)
    this.#refreshingUntilMs = this.#nowMs() + BACKOFF_MS
    return true
  }

  produce(client: Client, request: RequestOf<typeof produce>, handle: Handle<typeof produce>): Answer<typeof produce> {
    // kafkajs may connect again with the same object, and would take the end of this connection for that of the next.
    client.connection.staysHalfOpen = true
    const { producerId } = client
    if (producerId !== NO_PRODUCER_ID && request.transactionalId === null) this.#noteContent(producerId, request)
    if (request.acks === 0 || !(this.#toRefuse.delete(client) || this.#hasEnded)) return handle(request)
    this.#refused.add(identityOf(client))
    this.#lastWriteCount++
    const sendsEqualBatches = this.#sendEqualBatches.has(producerId)
    const write = { client, others: this.#parts.others, handle, isAnswered: !this.#hasEnded, sendsEqualBatches }
    return refuseLastWrite(request, write).finally(() => {
      this.#lastWriteCount--
      this.#refreshingUntilMs = this.#nowMs() + BACKOFF_MS
    })
  }

  #noteContent(producerId: number, { topicData }: RequestOf<typeof produce>): void {
    if (this.#digests.size > DIGESTS_MAX) this.#digests.clear()
    for (const { name, partitionData } of topicData) {
      for (const { records } of partitionData) {
        const key = `${producerId} ${name} ${records && digestOf(records)}`
        if (this.#digests.has(key)) this.#sendEqualBatches.add(producerId)
        this.#digests.add(key)
      }
    }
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
    const { clients, refuseConnections } = this.#parts
    for (let holds = 1; ; holds++) {
      await this.#until(() => this.#nowMs() >= this.#refreshingUntilMs, BACKOFF_MS)
      const busy = await this.#holdUntilQuiet()
      if (busy === null || holds === HOLDS_MAX || this.#leftMs() < HOLD_MS) break
      await this.#hold(false)
      // A send that still waits for another broker when it is repeated would go there twice.
      await this.#until(() => false, REACTION_MS)
      for (const each of busy) if (!this.#refused.has(identityOf(each))) this.#toRefuse.add(each)
      await this.#until(() => this.#toRefuse.size + this.#lastWriteCount === 0, BACKOFF_MS)
      this.#toRefuse.clear()
    }
    refuseConnections()
    this.#hasEnded = true
    const producers = clients().filter(isProducer)
    for (const { connection } of producers) connection.endAfterResponses()
    const untilMs = this.#nowMs() + CLOSE_MS
    const isOpen = () => this.#isWriting() || producers.some(each => !each.connection.signal.aborted)
    while (isOpen() && this.#nowMs() < untilMs) await pause(this.#parts.broker.clock, RETRY_MS)
    await this.#hold(false)
  }

  /** While the other brokers hold back their responses, a producer that awaits its sends begins no new one. Returns
   *  null if all have paused, and otherwise those that go on. */
  async #holdUntilQuiet(): Promise<Client[] | null> {
    const { clients, writes } = this.#parts
    await this.#hold(true)
    const heldMs = this.#nowMs()
    const wroteAfter = (sinceMs: number) => clients().filter(each => each.wroteMs > sinceMs)
    const isQuiet = (): boolean => {
      const sinceMs = this.#nowMs() - REACTION_MS
      return (
        sinceMs >= Math.max(heldMs, this.#refreshingUntilMs) && !this.#isWriting() && wroteAfter(sinceMs).length === 0
      )
    }
    // A refresh may be waiting behind a response that is held back.
    const hasRefresh = (): boolean => this.#refreshingUntilMs > heldMs
    await this.#until(() => hasRefresh() || isQuiet(), HOLD_MS)
    if (hasRefresh()) return []
    return isQuiet() ? null : [...wroteAfter(this.#nowMs() - 2 * REACTION_MS), ...writes.clients]
  }

  #isWriting(): boolean {
    return this.#lastWriteCount > 0 || this.#parts.writes.clients.length > 0
  }

  #hold(holdsResponses: boolean): Promise<void> {
    this.#holdsResponses = holdsResponses
    return this.#notify()
  }

  async #notify(): Promise<void> {
    const { broker, others } = this.#parts
    const sentMs = this.#nowMs()
    const responses = await others.ask(stopNotice, { brokerId: broker.nodeId, holdsResponses: this.#holdsResponses })
    // A broker that has ended refuses the request at once. One that is only slow still takes clients.
    const isSlow = this.#nowMs() - sentMs > NOTICE_MS
    if (others.allKnowKafkajs && responses.every(each => each?.isStopping ?? !isSlow)) this.#isOver = true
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
    return this.#isOver ? 0 : this.#parts.beganMs + ALL_UNTIL_MS - this.#nowMs()
  }

  #nowMs(): number {
    return this.#parts.broker.clock.monotonicMs()
  }
}

const isProducer = (client: Client): boolean => client.wroteMs !== NEVER
const identityOf = (client: Client): Client | number =>
  client.producerId === NO_PRODUCER_ID ? client : client.producerId
