// The assignor "range": each subscriber of a topic gets consecutive partitions. Topics with the same subscribers and
// the same number of partitions are divided in the same way, as stream joins require (RangeAssignor.java).
import type { Work } from '../assigned/target.ts'
import { type Assignee, type Cohort, poolsOf, targetsOf } from './assignor.ts'
import type { Target } from './state.ts'

export function* assignRanges(cohorts: readonly Cohort[]): Work<Map<string, Target>> {
  const pools = yield* poolsOf(cohorts)
  for (const { members, topics } of pools) {
    members.sort(staticFirst)
    yield 10 * members.length
    for (const { owners } of topics) {
      const each = Math.floor(owners.length / members.length)
      const extras = owners.length % members.length
      for (let index = 0, from = 0; from < owners.length; index++) {
        const to = from + each + (index < extras ? 1 : 0)
        owners.fill(index, from, to)
        from = to
      }
      yield owners.length
    }
  }
  return yield* targetsOf(cohorts, pools)
}

/**
 * Sorts static members first, by instance id, so that a static member keeps its partitions when it restarts with a new
 * member id.
 */
function staticFirst(a: Assignee, b: Assignee): number {
  if ((a.instanceId === null) !== (b.instanceId === null)) return a.instanceId === null ? 1 : -1
  return (a.instanceId ?? a.memberId) < (b.instanceId ?? b.memberId) ? -1 : 1
}
