// The state of a queue, as reported by the leaders of its partitions. Only moldau brokers report this state.
import { isUtf8 } from 'node:buffer'
import { ErrorCode } from '../../protocol/errors.ts'
import type { Offset, TimestampMs, TopicPartition } from '../../protocol/types.ts'
import { byTopicAndPartition, ledPartitions } from './group-positions.ts'
import type { Remote } from './requests/remote.ts'
import { END, type ListedOffset, listedOffsets, queriesAt } from './requests/topics.ts'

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
  /** Records that wait for an earlier record of their key. */
  readonly blocked: number
  readonly stall: QueueStall | null
  /** The records that have failed without a dead letter since the last offset reset, and the latest of them. */
  readonly discarded: { readonly count: number; readonly offset: Offset; readonly timeMs: TimestampMs } | null
}

/** Why a leader withholds records. */
interface QueueStall {
  readonly reason: string
  readonly forMs: number
  /** The first record that contributes to the stall. */
  readonly offset: Offset | null
}

/** A key of an ordered queue, and the record for which its backlog waits. */
export interface BlockedKey extends TopicPartition {
  /** The result of `keyText`. Null without Read on the topic. */
  readonly key: string | null
  readonly backlog: number
  readonly offset: Offset
  readonly state: string
  readonly deliveries: number
  readonly dueMs: TimestampMs | null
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
  /** Up to 20 keys of each partition. The most deliveries come first, then the longest backlogs. */
  readonly blockedKeys: BlockedKey[]
}

export type LeaderView = ListedOffset['sharePartitions'][number] & TopicPartition & { readonly highWatermark: Offset }

const STATE_NAMES: Readonly<Record<string, string>> = { acquired: 'in work', archiving: 'awaiting dead letter' }

export async function leaderViews(
  remote: Remote,
  group: string,
  partitions: readonly TopicPartition[],
  includeLastErrors = false
): Promise<LeaderView[]> {
  const led = await ledPartitions(remote, partitions)
  const queries = queriesAt(led, END)
  return (await listedOffsets(remote, queries, { shareGroupId: group, includeLastErrors }))
    .flatMap(({ topic, partition, offset, sharePartitions }) =>
      sharePartitions.map(view => ({ ...view, topic, partition, highWatermark: offset }))
    )
    .filter(each => each.errorCode === ErrorCode.NONE)
    .sort(byTopicAndPartition)
}

export async function queueStatus(
  remote: Remote,
  group: string,
  partitions: readonly TopicPartition[]
): Promise<QueueStatus> {
  const views = await leaderViews(remote, group, partitions)
  const ranges = views.flatMap(rangesOf).sort((a, b) => (b.inWorkMs ?? -1) - (a.inWorkMs ?? -1))
  const blockedKeys = views.flatMap(blockedKeysOf).sort((a, b) => b.deliveries - a.deliveries || b.backlog - a.backlog)
  return { partitions: views.map(countsOf), ranges, blockedKeys }
}

/** Whether the partition has jobs that are not due yet, and none that waits for a worker or for a retry. */
export function isOnSchedule({ partitions, ranges }: QueueStatus, { topic, partition }: TopicPartition): boolean {
  const isHere = (each: TopicPartition): boolean => each.topic === topic && each.partition === partition
  const counts = partitions.find(isHere)
  if (counts === undefined || counts.delayed === 0 || counts.waiting > 0) return false
  // The backlog of a key whose job is running shows as blocked.
  if (counts.blocked > 0 && counts.inWork > 0) return false
  return !ranges.some(each => isHere(each) && each.state !== 'in work' && each.deliveries > 0)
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
    failed: view.rejected + view.exhausted,
    blocked: view.blocked,
    stall:
      view.stall === ''
        ? null
        : { reason: view.stall, forMs: view.stalledMs, offset: view.stallOffset < 0 ? null : view.stallOffset },
    discarded: view.discards[0] ?? null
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

function blockedKeysOf({ topic, partition, blockedKeys }: LeaderView): readonly BlockedKey[] {
  return blockedKeys.map(each => ({
    topic,
    partition,
    key: each.key && keyText(each.key, each.isTruncated),
    backlog: each.backlog,
    offset: each.offset,
    state: STATE_NAMES[each.state] ?? each.state,
    deliveries: each.deliveryCount,
    dueMs: each.state === 'delayed' ? each.notBeforeMs : null
  }))
}

/** A key as quoted text with invisible characters escaped, or as hex if it is not UTF-8. */
export function keyText(key: Buffer, isTruncated: boolean): string {
  // Truncation can leave up to three bytes of a character.
  const text = (isTruncated ? [0, 1, 2, 3] : [0]).map(cut => key.subarray(0, key.length - cut)).find(isUtf8)
  const rest = isTruncated ? '...' : ''
  if (text === undefined) return `0x${key.toString('hex')}${rest}`
  const quoted = JSON.stringify(text.toString())
  return quoted.replace(/[\p{C}\p{Zl}\p{Zp}]/gu, each => `\\u{${each.codePointAt(0)!.toString(16)}}`) + rest
}
