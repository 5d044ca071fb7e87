// Makes kafkajs leave a gateway that is degraded because it is slow, where forwarding would keep every request slow. The
// client gets Kafka's usual errors, and its next metadata names another gateway. A producer with acks=0 gets no
// response, so it stays until its metadata expires.
import { type Client, NEVER } from '../clients/client.ts'
import type { Surroundings } from '../clients/surroundings.ts'

export class SlowBroker {
  readonly #broker: Surroundings
  /** The connections that were told to refresh their metadata during this degradation. */
  #told = new WeakSet<Client>()

  constructor(broker: Surroundings) {
    this.#broker = broker
    broker.health.onVerdict(() => {
      if (broker.health.ownDegradation === undefined) this.#told = new WeakSet()
    })
  }

  /** Forwarding needs no disk, so a slow disk does not count. */
  get isSlow(): boolean {
    return this.#broker.health.ownDegradation?.cause === 'slow'
  }

  mustRefreshOnce(client: Client): boolean {
    if (!this.isSlow || client.isForwarded || this.#told.has(client)) return false
    this.#told.add(client)
    client.forwardedMs = NEVER
    return true
  }
}
