// The pauses and seeks that the application has asked for. They last from run() to stop(), through restarts.
import type { TopicPartitions } from 'kafkajs'
import type { TopicPartition } from '../../../protocol/types.ts'
import { ignore } from '../../cluster/waiting.ts'
import type { AssignedPartition, Seek } from './group/assigned-partition.ts'

/** Without `partitions`, the whole topic. */
export interface Selection {
  readonly topic: string
  readonly partitions?: number[]
}

export class Controls {
  /** Seeks wait here until their partition is assigned. */
  readonly seeks = new Map<string, Seek>()
  /** Set by the current member. The handlers of an earlier one can still resume their partitions. */
  onPausesChanged: () => void = ignore
  /** A topic can be paused as a whole, including later partitions, while single ones are resumed. */
  readonly #topics = new Map<string, { isPaused: boolean; partitions: Map<number, boolean> }>()

  applyTo(partition: AssignedPartition, epoch: number): void {
    const seek = this.seeks.get(partition.key)
    this.seeks.delete(partition.key)
    partition.isPaused = this.isPaused(partition)
    if (seek === undefined || (seek.epoch ?? epoch) !== epoch) return
    partition.seek = { offset: seek.offset }
    partition.seeks++
  }

  limitSeeks(epoch: number): void {
    for (const [key, seek] of this.seeks) if (seek.epoch === undefined) this.seeks.set(key, { ...seek, epoch })
  }

  setPaused(selections: readonly Selection[], isPaused: boolean): void {
    for (const { topic, partitions } of selections) {
      if (partitions === undefined || !this.#topics.has(topic))
        this.#topics.set(topic, { isPaused: isPaused && partitions === undefined, partitions: new Map() })
      for (const each of partitions ?? []) this.#topics.get(topic)!.partitions.set(Number(each), isPaused)
    }
    this.onPausesChanged()
  }

  isPaused({ topic, partition }: TopicPartition): boolean {
    const state = this.#topics.get(topic)
    return state?.partitions.get(partition) ?? state?.isPaused ?? false
  }

  pausedAmong(assignment: readonly TopicPartitions[]): TopicPartitions[] {
    return assignment
      .map(({ topic, partitions }) => ({
        topic,
        partitions: partitions.filter(partition => this.isPaused({ topic, partition }))
      }))
      .filter(each => each.partitions.length > 0)
  }
}
