// Counts the unfinished jobs that a seek, a trim or a deletion would discard. The counts are upper bounds, because they
// count offsets.
import { ignoreFailure } from '../../protocol/failure.ts'
import type { Offset, TopicPartition } from '../../protocol/types.ts'
import { isProgressGroup } from './internal.ts'
import { plural } from './quantities.ts'
import { type LeaderView, leaderViews } from './queue-status.ts'
import { groupNames } from './requests/groups.ts'
import type { Remote } from './requests/remote.ts'
import { shareOffsets } from './requests/share-offsets.ts'
import { keyOf } from './requests/topics.ts'

/** A leader lists the first ranges of each state, and may stop at this number. */
export const LISTED_RANGES = 250

/** The offset before which a command discards the jobs of a partition: 0 for none, or `ALL_JOBS`. */
export type DiscardedEnd = (partition: TopicPartition) => Offset
export const ALL_JOBS = Number.POSITIVE_INFINITY

export function allJobsIn(topics: readonly string[]): DiscardedEnd {
  return ({ topic }) => (topics.includes(topic) ? ALL_JOBS : 0)
}

export function discardedEndOf(ends: readonly (TopicPartition & { readonly to: Offset })[]): DiscardedEnd {
  const byKey = new Map(ends.map(each => [keyOf(each), each.to]))
  return partition => byKey.get(keyOf(partition)) ?? 0
}

/** By `keyOf`. Only moldau brokers have such views. */
export async function viewsByKey(
  remote: Remote,
  group: string,
  partitions: readonly TopicPartition[]
): Promise<ReadonlyMap<string, LeaderView>> {
  const views = partitions.length === 0 ? [] : await leaderViews(remote, group, partitions)
  return new Map(views.filter(each => each.endOffset >= 0).map(each => [keyOf(each), each]))
}

export async function unfinishedJobs(remote: Remote, group: string, endOf: DiscardedEnd): Promise<number> {
  if (isProgressGroup({ group, type: 'share' })) return 0
  const positions = (await shareOffsets(remote, group)).filter(each => each.offset >= 0 && each.offset < endOf(each))
  const views = await viewsByKey(remote, group, positions)
  const counts = positions.map(each => {
    const view = views.get(keyOf(each))
    return view ? unfinishedBefore(view, endOf(each)) : Math.min(each.lag ?? ALL_JOBS, endOf(each) - each.offset)
  })
  return counts.reduce((sum, each) => sum + each, 0)
}

export function unfinishedBefore(view: LeaderView, end: Offset): number {
  const { startOffset, endOffset, waiting, delayed, acquired, archiving, blocked, ranges } = view
  let count = blocked
  for (const [state, total] of Object.entries({ waiting, delayed, acquired, archiving })) {
    const listed = ranges.filter(each => each.state === state && each.firstOffset < end)
    const isIncomplete = listed.length >= LISTED_RANGES
    let before = state === 'waiting' ? Math.max(0, end - endOffset) : 0
    for (const each of listed) before += Math.max(0, Math.min(each.lastOffset + 1, end) - each.firstOffset)
    count += isIncomplete ? total : Math.min(before, total)
  }
  return Math.max(0, Math.min(count, end - startOffset))
}

export function jobsText(count: number): string {
  return count === ALL_JOBS ? 'any unfinished jobs' : `up to ${plural(count, 'unfinished job')}`
}

export function discardText(group: string, count: number): string {
  return `this discards ${jobsText(count)} of queue ${group}, without dead letters`
}

/** One line for each of the queues that loses jobs; by default, all queues are examined. A queue that cannot be examined
 *  is left out, because the command must also work in a damaged cluster, and without further permissions. */
export async function discardWarnings(
  remote: Remote,
  endOf: DiscardedEnd,
  queues?: readonly string[]
): Promise<string[]> {
  const groups = queues ?? (await groupNames(remote, 'share').catch(ignoreFailure)) ?? []
  const lines = groups.toSorted().map(async group => {
    const count = await unfinishedJobs(remote, group, endOf).catch(ignoreFailure)
    return count ? [discardText(group, count)] : []
  })
  return (await Promise.all(lines)).flat()
}
