// Decides what a seek does to the unfinished jobs before its target. A queue finishes jobs out of order, so a target
// can lie behind finished jobs and ahead of unfinished ones at once.
import { notBeforeOf } from '../../protocol/not-before.ts'
import type { Offset, TopicPartition } from '../../protocol/types.ts'
import { unlessDenied } from '../remote/denied.ts'
import { readSpans, type Span } from '../remote/reader.ts'
import type { Remote } from '../remote/remote.ts'
import { keyOf } from '../remote/topics.ts'
import { discardedEndOf, unfinishedJobs, viewsByKey } from './unfinished-jobs.ts'

const EXAMINED_RECORDS = 10_000

type Target = TopicPartition & { readonly to: Offset }

export interface EarlierJobs {
  readonly count: number
  readonly areKept: boolean
}

export async function earlierJobs(
  remote: Remote,
  group: string,
  targets: readonly Target[],
  mayKeep: boolean
): Promise<EarlierJobs> {
  const count = await unlessDenied(unfinishedJobs(remote, group, discardedEndOf(targets)), 0)
  return { count, areKept: mayKeep && count > 0 && (await isRewind(remote, group, targets)) }
}

/** False if the seek only skips a backlog of jobs that wait for a worker, or if a broker cannot keep the jobs. */
async function isRewind(remote: Remote, group: string, targets: readonly Target[]): Promise<boolean> {
  const views = await viewsByKey(remote, group, targets)
  if (![...views.values()].some(each => each.canRewind)) return false
  const distances = targets.map(each => each.to - (views.get(keyOf(each))?.endOffset ?? each.to))
  if (distances.some(each => each < 0) || distances.every(each => each === 0)) return true
  for (const { topic, partition, to } of targets) {
    const view = views.get(keyOf({ topic, partition }))
    if (view === undefined || view.startOffset >= to) continue
    const span = { topic, partition, from: view.startOffset, to: Math.min(to, view.startOffset + EXAMINED_RECORDS) }
    if (view.delayed > 0 || (await hasScheduledJob(remote, span))) return true
  }
  return false
}

/** A leader that has just loaded a partition has not seen the schedules of its jobs yet. */
async function hasScheduledJob(remote: Remote, span: Span): Promise<boolean> {
  for await (const { records } of readSpans(remote, [span], { isolation: 'read_uncommitted' })) {
    if (records.some(each => notBeforeOf(each.headers) > 0)) return true
  }
  return false
}
