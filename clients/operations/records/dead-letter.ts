// The format of a dead letter (KIP-1191), which queues and the consumers of `moldau/kafkajs` both write.
import { WORKER_ERROR_HEADER } from '../../../protocol/messages/share-acknowledge.ts'
import type { LogRecord } from '../../../protocol/records/records.ts'
import type { Offset, TopicPartition } from '../../../protocol/types.ts'

const PREFIX = '__dlq.errors.'

/** `topic`, `partition` and `offset` identify the original record. */
export interface DeadLetter extends TopicPartition {
  readonly offset: Offset
  readonly group: string
  readonly deliveries: number
  /** The worker's error if it gave one, and otherwise the broker's text. */
  readonly reason: string
  /** The record in the dead-letter topic. It has the original key and value only if the group is configured to copy
   *  them. */
  readonly record: LogRecord
}

/** Returns null for a record without the headers of a dead letter. */
export function deadLetterOf(record: LogRecord): DeadLetter | null {
  const header = (name: string): string =>
    record.headers.findLast(each => each.key === PREFIX + name)?.value?.toString() ?? ''
  if (header('topic') === '' || !/^\d{1,9}$/.test(header('partition')) || !/^\d{1,15}$/.test(header('offset')))
    return null
  return {
    topic: header('topic'),
    partition: Number(header('partition')),
    offset: Number(header('offset')),
    group: header('group'),
    deliveries: Number.parseInt(header('delivery.count'), 10) || 0,
    reason: record.headers.findLast(each => each.key === WORKER_ERROR_HEADER)?.value?.toString() ?? header('message'),
    record
  }
}

/** Empty for a queue's dead letter that Apache Kafka or a release before 0.6.0 has written. */
export function originalHeaders({ record }: DeadLetter): LogRecord['headers'] {
  return record.headers.filter(({ key }) => !key.startsWith(PREFIX) && key !== WORKER_ERROR_HEADER)
}
