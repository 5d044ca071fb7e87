// Which partitions the application has paused.
import type { TopicPartitions } from 'kafkajs'
import type { Place } from '../by-topic.ts'

export class Pauses {
  /** A topic can be paused as a whole, including later partitions, while single ones are resumed. */
  readonly #topics = new Map<string, { isPaused: boolean; partitions: Map<number, boolean> }>()

  set(selections: readonly { topic: string; partitions?: number[] }[], isPaused: boolean): void {
    for (const { topic, partitions } of selections) {
      if (partitions === undefined || !this.#topics.has(topic))
        this.#topics.set(topic, { isPaused: isPaused && partitions === undefined, partitions: new Map() })
      for (const each of partitions ?? []) this.#topics.get(topic)!.partitions.set(Number(each), isPaused)
    }
  }

  has({ topic, partition }: Place): boolean {
    const state = this.#topics.get(topic)
    return state?.partitions.get(partition) ?? state?.isPaused ?? false
  }

  among(assignment: readonly TopicPartitions[]): TopicPartitions[] {
    return assignment
      .map(({ topic, partitions }) => ({
        topic,
        partitions: partitions.filter(partition => this.has({ topic, partition }))
      }))
      .filter(each => each.partitions.length > 0)
  }
}
