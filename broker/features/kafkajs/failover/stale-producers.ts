// Producers that have not refreshed their metadata since another broker has stopped. Their writes are never refused for
// that: if one broker refuses a part of a send and another accepts one, kafkajs drops records.
import type { stopNotice } from '../../../../protocol/cluster/kafkajs-messages.ts'
import type { RequestOf } from '../../../../protocol/schema.ts'
import type { BrokerId } from '../../../../protocol/types.ts'
import { type Client, NEVER } from '../clients/client.ts'
import { KAFKAJS } from '../clients/defaults.ts'
import type { Surroundings } from '../clients/surroundings.ts'
import { NOTICE_VALID_MS } from '../stop/timeline.ts'

type Notice = RequestOf<typeof stopNotice>

/** A broker that is fenced. */
interface Absence {
  /** From then on, the broker accepts no connections. */
  closedMs: number
  notice: Notice | null
  /** The connections that have asked for metadata, or were told to. */
  readonly refreshed: WeakSet<Client>
}

export class StaleProducers {
  readonly #broker: Surroundings
  readonly #absences = new Map<BrokerId, Absence>()
  /** The throttled producers whose refresh has got an error. */
  readonly #failed = new WeakSet<Client>()
  #unfenced: ReadonlySet<BrokerId>

  constructor(broker: Surroundings) {
    this.#broker = broker
    this.#unfenced = this.#findUnfenced()
    broker.metadata.onChange((_image, delta) => {
      if (delta.brokers.size > 0) this.#brokersChanged()
    })
  }

  noticed(notice: Notice): void {
    const absence = this.#absences.get(notice.brokerId) ?? this.#addAbsence(notice.brokerId)
    if (!absence.notice?.isPortClosed) absence.closedMs = this.#nowMs() + (notice.isPortClosed ? 0 : NOTICE_VALID_MS)
    absence.notice = notice
  }

  noteRefresh(client: Client): void {
    for (const each of this.#absences.values()) each.refreshed.add(client)
  }

  /** True once for a transactional producer that still lists an absent broker. It would go on asking that one for its
   *  coordinator, wait longer after each refused connection, and at last give up. */
  mustRefreshOnce(client: Client): boolean {
    const listed = this.#closed().filter(each => client.sinceMs < each.closedMs && !each.refreshed.has(client))
    for (const each of listed) each.refreshed.add(client)
    return listed.length > 0
  }

  /** True once for a producer that a quota made hold back a part of a send until its broker was gone. That part cannot be
   *  saved, because the others are answered. Only an error in the refresh keeps the send from resolving. */
  mustFailOnce(client: Client): boolean {
    if (client.wroteMs === NEVER || this.#failed.has(client)) return false
    const wasThrottled = this.#closed()
      .filter(each => this.#nowMs() - each.closedMs < 2 * NOTICE_VALID_MS)
      .flatMap(each => each.notice?.throttledProducers ?? [])
      .some(each => each.clientId === client.clientId && each.producerId === client.producerId)
    if (wasThrottled) this.#failed.add(client)
    return wasThrottled
  }

  #brokersChanged(): void {
    const before = this.#unfenced
    this.#unfenced = this.#findUnfenced()
    // A starting broker sees earlier changes while it catches up.
    if (!this.#unfenced.has(this.#broker.nodeId)) return
    for (const id of before) if (!this.#unfenced.has(id) && !this.#absences.has(id)) this.#addAbsence(id)
    for (const id of this.#unfenced) if (!before.has(id)) this.#absences.delete(id)
  }

  #addAbsence(brokerId: BrokerId): Absence {
    const absence = { closedMs: this.#nowMs() + NOTICE_VALID_MS, notice: null, refreshed: new WeakSet<Client>() }
    this.#absences.set(brokerId, absence)
    return absence
  }

  #closed(): Absence[] {
    const nowMs = this.#nowMs()
    for (const [id, { closedMs }] of this.#absences) {
      if (nowMs - closedMs > KAFKAJS.metadataMaxAgeMs) this.#absences.delete(id)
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
