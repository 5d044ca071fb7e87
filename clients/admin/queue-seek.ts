// Decides what a seek does to the unfinished jobs before its target. A queue finishes jobs out of order, so a target
// can lie behind finished jobs and ahead of unfinished ones at once.
import type { Offset, TopicPartition } from '../../protocol/types.ts'
import { unlessDenied } from '../remote/denied.ts'
import type { Remote } from '../remote/remote.ts'
import { keyOf } from '../remote/topics.ts'
import { discardedEndOf, leaderViews, unfinishedJobs } from './unfinished-jobs.ts'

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

/** False if the seek skips a backlog and repeats nothing, or if a broker cannot keep the jobs. */
async function isRewind(remote: Remote, group: string, targets: readonly Target[]): Promise<boolean> {
  const views = await leaderViews(remote, group, targets)
  if (![...views.values()].some(each => each.canRewind)) return false
  const distances = targets.map(each => each.to - (views.get(keyOf(each))?.endOffset ?? each.to))
  return distances.some(each => each < 0) || distances.every(each => each === 0)
}
