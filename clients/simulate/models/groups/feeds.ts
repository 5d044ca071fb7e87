// The topics to which the members of consumer and streams groups subscribe. These topics have no records. During a run,
// one topic gets more partitions, and another topic is created.
import { allKeysOf } from '../../checkers/groups/partition-keys.ts'
import type { Courier } from '../../world/courier.ts'
import { addPartitions, createOwnTopic } from '../delivery.ts'

export const GROWING_FEED = 'feed-growing'
export const FIXED_FEED = 'feed-fixed'
export const LATE_FEED = 'feed-late'
/** The coordinator of the streams group creates this topic, with as many partitions as FIXED_FEED has. */
export const REPARTITION_TOPIC = 'counter-repartition'

const FIRST_COUNT = 2
/** Topics with their new numbers of partitions. */
export const FEED_CHANGES: readonly (readonly [string, number])[] = [
  [GROWING_FEED, 3],
  [GROWING_FEED, 5],
  [LATE_FEED, 1]
]

export class Feeds {
  /** The number of changes so far. */
  version = 0
  readonly #courier: Courier
  readonly #counts = new Map([GROWING_FEED, FIXED_FEED, REPARTITION_TOPIC].map(topic => [topic, FIRST_COUNT]))

  constructor(courier: Courier) {
    this.#courier = courier
  }

  async create(): Promise<void> {
    for (const topic of [GROWING_FEED, FIXED_FEED]) await createOwnTopic(this.#courier, topic, {}, FIRST_COUNT)
  }

  /** Makes the next change. */
  async change(): Promise<void> {
    const [topic, count] = FEED_CHANGES[this.version] as [string, number]
    if (this.#counts.has(topic)) await addPartitions(this.#courier, topic, count)
    else await createOwnTopic(this.#courier, topic, {}, count)
    this.#counts.set(topic, count)
    this.version++
  }

  partitionsOf(topics: readonly string[]): string[] {
    return topics.flatMap(topic => allKeysOf(topic, this.#counts.get(topic) ?? 0))
  }
}
