// Offsets before which consumers have to wait, until a tool has moved their groups past them (clients/operations/replace/).
// Holds are only in memory and expire by themselves: without one, a group repeats records, but loses none.
import type { PartitionRange } from '../../protocol/calls/replacement.ts'
import type { Offset, Uuid } from '../../protocol/types.ts'
import type { Clock } from '../runtime/clock.ts'
import type { Partition } from './partition/partition.ts'

const HOLD_MS = 10_000

export class ReadHolds {
  readonly #clock: Clock
  readonly #byTopic = new Map<Uuid, { readonly untilMs: number; readonly ranges: Map<number, PartitionRange> }>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Replaces the holds of the topic. */
  set(topicId: Uuid, holds: readonly PartitionRange[]): void {
    const ranges = new Map(holds.map(each => [each.partition, each]))
    if (ranges.size === 0) this.#byTopic.delete(topicId)
    else this.#byTopic.set(topicId, { untilMs: this.#clock.monotonicMs() + HOLD_MS, ranges })
  }

  /** Where a read ends that begins at `from`, and would otherwise end at `upto`. */
  endOfRead({ topicId, topicPartition }: Partition, from: Offset, upto: Offset): Offset {
    const held = this.#byTopic.size === 0 ? undefined : this.#byTopic.get(topicId)
    if (held === undefined) return upto
    if (this.#clock.monotonicMs() > held.untilMs) {
      this.#byTopic.delete(topicId)
      return upto
    }
    const range = held.ranges.get(topicPartition.partition)
    return range !== undefined && from < range.to ? Math.min(upto, range.from) : upto
  }
}
