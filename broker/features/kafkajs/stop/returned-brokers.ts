// Keeps a broker that has just returned out of a consumer's metadata until the consumer has got over its stop.
//
// Whenever its list of brokers changes, kafkajs waits for all its fetchers, and one without partitions sleeps for 5 s.
// For example, broker 2 stops at 0 s, and the consumer waits until 5 s for its fetcher of broker 3. Broker 2 is back at 2 s.
// If the refresh at 5 s lists it, the list has changed again, and the consumer waits until 10 s.
import { CONSUMER_OFFSETS } from '../../../../protocol/constants.ts'
import type { metadata } from '../../../../protocol/messages/metadata.ts'
import type { ResponseDraft } from '../../../../protocol/schema.ts'
import type { BrokerId } from '../../../../protocol/types.ts'
import { KAFKAJS } from '../clients/defaults.ts'
import type { OtherBrokers } from '../clients/other-brokers.ts'
import type { Surroundings } from '../clients/surroundings.ts'

type Response = ResponseDraft<typeof metadata>

/** The refresh follows one sleep, which begins before the broker returns. */
const HIDDEN_MS = KAFKAJS.maxWaitMs

export class ReturnedBrokers {
  readonly #broker: Surroundings
  /** Monotonic times. */
  readonly #returnedMs = new Map<BrokerId, number>()

  constructor(broker: Surroundings, others: OtherBrokers) {
    this.#broker = broker
    let live = others.live
    const everLive = new Set(live)
    broker.metadata.onChange((_, delta) => {
      if (delta.brokers.size === 0) return
      const former = live
      live = others.live
      for (const id of live.filter(each => !former.includes(each))) {
        if (everLive.has(id)) this.#returnedMs.set(id, broker.clock.monotonicMs())
        everLive.add(id)
      }
    })
  }

  /** A broker that leads a partition of the response, or may coordinate the group, stays. */
  hiddenIn(response: Response): Response {
    const { clock, metadata } = this.#broker
    const sinceMs = clock.monotonicMs() - HIDDEN_MS
    const isHidden = (id: BrokerId): boolean =>
      (this.#returnedMs.get(id) ?? sinceMs) > sinceMs &&
      !response.topics?.some(topic => topic.partitions?.some(each => each.leaderId === id)) &&
      !metadata.image.topicsByName.get(CONSUMER_OFFSETS)?.partitions.some(each => each.leader === id)
    return { ...response, brokers: (response.brokers ?? []).filter(each => !isHidden(each.nodeId!)) }
  }
}
