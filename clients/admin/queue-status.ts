// The state of a queue, as reported by the leaders of its partitions. Only moldau brokers report this state.
import { ErrorCode } from '../../protocol/errors.ts'
import type { Offset, TimestampMs, TopicPartition } from '../../protocol/types.ts'
import type { Remote } from '../remote/remote.ts'
import { END, type ListedOffset, listedOffsets } from '../remote/topics.ts'
import { byTopicAndPartition, ledPartitions } from './group-positions.ts'

export interface QueuePartition extends TopicPartition {
  readonly waiting: number
  readonly delayed: number
  readonly inWork: number
  /** Records that are rejected or out of deliveries, and whose dead letters are not written yet. */
  readonly awaitingDeadLetter: number
  readonly deadLetterFault: string | null
  /** The time at which the leader began to count the totals below. The totals are kept only in memory. */
  readonly countedSinceMs: TimestampMs
  readonly accepted: number
  /** Deliveries that were released or whose lock has expired. */
  readonly returned: number
  /** Records that were rejected or have reached the delivery limit. */
  readonly failed: number
}

/** Consecutive unfinished records that are in the same state. */
export interface QueueRange extends TopicPartition {
  readonly firstOffset: Offset
  readonly lastOffset: Offset
  readonly state: string
  readonly deliveries: number
  readonly memberId: string | null
  readonly inWorkMs: number | null
  readonly dueMs: TimestampMs | null
}

export interface QueueStatus {
  /** Omits each partition whose leader is missing or does not report the state. */
  readonly partitions: QueuePartition[]
  /** The records that workers have held longest come first. Omits records that wait for their first delivery. */
  readonly ranges: QueueRange[]
}

type LeaderView = ListedOffset['sharePartitions'][number] & TopicPartition

const STATE_NAMES: Readonly<Record<string, string>> = { acquired: 'in work', archiving: 'awaiting dead letter' }

export async function queueStatus(
  remote: Remote,
  group: string,
  partitions: readonly TopicPartition[]
): Promise<QueueStatus> {
  const led = await ledPartitions(remote, partitions)
  const queries = led.map(({ topic, partition }) => ({ topic, partition, timestamp: END }))
  const views = (await listedOffsets(remote, queries, { shareGroupId: group }))
    .flatMap(({ topic, partition, sharePartitions }) => sharePartitions.map(view => ({ ...view, topic, partition })))
    .filter(each => each.errorCode === ErrorCode.NONE)
    .sort(byTopicAndPartition)
  const ranges = views.flatMap(rangesOf).sort((a, b) => (b.inWorkMs ?? -1) - (a.inWorkMs ?? -1))
  return { partitions: views.map(countsOf), ranges }
}

function countsOf(view: LeaderView): QueuePartition {
  return {
    topic: view.topic,
    partition: view.partition,
    waiting: view.waiting,
    delayed: view.delayed,
    inWork: view.acquired,
    awaitingDeadLetter: view.archiving,
    deadLetterFault: view.deadLetterFault || null,
    countedSinceMs: view.countedSinceMs,
    accepted: view.accepted,
    returned: view.released + view.expired,
    failed: view.rejected + view.exhausted
  }
}

function rangesOf({ topic, partition, ranges }: LeaderView): readonly QueueRange[] {
  return ranges
    .filter(each => each.state !== 'waiting' || each.deliveryCount > 0)
    .map(each => ({
      topic,
      partition,
      firstOffset: each.firstOffset,
      lastOffset: each.lastOffset,
      state: STATE_NAMES[each.state] ?? each.state,
      deliveries: each.deliveryCount,
      memberId: each.memberId || null,
      inWorkMs: each.state === 'acquired' ? each.heldMs : null,
      dueMs: each.state === 'delayed' ? each.notBeforeMs : null
    }))
}
