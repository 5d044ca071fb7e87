// Reads the dead-letter topic of a share group (KIP-1191), and finds the dead letters that have not been redriven yet.
import { ErrorCode } from '../../protocol/errors.ts'
import { WORKER_ERROR_HEADER } from '../../protocol/messages/share-acknowledge.ts'
import type { LogRecord } from '../../protocol/records/records.ts'
import type { Offset, TopicPartition } from '../../protocol/types.ts'
import { ofGroup, settingsOf } from '../remote/configs.ts'
import { unlessDenied } from '../remote/denied.ts'
import { boundsOf } from '../remote/places.ts'
import { type Remote, ResponseError } from '../remote/remote.ts'
import { shareOffsets } from '../remote/share-offsets.ts'
import { type TopicInfo, topicsOf } from '../remote/topics.ts'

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

export interface DeadLetterStatus {
  /** Null if the group has no dead-letter topic. */
  readonly topic: string | null
  /** The number of dead letters that have not been redriven yet; null if the number cannot be determined. */
  readonly pending: number | null
}

export interface PendingSpan extends TopicPartition {
  readonly from: Offset
  readonly to: Offset
}

export const DEAD_LETTER_TOPIC = 'errors.deadletterqueue.topic.name'
const PROGRESS_SUFFIX = '.redrive'

/** Returns the name of the share group whose start offsets store the redrive progress of `group`. A consumer group is
 *  not used for this, because a consumer group's committed offsets expire, and the next redrive would then send
 *  everything again. */
export const progressGroupOf = (group: string): string => group + PROGRESS_SUFFIX

export const isProgressGroup = ({ group, type }: { group: string; type: string }): boolean =>
  type === 'share' && group.endsWith(PROGRESS_SUFFIX)

/** Returns null for a record without the headers of a dead letter. */
export function deadLetterOf(record: LogRecord): DeadLetter | null {
  const header = (name: string): string =>
    record.headers.find(each => each.key === `__dlq.errors.${name}`)?.value?.toString() ?? ''
  if (header('topic') === '' || !/^\d{1,9}$/.test(header('partition')) || !/^\d{1,15}$/.test(header('offset')))
    return null
  return {
    topic: header('topic'),
    partition: Number(header('partition')),
    offset: Number(header('offset')),
    group: header('group'),
    deliveries: Number.parseInt(header('delivery.count'), 10) || 0,
    reason: record.headers.find(each => each.key === WORKER_ERROR_HEADER)?.value?.toString() ?? header('message'),
    record
  }
}

export async function deadLetterTopicOf(remote: Remote, group: string): Promise<string | null> {
  const [settings = []] = await settingsOf(remote, [ofGroup(group)], [DEAD_LETTER_TOPIC])
  return settings[0]?.value || null
}

/** Returns null if the user may not read the settings of the group. */
export async function deadLetterStatus(remote: Remote, group: string): Promise<DeadLetterStatus | null> {
  const topic = await unlessDenied(deadLetterTopicOf(remote, group), undefined)
  if (topic === undefined) return null
  if (topic === null) return { topic, pending: null }
  const info = (await topicsOf(remote, null)).find(each => each.name === topic)
  const isReadable = info?.partitions.every(each => each.leader >= 0)
  const spans = info && isReadable ? await unlessDenied(pendingSpans(remote, group, info), null) : null
  return { topic, pending: spans === null ? null : offsetCount(spans) }
}

export function offsetCount(spans: readonly PendingSpan[]): number {
  return spans.reduce((sum, { from, to }) => sum + to - from, 0)
}

export async function pendingSpans(remote: Remote, group: string, info: TopicInfo): Promise<readonly PendingSpan[]> {
  const topic = info.name
  const partitions = info.partitions.map(each => each.partition)
  const progress = await remote.persist(async () => {
    const offsets = await shareOffsets(remote, progressGroupOf(group), [{ topicName: topic, partitions }])
    // A failed offset lookup must not be treated as "no offset", because the redrive would then start from the
    // beginning.
    const failed = offsets.find(each => each.errorCode !== ErrorCode.NONE)
    if (failed !== undefined) throw new ResponseError(failed.errorCode, `group ${progressGroupOf(group)}`)
    return new Map(offsets.map(each => [each.partition, each.offset]))
  })
  const bounds = await boundsOf(
    remote,
    partitions.map(partition => ({ topic, partition }))
  )
  return bounds.map(({ partition, start, end }) => {
    return { topic, partition, from: Math.min(end, Math.max(start, progress.get(partition) ?? start)), to: end }
  })
}
