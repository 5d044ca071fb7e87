// The assignor "simple" of share groups. Every member gets every partition of its topics, so that no record waits for a
// busy member while another is idle. In a large group, each partition gets only some of the members, and their loads are
// even. Members have no state for a partition, so the previous assignment does not matter.
import type { Topics } from '../assigned/context.ts'
import { entriesOf, type Owned, put } from '../assigned/ownership.ts'
import type { Work } from '../assigned/target.ts'
import { type Cohort, poolsOf } from '../consumer/assignor.ts'
import type { ShareGroupState, Target } from './state.ts'

/** Limits the pairs of a member and a partition, each of which costs a leader some work in every fetch. It allows 64
 *  partitions for a group of the default maximum size. */
const PAIRS_MAX = 12_800
/** A partition gets this many members even if that exceeds PAIRS_MAX. */
const SHARERS_MIN = 3

type Initialized = ShareGroupState['initialized']

export function cohortsOf({ subscriptions, members }: ShareGroupState, { byName }: Topics): Cohort[] {
  return Array.from(subscriptions.all, subscription => ({
    members: [...members.all.keys()]
      .filter(memberId => subscriptions.of(memberId) === subscription)
      .map(memberId => ({ memberId, instanceId: null, previous: [] })),
    topics: [...subscription.names]
      .flatMap(name => byName.get(name) ?? [])
      .map(({ topicId, partitions }) => [topicId, partitions.length] as const)
  }))
}

/** Only the initialized partitions are assigned. */
export function* assignSimply(cohorts: readonly Cohort[], initialized: Initialized): Work<Map<string, Target>> {
  const owned = new Map<string, Owned>(
    cohorts.flatMap(({ members }) => members.map(each => [each.memberId, new Map()]))
  )
  const pools = Array.from(yield* poolsOf(cohorts), ({ members, topics }) => ({
    members,
    partitions: topics.flatMap(({ topicId }) => (initialized.get(topicId) ?? []).map(index => ({ topicId, index })))
  }))
  const total = pools.reduce((sum, each) => sum + each.partitions.length, 0)
  for (const { members, partitions } of pools) {
    const wanted = Math.max(SHARERS_MIN, Math.floor(PAIRS_MAX / total), Math.ceil(members.length / partitions.length))
    const sharers = Math.min(members.length, wanted)
    let turn = 0
    for (const { topicId, index } of partitions) {
      for (let i = 0; i < sharers; i++) {
        const { memberId } = members[turn++ % members.length]!
        put(owned.get(memberId) as Owned, topicId, index, 0)
      }
      yield 2 * sharers
    }
  }
  const targets = new Map<string, Target>()
  for (const [memberId, topics] of owned) {
    const topicPartitions = entriesOf(topics, 'topicId').map(({ topicId, partitions }) => ({ topicId, partitions }))
    targets.set(memberId, { topicPartitions })
    for (const { partitions } of topicPartitions) yield partitions.length
  }
  return targets
}
