// Producers that still take a stopped broker for a leader, and would notice the stop only in the middle of a send: behind
// a proxy, with a blocked event loop, or while they compress. kafkajs drops the failed part of a send if its new leader has
// answered another part. So every broker refuses their next send, and kafkajs repeats all of it.
import { refreshNotice, stopNotice } from '../../../protocol/cluster/kafkajs-messages.ts'
import type { RequestOf } from '../../../protocol/schema.ts'
import type { BrokerId } from '../../../protocol/types.ts'
import { type Client, NEVER } from '../clients/client.ts'
import type { OtherBrokers } from '../clients/other-brokers.ts'
import type { Surroundings } from '../clients/surroundings.ts'
import { isProxied } from './proxies.ts'

type Notice = RequestOf<typeof stopNotice>
type Producers = Notice['staleProducers']

/** kafkajs refreshes older metadata before a send, by default. */
const METADATA_MAX_AGE_MS = 300_000
/** A blocked program still writes to its closed connection when the broker is back. Counted from the stop. */
const BLOCKED_MS = 60_000
/** Sends that began before a refresh arrive within this time. kafkajs repeats none before 240 ms. */
const EARLIER_SENDS_MS = 200
/** A broker that sends no notice for this long has ended. One without kafkajs clients sends none. */
const UNNOTICED_MS = 1500
/** A producer that is not blocked notices the end of its connection within this time after the port has closed. */
const NOTICING_MS = 3000

/** A broker that has lost its leaderships by leaving. */
class Absence {
  readonly sinceMs: number
  /** From then on, the broker accepts no connections. */
  closedMs: number
  notice: Notice | null = null
  hasReturned = false
  /** When each producer first refreshed its metadata. */
  readonly refreshedMs = new WeakMap<Client, number>()
  /** The producers that were refused, and have not refreshed since. */
  readonly refused = new Set<Client>()
  /** The transactional producers that were told to refresh. */
  readonly told = new WeakSet<Client>()
  /** The producers whose refresh has been failed. */
  readonly failed = new WeakSet<Client>()

  constructor(nowMs: number) {
    this.sinceMs = nowMs
    this.closedMs = nowMs + UNNOTICED_MS
  }

  /** Whether the producer could notice this absence in the middle of a send. */
  concerns(client: Client, nowMs: number): boolean {
    return isAmong(this.#named(nowMs), client) || (!this.hasReturned && isProxied(client))
  }

  /** The same for a connection that may not have shown its producer id. */
  concernsId(client: Client, nowMs: number): boolean {
    return this.#named(nowMs).some(each => each.clientId === client.clientId) || this.concerns(client, nowMs)
  }

  refreshed(client: Client, nowMs: number): void {
    this.refused.delete(client)
    if (!this.refreshedMs.has(client)) this.refreshedMs.set(client, nowMs)
  }

  #named(nowMs: number): Producers {
    const { staleProducers = [], blockedProducers = [] } = this.notice ?? {}
    return nowMs - this.closedMs < NOTICING_MS ? [...staleProducers, ...blockedProducers] : blockedProducers
  }
}

export class StaleProducers {
  readonly #broker: Surroundings
  readonly #others: OtherBrokers
  readonly #absences = new Map<BrokerId, Absence>()
  #unfenced: ReadonlySet<BrokerId>

  constructor(broker: Surroundings, others: OtherBrokers) {
    this.#broker = broker
    this.#others = others
    this.#unfenced = this.#findUnfenced()
    broker.metadata.onChange((_image, delta) => {
      if (delta.brokers.size > 0) this.#brokersChanged()
    })
  }

  noticed(notice: Notice): void {
    const { brokerId, isPortClosed } = notice
    // The broker has begun its next stop.
    if (!isPortClosed && this.#absences.get(brokerId)?.notice?.isPortClosed) this.#absences.delete(brokerId)
    const absence = this.#absences.get(brokerId) ?? new Absence(this.#nowMs())
    if (!absence.notice?.isPortClosed) absence.closedMs = this.#nowMs() + (isPortClosed ? 0 : UNNOTICED_MS)
    absence.notice = notice
    absence.hasReturned ||= brokerId === this.#broker.nodeId
    this.#absences.set(brokerId, absence)
  }

  /** Whether a Produce request has to be refused. If only some brokers did that, kafkajs would drop the parts whose
   *  leader has moved. So a starting broker refuses as long as the others do, and nobody does beside other programs. */
  mustRepeat(client: Client): boolean {
    const isStarting = !this.#unfenced.has(this.#broker.nodeId)
    if (!client.awaitsResponses || (this.#absences.size === 0 && !isStarting)) return false
    if (isStarting) return isProxied(client) && this.#others.allKnowKafkajs
    const nowMs = this.#nowMs()
    const unnoticed = this.#closed().filter(
      each => nowMs - (each.refreshedMs.get(client) ?? nowMs) < EARLIER_SENDS_MS && each.concerns(client, nowMs)
    )
    if (unnoticed.length === 0 || !this.#others.allKnowKafkajs) return false
    for (const each of unnoticed) each.refused.add(client)
    return true
  }

  /** Whether a transactional producer has to refresh. It would go on asking the absent broker for its coordinator, wait
   *  longer after each refused connection, and at last give up. The refresh delays a part of a send, which would be stored
   *  twice if another part is refused. */
  mustRefresh(client: Client): boolean {
    const nowMs = this.#nowMs()
    const closed = this.#closed()
    const listed = closed.filter(
      each =>
        !each.hasReturned && client.sinceMs < each.closedMs && !each.refreshedMs.has(client) && !each.told.has(client)
    )
    if (listed.length === 0 || closed.some(each => each.concernsId(client, nowMs))) return false
    for (const each of listed) each.told.add(client)
    return true
  }

  /** Called when a client asks for metadata. It asks one broker only, which may also be the absent one. So the refusals
   *  go on until some broker has seen the refresh. */
  refreshes(client: Client): void {
    if (this.#absences.size === 0) return
    const nowMs = this.#nowMs()
    const mayBeRefused = (each: Absence): boolean =>
      (client.wroteMs !== NEVER || !each.refreshedMs.has(client)) && each.concernsId(client, nowMs)
    if (this.#closed().some(mayBeRefused)) {
      this.acceptRefused(client.clientId)
      void this.#others.ask(refreshNotice, { clientId: client.clientId })
    }
    for (const each of this.#absences.values()) each.refreshed(client, nowMs)
  }

  /** Called when a client with this id has refreshed at any broker. */
  acceptRefused(clientId: string): void {
    for (const absence of this.#absences.values()) {
      for (const each of absence.refused) if (each.clientId === clientId) absence.refreshed(each, this.#nowMs())
    }
  }

  /** Whether a Metadata request has to fail. The part that a throttled producer has held back cannot be saved, because
   *  the other parts are answered. Only an error in the refresh keeps that send from resolving. */
  mustFail(client: Client): boolean {
    if (client.wroteMs === NEVER) return false
    const absence = this.#closed().find(
      ({ notice, closedMs, failed }) =>
        this.#nowMs() - closedMs < NOTICING_MS && isAmong(notice?.throttledProducers, client) && !failed.has(client)
    )
    absence?.failed.add(client)
    return absence !== undefined
  }

  #brokersChanged(): void {
    const before = this.#unfenced
    this.#unfenced = this.#findUnfenced()
    // A starting broker sees earlier changes while it catches up.
    if (!this.#unfenced.has(this.#broker.nodeId)) return
    for (const id of before) {
      const isKnown = this.#absences.get(id)?.hasReturned === false
      if (!this.#unfenced.has(id) && !isKnown) this.#absences.set(id, new Absence(this.#nowMs()))
    }
    for (const id of this.#unfenced) if (!before.has(id)) this.#returned(id)
  }

  #returned(brokerId: BrokerId): void {
    const absence = this.#absences.get(brokerId)
    const blockedProducers = absence?.notice?.blockedProducers ?? []
    if (absence?.notice && blockedProducers.length > 0 && this.#nowMs() - absence.sinceMs < BLOCKED_MS) {
      absence.hasReturned = true
      absence.notice = { ...absence.notice, staleProducers: [], throttledProducers: [] }
      void this.#others.askOne(brokerId, stopNotice, { brokerId, isPortClosed: true, blockedProducers })
    } else this.#absences.delete(brokerId)
  }

  #closed(): Absence[] {
    const nowMs = this.#nowMs()
    for (const [id, { sinceMs, hasReturned }] of this.#absences) {
      if (nowMs - sinceMs > (hasReturned ? BLOCKED_MS : METADATA_MAX_AGE_MS)) this.#absences.delete(id)
    }
    return [...this.#absences.values()].filter(each => each.closedMs <= nowMs)
  }

  #findUnfenced(): Set<BrokerId> {
    return new Set([...this.#broker.metadata.image.brokers].filter(([, each]) => !each.fenced).map(([id]) => id))
  }

  #nowMs(): number {
    return this.#broker.clock.monotonicMs()
  }
}

function isAmong(producers: Producers | undefined, { clientId, producerId }: Client): boolean {
  return producers?.some(each => each.clientId === clientId && each.producerId === producerId) ?? false
}
