// Notices topics that get partitions, and makes their kafkajs consumers join again. A heartbeat would tell them only
// after 3 s. kafkajs treats REBALANCE_IN_PROGRESS in a Fetch response as it does in that of a heartbeat: it finishes and
// commits the batches that it has, and joins.
import type { Surroundings } from './clients/surroundings.ts'

/** Fetches that arrive within this time are answered at its end. So the other brokers know the partitions before a
 *  member asks for them, and no Fetch that follows the join is refused. */
const NOTICE_MS = 300
/** The members that a Fetch has told have joined by then, unless a handler holds them up. */
const JOINING_MS = 6000

export class GrownTopics {
  readonly #broker: Surroundings
  /** For each topic that has grown lately, the monotonic time at which its consumers are told. */
  readonly #noticeMs = new Map<string, number>()

  constructor(broker: Surroundings) {
    this.#broker = broker
  }

  get isEmpty(): boolean {
    return this.#noticeMs.size === 0
  }

  watch(): void {
    const { metadata } = this.#broker
    const counts = new Map([...metadata.image.topicsById].map(([topicId, topic]) => [topicId, topic.partitions.length]))
    metadata.onChange((image, delta) => {
      for (const { topicId } of delta.deletedTopics.values()) counts.delete(topicId)
      for (const topicId of delta.partitions.keys()) {
        const topic = image.topicsById.get(topicId)
        if (topic === undefined) continue
        const { length } = topic.partitions
        const before = counts.get(topicId) ?? length
        counts.set(topicId, length)
        if (length > before) this.#grew(topic.name, before, length)
      }
    })
  }

  /** When a Fetch for `topic` that arrived at `receivedMs` is to be refused. Null if it is served. */
  refusalMs(topic: string, receivedMs: number): number | null {
    const noticeMs = this.#noticeMs.get(topic)
    return noticeMs !== undefined && receivedMs < noticeMs ? noticeMs : null
  }

  #grew(topic: string, before: number, count: number): void {
    const { clock, groups } = this.#broker
    groups.topicGrew(topic, before, count)
    const noticeMs = clock.monotonicMs() + NOTICE_MS
    this.#noticeMs.set(topic, noticeMs)
    clock.after(JOINING_MS, () => {
      if (this.#noticeMs.get(topic) === noticeMs) this.#noticeMs.delete(topic)
    })
  }
}
