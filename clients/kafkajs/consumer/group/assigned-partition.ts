// The state of a partition during one generation of the group.
import { keyOf, type Place } from '../../by-topic.ts'
import { PartitionBuffer } from '../../fetch/partition-buffer.ts'

export class AssignedPartition implements Place {
  readonly topic: string
  readonly partition: number
  readonly key: string
  readonly buffer: PartitionBuffer
  /** The offset of the next record to handle, or -1 until it is known. */
  position = -1
  /** Where reading has started, while that is neither committed nor the beginning of the log. */
  uncommittedStart: number | undefined
  /** The target of a seek that has not been applied. -1 and -2 stand for the end and the beginning. */
  seek: { readonly offset: number } | undefined
  /** Counts the seeks, so that a handler can tell that its batch is stale. */
  seeks = 0
  /** True from a commit by the application until the handler next makes progress. Automatic commits leave it alone. */
  hasManualCommit = false
  isPaused = false
  /** True between a failure of the handler and the next attempt. */
  isBackingOff = false

  constructor(place: Place) {
    this.topic = place.topic
    this.partition = place.partition
    this.key = keyOf(place)
    this.buffer = new PartitionBuffer(place)
  }

  at(offset: number): Place & { offset: number } {
    return { topic: this.topic, partition: this.partition, offset }
  }

  get isOutOfRange(): boolean {
    return this.buffer.chunks.length === 0 && this.buffer.failure?.type === 'OFFSET_OUT_OF_RANGE'
  }

  get needsPosition(): boolean {
    return this.position < 0 || this.seek !== undefined || this.isOutOfRange
  }
}
