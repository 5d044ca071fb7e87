// The state of a partition from its assignment until the member gives it up.
import { ErrorCode } from '../../../../protocol/errors.ts'
import type { TopicPartition } from '../../../../protocol/types.ts'
import { keyOf } from '../../../cluster/by-topic.ts'
import { hasErrorCode } from '../../../cluster/errors.ts'
import { PartitionBuffer } from '../../../cluster/fetch/partition-buffer.ts'
import type { Sought } from './start.ts'

export interface Seek {
  /** -1 and -2 stand for the end and the beginning. */
  readonly offset: number
  /** For a partition that the member does not have: the only generation or epoch in which the seek applies. */
  readonly epoch?: number
}

export interface FailedRecord {
  readonly offset: number
  readonly attempts: number
  readonly error: Error
}

export class AssignedPartition implements TopicPartition {
  readonly topic: string
  readonly partition: number
  /** Brokers before Apache Kafka 2.8 have none. */
  readonly topicId: string | undefined
  readonly key: string
  readonly buffer: PartitionBuffer
  /** The offset of the next record to handle, or -1 until it is known. */
  position = -1
  /** Where reading has started, while that is neither committed nor the beginning of the log. */
  uncommittedStart: number | undefined
  /** A seek that has not been applied. */
  seek: Seek | undefined
  /** The last seek that was applied, until the next commit. */
  sought: Sought | undefined
  /** The offset of the last seek that was applied, also after a commit. */
  soughtOffset: number | undefined
  /** Counts the seeks, so that a handler can tell that its batch is stale. */
  seeks = 0
  /** True from a commit by the application until the handler next makes progress. Automatic commits leave it alone. */
  hasManualCommit = false
  isPaused = false
  /** True between a failure of the handler and the next attempt. */
  isBackingOff = false
  /** True once `onPartitionsAssigned` has returned. */
  isReady = false
  /** The offset after the last record that a handler has got. */
  deliveredTo = 0
  /** True while its committed offset is committed again. */
  isRenewing = false
  /** When the coordinator asked for the partition (KIP-848). */
  revokedMs: number | undefined
  /** When a handler last advanced the position, in milliseconds since 1970. */
  progressAt: number | null = null
  #failed: { readonly record: FailedRecord; readonly position: number } | undefined

  constructor(place: TopicPartition & { topicId?: string | undefined }) {
    this.topicId = place.topicId
    this.topic = place.topic
    this.partition = place.partition
    this.key = keyOf(place)
    this.buffer = new PartitionBuffer(place)
  }

  at(offset: number): TopicPartition & { offset: number } {
    return { topic: this.topic, partition: this.partition, offset }
  }

  /** The record whose handler has failed, for as long as the position has not moved. */
  get failure(): FailedRecord | undefined {
    return this.#failed?.position === this.position ? this.#failed.record : undefined
  }

  noteFailure(record: FailedRecord | undefined): void {
    this.#failed = record && { record, position: this.position }
  }

  get isRevoked(): boolean {
    return this.revokedMs !== undefined
  }

  get isOutOfRange(): boolean {
    return this.buffer.chunks.length === 0 && hasErrorCode(this.buffer.failure, ErrorCode.OFFSET_OUT_OF_RANGE)
  }

  get needsPosition(): boolean {
    return this.position < 0 || this.seek !== undefined || this.isOutOfRange
  }
}
