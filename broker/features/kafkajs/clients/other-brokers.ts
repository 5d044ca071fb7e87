// Sends moldau's own requests about kafkajs (protocol/cluster/kafkajs-messages.ts) to all other live brokers.
import { isFailure } from '../../../../protocol/failure.ts'
import type { Api, RequestDraft, ResponseOf } from '../../../../protocol/schema.ts'
import type { BrokerId } from '../../../../protocol/types.ts'
import { addressOfBroker } from '../../../controller/links.ts'
import { PeerLink } from '../../../net/peers.ts'
import { knowsKafkajs, type Surroundings } from './surroundings.ts'

const RESPONSE_MS = 750

export class OtherBrokers {
  readonly #broker: Surroundings
  readonly #links = new Map<BrokerId, PeerLink>()
  readonly #timeoutMs: number
  #isClosed = false

  constructor(broker: Surroundings, timeoutMs = RESPONSE_MS) {
    this.#timeoutMs = timeoutMs
    this.#broker = broker
  }

  get live(): BrokerId[] {
    const { metadata, nodeId } = this.#broker
    const others = [...metadata.image.brokers].filter(([id]) => id !== nodeId)
    return others.filter(([, each]) => !each.fenced && !each.inControlledShutdown).map(([id]) => id)
  }

  /** False beside a node of Apache Kafka. */
  get allKnowKafkajs(): boolean {
    return this.live.every(id => knowsKafkajs(this.#broker, id))
  }

  /** The result has null for each broker that does not respond, or does not know the request. */
  ask<A extends Api>(api: A, request: RequestDraft<A>): Promise<(ResponseOf<A> | null)[]> {
    return Promise.all(this.live.map(id => this.askOne(id, api, request)))
  }

  close(): void {
    this.#isClosed = true
    for (const link of this.#links.values()) link.close()
  }

  async askOne<A extends Api>(brokerId: BrokerId, api: A, request: RequestDraft<A>): Promise<ResponseOf<A> | null> {
    if (this.#isClosed || !knowsKafkajs(this.#broker, brokerId)) return null
    const { network, clock, nodeId } = this.#broker
    const link =
      this.#links.get(brokerId) ??
      new PeerLink({
        network,
        clock,
        clientId: `broker-${nodeId}-kafkajs-${brokerId}`,
        address: () => addressOfBroker(brokerId, this.#broker),
        timeoutMs: () => this.#timeoutMs,
        checksIdle: true
      })
    this.#links.set(brokerId, link)
    try {
      return await link.send(api, 0, request)
    } catch (error) {
      if (!isFailure(error)) throw error
      return null
    }
  }
}
