// The assignor of share groups, for small and large groups.
import { test } from 'tap'
import { assignSimply } from '../../../../broker/groups/share/simple-assignor.ts'
import type { Target } from '../../../../broker/groups/share/state.ts'

type Targets = ReadonlyMap<string, Target>

const range = (length: number): number[] => Array.from({ length }, (_, i) => i)

/** `subscriptions` has the topics of each member as letters, and `counts` the initialized partitions of each topic. */
function assign(subscriptions: Record<string, string>, counts: Record<string, number>): Targets {
  const cohorts = Object.entries(subscriptions).map(([memberId, topics]) => ({
    members: [{ memberId, instanceId: null, previous: [] }],
    topics: Array.from(topics, topic => [topic, 100] as const)
  }))
  const work = assignSimply(cohorts, new Map(Object.entries(counts).map(([topic, count]) => [topic, range(count)])))
  for (let step = work.next(); ; step = work.next()) if (step.done) return step.value
}

function listsOf(targets: Targets): string[][] {
  return Array.from(targets.values(), each =>
    each.topicPartitions.flatMap(({ topicId, partitions }) => partitions.map(index => topicId + index))
  )
}

test('a partition gets all members, or in a large group a bounded number of evenly loaded members', async t => {
  const cases = [
    { members: 3, partitions: 3, sharers: 3 },
    { members: 200, partitions: 64, sharers: 200 },
    { members: 199, partitions: 1000, sharers: 12 },
    { members: 7, partitions: 7000, sharers: 3 }
  ]
  for (const { members, partitions, sharers } of cases) {
    const lists = listsOf(assign(Object.fromEntries(range(members).map(i => [i, 'ab'])), { a: 1, b: partitions - 1 }))
    const loads = lists.map(each => each.length)
    t.ok(Math.max(...loads) - Math.min(...loads) <= 1)
    const counts = new Map<string, number>()
    for (const partition of lists.flat()) counts.set(partition, (counts.get(partition) ?? 0) + 1)
    t.strictSame([counts.size, ...new Set(counts.values())], [partitions, sharers])
  }
})

test('a member is assigned only initialized partitions of the topics that it subscribes to', async t => {
  t.strictSame(listsOf(assign({ x: 'ab', y: 'b', z: 'c' }, { a: 2, b: 1 })), [['a0', 'a1', 'b0'], ['b0'], []])
})
