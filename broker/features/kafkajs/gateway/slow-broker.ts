// Makes kafkajs leave a broker that is degraded because it is slow, where forwarding would keep every request slow.
// Consumers get Kafka's usual errors. Producers that are idempotent without transactions, or use acks=0, cannot be moved:
// an error would make them lose records, or store them twice.
import type { produce } from '../../../../protocol/messages/produce.ts'
import { NO_PRODUCER_ID } from '../../../../protocol/records/batch.ts'
import type { RequestOf, ResponseDraft } from '../../../../protocol/schema.ts'
import { type Client, NEVER } from '../clients/client.ts'
import { isStored, refusalOf } from '../clients/produce-responses.ts'
import { leaderOf, type Surroundings } from '../clients/surroundings.ts'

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

  /** Answers one forwarded request of a plain producer with an error. It is stored, so kafkajs may drop or repeat it. */
  responseFor(
    client: Client,
    request: RequestOf<typeof produce>,
    response: ResponseDraft<typeof produce>
  ): ResponseDraft<typeof produce> {
    if (request.acks === 0 || client.producerId !== NO_PRODUCER_ID) return response
    const hasMoved = request.topicData.some(({ name, partitionData }) =>
      partitionData.some(({ index }) => leaderOf(this.#broker, name, index)?.leader !== this.#broker.nodeId)
    )
    return isStored(response) && hasMoved && this.mustRefreshOnce(client) ? refusalOf(request) : response
  }
}
