// Transactional producers that have not refreshed their metadata since a broker has left. kafkajs asks any listed broker
// for its coordinator. It would go on asking the absent one, wait longer after each refused connection, and at last give up.
import type { BrokerId } from '../../../../protocol/types.ts'
import type { Client } from '../clients/client.ts'
import { KAFKAJS } from '../clients/defaults.ts'
import type { Surroundings } from '../clients/surroundings.ts'

/** A broker that is fenced. */
interface Absence {
  readonly sinceMs: number
  /** The connections that have asked for metadata, or were told to. */
  readonly refreshed: WeakSet<Client>
}

export class StaleProducers {
  readonly #broker: Surroundings
  readonly #absences = new Map<BrokerId, Absence>()
  #unfenced: ReadonlySet<BrokerId>

  constructor(broker: Surroundings) {
    this.#broker = broker
    this.#unfenced = this.#findUnfenced()
    broker.metadata.onChange((_image, delta) => {
      if (delta.brokers.size > 0) this.#brokersChanged()
    })
  }

  noteRefresh(client: Client): void {
    for (const each of this.#absences.values()) each.refreshed.add(client)
  }

  /** True once for a connection that is older than an absence. */
  mustRefreshOnce(client: Client): boolean {
    const nowMs = this.#broker.clock.monotonicMs()
    for (const [id, { sinceMs }] of this.#absences) {
      if (nowMs - sinceMs > KAFKAJS.metadataMaxAgeMs) this.#absences.delete(id)
    }
    const listed = [...this.#absences.values()].filter(
      each => client.sinceMs < each.sinceMs && !each.refreshed.has(client)
    )
    for (const each of listed) each.refreshed.add(client)
    return listed.length > 0
  }

  #brokersChanged(): void {
    const before = this.#unfenced
    this.#unfenced = this.#findUnfenced()
    // A starting broker sees earlier changes while it catches up.
    if (!this.#unfenced.has(this.#broker.nodeId)) return
    const sinceMs = this.#broker.clock.monotonicMs()
    for (const id of before.difference(this.#unfenced)) this.#absences.set(id, { sinceMs, refreshed: new WeakSet() })
    for (const id of this.#unfenced.difference(before)) this.#absences.delete(id)
  }

  #findUnfenced(): Set<BrokerId> {
    return new Set([...this.#broker.metadata.image.brokers].filter(([, each]) => !each.fenced).map(([id]) => id))
  }
}
