// The input and the output of the assignors of consumer groups.
import type { Uuid } from '../../../protocol/types.ts'
import type { Topics } from '../assigned/context.ts'
import type { TopicPartitions } from '../assigned/group.ts'
import type { Subscription } from '../assigned/subscriptions.ts'
import type { Work } from '../assigned/target.ts'
import type { ConsumerState, Target } from './state.ts'

export interface Assignee {
  readonly memberId: string
  readonly instanceId: string | null
  readonly previous: readonly TopicPartitions[]
}

/** Members with the same subscription. */
export interface Cohort {
  readonly members: Assignee[]
  /** The subscribed topics that exist. This iterable is consumed once, during the assignment. */
  readonly topics: Iterable<readonly [topicId: Uuid, partitionCount: number]>
}

/**
 * Topics with the same subscribers. For each partition, the assignor sets `owners[partition]` to the owner's index in
 * `members`.
 */
export interface Pool {
  readonly members: Assignee[]
  readonly topics: { readonly topicId: Uuid; readonly owners: Int32Array }[]
}

export const NO_OWNER = -1

export function cohortsOf(group: ConsumerState, { byName }: Topics): Cohort[] {
  // Topics are looked up lazily, during the assignment. If a topic changes before its lookup, the group epoch is raised
  // anyway, and another assignment follows.
  function* existing(subscription: Subscription): Cohort['topics'] {
    for (const name of group.topicsOf(subscription)) {
      const topic = byName.get(name)
      if (topic) yield [topic.topicId, topic.partitions.length]
    }
  }
  const cohorts = new Map<Subscription | undefined, Cohort>()
  for (const each of group.subscriptions.all) cohorts.set(each, { members: [], topics: existing(each) })
  for (const [memberId, { instanceId }] of group.members.all) {
    const previous = group.targets.get(memberId)?.topicPartitions ?? []
    cohorts.get(group.subscriptions.of(memberId))?.members.push({ memberId, instanceId, previous })
  }
  return [...cohorts.values()]
}

/** Groups the topics into pools. Pools with fewer members come first in the result. */
export function* poolsOf(cohorts: readonly Cohort[]): Work<Pool[]> {
  const topics = new Map<Uuid, { readonly partitionCount: number; readonly subscribers: number[] }>()
  for (const [index, cohort] of cohorts.entries()) {
    for (const [topicId, partitionCount] of cohort.topics) {
      const topic = topics.get(topicId) ?? { partitionCount, subscribers: [] }
      topics.set(topicId, topic)
      topic.subscribers.push(index)
      yield 5
    }
  }
  const pools = new Map<string, Pool>()
  for (const [topicId, { partitionCount, subscribers }] of topics) {
    const key = subscribers.join()
    let pool = pools.get(key)
    if (!pool) {
      pool = { members: subscribers.flatMap(index => cohorts[index]!.members), topics: [] }
      pools.set(key, pool)
      yield pool.members.length
    }
    pool.topics.push({ topicId, owners: new Int32Array(partitionCount).fill(NO_OWNER) })
    yield 5 + subscribers.length
  }
  return [...pools.values()].sort((a, b) => a.members.length - b.members.length)
}

/** Topics and partitions are sorted, so that an unchanged target is not written again. */
export function* targetsOf(cohorts: readonly Cohort[], pools: readonly Pool[]): Work<Map<string, Target>> {
  const targets = new Map<string, Target>()
  for (const { members } of cohorts) for (const { memberId } of members) targets.set(memberId, { topicPartitions: [] })
  for (const { members, topics } of pools) {
    const lists = members.map(({ memberId }) => (targets.get(memberId) as Target).topicPartitions)
    yield members.length
    for (const { topicId, owners } of topics.toSorted(byTopicId)) {
      addToOwners(topicId, owners, lists)
      yield 2 * owners.length
    }
  }
  if (pools.length === 1) return targets
  for (const { topicPartitions } of targets.values()) {
    topicPartitions.sort(byTopicId)
    yield 2 * topicPartitions.length
  }
  return targets
}

function addToOwners(topicId: Uuid, owners: Int32Array, lists: readonly TopicPartitions[][]): void {
  for (let partition = 0; partition < owners.length; partition++) {
    const list = lists[owners[partition] as number] as TopicPartitions[]
    const last = list.at(-1)
    if (last?.topicId === topicId) last.partitions.push(partition)
    else list.push({ topicId, partitions: [partition] })
  }
}

function byTopicId(a: { topicId: Uuid }, b: { topicId: Uuid }): number {
  return a.topicId < b.topicId ? -1 : 1
}
