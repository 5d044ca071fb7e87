// Decides what a seek to a time does to a queue's unfinished jobs before that time. A seek that repeats jobs is a rewind,
// and keeps them all. Any other is a skip, and keeps only those that are not yet due.
import { notBeforeOf } from '../../protocol/not-before.ts'
import type { Offset, TopicPartition } from '../../protocol/types.ts'
import { hasSchedules } from './queue-settings.ts'
import type { LeaderView } from './queue-status.ts'
import type { Gap } from './ranges.ts'
import { readSpans } from './requests/reader.ts'
import type { Remote } from './requests/remote.ts'
import type { DelayedJobs } from './requests/share-offsets.ts'
import { keyOf } from './requests/topics.ts'
import { LISTED_RANGES, unfinishedBefore, viewsByKey } from './unfinished-jobs.ts'

/** Each needs two of the 30,000 batches that the state of a partition can have. */
const KEPT_RANGES_MAX = 10_000

type Target = TopicPartition & { readonly to: Offset }

/** Jobs that a worker has delayed have their time and attempts. Those with a header keep their time in the log. */
export type NotDue = Gap | DelayedJobs

/** 'all', or the jobs by `keyOf`, in ascending order. */
export async function keptJobs(
  remote: Remote,
  group: string,
  targets: readonly Target[]
): Promise<'all' | ReadonlyMap<string, readonly NotDue[]>> {
  const views = await viewsByKey(remote, group, targets)
  const kept = new Map<string, readonly NotDue[]>()
  if (![...views.values()].some(each => each.canRewind)) return kept
  const known = targets.flatMap(each => (views.has(keyOf(each)) ? { ...each, view: views.get(keyOf(each))! } : []))
  if (known.some(each => repeatsJobs(each.view, each.to))) return 'all'
  const readsHeaders = await hasSchedules(remote, group)
  for (const { view, to } of known) {
    const notDue = await notDueBefore(remote, view, to, readsHeaders)
    if (notDue === null) return 'all'
    if (notDue.length > 0) kept.set(keyOf(view), notDue)
  }
  return kept
}

/** A leader also tracks records that it has not delivered, such as scheduled ones. It does not say where blocked ones
 *  are, so they may count as finished, which keeps jobs instead of losing them. */
function repeatsJobs(view: LeaderView, to: Offset): boolean {
  if (to >= view.endOffset) return false
  const unfinished = unfinishedBefore(view, view.endOffset) - unfinishedBefore(view, to)
  return unfinished < view.endOffset - to || view.ranges.some(each => each.lastOffset >= to && each.deliveryCount > 0)
}

/** Null if they are too many to list. */
async function notDueBefore(
  remote: Remote,
  view: LeaderView,
  to: Offset,
  readsHeaders: boolean
): Promise<NotDue[] | null> {
  const nowMs = Date.now()
  const listed = view.ranges.filter(
    each => each.state === 'delayed' && each.cause !== 'header' && each.firstOffset < to
  )
  if (listed.length >= LISTED_RANGES) return null
  const delayed = listed
    .filter(each => each.notBeforeMs > nowMs)
    .map(({ firstOffset: from, lastOffset, deliveryCount, notBeforeMs, cause }) => ({
      from,
      to: Math.min(lastOffset + 1, to),
      deliveryCount,
      notBeforeMs,
      isOwnDelay: cause === 'worker'
    }))
  // A leader reads the header of a record only when a fetch reaches it.
  const scheduled: { from: Offset; to: Offset }[] = []
  const span = { topic: view.topic, partition: view.partition, from: view.startOffset, to }
  for await (const { records } of readSpans(remote, readsHeaders && span.from < to ? [span] : [], {
    isolation: 'read_uncommitted',
    where: record => notBeforeOf(record.headers) > nowMs
  })) {
    for (const { offset } of records) {
      if (scheduled.at(-1)?.to === offset) scheduled.at(-1)!.to++
      else scheduled.push({ from: offset, to: offset + 1 })
    }
    if (scheduled.length > KEPT_RANGES_MAX) return null
  }
  return [...delayed, ...scheduled].sort((a, b) => a.from - b.from)
}

export const countOf = (notDue: readonly NotDue[]): number => notDue.reduce((sum, each) => sum + each.to - each.from, 0)

/** The state in which only these jobs before `to` are unfinished. */
export function stateKeeping(notDue: readonly NotDue[], to: Offset) {
  const offset = notDue[0]?.from ?? to
  const finished: Gap[] = []
  let next = offset
  for (const each of [...notDue, { from: to, to }]) {
    if (next < each.from) finished.push({ from: next, to: each.from })
    next = Math.max(next, each.to)
  }
  return { offset, finished, delayed: notDue.filter(each => 'notBeforeMs' in each) }
}
