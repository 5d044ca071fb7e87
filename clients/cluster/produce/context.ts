// What an interface of the client provides for its producer: partitions, codecs, limits, retries and an observer.
import type { RecordContent } from '../../../protocol/records/builder.ts'
import type { Purpose } from '../broker.ts'
import type { Cluster } from '../cluster.ts'
import type { TopicMetadata } from '../topics.ts'
import type { Failures } from '../waiting.ts'

export interface ProducerRecord extends RecordContent {
  /** By default, the time at which it is added to a batch. */
  readonly timestamp: number | undefined
  /** An estimate; see `estimatedBytes`. */
  readonly bytes: number
}

export interface Limits {
  readonly timeoutMs: number
  readonly maxBytes: number
  readonly isTimeoutHard: boolean
  readonly isSizeHard: boolean
}

/** Without a partition, the metadata of the topic is missing. */
export interface TopicOrPartition {
  readonly topic: string
  readonly partition?: number
}

export interface ProduceObserver {
  /** `failures` counts the earlier attempts. `isFirst` is true if the partition was working until now. */
  onRetry(error: Error, where: TopicOrPartition, failures: number, isFirst: boolean): void
  onGiveUp(error: Error, where: TopicOrPartition): void
}

export interface ProducerContext {
  readonly cluster: Cluster
  readonly purpose?: Purpose
  readonly limits: Limits
  /** The timeout of a request, or `limits.timeoutMs` if that is shorter. */
  readonly timeoutMs: number
  /** Sends are combined into batches up to this size. Default: what the link and the topic allow. */
  readonly maxBatchBytes?: number | undefined
  /** With one request in flight for each partition, retries keep their order even without idempotence. */
  readonly isSequential: boolean
  readonly observer?: ProduceObserver
  /** Gets only the records of its own interface. May throw. */
  partitioner(topic: TopicMetadata, record: ProducerRecord): number
  compress(codec: number, records: Buffer): Promise<Buffer>
  /** Counts a failure that may pass. Returns the error for the sends if there is to be no further attempt. */
  countFailure(failures: Failures, error: Error, topic: string): Error | undefined
}

const RECORD_OVERHEAD_BYTES = 12
const HEADER_OVERHEAD_BYTES = 3

/** With one byte for each character. */
export function estimatedBytes({ key, value, headers = [] }: RecordContent): number {
  let bytes = RECORD_OVERHEAD_BYTES + (key?.length ?? 0) + (value?.length ?? 0)
  for (const each of headers) bytes += HEADER_OVERHEAD_BYTES + each.key.length + (each.value?.length ?? 0)
  return bytes
}

export function bytesOf(records: readonly ProducerRecord[]): number {
  let bytes = 0
  for (const each of records) bytes += each.bytes
  return bytes
}
