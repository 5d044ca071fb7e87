// Looks up the offsets of a topic, and deletes its oldest records.
import type { Logger, SeekEntry } from 'kafkajs'
import type { TopicPartition } from '../../../protocol/types.ts'
import type { Requests } from '../../cluster/requests.ts'
import { requestTrim } from '../../operations/requests/topic-changes.ts'
import { END, offsetsAt, queriesAt, START } from '../../operations/requests/topics.ts'
import { errorOf, nonRetriable } from '../errors.ts'
import { int64Of, type OptionsOf, TIMEOUT_MS } from './arguments.ts'
import { newError, type Outcome, settle } from './failures.ts'
import { partitionsOf } from './metadata.ts'

export async function fetchTopicOffsets(requests: Requests, topic: string) {
  const partitions = await partitionsOf(requests, [topic], { mayAppear: true })
  // In this order, a start offset cannot pass the end offset.
  const starts = await lookUp(requests, partitions, START)
  const ends = await lookUp(requests, partitions, END)
  return partitions.map(({ partition }) => {
    const high = String(ends.get(partition))
    return { partition, offset: high, high, low: String(starts.get(partition)) }
  })
}

export async function fetchTopicOffsetsByTimestamp(
  requests: Requests,
  topic: string,
  timestamp?: number
): Promise<SeekEntry[]> {
  const time = Number(int64Of('timestamp', timestamp ?? END))
  const partitions = await partitionsOf(requests, [topic], { mayAppear: true })
  // In this order, a record that arrives between the lookups is not skipped.
  const ends = await lookUp(requests, partitions, END)
  const found = await lookUp(requests, partitions, time)
  return partitions.map(({ partition }) => {
    const offset = found.get(partition) ?? -1
    return { partition, offset: String(offset < 0 ? ends.get(partition) : offset) }
  })
}

async function lookUp(requests: Requests, partitions: readonly TopicPartition[], timestamp: number) {
  const found = await offsetsAt(requests, queriesAt(partitions, timestamp), 'read_committed')
  return new Map(found.map(each => [each.partition, each.offset]))
}

export async function deleteTopicRecords(
  requests: Requests,
  { topic, partitions }: OptionsOf<'deleteTopicRecords'>,
  logger: Logger
): Promise<void> {
  const given = new Map(partitions.map(each => [each.partition, each.offset]))
  const starts = new Map(partitions.map(each => [each.partition, Number(int64Of('offset', each.offset))]))
  const startOf = (partition: number): number => starts.get(partition)!
  await checkPartitions(requests, topic, partitions)
  const { failed, exhausted } = await settle<Outcome & TopicPartition>(requests, [], async previous => {
    const open = previous?.map(each => each.partition) ?? [...given.keys()]
    const results = await requestTrim(
      requests,
      open.map(partition => ({ topic, partition, offset: startOf(partition) })),
      TIMEOUT_MS
    )
    for (const { partition, lowWatermark } of results) {
      if (startOf(partition) === END || startOf(partition) >= lowWatermark) continue
      logger.warn('Nothing was deleted, because the partition starts after this offset', {
        topic,
        partition,
        offset: given.get(partition)
      })
    }
    return results
  })
  if (failed.length === 0) return
  const cause = newError('KafkaJSDeleteTopicRecordsError', {
    partitions: failed.map(({ partition, errorCode }) => ({
      partition,
      offset: given.get(partition),
      error: errorOf(errorCode)
    }))
  })
  throw exhausted ? newError('KafkaJSNumberOfRetriesExceeded', cause, exhausted) : nonRetriable(cause)
}

/** A call with a wrong partition deletes nothing. */
async function checkPartitions(requests: Requests, topic: string, entries: readonly SeekEntry[]): Promise<void> {
  const known = new Set((await partitionsOf(requests, [topic], { mayAppear: true })).map(each => each.partition))
  const missing = entries.filter(each => !known.has(each.partition))
  if (missing.length === 0) return
  const error = newError('KafkaJSBrokerNotFound', 'Could not find the leader for the partition', { retriable: false })
  throw newError('KafkaJSDeleteTopicRecordsError', {
    partitions: missing.map(({ partition, offset }) => ({ partition, offset, error }))
  })
}
