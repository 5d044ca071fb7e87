// The assignor "simple" of share groups. Topics with the same subscribers are assigned together. Each partition of
// these topics gets the same number of members: the smallest number that gives every member a partition. The partition
// counts of any two members differ by at most one, and members keep their partitions where this balance allows it.
import type { Uuid } from '../../../protocol/types.ts'
import type { Topics } from '../assigned/context.ts'
import { entriesOf, type Owned, put } from '../assigned/ownership.ts'
import type { Work } from '../assigned/target.ts'
import { type Assignee, type Cohort, type Pool, poolsOf } from '../consumer/assignor.ts'
import type { ShareGroupState, Target } from './state.ts'

interface Partition {
  readonly topicId: Uuid
  readonly index: number
  /** The members that have the partition in the previous assignment. */
  readonly previous: Member[]
}

interface Member {
  readonly memberId: string
  readonly previous: Partition[]
}

type Initialized = ShareGroupState['initialized']
type Pair = readonly [Member, Partition]

export function cohortsOf({ subscriptions, members, targets }: ShareGroupState, { byName }: Topics): Cohort[] {
  return Array.from(subscriptions.all, subscription => ({
    members: [...members.all.keys()]
      .filter(memberId => subscriptions.of(memberId) === subscription)
      .map(memberId => ({ memberId, instanceId: null, previous: targets.get(memberId)?.topicPartitions ?? [] })),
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
  for (const pool of yield* poolsOf(cohorts)) {
    for (const [{ memberId }, { topicId, index }] of yield* assignPool(pool, initialized)) {
      put(owned.get(memberId) as Owned, topicId, index, 0)
      yield 2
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

function* assignPool(pool: Pool, initialized: Initialized): Work<Pair[]> {
  const byTopic = new Map<Uuid, Map<number, Partition>>()
  for (const { topicId } of pool.topics) {
    const indexes = initialized.get(topicId) ?? []
    for (const index of indexes) put(byTopic, topicId, index, { topicId, index, previous: [] })
    yield indexes.length
  }
  const members: Member[] = []
  for (const assignee of pool.members) {
    const member = memberOf(assignee, byTopic)
    members.push(member)
    yield assignee.previous.length + member.previous.length
  }
  const partitions = [...byTopic.values()].flatMap(each => [...each.values()])
  if (partitions.length === 0) return []
  if (partitions.length < members.length) return sharePartitions(members, partitions)
  return [...spread(partitions, members)].flatMap(([member, own]) => own.map((partition): Pair => [member, partition]))
}

function memberOf(
  { memberId, previous }: Assignee,
  byTopic: ReadonlyMap<Uuid, ReadonlyMap<number, Partition>>
): Member {
  const own = previous.flatMap(({ topicId, partitions }) =>
    partitions.flatMap(index => byTopic.get(topicId)?.get(index) ?? [])
  )
  const member = { memberId, previous: own }
  for (const partition of own) partition.previous.push(member)
  return member
}

/** Gives each member one partition. A partition that then has fewer members than some other partition gets one more
 *  member. */
function sharePartitions(members: readonly Member[], partitions: readonly Partition[]): Pair[] {
  const wanted = Math.ceil(members.length / partitions.length)
  const withOnePartition = new Set(members)
  // Members with fewer previous partitions choose first, because they have fewer chances to keep a partition.
  const ordered = members.toSorted((a, b) => a.previous.length - b.previous.length)
  return [...spread(ordered, partitions)].flatMap(([partition, own]) => {
    if (own.length < wanted) {
      const isFree = (member: Member): boolean => withOnePartition.has(member) && !own.includes(member)
      const further = partition.previous.find(isFree) ?? (ordered.find(isFree) as Member)
      withOnePartition.delete(further)
      own.push(further)
    }
    return own.map((member): Pair => [member, partition])
  })
}

/** Divides the items evenly among the holders. An item stays with a previous holder if that holder has room. */
function spread<Holder, Item extends { readonly previous: readonly Holder[] }>(
  items: readonly Item[],
  holders: readonly Holder[]
): Map<Holder, Item[]> {
  const held = new Map(holders.map(holder => [holder, [] as Item[]]))
  const quota = Math.floor(items.length / holders.length)
  let extras = items.length % holders.length
  /** Returns false if the holder has no room. */
  const give = (item: Item, holder: Holder): boolean => {
    const own = held.get(holder) as Item[]
    if (own.length > quota || (own.length === quota && extras === 0)) return false
    if (own.push(item) > quota) extras--
    return true
  }
  const moving = items.filter(item => !item.previous.some(holder => give(item, holder)))
  // The holders take turns, so that the partitions of one topic go to different members.
  const turns = [...holders]
  for (let turn = 0, next = 0; next < moving.length; turn++) {
    const holder = turns[turn]!
    if (!give(moving[next]!, holder)) continue
    turns.push(holder)
    next++
  }
  return held
}
