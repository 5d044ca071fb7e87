// Finds the dead-letter topic of a group, and the dead letters that have not been redriven yet.

import { ErrorCode } from '../../protocol/errors.ts'
import type { Offset, TopicPartition } from '../../protocol/types.ts'
import { foundDeadLetterTopics } from './dead-letter-search.ts'
import { progressGroupOf } from './internal.ts'
import type { Gap } from './ranges.ts'
import { ofGroup, settingsOf } from './requests/configs.ts'
import { unlessDenied } from './requests/denied.ts'
import { boundsOf } from './requests/places.ts'
import { type Remote, ResponseError } from './requests/remote.ts'
import { shareOffsets } from './requests/share-offsets.ts'
import { allPartitions, type TopicInfo, topicsOf } from './requests/topics.ts'

export interface DeadLetterStatus {
  /** Null if the group has no dead-letter topic. */
  readonly topic: string | null
  /** The number of dead letters that have not been redriven yet; null if the number cannot be determined. */
  readonly pending: number | null
  /** The number of those that were deleted before they were redriven or dismissed. Missing if there are none. */
  readonly expired?: number
}

export interface PendingSpan extends TopicPartition {
  readonly from: Offset
  readonly to: Offset
  /** The dead letters in between that were redriven on their own. */
  readonly skipped: readonly Gap[]
  /** The number of dead letters before `from` that were deleted while they waited. */
  readonly expired: number
  /** The progress before it is moved past the expired dead letters. */
  readonly stored: Progress
}

interface Progress {
  readonly from: Offset
  readonly skipped: readonly Gap[]
}

export const DEAD_LETTER_TOPIC = 'errors.deadletterqueue.topic.name'

/** `type` is that of the group. */
export async function deadLetterTopicOf(remote: Remote, group: string, type = 'share'): Promise<string | null> {
  if (type !== 'share') return [...((await foundDeadLetterTopics(remote)).get(group) ?? [])].sort()[0] ?? null
  const [settings = []] = await settingsOf(remote, [ofGroup(group)], [DEAD_LETTER_TOPIC])
  return settings[0]?.value || null
}

/** Returns null if the user may not read the settings of the group. */
export async function deadLetterStatus(
  remote: Remote,
  group: string,
  type = 'share'
): Promise<DeadLetterStatus | null> {
  const topic = await unlessDenied(deadLetterTopicOf(remote, group, type), undefined)
  if (topic === undefined) return null
  if (topic === null) return { topic, pending: null }
  const info = (await topicsOf(remote, null)).find(each => each.name === topic)
  const isReadable = info?.partitions.every(each => each.leader >= 0)
  const spans = info && isReadable ? await unlessDenied(pendingSpans(remote, group, info), null) : null
  const expired = expiredCount(spans ?? [])
  return { topic, pending: spans === null ? null : offsetCount(spans), ...(expired > 0 && { expired }) }
}

export const expiredCount = (spans: readonly PendingSpan[]): number =>
  spans.reduce((sum, each) => sum + each.expired, 0)

export function offsetCount(spans: readonly (Gap & { readonly skipped?: readonly Gap[] })[]): number {
  return spans.reduce((sum, { from, to, skipped = [] }) => sum + to - from - offsetCount(skipped), 0)
}

export async function pendingSpans(remote: Remote, group: string, info: TopicInfo): Promise<readonly PendingSpan[]> {
  const topic = info.name
  const partitions = info.partitions.map(each => each.partition)
  const progress = await remote.persist(async () => {
    const offsets = await shareOffsets(remote, progressGroupOf(group), [{ topicName: topic, partitions }], true)
    // A failed offset lookup must not be treated as "no offset", because the redrive would then start from the
    // beginning.
    const failed = offsets.find(each => each.errorCode !== ErrorCode.NONE)
    if (failed !== undefined) throw new ResponseError(failed.errorCode, `group ${progressGroupOf(group)}`)
    return new Map(offsets.map(each => [each.partition, each]))
  })
  const bounds = await boundsOf(remote, allPartitions([info]))
  return bounds.map(({ partition, start, end }) => {
    const { offset = 0, finished = [] } = progress.get(partition) ?? {}
    const { from, skipped } = progressAt(Math.max(0, offset), finished)
    const before = skipped.map(each => ({ from: Math.min(start, each.from), to: Math.min(start, each.to) }))
    const expired = offsetCount([{ from: Math.min(start, from), to: start, skipped: before }])
    const waiting = progressAt(Math.min(end, Math.max(start, offset)), finished)
    return { topic, partition, to: end, expired, stored: { from, skipped }, ...waiting }
  })
}

/** Joins adjacent ranges, and moves `from` past those that it has reached. */
export function progressAt(from: Offset, finished: readonly Gap[]): Progress {
  const joined = [{ from: 0, to: from }]
  for (const each of finished.toSorted((a, b) => a.from - b.from)) {
    const last = joined.at(-1)!
    if (each.from <= last.to) last.to = Math.max(last.to, each.to)
    else joined.push({ ...each })
  }
  return { from: joined[0]!.to, skipped: joined.slice(1) }
}
